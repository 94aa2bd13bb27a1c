//! Repairs what is damaged on this broker's disk from the other replicas of its group, in every replication mode and role.
//!
//! - here: when that is tried; `peers`: whom to ask; `report`: what is damaged, and what people are told

mod peers;
mod report;

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Client, Connections, RequestError, replica};
use daemon::health::Health;
use protocol::bodies::join::LogRange;
pub use report::Repairs;
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use crate::broker::Broker;
use crate::clock::blocking;
use crate::metadata::apply;
use crate::role::slave::sync_tables::{Absent, sync_damaged};

/// Bytes of the log in one response.
pub const MAX_RANGE: u64 = 1 << 20;
/// How long a fixed master with damage tries at its start to get a copy: it is going to lead in any case.
const FIXED_START_WAIT: Duration = Duration::from_secs(30);
/// The same where masters are elected. Controllers prefer a sound member, which repairs this one later.
const ELECTED_START_WAIT: Duration = Duration::from_secs(3);
/// Between two attempts.
const RETRY: Duration = Duration::from_secs(1);

/// Repairs the log and the tables as far as other replicas allow, before anything is derived from them. What stays damaged
/// is reported, and makes a member with elected masters doubtful.
///
/// # Errors
/// The disk failed.
pub async fn before_start(broker: &Broker, health: &Health) -> io::Result<()> {
    let store = &broker.store;
    // A fixed slave never leads, and gets everything when it joins its master.
    let may_lead = broker.failover.is_some() || broker.terms.leads();
    if may_lead && (store.first_hole().is_some() || !broker.repairs.damaged_tables().is_empty()) {
        wait_for_copies(broker, health).await?;
    }
    blocking(|| store.settle_holes(!may_lead))?;
    // The log may be shorter now.
    broker.metadata.begin_term(store);
    Ok(())
}

async fn wait_for_copies(broker: &Broker, health: &Health) -> io::Result<()> {
    let (store, connections) = (&broker.store, Connections::new(broker.client_options()));
    let is_fixed_master = broker.failover.is_none() && broker.repairs.has_replicas;
    let wait = match broker.failover {
        Some(_) => ELECTED_START_WAIT,
        None if is_fixed_master => FIXED_START_WAIT,
        // An asynchronous master may have slaves of which its store shows no trace.
        None => RETRY,
    };
    // Past a hole it would give the offsets of messages that its slave has to new ones, and the slave would drop those.
    let mut needs_slave =
        is_fixed_master && store.first_hole().is_some() && !broker.config.start_without_repair;
    if needs_slave {
        let why = "the commit log is damaged; waiting for a slave to repair it from. If no slave exists, set startWithoutRepair=true";
        warn!("{why}");
        health.set_not_ready(why);
    } else {
        info!("the store is damaged; asking the other replicas, for up to {wait:?}");
    }
    let deadline = Instant::now() + wait;
    loop {
        let left = deadline.saturating_duration_since(Instant::now()).max(RETRY);
        let peers = timeout(left, peers::connect(broker, &connections)).await.unwrap_or_default();
        for peer in &peers {
            // The kernel also accepts connections for a process that hangs.
            needs_slave = needs_slave && replica::log_bounds(peer).await.is_err();
        }
        repair_log(broker, &peers).await?;
        repair_tables(broker, &peers).await;
        let is_repaired = !store.is_damaged() && broker.repairs.damaged_tables().is_empty();
        if is_repaired || (!needs_slave && Instant::now() >= deadline) {
            return Ok(());
        }
        health.beat();
        sleep(RETRY / 4).await;
    }
}

/// Repairs what reads and the scrub find damaged, until it is dropped.
pub async fn run(broker: Arc<Broker>) {
    let (store, mut reported) = (&broker.store, 0);
    loop {
        let _ = timeout(RETRY, store.damage_found()).await;
        let found = store.damaged();
        if !found.is_empty() {
            let connections = Connections::new(broker.client_options());
            if let Err(e) = repair_log(&broker, &peers::connect(&broker, &connections).await).await {
                warn!("repair the commit log: {e}");
            }
            let left =
                store.damaged().into_iter().filter(|left| found.iter().any(|it| it.contains(&left.start)));
            store.note_failed_repair(&left.collect::<Vec<_>>());
        }
        if std::mem::replace(&mut reported, store.repaired_bytes()) < reported {
            broker.repairs.on_repaired(Instant::now());
        }
        blocking(|| broker.repairs.look_at_log(store));
    }
}

/// Returns as much of a range's front as another replica has intact, at most [`MAX_RANGE`].
pub(crate) async fn fetch(
    broker: &Broker,
    peer: &Client,
    range: Range<u64>,
    epochs: &[store::Epoch],
) -> Result<bytes::Bytes, RequestError> {
    let request = LogRange {
        cluster: broker.config.cluster.clone(),
        broker_name: broker.config.name.clone(),
        begin: range.start,
        end: range.end.min(range.start + MAX_RANGE),
        epochs: epochs.iter().map(|epoch| (epoch.epoch, epoch.begin)).collect(),
    };
    replica::log_range(peer, &request).await
}

async fn repair_log(broker: &Broker, peers: &[Client]) -> io::Result<()> {
    let store = &broker.store;
    let before = store.repaired_bytes();
    // A read may have failed only once.
    store.damaged().into_iter().try_for_each(|range| {
        blocking(|| store.repair(range.start..range.end.min(range.start + MAX_RANGE), &[]))
    })?;
    for peer in peers {
        'peer: for range in store.damaged() {
            for at in range.clone().step_by(MAX_RANGE as usize) {
                let part = at..range.end.min(at + MAX_RANGE);
                match fetch(broker, peer, part.clone(), &store.epochs().epochs).await {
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

/// Copies the damaged tables from the replica with the longest log, unless it lacks changes of them.
async fn repair_tables(broker: &Broker, peers: &[Client]) {
    if broker.repairs.damaged_tables().is_empty() {
        return;
    }
    let mut ends = Vec::new();
    for peer in peers {
        ends.extend(replica::log_bounds(peer).await.ok().map(|bounds| (bounds.end, peer)));
    }
    let Some((end, peer)) = ends.into_iter().max_by_key(|(end, _)| *end) else { return };
    let (store, is_behind) = (&broker.store, end < broker.store.written());
    // Changes are in the log only while slaves follow, so one that has never followed proves nothing.
    if is_behind && (end <= store.begin() || blocking(|| apply::changes_tables_from(broker, end))) {
        return;
    }
    let absent = if is_behind { Absent::Kept } else { Absent::Removed };
    if let Err(e) = sync_damaged(broker, peer, absent).await {
        warn!("copy the damaged tables from {}: {e}", peer.addr());
    }
}
