//! Handles SEND_REPLY_MESSAGE (324) and its V2 (325). A reply is stored like any message and pushed to the
//! requester. It is acknowledged once the requester has received it and the record is durable. See "Request and reply"
//! in docs/internals/protocol.md.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::properties::{self, names};
use protocol::requests::{PushReply, SendMessage};
use remoting::Peer;
use remoting::transfers::Allowance;

use super::auto_create;
use super::send_message::LastTopic;
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::wake::WakeHandle;
use crate::log::writes::checks::check_limits;
use crate::messaging::response::{HandlerResult, LongPoll};
use crate::server::broker::Broker;
use crate::server::client_calls::RelayedRequest;
use crate::server::request::{Request, auth};

/// Stores a reply and pushes it to the requester. `is_forwarded` means that `peer` is a group member, which may know a
/// requester that connected before the master changed.
pub fn send(
    broker: &Arc<Broker>,
    peer: &Peer,
    is_forwarded: bool,
    frame: &FrameView<'_>,
) -> Result<HandlerResult, ResponseError> {
    if broker.access.authorizer.is_on() {
        Request { broker, peer, frame, may_block: false }.authorize()?;
    }
    check_limits(broker)?;

    let send = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    if send.batch {
        return Err(ResponseError::illegal_message("replies cannot be sent in a batch"));
    }

    let address = broker.address();
    let now = now_ms();
    let stored = auto_create::store_unbatched(broker, address, peer, frame, &mut LastTopic::default())?;
    if let HandlerResult::Deferred(condition, _) = &stored
        && let Some(flush) = condition.flush
    {
        // Start the flush now, because its timeout runs while the requester is awaited.
        broker.store.request_flush(flush.offset);
    }

    let reply = PushReply {
        producer_group: send.producer_group.text().unwrap_or_default(),
        topic: send.topic,
        default_topic: send.default_topic.text().unwrap_or_default(),
        default_topic_queue_nums: send.default_topic_queue_nums,
        queue_id: send.queue_id,
        sys_flag: send.sys_flag,
        born_timestamp: send.born_timestamp,
        flag: send.flag,
        properties: properties::with(&send.properties, names::PUSH_REPLY_TIME, &now.to_string()).into(),
        reconsume_times: send.reconsume_times,
        unit_mode: send.unit_mode,
        born_host: peer.addr.to_string().into(),
        store_host: address.to_string().into(),
        store_timestamp: now,
    };

    let relayed = push(broker, &reply, frame.body, is_forwarded.then_some(peer))?;
    Ok(HandlerResult::suspend(PushedReply { relayed, stored: Some(stored) }))
}

/// Pushes a reply to the client that it names, or to `fallback` if that client is unknown.
///
/// # Errors
/// The reply names no client, or the client is unreachable. The error code makes the sender try another broker.
pub fn push(
    broker: &Broker,
    reply: &PushReply<'_>,
    body: &[u8],
    fallback: Option<&Peer>,
) -> Result<RelayedRequest, ResponseError> {
    let client = properties::get(&reply.properties, names::REPLY_TO_CLIENT)
        .ok_or_else(|| ResponseError::failed("reply message properties[REPLY_TO_CLIENT] is null"))?;
    let claim = auth::requester(broker, client).map_err(push_error)?;
    let found = claim
        .map(|claim| (claim.connection, claim.mailbox))
        .or(fallback.map(|peer| (peer.id, peer.mailbox.clone())));
    let (connection, mailbox) = found.ok_or_else(|| {
        ResponseError::failed(format!("push reply message fail, channel of <{client}> not found."))
    })?;

    let send = |opaque| {
        let head =
            CommandHead::request(Serialization::Json, RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT.0, opaque);
        let encode = |out: &mut Vec<u8>| frame::encode(out, &head, reply, body);
        // Allow enough room that a reply of the maximum size does not block the next one.
        let max_bytes = broker.config.max_message_size + broker.config.limits.unanswered as usize;
        mailbox.send_within(max_bytes, encode).then_some(connection)
    };
    broker.client_calls.request(format!("requester <{client}>"), send).map_err(push_error)
}

fn push_error(error: ResponseError) -> ResponseError {
    ResponseError::failed(format!("push reply message fail: {}", error.remark))
}

/// A reply that the requester has not confirmed yet.
struct PushedReply {
    relayed: RelayedRequest,
    /// Response for the sender once the requester has confirmed.
    stored: Option<HandlerResult>,
}

impl LongPoll for PushedReply {
    fn timeout(&self) -> Duration {
        self.relayed.timeout()
    }

    fn poll(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        match self.relayed.poll(memory)? {
            Ok(_) => self.stored.take().map(Ok),
            Err(error) => Some(Err(push_error(error))),
        }
    }

    fn register(&mut self, waker: WakeHandle) -> bool {
        self.relayed.register(waker)
    }

    fn unregister(&mut self, waker: &WakeHandle) {
        self.relayed.unregister(waker);
    }

    fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
        Err(push_error(self.relayed.timed_out()))
    }
}
