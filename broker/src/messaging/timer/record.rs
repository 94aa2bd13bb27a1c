//! The properties of timer records: Java's, plus Gantry's `TIMER_MARK`. No I/O.

use std::net::SocketAddr;
use std::time::Duration;

use protocol::message::{NewRecord, Record};
use protocol::names::TIMER_TOPIC;
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::timer::RecallHandle;

use crate::log::writes::copy::copy_to;
use crate::messaging::schedule::pending::ORIGINAL;

/// Property bytes that a pending record reserves for what copies and deliveries add.
const RESERVED_PROPERTY_BYTES: usize = 100;

/// Returns the requested delivery time in ms since the Unix epoch, or `None` for immediate delivery.
///
/// # Errors
/// The timer properties are invalid. The error is the remark for the producer.
pub fn requested_time(properties: &str, now_ms: i64, max_delay: Duration) -> Result<Option<i64>, String> {
    // As in Java, a delivered timer message that is sent again is not delayed again.
    if properties::get(properties, names::TIMER_OUT_MS).is_some() {
        return Ok(None);
    }
    Ok(named_time(properties, now_ms, max_delay)?.filter(|due_ms| *due_ms > now_ms))
}

/// Returns the time that the timer properties name, which may have passed, or `None` if there are none.
///
/// # Errors
/// They are invalid. The error is the remark for the producer.
pub fn named_time(properties: &str, now_ms: i64, max_delay: Duration) -> Result<Option<i64>, String> {
    let get = |name| properties::get(properties, name);
    // In Java's order of precedence: property name, base time, unit.
    let forms = [
        (names::TIMER_DELAY_SEC, now_ms, 1_000),
        (names::TIMER_DELAY_MS, now_ms, 1),
        (names::TIMER_DELIVER_MS, 0, 1),
    ];
    let requested = forms.into_iter().find_map(|form| Some((form, get(form.0)?)));
    let Some(((name, from_ms, unit_ms), text)) = requested else { return Ok(None) };

    let number: i64 =
        text.parse().map_err(|_| format!("timer message illegal, {name} {text} is not a number"))?;
    let due_ms = number.saturating_mul(unit_ms).saturating_add(from_ms);
    let max_ms = max_delay.as_millis() as i64;
    if due_ms > now_ms + max_ms {
        return Err(format!(
            "timer message illegal, the delay time should not be bigger than the max delay {max_ms}ms \
             ({name} {text}, timerMaxDelaySec)"
        ));
    }
    Ok(Some(due_ms))
}

/// Returns the properties of a timer's pending record.
pub(super) fn pending_properties(record: &NewRecord<'_>, due_ms: i64) -> Result<String, String> {
    let given = properties::entries(record.properties).chain(properties::entries(record.more_properties));
    let stale = [names::DELAY, names::TIMER_DEL_UNIQKEY, names::TIMER_ROLL_TIMES];
    with_target(given.filter(|(name, _)| !stale.contains(name)), record.topic, record.queue_id, due_ms)
}

/// Returns the properties of a recall.
pub(super) fn recall(handle: &RecallHandle) -> Result<String, String> {
    let key = format!("{}+{}", handle.topic, handle.id);
    let own =
        [(names::TAGS, "_RECALL_TAG_"), (names::UNIQ_KEY, &*handle.id), (names::TIMER_DEL_UNIQKEY, &*key)];
    with_target(own.into_iter(), &handle.topic, 0, handle.due_ms)
}

fn with_target<'p>(
    given: impl Iterator<Item = (&'p str, &'p str)>,
    topic: &str,
    queue_id: i32,
    due_ms: i64,
) -> Result<String, String> {
    let queue_id = queue_id.to_string();
    let due_ms = due_ms.to_string();
    let internal = [
        (names::REAL_TOPIC, topic),
        (names::REAL_QUEUE_ID, &queue_id),
        (names::TIMER_OUT_MS, &due_ms),
        (names::TIMER_MARK, ORIGINAL),
    ];

    let mut text = String::with_capacity(256);
    for (name, value) in given.filter(|(name, _)| internal.iter().all(|(own, _)| own != name)) {
        properties::push(&mut text, name, value);
    }
    internal.iter().for_each(|(name, value)| properties::push(&mut text, name, value));

    let len = text.len();
    let max = MAX_PROPERTIES - RESERVED_PROPERTY_BYTES;
    if len > max { Err(format!("message properties length {len} is more than {max}")) } else { Ok(text) }
}

/// Returns the key that matches a recall to a timer with the same time: topic and unique key.
pub(super) fn identity(record: &Record<'_>) -> String {
    let get = |name| properties::get(record.properties, name);
    let topic = get(names::REAL_TOPIC).unwrap_or("");
    let recalled = get(names::TIMER_DEL_UNIQKEY).map(|key| recalled_id(topic, key));
    format!("{topic}+{}", recalled.or(get(names::UNIQ_KEY)).unwrap_or(""))
}

/// Returns the unique key in a value of `TIMER_DEL_UNIQKEY`. Java 5.3.2 and 5.3.3 put the topic and `+` before it.
pub(super) fn recalled_id<'k>(topic: &str, key: &'k str) -> &'k str {
    key.strip_prefix(topic).and_then(|rest| rest.strip_prefix('+')).unwrap_or(key)
}

/// Returns the properties of a delivery. `seen` is that of [`super::frontier::Frontier::pass`].
pub(super) fn delivered(source: &Record<'_>, seen: u64) -> String {
    marked(source, source.properties, seen)
}

/// Returns the properties of a copy.
pub(crate) fn copied(source: &Record<'_>, seen: u64) -> String {
    let rolls =
        properties::get(source.properties, names::TIMER_ROLL_TIMES).and_then(|n| n.parse::<i32>().ok());
    let rolls = rolls.unwrap_or(0).saturating_add(1).to_string();
    marked(source, &properties::with(source.properties, names::TIMER_ROLL_TIMES, &rolls), seen)
}

/// Returns a copy that references its source. `properties` come from [`copied`].
pub(crate) fn copy<'r>(source: &Record<'r>, properties: &'r str, store_host: SocketAddr) -> NewRecord<'r> {
    NewRecord {
        store_host,
        prepared_transaction_offset: source.physical_offset,
        properties,
        ..copy_to(source, TIMER_TOPIC, 0)
    }
}

fn marked(source: &Record<'_>, properties: &str, seen: u64) -> String {
    let text = properties::with(properties, names::TIMER_MARK, &format!("{},{seen}", source.queue_offset));
    // Only records from a Java master lack the space. Without a mark, a crash may duplicate the message.
    if text.len() <= MAX_PROPERTIES { text } else { source.properties.to_owned() }
}

/// Reads the mark of a delivery or a copy: the queue offset of its source, and `seen`.
pub(super) fn mark(record: &Record<'_>) -> Option<(u64, u64)> {
    let (source, seen) = properties::get(record.properties, names::TIMER_MARK)?.split_once(',')?;
    Some((source.parse().ok()?, seen.parse().ok()?))
}
