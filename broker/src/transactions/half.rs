//! Java's formats for half messages and for op records, which list the resolved ones. No I/O.

use protocol::properties::{self, names};

use crate::schedule::pending;

/// Property in which a Java broker counts the checks of a half message.
const CHECK_TIMES: &str = "TRANSACTION_CHECK_TIMES";
/// Tag of op records.
pub const OP_TAG: &str = "d";

/// Returns the properties of a half message, including its target topic and queue. As in Java, a delay level is
/// ignored.
pub fn properties(topic: &str, queue_id: u32, given: &str) -> String {
    let mut text = pending::without_delay(given);
    if let Some(id) = properties::get(given, names::UNIQ_KEY) {
        properties::push(&mut text, names::TRANSACTION_ID, id);
    }
    properties::push(&mut text, names::REAL_TOPIC, topic);
    properties::push(&mut text, names::REAL_QUEUE_ID, &queue_id.to_string());
    text
}

/// Returns the properties of a half message without Java's check counter.
pub fn without_check_count(half: &str) -> String {
    properties::without(half, CHECK_TIMES)
}

/// Returns the delay before the first check that the producer requests, in ms, or `default_ms`.
pub fn check_delay_ms(properties: &str, default_ms: i64) -> i64 {
    let requested =
        properties::get(properties, names::CHECK_IMMUNITY_TIME).and_then(|text| text.parse::<i64>().ok());
    requested.filter(|seconds| *seconds >= 0).map_or(default_ms, |seconds| seconds.saturating_mul(1000))
}

/// Encodes the queue offsets of resolved half messages as the body of an op record.
pub fn encode_resolved(offsets: &[u64]) -> String {
    offsets.iter().map(|offset| format!("{offset},")).collect()
}

/// Decodes the queue offsets in the body of an op record.
pub fn decode_resolved(body: &[u8]) -> impl Iterator<Item = u64> {
    body.split(|byte| *byte == b',').filter_map(|text| std::str::from_utf8(text).ok()?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_message_stores_target_and_check_delay() {
        let given =
            "TRAN_MSG\u{1}true\u{2}DELAY\u{1}3\u{2}UNIQ_KEY\u{1}u\u{2}CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}60";
        let retained = "TRAN_MSG\u{1}true\u{2}UNIQ_KEY\u{1}u\u{2}CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}60\u{2}";
        let half = properties("T", 3, given);
        assert_eq!(
            half,
            format!("{retained}__transactionId__\u{1}u\u{2}REAL_TOPIC\u{1}T\u{2}REAL_QID\u{1}3\u{2}")
        );
        assert_eq!(without_check_count(&format!("{half}TRANSACTION_CHECK_TIMES\u{1}15\u{2}")), half);
        assert_eq!([check_delay_ms(given, 6000), check_delay_ms("", 6000)], [60_000, 6000]);
        assert_eq!(check_delay_ms("CHECK_IMMUNITY_TIME_IN_SECONDS\u{1}-1", 6000), 6000);
    }

    #[test]
    fn op_records_use_the_java_format() {
        assert_eq!(encode_resolved(&[7, 12]), "7,12,");
        assert_eq!(decode_resolved(b"7,12,").collect::<Vec<_>>(), [7, 12]);
        assert_eq!(decode_resolved(b"3").collect::<Vec<_>>(), [3]);
        assert_eq!(decode_resolved(b"x,,4").collect::<Vec<_>>(), [4]);
    }
}
