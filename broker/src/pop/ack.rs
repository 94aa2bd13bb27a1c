//! ACK_MESSAGE (200051), BATCH_ACK_MESSAGE (200151) and CHANGE_MESSAGE_INVISIBLETIME (200053). They only update memory;
//! the next checkpoint persists the change.

use std::sync::Arc;

use protocol::bodies::batch_ack::BatchAcks;
use protocol::codes::ResponseCode;
use protocol::pop::{Handle, Source};
use protocol::requests::{AckMessage, ChangeInvisibleTime, ChangeInvisibleTimeReply};
use remoting::Reply;

use super::share::Void;
use super::subscription::Subscription;
use super::take::{find_topic, illegal_queue};
use crate::broker::Broker;
use crate::owed::Answer;
use crate::refusal::Refusal;

/// Maximum number of messages in a batch acknowledgement.
const MAX_BATCH: usize = 65_536;

/// Acknowledges a message. Clients repeat that, so it succeeds again while the handle's time runs.
pub fn ack(broker: &Broker, r: &AckMessage<'_>, now_ms: i64) -> Result<(), Refusal> {
    let (handle, subscription) = find(broker, r)?;
    match settle(broker, &subscription, r.queue_id as u32, r.offset as u64, handle.popped_ms) {
        Ok(()) => Ok(()),
        Err(Void::Done) if !handle.is_expired(now_ms) => Ok(()),
        Err(_) => Err(void(r)),
    }
}

/// Acknowledges many. As in Java, handles that are no longer valid are skipped silently.
pub fn ack_batch(broker: &Broker, batch: &BatchAcks) -> Result<(), Refusal> {
    let (shares, mut room) = (broker.pop.shares(broker)?, MAX_BATCH);
    if batch.acks.is_empty() {
        return Err(Refusal::new(ResponseCode::NO_MESSAGE, "the batch has no acknowledgements"));
    }
    for ack in &batch.acks {
        let Some((source, offsets)) = Source::parse(&ack.source).zip(ack.offsets(room)) else {
            let remark =
                format!("a batch needs r of 0, 1 or 2, b in Base64, and at most {MAX_BATCH} messages");
            return Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
        };
        room -= offsets.len();
        let group = &ack.consumer_group;
        let Some(subscription) = shares.get(&source.topic(&ack.topic, group), group) else { continue };
        for offset in offsets {
            let _ = settle(broker, &subscription, ack.queue_id as u32, offset, ack.pop_time);
        }
    }
    Ok(())
}

/// Sets when a message becomes visible again.
pub fn change(
    broker: &Broker,
    r: &AckMessage<'_>,
    to: &ChangeInvisibleTime,
    now_ms: i64,
) -> Result<ChangeInvisibleTimeReply, Refusal> {
    let (handle, subscription) = find(broker, r)?;
    let mut state = subscription.lock();
    let slot = state.slots.get_mut(&(r.queue_id as u32)).ok_or_else(|| void(r))?;
    let changed = slot.share.change(r.offset as u64, handle.popped_ms, now_ms, to.invisible_time, to.suspend);
    let lease = changed.map_err(|_| void(r))?;
    slot.due_ms = slot.due_ms.min(lease.until_ms);
    let invisible_time = lease.until_ms - lease.popped_ms;
    Ok(ChangeInvisibleTimeReply {
        pop_time: lease.popped_ms,
        invisible_time,
        revive_qid: handle.revive_queue,
    })
}

/// Builds the response to a change of invisible time. Java's client reads the fields before the code, so an error
/// response has them too.
pub fn answer_change(changed: Result<ChangeInvisibleTimeReply, Refusal>) -> Answer {
    let mut reply = Reply::default();
    let fields = changed.map_err(|refusal| reply.refuse(refusal.code, refusal.remark)).unwrap_or_default();
    reply.set_ext(fields);
    Answer::Now(reply)
}

fn find<'r>(broker: &Broker, r: &'r AckMessage<'_>) -> Result<(Handle<'r>, Arc<Subscription>), Refusal> {
    let illegal = |remark: String| Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark);
    let handle = Handle::parse(&r.extra_info);
    let handle =
        handle.ok_or_else(|| illegal(format!("extraInfo[{:.200}] is not a receipt handle", r.extra_info)))?;
    let topic = find_topic(broker, &handle.source.topic(&r.topic, &r.consumer_group))?;
    if !(0..topic.read_queue_nums).contains(&r.queue_id) {
        return Err(illegal(illegal_queue(&topic, r.queue_id)));
    }
    let subscription = broker.pop.shares(broker)?.get(&topic.topic_name, &r.consumer_group);
    Ok((handle, subscription.ok_or_else(|| void(r))?))
}

fn settle(
    broker: &Broker,
    subscription: &Subscription,
    queue: u32,
    offset: u64,
    popped_ms: i64,
) -> Result<(), Void> {
    let mut state = subscription.lock();
    let share = &mut state.slots.get_mut(&queue).ok_or(Void::Superseded)?.share;
    let was_full = share.in_flight() >= broker.config.pop.in_flight_per_queue;
    let lease = share.ack(offset, popped_ms)?;
    if was_full || (lease.orderly && share.leases().next().is_none()) {
        broker.pop.polling.wake(subscription.origin(), &subscription.group);
    }
    Ok(())
}

fn void(r: &AckMessage<'_>) -> Refusal {
    let AckMessage { topic, queue_id, offset, .. } = r;
    let remark =
        format!("offset {offset} of queue {queue_id} of topic[{topic}] is not in flight under this handle");
    Refusal::new(ResponseCode::NO_MESSAGE, remark)
}
