//! Java's formats for half messages and for op records, which list the resolved ones. No I/O.

use std::borrow::Cow;
use std::time::Duration;

use protocol::properties::{self, MAX_PROPERTIES, names};

use crate::messaging::schedule::pending;
use crate::messaging::timer;

/// Property that numbers the checks of a half message. Only a Java broker stores it in the half message.
const CHECK_TIMES: &str = "TRANSACTION_CHECK_TIMES";
/// Maximum length of a client id that the proxy accepts.
const MAX_SENDER: usize = 255;
/// Tag of op records.
pub const OP_TAG: &str = "d";

/// Returns the properties of a half message, including its target topic and queue. A delay level must have been
/// converted to a timer.
pub fn properties(topic: &str, queue_id: u32, given: &str) -> String {
    let mut text = pending::without_delay(given);
    // A consumer may forward a committed message with all its properties.
    if given.contains(CHECK_TIMES) {
        text = without_check_count(&text);
    }

    if let Some(id) = properties::get(given, names::UNIQ_KEY) {
        properties::push(&mut text, names::TRANSACTION_ID, id);
    }
    properties::push(&mut text, names::REAL_TOPIC, topic);
    properties::push(&mut text, names::REAL_QUEUE_ID, &queue_id.to_string());
    text
}

/// Returns the time before which a committed message is not delivered, if its producer has named one. A delay counts from
/// the send.
pub fn delivery_time(half: &str, stored_ms: i64) -> Option<i64> {
    // The send has checked the maximum.
    timer::record::requested_time(half, stored_ms, Duration::from_secs(u32::MAX.into())).ok()?
}

/// Returns the properties of a half message without Java's check counter.
pub fn without_check_count(half: &str) -> String {
    properties::without(half, CHECK_TIMES)
}

/// Returns the properties with the number of checks, added to that of a Java master before a takeover. The number is
/// omitted if it does not fit.
pub fn with_checks(half: &str, checks: usize) -> Cow<'_, str> {
    if checks == 0 {
        return half.into();
    }
    let earlier = properties::get(half, CHECK_TIMES).and_then(|text| text.parse().ok()).unwrap_or(0);
    let counted = properties::with(half, CHECK_TIMES, &checks.saturating_add(earlier).to_string());
    if counted.len() <= MAX_PROPERTIES { counted.into() } else { half.into() }
}

/// Returns the properties that a checker or a consumer sees after `checks` checks.
pub fn for_clients(half: &str, checks: usize) -> Cow<'_, str> {
    let counted = with_checks(half, checks);
    if half.contains(names::TRANSACTION_SENDER) {
        properties::without(&counted, names::TRANSACTION_SENDER).into()
    } else {
        counted
    }
}

/// Returns the message id and the client id of a half message from a gRPC client. Its producer group must be its topic,
/// because a resolution by id is authorized against the group.
pub fn proxied_ids(half: &str) -> Option<(&str, &str)> {
    let get = |name| properties::get(half, name);
    let sender = get(names::TRANSACTION_SENDER).filter(|id| id.len() <= MAX_SENDER)?;
    (get(names::PRODUCER_GROUP)? == get(names::REAL_TOPIC)?).then_some((get(names::UNIQ_KEY)?, sender))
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
    fn check_count_continues_a_java_masters_but_not_a_producers() {
        let count = |half: &str| properties::get(&for_clients(half, 2), CHECK_TIMES).map(str::to_owned);
        let counted = "TRANSACTION_CHECK_TIMES\u{1}7\u{2}";
        assert_eq!(count(counted).unwrap(), "9");
        assert_eq!(count(&properties("T", 0, counted)).unwrap(), "2");
        assert_eq!(count(&format!("k\u{1}{}", "x".repeat(MAX_PROPERTIES - 3))), None);
    }

    #[test]
    fn op_records_use_the_java_format() {
        assert_eq!(encode_resolved(&[7, 12]), "7,12,");
        assert_eq!(decode_resolved(b"7,12,").collect::<Vec<_>>(), [7, 12]);
        assert_eq!(decode_resolved(b"3").collect::<Vec<_>>(), [3]);
        assert_eq!(decode_resolved(b"x,,4").collect::<Vec<_>>(), [4]);
    }
}
