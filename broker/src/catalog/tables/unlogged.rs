//! The keys of a table that a master has changed, but not yet logged for its slaves.

use std::collections::BTreeSet;

/// A set that grows only while this broker logs its changes. What a slave applies is in the log already, and logging it
/// again after a promotion would hold up the first sends.
#[derive(Default)]
pub(super) struct Unlogged {
    keys: BTreeSet<String>,
    pub is_tracking: bool,
}

impl Unlogged {
    /// Adds a key that has changed, if changes are tracked.
    pub fn on_change(&mut self, key: &str) {
        if self.is_tracking {
            self.keys.insert(key.to_owned());
        }
    }

    /// Adds keys even if changes are not tracked now.
    pub fn extend(&mut self, keys: impl Iterator<Item = String>) {
        self.keys.extend(keys);
    }

    /// Removes and returns the keys, if changes are tracked.
    pub fn take(&mut self) -> BTreeSet<String> {
        if self.is_tracking { std::mem::take(&mut self.keys) } else { BTreeSet::new() }
    }

    pub fn keys(&self) -> &BTreeSet<String> {
        &self.keys
    }
}
