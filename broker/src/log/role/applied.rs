//! Tracks which of the master's table changes a slave has applied. Changes arrive both as full table syncs and as log
//! records, and neither may overwrite newer data from the other.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Progress of a slave in applying its master's table changes.
#[derive(Debug, Default)]
pub struct Applied {
    /// Changes before this physical offset are already in the tables.
    synced_to: AtomicU64,
    /// Number of changes applied from the log, indexed by [`Table`].
    changes: [AtomicU64; 5],
    unknown_logged: AtomicBool,
    is_current: AtomicBool,
}

/// A replicated table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Table {
    /// Topics.
    Topics,
    /// Subscription groups and their request modes.
    Groups,
    /// Consumer offsets.
    Offsets,
    /// Start times and counts of deleted unread messages.
    Subscriptions,
    /// Users and their ACLs.
    Users,
}

impl Applied {
    /// Records that the tables were synced from the master when its log ended at `end` or later.
    pub fn set_synced_to(&self, end: u64) {
        self.synced_to.store(end, Ordering::SeqCst);
    }

    /// Records whether the tables match the local log exactly.
    pub fn set_current(&self, is_current: bool) {
        self.is_current.store(is_current, Ordering::SeqCst);
    }

    /// Returns whether the tables match the local log exactly. If so, the next elected master's log suffices to keep
    /// them current, and a failover needs no table sync.
    pub fn is_current(&self) -> bool {
        self.is_current.load(Ordering::SeqCst)
    }

    /// Returns whether the record at a physical offset is already reflected in the tables. Such records are skipped,
    /// because replaying them would temporarily revert the tables.
    pub fn is_in_tables(&self, physical: u64) -> bool {
        physical < self.synced_to.load(Ordering::SeqCst)
    }

    /// Counts a change of these tables that was applied from the log.
    pub fn count(&self, tables: &[Table]) {
        tables.iter().for_each(|table| _ = self.changes[*table as usize].fetch_add(1, Ordering::SeqCst));
    }

    /// Returns how many changes to a table were applied from the log. If this grows while the table is being fetched,
    /// the fetched copy is stale.
    pub fn changes(&self, table: Table) -> u64 {
        self.changes[table as usize].load(Ordering::SeqCst)
    }

    /// Returns true only on the first call, so that unknown changes are logged once.
    pub fn is_first_unknown(&self) -> bool {
        !self.unknown_logged.swap(true, Ordering::SeqCst)
    }
}
