//! Validation of the topic, group and property names that clients use. No I/O.

use protocol::names::{self, MAX_GROUP};

use crate::error::{Result, require};

const ALLOWED: &str = "letters, digits or characters of %|-_";

pub fn topic_name(name: &str) -> Result<&str> {
    let max_len = names::max_topic_len(name);
    require!(is_legal(name, max_len), IllegalTopic, "topic \"{name:.300}\" must be 1 to {max_len} {ALLOWED}");
    require!(!names::is_system_topic(name), IllegalTopic, "cannot access system topic {name}");
    Ok(name)
}

pub fn group_name(name: &str) -> Result<&str> {
    require!(
        is_legal(name, MAX_GROUP),
        IllegalConsumerGroup,
        "group \"{name:.300}\" must be 1 to {MAX_GROUP} {ALLOWED}"
    );
    require!(!name.starts_with("CID_RMQ_SYS_"), IllegalConsumerGroup, "cannot use system group {name}");
    Ok(name)
}

pub fn is_legal(name: &str, max_len: usize) -> bool {
    (1..=max_len).contains(&name.len()) && names::illegal_character(name).is_none()
}

/// Returns whether a property is reserved: producers may not set it and consumers do not see it.
#[rustfmt::skip]
pub fn is_reserved(name: &str) -> bool {
    matches!(name,
        "1ST_POP_TIME" | "ARRIVE_TIME" | "BORN_TIMESTAMP" | "BUYER_ID" | "CLUSTER" | "CONSUME_START_TIME"
        | "CORRECTION_FLAG" | "CORRELATION_ID" | "DELAY" | "DLQ_ORIGIN_MESSAGE_ID" | "DLQ_ORIGIN_TOPIC" | "DUP_INFO"
        | "EXTEND_UNIQ_INFO" | "INNER_MULTI_DISPATCH" | "INNER_MULTI_QUEUE_OFFSET" | "INSTANCE_ID" | "KEYS" | "MAX_OFFSET"
        | "MAX_RECONSUME_TIMES" | "MIN_OFFSET" | "MQ2_FLAG" | "MSG_REGION" | "MSG_TYPE" | "ORIGIN_GROUP"
        | "ORIGIN_MESSAGE_ID" | "PGROUP" | "POP_CK" | "POP_CK_OFFSET" | "PUSH_REPLY_TIME" | "REAL_QID" | "REAL_TOPIC"
        | "RECONSUME_TIME" | "REPLY_TO_CLIENT" | "RETRY_TOPIC" | "TAGS" | "TIMER_DELAY_LEVEL" | "TIMER_DELAY_MS"
        | "TIMER_DELAY_SEC" | "TIMER_DELIVER_MS" | "TIMER_DEL_UNIQKEY" | "TIMER_DEQUEUE_MS" | "TIMER_ENQUEUE_MS"
        | "TIMER_MARK" | "TIMER_OUT_MS" | "TIMER_ROLL_TIMES" | "TRACE_ON" | "TRANSFER_FLAG" | "TRAN_MSG"
        | "TRAN_PREPARED_QUEUE_OFFSET" | "TTL" | "UNIQ_KEY" | "WAIT" | "_SYS_MSG_PRIORITY_" | "__BORNHOST" | "__CRC32#"
        | "__LITE_TOPIC" | "__TRANSACTION_SENDER"
    )
}
