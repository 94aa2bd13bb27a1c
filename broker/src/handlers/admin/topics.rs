//! Admin requests that create, update, list and delete topics, and return their statistics.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::stats::{TopicOffset, TopicStatsTable};
use protocol::bodies::topic_config::{
    CreateTopicList, TopicConfig, TopicConfigAndMappingSerializeWrapper, TopicConfigSerializeWrapper,
    TopicFilterType, perm,
};
use protocol::bodies::topic_list::TopicList;
use protocol::codes::ResponseCode;
use protocol::json::JsonBody;
use protocol::requests::{CreateTopic, GetPage, GetPageReply, TopicName};
use remoting::Reply;

use super::{attributes, pages};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::metadata::MAX_CONFIG;
use crate::owed::Answer;
use crate::refusal::Refusal;
use crate::tables::topics::{MAX_QUEUES, check_name};

fn invalid(remark: impl Into<String>) -> Refusal {
    Refusal::new(ResponseCode::INVALID_PARAMETER, remark)
}

/// Makes or changes a topic.
pub fn put(broker: &Broker, r: CreateTopic<'_>) -> Result<(), Refusal> {
    let old = stored_attributes(broker, &r.topic);
    let attributes = attributes::TOPIC.apply_text(old, r.attributes.as_deref().unwrap_or(""))?;
    put_config(
        broker,
        TopicConfig {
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
        },
    )
}

/// Makes or changes several topics; all are checked before any is made.
pub fn put_list(broker: &Broker, list: CreateTopicList) -> Result<(), Refusal> {
    let mut list = list.topic_config_list;
    for topic in &mut list {
        let old = stored_attributes(broker, &topic.topic_name);
        topic.attributes = attributes::TOPIC.apply_map(old, &topic.attributes)?;
    }
    list.iter().try_for_each(|t| check_config(broker, t))?;
    broker.put_topics(list)
}

fn put_config(broker: &Broker, topic: TopicConfig) -> Result<(), Refusal> {
    check_config(broker, &topic)?;
    broker.put_topic(topic)
}

fn check_config(broker: &Broker, topic: &TopicConfig) -> Result<(), Refusal> {
    let name = &topic.topic_name;
    check_name(name).map_err(invalid)?;
    if broker.topics.is_system(name) {
        return Err(invalid(format!("The topic[{name}] is conflict with system topic.")));
    }
    for (what, n) in [("readQueueNums", topic.read_queue_nums), ("writeQueueNums", topic.write_queue_nums)] {
        if !(0..=MAX_QUEUES).contains(&n) {
            return Err(invalid(format!("{what} {n} is not between 0 and {MAX_QUEUES}")));
        }
    }
    if !(0..16).contains(&topic.perm) {
        return Err(invalid(format!(
            "perm {} is not a combination of 4 (read), 2 (write) and 1 (inherit)",
            topic.perm
        )));
    }
    let bytes = topic.encode().len();
    if bytes > MAX_CONFIG {
        return Err(invalid(format!("topic[{name}]: {bytes} bytes of settings are more than {MAX_CONFIG}")));
    }
    Ok(())
}

fn stored_attributes(broker: &Broker, topic: &str) -> BTreeMap<String, String> {
    broker.topics.get(topic).map(|topic| topic.attributes.clone()).unwrap_or_default()
}

/// Deletes a topic with its messages and the offsets on it.
pub fn delete(broker: &Broker, r: &TopicName<'_>) -> Result<(), ResponseError> {
    if r.topic.trim().is_empty() {
        return Err(invalid("The specified topic is blank."));
    }
    if broker.topics.is_system(&r.topic) {
        return Err(invalid(format!("The topic[{}] is conflict with system topic.", r.topic)));
    }
    broker.delete_topic(&r.topic)
}

/// Apache's tools send a deletion to every member, in any order, and stop at the first refusal. So a slave of a fixed master
/// accepts it, but deletes nothing until its master does. Slaves of elected masters forward the request instead.
pub fn delete_on_slave() -> Answer {
    let mut reply = Reply::default();
    reply.remark = Some("a slave deletes a topic when its master does".to_owned());
    Answer::Now(reply)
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
    broker.topics.get(&r.topic).ok_or_else(|| Refusal::new(ResponseCode::TOPIC_NOT_EXIST, remark()))
}

/// Returns the bounds of a topic's queues.
pub fn stats(broker: &Broker, r: &TopicName<'_>) -> Result<TopicStatsTable, Refusal> {
    let topic = broker.topics.get(&r.topic);
    let topic = topic.ok_or_else(|| {
        Refusal::new(ResponseCode::TOPIC_NOT_EXIST, format!("topic[{}] not exist", r.topic))
    })?;
    let topic_put_tps = broker.stats.per_second("TOPIC_PUT_NUMS", &r.topic);
    let mut table = TopicStatsTable { topic_put_tps, ..Default::default() };
    let queues =
        topic.write_queue_nums.max(if perm::is_readable(topic.perm) { topic.read_queue_nums } else { 0 });
    for id in 0..queues {
        let mut offset = TopicOffset::default();
        if let Some(queue) = broker.store.queue(&r.topic, id as u32) {
            let (min, max) = (queue.bounds().0, queue.next());
            (offset.min_offset, offset.max_offset) = (min as i64, max as i64);
            let last = blocking(|| queue.last_entry(true)).map_err(ResponseError::failed)?;
            offset.last_update_timestamp =
                last.map_or(Ok(None), |e| blocking(|| broker.store.intact_store_time(&e)))?.unwrap_or(0);
        }
        let queue = MessageQueue {
            broker_name: broker.config.name.clone(),
            queue_id: id,
            topic: r.topic.to_string(),
        };
        table.offset_table.insert(queue, offset);
    }
    Ok(table)
}

/// Returns the system topics.
pub fn system(broker: &Broker) -> TopicList {
    let topic_list = broker.topics.system_names().iter().cloned().collect();
    TopicList { topic_list, broker_addr: Some(broker.address().to_string()) }
}
