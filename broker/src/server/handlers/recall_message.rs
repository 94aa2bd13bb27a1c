//! Handles RECALL_MESSAGE (370), with which a producer cancels a timer message. Codes and remark prefixes are Java's.
//! See "Delay levels and timers" in docs/internals/protocol.md.

use protocol::codes::ResponseCode;
use protocol::requests::{RecallMessage, RecallMessageReply};
use protocol::timer::RecallHandle;

use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;

/// Stores a recall and acknowledges it with the same durability as a send. A read-only broker still accepts recalls,
/// because no other broker has the message.
pub fn recall(broker: &Broker, r: &RecallMessage<'_>) -> Result<HandlerResult, ResponseError> {
    let reject = |code, reason: &str| Err(ResponseError::new(code, format!("recall failed, {reason}")));
    let illegal = ResponseCode::ILLEGAL_OPERATION;
    if !broker.config.timers.recall {
        return reject(ResponseCode::NO_PERMISSION, "operation is forbidden (recallMessageEnable)");
    }
    if broker.topics.get(&r.topic).is_none() {
        return reject(ResponseCode::TOPIC_NOT_EXIST, &format!("the topic[{}] not exist", r.topic));
    }

    let Some(handle) = RecallHandle::decode(&r.recall_handle) else {
        return Err(ResponseError::new(illegal, "recall handle is invalid"));
    };
    if handle.topic != r.topic {
        return reject(illegal, "topic not match");
    }
    if handle.broker_name != broker.config.name {
        return reject(illegal, "broker service not available: the handle is another broker's");
    }

    let condition = blocking(|| broker.timers.recall(broker, &handle, now_ms()))?.ack_condition;
    let region = Some(broker.config.region.clone().into());
    Ok(HandlerResult::fields(RecallMessageReply { msg_id: handle.id.into(), region }).defer_until(condition))
}
