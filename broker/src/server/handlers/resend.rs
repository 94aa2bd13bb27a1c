//! RESEND_DEAD_LETTER (19030) and RESEND_MESSAGE (19115): copies a message to the retry topic that one consumer group
//! reads, so that no other group gets it. Pulling and popping groups read different retry topics, and some read none.

use std::time::Instant;

use client::message::read_records;
use client::resend::{copy_id, is_in_internal_topic, is_user_property, original_topic};
use protocol::bodies::assignment::MessageRequestMode::{self, Pop, Pull};
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::ConsumeType;
use protocol::bodies::message_state::{FilterMatch, Undeliverable};
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::json::JsonBody;
use protocol::message::{self, Decoded, NewRecord, Record, SYS_TRANSACTION};
use protocol::names::{MAX_RETRY_TOPIC, dlq_topic, retry_topic};
use protocol::pop::Source;
use protocol::properties::{self, names};
use protocol::requests::ResendDeadLetter;
use remoting::Reply;
use store::{Batch, Purpose};

use super::admin::message_state::match_filters;
use super::retry_topics::topic_of_group;
use super::send_checks::check_properties;
use crate::base::error::{ResponseError, append_error};
use crate::base::quotas;
use crate::catalog::tables::topics::{read_write_topic, retry_topic_config};
use crate::log::writes::append;
use crate::log::writes::checks::check_limits;
use crate::log::writes::copy::copy_to;
use crate::messaging::pop::revive;
use crate::messaging::reads::by_offset;
use crate::messaging::response::HandlerResult;
use crate::messaging::subscriptions::start_time;
use crate::server::broker::Broker;

/// All copies share one queue, which keeps their order.
const QUEUE: u32 = 0;

/// What the request's offset points to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    DeadLetter,
    Message,
}

/// Stores the copy with the same durability as a retry. If the group might not receive it, responds with
/// `ILLEGAL_OPERATION` and an [`Undeliverable`].
pub fn resend(
    broker: &Broker,
    r: &ResendDeadLetter<'_>,
    kind: Kind,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let mut batch = Batch::new(Purpose::Retry);
    let group = &*r.group;
    let reject = |why| Ok(rejection(group, &why));
    batch.set_role_generation(broker.store.role_generation());
    match check_limits(broker) {
        // A draining master never becomes writable again, so repeating the request would not help.
        Err(error) if error.code == ResponseCode::NO_PERMISSION => {
            return reject(Undeliverable::ReadOnly { broker: broker.config.name.clone() });
        }
        limits => limits?,
    }

    let bytes = match by_offset::message(broker, r.offset, may_block) {
        Err(error) if error.pending.is_some() => return Err(error),
        read => read.unwrap_or_default(),
    };
    let Some((record, topic)) = &decode_source(&bytes, r, kind) else {
        return reject(match kind {
            Kind::DeadLetter => Undeliverable::NoDeadLetter { offset: r.offset },
            Kind::Message => Undeliverable::NoMessage { offset: r.offset },
        });
    };

    let (mode, target) = match find_target(broker, group, topic) {
        Ok(found) => found,
        Err(why) => return reject(why),
    };
    if kind == Kind::Message && start_time::find(broker, group, topic).is_none() {
        return reject(Undeliverable::NotSubscribed { topic: topic.clone() });
    }
    if mode == Pop && is_filtered_out(broker, group, topic, record) {
        return reject(Undeliverable::Filtered);
    }

    let mut properties = copy_properties(record, r, topic, mode);
    if kind == Kind::Message {
        properties::push(&mut properties, names::RESENT_AT, &broker.store.now_ms().to_string());
    }
    check_properties(properties.len())?;
    if r.dry_run {
        return Ok(HandlerResult::success());
    }

    quotas::charge_copy(bytes.len())?;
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
        ..copy_to(record, target, QUEUE as i32)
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

fn rejection(group: &str, why: &Undeliverable) -> HandlerResult {
    let mut reply = Reply::with_body(why.encode());
    reply.code = ResponseCode::ILLEGAL_OPERATION;
    reply.remark = Some(format!("cannot resend only to group {group}: {why}"));
    HandlerResult::Ready(reply)
}

/// Returns a record and the topic that it was sent to, if it is the one that the request means.
fn decode_source<'b>(bytes: &'b [u8], r: &ResendDeadLetter<'_>, kind: Kind) -> Option<(Record<'b>, String)> {
    let Decoded::Record(record) = message::decode(bytes, bytes.len()) else { return None };
    let stored = read_records(bytes, "").messages.pop()?;
    let is_meant = match kind {
        // Access control has only checked the permissions for this group's dead letters.
        Kind::DeadLetter => record.topic == dlq_topic(&r.group) && copy_id(&stored) == r.new_id,
        Kind::Message => !is_in_internal_topic(&stored) && stored.id == r.new_id,
    };
    Some((record, original_topic(&stored).filter(|_| is_meant)?.to_owned()))
}

/// Pops apply their filter to retries, and would drop the copy.
fn is_filtered_out(broker: &Broker, group: &str, topic: &str, record: &Record<'_>) -> bool {
    let history =
        broker.offsets.subscriptions.get(group, topic).and_then(|it| it.history).unwrap_or_default();
    matches!(match_filters(broker, history.current_filters(), record), FilterMatch::None | FilterMatch::Some)
}

/// Returns how a group reads its retries of `topic` and from which topic, or why it reads none.
fn find_target(
    broker: &Broker,
    group: &str,
    topic: &str,
) -> Result<(MessageRequestMode, TopicConfig), Undeliverable> {
    let config = broker.groups.get(group).ok_or(Undeliverable::NoGroup)?;
    if config.lite_parent().is_some() {
        return Err(Undeliverable::LiteGroup);
    }

    let mode = match broker.clients.consumer_connection(group) {
        Some(connected) => decide_connected(&connected, group, topic)?,
        None => decide_offline(History::of(broker, group, topic))?,
    };
    let new = match mode {
        Pull => retry_topic_config(group, config.retry_queue_nums.max(1)),
        Pop => read_write_topic(revive::retry_topic(&broker.pop_context, topic, group), 1),
    };

    let is_readable = |topic: &TopicConfig| perm::is_readable(topic.perm) && topic.read_queue_nums > 0;
    // A pop reaches its retries only through the original topic.
    if mode == Pop && !broker.topics.get(topic).is_some_and(|topic| is_readable(&topic)) {
        return Err(Undeliverable::TopicNotReadable {
            topic: topic.to_owned(),
            broker: broker.config.name.clone(),
        });
    }

    let name = &new.topic_name;
    if name.len() > MAX_RETRY_TOPIC {
        return Err(Undeliverable::NameTooLong { topic: name.clone() });
    }
    if broker.topics.get(name).is_some_and(|topic| !is_readable(&topic) || !perm::is_writeable(topic.perm)) {
        return Err(Undeliverable::RetryTopicClosed { topic: name.clone() });
    }

    Ok((mode, new))
}

/// Decides by the subscriptions of connected consumers. A remoting push consumer pulls `%RETRY%group` even in POP mode.
fn decide_connected(
    connected: &ConsumerConnection,
    group: &str,
    topic: &str,
) -> Result<MessageRequestMode, Undeliverable> {
    let subscribes = |topic: &str| connected.subscription_table.contains_key(topic);
    match connected.consume_type {
        _ if !subscribes(topic) => Err(Undeliverable::NotSubscribed { topic: topic.to_owned() }),
        ConsumeType::ConsumePop => Ok(Pop),
        _ if subscribes(&retry_topic(group)) => Ok(Pull),
        _ => Err(Undeliverable::NoRetryTopic),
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
/// retry topic; see [`crate::messaging::consumption::retries`].
fn decide_offline(history: History) -> Result<MessageRequestMode, Undeliverable> {
    match history {
        History { is_popping: true, .. } | History { has_popped: true, has_pulled_retries: false, .. } => {
            Ok(Pop)
        }
        History { has_pulled_retries: true, .. } => Ok(Pull),
        _ => Err(Undeliverable::Offline),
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
