//! Tracks which of the master's table changes a slave has applied. Changes arrive both as full table syncs and as log
//! records, and neither may overwrite newer data from the other.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Progress of a slave in applying its master's table changes.
#[derive(Debug)]
pub struct Applied {
    /// Changes before this physical offset are already in the tables.
    synced_to: AtomicU64,
    /// The tables may hold changes from up to this physical offset.
    copied_to: AtomicU64,
    /// See [`Applied::lineage`].
    lineage: AtomicU64,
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

impl Default for Applied {
    fn default() -> Applied {
        Applied {
            synced_to: AtomicU64::new(0),
            copied_to: AtomicU64::new(0),
            lineage: AtomicU64::new(new_lineage()),
            changes: Default::default(),
            unknown_logged: AtomicBool::new(false),
            is_current: AtomicBool::new(false),
        }
    }
}

impl Applied {
    /// Records that the tables were synced from the master when its log ended at `end` or later.
    pub fn set_synced_to(&self, end: u64) {
        self.synced_to.store(end, Ordering::SeqCst);
    }

    /// Records whether the tables match the local log exactly.
    pub fn set_current(&self, is_current: bool) {
        self.is_current.store(is_current, Ordering::SeqCst);
        if !is_current {
            self.lineage.store(new_lineage(), Ordering::SeqCst);
        }
    }

    /// Records that all tables were copied from a master with this lineage, whose log then ended at `end`.
    pub fn on_copied(&self, lineage: Option<u64>, end: u64) {
        self.copied_to.store(end, Ordering::SeqCst);
        self.lineage.store(lineage.unwrap_or_else(new_lineage), Ordering::SeqCst);
        self.set_current(true);
    }

    /// Records that entries were fetched from a master whose log then ended at `end`.
    pub fn on_fetched(&self, end: u64) {
        self.copied_to.fetch_max(end, Ordering::SeqCst);
    }

    /// Checks the tables against a log that another master continues from `end`. A copy may have brought later changes.
    pub fn on_log_continued(&self, end: u64) {
        if end < self.copied_to.swap(0, Ordering::SeqCst) {
            self.set_current(false);
        }
    }

    /// Checks the tables against the lineage of the master that this slave joins.
    pub fn on_join(&self, lineage: Option<u64>) {
        if lineage.is_some_and(|lineage| lineage != self.lineage()) {
            self.set_current(false);
        }
    }

    /// Returns a random number that replicas share while their tables differ only by the records of the log. A broker
    /// draws a new one when its tables may hold anything else, such as a change that it stored just before a crash. If it
    /// is then elected, its slaves copy its tables.
    pub fn lineage(&self) -> u64 {
        self.lineage.load(Ordering::SeqCst)
    }

    /// Returns whether the tables match the local log exactly. If so, the next elected master's log suffices to keep
    /// them current, and the slave copies no tables.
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

fn new_lineage() -> u64 {
    // JSON numbers are signed for Java.
    rand::random::<u64>() >> 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slave_stays_current_only_under_a_master_whose_tables_match_the_log() {
        type Event = fn(&Applied);
        let cases: [(&str, Event, bool); 3] = [
            ("it has the log up to its copy", |elected| elected.on_log_continued(100), true),
            ("its copy is ahead of its log", |elected| elected.on_log_continued(99), false),
            ("it has a change that was never logged", |elected| elected.set_current(false), false),
        ];
        for (name, before_election, is_current) in cases {
            let old_master = Applied::default();
            let elected = Applied::default();
            let slave = Applied::default();
            elected.on_copied(Some(old_master.lineage()), 100);
            slave.on_copied(Some(old_master.lineage()), 50);

            before_election(&elected);
            slave.on_join(Some(elected.lineage()));
            assert_eq!(slave.is_current(), is_current, "{name}");
        }
    }
}
