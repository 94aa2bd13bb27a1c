//! Periodic requests from a replicating slave to its master: fetches the log bounds to measure lag, pushes locally
//! committed offsets, and syncs the tables unless the log keeps them current.

use std::time::{Duration, Instant};

use client::replica::{self, LogBounds};
use client::{Client, RequestError};
use replication::sync_state::SyncState;
use tokio::time::{MissedTickBehavior, interval};
use tracing::{debug, warn};

use super::error::JoinError;
use super::java::JavaMaster;
use super::join::{Joined, exchange_identities};
use super::logging::StateLogger;
use super::{Attempt, SlaveContext};
use crate::cluster::followed_log::Kind;
use crate::cluster::table_sync::{MissingEntries, SyncError, push_offsets, sync_all, sync_offsets};
use crate::log::role::link::SlaveLink;

/// Interval for fetching the master's log bounds.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// Interval for syncing the tables from a Gantry master, until they are current.
const TABLE_SYNC_INTERVAL: Duration = Duration::from_secs(60);
/// Interval for syncing the tables from a Java master, whose log has no table changes.
const JAVA_TABLE_SYNC_INTERVAL: Duration = Duration::from_secs(10);
/// Interval for pushing locally committed offsets to the master.
const PUSH_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps a slave's tables and readiness up to date, alongside the replication stream. Returns only if another broker
/// responds at the master's address.
pub(super) async fn poll_loop(master: &Attempt<'_>, joined: &Joined, logger: &mut StateLogger) -> JoinError {
    let Attempt { context, link, target, .. } = *master;
    let mut lag = Lag::new(context, link, joined);
    let mut in_sync = lag.update_readiness();

    let every = |period| {
        let mut ticks = interval(period);
        ticks.reset();
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks
    };
    let tables = if joined.kind == Kind::Java { JAVA_TABLE_SYNC_INTERVAL } else { TABLE_SYNC_INTERVAL };
    let mut probes = every(PROBE_INTERVAL);
    let mut tables = every(tables);
    let mut pushes = every(PUSH_INTERVAL);
    let mut positions = every(PROBE_INTERVAL);
    // Consumers may have committed here while there was no master.
    pushes.reset_immediately();

    // The disks of replicas fill together.
    let may_miss_offsets = || !joined.always_logs && !context.store.has_room(0);
    let needs_tables = || !link.applied.is_current() || may_miss_offsets();

    let mut java = JavaMaster::default();
    let mut last_error = None;
    loop {
        if in_sync {
            logger.on_caught_up();
        }

        let result = tokio::select! {
            () = lag.caught_up() => {
                in_sync = lag.on_caught_up();
                if in_sync {
                    Ok(())
                } else {
                    // Catching up took too long, and the master's log has grown since.
                    lag.probe(master).await.map(|now| in_sync = now)
                }
            }
            _ = probes.tick() => lag.probe(master).await.map(|now| in_sync = now),
            _ = tables.tick(), if needs_tables() => master.poll_tables().await,
            _ = positions.tick(), if joined.kind == Kind::Java => master.poll_position(&mut java).await,
            _ = pushes.tick(), if !link.local_offsets.is_empty() => master.poll_offsets(joined.absent).await,
        };

        match result {
            Ok(()) => last_error = None,
            Err(PollError::Unreachable(e)) => debug!("request to the master failed: {e}"),
            Err(PollError::Failed(reason)) => {
                if last_error.as_ref() != Some(&reason) {
                    warn!(master = target.address, "table sync failed, retrying: {reason}");
                }
                last_error = Some(reason);
            }
            Err(PollError::MasterChanged(e)) => return e,
        }
    }
}

/// Reason why a periodic request to the master failed.
enum PollError {
    /// No response. If this persists, the stream ends too.
    Unreachable(RequestError),
    /// An invalid response or a local disk error. The request is retried.
    Failed(String),
    /// The responding broker is not the master that this slave joined.
    MasterChanged(JoinError),
}

impl From<RequestError> for PollError {
    fn from(e: RequestError) -> PollError {
        match e {
            RequestError::Call(_) => PollError::Unreachable(e),
            e => PollError::Failed(e.to_string()),
        }
    }
}

impl From<SyncError> for PollError {
    fn from(e: SyncError) -> PollError {
        match e {
            SyncError::Request(e) => e.into(),
            SyncError::Disk(_) => PollError::Failed(e.to_string()),
        }
    }
}

impl Attempt<'_> {
    /// Connects to the master and checks its log bounds.
    async fn connect_checked(&self) -> Result<(Client, LogBounds), PollError> {
        let client = self.connect().await.map_err(RequestError::from)?;
        let bounds = checked_log_bounds(self.context, &client).await?;
        Ok((client, bounds))
    }

    async fn poll_tables(&self) -> Result<(), PollError> {
        let (client, bounds) = self.connect_checked().await?;
        let master = exchange_identities(self.context, self.link, &client).await.map_err(|e| match e {
            JoinError::Unreachable(e) => PollError::Unreachable(e),
            e => PollError::MasterChanged(e),
        })?;
        Ok(sync_all(
            self.context,
            &self.context.repairs,
            self.link,
            &client,
            master.gantry.as_ref(),
            bounds.end,
        )
        .await?)
    }

    async fn poll_position(&self, java: &mut JavaMaster) -> Result<(), PollError> {
        let (client, _) = self.connect_checked().await?;
        Ok(java.poll(self.context, self.link, &client).await?)
    }

    async fn poll_offsets(&self, absent: MissingEntries) -> Result<(), PollError> {
        let (client, _) = self.connect_checked().await?;
        if self.link.applied.is_current() {
            push_offsets::settle(self.context, self.link, &client).await?;
        } else {
            sync_offsets(self.context, self.link, &client, absent).await?;
        }
        Ok(())
    }
}

/// Fetches the master's log bounds. A log shorter than what was replicated from it means that the master restarted with
/// an empty disk before the stream timed out. Its tables must not be applied then. Otherwise, records what its readers
/// have released.
async fn checked_log_bounds(context: &SlaveContext, client: &Client) -> Result<LogBounds, PollError> {
    let own = context.store.written();
    let (bounds, released) = replica::log_state(client, context.wanted_end()).await?;
    if bounds.end < own {
        let addr = client.addr();
        let end = bounds.end;
        let reason = format!("the log of the master at {addr} ends at {end}, and {own} bytes of it are here");
        return Err(PollError::MasterChanged(JoinError::Rejected { kind: "shorter log", reason }));
    }

    context.role.link().on_released(released);
    Ok(bounds)
}

/// Tracks a slave's lag, based on the log end that the master last reported.
struct Lag<'a> {
    context: &'a SlaveContext,
    link: &'a SlaveLink,
    sync: SyncState,
    since: Instant,
    /// A log end of the master that this slave has yet to reach.
    target_end: Option<u64>,
}

impl<'a> Lag<'a> {
    fn new(context: &'a SlaveContext, link: &'a SlaveLink, joined: &Joined) -> Lag<'a> {
        let own = context.store.written();
        let now = Instant::now();
        Lag {
            context,
            link,
            sync: SyncState::on_connect(own, joined.end, now),
            since: now,
            target_end: (own < joined.end).then_some(joined.end),
        }
    }

    /// Resolves when the local log reaches `target_end`. Never resolves without one.
    async fn caught_up(&self) {
        let Some(target_end) = self.target_end else { return std::future::pending().await };
        self.context.store.reaches(target_end).await;
    }

    fn on_caught_up(&mut self) -> bool {
        self.target_end = None;
        self.sync.on_report(self.context.store.written());
        self.update_readiness()
    }

    async fn probe(&mut self, master: &Attempt<'_>) -> Result<bool, PollError> {
        let client = master.connect().await.map_err(RequestError::from)?;
        // Take the time first: the response describes a later moment.
        let now = Instant::now();
        let master = checked_log_bounds(self.context, &client).await?;

        self.sync.on_report(self.context.store.written());
        self.sync.on_written(master.end, now);
        self.link.progress().on_master_end(master.end);
        self.link.on_master_begin(&self.context.store, master.begin, self.context.failover.is_some());
        if self.context.store.written() < master.end {
            self.target_end.get_or_insert(master.end);
        }

        Ok(self.update_readiness())
    }

    /// Updates the slave's readiness from its lag. Returns whether the slave is in sync.
    fn update_readiness(&self) -> bool {
        let max_lag = self.context.live.load().max_slave_lag;
        let behind = self.sync.caught_up_at().unwrap_or(self.since).elapsed();
        let in_sync = self.sync.caught_up_at().is_some() && behind < max_lag;

        let not_ready = (!in_sync).then(|| {
            format!(
                "behind the master for {} s, the limit is {} s (haMaxTimeSlaveNotCatchup)",
                behind.as_secs(),
                max_lag.as_secs_f64()
            )
        });
        self.link.change(|state| state.not_ready = not_ready);
        in_sync
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::bodies::kv_table::KvTable;
    use protocol::json::JsonBody;
    use remoting::Peer;
    use remoting::handler::{Handler, Reply, Request};
    use store::disk::memory::MemoryDisk;

    use crate::testing::slave;

    /// A master that restarted with an empty disk.
    struct Empty;

    impl Handler for Empty {
        fn handle(&self, _: &Peer, _: &Request<'_>, reply: &mut Reply) {
            let table =
                ["commitLogMinOffset", "commitLogMaxOffset"].map(|key| (key.to_owned(), "0".to_owned()));
            reply.body = KvTable { table: table.into_iter().collect() }.encode();
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn master_with_shorter_log_than_replicated_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let slave = slave::open(dir.path(), &MemoryDisk::new(1 << 30));
        let (client, _stop) = slave::connect_to(Empty).await;
        assert!(
            checked_log_bounds(&slave.role_context.slave_context, &client).await.is_ok(),
            "nothing was replicated yet"
        );
        slave.store.reset(70).unwrap();
        let Err(PollError::MasterChanged(JoinError::Rejected { reason, .. })) =
            checked_log_bounds(&slave.role_context.slave_context, &client).await
        else {
            panic!("the emptied master was accepted")
        };
        assert!(reason.contains("ends at 0, and 70 bytes"), "{reason}");
    }
}
