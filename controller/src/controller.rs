//! State shared by the request handlers and the leader loop, and the leadership check that guards every decision.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::requests::NoFields;
use remoting::Mailbox;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tracing::{info, warn};

use crate::error::ResponseError;
use crate::liveness::{Liveness, Now, View};
use crate::raft::Node;
use crate::settings::Settings;
use crate::state::{Command, Elect, Group};

/// On shutdown, a leader keeps running until the broker groups have been unchanged for this long.
const SHUTDOWN_QUIET_PERIOD: Duration = Duration::from_millis(1500);
/// Upper limit for how long a leader delays its shutdown.
const MAX_SHUTDOWN_DELAY: Duration = Duration::from_secs(8);

pub struct Controller {
    pub settings: Arc<Settings>,
    pub node: Node,
    /// Wakes the leader loop.
    pub wakeup: Notify,
    /// The `revision` field of the status. Incremented when the leader loop sees a change.
    pub revision: watch::Sender<u64>,
    /// Number of master elections that this process has committed, by cause.
    pub elections: Mutex<BTreeMap<String, u64>>,
    /// Connections that have sent heartbeats, by connection id.
    pub brokers: Mutex<BTreeMap<u64, Arc<Mailbox>>>,
    leader_state: Mutex<Option<LeaderState>>,
    started: Instant,
}

/// State that is valid for one Raft term as the leader.
struct LeaderState {
    term: u64,
    /// The last log index when the term began. Until it is applied, the local state may be older than what brokers have
    /// received.
    term_start_index: u64,
    /// When this leader first became able to make decisions.
    ready_since_ms: Option<u64>,
    groups: BTreeMap<String, Liveness>,
}

impl Controller {
    pub fn new(settings: Arc<Settings>, node: Node) -> Controller {
        Controller {
            settings,
            node,
            wakeup: Notify::new(),
            // Seeded from the clock, so that a revision of another process is not mistaken for one of this process.
            revision: watch::Sender::new(wall_ms()),
            elections: Mutex::default(),
            brokers: Mutex::default(),
            leader_state: Mutex::default(),
            started: Instant::now(),
        }
    }

    pub fn now(&self) -> Now {
        Now { ms: self.started.elapsed().as_millis() as u64, wall_ms: wall_ms() }
    }

    /// Succeeds if this controller is the leader, has applied all entries of earlier terms, and is in contact with a
    /// majority.
    pub fn check_leader(&self) -> Result<(), ResponseError> {
        self.as_leader(|_, _| ())
    }

    /// Runs `decide` on a broker group if this controller is the leader. Calls are serialized, and each sees the latest
    /// state.
    pub fn with_group<T>(
        &self,
        name: &str,
        decide: impl FnOnce(&mut Liveness, View<'_>) -> T,
    ) -> Result<T, ResponseError> {
        self.as_leader(|groups, ready_since_ms| {
            let state = self.node.state();
            if groups.len() > state.groups.len() {
                groups.retain(|name, _| state.groups.contains_key(name));
            }

            let group = state.groups.get(name).ok_or_else(|| ResponseError::NoGroup(name.to_owned()))?;
            let liveness = groups.entry(name.to_owned()).or_insert_with(|| Liveness::new(ready_since_ms));
            liveness.set_delay(self.node.delay().as_millis() as u64);
            Ok(decide(liveness, View { group, policy: self.settings.live().policy, now: self.now() }))
        })?
    }

    fn as_leader<T>(
        &self,
        work: impl FnOnce(&mut BTreeMap<String, Liveness>, u64) -> T,
    ) -> Result<T, ResponseError> {
        let mut leader_state = self.leader_state.lock();
        let raft = self.node.raft_status();
        leader_state.take_if(|leader_state| !raft.is_leader || leader_state.term != raft.term);
        // Until the live settings arrive, decisions would be based on default timeouts and replica counts.
        if !raft.is_leader || self.settings.awaits_live() {
            return Err(self.node.not_leader());
        }

        let leader_state = leader_state.get_or_insert_with(|| LeaderState {
            term: raft.term,
            term_start_index: raft.last_index,
            ready_since_ms: None,
            groups: BTreeMap::new(),
        });
        if raft.applied_index < leader_state.term_start_index || raft.quorum_age >= self.node.peer_timeout() {
            return Err(self.node.not_leader());
        }

        Ok(work(&mut leader_state.groups, *leader_state.ready_since_ms.get_or_insert(self.now().ms)))
    }

    /// Commits the result of a master election through Raft.
    pub async fn elect(&self, elect: Elect) -> Result<(), ResponseError> {
        self.node.propose(Command::Elect(elect.clone())).await?;

        let Elect { group, epoch, master, set, failover, .. } = elect;
        let (cause, possible_loss) =
            failover.map_or(("First".to_owned(), false), |it| (it.cause, it.possible_loss));
        if possible_loss {
            warn!(group, master, epoch, ?set, cause, "master elected that may lack acknowledged messages")
        } else {
            info!(group, master, epoch, ?set, cause, "master elected")
        }
        *self.elections.lock().entry(cause).or_default() += 1;
        Ok(())
    }

    /// Requests an immediate heartbeat from the connected members of a group. If the notification is lost, the next
    /// regular heartbeat has the same effect.
    pub fn notify(&self, liveness: &Liveness, group: &Group) {
        let brokers = self.brokers.lock();
        let connections =
            group.members.keys().filter_map(|member| liveness.last_heartbeat(group, *member)?.connection);
        for mailbox in connections.filter_map(|connection| brokers.get(&connection)) {
            mailbox.send(encode_notification);
        }
    }

    pub fn on_close(&self, connection: u64) {
        if self.brokers.lock().remove(&connection).is_none() {
            return;
        }

        if let Some(leader_state) = &mut *self.leader_state.lock() {
            leader_state.groups.values_mut().for_each(|liveness| liveness.on_close(connection));
        }
        self.wakeup.notify_one();
    }

    /// Waits until it is safe to stop this controller. A node drain stops masters at the same time. If a new master was
    /// elected but not notified, its group would have no master until the other controllers elect a leader.
    pub async fn wait_until_safe_to_stop(&self) {
        let mut changes = self.revision.subscribe();
        let is_needed = || self.check_leader().is_ok() && !self.brokers.lock().is_empty();
        let settled =
            async { while is_needed() && timeout(SHUTDOWN_QUIET_PERIOD, changes.changed()).await.is_ok() {} };
        let _ = timeout(MAX_SHUTDOWN_DELAY, settled).await;
    }

    /// Calls `check` after every change of the revision, until it returns `Some` or the time is up.
    pub async fn wait_for<T>(&self, max_wait: Duration, mut check: impl FnMut() -> Option<T>) -> Option<T> {
        let mut changes = self.revision.subscribe();
        let deadline = tokio::time::Instant::now() + max_wait;
        loop {
            if let Some(found) = check() {
                return Some(found);
            }
            if tokio::time::timeout_at(deadline, changes.changed()).await.is_err() {
                return check();
            }
        }
    }
}

/// Appends the frame that requests an immediate heartbeat from a broker.
pub fn encode_notification(out: &mut Vec<u8>) {
    let head = CommandHead::request(Serialization::Binary, RequestCode::NOTIFY_BROKER_ROLE_CHANGED.0, 0);
    frame::encode(out, &head.oneway(), &NoFields, &[]);
}

fn wall_ms() -> u64 {
    remoting::now_ms() as u64
}
