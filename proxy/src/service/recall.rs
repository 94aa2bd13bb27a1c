//! The RecallMessage RPC, which cancels a scheduled message.

use protocol::codes::RequestCode;
use protocol::requests::RecallMessage;
use protocol::timer::RecallHandle;

use crate::call::Call;
use crate::cluster::server::Request;
use crate::error::{Code, ResponseError, Result};
use crate::message::check_type;
use crate::names;
use crate::v2::{MessageType, RecallMessageRequest, RecallMessageResponse};

pub async fn recall(call: &Call, request: RecallMessageRequest) -> Result<RecallMessageResponse> {
    let topic = names::topic(&request.topic)?;
    call.authorize_publish(topic)?;
    if call.proxy().config.check_message_type {
        check_type(&*call.cluster().topic(topic).await?, topic, MessageType::Delay)?;
    }
    let handle = RecallHandle::decode(&request.recall_handle)
        .filter(|handle| handle.topic == topic && request.recall_handle.len() <= 4096);
    let handle = handle.ok_or_else(|| {
        ResponseError::new(Code::BadRequest, format_args!("this is not a recall handle of topic {topic}"))
    })?;
    let fields = RecallMessage { topic: topic.into(), recall_handle: request.recall_handle.as_str().into() };
    let recall = Request {
        extra_fields: &[("producerGroup", topic)],
        ..Request::new(RequestCode::RECALL_MESSAGE, &fields)
    };
    call.cluster().call_with_retry(&handle.broker_name, recall, call.deadline).await?;
    Ok(RecallMessageResponse { status: None, message_id: handle.id })
}
