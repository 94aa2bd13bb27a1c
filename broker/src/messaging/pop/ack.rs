//! ACK_MESSAGE (200051), BATCH_ACK_MESSAGE (200151) and CHANGE_MESSAGE_INVISIBLETIME (200053). They only update memory,
//! and return what they have changed. In the modes that replicate synchronously, the response waits for its checkpoint.

use protocol::bodies::batch_ack::BatchAcks;
use protocol::codes::ResponseCode;
use protocol::pop::{Handle, Source};
use protocol::requests::{AckMessage, ChangeInvisibleTime, ChangeInvisibleTimeReply};
use remoting::Reply;

use super::PopContext;
use crate::base::error::ResponseError;
use crate::messaging::pop_state::Unsaved;
use crate::messaging::pop_state::queue_state::InvalidHandle;
use crate::messaging::pop_state::subscription::Subscription;
use crate::messaging::reads::checks::{find_topic, illegal_queue};
use crate::messaging::response::HandlerResult;

/// Maximum number of messages in a batch acknowledgement.
const MAX_BATCH: usize = 65_536;

/// Acknowledges a message. Clients retry, so a duplicate succeeds until the receipt handle expires.
pub fn ack(context: &PopContext, r: &AckMessage<'_>, now_ms: i64) -> Result<Unsaved, ResponseError> {
    let (handle, unsaved) = find(context, r)?;
    match ack_offset(context, &unsaved.subscriptions[0], r.queue_id as u32, r.offset as u64, handle.popped_ms)
    {
        Ok(()) => Ok(unsaved),
        // The first acknowledgement may still be waiting for its checkpoint.
        Err(InvalidHandle::Done) if !handle.is_expired(now_ms) => Ok(unsaved),
        Err(_) => Err(not_in_flight(r)),
    }
}

/// Acknowledges a batch of messages. As in Java, invalid handles are silently skipped.
pub fn ack_batch(context: &PopContext, batch: &BatchAcks) -> Result<Unsaved, ResponseError> {
    let pop_state = context.pop.state(context)?;
    let mut remaining = MAX_BATCH;
    if batch.acks.is_empty() {
        return Err(ResponseError::new(ResponseCode::NO_MESSAGE, "the batch has no acknowledgements"));
    }

    let mut subscriptions = Vec::new();
    for ack in &batch.acks {
        let Some((source, offsets)) = Source::parse(&ack.source).zip(ack.offsets(remaining)) else {
            let remark =
                format!("a batch needs r of 0, 1 or 2, b in Base64, and at most {MAX_BATCH} messages");
            return Err(ResponseError::illegal_message(remark));
        };

        remaining -= offsets.len();
        let group = &ack.consumer_group;
        let Some(subscription) = pop_state.get(&source.topic(&ack.topic, group), group) else { continue };
        for offset in offsets {
            let _ = ack_offset(context, &subscription, ack.queue_id as u32, offset, ack.pop_time);
        }
        subscriptions.push(subscription);
    }
    Ok(Unsaved { state: pop_state, subscriptions })
}

/// Gantry's extensions of a change of invisible time.
#[derive(Default)]
pub struct Extensions {
    /// How many attempts the delivery counts as.
    pub failures: Option<i32>,
    /// The holder that has the message now.
    pub holder: Option<u32>,
}

/// Sets when a message becomes visible again.
pub fn change(
    context: &PopContext,
    r: &AckMessage<'_>,
    to: &ChangeInvisibleTime,
    extensions: Extensions,
    now_ms: i64,
) -> Result<(ChangeInvisibleTimeReply, Unsaved), ResponseError> {
    let (handle, unsaved) = find(context, r)?;
    let subscription = &unsaved.subscriptions[0];
    let mut state = subscription.lock();
    let slot = state.slots.get_mut(&(r.queue_id as u32)).ok_or_else(|| not_in_flight(r))?;
    let offset = r.offset as u64;

    if let Some(failures @ 2..) = extensions.failures {
        slot.queue_state.add_attempts(offset, handle.popped_ms, failures - 1);
    }
    if let Some(holder) = extensions.holder
        && slot.queue_state.transfer(offset, handle.popped_ms, holder)
    {
        context.pop.polling.wake(subscription.origin(), &subscription.group);
    }

    let changed = slot.queue_state.change(offset, handle.popped_ms, now_ms, to);
    let inflight = changed.map_err(|_| not_in_flight(r))?;
    slot.due_ms = slot.due_ms.min(inflight.until_ms);
    // No application has seen it, and in the retry topic it would lose its position.
    if let Some(holder) = extensions.holder.filter(|_| to.suspend) {
        slot.queue_state.reserve_for(holder, offset);
    }

    let invisible_time = inflight.until_ms - inflight.popped_ms;
    let reply = ChangeInvisibleTimeReply {
        pop_time: inflight.popped_ms,
        invisible_time,
        revive_qid: handle.revive_queue,
    };
    drop(state);
    Ok((reply, unsaved))
}

/// Builds the response to a change of invisible time. Java's client reads the fields before the code, so an error
/// response has them too.
pub fn change_response(changed: Result<ChangeInvisibleTimeReply, ResponseError>) -> HandlerResult {
    let mut reply = Reply::default();
    let fields = changed.map_err(|error| reply.set_error(error.code, error.remark)).unwrap_or_default();
    reply.set_ext(fields);
    HandlerResult::Ready(reply)
}

/// Returns the receipt handle, and the one subscription that the request is about to change.
fn find<'r>(context: &PopContext, r: &'r AckMessage<'_>) -> Result<(Handle<'r>, Unsaved), ResponseError> {
    let remark = || format!("extraInfo[{:.200}] is not a receipt handle", r.extra_info);
    let handle = Handle::parse(&r.extra_info).ok_or_else(|| ResponseError::illegal_message(remark()))?;

    let topic = find_topic(context, &handle.source.topic(&r.topic, &r.consumer_group))?;
    if !(0..topic.read_queue_nums).contains(&r.queue_id) {
        return Err(ResponseError::illegal_message(illegal_queue(&topic, r.queue_id)));
    }

    let state = context.pop.state(context)?;
    let subscription = state.get(&topic.topic_name, &r.consumer_group).ok_or_else(|| not_in_flight(r))?;
    Ok((handle, Unsaved { state, subscriptions: vec![subscription] }))
}

fn ack_offset(
    context: &PopContext,
    subscription: &Subscription,
    queue: u32,
    offset: u64,
    popped_ms: i64,
) -> Result<(), InvalidHandle> {
    let mut state = subscription.lock();
    let queue_state = &mut state.slots.get_mut(&queue).ok_or(InvalidHandle::Superseded)?.queue_state;
    let was_full = queue_state.in_flight() >= context.config.pop.in_flight_per_queue;
    let inflight = queue_state.ack(offset, popped_ms)?;

    let mut blocking = queue_state
        .invisible()
        .filter(|(_, other)| inflight.holder.is_none() || other.holder == inflight.holder);
    if was_full || (inflight.orderly && blocking.next().is_none()) {
        context.pop.polling.wake(subscription.origin(), &subscription.group);
    }
    Ok(())
}

fn not_in_flight(r: &AckMessage<'_>) -> ResponseError {
    let AckMessage { topic, queue_id, offset, .. } = r;
    let remark =
        format!("offset {offset} of queue {queue_id} of topic[{topic}] is not in flight under this handle");
    ResponseError::new(ResponseCode::NO_MESSAGE, remark)
}
