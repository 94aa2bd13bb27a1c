//! How an elected member begins its epoch. It keeps its whole log: any of it may have been acknowledged.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use replication::sync_set::SyncSet;
use store::{Epoch, EpochError};

use super::confirm;
use crate::broker::Broker;

/// Notes the epoch before its first record, and lets its sync state set confirm. Does nothing in the fixed modes. Waits for
/// the disk.
///
/// # Errors
/// The disk failed, or this member has followed a later master; it must not lead.
pub fn begin_epoch(broker: &Arc<Broker>, epoch: u64) -> io::Result<()> {
    let (Some(failover), Some(confirmer)) = (&broker.failover, broker.terms.leader().confirmer()) else {
        return Ok(());
    };
    let store = &broker.store;
    let newest = store.epochs().promised;
    if newest > epoch {
        return Err(io::Error::other(EpochError::Older { epoch, newest }));
    }
    store.end_deletions()?;
    let epoch = Epoch { epoch, begin: store.written() };
    store.note_epoch(epoch).map_err(io::Error::other)?;
    // From here on this log and these tables are the group's.
    failover.set_caught_up(true);
    broker.terms.link().applied.set_current(true);
    let readers = Arc::downgrade(broker);
    confirmer.begin(SyncSet::new(failover.member, epoch, Instant::now()), move |confirmed| {
        if let Some(broker) = readers.upgrade() {
            confirm(&broker, confirmed);
        }
    });
    confirmer.on_log_moved();
    Ok(())
}
