//! Admin requests that create, update, list and delete topics, and return their statistics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::stats::{TopicOffset, TopicStatsTable};
use protocol::bodies::topic_config::{
    CreateTopicList, TopicConfig, TopicConfigAndMappingSerializeWrapper, TopicConfigSerializeWrapper,
    TopicFilterType,
};
use protocol::bodies::topic_list::TopicList;
use protocol::json::JsonBody;
use protocol::requests::{CreateTopic, CreateTopics, GetPage, GetPageReply, TopicName};

use super::{attributes, pages};
use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::tables::MAX_CONFIG;
use crate::catalog::tables::topics::{MAX_QUEUES, check_name, queues_in_use};
use crate::catalog::tables::usage::Size;
use crate::catalog::{key_moves, limits};
use crate::messaging::consumption::cascade;
use crate::messaging::pop::revive;
use crate::messaging::reads::archive_retention;
use crate::messaging::reads::carried;
use crate::messaging::reads::cold::{self, Estimate};
use crate::messaging::response::HandlerResult;
use crate::messaging::unread;
use crate::server::broker::Broker;

/// Far longer than the time between the check of a send and its append.
const APPEND_TIME: Duration = Duration::from_millis(200);

/// Creates or updates a topic.
pub fn put(broker: &Broker, r: CreateTopic<'_>) -> Result<(), ResponseError> {
    let old = stored_attributes(broker, &r.topic);
    let attributes = attributes::TOPIC.apply_text(old, r.attributes.as_deref().unwrap_or(""))?;
    let topic = TopicConfig {
        topic_name: r.topic.into_owned(),
        read_queue_nums: r.read_queue_nums,
        write_queue_nums: r.write_queue_nums,
        perm: r.perm,
        topic_filter_type: r
            .topic_filter_type
            .and_then(|t| TopicFilterType::from_name(&t))
            .unwrap_or_default(),
        topic_sys_flag: r.topic_sys_flag.unwrap_or(0),
        order: r.order,
        attributes,
    };

    check_config(broker, &topic)?;
    put_keeping_used_queues(broker, vec![topic])
}

/// Creates or updates several topics. All are validated before any is stored.
pub fn put_list(broker: &Broker, r: &CreateTopics, list: CreateTopicList) -> Result<(), ResponseError> {
    let mut list = list.topic_config_list;
    let mut bytes = 0;
    for topic in &mut list {
        let old = stored_attributes(broker, &topic.topic_name);
        topic.attributes = attributes::TOPIC.apply_map(old, &topic.attributes)?;
        bytes += Size::of_topic(topic).bytes;
        limits::check_list(broker, bytes)?;
    }

    list.iter().try_for_each(|t| check_config(broker, t))?;
    if r.removes_used_queues { broker.put_topics(list) } else { put_keeping_used_queues(broker, list) }
}

/// Stores topics, but leaves every queue readable that has messages. Tools such as `mqadmin updateTopic` send their default
/// counts with each update. A rejection would fail a set-up script that runs again.
fn put_keeping_used_queues(broker: &Broker, mut topics: Vec<TopicConfig>) -> Result<(), ResponseError> {
    let keep_used = |topic: &mut TopicConfig| {
        let is_archived = cold::covers(broker, &topic.topic_name);
        let queues = broker.store.queues_of(&topic.topic_name);
        let used =
            queues.iter().filter(|queue| queue.next() > if is_archived { 0 } else { queue.bounds().0 });
        let needed = used.map(|queue| queue.id.cast_signed() + 1).max().unwrap_or(0);
        let is_raised = needed > topic.read_queue_nums;
        topic.read_queue_nums = topic.read_queue_nums.max(needed);
        is_raised
    };

    let mut shrinking = Vec::new();
    for topic in &mut topics {
        let stored = broker.topics.get(&topic.topic_name).map_or(0, |stored| stored.read_queue_nums);
        if topic.read_queue_nums < stored {
            keep_used(topic);
            // Queues that were given up earlier stay so.
            topic.read_queue_nums = topic.read_queue_nums.min(stored);
        }
        shrinking.extend((topic.read_queue_nums < stored).then(|| (topic.topic_name.clone(), stored)));
    }
    broker.put_topics(topics)?;
    if shrinking.is_empty() {
        return Ok(());
    }

    // A send that was checked just before the change may still be appended.
    blocking(|| std::thread::sleep(APPEND_TIME));
    let late = shrinking.into_iter().filter_map(|(name, before)| {
        let mut topic = Arc::unwrap_or_clone(broker.topics.get(&name)?);
        keep_used(&mut topic)
            .then(|| TopicConfig { read_queue_nums: topic.read_queue_nums.min(before), ..topic })
    });
    broker.put_topics(late.collect())
}

pub(super) fn check_config(broker: &Broker, topic: &TopicConfig) -> Result<(), ResponseError> {
    let name = &topic.topic_name;
    check_name(name).map_err(ResponseError::invalid)?;
    if broker.topics.is_system(name) {
        return Err(ResponseError::invalid(format!("The topic[{name}] is conflict with system topic.")));
    }

    for (what, n) in [("readQueueNums", topic.read_queue_nums), ("writeQueueNums", topic.write_queue_nums)] {
        if !(0..=MAX_QUEUES).contains(&n) {
            return Err(ResponseError::invalid(format!("{what} {n} is not between 0 and {MAX_QUEUES}")));
        }
    }
    if !(0..16).contains(&topic.perm) {
        return Err(ResponseError::invalid(format!(
            "perm {} is not a combination of 4 (read), 2 (write) and 1 (inherit)",
            topic.perm
        )));
    }

    let bytes = topic.encode().len();
    if bytes > MAX_CONFIG {
        let remark = format!("topic[{name}]: {bytes} bytes of settings are more than {MAX_CONFIG}");
        return Err(ResponseError::invalid(remark));
    }

    archive_retention::check_topic(broker, topic)
}

fn stored_attributes(broker: &Broker, topic: &str) -> BTreeMap<String, String> {
    broker.topics.get(topic).map(|topic| topic.attributes.clone()).unwrap_or_default()
}

/// Deletes a topic with its messages and the offsets on it. A gateway names the group for which it deletes a retry
/// topic; the topic then stays if it may hold the POP retries of another group.
pub fn delete(broker: &Broker, r: &TopicName<'_>, for_group: Option<&str>) -> Result<(), ResponseError> {
    check_deletable(broker, &r.topic)?;

    if let Some(group) = for_group
        && broker.topics.get(&r.topic).is_some()
        && revive::owners(broker, &r.topic).any(|(owner, _)| owner != group)
    {
        return Ok(());
    }
    cascade::delete_topic(&broker.consumption_context, &r.topic)
}

pub(super) fn check_deletable(broker: &Broker, topic: &str) -> Result<(), ResponseError> {
    if topic.trim().is_empty() {
        return Err(ResponseError::invalid("The specified topic is blank."));
    }
    if broker.topics.is_system(topic) {
        return Err(ResponseError::invalid(format!("The topic[{topic}] is conflict with system topic.")));
    }
    Ok(())
}

/// Accepts a topic deletion on a slave of a fixed (not elected) master without deleting anything; the deletion is
/// replicated from the master. Apache tools send it to every member in any order and stop at the first error. In
/// controller mode, slaves forward the request instead.
pub fn delete_on_slave() -> HandlerResult {
    HandlerResult::remark("a slave deletes a topic when its master does")
}

/// Returns all topics, or a page of them.
pub fn all(broker: &Broker, r: &GetPage) -> HandlerResult {
    let all = broker.topics.snapshot();
    let page = pages::page(&all.topics, r.topic_seq).iter();
    let topic_config_table = page.map(|topic| (topic.topic_name.clone(), (**topic).clone())).collect();
    let body: TopicConfigAndMappingSerializeWrapper =
        TopicConfigSerializeWrapper { data_version: all.version, topic_config_table }.into();
    let total_topic_num = r.topic_seq.map(|_| all.topics.len() as i32);
    HandlerResult::fields_and_bytes(GetPageReply { total_topic_num, total_group_num: None }, body.encode())
}

/// Returns one topic.
pub fn get(broker: &Broker, r: &TopicName<'_>) -> Result<Arc<TopicConfig>, ResponseError> {
    let remark = || format!("No topic in this broker. topic: {}", r.topic);
    broker.topics.get(&r.topic).ok_or_else(|| ResponseError::no_topic(remark()).with_remedy_for(&r.topic))
}

/// Returns the bounds of a topic's queues. Blocks on disk I/O.
pub fn stats(broker: &Broker, r: &TopicName<'_>) -> Result<Estimate<TopicStatsTable>, ResponseError> {
    let topic = find(broker, &r.topic)?;
    let topic_put_tps = broker.stats.per_second("TOPIC_PUT_NUMS", &r.topic);
    let awaits_first_group = unread::awaits_first_group(broker, &topic);
    let mut table = TopicStatsTable {
        topic_put_tps,
        awaits_first_group,
        has_delayed_keys: key_moves::has_delayed_keys(broker, &topic),
        subscriber_offsets: broker.subscribers.positions(&r.topic.as_ref().into()),
        ..Default::default()
    };
    let mut is_pending = false;

    for id in 0..queues_in_use(&topic) {
        let mut offset = TopicOffset::default();
        if let Some(queue) = broker.store.queue(&r.topic, id as u32) {
            let min = cold::estimate_first_offset(broker, &queue);
            is_pending |= min.is_pending;
            let max = queue.next();
            offset.min_offset = min.value as i64;
            offset.max_offset = max as i64;
            let last = queue.last_entry(true).map_err(ResponseError::failed)?;
            let last_ms = match last {
                Some(entry) => broker.store.intact_store_time(&entry)?,
                None if min.value < max && carried::covers(&broker.store, &r.topic) => {
                    let letter = carried::at_offset(&broker.store, &queue, max - 1);
                    letter.map_err(ResponseError::failed)?.map(|letter| letter.store_ms)
                }
                None => None,
            };
            offset.last_update_timestamp = last_ms.unwrap_or(0);
        }
        table.offset_table.insert(broker.message_queue(&r.topic, id), offset);
    }
    Ok(Estimate { value: table, is_pending })
}

/// Returns the system topics.
pub fn system(broker: &Broker) -> TopicList {
    let topic_list = broker.topics.system_names().iter().cloned().collect();
    TopicList { topic_list, broker_addr: Some(broker.advertised_address()) }
}

/// Returns a topic, or the error that Java's statistics requests give for an unknown one.
pub(super) fn find(broker: &Broker, topic: &str) -> Result<Arc<TopicConfig>, ResponseError> {
    let missing = || ResponseError::no_topic(format!("topic[{topic}] not exist")).with_remedy_for(topic);
    broker.topics.get(topic).ok_or_else(missing)
}
