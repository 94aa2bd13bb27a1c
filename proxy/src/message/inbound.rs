//! Validates a producer's message and converts it to the broker's format.

use std::collections::BTreeMap;

use bytes::Bytes;
use protocol::message::SYS_COMPRESSED;
use protocol::properties::{self, MAX_PROPERTIES, names};

use super::{BORN_HOST, BORN_TIMESTAMP, TRACE_CONTEXT, is_reserved, type_of};
use crate::Config;
use crate::error::{Result, require};
use crate::time::{duration_ms, timestamp_ms};
use crate::v2::{Encoding, Message, MessageType, SystemProperties};

const MAX_USER_PROPERTIES: usize = 128;
const MAX_USER_BYTES: usize = 16 * 1024;
/// Leaves room for the properties that brokers add for a retry or a dead letter.
const MAX_ALL_BYTES: usize = MAX_PROPERTIES - 2048;
const MAX_MESSAGE_GROUP: usize = 63;
const MAX_RECOVERY_SECONDS: i64 = 3600;
const SYS_PREPARED: i32 = 4;

#[derive(Debug, PartialEq)]
pub struct Inbound {
    pub id: String,
    pub kind: MessageType,
    /// The message group or lite topic, which selects the queue.
    pub sharding_key: Option<String>,
    pub sys_flag: i32,
    pub born_ms: i64,
    pub properties: String,
    pub body: Bytes,
}

impl Inbound {
    pub fn read(message: Message, topic: &str, config: &Config, now_ms: i64) -> Result<Inbound> {
        let (size, limit) = (message.body.len(), config.max_message_size);
        require!(size > 0, MessageBodyEmpty, "message body cannot be empty");
        require!(
            size <= limit,
            MessageBodyTooLarge,
            "the body has {size} bytes, the limit is {limit} (maxMessageSize)"
        );
        let system = message.system_properties.unwrap_or_default();
        let born_ms = system.born_timestamp.map_or(now_ms, timestamp_ms);
        let mut text = String::with_capacity(256);
        push_user(&mut text, &message.user_properties, &system)?;
        push_labels(&mut text, &system)?;
        push_delivery(&mut text, &system, config, now_ms)?;
        properties::push(&mut text, names::PRODUCER_GROUP, topic);
        properties::push(&mut text, BORN_TIMESTAMP, &born_ms.to_string());
        let size = text.len();
        require!(
            size <= MAX_ALL_BYTES,
            MessagePropertiesTooLarge,
            "user and system properties have {size} bytes, the limit is {MAX_ALL_BYTES}"
        );
        let kind = type_of(&text);
        let compressed = if system.body_encoding() == Encoding::Gzip { SYS_COMPRESSED } else { 0 };
        Ok(Inbound {
            sharding_key: non_empty(&system.message_group)
                .or(non_empty(&system.lite_topic))
                .map(str::to_owned),
            id: system.message_id,
            kind,
            sys_flag: compressed | if kind == MessageType::Transaction { SYS_PREPARED } else { 0 },
            born_ms,
            properties: text,
            body: message.body,
        })
    }
}

fn push_user(text: &mut String, user: &BTreeMap<String, String>, system: &SystemProperties) -> Result<()> {
    let texts = user.keys().chain(user.values()).chain(&system.tag).chain(&system.keys);
    let (count, size) = (user.len(), texts.map(String::len).sum::<usize>());
    require!(
        count <= MAX_USER_PROPERTIES && size <= MAX_USER_BYTES,
        MessagePropertiesTooLarge,
        "{count} properties, {size} bytes with tag and keys; the limits are {MAX_USER_PROPERTIES} and {MAX_USER_BYTES}"
    );
    for (name, value) in user {
        require!(!is_reserved(name), IllegalMessagePropertyKey, "property {name} is used by the system");
        require!(
            is_label(name) && is_printable(value),
            IllegalMessagePropertyKey,
            "property {name:?} has a blank name or a control character"
        );
        properties::push(text, name, value);
    }
    Ok(())
}

fn push_labels(text: &mut String, system: &SystemProperties) -> Result<()> {
    require!(
        is_label(&system.message_id),
        IllegalMessageId,
        "the message id is blank or has a control character"
    );
    properties::push(text, names::UNIQ_KEY, &system.message_id);
    if let Some(tag) = non_empty(&system.tag) {
        require!(
            is_label(tag) && !tag.contains('|'),
            IllegalMessageTag,
            "the tag is blank, or has | or a control character"
        );
        properties::push(text, names::TAGS, tag);
    }
    if !system.keys.is_empty() {
        let are_legal = system.keys.iter().all(|key| key.is_empty() || is_label(key));
        require!(are_legal, IllegalMessageKey, "a key is blank or has a control character");
        properties::push(text, names::KEYS, &system.keys.join(" "));
    }
    for (name, value) in [(BORN_HOST, &*system.born_host), (TRACE_CONTEXT, system.trace_context())] {
        require!(is_printable(value), BadRequest, "{name} has a control character");
        if !value.is_empty() {
            properties::push(text, name, value);
        }
    }
    Ok(())
}

/// Adds the properties that control when and in which order the message is delivered.
fn push_delivery(text: &mut String, system: &SystemProperties, config: &Config, now_ms: i64) -> Result<()> {
    if system.message_type() == MessageType::Transaction {
        properties::push(text, names::TRANSACTION_PREPARED, "true");
        if let Some(seconds) =
            system.orphaned_transaction_recovery_duration.map(|time| duration_ms(time) / 1000)
        {
            require!(
                seconds <= MAX_RECOVERY_SECONDS,
                BadRequest,
                "the transaction's recovery time is {seconds} s, the limit is {MAX_RECOVERY_SECONDS} s"
            );
            properties::push(text, names::CHECK_IMMUNITY_TIME, &seconds.to_string());
        }
    }
    if let Some(due_ms) = system.delivery_timestamp.map(timestamp_ms) {
        let (ahead, limit) = (due_ms.saturating_sub(now_ms), config.max_delay.as_millis() as i64);
        require!(
            limit == 0 || ahead <= limit,
            IllegalDeliveryTime,
            "the delivery time is {ahead} ms ahead, the limit is {limit} (maxDelayTimeMills)"
        );
        properties::push(text, names::TIMER_DELIVER_MS, &due_ms.to_string());
    }
    if let Some(group) = non_empty(&system.message_group) {
        require!(
            is_label(group) && group.len() <= MAX_MESSAGE_GROUP,
            IllegalMessageGroup,
            "a message group is 1 to {MAX_MESSAGE_GROUP} bytes without control characters"
        );
        properties::push(text, names::SHARDING_KEY, group);
    }
    if let Some(priority) = system.priority {
        require!(priority >= 0, BadRequest, "priority {priority} is negative");
        properties::push(text, names::PRIORITY, &priority.to_string());
    }
    if let Some(name) = non_empty(&system.lite_topic) {
        properties::push(text, names::LITE_TOPIC, crate::names::lite_topic(name)?);
    }
    Ok(())
}

fn non_empty(field: &Option<String>) -> Option<&str> {
    field.as_deref().filter(|text| !text.is_empty())
}

fn is_label(text: &str) -> bool {
    !text.trim().is_empty() && is_printable(text)
}

/// Returns whether `text` has no control characters. Two of them delimit stored properties, so they could inject
/// another property.
fn is_printable(text: &str) -> bool {
    !text.contains(char::is_control)
}
