//! Starts the epoch of a newly elected master. It keeps its whole log, because any of it may have been acknowledged.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use replication::sync_set::SyncSet;
use store::{Epoch, EpochError};

use crate::cluster::followed_log::confirm;
use crate::cluster::role::RoleContext;

/// Records the epoch before its first record is written, and starts confirming offsets with its sync state set. Does
/// nothing in the fixed modes. Blocks on disk I/O.
///
/// # Errors
/// Disk I/O failed, or this member has replicated from the master of a later epoch. It must not become the master then.
pub fn begin_epoch(context: &Arc<RoleContext>, epoch: u64) -> io::Result<()> {
    let Some(failover) = &context.failover else { return Ok(()) };
    let Some(confirmer) = context.role.master().confirmer() else { return Ok(()) };

    let store = &context.store;
    let newest = store.epochs().promised;
    if newest > epoch {
        return Err(io::Error::other(EpochError::Stale { epoch, newest }));
    }

    store.clamp_deletions()?;
    let epoch = Epoch { epoch, begin: store.written() };
    store.record_epoch(epoch).map_err(io::Error::other)?;

    // From here on, this log is authoritative for the group.
    failover.set_caught_up(true);

    let weak_context = Arc::downgrade(context);
    confirmer.begin(SyncSet::new(failover.member, epoch, Instant::now()), move |confirmed| {
        if let Some(context) = weak_context.upgrade() {
            confirm(&context, confirmed);
        }
    });
    confirmer.on_log_moved();
    Ok(())
}
