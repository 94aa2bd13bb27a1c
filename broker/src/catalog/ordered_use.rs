//! Stores `queue.ordered=true` in a topic whose clients depend on the order of its messages. The operator then gives it a
//! fixed queue list, also while those clients are offline.
//!
//! | A client | shows that with |
//! |---|---|
//! | orderly push consumer | a lock on a queue |
//! | orderly POP or gRPC consumer | an orderly pop |
//! | pull or lite pull consumer | a subscription in its heartbeat |
//! | producer | a message with a sharding key |
//! | JMS producer | any message, because the gateway chooses its queue by a key |
//!
//! A producer with a queue selector shows nothing. So a master also reports the topics that no consumer has used yet, which
//! get a provisional list. A mark or a first message also asks this master for the list.

use access::JMS_REPLY_TOPIC;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names;
use queue_list::declared::{self, ORDERED};
use queue_list::{Layout, has_list};
use tracing::{debug, info};

use super::metadata::Change;
use super::state::Catalog;
use crate::base::clock::{blocking, now_ms};
use crate::base::tenant::Tenant;

/// The topic of a connection's last ordered message. It saves the next such messages a lookup.
#[derive(Default)]
pub struct LastKeyedTopic {
    /// The generation of the topic table in which it needed no mark.
    generation: u64,
    name: String,
}

impl LastKeyedTopic {
    /// Marks the topic of a message with a sharding key, or from a JMS producer.
    #[inline(never)]
    pub fn on_send(&mut self, catalog: &Catalog, topic: &str) {
        let generation = catalog.topics.generation();
        if self.generation == generation && self.name == topic {
            return;
        }

        match catalog.topics.get(topic) {
            Some(config) if lacks_mark(catalog, &config) => store_mark(catalog, topic),
            _ => {
                self.generation = generation;
                topic.clone_into(&mut self.name);
            }
        }
    }
}

/// Marks the topics of a consumer that pulls by itself. It gets each queue in order, and may rely on that.
pub fn on_heartbeat(catalog: &Catalog, consumer: &ConsumerData) {
    if consumer.consume_type == ConsumeType::ConsumeActively && !names::is_system_group(&consumer.group_name)
    {
        let subscriptions = consumer.subscription_data_set.iter();
        subscriptions.filter_map(|of| catalog.topics.get(&of.topic)).for_each(|topic| mark(catalog, &topic));
    }
}

/// Marks a topic, unless its settings already decide. After a failure, the next use tries again.
pub fn mark(catalog: &Catalog, topic: &TopicConfig) {
    if lacks_mark(catalog, topic) {
        store_mark(catalog, &topic.topic_name);
    }
}

/// Asks for a topic's first list, if it needs one. Call it for a new mark, and for the first message of a queue.
#[cold]
pub fn request_list(catalog: &Catalog, topic: &TopicConfig) {
    if wanted_revision(catalog, topic).is_some() {
        catalog.due_lists.add(&topic.topic_name);
    }
}

/// Returns the revision of the first list that this master should store for a topic that is in use, if any.
pub fn wanted_revision(catalog: &Catalog, topic: &TopicConfig) -> Option<u32> {
    let name = &topic.topic_name;
    let live = catalog.live.load();
    // Only the operator sets `otherBrokerGroups`, so there is one to maintain the list. External name servers may not serve it.
    let may_store = !live.other_groups.is_empty() && live.external_name_servers.is_empty();
    if !may_store || has_list(&topic.attributes) || is_internal(catalog, topic) {
        return None;
    }
    if declared::needs_list(&topic.attributes, topic.order) {
        return Some(Layout::FIRST);
    }

    if !lacks_mark(catalog, topic) || has_offsets(catalog, name) {
        return None;
    }

    // Start times come from all broker groups, so they also show a consumer group that has not been here yet.
    let started = catalog.offsets.subscriptions.started_groups(name);
    started.iter().all(|group| names::is_system_group(group)).then_some(Layout::PROVISIONAL)
}

/// Returns the topics with messages that their first consumer may still mark. Never blocks on I/O.
pub fn awaiting_consumers(catalog: &Catalog) -> impl Iterator<Item = String> {
    let awaits = move |topic: &TopicConfig| {
        lacks_mark(catalog, topic)
            && !has_offsets(catalog, &topic.topic_name)
            && has_messages(catalog, &topic.topic_name)
    };

    let stored = catalog.store.topics().into_iter().filter_map(|(name, _)| catalog.topics.get(&name));
    stored.filter(move |topic| awaits(topic)).map(|topic| topic.topic_name.clone())
}

/// Returns whether a consumer group has offsets on a topic. A subscription is not enough, because an orderly consumer
/// subscribes before it locks a queue.
pub fn has_offsets(catalog: &Catalog, topic: &str) -> bool {
    catalog.offsets.groups_of(topic).iter().any(|group| !names::is_system_group(group))
}

/// Returns whether a queue of a topic has a message.
pub fn has_messages(catalog: &Catalog, topic: &str) -> bool {
    catalog.store.queues_of(topic).iter().map(|queue| queue.bounds()).any(|(min, max)| min < max)
}

fn lacks_mark(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let is_decided =
        topic.attributes.contains_key(ORDERED) || declared::needs_list(&topic.attributes, topic.order);
    !is_decided && !is_internal(catalog, topic)
}

/// The trace topic is stored as an ordinary one. So is that of MQTT, to which no producer may send.
fn is_internal(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let name = &topic.topic_name;
    names::is_group_topic(name)
        || catalog.topics.is_system(name)
        || [names::TRACE_TOPIC, JMS_REPLY_TOPIC].contains(&name.as_str())
        || (name == DEFAULT_TOPIC && !perm::is_writeable(topic.perm))
}

#[cold]
fn store_mark(catalog: &Catalog, name: &str) {
    let marked = update(catalog, name, |stored| {
        let mut topic = lacks_mark(catalog, stored).then(|| stored.clone())?;
        topic.attributes.insert(ORDERED.to_owned(), true.to_string());
        Some(topic)
    });

    if let Some(topic) = marked {
        info!(topic = name, "a client uses the topic in order, so it gets {ORDERED}=true");
        request_list(catalog, &topic);
    }
}

/// Replaces a topic's settings on a master, and returns the new ones if they are stored. Blocks on disk I/O.
pub fn update(
    catalog: &Catalog,
    name: &str,
    edit: impl FnOnce(&TopicConfig) -> Option<TopicConfig>,
) -> Option<TopicConfig> {
    if !catalog.role.is_master() {
        return None;
    }

    // The topic is read under the lock, so that this cannot undo a concurrent update or deletion.
    let mutate = |changes: &mut Vec<Change>| {
        let Some(topic) = catalog.topics.get(name).and_then(|stored| edit(&stored)) else { return Ok(None) };
        catalog.topics.put(topic.clone(), now_ms())?;
        changes.push(Change::PutTopic(topic.clone()));
        Ok(Some(topic))
    };

    // Otherwise the whole topic would count against the shares of the client's user.
    let result = blocking(|| Tenant::without(|| catalog.change(mutate)));
    let topic = result
        .inspect_err(|error| debug!(topic = name, "cannot store that it is ordered yet: {error}"))
        .ok()??;
    catalog.changed.notify_one();
    Some(topic)
}
