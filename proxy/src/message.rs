//! Messages between the two protocols: `inbound` from producers, `outbound` to consumers. Pure.

pub mod inbound;
mod md5;
pub mod outbound;

use protocol::properties::{self, names};

use crate::v2::MessageType;

const BORN_HOST: &str = "__BORNHOST";
const BORN_TIMESTAMP: &str = "BORN_TIMESTAMP";
const TRACE_CONTEXT: &str = "TRACE_CONTEXT";

/// Says whether producers may not set a property and consumers do not see it.
#[rustfmt::skip]
fn is_reserved(name: &str) -> bool {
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
        | "__LITE_TOPIC"
    )
}

/// Derives a message's type from its properties, as brokers do; the lowest rank wins.
fn type_of(text: &str) -> MessageType {
    let ranked = properties::entries(text).filter_map(|(name, value)| match name {
        names::TRANSACTION_PREPARED if value == "true" => Some((0, MessageType::Transaction)),
        names::DELAY | names::TIMER_DELIVER_MS | names::TIMER_DELAY_MS | names::TIMER_DELAY_SEC => {
            Some((1, MessageType::Delay))
        }
        names::SHARDING_KEY => Some((2, MessageType::Fifo)),
        names::PRIORITY => Some((3, MessageType::Priority)),
        names::LITE_TOPIC => Some((4, MessageType::Lite)),
        _ => None,
    });
    ranked.min().map_or(MessageType::Normal, |(_, kind)| kind)
}

#[cfg(test)]
mod tests;
