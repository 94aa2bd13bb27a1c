//! Checks that apply to every request that stores a message for a client.

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names;
use protocol::properties::MAX_PROPERTIES;

use crate::base::error::ResponseError;

pub(super) fn check_topic(topic: &TopicConfig) -> Result<(), ResponseError> {
    if !perm::is_writeable(topic.perm) {
        let remark = format!("the topic[{}] sending message is forbidden", topic.topic_name);
        return Err(ResponseError::no_permission(remark));
    }
    if names::NOT_SENDABLE.contains(&topic.topic_name.as_str()) {
        let remark = format!("Sending message to topic[{}] is forbidden.", topic.topic_name);
        return Err(ResponseError::no_permission(remark));
    }
    Ok(())
}

pub(super) fn check_properties(len: usize) -> Result<(), ResponseError> {
    if len > MAX_PROPERTIES {
        let remark = format!("message properties length {len} is more than {MAX_PROPERTIES}");
        return Err(ResponseError::illegal_message(remark));
    }
    Ok(())
}

/// Rejects a message with `TIMER_DEL_UNIQKEY` that is sent in a way in which it cannot cancel a timer.
#[cold]
pub(super) fn cancellation_error(how: &str) -> ResponseError {
    ResponseError::illegal_message(format!(
        "timer message illegal, TIMER_DEL_UNIQKEY cannot be sent {how}: send it on its own to the timer's topic"
    ))
}
