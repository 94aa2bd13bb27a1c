//! Handles SEND_REPLY_MESSAGE (324) and its V2 (325). A reply is stored like any message and pushed to the
//! requester. It is acknowledged once the requester has received it and the record is durable. See "Request and reply"
//! in docs/protocol.md.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, FrameView};
use protocol::header::Serialization;
use protocol::names::RETRY_PREFIX;
use protocol::properties::{self, names};
use protocol::requests::{PushReply, SendMessage};
use remoting::Peer;

use super::first_send;
use super::send_message::{LastTopic, check_limits};
use crate::admission;
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::owed::{Answer, Held, Ticket, Waits};
use crate::refusal::Refusal;
use crate::relay::Relayed;
use crate::tables::requesters::Proof;

/// Says whether a request brings a reply.
pub fn is_reply(code: RequestCode) -> bool {
    matches!(code, RequestCode::SEND_REPLY_MESSAGE | RequestCode::SEND_REPLY_MESSAGE_V2)
}

/// Records the sender's connection if its message expects a reply.
#[cold]
pub fn note_requester(broker: &Broker, peer: &Peer, frame: &FrameView<'_>, send: &SendMessage<'_>) {
    // Replies and retries name the requester too, but come from its consumers.
    if !is_reply(RequestCode(frame.header.code))
        && !send.topic.starts_with(RETRY_PREFIX)
        && let Some(client) = properties::get(&send.properties, names::REPLY_TO_CLIENT)
    {
        broker.requesters.note(peer, client, Proof::Request, admission::user(broker, peer, frame));
    }
}

/// Stores a reply and pushes it to the requester. `is_forwarded` means that `peer` is a group member, which may know a
/// requester that connected before the master changed.
pub fn send(
    broker: &Arc<Broker>,
    peer: &Peer,
    is_forwarded: bool,
    frame: &FrameView<'_>,
) -> Result<Answer, Refusal> {
    check_limits(broker)?;
    let send = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    if send.batch {
        return Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, "replies cannot be sent in a batch"));
    }
    let (address, now) = (broker.address(), now_ms());
    let stored = first_send::store_alone(broker, address, peer, frame, &mut LastTopic::default())?;
    if let Answer::After(promise, _) = &stored
        && let Some(flush) = promise.flush
    {
        // Start the flush now, because its timeout runs while the requester is awaited.
        broker.store.request_flush(flush.to);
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
    Ok(Answer::When(Held::Other(Box::new(Pushed { relayed, stored: Some(stored) }))))
}

/// Pushes a reply to the client that it names, or to `fallback` if that client is unknown.
///
/// # Errors
/// The reply names no client, or the client is unreachable. The error code makes the sender try another broker.
pub fn push(
    broker: &Broker,
    reply: &PushReply<'_>,
    body: &[u8],
    otherwise: Option<&Peer>,
) -> Result<Relayed, Refusal> {
    let client = properties::get(&reply.properties, names::REPLY_TO_CLIENT)
        .ok_or_else(|| Refusal::failed("reply message properties[REPLY_TO_CLIENT] is null"))?;
    let claim = admission::requester(broker, client).map_err(not_pushed)?;
    let found = claim
        .map(|claim| (claim.connection, claim.mailbox))
        .or(otherwise.map(|peer| (peer.id, peer.mailbox.clone())));
    let (connection, mailbox) = found.ok_or_else(|| {
        Refusal::failed(format!("push reply message fail, channel of <{client}> not found."))
    })?;
    let send = |opaque| {
        let head =
            CommandHead::request(Serialization::Json, RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT.0, opaque);
        let encode = |out: &mut Vec<u8>| frame::encode(out, &head, reply, body);
        // Allow enough room that a reply of the maximum size does not block the next one.
        let most = broker.config.max_message_size + broker.config.limits.unanswered as usize;
        mailbox.send_within(most, encode).then_some(connection)
    };
    broker.relay.ask(format!("requester <{client}>"), send).map_err(not_pushed)
}

fn not_pushed(why: Refusal) -> Refusal {
    Refusal::failed(format!("push reply message fail: {}", why.remark))
}

/// A reply that the requester has not confirmed yet.
struct Pushed {
    relayed: Relayed,
    /// Response for the sender once the requester has confirmed.
    stored: Option<Answer>,
}

impl Waits for Pushed {
    fn patience(&self) -> Duration {
        self.relayed.patience()
    }

    fn look(&mut self, broker: &Broker) -> Option<Result<Answer, Refusal>> {
        match self.relayed.look(broker)? {
            Ok(_) => self.stored.take().map(Ok),
            Err(why) => Some(Err(not_pushed(why))),
        }
    }

    fn park(&mut self, broker: &Broker, ticket: Ticket) -> bool {
        self.relayed.park(broker, ticket)
    }

    fn unpark(&mut self, broker: &Broker, ticket: &Ticket) {
        self.relayed.unpark(broker, ticket);
    }

    fn give_up(self: Box<Self>, _: &Broker) -> Result<Answer, Refusal> {
        Err(not_pushed(self.relayed.timed_out()))
    }
}
