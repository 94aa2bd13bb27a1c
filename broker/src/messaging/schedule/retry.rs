//! Decides whether a message that a consumer failed to process is retried or dead-lettered, and builds its properties.
//! No I/O.

use protocol::message::Record;
use protocol::names::is_group_topic;
use protocol::properties::{self, names};

use super::pending;
use crate::messaging::reads::retry_owner;

/// The inputs of a retry decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failure {
    /// Number of earlier retries, from the message.
    pub reconsumed: i32,
    /// Maximum number of retries: the client's limit, or else the group's.
    pub max_retries: i32,
    /// The delay level that the client requests. 0 lets the broker choose; a negative one dead-letters the message.
    pub requested_level: i32,
}

/// How to handle a failed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryDecision {
    /// Redeliver after this delay level.
    Retry(u32),
    /// Move to the dead-letter topic.
    DeadLetter,
}

/// Decides as Java does for a message that a consumer sends back. Default retries start at level 3.
pub fn decide(failure: Failure) -> RetryDecision {
    if failure.requested_level < 0 || failure.reconsumed >= failure.max_retries {
        return RetryDecision::DeadLetter;
    }
    match failure.requested_level {
        0 => RetryDecision::Retry(failure.reconsumed.max(0) as u32 + 3),
        level => RetryDecision::Retry(level as u32),
    }
}

/// Returns the topic to which a message that `group` received was first sent.
pub fn original_topic<'r>(record: &Record<'r>, group: &str) -> &'r str {
    let received_from = retry_owner::popped_topic(record, group).unwrap_or(record.topic);
    // In any other topic, the property comes from the producer.
    let named =
        properties::get(record.properties, names::RETRY_TOPIC).filter(|_| is_group_topic(received_from));
    named.filter(|topic| !topic.is_empty()).unwrap_or(received_from)
}

/// Returns the properties of a group's retry, which include the original topic and message id.
pub fn retry_properties(record: &Record<'_>, group: &str) -> String {
    let get = |name| properties::get(record.properties, name);
    let topic = original_topic(record, group);
    let mut text = if get(names::RETRY_TOPIC) == Some(topic) {
        record.properties.to_owned()
    } else {
        properties::with(record.properties, names::RETRY_TOPIC, topic)
    };

    if get(names::ORIGIN_MESSAGE_ID).is_none_or(str::is_empty) {
        properties::push(&mut text, names::ORIGIN_MESSAGE_ID, &record.offset_msg_id());
    }
    text
}

/// Returns the properties of a dead letter, given those of a retry: removes delays and adds the original topic and
/// message id.
pub fn dead_letter_properties(retried: &str) -> String {
    let mut text = pending::without_delay(retried);
    for time in [names::TIMER_DELAY_SEC, names::TIMER_DELAY_MS, names::TIMER_DELIVER_MS] {
        text = properties::without(&text, time);
    }

    if let Some(topic) = properties::get(retried, names::RETRY_TOPIC) {
        text = properties::with(&text, names::DLQ_ORIGIN_TOPIC, topic);
    }
    // Prefer the unique key, which users see as the message id, over the offset id.
    let id = properties::get(retried, names::UNIQ_KEY).or(properties::get(retried, names::ORIGIN_MESSAGE_ID));
    if let Some(id) = id {
        text = properties::with(&text, names::DLQ_ORIGIN_MESSAGE_ID, id);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::message::{self, Decoded, NewRecord};

    #[test]
    fn retries_back_off_and_end_in_a_dead_letter() {
        let decide = |reconsumed, max_retries, requested_level| {
            decide(Failure { reconsumed, max_retries, requested_level })
        };
        assert_eq!(
            [decide(0, 16, 0), decide(15, 16, 0)],
            [RetryDecision::Retry(3), RetryDecision::Retry(18)]
        );
        assert_eq!([decide(16, 16, 0), decide(0, 0, 1)], [RetryDecision::DeadLetter; 2]);
        assert_eq!(
            [decide(2, 16, 1), decide(0, 16, -1)],
            [RetryDecision::Retry(1), RetryDecision::DeadLetter]
        );
    }

    #[test]
    fn original_topic_and_id_survive_all_retries() {
        let mut bytes = Vec::new();
        NewRecord { properties: "UNIQ_KEY\u{1}u", ..NewRecord::of("T", 0, b"x") }.encode(&mut bytes);
        let Decoded::Record(first) = message::decode(&bytes, bytes.len()) else { panic!() };
        let retried = retry_properties(&first, "G");
        let id = "0".repeat(32);
        assert_eq!(
            retried,
            format!("UNIQ_KEY\u{1}u\u{2}RETRY_TOPIC\u{1}T\u{2}ORIGIN_MESSAGE_ID\u{1}{id}\u{2}")
        );
        let second = Record { topic: "%RETRY%G", physical_offset: 7, properties: &retried, ..first };
        assert_eq!(retry_properties(&second, "G"), retried);
        let dead =
            dead_letter_properties(&(retried.clone() + "DELAY\u{1}3\u{2}REAL_TOPIC\u{1}%RETRY%G\u{2}"));
        assert_eq!(dead, retried + "DLQ_ORIGIN_TOPIC\u{1}T\u{2}DLQ_ORIGIN_MESSAGE_ID\u{1}u\u{2}");
    }
}
