//! Finds the oldest messages that somebody has yet to read, in one pass over all topics of a master.
//!
//! | Reader | Its messages stay |
//! |---|---|
//! | a consumer group with offsets, a start time or retries; a JMS subscriber | until it has read them, or the retention that the topic names is over |
//! | the topic's first consumer group, which may not be deployed yet | the same |
//! | a persistent MQTT session | until it has read them |
//! | a group that broadcasts or keeps its own offsets, or is deleted | until they expire |
//!
//! For a topic that consumers can read from the archive, they stay there, and not on the disk. Dead letters are copied
//! forward instead; see [`super::dead_letters`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::sync::Arc;

use access::JMS_REPLY_TOPIC;
use archive::pack::retained_from;
use client::topic_settings::retention_hours;
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use protocol::bodies::subscriptions::StartTime;
use protocol::bodies::topic_config::TopicConfig;
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::{
    self, CHECK_MAX_TIME_TOPIC, DLQ_PREFIX, NOT_SENDABLE, REPLY_SUFFIX, RETRY_PREFIX, TRACE_TOPIC,
};
use protocol::reasons::Holder;
use store::Queue;

use super::consumption::backlog;
use super::pop::revive;
use super::reads::{archive_retention, cold};
use super::subscriptions::start_time;
use super::subsystems::Subsystems;
use super::{dead_letters, lite};
use crate::base::offsets::Queues;
use crate::catalog::state::Catalog;
use crate::catalog::tables::topics::queues_in_use;
use crate::log::cursor::{first_entry, first_physical_since};

const HOUR_MS: i64 = 3_600_000;

/// An unread message on the disk.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unread {
    pub physical: u64,
    pub holder: Holder,
}

/// The result of a pass.
#[derive(Debug, Default)]
pub struct Survey {
    /// The oldest message of each topic that stays until it is read.
    pub awaited: Vec<Unread>,
    /// The oldest message that stays until it expires.
    pub unexpired: Option<Unread>,
    /// The topics whose retention in the archive would pass an unread message within an hour, or might.
    pub held_in_archive: BTreeSet<Arc<str>>,
    /// Who holds messages in the archive beyond their retention time.
    pub overdue_in_archive: Vec<Holder>,
}

/// Looks at all readers but the MQTT sessions that another broker group stores. Blocks on disk I/O.
pub fn survey(subsystems: &Subsystems, now_ms: i64) -> io::Result<Survey> {
    let mut pass = Pass::new(subsystems, now_ms);

    for (topic, _) in subsystems.store.topics() {
        // Pending records have a hold of their own.
        if !NOT_SENDABLE.contains(&&*topic) || &*topic == CHECK_MAX_TIME_TOPIC {
            pass.add_topic(&topic)?;
        }
    }

    let local = subsystems.mqtt.first_unread(subsystems).map_err(|e| io::Error::other(e.remark))?;
    pass.survey.awaited.extend(local.map(|(physical, holder)| Unread { physical, holder }));
    Ok(pass.survey)
}

/// Returns whether the messages of a topic stay beyond their retention time, only because no consumer group has come yet.
pub fn awaits_first_group(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let name = &topic.topic_name;
    let has_group = || known_groups(catalog, name, Vec::new()).next().is_some();
    catalog.store.keeps_unread()
        && retention_hours(topic).is_none()
        && needs_group(catalog, name)
        && !has_group()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Group,
    /// A group whose consumers run without the topic. They may be in a deployment, or misconfigured.
    Left,
    /// The JMS subscribers that are furthest behind.
    Subscribers,
    /// The group that the topic has yet to get.
    First,
    /// The same in a topic of the brokers, or one that was deleted.
    FirstOfInternal,
    /// A group that was deleted without its offsets.
    Deleted,
    OwnOffsets,
}

impl Kind {
    /// Returns whether messages stay until they are read, and not only until they expire.
    fn is_awaited(self) -> bool {
        !matches!(self, Kind::FirstOfInternal | Kind::Deleted | Kind::OwnOffsets)
    }
}

/// Reads a topic by queue offset. For POP, an offset is that of the first message without an acknowledgement.
struct Reader {
    group: String,
    kind: Kind,
    offsets: Queues,
}

impl Reader {
    fn without_group(kind: Kind, offsets: Queues) -> Reader {
        Reader { group: String::new(), kind, offsets }
    }

    /// Returns the first offset of a queue that the group will get.
    fn position(&self, catalog: &Catalog, queue: &Queue) -> u64 {
        if let Some(committed) =
            self.offsets.get(&(queue.id as i32)).filter(|_| self.kind != Kind::OwnOffsets)
        {
            return (*committed).max(0) as u64;
        }

        match start_time::find(catalog, &self.group, &queue.topic) {
            _ if self.kind == Kind::Subscribers => queue.next(),
            // While the search fails or waits for the archive, the whole queue stays.
            Some(start @ StartTime { reads_older: false, time_ms: 1.., .. }) => {
                start_time::offset(catalog, queue, start).unwrap_or(0)
            }
            _ => 0,
        }
    }

    fn holder(&self, topic: &str) -> Holder {
        let group = self.group.clone();
        let topic = topic.to_owned();
        match self.kind {
            Kind::Group => Holder::Group { group, topic },
            Kind::Left | Kind::Deleted => Holder::FormerGroup { group, topic },
            Kind::Subscribers => Holder::Subscriber { topic },
            Kind::First | Kind::FirstOfInternal => Holder::NoGroup { topic },
            Kind::OwnOffsets => Holder::OwnOffsets { group, topic },
        }
    }
}

struct Pass<'a> {
    subsystems: &'a Subsystems,
    now_ms: i64,
    /// By group.
    connected: HashMap<String, ConsumerConnection>,
    /// The connected groups by topic.
    subscribers: HashMap<String, Vec<String>>,
    /// The groups of lite topics by parent.
    lite_groups: HashMap<String, Vec<String>>,
    survey: Survey,
}

impl<'a> Pass<'a> {
    fn new(subsystems: &'a Subsystems, now_ms: i64) -> Pass<'a> {
        let mut connected = HashMap::new();
        let mut subscribers = HashMap::<_, Vec<_>>::new();
        for group in subsystems.clients.consumer_groups() {
            let Some(connection) = subsystems.clients.consumer_connection(&group) else { continue };
            for topic in connection.subscription_table.keys() {
                subscribers.entry(topic.clone()).or_default().push(group.clone());
            }
            connected.insert(group, connection);
        }

        let mut lite_groups = HashMap::<_, Vec<_>>::new();
        for config in subsystems.groups.snapshot().0 {
            if let Some(parent) = config.lite_parent() {
                lite_groups.entry(parent.to_owned()).or_default().push(config.group_name.clone());
            }
        }

        Pass { subsystems, now_ms, connected, subscribers, lite_groups, survey: Survey::default() }
    }

    fn add_topic(&mut self, topic: &Arc<str>) -> io::Result<()> {
        let catalog = &*self.subsystems.catalog;
        let config = catalog.topics.get(topic);
        let mut queues = catalog.store.queues_of(topic);

        if let Some(config) = config.as_deref().filter(|_| cold::is_archived(catalog, topic)) {
            return self.add_archived(topic, config, &queues);
        }

        queues.retain(|queue| queue.bounds().0 < queue.next());
        if queues.is_empty() || topic.starts_with(DLQ_PREFIX) {
            return Ok(());
        }

        let is_lite = config.as_ref().is_some_and(|config| config.is_lite());
        let lite_groups = self.lite_groups.remove(&**topic).filter(|_| is_lite).unwrap_or_default();
        let mut awaited = self.first_in_lite_topics(topic, &lite_groups)?;
        let mut readers = self.groups(topic);
        readers.retain(|reader| !lite_groups.contains(&reader.group));

        readers.extend(other_readers(catalog, topic, readers.is_empty() && lite_groups.is_empty()));

        let in_use = config.as_deref().map_or(i32::MAX, queues_in_use);
        for queue in &queues {
            // Nobody is sent to a queue that the topic no longer has.
            let is_awaited = |reader: &&Reader| {
                let id = queue.id as i32;
                reader.kind.is_awaited() && (id < in_use || reader.offsets.contains_key(&id))
            };
            let unread = |reader: Option<(u64, &Reader)>| {
                let found = reader.map(|(offset, reader)| unread_at(queue, offset, || reader.holder(topic)));
                found.transpose().map(Option::flatten)
            };

            awaited = oldest(awaited, unread(last_of(catalog, queue, readers.iter().filter(is_awaited)))?);
            let others = readers.iter().filter(|reader| !reader.kind.is_awaited());
            let unexpired = unread(last_of(catalog, queue, others))?;
            self.survey.unexpired = oldest(self.survey.unexpired.take(), unexpired);
        }

        if let Some(config) = config.filter(|config| retention_hours(config).is_some()) {
            self.survey.unexpired = oldest(self.survey.unexpired.take(), awaited.clone());
            let retained = self.first_retained(&config, &queues)?;
            awaited = awaited
                .zip(retained)
                .map(|(unread, at)| Unread { physical: unread.physical.max(at), ..unread });
        }
        self.survey.awaited.extend(awaited);
        Ok(())
    }

    /// Returns the physical offset of the first message that a topic's own retention keeps beyond its expiry on the disk.
    /// Without an archive, that takes a `fileReservedTime` that was lowered later, or an archive that was removed.
    fn first_retained(&self, topic: &TopicConfig, queues: &[Arc<Queue>]) -> io::Result<Option<u64>> {
        let catalog = &*self.subsystems.catalog;
        if archive_retention::ends_on_disk(catalog, topic) {
            return Ok(None);
        }

        let since_ms = self.now_ms - i64::from(archive_retention::hours(catalog, topic)) * HOUR_MS;
        first_physical_since(&catalog.store, queues, since_ms).map_err(|e| io::Error::other(e.remark))
    }

    fn first_in_lite_topics(&self, parent: &str, groups: &[String]) -> io::Result<Option<Unread>> {
        let mut first = None;
        for group in groups {
            let found = lite::first_unread(&self.subsystems.lite_context, group);
            let physical = found.map_err(|e| io::Error::other(e.remark))?;
            let holder = Holder::Group { group: group.clone(), topic: parent.to_owned() };
            first = oldest(first, physical.map(|physical| Unread { physical, holder }));
        }
        Ok(first)
    }

    fn add_archived(
        &mut self,
        topic: &Arc<str>,
        config: &TopicConfig,
        queues: &[Arc<Queue>],
    ) -> io::Result<()> {
        // A retention that the topic names applies to unread messages too.
        if retention_hours(config).is_some() {
            return Ok(());
        }

        let catalog = &*self.subsystems.catalog;
        let hours = archive_retention::hours(catalog, config);
        let mut readers = Vec::new();
        if !topic.starts_with(DLQ_PREFIX) {
            readers = self.groups(topic);
            readers.extend(other_readers(catalog, topic, readers.is_empty()));
        }

        let mut overdue = None;
        for queue in queues.iter().filter(|queue| queue.next() > 0) {
            let last = last_of(catalog, queue, readers.iter().filter(|reader| reader.kind.is_awaited()));
            let position = match last {
                Some((position, _)) => position,
                None if topic.starts_with(DLQ_PREFIX) => dead_letters::first_kept(
                    catalog,
                    queue,
                    cold::first_archived(catalog, queue, 0).unwrap_or(0),
                ),
                None => continue,
            };

            // The hold must begin before a reader can find its messages gone.
            let is_older =
                |now_ms| has_message_before(catalog, queue, position, retained_from(now_ms, hours));
            if is_older(self.now_ms + HOUR_MS)? == Some(false) {
                continue;
            }
            self.survey.held_in_archive.insert(topic.clone());
            if overdue.is_none() && is_older(self.now_ms)? == Some(true) {
                overdue = last.map(|(_, reader)| reader.holder(topic));
            }
        }

        self.survey.overdue_in_archive.extend(overdue);
        Ok(())
    }

    fn groups(&mut self, topic: &str) -> Vec<Reader> {
        let catalog = &*self.subsystems.catalog;
        let subscribed = self.subscribers.remove(topic).unwrap_or_default();

        let reader = |(group, is_recorded): (String, bool)| {
            let offsets = catalog.offsets.of(&group, topic);
            let kind = if !is_recorded {
                Kind::OwnOffsets
            // A start time alone can come from another broker group before the consumer group exists here.
            } else if catalog.groups.get(&group).is_none() && !offsets.is_empty() {
                Kind::Deleted
            } else if self.runs_without(&group, topic) {
                Kind::Left
            } else {
                Kind::Group
            };
            Reader { group, kind, offsets }
        };
        known_groups(catalog, topic, subscribed).map(reader).collect()
    }

    /// Returns whether a group has consumers, and none of them advances its offsets in a topic.
    fn runs_without(&self, group: &str, topic: &str) -> bool {
        let context = &self.subsystems.consumption_context;
        self.connected.get(group).is_some_and(|connected| {
            // A consumer that assigns queues to itself may read a topic at any time, without a subscription.
            let may_read = connected.consume_type == ConsumeType::ConsumeActively
                || connected.subscription_table.contains_key(topic)
                || !backlog::is_abandoned(context, group, topic, connected);
            !may_read || connected.message_model == MessageModel::Broadcasting
        })
    }
}

/// Returns the consumer groups of a topic, and whether each has offsets, a start time or retries there. The others are in
/// `subscribed` or have a read history.
fn known_groups(
    catalog: &Catalog,
    topic: &str,
    subscribed: Vec<String>,
) -> impl Iterator<Item = (String, bool)> {
    let mut is_recorded = BTreeMap::from_iter(catalog.offsets.subscriptions.groups_of(topic));
    for group in subscribed {
        is_recorded.entry(group).or_insert(false);
    }
    let recorded = catalog.offsets.groups_of(topic).into_iter().chain(retry_owners(catalog, topic));
    is_recorded.extend(recorded.map(|group| (group, true)));

    is_recorded.into_iter().filter(|(group, is_recorded)| {
        !names::is_system_group(group) && (*is_recorded || catalog.groups.get(group).is_some())
    })
}

/// Returns the readers of a topic that are not consumer groups yet, or never.
fn other_readers(
    catalog: &Catalog,
    topic: &Arc<str>,
    has_no_group: bool,
) -> impl Iterator<Item = Reader> + use<> {
    let positions = Some(catalog.subscribers.positions(topic)).filter(|queues| !queues.is_empty());
    let subscribers = positions.map(|queues| Reader::without_group(Kind::Subscribers, queues));

    let kind = if needs_group(catalog, topic) { Kind::First } else { Kind::FirstOfInternal };
    let is_expected = has_no_group && expects_readers(catalog, topic);
    subscribers.into_iter().chain(is_expected.then(|| Reader::without_group(kind, Queues::default())))
}

/// Returns the reader that is furthest behind in a queue, with its position.
fn last_of<'r>(
    catalog: &Catalog,
    queue: &Queue,
    readers: impl Iterator<Item = &'r Reader>,
) -> Option<(u64, &'r Reader)> {
    readers.map(|reader| (reader.position(catalog, queue), reader)).min_by_key(|(position, _)| *position)
}

fn unread_at(queue: &Queue, offset: u64, holder: impl FnOnce() -> Holder) -> io::Result<Option<Unread>> {
    Ok(first_entry(queue, offset)?.map(|entry| Unread { physical: entry.physical, holder: holder() }))
}

fn oldest(a: Option<Unread>, b: Option<Unread>) -> Option<Unread> {
    a.into_iter().chain(b).min()
}

/// Returns whether a queue has a message from an offset on that was stored before a full hour, on the disk or in the
/// archive. `None` while the archive has not responded.
fn has_message_before(
    catalog: &Catalog,
    queue: &Queue,
    offset: u64,
    hour_ms: i64,
) -> io::Result<Option<bool>> {
    if offset < queue.bounds().0 {
        let firsts = [0, hour_ms].map(|from_ms| cold::first_archived(catalog, queue, from_ms));
        let [Ok(first), Ok(first_newer)] = firsts else { return Ok(None) };
        if offset.max(first) < first_newer {
            return Ok(Some(true));
        }
    }

    let Some(entry) = first_entry(queue, offset)? else { return Ok(Some(false)) };
    let time_ms = catalog.store.intact_store_time(&entry).map_err(io::Error::other)?;
    Ok(time_ms.map(|time_ms| time_ms < hour_ms))
}

/// Returns the groups whose retries a topic holds.
fn retry_owners(catalog: &Catalog, topic: &str) -> Vec<String> {
    let owner = topic.strip_prefix(RETRY_PREFIX).filter(|group| catalog.groups.get(group).is_some());
    // The name of a POP retry topic can also fit a group that has never read the original topic.
    let pop_owners = revive::owners(catalog, topic)
        .filter(|(group, origin)| start_time::find(catalog, group, origin).is_some());
    pop_owners.map(|(group, _)| group).chain(owner).map(str::to_owned).collect()
}

/// Returns false for the topics whose messages reach their readers without a consumer group, or need none.
fn expects_readers(catalog: &Catalog, topic: &str) -> bool {
    let is_for_replies = topic.strip_suffix(REPLY_SUFFIX) == Some(&catalog.config.cluster);
    !is_for_replies && ![DEFAULT_TOPIC, TRACE_TOPIC, JMS_REPLY_TOPIC].contains(&topic)
}

/// Returns whether a topic is one of an application, whose messages wait for a consumer group.
fn needs_group(catalog: &Catalog, topic: &str) -> bool {
    let is_internal = names::is_group_topic(topic) || catalog.topics.is_system(topic);
    !is_internal && expects_readers(catalog, topic) && catalog.topics.get(topic).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    use protocol::bodies::read_history::ReadHistory;
    use protocol::message::NewRecord;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::catalog::tables::groups::new_group;
    use crate::log::writes::append::append;
    use crate::server::broker::Broker;
    use crate::testing::broker;

    type Found = Option<(u64, Holder)>;

    fn open(dir: &std::path::Path) -> Arc<Broker> {
        let broker = broker::open(dir, Arc::new(MemoryDisk::new(64 << 20)), &[]);
        broker.put_groups(["fast", "slow"].map(new_group).to_vec()).unwrap();
        broker
    }

    fn put(broker: &Broker, topic: &'static str, queue_id: u32) -> u64 {
        let mut batch = Batch::default();
        let queue = broker.store.queue_or_create(topic, queue_id).unwrap();
        batch.push(queue, &NewRecord::of(topic, queue_id as i32, b"x"), 0, std::iter::empty());
        append(broker, &mut batch, Instant::now());
        batch.stored(0).unwrap().physical
    }

    /// Returns the oldest message that stays until it is read, and the oldest that stays until it expires.
    fn found(broker: &Broker) -> [Found; 2] {
        let survey = survey(broker, 0).unwrap();
        [survey.awaited.into_iter().min(), survey.unexpired].map(|it| it.map(|it| (it.physical, it.holder)))
    }

    fn awaited(physical: u64, group: &str, topic: &str) -> [Found; 2] {
        [Some((physical, Holder::Group { group: group.to_owned(), topic: topic.to_owned() })), None]
    }

    #[test]
    fn a_message_is_unread_until_every_group_has_passed_it() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let [first, second, other_queue] = [0, 0, 1].map(|id| put(&broker, "T", id));
        assert_eq!(found(&broker), [None, Some((first, Holder::NoGroup { topic: "T".to_owned() }))]);

        broker.offsets.set("fast", "T", 0, 2);
        assert_eq!(found(&broker), awaited(other_queue, "fast", "T"), "a queue without an offset");
        broker.offsets.set("fast", "T", 1, 1);
        assert_eq!(found(&broker), [None, None]);

        broker.offsets.subscriptions.start_at("remote", "T", StartTime::FIRST, Default::default());
        assert_eq!(found(&broker), awaited(first, "remote", "T"), "a group of another broker group");
        broker.offsets.remove_group("remote");
        broker.offsets.set("slow", "T", 0, 1);
        assert_eq!(found(&broker), awaited(second, "slow", "T"));
        broker.offsets.remove_group("slow");

        for topic in [TRACE_TOPIC, DEFAULT_TOPIC, names::OP_HALF_TOPIC, "%DLQ%fast"] {
            put(&broker, topic, 0);
            assert_eq!(found(&broker), [None, None], "{topic}");
        }

        let retry = put(&broker, "%RETRY%fast", 0);
        broker.offsets.set("slow", "%RETRY%fast", 0, 1);
        assert_eq!(found(&broker), awaited(retry, "fast", "%RETRY%fast"), "its owner has not read it");
    }

    #[test]
    fn messages_only_stay_until_they_expire_for_readers_whose_offsets_are_unknown_or_unused() {
        let dir = tempfile::tempdir().unwrap();
        let broker = open(dir.path());
        let [first, second] = [0, 0].map(|id| put(&broker, "T", id));
        let topic = || "T".to_owned();
        broker.offsets.set("fast", "T", 0, 2);

        broker.offsets.set("deleted", "T", 0, 1);
        let former = Holder::FormerGroup { group: "deleted".to_owned(), topic: topic() };
        assert_eq!(found(&broker), [None, Some((second, former))]);

        broker.offsets.subscriptions.edit_history("slow", "T", ReadHistory::default(), |_| ());
        let broadcasting = Holder::OwnOffsets { group: "slow".to_owned(), topic: topic() };
        assert_eq!(found(&broker), [None, Some((first, broadcasting))]);

        for topic in ["PAYMENT_REPLY_TOPIC", CHECK_MAX_TIME_TOPIC] {
            let dir = tempfile::tempdir().unwrap();
            let broker = open(dir.path());
            let physical = put(&broker, topic, 0);
            assert_eq!(found(&broker), [None, Some((physical, Holder::NoGroup { topic: topic.to_owned() }))]);
        }
    }
}
