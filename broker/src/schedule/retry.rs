//! Decides whether a message that a consumer failed to process is retried or dead-lettered, and builds its properties.
//! No I/O.

use protocol::message::Record;
use protocol::properties::{self, names};

use super::park;

/// The inputs of a retry decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Failure {
    /// Number of earlier retries, from the message.
    pub reconsumed: i32,
    /// Maximum number of retries: the client's limit, or else the group's.
    pub most: i32,
    /// The delay level that the client requests. 0 lets the broker choose; a negative one dead-letters the message.
    pub wanted: i32,
}

/// How to handle a failed message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Redeliver after this delay level.
    Again(u32),
    /// Move to the dead-letter topic.
    GiveUp,
}

/// Decides as Java does for a message that a consumer sends back. Default retries start at level 3.
pub fn decide(failure: Failure) -> Verdict {
    if failure.wanted < 0 || failure.reconsumed >= failure.most {
        return Verdict::GiveUp;
    }
    match failure.wanted {
        0 => Verdict::Again(failure.reconsumed.max(0) as u32 + 3),
        level => Verdict::Again(level as u32),
    }
}

/// Returns the properties of a retry, which include the original topic and message id.
pub fn tried_again(record: &Record<'_>) -> String {
    let mut text = record.properties.to_owned();
    let has = |name| properties::get(record.properties, name).is_some_and(|value| !value.is_empty());
    if !has(names::RETRY_TOPIC) {
        properties::push(&mut text, names::RETRY_TOPIC, record.topic);
    }
    if !has(names::ORIGIN_MESSAGE_ID) {
        properties::push(&mut text, names::ORIGIN_MESSAGE_ID, &record.offset_msg_id());
    }
    text
}

/// Returns the properties of a dead letter, given those of a retry: removes delays and adds the original topic and
/// message id.
pub fn given_up(tried: &str) -> String {
    let mut text = park::without_delay(tried);
    for time in [names::TIMER_DELAY_SEC, names::TIMER_DELAY_MS, names::TIMER_DELIVER_MS] {
        text = properties::without(&text, time);
    }
    if let Some(topic) = properties::get(tried, names::RETRY_TOPIC) {
        properties::push(&mut text, names::DLQ_ORIGIN_TOPIC, topic);
    }
    // Prefer the unique key, which users see as the message id, over the offset id.
    let id = properties::get(tried, names::UNIQ_KEY).or(properties::get(tried, names::ORIGIN_MESSAGE_ID));
    if let Some(id) = id {
        properties::push(&mut text, names::DLQ_ORIGIN_MESSAGE_ID, id);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    use protocol::message::{self, Decoded, NewRecord};

    #[test]
    fn a_message_comes_again_later_each_time_and_goes_to_the_dead_letters_in_the_end() {
        let decide = |reconsumed, most, wanted| decide(Failure { reconsumed, most, wanted });
        assert_eq!([decide(0, 16, 0), decide(15, 16, 0)], [Verdict::Again(3), Verdict::Again(18)]);
        assert_eq!([decide(16, 16, 0), decide(0, 0, 1)], [Verdict::GiveUp; 2]);
        assert_eq!([decide(2, 16, 1), decide(0, 16, -1)], [Verdict::Again(1), Verdict::GiveUp]);
    }

    #[test]
    fn the_first_topic_and_id_stay_known_through_all_tries() {
        let mut bytes = Vec::new();
        NewRecord { properties: "UNIQ_KEY\u{1}u", ..NewRecord::of("T", 0, b"x") }.encode(&mut bytes);
        let Decoded::Record(first) = message::decode(&bytes, bytes.len()) else { panic!() };
        let tried = tried_again(&first);
        let id = "0".repeat(32);
        assert_eq!(
            tried,
            format!("UNIQ_KEY\u{1}u\u{2}RETRY_TOPIC\u{1}T\u{2}ORIGIN_MESSAGE_ID\u{1}{id}\u{2}")
        );
        let second = Record { topic: "%RETRY%G", physical_offset: 7, properties: &tried, ..first };
        assert_eq!(tried_again(&second), tried);
        let dead = given_up(&(tried.clone() + "DELAY\u{1}3\u{2}REAL_TOPIC\u{1}%RETRY%G\u{2}"));
        assert_eq!(dead, tried + "DLQ_ORIGIN_TOPIC\u{1}T\u{2}DLQ_ORIGIN_MESSAGE_ID\u{1}u\u{2}");
    }
}
