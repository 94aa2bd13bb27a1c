//! ACK_MESSAGE (200051) and CHANGE_MESSAGE_INVISIBLETIME (200053) for messages that were popped from a lite topic.

use protocol::codes::ResponseCode;
use protocol::pop::{Handle, ORDERLY};
use protocol::requests::{AckMessage, ChangeInvisibleTime, ChangeInvisibleTimeReply};

use super::{State, checks, offsets, with_state};
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::owed::Answer;
use crate::pop::share::{Share, Void};
use crate::refusal::Refusal;

/// Acknowledges a message. To do so twice succeeds, because clients repeat it.
pub fn ack(broker: &Broker, request: &AckMessage<'_>) -> Result<Answer, Refusal> {
    update(broker, request, |share, offset, popped_ms| match share.ack(offset, popped_ms) {
        Ok(_) | Err(Void::Done) => Ok(Answer::done()),
        Err(void) => Err(void),
    })
}

/// Sets when a message becomes visible again.
pub fn change(
    broker: &Broker,
    request: &AckMessage<'_>,
    to: &ChangeInvisibleTime,
) -> Result<ChangeInvisibleTimeReply, Refusal> {
    update(broker, request, |share, offset, popped_ms| {
        let lease = share.change(offset, popped_ms, now_ms(), to.invisible_time, to.suspend)?;
        let (pop_time, invisible_time) = (lease.popped_ms, lease.until_ms - lease.popped_ms);
        Ok(ChangeInvisibleTimeReply { pop_time, invisible_time, revive_qid: ORDERLY })
    })
}

/// Validates the request, runs `work` and commits the offset. `work` gets the POP state, the message's slot offset and
/// the pop time of the receipt handle.
fn update<T>(
    broker: &Broker,
    request: &AckMessage<'_>,
    work: impl FnOnce(&mut Share, u64, i64) -> Result<T, Void>,
) -> Result<T, Refusal> {
    let (name, shown) = (request.lite_topic.as_deref().unwrap_or_default(), request.offset);
    let config = checks::bound_group(broker, &request.consumer_group, &request.topic)?;
    if request.queue_id != 0 {
        return Err(checks::invalid(format!(
            "queueId[{}] is illegal, a lite topic has only queue 0",
            request.queue_id
        )));
    }
    let handle = Handle::parse(&request.extra_info)
        .ok_or_else(|| checks::invalid("extraInfo is not a receipt handle"))?;
    let refuse = |code, why| Refusal::new(code, format!("offset {shown} of lite topic [{name}] {why}"));
    with_state(broker, |State { directory, groups }| {
        let topic = directory.get(&broker.store, &request.topic, name);
        let topic = topic.filter(|topic| (0..topic.shown(topic.slot.next())).contains(&shown));
        let topic = topic.ok_or_else(|| refuse(ResponseCode::NO_MESSAGE, "does not exist"))?;
        let group = groups.get(&config);
        let mut idle = Share::new(offsets::position(broker, &config.group_name, topic));
        let share = group.shares.get_mut(name).unwrap_or(&mut idle);
        let visible_at = |share: &Share| share.leases().map(|(_, lease)| lease.until_ms).max();
        let before = visible_at(share);
        let answer = work(share, topic.base + shown as u64, handle.popped_ms);
        let answer = answer
            .map_err(|_| refuse(ResponseCode::MESSAGE_ILLEGAL, "is not in flight under this handle"))?;
        offsets::commit(broker, &config.group_name, topic, share.committed());
        let after = visible_at(share);
        if after.is_none() {
            group.shares.remove(name);
        }
        if after < before {
            group.on_available(name);
        }
        Ok(answer)
    })
}
