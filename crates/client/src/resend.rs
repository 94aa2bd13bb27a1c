//! Builds a new message from a stored one for resending, and finds its original topic. Does no I/O.

use protocol::names::{PENDING_TOPICS, is_group_topic};
use protocol::pop;
use protocol::properties::names;

use crate::message::{Message, ReceivedMessage, unique_key_of};

/// System properties that producers, brokers and consumers set. They are not copied to the new message.
const SYSTEM_PROPERTIES: [&str; 62] = [
    names::RESENT_AT,
    names::MOVED_FROM,
    names::TAGS,
    names::KEYS,
    names::WAIT,
    names::DELAY,
    names::RETRY_TOPIC,
    names::REAL_TOPIC,
    names::REAL_QUEUE_ID,
    names::TRANSACTION_PREPARED,
    names::TRANSACTION_ID,
    names::TRANSACTION_SENDER,
    names::TRANSACTION_ORIGIN,
    names::CHECK_IMMUNITY_TIME,
    names::PRODUCER_GROUP,
    names::UNIQ_KEY,
    names::MAX_RECONSUME_TIMES,
    names::RECONSUME_TIME,
    names::ORIGIN_MESSAGE_ID,
    names::MSG_REGION,
    names::TRACE_ON,
    names::CLUSTER,
    names::DLQ_ORIGIN_TOPIC,
    names::DLQ_ORIGIN_MESSAGE_ID,
    names::TIMER_DELAY_SEC,
    names::TIMER_DELAY_MS,
    names::TIMER_DELIVER_MS,
    names::TIMER_DEL_UNIQKEY,
    names::TIMER_ROLL_TIMES,
    names::TIMER_OUT_MS,
    names::TIMER_MARK,
    names::INNER_NUM,
    names::POP_HANDLE,
    names::ORIGIN_GROUP,
    "INNER_BASE",
    "INNER_MULTI_DISPATCH",
    "INNER_MULTI_QUEUE_OFFSET",
    "POP_CK_OFFSET",
    "1ST_POP_TIME",
    "TIMER_ENQUEUE_MS",
    "TIMER_DEQUEUE_MS",
    "TIMER_DELAY_LEVEL",
    "TRAN_PREPARED_QUEUE_OFFSET",
    "TRANSACTION_CHECK_TIMES",
    "EXTEND_UNIQ_INFO",
    "BUYER_ID",
    "MQ2_FLAG",
    "CORRECTION_FLAG",
    "TRANSFER_FLAG",
    "DUP_INFO",
    "MIN_OFFSET",
    "MAX_OFFSET",
    "CONSUME_START_TIME",
    "CORRELATION_ID",
    "REPLY_TO_CLIENT",
    "TTL",
    "ARRIVE_TIME",
    "PUSH_REPLY_TIME",
    "MSG_TYPE",
    "__BORNHOST",
    "BORN_TIMESTAMP",
    "__CRC32#",
];

/// Returns whether a record is in a schedule, timer, transaction, retry or dead-letter topic instead of its original
/// topic.
pub fn is_in_internal_topic(stored: &ReceivedMessage) -> bool {
    PENDING_TOPICS.contains(&stored.topic.as_str()) || is_group_topic(&stored.topic)
}

/// Returns the topic that a record is stored in or, if it is pending, will be delivered to.
pub fn real_topic(stored: &ReceivedMessage) -> Option<&str> {
    if PENDING_TOPICS.contains(&stored.topic.as_str()) {
        stored.property(names::REAL_TOPIC).filter(|topic| !topic.is_empty())
    } else {
        Some(&stored.topic)
    }
}

/// Returns the topic that a message was originally sent to, or `None` if a record in an internal topic does not name
/// it. A retry or a dead letter can name any topic: `admin::resend` verifies it before sending there.
pub fn original_topic(stored: &ReceivedMessage) -> Option<&str> {
    let (real, group) = (real_topic(stored)?, stored.property(names::ORIGIN_GROUP));
    if !is_group_topic(real) {
        return Some(real);
    }
    let named = [names::RETRY_TOPIC, names::DLQ_ORIGIN_TOPIC, names::REAL_TOPIC];
    match named.iter().find_map(|name| stored.property(name).filter(|topic| !topic.is_empty())) {
        Some(named) => Some(pop::resolve_origin(named, &stored.topic, group)),
        None => pop::origin(&stored.topic, group?),
    }
}

/// Returns whether a property belongs to the application, so that a resent message keeps it.
pub fn is_user_property(name: &str) -> bool {
    !SYSTEM_PROPERTIES.contains(&name)
}

/// Returns a new message with the body, tag, keys and user properties of a stored one.
pub fn to_new_message(stored: &ReceivedMessage, topic: &str) -> Message {
    let keys = stored.property(names::KEYS).unwrap_or_default();
    Message {
        topic: topic.to_owned(),
        // Keep it compressed: the decompressed body may exceed the broker's size limit.
        body: stored.stored_body.to_vec(),
        compression: stored.compression,
        flag: stored.flag,
        tag: stored.tag().filter(|tag| !tag.is_empty()).map(str::to_owned),
        keys: keys.split(' ').filter(|key| !key.is_empty()).map(str::to_owned).collect(),
        properties: stored.properties.iter().filter(|(name, _)| is_user_property(name)).cloned().collect(),
    }
}

/// Returns the id for the resent copy of a dead letter. It must never change, or dead letters would be resent twice.
pub fn copy_id(letter: &ReceivedMessage) -> String {
    // The property stays on a message that fails again, and so can reach another group's dead letters.
    let moved = letter.properties.iter().find(|(name, _)| name == names::MOVED_FROM);
    match moved.and_then(|(_, value)| value.split_once(' ')).filter(|(topic, _)| *topic == letter.topic) {
        Some((_, id)) => id.to_owned(),
        None => unique_key_of(&letter.offset_id(), letter.store_timestamp),
    }
}

#[cfg(test)]
mod tests {
    use protocol::message::{NewRecord, SYS_COMMITTED, SYS_COMPRESSED};
    use protocol::names::TIMER_TOPIC;

    use super::*;
    use crate::message::read_records;

    fn stored(topic: &str, properties: &str) -> ReceivedMessage {
        let mut bytes = Vec::new();
        let record = NewRecord {
            flag: 7,
            sys_flag: SYS_COMPRESSED | SYS_COMMITTED,
            reconsume_times: 17,
            properties,
            ..NewRecord::of(topic, 0, b"\x1f\x8bfolded")
        };
        record.encode(&mut bytes);
        read_records(&bytes, "b").messages.remove(0)
    }

    #[test]
    fn new_message_keeps_user_properties_and_drops_system_ones() {
        let dead = "colour\u{1}red\u{2}TAGS\u{1}a\u{2}KEYS\u{1}k1 k2\u{2}__SHARDINGKEY\u{1}s\u{2}UNIQ_KEY\u{1}u\u{2}DELAY\u{1}3\u{2}\
                    RETRY_TOPIC\u{1}T\u{2}TRAN_MSG\u{1}true\u{2}PGROUP\u{1}p\u{2}MAX_RECONSUME_TIMES\u{1}16\u{2}POP_CK\u{1}x\u{2}";
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let expected = Message {
            topic: "T".to_owned(),
            body: b"\x1f\x8bfolded".to_vec(),
            tag: Some("a".to_owned()),
            keys: vec!["k1".to_owned(), "k2".to_owned()],
            properties: vec![pair("colour", "red"), pair("__SHARDINGKEY", "s")],
            flag: 7,
            compression: SYS_COMPRESSED,
        };
        assert_eq!(to_new_message(&stored("%DLQ%g", dead), "T"), expected);
    }

    #[test]
    fn original_topic_is_found_in_every_internal_topic() {
        let cases = [
            ("T", "RETRY_TOPIC\u{1}other", Some("T")),
            ("%RETRY%g", "RETRY_TOPIC\u{1}T", Some("T")),
            ("%DLQ%g", "DLQ_ORIGIN_TOPIC\u{1}T", Some("T")),
            ("SCHEDULE_TOPIC_XXXX", "REAL_TOPIC\u{1}T", Some("T")),
            ("SCHEDULE_TOPIC_XXXX", "REAL_TOPIC\u{1}%RETRY%g\u{2}RETRY_TOPIC\u{1}T", Some("T")),
            (TIMER_TOPIC, "RETRY_TOPIC\u{1}forged\u{2}REAL_TOPIC\u{1}T", Some("T")),
            ("%DLQ%g", "RETRY_TOPIC\u{1}forged\u{2}RETRY_TOPIC\u{1}T", Some("T")),
            ("%DLQ%g", "", None),
            ("%DLQ%g_1", "RETRY_TOPIC\u{1}%RETRY%g_1_T_1", Some("T_1")),
            ("%DLQ%g_1", "DLQ_ORIGIN_TOPIC\u{1}%RETRY%g_1+T_1", Some("T_1")),
            ("%DLQ%reader", "RETRY_TOPIC\u{1}%RETRY%g_T\u{2}ORIGIN_GROUP\u{1}g", Some("T")),
            ("%RETRY%g_1_T_1", "ORIGIN_GROUP\u{1}g_1", Some("T_1")),
            (TIMER_TOPIC, "REAL_TOPIC\u{1}%RETRY%g_T\u{2}ORIGIN_GROUP\u{1}g", Some("T")),
        ];
        for (topic, properties, expected) in cases {
            assert_eq!(original_topic(&stored(topic, properties)), expected, "{topic} {properties}");
        }
    }
}
