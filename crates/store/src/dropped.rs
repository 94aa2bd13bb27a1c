//! Deleted topics: records below a physical offset belong to nobody, though the log still holds them. Without this,
//! a scan would bring an old topic's messages back into a new one of the same name. `dropped.json`, replaced as a
//! whole: `{"topic": offset}`.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use parking_lot::RwLock;

use crate::disk::{Disk, mirror};
use crate::noted;

pub(crate) struct Dropped {
    path: PathBuf,
    topics: RwLock<BTreeMap<String, u64>>,
}

impl Dropped {
    pub fn load(disk: &dyn Disk, dir: &Path) -> io::Result<Dropped> {
        let path = dir.join("dropped.json");
        Ok(Dropped { topics: RwLock::new(noted::load(disk, &path)?), path })
    }

    /// Says whether the record at an offset belongs to a deleted topic.
    pub fn covers(&self, topic: &str, physical: u64) -> bool {
        let topics = self.topics.read();
        !topics.is_empty() && topics.get(topic).is_some_and(|end| physical < *end)
    }

    /// Returns the topics that are deleted at an offset.
    pub fn topics_at(&self, physical: u64) -> Vec<String> {
        self.topics
            .read()
            .iter()
            .filter(|(_, end)| physical < **end)
            .map(|(topic, _)| topic.clone())
            .collect()
    }

    /// Returns up to where a topic is deleted.
    pub fn end_of(&self, topic: &str) -> Option<u64> {
        self.topics.read().get(topic).copied()
    }

    /// Returns all deleted topics and up to where they are.
    pub fn all(&self) -> BTreeMap<String, u64> {
        self.topics.read().clone()
    }

    /// Notes that a topic is deleted up to `end`; forgets what the log no longer holds. Durable once the folder is
    /// synced.
    pub fn drop_topic(&self, disk: &dyn Disk, topic: &str, end: u64, log_begin: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        // What ends where the log begins is still in the newest index file of a removed segment.
        next.retain(|_, end| *end >= log_begin);
        next.insert(topic.to_owned(), end);
        self.put(disk, next)
    }

    /// Copies another replica's deletions in a range of the log that is being added in front. Durable on return.
    pub fn add_older(
        &self,
        disk: &dyn Disk,
        theirs: &BTreeMap<String, u64>,
        range: RangeInclusive<u64>,
    ) -> io::Result<()> {
        let mut next = theirs.clone();
        next.retain(|_, end| range.contains(end));
        next.extend(self.all());
        self.put(disk, next)?;
        self.sync(disk)
    }

    /// The log ends here: what comes next is not covered, wherever a deletion stood that power loss has outlived.
    pub fn end_at(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        if next.values().all(|end| *end <= log_end) {
            return Ok(());
        }
        next.values_mut().for_each(|end| *end = log_end.min(*end));
        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Forgets what was deleted of a log that is given up. What lies beyond its end is of the log to come.
    pub fn forget_up_to(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
        let mut next = self.topics.read().clone();
        let before = next.len();
        next.retain(|_, end| *end > log_end);
        if next.len() == before {
            return Ok(());
        }
        self.put(disk, next)?;
        self.sync(disk)
    }

    /// Says whether a deletion is noted for a place behind `log_end`.
    pub fn is_any_behind(&self, log_end: u64) -> bool {
        self.topics.read().values().any(|end| *end > log_end)
    }

    /// Forgets deletions behind a place where the log is cut: they are undone. Durable once the folder is synced.
    pub fn forget_behind(&self, disk: &dyn Disk, log_end: u64) -> io::Result<()> {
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
