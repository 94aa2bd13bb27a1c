//! Stores the [`Truncations`] of this broker group's log as a checkpoint record, so that slaves and the archive have them.

use std::io;
use std::time::Instant;

use parking_lot::Mutex;
use protocol::mqtt::Truncations;
use store::{Purpose, RoleGeneration};
use tracing::{debug, warn};

use crate::base::clock::now_ms;
use crate::log::replica::Replica;
use crate::log::writes::append::{append_without_lease, internal_batch};
use crate::messaging::schedule::checkpoint::{self, Progress};

impl Progress for Truncations {
    const QUEUE: u32 = 5;
}

/// The list of a master.
#[derive(Default)]
pub struct StoredTruncations {
    list: Mutex<Truncations>,
    /// The role generation that has yet to write the list.
    unsaved: Mutex<Option<RoleGeneration>>,
}

impl StoredTruncations {
    /// Loads the list for a new master. `lost_from` is where its log ended, if it may once have been longer. Blocks on disk
    /// I/O.
    pub fn begin_generation(&self, replica: &Replica, lost_from: Option<u64>) {
        let stored = checkpoint::last::<Truncations>(&replica.store).unwrap_or_else(|e| {
            warn!("cannot read where the log was truncated; MQTT sessions that were offline since may skip messages: {e}");
            None
        });

        let mut list = stored.unwrap_or_default().progress;
        if let Some(physical) = lost_from {
            list.push(physical, now_ms());
        }
        *self.list.lock() = list;
        *self.unsaved.lock() = lost_from.map(|_| replica.store.role_generation());
        self.save(replica);
    }

    /// Returns the list, even if it is not written yet.
    pub fn get(&self) -> Truncations {
        self.list.lock().clone()
    }

    /// Writes the list unless the log has it. After a failure, as on a full disk, the next call tries again.
    pub(super) fn save(&self, replica: &Replica) {
        let mut unsaved = self.unsaved.lock();
        let Some(generation) = unsaved.filter(|it| *it == replica.store.role_generation()) else { return };

        match write(replica, generation, &self.get()) {
            Ok(()) => *unsaved = None,
            Err(e) => debug!("the truncation of the log is not recorded yet: {e}"),
        }
    }
}

/// Appends the list. It must precede the first message, so it does not wait for the archive's lease.
fn write(replica: &Replica, generation: RoleGeneration, list: &Truncations) -> io::Result<()> {
    let mut batch = internal_batch(generation, Purpose::Bookkeeping);
    checkpoint::push(replica, &mut batch, list)?;
    append_without_lease(replica, &mut batch, Instant::now())
        .failure
        .map_or(Ok(()), |e| Err(io::Error::other(e)))
}
