//! The format of pending records, as in Java: the target topic and queue of a scheduled message are stored as
//! properties. No I/O.

use protocol::message::Record;
use protocol::properties::{self, names};

use crate::base::settings::delay_levels::DelayLevels;

/// The `TIMER_MARK` of a record that is not derived from another.
pub(crate) const ORIGINAL: &str = "0";

/// The queue and properties of a pending record.
#[derive(Debug, PartialEq, Eq)]
pub struct PendingRecord {
    /// Queue of `SCHEDULE_TOPIC_XXXX`.
    pub queue_id: u32,
    /// The message's properties, plus its target and delay level.
    pub properties: String,
}

/// Builds the pending record for a delay level. `level` is 1 or more.
pub fn by_level(
    topic: &str,
    queue_id: u32,
    properties: &str,
    level: u32,
    levels: &DelayLevels,
) -> PendingRecord {
    let level = level.clamp(1, levels.last());
    let mut pending_record = without_delay(properties);
    properties::push(&mut pending_record, names::TIMER_MARK, ORIGINAL);
    properties::push(&mut pending_record, names::DELAY, &level.to_string());
    properties::push(&mut pending_record, names::REAL_TOPIC, topic);
    properties::push(&mut pending_record, names::REAL_QUEUE_ID, &queue_id.to_string());
    PendingRecord { queue_id: level - 1, properties: pending_record }
}

/// Returns the properties without those that scheduling uses.
pub fn without_delay(properties: &str) -> String {
    let internal = [names::DELAY, names::REAL_TOPIC, names::REAL_QUEUE_ID, names::TIMER_MARK];
    let mut remaining = String::with_capacity(properties.len() + 64);
    for (name, value) in properties::entries(properties).filter(|(name, _)| !internal.contains(name)) {
        properties::push(&mut remaining, name, value);
    }
    remaining
}

/// Returns whether a Gantry master wrote a pending record. Only then does the log show whether it was delivered.
pub(crate) fn is_from_gantry(record: &Record<'_>) -> bool {
    properties::get(record.properties, names::TIMER_MARK).is_some()
}

/// Returns the target topic and queue of a pending record, or `None` if it lacks them.
pub fn target<'r>(record: &Record<'r>) -> Option<(&'r str, u32)> {
    let topic = properties::get(record.properties, names::REAL_TOPIC).filter(|topic| !topic.is_empty())?;
    let queue_id = properties::get(record.properties, names::REAL_QUEUE_ID)?;
    Some((topic, queue_id.parse().ok()?))
}

/// Returns the delay level that a message requests, if any. As in Java, a level takes precedence over a delivery time.
///
/// # Errors
/// The level is not a number. The error is the remark for the producer.
pub fn requested_level(properties: &str) -> Result<Option<u32>, String> {
    let level = properties::get(properties, names::DELAY).unwrap_or("0");
    match level.trim().parse::<i32>() {
        Err(_) => Err(format!("delay level {level} is not a number (DELAY)")),
        Ok(level @ 1..) => Ok(Some(level as u32)),
        Ok(_) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_record_stores_target_and_level() {
        let forged = "DELAY\u{1}99\u{2}REAL_TOPIC\u{1}forged\u{2}k\u{1}v";
        let pending_record = by_level("Orders", 3, forged, 99, &DelayLevels::default());
        let properties =
            "k\u{1}v\u{2}TIMER_MARK\u{1}0\u{2}DELAY\u{1}18\u{2}REAL_TOPIC\u{1}Orders\u{2}REAL_QID\u{1}3\u{2}";
        assert_eq!(pending_record, PendingRecord { queue_id: 17, properties: properties.to_owned() });
        assert_eq!(without_delay(&pending_record.properties), "k\u{1}v\u{2}");
    }

    #[test]
    fn only_positive_levels_delay() {
        let requested =
            |properties| requested_level(properties).map_err(|e| e.split(' ').next().unwrap().to_owned());
        assert_eq!(requested("DELAY\u{1}3"), Ok(Some(3)));
        assert_eq!(requested("DELAY\u{1}3\u{2}TIMER_DELAY_SEC\u{1}9"), Ok(Some(3)));
        assert_eq!([requested("DELAY\u{1}0"), requested("DELAY\u{1}-1")], [Ok(None), Ok(None)]);
        assert_eq!(requested("DELAY\u{1}soon"), Err("delay".to_owned()));
        assert_eq!(requested("DELAY\u{1}0\u{2}TIMER_DELIVER_MS\u{1}9"), Ok(None));
    }
}
