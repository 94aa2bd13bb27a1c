//! How a stored record reached its topic, and whether it may be resent.

use client::message::{ReceivedMessage, WRONG_CHECKSUM};
use client::resend::original_topic;
use protocol::names::{
    CHECK_MAX_TIME_TOPIC, DLQ_PREFIX, HALF_TOPIC, RETRY_PREFIX, SCHEDULE_TOPIC, TIMER_TOPIC,
};
use protocol::pop;
use protocol::properties::names;

use crate::format::{times, utc};

/// Checks that a message may be resent. `records` are all records with its id.
pub fn check(message: &ReceivedMessage, records: &[ReceivedMessage]) -> Result<(), String> {
    let id = &message.id;
    if [HALF_TOPIC, CHECK_MAX_TIME_TOPIC].contains(&message.topic.as_str()) {
        return Err(format!(
            "message {id} belongs to a transaction that is not committed: its producer decides about it"
        ));
    }
    let recalls = |record: &ReceivedMessage| record.property(names::TIMER_DEL_UNIQKEY).is_some();
    if message.topic == TIMER_TOPIC && records.iter().any(recalls) {
        return Err(format!("message {id} was recalled: have its producer send it again"));
    }
    if message.damage == Some(WRONG_CHECKSUM) {
        return Err(format!(
            "message {id} is not what was sent ({WRONG_CHECKSUM}): have its producer send it again"
        ));
    }
    Ok(())
}

/// Describes how a message reached its topic (delay, retry, transaction). Returns `None` for a plain send.
pub fn describe_origin(message: &ReceivedMessage) -> Option<String> {
    let property = |name| message.property(name).filter(|value| !value.is_empty());
    let first = original_topic(message).unwrap_or("unknown");
    let failed = format!("after it failed {}; first in topic {first}", times(message.reconsume_times));
    let delay = property(names::DELAY).map(|level| format!("delay level {level}"));
    let producer = property(names::PRODUCER_GROUP).unwrap_or("unknown");
    if let Some(group) = message.topic.strip_prefix(RETRY_PREFIX) {
        let popping = property(names::ORIGIN_GROUP).filter(|by| pop::origin(&message.topic, by).is_some());
        let group = popping.unwrap_or(group);
        return Some(format!("tried again by group {group} {failed}"));
    }
    if let Some(group) = message.topic.strip_prefix(DLQ_PREFIX) {
        return Some(format!("given up by group {group} {failed}"));
    }
    match message.topic.as_str() {
        SCHEDULE_TOPIC => {
            let target = property(names::REAL_TOPIC).unwrap_or("unknown");
            let delay = delay.unwrap_or_else(|| "a delay".to_owned());
            Some(match target.strip_prefix(RETRY_PREFIX) {
                Some(group) => format!("parked for {delay}, then tried again by group {group} {failed}"),
                None => format!("parked for {delay}, then delivered in topic {target}"),
            })
        }
        TIMER_TOPIC => {
            let target = property(names::REAL_TOPIC).unwrap_or("unknown");
            let time = utc(property(names::TIMER_OUT_MS)?.parse().ok()?);
            Some(match property(names::TIMER_DEL_UNIQKEY) {
                Some(_) => format!("recalls the message that was for topic {target} at {time}"),
                None => format!("parked until {time}, then delivered in topic {target}"),
            })
        }
        HALF_TOPIC => Some(format!(
            "half of a transaction: delivered in topic {first} when producer group {producer} commits it"
        )),
        CHECK_MAX_TIME_TOPIC => Some(format!(
            "half of a transaction that producer group {producer} never decided about; for topic {first}"
        )),
        _ if property(names::TRANSACTION_PREPARED) == Some("true") => {
            Some(format!("committed by producer group {producer} in a transaction"))
        }
        _ => delay.map(|delay| format!("delivered after {delay}")),
    }
}
