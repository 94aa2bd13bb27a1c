//! Repairs damaged data on this broker's disk from the other replicas of its group, in every replication mode and role.
//!
//! This module schedules repairs, and `peers` finds the replicas. [`super::damage`] tracks the damage.

mod peers;

use std::io;
use std::ops::{Deref, Range};
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Client, Connections, RequestError, replica};
use daemon::health::Health;
use protocol::bodies::join::LogRange;
use remoting::ticks;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use super::damage::Repairs;
use crate::base::clock::blocking;
use crate::catalog::replay;
use crate::catalog::state::Catalog;
use crate::cluster::table_sync::{MissingEntries, sync_damaged};
use crate::log::replica::Replica;

/// Maximum log bytes per response.
pub const MAX_RANGE: u64 = 1 << 20;
/// How long a damaged fixed (not elected) master tries to get a copy at startup. It becomes the master either way.
const FIXED_START_WAIT: Duration = Duration::from_secs(30);
/// How long a damaged member in controller mode tries to get a copy at startup. Short, because controllers elect an
/// intact member, which repairs this one later.
const ELECTED_START_WAIT: Duration = Duration::from_secs(3);
/// Interval between repair attempts.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// All that repairs may use. Dereferences to the catalog.
pub struct RepairContext {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) repairs: Arc<Repairs>,
}

impl Deref for RepairContext {
    type Target = Catalog;

    #[inline]
    fn deref(&self) -> &Catalog {
        &self.catalog
    }
}

/// Repairs the log and tables as far as other replicas allow, before any state is derived from them. Remaining damage
/// is reported; in controller mode it counts as an unclean shutdown.
///
/// # Errors
/// Disk I/O failed.
pub async fn before_start(context: &RepairContext, health: &Health) -> io::Result<()> {
    let store = &context.store;
    // A fixed slave never becomes the master, and gets everything when it joins one.
    let may_be_master = context.failover.is_some() || context.role.is_master();
    if may_be_master && (store.first_hole().is_some() || !context.repairs.damaged_tables().is_empty()) {
        wait_for_copies(context, health).await?;
    }

    blocking(|| store.resolve_holes(!may_be_master))?;
    // The log may be shorter now.
    context.metadata.begin_generation(store);
    Ok(())
}

async fn wait_for_copies(context: &RepairContext, health: &Health) -> io::Result<()> {
    let store = &context.store;
    let connections = Connections::new(context.client_options());
    let is_fixed_master = context.failover.is_none() && context.repairs.has_replicas;
    let wait = match context.failover {
        Some(_) => ELECTED_START_WAIT,
        None if is_fixed_master => FIXED_START_WAIT,
        // An asynchronous master may have slaves of which its store shows no trace.
        None => RETRY_INTERVAL,
    };

    // With a hole in its log, the master would reuse queue offsets of messages that its slave has, and the slave would
    // drop them.
    let mut needs_slave =
        is_fixed_master && store.first_hole().is_some() && !context.config.start_without_repair;
    if needs_slave {
        let reason = "the commit log is damaged; waiting for a slave to repair it from. If no slave exists, set startWithoutRepair=true";
        warn!("{reason}");
        health.set_not_ready(reason);
    } else {
        info!("the store is damaged; requesting copies from the other replicas for up to {wait:?}");
    }

    let deadline = Instant::now() + wait;
    loop {
        let left = deadline.saturating_duration_since(Instant::now()).max(RETRY_INTERVAL);
        let peers = timeout(left, peers::connect(context, &connections)).await.unwrap_or_default();
        for peer in &peers {
            // The kernel also accepts connections for a process that hangs.
            needs_slave = needs_slave && replica::log_bounds(peer).await.is_err();
        }

        repair_log(context, &peers).await?;
        repair_tables(context, &peers).await;
        let is_repaired = !store.is_damaged() && context.repairs.damaged_tables().is_empty();
        if is_repaired || (!needs_slave && Instant::now() >= deadline) {
            return Ok(());
        }

        health.beat();
        sleep(RETRY_INTERVAL / 4).await;
    }
}

/// Repairs the damage that reads and the scrub detect. Runs until dropped.
pub async fn run(context: Arc<RepairContext>) {
    let store = &context.store;
    let mut reported = 0;
    loop {
        tokio::select! {
            () = store.damage_found() => {}
            () = ticks::next(RETRY_INTERVAL) => {}
        }

        let found = store.damaged();
        if !found.is_empty() {
            let connections = Connections::new(context.client_options());
            if let Err(e) = repair_log(&context, &peers::connect(&context, &connections).await).await {
                warn!("repair the commit log: {e}");
            }
            let left =
                store.damaged().into_iter().filter(|left| found.iter().any(|it| it.contains(&left.start)));
            store.record_failed_repair(&left.collect::<Vec<_>>());
        }

        if std::mem::replace(&mut reported, store.repaired_bytes()) < reported {
            context.repairs.on_repaired(Instant::now());
        }
        context.repairs.refresh_log_damage(store);
    }
}

/// Fetches the longest intact prefix of a log range from another replica, up to [`MAX_RANGE`] bytes.
pub(crate) async fn fetch(
    replica: &Replica,
    peer: &Client,
    range: Range<u64>,
    epochs: &[store::Epoch],
) -> Result<bytes::Bytes, RequestError> {
    let request = LogRange {
        cluster: replica.config.cluster.clone(),
        broker_name: replica.config.name.clone(),
        begin: range.start,
        end: range.end.min(range.start + MAX_RANGE),
        epochs: epochs.iter().map(|epoch| (epoch.epoch, epoch.begin)).collect(),
    };
    replica::log_range(peer, &request).await
}

async fn repair_log(context: &RepairContext, peers: &[Client]) -> io::Result<()> {
    let store = &context.store;
    let before = store.repaired_bytes();

    // Verify the local copy again first: the read error may have been transient.
    store.damaged().into_iter().try_for_each(|range| {
        blocking(|| store.repair(range.start..range.end.min(range.start + MAX_RANGE), &[]))
    })?;

    for peer in peers {
        'peer: for range in store.damaged() {
            for at in range.clone().step_by(MAX_RANGE as usize) {
                let part = at..range.end.min(at + MAX_RANGE);
                match fetch(context, peer, part.clone(), &store.epochs().epochs).await {
                    Ok(copy) => blocking(|| store.repair(part, &copy))?,
                    Err(e) => {
                        debug!("no copy of the damaged range: {e}");
                        break 'peer;
                    }
                }
            }
        }
    }

    if store.repaired_bytes() > before {
        info!(bytes = store.repaired_bytes() - before, "the commit log was repaired from another replica");
    }
    Ok(())
}

/// Copies the damaged tables from the replica with the longest log, unless it is missing table changes.
async fn repair_tables(context: &RepairContext, peers: &[Client]) {
    if context.repairs.damaged_tables().is_empty() {
        return;
    }

    let mut ends = Vec::new();
    for peer in peers {
        ends.extend(replica::log_bounds(peer).await.ok().map(|bounds| (bounds.end, peer)));
    }
    let Some((end, peer)) = ends.into_iter().max_by_key(|(end, _)| *end) else { return };

    let store = &context.store;
    let is_behind = end < context.store.written();
    // Table changes are logged only while slaves replicate, so the log proves nothing about a replica that never did.
    if is_behind && (end <= store.begin() || blocking(|| replay::changes_tables_from(context, end))) {
        return;
    }

    let absent = if is_behind { MissingEntries::Keep } else { MissingEntries::Remove };
    if let Err(e) = sync_damaged(context, &context.repairs, peer, absent).await {
        warn!("copy the damaged tables from {}: {e}", peer.addr());
    }
}
