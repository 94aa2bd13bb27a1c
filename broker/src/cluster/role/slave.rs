//! The slave role: finds the master, joins it, replicates its log and syncs its tables until it is stopped. It writes
//! through `cluster::followed_log` and `cluster::table_sync`, and reports in [`crate::log::role::link`].
//!
//! - `address`: picks the master's address; `join`: checks identities and logs; `rejoin`: truncates the log to match an
//!   elected master; `error`: why a join fails
//! - `backfill`: copies older segments that only the master has
//! - `poll_master`: periodic requests to the master; `java`: extra requests to a Java master
//! - `logging`: logs state changes of the link

mod address;
mod backfill;
mod error;
mod java;
mod join;
mod logging;
mod poll_master;
pub(crate) mod rejoin;

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use client::{CallError, Client, Connections};
use daemon::tls::Kind;
use remoting::resolver;
use replication::wire::Hello;
use replication::{FollowError, SlaveConfig, follow};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::log::role::link::{LinkState, SlaveLink};

use self::error::JoinError;
use crate::base::settings::config::ELECTED_HEARTBEAT;
use crate::base::settings::live_values::FlushMode;
use crate::catalog::state::Catalog;
use crate::cluster::damage::Repairs;
use crate::cluster::followed_log::SlaveLog;
use crate::cluster::identity::Identity;
use address::{Target, decide_target};
use join::{Joined, join};
use logging::StateLogger;
use poll_master::poll_loop;

/// Timeout for connecting to the master's replication port.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Initial delay of the exponential backoff for an unavailable master.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum delay of that backoff.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Initial backoff in controller mode. Short, because a new master is still being promoted when its slaves first
/// connect, and writes wait for them.
const MIN_ELECTED_RETRY_DELAY: Duration = Duration::from_millis(5);
/// Retry delay for errors that an administrator must fix.
const BLOCKED_RETRY_DELAY: Duration = Duration::from_secs(5);
/// Number of failed attempts between name server queries, in case the master has moved.
const ATTEMPTS_PER_LOOKUP: u32 = 5;

/// All that a slave may use. Dereferences to the catalog.
pub struct SlaveContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) identity: Arc<Identity>,
    pub(crate) repairs: Arc<Repairs>,
}

impl Deref for SlaveContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

/// Reason why an attempt to replicate ended.
enum EndReason {
    /// The master's address is unknown.
    NoMaster,
    /// The master is unreachable.
    Unreachable(String),
    /// An established replication stream broke.
    Lost(String),
    /// An administrator must intervene. `kind` identifies the cause, so that it is logged once.
    Blocked { kind: &'static str, reason: String },
    /// The master's address changed, or the link must be upgraded to TLS.
    Moved,
}

impl From<JoinError> for EndReason {
    fn from(e: JoinError) -> EndReason {
        match e {
            JoinError::Unreachable(_) | JoinError::NotMaster => EndReason::Unreachable(e.to_string()),
            JoinError::Rejected { kind, reason } => EndReason::Blocked { kind, reason },
            JoinError::Disk { .. } => EndReason::Blocked { kind: "disk", reason: e.to_string() },
        }
    }
}

/// Runs the slave role until `stop` becomes true.
pub async fn run(context: &SlaveContext, link: &SlaveLink, mut stop: watch::Receiver<bool>) {
    let mut task = SlaveTask {
        context,
        link,
        connections: Connections::new(context.client_options()),
        logger: StateLogger::default(),
        failed_attempts: 0,
        immediate_closes: 0,
    };

    tokio::select! {
        _ = stop.wait_for(|stop| *stop) => {}
        () = task.run() => {}
    }
    link.change(|state| state.connected = false);
}

/// Returns the master's address as currently known.
fn master_target(context: &SlaveContext, link: &SlaveLink) -> Option<Target> {
    // A reverted volume has lost its promised epoch, and would confirm records for a replaced master. Only the
    // controllers know that, so a new process waits for a role that they have granted.
    if let Some(failover) = &context.failover {
        let assignment = failover.assignment().filter(|_| context.role.grant().incarnation > 0)?;
        let address = assignment.group.master.as_ref()?.address.clone();
        return Some(Target { address, ha_address: None, known_from: "the controllers" });
    }

    let configured = context.config.ha.master_address.as_deref();
    decide_target(configured, &link.state(), &context.advertised_address())
}

fn replication_config(context: &SlaveContext, joined: &Joined) -> SlaveConfig {
    let ha = &context.config.ha;
    let defaults = SlaveConfig::default();
    let epoch = joined.history.as_ref().and_then(|history| history.epochs.last());
    let Some((failover, epoch)) = context.failover.as_ref().zip(epoch) else {
        return SlaveConfig { heartbeat: ha.heartbeat, housekeeping: ha.housekeeping, ..defaults };
    };

    SlaveConfig {
        heartbeat: ELECTED_HEARTBEAT,
        housekeeping: Duration::from_millis(failover.policy().election_timeout_ms),
        hello: Some(Hello {
            member: failover.member,
            incarnation: context.role.grant().incarnation,
            epoch: epoch.epoch,
        }),
        ..defaults
    }
}

/// Marks this process as caught up once it has everything that the master had at the join, which includes all that
/// earlier incarnations reported.
async fn mark_caught_up(context: &SlaveContext, joined: &Joined) -> Infallible {
    if let Some(failover) = &context.failover {
        context.store.reaches(joined.end).await;
        // With synchronous flush, a power loss does not count as an unclean shutdown, so the data must be on disk
        // first.
        if context.live.load().flush == FlushMode::Sync {
            context.store.request_flush(joined.end);
            if context.store.flushed().wait_for(|flushed| *flushed >= joined.end).await.is_err() {
                return std::future::pending().await;
            }
        }
        failover.set_caught_up(true);
    }
    std::future::pending().await
}

/// Resolves when the master's address differs from `target`.
async fn moved(
    context: &SlaveContext,
    link: &SlaveLink,
    changes: &mut watch::Receiver<LinkState>,
    target: Option<&Target>,
) {
    loop {
        match (master_target(context, link), target) {
            (Some(now), Some(before)) if now.is_same_master(before) => {}
            (None, None) => {}
            _ => return,
        }
        if changes.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// The master of one attempt to replicate, and the state that requests to it need.
struct Attempt<'a> {
    context: &'a SlaveContext,
    link: &'a SlaveLink,
    connections: Connections,
    target: &'a Target,
}

impl Attempt<'_> {
    async fn connect(&self) -> Result<Client, CallError> {
        self.connections.to(&self.target.address).await
    }
}

struct SlaveTask<'a> {
    context: &'a SlaveContext,
    link: &'a SlaveLink,
    connections: Connections,
    logger: StateLogger,
    /// Failed attempts since the last successful join.
    failed_attempts: u32,
    /// Consecutive times that the master accepted the connection and closed it without sending anything.
    immediate_closes: u32,
}

impl SlaveTask<'_> {
    async fn run(&mut self) {
        loop {
            let mut changes = self.link.changes();
            let target = master_target(self.context, self.link);
            let ended = match &target {
                None => EndReason::NoMaster,
                Some(target) => self.replicate_once(target).await,
            };

            // Use new connections, to detect whether the master accepts TLS.
            self.connections = Connections::new(self.context.client_options());
            let lost = matches!(ended, EndReason::Unreachable(_) | EndReason::Lost(_));
            self.link.change(|state| {
                state.connected = false;
                state.lost = lost;
            });

            let wait = self.on_ended(&ended, target.as_ref());
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                // Ignores changes made by this attempt itself.
                () = moved(self.context, self.link, &mut changes, target.as_ref()) => {}
            }
        }
    }

    async fn replicate_once(&mut self, target: &Target) -> EndReason {
        let context = self.context;
        let link = self.link;
        let master = Attempt { context, link, connections: self.connections.clone(), target };
        let joined = match join(&master).await {
            Ok(joined) => joined,
            Err(e) => return e.into(),
        };

        let tls = self.context.tls.connector();
        let main_port = resolver::watch(&target.address);
        let ha_port = resolver::watch(&joined.ha_address);
        let stream = match timeout(CONNECT_TIMEOUT, tls.connect_like(&ha_port, joined.tls)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(e)) => return EndReason::Unreachable(format!("connect to {}: {e}", joined.ha_address)),
            Err(_) => return EndReason::Unreachable(format!("connect to {}: timed out", joined.ha_address)),
        };
        // `tls.enable` does not apply to replication: only a member certificate can upgrade this link.
        let kind = if stream.kind() == Kind::Member { Kind::Member } else { Kind::Client };

        self.on_joined(target, &joined);
        let received = self.received();
        let log = SlaveLog {
            catalog: context,
            link,
            master: joined.kind,
            history: joined.history.as_ref(),
            recorded_epoch: 0.into(),
        };
        let config = replication_config(self.context, &joined);
        // Stopping drops the future instead.
        let (_keep, stop) = watch::channel(false);
        let mut changes = self.link.changes();

        tokio::select! {
            followed = follow(stream, &log, &config, self.link.progress(), stop) => {
                let Err(e) = followed;
                self.on_replication_error(e, received)
            }
            ended = poll_loop(&master, &joined, &mut self.logger) => ended.into(),
            never = mark_caught_up(self.context, &joined) => match never {},
            never = backfill::run(&master), if self.context.failover.is_some() => match never {},
            () = moved(self.context, self.link, &mut changes, Some(target)) => EndReason::Moved,
            () = tls.until_upgradable(&main_port, kind) => EndReason::Moved,
        }
    }

    fn on_joined(&mut self, target: &Target, joined: &Joined) {
        self.failed_attempts = 0;
        self.link.counts.joins.fetch_add(1, Relaxed);
        self.link.progress().on_master_end(joined.end);
        self.link.change(|state| {
            state.connected = true;
            state.lost = false;
        });
        if joined.history.is_some() {
            // The broker id in routes may have changed with this role generation.
            self.context.changed.notify_one();
        }
        self.logger.on_joined(target, joined, self.context.store.written());
    }

    fn received(&self) -> u64 {
        self.link.progress().state(std::time::Instant::now()).received_bytes
    }

    fn on_replication_error(&mut self, e: FollowError, received_before: u64) -> EndReason {
        // A master that closes without reading what it was sent resets the connection.
        let closed = matches!(e, FollowError::Closed { .. } | FollowError::Io { .. });
        let at_once = closed && self.received() == received_before;
        self.immediate_closes = if at_once { self.immediate_closes + 1 } else { 0 };

        match e {
            FollowError::Closed { .. } | FollowError::Io { .. } if self.immediate_closes > 1 => {
                EndReason::Blocked { kind: logging::CLOSED, reason: e.to_string() }
            }
            FollowError::Io { .. }
            | FollowError::Closed { .. }
            | FollowError::TimedOut(_)
            | FollowError::Stopped => EndReason::Lost(e.to_string()),
            FollowError::Misplaced { .. } => EndReason::Blocked { kind: "misplaced", reason: e.to_string() },
            FollowError::Malformed(_) => EndReason::Blocked { kind: "malformed", reason: e.to_string() },
            FollowError::Append(store::AppendLogError::Malformed { .. }) => EndReason::Blocked {
                kind: "damaged",
                reason: format!(
                    "{e}; if this persists, the master's log is damaged: switch over to another member, and run gantry store check on the old master's store"
                ),
            },
            FollowError::Append(_) => EndReason::Blocked { kind: "append", reason: e.to_string() },
        }
    }

    /// Logs the result and updates readiness. Returns the delay before the next attempt.
    fn on_ended(&mut self, ended: &EndReason, target: Option<&Target>) -> Duration {
        self.logger.on_ended(ended, target);

        let first_retry =
            if self.context.failover.is_some() { MIN_ELECTED_RETRY_DELAY } else { MIN_RETRY_DELAY };
        match ended {
            EndReason::Blocked { reason, .. } => {
                self.link.counts.rejections.fetch_add(1, Relaxed);
                self.link.change(|state| state.not_ready = Some(reason.clone()));
                BLOCKED_RETRY_DELAY
            }
            EndReason::Moved => Duration::ZERO,
            EndReason::NoMaster => {
                self.query_name_servers();
                BLOCKED_RETRY_DELAY
            }
            EndReason::Lost(_) => {
                self.query_name_servers();
                first_retry
            }
            EndReason::Unreachable(reason) => {
                self.failed_attempts = self.failed_attempts.saturating_add(1);
                if self.link.joins() == 0 {
                    let reason = format!("the master has not been reached yet: {reason}");
                    self.link.change(|state| state.not_ready = Some(reason));
                }
                if self.failed_attempts.is_multiple_of(ATTEMPTS_PER_LOOKUP) {
                    self.query_name_servers();
                }
                MAX_RETRY_DELAY.min(first_retry.saturating_mul(1 << self.failed_attempts.min(10)))
            }
        }
    }

    /// Triggers a registration, whose response names the current master.
    fn query_name_servers(&self) {
        self.context.changed.notify_one();
    }
}
