//! A group's retry and dead letter topics, and direct sends to a retry topic. Orderly consumers always use those, and
//! others fall back to them. See "Retry and dead letters" in docs/internals/protocol.md.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Instant;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::SendMessage;
use protocol::{names, properties};

use super::send_checks::cancellation_error;
use crate::base::error::{FAQ, ResponseError};
use crate::catalog::tables::topics::{dlq_topic_config, retry_topic_config};
use crate::messaging::reads::retry_owner;
use crate::messaging::schedule::retry;
use crate::server::broker::Broker;
use crate::server::handlers::send_checks::check_topic;

/// Returns whether a send goes to a retry topic. That is how an orderly consumer gives up on a message.
#[cold]
pub fn is_retry(frame: &FrameView<'_>) -> bool {
    let request = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext);
    request.is_ok_and(|request| request.topic.starts_with(names::RETRY_PREFIX))
}

/// Inspects a direct send to a retry topic. Redirects it to the dead letter topic if its retries are exhausted or the
/// group consumes in order and so would not wait for it.
#[cold]
pub fn divert(broker: &Broker, request: &mut SendMessage<'_>) -> Result<(), ResponseError> {
    let Some(name) = request.topic.strip_prefix(names::RETRY_PREFIX).map(str::to_owned) else {
        return Ok(());
    };
    if request.batch {
        let remark = format!("a batch cannot be sent to a retry topic ({})", request.topic);
        return Err(ResponseError::illegal_message(remark));
    }

    // A consumer may have received this property from Apache's broker or an earlier release. Its retry cancels nothing.
    if properties::get(&request.properties, properties::names::TIMER_DEL_UNIQKEY).is_some() {
        if properties::get(&request.properties, properties::names::RETRY_TOPIC).is_none() {
            return Err(cancellation_error("to a retry topic"));
        }
        let stripped = properties::without(&request.properties, properties::names::TIMER_DEL_UNIQKEY);
        request.properties = Cow::Owned(stripped);
    }

    // A retry of a committed transaction must not become a half message again.
    if properties::get(&request.properties, properties::names::TRANSACTION_PREPARED).is_some() {
        let stripped = properties::without(&request.properties, properties::names::TRANSACTION_PREPARED);
        request.properties = Cow::Owned(stripped);
    }

    let group = find_group(broker, &name)?;
    broker.stats.on_failed(&name);
    let max_retries = request.max_reconsume_times.unwrap_or(group.retry_max_times);
    if request.reconsume_times <= max_retries && !broker.locks.holds_any(&name, Instant::now()) {
        topic_of_group(broker, retry_topic_config(&name, group.retry_queue_nums.max(1)))?;
        request.properties = Cow::Owned(retry_owner::mark_pull_retry(request.properties.to_string(), &name));
        return Ok(());
    }

    let topic = topic_of_group(broker, dlq_topic_config(&name))?;
    request.topic = Cow::Owned(topic.topic_name.clone());
    request.queue_id = 0;
    request.properties = Cow::Owned(retry::dead_letter_properties(&request.properties));
    Ok(())
}

pub(super) fn find_group(broker: &Broker, name: &str) -> Result<Arc<SubscriptionGroupConfig>, ResponseError> {
    let missing = || ResponseError::no_group(format!("subscription group not exist, {name} {FAQ}"));
    broker.group_or_create(name)?.ok_or_else(missing)
}

/// Returns a group's retry or dead letter topic, creating it on first use.
pub(super) fn topic_of_group(broker: &Broker, topic: TopicConfig) -> Result<Arc<TopicConfig>, ResponseError> {
    let topic = match broker.topics.get(&topic.topic_name) {
        Some(topic) => topic,
        None => broker.put_topic_if_absent(topic)?,
    };
    check_topic(&topic)?;
    Ok(topic)
}
