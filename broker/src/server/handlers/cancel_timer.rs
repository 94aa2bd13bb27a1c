//! Handles a send with the property `TIMER_DEL_UNIQKEY`, which is how producers cancelled timers before RECALL_MESSAGE
//! existed. The message itself is not stored: the broker finds the timer that it names, and stores a recall. See "Delay
//! levels and timers" in docs/internals/protocol.md.

use std::sync::Arc;

use protocol::codes::ResponseCode;
use protocol::frame::FrameView;
use protocol::message::SYS_TRANSACTION;
use protocol::names::RETRY_PREFIX;
use protocol::properties::{self, names};
use protocol::requests::SendMessage;
use protocol::timer::RecallHandle;

use super::send_checks::cancellation_error;
use super::send_message::{OwnedReply, PendingSend};
use crate::base::caller::Caller;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::log::writes::checks::check_master;
use crate::messaging::reads::checks::find_topic;
use crate::messaging::response::HandlerResult;
use crate::messaging::schedule::pending;
use crate::messaging::timer::cancellation::Cancellation;
use crate::messaging::timer::{Recall, record};
use crate::server::broker::Broker;

/// Returns whether a send is one for [`cancel`]. Batches and sends to retry topics are not: the timers of a retry topic
/// are the broker's own, and may belong to another consumer group.
#[cold]
pub fn is_requested(frame: &FrameView<'_>) -> bool {
    SendMessage::decode(frame.code(), &frame.header.ext).is_ok_and(|send| {
        !send.batch
            && !send.topic.starts_with(RETRY_PREFIX)
            && properties::reserved(&send.properties).cancels_timer
    })
}

/// Recalls the timer and acknowledges that like a send. A read-only broker or topic accepts it, because no other broker
/// has the timer.
///
/// # Errors
/// The message is invalid or late, or this broker group does not have the timer.
pub fn cancel(broker: &Arc<Broker>, frame: &FrameView<'_>) -> Result<HandlerResult, ResponseError> {
    check_master(broker)?;
    let request = SendMessage::decode(frame.code(), &frame.header.ext)?;
    find_topic(broker, &request.topic)?;

    let cancellation = read(broker, &request)?;
    let Recall { stored, ack_condition } = blocking(|| recall_all(broker, &cancellation))?;

    let uniq_key = properties::get(&request.properties, names::UNIQ_KEY).unwrap_or("");
    let send = PendingSend::single(Caller::of(frame), request.queue_id.max(0) as u32, uniq_key);
    let reply = OwnedReply { broker: broker.clone(), address: broker.address(), send, stored: vec![stored] };
    Ok(HandlerResult::fields(reply).defer_until(ack_condition))
}

fn read<'r>(broker: &Broker, request: &'r SendMessage<'_>) -> Result<Cancellation<'r>, ResponseError> {
    let text = &*request.properties;
    if properties::reserved(text).transaction || request.sys_flag & SYS_TRANSACTION != 0 {
        return Err(cancellation_error("in a transaction"));
    }
    if pending::requested_level(text).map_err(ResponseError::illegal_message)?.is_some() {
        return Err(cancellation_error("with a delay level"));
    }

    let key = properties::get(text, names::TIMER_DEL_UNIQKEY).unwrap_or("");
    if key.is_empty() {
        return Err(illegal("is empty: set it to the message id of the timer"));
    }

    let now_ms = now_ms();
    let due_ms = record::named_time(text, now_ms, broker.config.timers.max_delay);
    match due_ms.map_err(ResponseError::illegal_message)? {
        None => Err(illegal("needs the delivery time of the timer: set TIMER_DELIVER_MS")),
        Some(due_ms) if due_ms <= now_ms => Err(too_late(due_ms)),
        Some(due_ms) => Ok(Cancellation { topic: &request.topic, key, due_ms }),
    }
}

/// Returns the last recall, whose acknowledgement covers the others. There are several if a producer has repeated the
/// send of a timer with a relative delay.
fn recall_all(broker: &Broker, cancellation: &Cancellation<'_>) -> Result<Recall, ResponseError> {
    let times = cancellation.find_timers(&broker.store)?.ok_or_else(|| too_common(cancellation))?;

    let mut last = None;
    for due_ms in times {
        let handle = RecallHandle {
            topic: cancellation.topic.to_owned(),
            broker_name: broker.config.name.clone(),
            due_ms,
            id: cancellation.id().to_owned(),
        };
        let recall = broker.timers.recall(broker, &handle, now_ms());
        last = Some(
            recall
                .map_err(|e| if e.code == ResponseCode::ILLEGAL_OPERATION { too_late(due_ms) } else { e })?,
        );
    }

    last.ok_or_else(|| not_found(broker, cancellation))
}

/// Apache's broker acknowledges such a message, and the timer is delivered. With this code, a producer that has not
/// chosen a queue tries the next broker group.
fn not_found(broker: &Broker, cancellation: &Cancellation<'_>) -> ResponseError {
    let Cancellation { topic, key, due_ms } = cancellation;
    ResponseError::failed(format!(
        "no timer was cancelled: {} has no timer {key:.200} of topic {topic} in the second of {due_ms}; send \
         TIMER_DEL_UNIQKEY with the timer's delivery time to the queue in the timer's send result",
        broker.config.name
    ))
}

fn too_common(cancellation: &Cancellation<'_>) -> ResponseError {
    illegal(&format!(
        "{:.200} is the key of too many timers and recalls, so none was cancelled: give each timer its own message id",
        cancellation.key
    ))
}

fn too_late(due_ms: i64) -> ResponseError {
    illegal(&format!("came too late: the delivery time {due_ms} has passed"))
}

fn illegal(reason: &str) -> ResponseError {
    ResponseError::illegal_message(format!("timer message illegal, TIMER_DEL_UNIQKEY {reason}"))
}
