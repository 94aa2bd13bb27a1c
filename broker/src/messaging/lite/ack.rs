//! ACK_MESSAGE (200051) and CHANGE_MESSAGE_INVISIBLETIME (200053) for messages that were popped from a lite topic.

use protocol::codes::ResponseCode;
use protocol::pop::{Handle, ORDERLY};
use protocol::requests::{AckMessage, ChangeInvisibleTime, ChangeInvisibleTimeReply};

use super::{LiteContext, State, checks, offsets, with_state};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::messaging::pop_state::queue_state::{InvalidHandle, QueueState};
use crate::messaging::response::HandlerResult;

/// Acknowledges a message. Idempotent, because clients retry.
pub fn ack(context: &LiteContext, request: &AckMessage<'_>) -> Result<HandlerResult, ResponseError> {
    update(
        context,
        request,
        ResponseCode::MESSAGE_ILLEGAL,
        |queue_state, offset, popped_ms| match queue_state.ack(offset, popped_ms) {
            Ok(_) | Err(InvalidHandle::Done) => Ok(HandlerResult::success()),
            Err(error) => Err(error),
        },
    )
}

/// Sets when a message becomes visible again.
pub fn change(
    context: &LiteContext,
    request: &AckMessage<'_>,
    to: &ChangeInvisibleTime,
) -> Result<ChangeInvisibleTimeReply, ResponseError> {
    // A proxy stops renewing on NO_MESSAGE, as for any other topic.
    let invalid = if to.renew { ResponseCode::NO_MESSAGE } else { ResponseCode::MESSAGE_ILLEGAL };
    update(context, request, invalid, |queue_state, offset, popped_ms| {
        let inflight = queue_state.change(offset, popped_ms, now_ms(), to)?;
        let pop_time = inflight.popped_ms;
        let invisible_time = inflight.until_ms - inflight.popped_ms;
        Ok(ChangeInvisibleTimeReply { pop_time, invisible_time, revive_qid: ORDERLY })
    })
}

/// Validates the request, runs `work` and commits the offset. `work` gets the POP state, the message's slot offset and
/// the pop time of the receipt handle.
fn update<T>(
    context: &LiteContext,
    request: &AckMessage<'_>,
    invalid_handle: ResponseCode,
    work: impl FnOnce(&mut QueueState, u64, i64) -> Result<T, InvalidHandle>,
) -> Result<T, ResponseError> {
    let name = request.lite_topic.as_deref().unwrap_or_default();
    let client_offset = request.offset;
    let config = checks::bound_group(context, &request.consumer_group, &request.topic)?;
    if request.queue_id != 0 {
        let remark = format!("queueId[{}] is illegal, a lite topic has only queue 0", request.queue_id);
        return Err(ResponseError::invalid(remark));
    }

    let handle = Handle::parse(&request.extra_info)
        .ok_or_else(|| ResponseError::invalid("extraInfo is not a receipt handle"))?;
    let reject = |code, reason| {
        ResponseError::new(code, format!("offset {client_offset} of lite topic [{name}] {reason}"))
    };

    with_state(context, |State { directory, groups }| {
        let topic = directory.get(&context.store, &request.topic, name);
        let topic =
            topic.filter(|topic| (0..topic.client_offset(topic.slot.next())).contains(&client_offset));
        let topic = topic.ok_or_else(|| reject(ResponseCode::NO_MESSAGE, "does not exist"))?;

        let group = groups.get(&config);
        let mut idle = QueueState::new(offsets::position(context, &config.group_name, topic));
        let queue_state = group.queue_states.get_mut(name).unwrap_or(&mut idle);

        let visible_at =
            |queue_state: &QueueState| queue_state.invisible().map(|(_, inflight)| inflight.until_ms).max();
        let before = visible_at(queue_state);
        let response = work(queue_state, topic.base + client_offset as u64, handle.popped_ms);
        let response = response.map_err(|_| reject(invalid_handle, "is not in flight under this handle"))?;
        offsets::commit(context, &config.group_name, topic, queue_state.committed());

        let after = visible_at(queue_state);
        if after.is_none() {
            group.queue_states.remove(name);
        }
        if after < before {
            group.on_available(name);
        }
        Ok(response)
    })
}
