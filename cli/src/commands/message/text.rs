//! Formats a message as text or JSON. No I/O.

use admin::format::{times, utc};
use admin::history::Outcome;
use admin::record::Record;
use client::message::ReceivedMessage;
use client::resend::original_topic;
use protocol::names::{
    CHECK_MAX_TIME_TOPIC, DLQ_PREFIX, HALF_TOPIC, RETRY_PREFIX, SCHEDULE_TOPIC, TIMER_TOPIC,
};
use protocol::pop;
use protocol::properties::names;
use serde_json::{Value, json};

use crate::{output, time};

/// Maximum number of body characters in text output.
const MAX_BODY_CHARS: usize = 10_000;

/// Returns the cells of a message in a table.
pub fn row(message: &ReceivedMessage) -> [String; 8] {
    let property = |name| message.property(name).unwrap_or_default().to_owned();
    [
        message.id.clone(),
        time::format(message.store_timestamp),
        message.topic.clone(),
        property(names::TAGS),
        property(names::KEYS),
        message.broker_name.clone(),
        message.queue_id.to_string(),
        message.queue_offset.to_string(),
    ]
}

/// Formats all details of a message, with the body last.
pub fn details(message: &ReceivedMessage, outcome: Option<Outcome>) -> String {
    let ReceivedMessage { broker_name, queue_id, queue_offset, .. } = message;
    let (stored, born) = (time::format(message.store_timestamp), time::format(message.born_timestamp));
    let mut lines = vec![
        ("id", message.id.clone()),
        ("topic", message.topic.clone()),
        ("stored", format!("{stored} in {broker_name} queue {queue_id} at {queue_offset}")),
        ("stored by", format!("{}, log position {}", message.store_host, message.log_offset)),
        ("offset id", message.offset_id()),
        ("sent", format!("{born} from {}", message.born_host)),
    ];
    lines.extend(describe_origin(message).map(|origin| ("way", origin)));
    lines.extend(outcome.map(|outcome| ("outcome", outcome.to_string())));
    let property = |name| message.property(name).filter(|value| !value.is_empty()).map(str::to_owned);
    lines.extend(property(names::TAGS).map(|tag| ("tag", tag)));
    lines.extend(property(names::KEYS).map(|keys| ("keys", keys)));
    lines.push(("failed", times(message.reconsume_times)));
    let mut label = "properties";
    for (name, value) in &message.properties {
        lines.push((label, format!("{name}={value}")));
        label = "";
    }
    lines.push(("content", size(message)));
    output::joined(lines.iter().map(|(label, text)| format!("{label:<11} {text}"))) + &content(message)
}

/// Describes the purpose of a record, but not its outcome. Returns `None` for a plain send.
fn describe_origin(message: &ReceivedMessage) -> Option<String> {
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
                None => format!("parked until {time}, for topic {target}"),
            })
        }
        HALF_TOPIC => Some(format!("half of a transaction of producer group {producer}, for topic {first}")),
        CHECK_MAX_TIME_TOPIC => Some(format!(
            "half of a transaction that producer group {producer} never decided about; for topic {first}"
        )),
        _ if property(names::TRANSACTION_PREPARED) == Some("true") => {
            Some(format!("committed by producer group {producer} in a transaction"))
        }
        _ => delay.map(|delay| format!("delivered after {delay}")),
    }
}

fn size(message: &ReceivedMessage) -> String {
    let (plain, stored) = (message.body.len(), message.stored_body.len());
    match message.damage {
        Some(damage) => format!("{stored} bytes as they are stored: {damage}"),
        None if message.compression != 0 => format!("{plain} bytes, compressed to {stored}"),
        None => format!("{plain} bytes"),
    }
}

fn content(message: &ReceivedMessage) -> String {
    let Ok(text) = std::str::from_utf8(&message.body) else {
        return "; binary, --output json shows it in hexadecimal".to_owned();
    };
    if text.is_empty() {
        return String::new();
    }
    let start: String = text.chars().take(MAX_BODY_CHARS).collect();
    // The body is indented, so that it cannot pass for the details of another message.
    let mut shown = output::indented(&Vec::from_iter(start.trim_end_matches('\n').split('\n')));
    if text.chars().count() > MAX_BODY_CHARS {
        shown.push_str("... --output json has all of it");
    }
    format!("\n{shown}")
}

/// Converts all details of a message for JSON output.
pub fn to_json(message: &ReceivedMessage) -> Value {
    let mut shown = json!(Record::of(message));
    shown["offset_id"] = json!(message.offset_id());
    shown["stored_by"] = json!(message.store_host);
    shown["log_offset"] = json!(message.log_offset);
    shown["first_topic"] = json!(original_topic(message));
    shown["way"] = json!(describe_origin(message));
    shown
}

#[cfg(test)]
pub mod tests {
    use client::message::read_records;
    use protocol::message::{NewRecord, assign};

    use super::*;

    /// A message as a broker named b returns it.
    pub fn stored(topic: &str, properties: &str) -> ReceivedMessage {
        with_body(topic, properties, b"hello\tyou\n")
    }

    fn with_body(topic: &str, properties: &str, body: &[u8]) -> ReceivedMessage {
        let mut bytes = Vec::new();
        let host = "10.0.0.1:10911".parse().unwrap();
        let record = NewRecord {
            reconsume_times: 2,
            born_host: host,
            store_host: host,
            properties,
            ..NewRecord::of(topic, 0, body)
        };
        record.encode(&mut bytes);
        assign(&mut bytes, 5, 4711, 0);
        read_records(&bytes, "b").messages.remove(0)
    }

    #[test]
    fn origin_of_a_message_is_described() {
        let cases = [
            ("T", "", None),
            ("T", "DELAY\u{1}3\u{2}REAL_TOPIC\u{1}T", Some("delivered after delay level 3")),
            (
                "T",
                "TRAN_MSG\u{1}true\u{2}PGROUP\u{1}p",
                Some("committed by producer group p in a transaction"),
            ),
            (
                "%RETRY%g",
                "RETRY_TOPIC\u{1}T\u{2}DELAY\u{1}4",
                Some("tried again by group g after it failed 2 times; first in topic T"),
            ),
            (
                "%DLQ%g",
                "DLQ_ORIGIN_TOPIC\u{1}T",
                Some("given up by group g after it failed 2 times; first in topic T"),
            ),
            (
                "SCHEDULE_TOPIC_XXXX",
                "DELAY\u{1}3\u{2}REAL_TOPIC\u{1}T",
                Some("parked for delay level 3, then delivered in topic T"),
            ),
            (
                "rmq_sys_wheel_timer",
                "TIMER_OUT_MS\u{1}1500\u{2}REAL_TOPIC\u{1}T",
                Some("parked until 1970-01-01T00:00:01.500Z, for topic T"),
            ),
            (
                "SCHEDULE_TOPIC_XXXX",
                "DELAY\u{1}4\u{2}REAL_TOPIC\u{1}%RETRY%g\u{2}RETRY_TOPIC\u{1}T",
                Some(
                    "parked for delay level 4, then tried again by group g after it failed 2 times; first in topic T",
                ),
            ),
            (
                "RMQ_SYS_TRANS_HALF_TOPIC",
                "REAL_TOPIC\u{1}T\u{2}PGROUP\u{1}p",
                Some("half of a transaction of producer group p, for topic T"),
            ),
        ];
        for (topic, properties, expected) in cases {
            assert_eq!(
                describe_origin(&stored(topic, properties)).as_deref(),
                expected,
                "{topic} {properties}"
            );
        }
    }

    #[test]
    fn details_are_complete_and_escaped() {
        let shown = details(&stored("T", "UNIQ_KEY\u{1}K\u{2}TAGS\u{1}new\u{2}colour\u{1}\u{1b}[31m"), None);
        let expected = "\
id          K
topic       T
stored      1970-01-01T00:00:00.000Z in b queue 0 at 5
stored by   10.0.0.1:10911, log position 4711
offset id   0A00000100002A9F0000000000001267
sent        1970-01-01T00:00:00.000Z from 10.0.0.1:10911
tag         new
failed      2 times
properties  UNIQ_KEY=K
            TAGS=new
            colour=\\u{1b}[31m
content     10 bytes

  hello\\tyou";
        assert_eq!(shown, expected);
        let binary = details(&with_body("T", "", &[0xff, 0xfe]), None);
        assert!(binary.ends_with("2 bytes; binary, --output json shows it in hexadecimal"), "{binary}");
    }
}
