//! How much of the log its readers still need, as [`crate::messaging::release`] last found it. Kept only in memory.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use protocol::bodies::disk_usage::Released;
use protocol::reasons::Holder;
use store::{RoleGeneration, Store};

/// Findings count as unknown after this time. It is shorter than the hour by which they look ahead in the archive.
const MAX_AGE: Duration = Duration::from_secs(30 * 60);

/// What a master has found in one pass over all readers.
#[derive(Debug, Default)]
pub struct Findings {
    pub released: Released,
    /// Whether all readers are in the last segments.
    pub is_consumed: bool,
    /// Who holds messages beyond their retention time, the oldest first. One for each topic.
    pub overdue: Vec<Holder>,
    /// The topics whose retention in the archive would soon pass an unread message.
    pub held_in_archive: BTreeSet<Arc<str>>,
}

/// The latest findings, and what other replicas say about the log.
#[derive(Default)]
pub struct Holds {
    findings: Mutex<Option<(RoleGeneration, Instant, Arc<Findings>)>>,
    /// The physical offset before which a slave has deleted the log, or wants to.
    wanted_end: AtomicU64,
    /// Where the log must begin according to the last snapshot that a standby has installed.
    standby_start: AtomicU64,
}

impl Holds {
    /// Returns the findings of this master. `None` on a slave, and before the first pass of a role generation.
    pub fn findings(&self, store: &Store) -> Option<Arc<Findings>> {
        let (generation, found_at, findings) = self.findings.lock().clone()?;
        (generation == store.role_generation() && found_at.elapsed() < MAX_AGE).then_some(findings)
    }

    /// Replaces the findings with those of a pass that began in `generation`.
    pub fn publish(&self, generation: RoleGeneration, findings: Findings) {
        *self.findings.lock() = Some((generation, Instant::now(), Arc::new(findings)));
    }

    /// Forgets the findings.
    pub fn clear(&self) {
        *self.findings.lock() = None;
    }

    /// Records that a slave wants to delete the log before a physical offset.
    pub fn on_slave_wants(&self, end: u64) {
        self.wanted_end.fetch_max(end, Relaxed);
    }

    /// Returns the most that a slave has wanted since [`Holds::take_wanted_end`].
    pub fn wanted_end(&self) -> u64 {
        self.wanted_end.load(Relaxed)
    }

    /// Returns [`Holds::wanted_end`], and resets it.
    pub fn take_wanted_end(&self) -> u64 {
        self.wanted_end.swap(0, Relaxed)
    }

    /// Records where the log of a standby must begin. Older messages can be read from the archive.
    pub fn set_standby_start(&self, start: u64) {
        self.standby_start.store(start, Relaxed);
    }

    /// Returns that offset, or 0.
    pub fn standby_start(&self) -> u64 {
        self.standby_start.load(Relaxed)
    }
}
