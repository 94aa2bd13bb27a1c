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
//! get a provisional list.

use access::JMS_REPLY_TOPIC;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names;
use queue_list::declared::{self, ORDERED};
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

/// Returns the topics with messages that their first consumer may still mark. Never blocks on I/O.
pub fn awaiting_consumers(catalog: &Catalog) -> impl Iterator<Item = String> {
    let has_messages = |name: &str| {
        catalog.store.queues_of(name).iter().map(|queue| queue.bounds()).any(|(min, max)| min < max)
    };
    let awaits = move |topic: &TopicConfig| {
        lacks_mark(catalog, topic)
            && !has_offsets(catalog, &topic.topic_name)
            && has_messages(&topic.topic_name)
    };

    let stored = catalog.store.topics().into_iter().filter_map(|(name, _)| catalog.topics.get(&name));
    stored.filter(move |topic| awaits(topic)).map(|topic| topic.topic_name.clone())
}

/// Returns whether a consumer group has offsets on a topic. A subscription is not enough, because an orderly consumer
/// subscribes before it locks a queue.
pub fn has_offsets(catalog: &Catalog, topic: &str) -> bool {
    catalog.offsets.groups_of(topic).iter().any(|group| !names::is_system_group(group))
}

fn lacks_mark(catalog: &Catalog, topic: &TopicConfig) -> bool {
    let name = &topic.topic_name;
    let is_decided =
        topic.attributes.contains_key(ORDERED) || declared::needs_list(&topic.attributes, topic.order);
    // The trace topic is stored as an ordinary one. So is that of MQTT, to which no producer may send.
    let is_internal = || {
        names::is_group_topic(name)
            || catalog.topics.is_system(name)
            || [names::TRACE_TOPIC, JMS_REPLY_TOPIC].contains(&name.as_str())
            || (name == DEFAULT_TOPIC && !perm::is_writeable(topic.perm))
    };
    !is_decided && !is_internal()
}

#[cold]
fn store_mark(catalog: &Catalog, name: &str) {
    if !catalog.role.is_master() {
        return;
    }

    // The topic is read again under the lock, so that this cannot undo a concurrent update or deletion.
    let mutate = |changes: &mut Vec<Change>| {
        let Some(stored) = catalog.topics.get(name).filter(|topic| lacks_mark(catalog, topic)) else {
            return Ok(());
        };

        let mut topic = (*stored).clone();
        topic.attributes.insert(ORDERED.to_owned(), true.to_string());
        catalog.topics.put(topic.clone(), now_ms())?;
        changes.push(Change::PutTopic(topic));
        info!(topic = name, "a client uses the topic in order, so it gets {ORDERED}=true");
        Ok(())
    };

    // Otherwise the whole topic would count against the shares of the client's user.
    match blocking(|| Tenant::without(|| catalog.change(mutate))) {
        Ok(()) => catalog.changed.notify_one(),
        Err(error) => debug!(topic = name, "cannot store {ORDERED} yet: {error}"),
    }
}
