//! Validation of the topic and the consumer group of pulls and pops. The remarks are Java's.

use std::sync::Arc;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;

use crate::base::error::{FAQ, ResponseError};
use crate::catalog::state::Catalog;

pub fn find_topic(catalog: &Catalog, name: &str) -> Result<Arc<TopicConfig>, ResponseError> {
    catalog.topics.get(name).ok_or_else(|| unknown_topic(name))
}

pub fn unknown_topic(name: &str) -> ResponseError {
    ResponseError::no_topic(format!("topic[{name}] not exist, apply first please! {FAQ}"))
        .with_remedy_for(name)
}

/// Returns a consumer group that may read `topic`, creating the group if that is allowed.
pub fn find_consumer_group(
    catalog: &Catalog,
    name: &str,
    topic: &str,
) -> Result<Arc<SubscriptionGroupConfig>, ResponseError> {
    let missing = || ResponseError::no_group(format!("subscription group [{name}] does not exist, {FAQ}"));
    let group = catalog.group_or_create(name)?.ok_or_else(missing)?;
    check_may_consume(&group, topic)?;
    Ok(group)
}

/// Fails if an administrator has disabled consumption for the group, or forbidden this topic.
pub fn check_may_consume(group: &SubscriptionGroupConfig, topic: &str) -> Result<(), ResponseError> {
    let name = &group.group_name;
    if !group.consume_enable {
        return Err(ResponseError::no_permission(format!("subscription group no permission, {name}")));
    }
    if group.forbidden_topics.contains(topic) {
        let remark = format!("the consumer group[{name}] is forbidden for topic[{topic}]");
        return Err(ResponseError::no_permission(remark));
    }
    Ok(())
}

/// Returns the remark for a queue id outside a topic's read queues.
pub fn illegal_queue(topic: &TopicConfig, id: i32) -> String {
    let name = &topic.topic_name;
    let queues = topic.read_queue_nums;
    format!("queueId[{id}] is illegal, topic:[{name}] topicConfig.readQueueNums:[{queues}]")
}
