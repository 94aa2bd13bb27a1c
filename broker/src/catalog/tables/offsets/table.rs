//! Consumer offsets in memory, indexed by topic and by group, so that work on one of them does not scan the others.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use remoting::shares::Shares;

use crate::base::offsets::Queues;
use crate::base::share::Holder;
use crate::base::tenant::Tenant;

/// Maximum number of new keys that are remembered.
const MAX_NEW_KEYS: usize = 65_536;

type Index = BTreeSet<(Box<str>, Box<str>)>;

#[derive(Default)]
pub(super) struct Table {
    /// By `topic@group`.
    entries: HashMap<String, (Queues, Holder)>,
    by_topic: Index,
    by_group: Index,
    /// The keys that were added since [`Table::take_new_keys`]. `None` stands for all keys.
    new_keys: Option<Vec<String>>,
    /// Total number of offsets across all entries.
    pub count: Arc<AtomicUsize>,
    /// The offsets of an entry count against the user that last added one.
    pub shares: Shares<Holder>,
}

impl Table {
    pub fn get(&self, key: &str) -> Option<&Queues> {
        self.entries.get(key).map(|(queues, _)| queues)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&String, &Queues)> {
        self.entries.iter().map(|(key, (queues, _))| (key, queues))
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Sets an offset and returns whether it changed.
    pub fn set(&mut self, key: &str, queue: i32, offset: i64) -> bool {
        let Some((queues, holder)) = self.entries.get_mut(key) else {
            self.insert(key.to_owned(), Queues::from([(queue, offset)]));
            return true;
        };

        let before = queues.insert(queue, offset);
        if before.is_none() {
            self.count.fetch_add(1, Relaxed);
            self.shares.remove(holder, queues.len() - 1);
            *holder = Tenant::share(group_of(key)).map_or(*holder, |share| share.holder);
            self.shares.add(*holder, queues.len());
        }
        before != Some(offset)
    }

    fn insert(&mut self, key: String, queues: Queues) {
        if let Some((topic, group)) = key.rsplit_once('@') {
            self.by_topic.insert((topic.into(), group.into()));
            self.by_group.insert((group.into(), topic.into()));
        }

        self.new_keys.take_if(|keys| keys.len() == MAX_NEW_KEYS);
        if let Some(keys) = &mut self.new_keys {
            keys.push(key.clone());
        }

        self.count.fetch_add(queues.len(), Relaxed);
        let holder = Tenant::holder_of_new(group_of(&key));
        self.shares.add(holder, queues.len());
        self.entries.insert(key, (queues, holder));
    }

    pub fn remove(&mut self, key: &str) -> Option<Queues> {
        let (queues, holder) = self.entries.remove(key)?;
        self.shares.remove(&holder, queues.len());
        if let Some((topic, group)) = key.rsplit_once('@') {
            self.by_topic.remove(&(topic.into(), group.into()));
            self.by_group.remove(&(group.into(), topic.into()));
        }
        self.count.fetch_sub(queues.len(), Relaxed);
        Some(queues)
    }

    pub fn take_new_keys(&mut self) -> Vec<String> {
        self.new_keys.replace(Vec::new()).unwrap_or_else(|| self.entries.keys().cloned().collect())
    }

    /// Returns the topics of a group, sorted.
    pub fn topics_of<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a str> {
        paired_with(&self.by_group, group)
    }

    /// Returns all groups, sorted.
    pub fn groups(&self) -> Vec<String> {
        let mut groups = Vec::from_iter(self.by_group.iter().map(|(group, _)| &**group));
        groups.dedup();
        groups.into_iter().map(str::to_owned).collect()
    }

    /// Returns the groups of a topic, sorted.
    pub fn groups_of<'a>(&'a self, topic: &'a str) -> impl Iterator<Item = &'a str> {
        paired_with(&self.by_topic, topic)
    }
}

impl FromIterator<(String, Queues)> for Table {
    /// The keys must be distinct.
    fn from_iter<I: IntoIterator<Item = (String, Queues)>>(entries: I) -> Table {
        let mut table = Table::default();
        entries.into_iter().for_each(|(key, queues)| table.insert(key, queues));
        table
    }
}

fn group_of(key: &str) -> &str {
    key.rsplit_once('@').map_or(key, |(_, group)| group)
}

fn paired_with<'a>(index: &'a Index, name: &'a str) -> impl Iterator<Item = &'a str> {
    let from: (Box<str>, Box<str>) = (name.into(), "".into());
    index.range(from..).take_while(move |(first, _)| **first == *name).map(|(_, second)| &**second)
}
