//! The table of topics: their configuration, auto-creation on the first send, and the data version from which name
//! servers and slaves detect changes.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names;
use queue_list::{Attributes, LayoutState, declared, is_state_attribute};

use crate::base::journal::{Journal, LoadError};
use crate::catalog::tables::usage::{Size, Usage};

/// Maximum queues per topic.
pub const MAX_QUEUES: i32 = 65_535;
/// Maximum changes retained for [`Topics::changes_since`].
const MAX_RECENT: usize = 16_384;
/// Maximum number of topics that [`Created`] names.
const MAX_CREATED: usize = 1024;

/// The topics that were created since some time, except retry topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Created {
    /// Their names.
    Named(BTreeSet<String>),
    /// Too many to name.
    Many,
}

impl Created {
    /// No topic.
    pub const NONE: Created = Created::Named(BTreeSet::new());

    /// Adds other topics.
    pub fn add(&mut self, other: &Created) {
        match (&mut *self, other) {
            (Created::Named(own), Created::Named(more)) if own.len() + more.len() <= MAX_CREATED => {
                own.extend(more.iter().cloned());
            }
            _ => *self = Created::Many,
        }
    }
}

/// A snapshot of all topics, or of those that have changed.
pub struct Snapshot {
    /// The snapshot includes every change up to this generation, and possibly later ones.
    pub generation: u64,
    /// Data version at that generation.
    pub version: DataVersion,
    /// The topics, sorted by name.
    pub topics: Vec<Arc<TopicConfig>>,
    /// The topics that were deleted; `None` in a snapshot of all topics.
    pub deleted: Option<Vec<String>>,
}

/// Bounded history of topic changes.
#[derive(Default)]
struct Recent {
    /// Generation and topic, oldest first.
    changes: VecDeque<(u64, String)>,
    /// Changes of this generation and earlier ones may be missing.
    evicted_up_to: u64,
}

/// Persistent table of topics.
pub struct Topics {
    table: RwLock<HashMap<String, Arc<TopicConfig>>>,
    version: Mutex<DataVersion>,
    generation: AtomicU64,
    /// Like `generation`, modified only under the lock of `version`.
    recent: Mutex<Recent>,
    /// A topic is added only once it can be found in the table.
    created: Mutex<Created>,
    journal: Mutex<Journal>,
    pub(crate) usage: Usage,
    system: Vec<String>,
}

/// Returns the topics that every broker has from startup. `default_queues` is the queue count of TBW102, and
/// `delay_queues` that of the schedule topic. See "System topics and groups" in docs/internals/protocol.md.
pub fn system_topics(
    cluster: &str,
    broker: &str,
    default_queues: i32,
    delay_queues: i32,
) -> Vec<TopicConfig> {
    let rw = perm::READ | perm::WRITE;
    let topic = |name: &str, queues: i32, perm: i32| TopicConfig { perm, ..read_write_topic(name, queues) };
    vec![
        topic(names::SELF_TEST_TOPIC, 1, rw),
        topic(names::AUTO_CREATE_TOPIC, default_queues, rw | perm::INHERIT),
        topic(names::BENCHMARK_TOPIC, 1024, rw),
        topic(cluster, 16, rw | perm::INHERIT),
        topic(broker, 1, rw | perm::INHERIT),
        topic(names::OFFSET_MOVED_EVENT, 1, rw),
        topic(names::SCHEDULE_TOPIC, delay_queues, rw),
        topic(names::TIMER_TOPIC, 1, rw),
        topic(&format!("{cluster}{}", names::REPLY_SUFFIX), 1, rw),
        topic(names::HALF_TOPIC, 1, rw),
        topic(names::OP_HALF_TOPIC, 1, rw),
    ]
}

impl Topics {
    /// Loads the table from a directory and adds the system topics. Adds `initial` as an ordinary topic unless it
    /// exists.
    pub fn load(
        dir: &Path,
        system: Vec<TopicConfig>,
        initial: Option<TopicConfig>,
        now_ms: i64,
    ) -> Result<Topics, LoadError> {
        let (journal, stored) = Journal::open::<TopicConfig>(&dir.join("topics.jsonl"))?;
        let names = system.iter().map(|t| t.topic_name.clone()).collect();
        let mut table: HashMap<_, _> = stored.into_iter().map(|(k, v)| (k, Arc::new(v))).collect();

        // A release that does not know a hidden topic creates a configuration for its records.
        table.retain(|name, _| !names::HIDDEN_TOPICS.contains(&name.as_str()));
        for topic in system {
            table.insert(topic.topic_name.clone(), Arc::new(topic));
        }
        if let Some(topic) = initial {
            table.entry(topic.topic_name.clone()).or_insert_with(|| Arc::new(topic));
        }

        Ok(Topics {
            usage: Usage::new(table.values().map(|topic| Size::of_topic(topic))),
            table: RwLock::new(table),
            version: Mutex::new(DataVersion { counter: 0, state_version: 0, timestamp: now_ms }),
            generation: AtomicU64::new(1),
            recent: Mutex::default(),
            created: Mutex::new(Created::NONE),
            journal: Mutex::new(journal),
            system: names,
        })
    }

    /// Returns a topic.
    pub fn get(&self, topic: &str) -> Option<Arc<TopicConfig>> {
        self.table.read().get(topic).cloned()
    }

    /// Returns whether a topic is a system topic.
    pub fn is_system(&self, topic: &str) -> bool {
        self.system.iter().any(|s| s == topic) || topic.starts_with("rmq_sys_")
    }

    /// Returns the names of the system topics.
    pub fn system_names(&self) -> &[String] {
        &self.system
    }

    /// Returns a counter that increases with every change. Lookups cached under another generation are stale.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Creates or updates a topic and returns whether it changed. Durable on return.
    pub fn put(&self, topic: TopicConfig, now_ms: i64) -> io::Result<bool> {
        let mut journal = self.journal.lock();
        if self.get(&topic.topic_name).is_some_and(|old| *old == topic) {
            return Ok(false);
        }
        self.insert(&mut journal, topic, now_ms).map(|_| true)
    }

    /// Creates or updates several topics in one write. Durable on return. On error, none is changed.
    pub fn put_all(&self, topics: Vec<TopicConfig>, now_ms: i64) -> io::Result<()> {
        if topics.is_empty() {
            return Ok(());
        }

        let mut journal = self.journal.lock();
        journal.append(topics.iter().map(|topic| (topic.topic_name.as_str(), Some(topic))))?;

        let names: Vec<String> = topics.iter().map(|topic| topic.topic_name.clone()).collect();
        self.extend(topics.into_iter().map(Arc::new));
        self.changed(names, now_ms);
        self.compact_if_stale(&mut journal);
        Ok(())
    }

    /// Stores, in one write, the topics that differ from the current ones, and returns them. For duplicate names, the
    /// last counts.
    pub fn put_changed<'a>(
        &self,
        topics: impl Iterator<Item = &'a TopicConfig>,
        now_ms: i64,
    ) -> io::Result<Vec<TopicConfig>> {
        let last: BTreeMap<_, _> = topics.map(|topic| (&topic.topic_name, topic)).collect();
        let differs = |topic: &&TopicConfig| self.get(&topic.topic_name).is_none_or(|old| *old != **topic);
        let changed: Vec<_> = last.into_values().filter(differs).cloned().collect();
        self.put_all(changed.clone(), now_ms).map(|()| changed)
    }

    fn insert(&self, journal: &mut Journal, topic: TopicConfig, now_ms: i64) -> io::Result<Arc<TopicConfig>> {
        journal.append([(topic.topic_name.as_str(), Some(&topic))].into_iter())?;
        let topic = Arc::new(topic);
        self.extend([topic.clone()]);
        self.changed([topic.topic_name.clone()], now_ms);
        self.compact_if_stale(journal);
        Ok(topic)
    }

    /// Creates a topic unless it exists. Returns the stored topic and whether it was created. Durable on return.
    pub fn put_if_absent(&self, topic: TopicConfig, now_ms: i64) -> io::Result<(Arc<TopicConfig>, bool)> {
        let mut journal = self.journal.lock();
        match self.get(&topic.topic_name) {
            Some(existing) => Ok((existing, false)),
            None => self.insert(&mut journal, topic, now_ms).map(|created| (created, true)),
        }
    }

    /// Removes a topic and returns whether it existed. `drop_messages` runs while the topic can be neither found nor
    /// recreated. Durable on return. On error, the topic is kept.
    pub fn remove(
        &self,
        topic: &str,
        now_ms: i64,
        drop_messages: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<bool> {
        let mut journal = self.journal.lock();
        let Some(old) = self.table.write().remove(topic) else { return Ok(false) };
        self.changed([topic.to_owned()], now_ms);

        // Messages first: a crash in between leaves an empty topic, never one that shows old messages again.
        let removed =
            drop_messages().and_then(|()| journal.append::<TopicConfig>([(topic, None)].into_iter()));
        if let Err(e) = removed {
            self.table.write().insert(topic.to_owned(), old);
            self.on_created(topic);
            self.changed([topic.to_owned()], now_ms);
            return Err(e);
        }

        self.usage.replace(topic, Size::of_topic(&old), Size::default());
        self.compact_if_stale(&mut journal);
        Ok(true)
    }

    /// Sets the data version to the master's after a table sync.
    pub fn set_version(&self, version: DataVersion) {
        *self.version.lock() = version;
    }

    fn extend(&self, topics: impl IntoIterator<Item = Arc<TopicConfig>>) {
        let mut table = self.table.write();
        for topic in topics {
            let old = table.insert(topic.topic_name.clone(), topic.clone());
            if old.is_none() {
                self.on_created(&topic.topic_name);
            }
            self.usage.replace(
                &topic.topic_name,
                old.as_deref().map(Size::of_topic).unwrap_or_default(),
                Size::of_topic(&topic),
            );
        }
    }

    fn on_created(&self, topic: &str) {
        if !topic.starts_with(names::RETRY_PREFIX) {
            self.created.lock().add(&Created::Named([topic.to_owned()].into()));
        }
    }

    fn changed(&self, names: impl IntoIterator<Item = String>, now_ms: i64) {
        let mut version = self.version.lock();
        *version = version.next(0, now_ms);
        let generation = self.generation.fetch_add(1, Ordering::AcqRel) + 1;

        let mut recent = self.recent.lock();
        for name in names {
            if recent.changes.len() == MAX_RECENT {
                recent.evicted_up_to = recent.changes.pop_front().map_or(0, |(generation, _)| generation);
            }
            recent.changes.push_back((generation, name));
        }
    }

    fn compact_if_stale(&self, journal: &mut Journal) {
        if journal.is_stale(self.table.read().len()) {
            let live: BTreeMap<_, _> =
                self.all().0.into_iter().filter(|(k, _)| !self.system.contains(k)).collect();
            if let Err(e) = journal.rewrite(&live) {
                tracing::warn!("rewrite of the topic table: {e}");
            }
        }
    }

    /// Returns all topics and the version they have.
    pub fn all(&self) -> (BTreeMap<String, TopicConfig>, DataVersion) {
        let Snapshot { topics, version, .. } = self.snapshot();
        (topics.iter().map(|topic| (topic.topic_name.clone(), (**topic).clone())).collect(), version)
    }

    /// Returns all topics without copying them.
    pub fn snapshot(&self) -> Snapshot {
        let locked = self.version.lock();
        let version = *locked;
        let generation = self.generation();
        drop(locked);

        let mut topics: Vec<_> = self.table.read().values().cloned().collect();
        topics.sort_unstable_by(|a, b| a.topic_name.cmp(&b.topic_name));
        Snapshot { generation, version, topics, deleted: None }
    }

    /// Returns whether any topic is the parent of lite topics.
    pub fn has_lite(&self) -> bool {
        self.any(TopicConfig::is_lite)
    }

    /// Returns whether any topic passes a test.
    pub fn any(&self, test: impl Fn(&TopicConfig) -> bool) -> bool {
        self.table.read().values().any(|topic| test(topic))
    }

    /// Starts a new generation, as if the topic had changed.
    pub fn touch(&self, topic: &str, now_ms: i64) {
        self.changed([topic.to_owned()], now_ms);
    }

    /// Returns the changes after a generation, or `None` if the history does not reach back that far.
    pub fn changes_since(&self, since: u64) -> Option<Snapshot> {
        let version = self.version.lock();
        let recent = self.recent.lock();
        if since < recent.evicted_up_to {
            return None;
        }

        let later = recent.changes.iter().rev().take_while(|(generation, _)| *generation > since);
        let mut topics = Vec::new();
        let mut deleted = Vec::new();
        for name in BTreeSet::from_iter(later.map(|(_, name)| name)) {
            match self.get(name) {
                Some(topic) => topics.push(topic),
                None => deleted.push(name.clone()),
            }
        }
        Some(Snapshot { generation: self.generation(), version: *version, topics, deleted: Some(deleted) })
    }

    /// Returns the topics that were created since the last call.
    pub fn take_created(&self) -> Created {
        std::mem::replace(&mut self.created.lock(), Created::NONE)
    }

    /// Returns whether [`Topics::take_created`] would return any.
    pub fn has_created(&self) -> bool {
        *self.created.lock() != Created::NONE
    }

    /// Returns the number of topics.
    pub fn len(&self) -> usize {
        self.table.read().len()
    }

    /// Returns whether there are no topics.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Returns the configuration of a topic that is auto-created from a template, or `None` if the template lacks the
/// inherit permission.
pub fn decide_auto_created(name: &str, template: &TopicConfig, requested_queues: i32) -> Option<TopicConfig> {
    if !perm::is_inherited(template.perm) {
        return None;
    }
    let queues = requested_queues.min(template.write_queue_nums).max(0);
    Some(TopicConfig {
        perm: template.perm & !perm::INHERIT,
        topic_filter_type: template.topic_filter_type,
        ..read_write_topic(name, queues)
    })
}

/// Returns `topic` with the state of the queue list that `source` has, instead of its own. The listed queues stay readable,
/// because producers use them until their keys have moved.
pub fn with_queue_list(mut topic: TopicConfig, source: Option<&Attributes>) -> TopicConfig {
    topic.attributes.retain(|key, _| !is_state_attribute(key));
    if declared::ordered(&topic.attributes) == Some(false) {
        return topic;
    }

    let state = source.into_iter().flatten().filter(|(key, _)| is_state_attribute(key));
    topic.attributes.extend(state.map(|(key, value)| (key.clone(), value.clone())));
    if let Ok(Some(state)) = LayoutState::read(&topic.attributes) {
        topic.read_queue_nums = topic.read_queue_nums.max(state.needed_queues().cast_signed());
    }
    topic
}

/// Returns how many queues of a topic are written or read.
pub fn queues_in_use(topic: &TopicConfig) -> i32 {
    // The read queues include those of a queue list, which producers use whatever the write queues are.
    let has_list = queue_list::has_list(&topic.attributes);
    topic.write_queue_nums.max(if has_list || perm::is_readable(topic.perm) {
        topic.read_queue_nums
    } else {
        0
    })
}

/// Returns the configuration of a group's retry topic.
pub fn retry_topic_config(group: &str, queues: i32) -> TopicConfig {
    read_write_topic(names::retry_topic(group), queues)
}

/// Returns the configuration of the topic to which clients write message traces.
pub fn trace_topic_config() -> TopicConfig {
    read_write_topic(names::TRACE_TOPIC, 1)
}

/// Returns the configuration of a group's dead-letter topic.
pub fn dlq_topic_config(group: &str) -> TopicConfig {
    read_write_topic(names::dlq_topic(group), 1)
}

/// Returns the configuration of a readable and writable topic.
pub fn read_write_topic(name: impl Into<String>, queues: i32) -> TopicConfig {
    TopicConfig {
        topic_name: name.into(),
        read_queue_nums: queues,
        write_queue_nums: queues,
        perm: perm::READ | perm::WRITE,
        ..TopicConfig::default()
    }
}

/// Validates the name of a new topic. The error is the remark for the client.
pub fn check_name(name: &str) -> Result<(), String> {
    if name.trim().is_empty() {
        return Err("The specified topic is blank.".to_owned());
    }
    if let Some(c) = names::illegal_character(name) {
        return Err(format!(
            "The specified topic contains illegal characters, allowing only ^[%|a-zA-Z0-9_-]+$ (found {c:?})"
        ));
    }
    let longest = names::max_topic_len(name);
    if name.len() > longest {
        return Err(format!("The specified topic is longer than topic max length {longest}."));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, queues: i32) -> TopicConfig {
        TopicConfig {
            topic_name: name.into(),
            read_queue_nums: queues,
            write_queue_nums: queues,
            ..TopicConfig::default()
        }
    }

    #[test]
    fn topics_survive_a_restart_and_changes_are_seen() {
        let dir = tempfile::tempdir().unwrap();
        let topics = Topics::load(dir.path(), system_topics("C", "b", 8, 18), None, 1).unwrap();
        let before = topics.generation();
        topics.put(topic("T", 4), 2).unwrap();
        topics.put(topic("U", 4), 3).unwrap();
        topics.put(topic("RMQ_SYS_TRACE_TOPIC", 3), 3).unwrap();
        topics.put(topic("T", 6), 4).unwrap();
        assert!(topics.remove("U", 5, || Ok(())).unwrap());
        assert!(!topics.remove("U", 6, || Ok(())).unwrap());
        assert!(topics.remove("T", 7, || Err(io::ErrorKind::StorageFull.into())).is_err());
        assert_eq!(
            topics.put_if_absent(topic("T", 1), 8).unwrap().0.read_queue_nums,
            6,
            "not removed, not replaced"
        );
        topics.put_all(vec![topic("V", 1), topic("W", 2), topic(names::MQTT_JOURNAL_TOPIC, 4)], 9).unwrap();
        assert_ne!(topics.generation(), before);
        assert_eq!(topics.all().1.counter, 8);
        drop(topics);
        let topics =
            Topics::load(dir.path(), system_topics("C", "b", 8, 18), Some(trace_topic_config()), 9).unwrap();
        assert_eq!(topics.get("T").unwrap().read_queue_nums, 6);
        assert!(topics.get("U").is_none());
        assert!(topics.get(names::MQTT_JOURNAL_TOPIC).is_none(), "an older release has created it");
        assert_eq!(topics.get("W").unwrap().read_queue_nums, 2);
        assert_eq!(topics.get("TBW102").unwrap().perm, 7);
        assert_eq!(topics.get("RMQ_SYS_TRACE_TOPIC").unwrap().read_queue_nums, 3, "it was there already");
    }

    #[test]
    fn recent_changes_are_listed_until_evicted() {
        let dir = tempfile::tempdir().unwrap();
        let topics = Topics::load(dir.path(), Vec::new(), None, 1).unwrap();
        topics.put_all(vec![topic("A", 1), topic("B", 1), topic("C", 1)], 2).unwrap();
        let since = topics.generation();
        topics.put(topic("B", 2), 3).unwrap();
        topics.remove("C", 4, || Ok(())).unwrap();
        let changes = topics.changes_since(since).unwrap();
        assert_eq!(
            (changes.topics, changes.deleted),
            (vec![Arc::new(topic("B", 2))], Some(vec!["C".to_owned()]))
        );
        topics.changed(vec!["A".to_owned(); MAX_RECENT], 5);
        assert!(topics.changes_since(since).is_none());
        assert_eq!(topics.changes_since(changes.generation).unwrap().topics, [Arc::new(topic("A", 1))]);
    }

    #[test]
    fn auto_created_topic_has_smaller_queue_count_and_no_inherit_permission() {
        let template = TopicConfig { perm: 7, ..topic("TBW102", 8) };
        let created = decide_auto_created("N", &template, 4).unwrap();
        assert_eq!((created.read_queue_nums, created.write_queue_nums, created.perm), (4, 4, 6));
        assert_eq!(decide_auto_created("N", &template, 16).unwrap().read_queue_nums, 8);
        assert_eq!(decide_auto_created("N", &TopicConfig { perm: 6, ..template }, 4), None);
    }
}
