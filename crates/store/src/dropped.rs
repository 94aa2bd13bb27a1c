//! Records deleted topics, each with the physical offset before which its records are ignored. Without this, a scan
//! would add a deleted topic's messages to a new topic with the same name. Stored in `dropped.json` as
//! `{"topic": offset}` and replaced atomically.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use parking_lot::RwLock;

use crate::disk::{Disk, mirror};
use crate::meta_file;

/// Maximum number of deletions before the log's start. The archive may have older messages of these topics, and no record
/// of the deletion if that falls into a gap.
const MAX_OLD_DELETIONS: usize = 4096;

pub(crate) struct DeletedTopics {
    path: PathBuf,
    topics: RwLock<BTreeMap<String, u64>>,
}

impl DeletedTopics {
    pub fn load(disk: &dyn Disk, dir: &Path) -> io::Result<DeletedTopics> {
        let path = dir.join("dropped.json");
        Ok(DeletedTopics { topics: RwLock::new(meta_file::load(disk, &path)?), path })
    }

    /// Returns whether the record at a physical offset belongs to a deleted topic.
    pub fn covers(&self, topic: &str, physical: u64) -> bool {
        let topics = self.topics.read();
        !topics.is_empty() && topics.get(topic).is_some_and(|end| physical < *end)
    }

    /// Returns the topics whose deletion covers a physical offset.
    pub fn topics_at(&self, physical: u64) -> Vec<String> {
        self.topics
            .read()
            .iter()
            .filter(|(_, end)| physical < **end)
            .map(|(topic, _)| topic.clone())
            .collect()
    }

    /// Returns the physical offset at which a topic was deleted.
    pub fn end_of(&self, topic: &str) -> Option<u64> {
        self.topics.read().get(topic).copied()
    }

    /// Returns all deleted topics with their deletion offsets.
    pub fn all(&self) -> BTreeMap<String, u64> {
        self.topics.read().clone()
    }

    /// Records that a topic was deleted at `end`. Durable once the directory is synced.
    pub fn drop_topic(&self, disk: &dyn Disk, topic: &str, end: u64, log_begin: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        next.insert(topic.to_owned(), end);
        prune(&mut next, log_begin);
        self.put(disk, next)
    }

    /// Copies those of another replica's deletions that precede `log_begin`. Durable on return.
    pub fn add_old(
        &self,
        disk: &dyn Disk,
        replica_deletions: &BTreeMap<String, u64>,
        log_begin: u64,
    ) -> io::Result<()> {
        let mut next = self.all();
        for (topic, end) in replica_deletions.iter().filter(|(_, end)| **end < log_begin) {
            next.entry(topic.clone()).and_modify(|known| *known = (*known).max(*end)).or_insert(*end);
        }
        prune(&mut next, log_begin);
        if next == *self.topics.read() {
            return Ok(());
        }

        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Copies another replica's deletions within `range`, a part of the log that is being prepended. Durable on return.
    pub fn add_older(
        &self,
        disk: &dyn Disk,
        replica_deletions: &BTreeMap<String, u64>,
        range: RangeInclusive<u64>,
    ) -> io::Result<()> {
        let mut next = replica_deletions.clone();
        next.retain(|_, end| range.contains(end));
        next.extend(self.all());
        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Lowers deletion offsets to `log_end`, so that new records are not covered. A deletion can survive a power loss
    /// that truncated the log before it.
    pub fn end_at(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        if next.values().all(|end| *end <= log_end) {
            return Ok(());
        }

        next.values_mut().for_each(|end| *end = log_end.min(*end));
        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Removes the deletions of a log that is being discarded. Those after `log_end` apply to the log that replaces it.
    pub fn remove_up_to(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        let before = next.len();
        next.retain(|_, end| *end > log_end);
        if next.len() == before {
            return Ok(());
        }

        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Returns whether any deletion offset is greater than `log_end`.
    pub fn has_any_after(&self, log_end: u64) -> bool {
        self.topics.read().values().any(|end| *end > log_end)
    }

    /// Undoes the deletions after `log_end` when the log is truncated there. Durable once the directory is synced.
    pub fn remove_after(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        next.retain(|_, end| *end <= log_end);
        self.put(disk, next)
    }

    fn sync(&self, disk: &dyn Disk) -> io::Result<()> {
        disk.sync_dir(self.path.parent().unwrap_or(Path::new(".")))
    }

    fn put(&self, disk: &dyn Disk, next: BTreeMap<String, u64>) -> io::Result<()> {
        mirror::write(disk, &self.path, serde_json::to_string(&next)?.as_bytes())?;
        *self.topics.write() = next;
        Ok(())
    }
}

/// Keeps the newest [`MAX_OLD_DELETIONS`] of the deletions before `log_begin`. One at exactly that offset is not among them:
/// its topic is still in the newest index file of a removed segment.
fn prune(deletions: &mut BTreeMap<String, u64>, log_begin: u64) {
    let mut old = Vec::from_iter(deletions.values().copied().filter(|end| *end < log_begin));
    old.sort_unstable();

    if let Some(newest_pruned) = old.iter().rev().nth(MAX_OLD_DELETIONS) {
        deletions.retain(|_, end| *end > *newest_pruned);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_deletions_before_the_log_are_pruned() {
        let mut deletions = BTreeMap::from_iter((0..10_000).map(|end| (end.to_string(), end)));

        prune(&mut deletions, 5_000);
        assert_eq!(deletions.values().min(), Some(&(5_000 - MAX_OLD_DELETIONS as u64)));
        assert_eq!(deletions.len(), 5_000 + MAX_OLD_DELETIONS);
    }
}
