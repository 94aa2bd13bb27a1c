//! RESEND_DEAD_LETTER (19030): copies a dead letter to the retry topic that its consumer group reads, so that no other
//! group gets it. Pulling and popping groups read different retry topics, and some consumers read none.

use std::time::Instant;

use client::message::read_records;
use client::resend::{copy_id, is_user_property, original_topic};
use protocol::bodies::assignment::MessageRequestMode::{self, Pop, Pull};
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::ConsumeType;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, NewRecord, Record, SYS_TRANSACTION};
use protocol::names::{MAX_RETRY_TOPIC, dlq_topic, retry_topic};
use protocol::pop::Source;
use protocol::properties::{self, names};
use protocol::requests::ResendDeadLetter;
use store::Batch;

use super::send_back::topic_of_group;
use super::send_message::{check_limits, check_properties};
use crate::broker::Broker;
use crate::connection::error::{ResponseError, append_error};
use crate::connection::response::HandlerResult;
use crate::connection::throttle;
use crate::pop::revive;
use crate::reads::by_offset;
use crate::tables::topics::{read_write_topic, retry_topic_config};
use crate::writes::append;
use crate::writes::copy::copy_to;

/// All copies share one queue, which keeps their order.
const QUEUE: u32 = 0;

/// Stores the copy with the same durability as a retry.
///
/// # Errors
/// `ILLEGAL_OPERATION`, with the remedy, if the group might not receive the copy.
pub fn resend(
    broker: &Broker,
    r: &ResendDeadLetter<'_>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let mut batch = Batch::default();
    let group = &*r.group;
    batch.set_role_generation(broker.store.role_generation());

    check_limits(broker).map_err(|error| match error.code {
        // A draining master never becomes writable again, so repeating the request would not help.
        ResponseCode::NO_PERMISSION => {
            rejected(group, &format!("{} is read-only; resend to all groups", broker.config.name))
        }
        _ => error,
    })?;

    let missing = || rejected(group, &format!("it has no such dead letter at {}; list them again", r.offset));
    let bytes =
        by_offset::message(broker, r.offset, may_block).map_err(|error| error.unless_pending(missing))?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Err(missing()) };
    // Access control has only checked the permissions for this group's dead letters.
    if record.topic != dlq_topic(group) {
        return Err(missing());
    }

    let letter = read_records(&bytes, "").messages.pop().filter(|letter| copy_id(letter) == r.new_id);
    let topic = letter.as_ref().and_then(original_topic).ok_or_else(missing)?;
    let (mode, target) = find_target(broker, group, topic).map_err(|why| rejected(group, &why))?;
    let properties = copy_properties(&record, r, topic, mode);
    check_properties(properties.len())?;
    if r.dry_run {
        return Ok(HandlerResult::success());
    }

    throttle::charge_copy(bytes.len())?;
    let target = &topic_of_group(broker, target)?.topic_name;
    let queue = broker.store.queue_or_create(target, QUEUE).ok_or_else(|| append_error(None))?;
    if mode == Pull && broker.offsets.get(group, target, QUEUE as i32).is_none() {
        // Without an offset, a consumer with `CONSUME_FROM_TIMESTAMP` can start at the end of its retry topic.
        broker.commit_offset(group, target, QUEUE as i32, queue.bounds().0 as i64)?;
    }

    let copy = NewRecord {
        sys_flag: record.sys_flag & !SYS_TRANSACTION,
        store_host: broker.address(),
        reconsume_times: 0,
        properties: &properties,
        ..copy_to(&record, target, QUEUE as i32)
    };
    append::push(&mut batch, queue, &copy);

    let appended = append::append(broker, &mut batch, received_at);
    if appended.stored == 0 {
        return Err(append_error(appended.failure.as_ref()));
    }

    // Suspended pops do not watch a retry topic that was created after them.
    broker.pop.polling.wake(topic, group);
    Ok(HandlerResult::success().defer_until(appended.ack_condition))
}

fn rejected(group: &str, why: &str) -> ResponseError {
    ResponseError::new(ResponseCode::ILLEGAL_OPERATION, format!("cannot resend only to group {group}: {why}"))
}

/// Returns how a group reads its retries of `topic` and from which topic, or why it reads none.
fn find_target(
    broker: &Broker,
    group: &str,
    topic: &str,
) -> Result<(MessageRequestMode, TopicConfig), String> {
    let config = broker.groups.get(group).ok_or("it does not exist; create it and start a consumer")?;
    if config.lite_parent().is_some() {
        return Err("it reads lite topics, which have no retry topic; resend to all groups".to_owned());
    }

    let mode = match broker.clients.consumer_connection(group) {
        Some(connected) => decide_connected(&connected, group, topic)?,
        None => decide_offline(History::of(broker, group, topic))?,
    };
    let new = match mode {
        Pull => retry_topic_config(group, config.retry_queue_nums.max(1)),
        Pop => read_write_topic(revive::retry_topic(&broker.pop_context(), topic, group), 1),
    };

    let is_readable = |topic: &TopicConfig| perm::is_readable(topic.perm) && topic.read_queue_nums > 0;
    // A pop reaches its retries only through the original topic.
    if mode == Pop && !broker.topics.get(topic).is_some_and(|topic| is_readable(&topic)) {
        return Err(format!("topic {topic} is not readable on {}; resend to all groups", broker.config.name));
    }

    let name = &new.topic_name;
    if name.len() > MAX_RETRY_TOPIC {
        return Err(format!("the name {name} has more than {MAX_RETRY_TOPIC} bytes; resend to all groups"));
    }
    if broker.topics.get(name).is_some_and(|topic| !is_readable(&topic) || !perm::is_writeable(topic.perm)) {
        return Err(format!(
            "topic {name} needs a queue with read and write permission; or resend to all groups"
        ));
    }

    Ok((mode, new))
}

/// Decides by the subscriptions of connected consumers. A remoting push consumer pulls `%RETRY%group` even in POP mode.
fn decide_connected(
    connected: &ConsumerConnection,
    group: &str,
    topic: &str,
) -> Result<MessageRequestMode, String> {
    let subscribes = |topic: &str| connected.subscription_table.contains_key(topic);
    match connected.consume_type {
        _ if !subscribes(topic) => {
            Err(format!("its consumers do not subscribe to topic {topic}; start one that does"))
        }
        ConsumeType::ConsumePop => Ok(Pop),
        _ if subscribes(&retry_topic(group)) => Ok(Pull),
        _ => Err("its consumers read no retry topic; resend to all groups".to_owned()),
    }
}

/// What the stored state shows about a group's way to consume a topic.
#[derive(Debug, Clone, Copy)]
struct History {
    /// Whether its latest reads were pops.
    is_popping: bool,
    /// Whether any POP state remains.
    has_popped: bool,
    has_pulled_retries: bool,
}

impl History {
    fn of(broker: &Broker, group: &str, topic: &str) -> History {
        let has_state =
            |source: Source| !broker.pop.positions(broker, &source.topic(topic, group), group).is_empty();
        History {
            is_popping: broker.pop.is_popping(broker, topic, group),
            has_popped: has_state(Source::Topic) || Source::RETRIES.into_iter().any(has_state),
            has_pulled_retries: !broker.offsets.of(group, &retry_topic(group)).is_empty(),
        }
    }
}

/// Decides for a group without connected consumers. If its next consumers are of the other kind, the copy moves to their
/// retry topic; see [`crate::consumption::retries`].
fn decide_offline(history: History) -> Result<MessageRequestMode, &'static str> {
    match history {
        History { is_popping: true, .. } | History { has_popped: true, has_pulled_retries: false, .. } => {
            Ok(Pop)
        }
        History { has_pulled_retries: true, .. } => Ok(Pull),
        _ => Err("it is offline, and its offsets do not show that it reads retries; start a consumer first"),
    }
}

fn copy_properties(
    letter: &Record<'_>,
    r: &ResendDeadLetter<'_>,
    topic: &str,
    mode: MessageRequestMode,
) -> String {
    let kept = properties::entries(letter.properties)
        .filter(|(name, _)| is_user_property(name) || [names::TAGS, names::KEYS].contains(name));
    let origin = match mode {
        Pull => (names::RETRY_TOPIC, topic),
        Pop => (names::ORIGIN_GROUP, &*r.group),
    };

    let mut text = String::new();
    for (name, value) in kept.chain([(names::UNIQ_KEY, &*r.new_id), origin]) {
        properties::push(&mut text, name, value);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connected_group_must_subscribe_to_the_topic_and_read_retries() {
        let cases: [(_, &[&str], _); 5] = [
            (ConsumeType::ConsumePop, &["T"], Some(Pop)),
            (ConsumeType::ConsumePop, &["U"], None),
            (ConsumeType::ConsumePassively, &["T", "%RETRY%G"], Some(Pull)),
            (ConsumeType::ConsumePassively, &["U", "%RETRY%G"], None),
            (ConsumeType::ConsumeActively, &["T"], None),
        ];
        for (consume_type, topics, expected) in cases {
            let subscription_table =
                topics.iter().map(|topic| ((*topic).to_owned(), Default::default())).collect();
            let connected = ConsumerConnection { consume_type, subscription_table, ..Default::default() };
            assert_eq!(decide_connected(&connected, "G", "T").ok(), expected, "{connected:?}");
        }
    }

    #[test]
    fn offline_group_is_rejected_unless_it_has_read_retries_of_either_kind() {
        for (is_popping, has_popped, has_pulled_retries, expected) in [
            (true, true, false, Some(Pop)),
            (true, true, true, Some(Pop)),
            (false, true, false, Some(Pop)),
            (false, false, true, Some(Pull)),
            (false, true, true, Some(Pull)),
            (false, false, false, None),
        ] {
            let history = History { is_popping, has_popped, has_pulled_retries };
            assert_eq!(decide_offline(history).ok(), expected, "{history:?}");
        }
    }
}
