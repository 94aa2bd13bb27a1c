//! Controller mode (`enableControllerMode`), in which controllers elect the master of the broker group.
//!
//! - `failover`: the state shared with the rest of the broker; `monitor`: keeps its [`ReplicaState`] up to date
//! - `controllers`: finds the controller leader; `report`: sends it heartbeats and applies its responses
//! - [`decide`]: maps the controllers' response to a target role, without I/O
//! - `promotion`: starts a master's epoch; `handover`: planned switchover; `retirement`: graceful shutdown

mod controllers;
pub mod decide;
mod handover;
mod monitor;
pub(super) mod promotion;
mod report;
mod retirement;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;

use protocol::bodies::failover::{Assignment, MemberId, Policy};
use replication::epochs::History;
use store::Store;
use store::retention::Keep;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

pub use retirement::retire;

use crate::broker::Broker;
use crate::settings::live::FlushMode;

/// See the module.
pub struct Failover {
    /// Its number in the group.
    pub member: MemberId,
    /// Bytes cut off its log because a master did not have them.
    pub cut_bytes: AtomicU64,
    /// Requests forwarded to the master.
    pub forwarded: AtomicU64,
    /// The controllers' last word, and when it was asked for.
    assignment: watch::Sender<Option<(Arc<Assignment>, Instant)>>,
    /// Why the last request to controllers failed.
    trouble: watch::Sender<Option<String>>,
    standing: watch::Sender<Standing>,
    /// The route is [`Route::Here`], for whoever looks with every read.
    is_open: AtomicBool,
    /// Connections between [`Failover::enter`] and [`Failover::leave`].
    entered: AtomicUsize,
    /// It takes nothing, because it hands over.
    paused: watch::Sender<bool>,
    retirement: watch::Sender<Retirement>,
    /// Notified when controllers are to hear from it before the next heartbeat is due.
    news: Arc<Notify>,
    /// This process has led, or has caught up with a master,
    caught_up: AtomicBool,
    /// and the controllers know it.
    is_proven: AtomicBool,
}

/// How a member stands in its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    /// Where requests for the master go,
    pub route: Route,
    /// and since when it is a route of this kind.
    pub since: Instant,
    /// Whether it is in the set and, as the master, can acknowledge; else why not.
    pub ready: Result<(), String>,
    /// The epoch in which it can acknowledge.
    writable: Option<u64>,
    /// The epoch whose master it does not reach.
    master_lost: Option<u64>,
}

/// Where requests go that only the master serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    /// This member serves them.
    Here,
    /// To another member.
    To {
        /// The epoch that it leads.
        epoch: u64,
        /// Its port for clients.
        address: String,
    },
    /// Nobody serves them now, for this reason.
    Nowhere(String),
}

/// How far a member is with stopping.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Retirement {
    No,
    Wanted,
    /// It has handed over as far as that was possible.
    Done,
}

impl Failover {
    /// Makes one that has not heard of controllers.
    pub fn new(member: MemberId) -> Failover {
        let why = monitor::UNREGISTERED.to_owned();
        let standing = Standing {
            route: Route::Nowhere(why.clone()),
            since: Instant::now(),
            ready: Err(why),
            writable: None,
            master_lost: None,
        };
        Failover {
            member,
            cut_bytes: AtomicU64::new(0),
            forwarded: AtomicU64::new(0),
            assignment: watch::Sender::new(None),
            trouble: watch::Sender::new(None),
            standing: watch::Sender::new(standing),
            is_open: AtomicBool::new(false),
            entered: AtomicUsize::new(0),
            paused: watch::Sender::new(false),
            retirement: watch::Sender::new(Retirement::No),
            news: Arc::default(),
            caught_up: AtomicBool::new(false),
            is_proven: AtomicBool::new(false),
        }
    }

    /// Returns the controllers' last word; `None` while it is not registered.
    pub fn assignment(&self) -> Option<Arc<Assignment>> {
        self.assignment.borrow().as_ref().map(|(assignment, _)| assignment.clone())
    }

    /// Returns the controllers' settings, or their defaults.
    pub fn policy(&self) -> Policy {
        self.assignment().map_or_else(Policy::default, |assignment| assignment.policy)
    }

    /// Says whether controllers have answered its last request.
    pub fn reaches_controllers(&self) -> bool {
        self.assignment().is_some() && self.trouble.borrow().is_none()
    }

    /// Says whether a request to the controllers has been answered, or has failed.
    pub(super) fn has_asked(&self) -> bool {
        self.assignment().is_some() || self.trouble.borrow().is_some()
    }

    /// Notes whether this process is known to have every message that it was counted on for.
    pub(super) fn set_caught_up(&self, caught_up: bool) {
        if self.caught_up.swap(caught_up, Ordering::SeqCst) != caught_up {
            self.send_heartbeat();
        }
    }

    /// Says whether the controllers would elect this member without comparing its log.
    pub(super) fn is_proven(&self) -> bool {
        self.is_proven.load(Ordering::SeqCst)
    }

    /// Has a heartbeat sent before it is due.
    pub fn send_heartbeat(&self) {
        self.news.notify_one();
    }

    /// Returns how it stands, to be watched.
    pub fn standing(&self) -> watch::Receiver<Standing> {
        self.standing.subscribe()
    }

    /// Says whether the route is [`Route::Here`]. Free.
    pub fn is_open(&self) -> bool {
        self.is_open.load(Ordering::SeqCst)
    }

    /// Says whether this member serves requests for the master. If so, no handover goes on before [`Failover::leave`].
    pub fn enter(&self) -> bool {
        // First: either this sees the pause, or whoever pauses sees this.
        self.entered.fetch_add(1, Ordering::SeqCst);
        let is_open = self.is_open();
        if !is_open {
            self.leave();
        }
        is_open
    }

    /// What was taken since [`Failover::enter`] is appended.
    pub fn leave(&self) {
        self.entered.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Prepares the store for the configured replication mode before anything is served. May block on disk I/O.
///
/// # Errors
/// Disk I/O failed, or a store that has had elected masters is configured for a fixed mode.
pub fn prepare(broker: &Broker) -> io::Result<()> {
    if broker.failover.is_some() {
        // The log's tail may still be truncated, so confirm nothing until a master does.
        confirm(broker, 0);
        broker.store.set_keep(Keep::From(0));
        return note_flush_mode(broker, broker.live.load().flush);
    }
    match broker.store.epochs().promised {
        0 => Ok(()),
        epoch => Err(io::Error::other(format!(
            "it belongs to a group with elected masters (epoch {epoch}); set enableControllerMode=true, or, to go back to a fixed master, remove epochs.json from the stores of all members while their logs are equal"
        ))),
    }
}

/// Notes whether power loss may take what this member has reported. May wait for the disk.
pub(crate) fn note_flush_mode(broker: &Broker, mode: FlushMode) -> io::Result<()> {
    let Some(confirmer) = broker.terms.leader().confirmer() else { return Ok(()) };
    confirmer.set_flushed_acks(mode == FlushMode::Sync);
    broker.store.note_use(&store::disk::real::boot_id()?, mode == FlushMode::Sync).map(drop)
}

/// Starts the tasks that communicate with the controllers. They stop when the returned set is dropped.
pub fn start(broker: &Arc<Broker>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    if let Some(failover) = &broker.failover {
        tasks.spawn(report::run(broker.clone(), failover.clone()));
        tasks.spawn(monitor::run(broker.clone(), failover.clone()));
    }
    tasks
}

/// Lets consumers read up to a physical offset.
pub(super) fn confirm(broker: &Broker, to: u64) {
    broker.store.confirm(to, &mut |queue, tags_code| match tags_code {
        Some(tags_code) => broker.suspended_pulls.wake(queue, tags_code),
        None => broker.suspended_pulls.wake_all(queue),
    });
}

/// Returns the bounds and epoch history of a store's log.
pub fn history(store: &Store) -> History {
    History { begin: store.begin(), end: store.written(), epochs: store.epochs().epochs }
}
