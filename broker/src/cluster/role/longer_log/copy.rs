//! Copies the rest of a slave's log to its master, and the tables too if the master's log is empty. The master appends
//! as a slave does, so the table changes in the log are applied.

use std::io;
use std::time::{Duration, Instant};

use client::replica::{self, GantryMaster, Member};
use daemon::health::Health;
use replication::SlaveConfig;
use store::{QueueStarts, STANDARD_SEGMENT_BYTES, whole_records};
use tokio::time::sleep;
use tracing::info;

use super::RETRY_INTERVAL;
use super::slaves::Slave;
use crate::base::clock::blocking;
use crate::catalog::replay;
use crate::cluster::followed_log::{append_copied, reset_log};
use crate::cluster::repair;
use crate::cluster::role::RoleContext;
use crate::cluster::table_sync::{drop_deleted, sync_from_slave};

/// How long a slave may return no bytes. It returns only what it has flushed.
const MAX_STALL: Duration = Duration::from_secs(5);

/// Makes the master's log end where the slave's does. Durable on return. After an error, the log is a prefix of the
/// slave's, and the next start continues the copy.
pub(super) async fn from_slave(context: &RoleContext, health: &Health, slave: &Slave) -> io::Result<()> {
    let store = &context.store;
    let from = store.written();
    if slave.log.end <= from {
        return copy_tables(context, slave).await;
    }

    let reason =
        format!("copying the log from {from} to {} from the slave at {}", slave.log.end, slave.client.addr());
    info!("{reason}");
    health.set_not_ready(reason);

    let described = describe(context, slave).await?;
    let is_empty = store.is_empty_log();
    blocking(|| prepare(context, slave, described))?;
    if is_empty {
        copy_tables(context, slave).await?;
        context.role.link().applied.set_synced_to(slave.log.end);
    }

    let copied = copy_log(context, health, slave).await;
    blocking(|| {
        store.flush_now();
        // A lagging slave knows of deletions after the end of its log, which would hide the next messages.
        store.clamp_deletions()?;
        context.persist_offsets()
    })?;

    context.metadata.begin_generation(store);
    context.role.master().reset();
    copied
}

/// Returns what the slave's log does not show. A slave of 0.3 does not say.
async fn describe(context: &RoleContext, slave: &Slave) -> io::Result<GantryMaster> {
    let own = &context.identity;
    let master = Member {
        cluster: &own.cluster,
        broker_name: &own.broker_name,
        broker_id: 0,
        store_id: &own.store_id,
    };
    let response = replica::exchange_ha_info(&slave.client, master).await.map_err(io::Error::other)?;
    Ok(response.gantry.unwrap_or_default())
}

/// Prepares the store for the slave's records. Blocks on disk I/O.
fn prepare(context: &RoleContext, slave: &Slave, described: GantryMaster) -> io::Result<()> {
    let store = &context.store;
    // From here on, a restart knows that the log is incomplete.
    store.mark_unclean()?;
    replay::prepare_as_slave(context)?;

    if store.is_empty_log() {
        store.adopt_segment_bytes(described.segment_bytes.unwrap_or(STANDARD_SEGMENT_BYTES))?;
        if store.written() != slave.begin {
            reset_log(context, context.role.link(), slave.begin)?;
        }
        store.record_starts(QueueStarts { physical: slave.begin, queues: described.starts })?;
    }
    drop_deleted(context, &described.dropped)
}

async fn copy_tables(context: &RoleContext, slave: &Slave) -> io::Result<()> {
    sync_from_slave(context, &slave.client).await.map_err(io::Error::other)?;
    blocking(|| context.persist_offsets())
}

async fn copy_log(context: &RoleContext, health: &Health, slave: &Slave) -> io::Result<()> {
    let store = &context.store;
    let max_record = SlaveConfig::default().max_record_bytes;
    // At most one record and one response.
    let mut received = Vec::new();
    let mut progressed_at = Instant::now();

    while store.written() < slave.log.end {
        health.beat();
        let at = store.written() + received.len() as u64;
        let bytes =
            repair::fetch(context, &slave.client, at..slave.log.end, &[]).await.map_err(io::Error::other)?;
        if bytes.is_empty() {
            if progressed_at.elapsed() > MAX_STALL {
                return Err(io::Error::other(format!("it has no intact bytes at {at}")));
            }
            sleep(RETRY_INTERVAL).await;
            continue;
        }

        received.extend_from_slice(&bytes);
        let whole = whole_records(&received, max_record).map_err(io::Error::other)?.len;
        blocking(|| {
            append_copied(context, store.written(), &received[..whole]).map_err(io::Error::other)?;
            // The store's threads do not run yet, so that retention deletes nothing before its holds are known.
            store.seal_pending();
            io::Result::Ok(())
        })?;
        received.drain(..whole);
        progressed_at = Instant::now();
    }
    Ok(())
}
