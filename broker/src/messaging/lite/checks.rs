//! Validation of lite topic requests, with RocketMQ's response codes and remarks.

use std::sync::Arc;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::names::{MAX_TOPIC, illegal_character};

use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;

/// Maximum length of a client id or attempt id, in bytes. Both are held in memory.
const MAX_ID: usize = 512;

/// Returns a topic that is a parent of lite topics.
pub(super) fn parent(catalog: &Catalog, topic: &str) -> Result<Arc<TopicConfig>, ResponseError> {
    match catalog.topics.get(topic) {
        None => Err(ResponseError::no_topic(format!("Topic [{topic}] not exist."))),
        Some(config) if config.is_lite() => Ok(config),
        Some(_) => Err(ResponseError::invalid(format!(
            "Topic [{topic}] type not match. Give it the attribute message.type=LITE."
        ))),
    }
}

/// Returns a group that consumes lite topics, and their parent.
pub(super) fn group(
    catalog: &Catalog,
    group: &str,
) -> Result<(Arc<SubscriptionGroupConfig>, String), ResponseError> {
    let missing = || ResponseError::no_group(format!("Group [{group}] not exist."));
    let config = catalog.groups.get(group).ok_or_else(missing)?;

    let plain = || {
        ResponseError::invalid(format!(
            "Group [{group}] is not a LITE group. Give it the attribute lite.bind.topic."
        ))
    };
    let parent = config.lite_parent().ok_or_else(plain)?.to_owned();
    Ok((config, parent))
}

/// Returns a group that consumes the lite topics of this parent.
pub(super) fn bound_group(
    catalog: &Catalog,
    name: &str,
    topic: &str,
) -> Result<Arc<SubscriptionGroupConfig>, ResponseError> {
    match group(catalog, name)? {
        (config, parent) if parent == topic => Ok(config),
        (_, parent) => Err(ResponseError::invalid(format!(
            "Subscription [{name}]-[{topic}] not match. Its lite.bind.topic is [{parent}]."
        ))),
    }
}

/// Checks the name of a lite topic.
pub(super) fn name(name: &str) -> Result<(), String> {
    if (1..=MAX_TOPIC).contains(&name.len()) && illegal_character(name).is_none() {
        return Ok(());
    }
    Err(format!("lite topic [{name:.MAX_TOPIC$}] is illegal: use 1 to {MAX_TOPIC} letters, digits, - and _"))
}

pub(super) fn id(field: &str, id: &str) -> Result<(), ResponseError> {
    match id.len() {
        1..=MAX_ID => Ok(()),
        bytes => Err(ResponseError::invalid(format!("{field} has {bytes} bytes, allowed are 1 to {MAX_ID}"))),
    }
}
