//! Finds out which kind of client has sent a pop.

use protocol::requests::{DecodeExt, PopMessage};

use super::subscription_wait::inquire;
use crate::base::error::ResponseError;
use crate::messaging::pop::giving_up::GivingUp;
use crate::messaging::pop::polling::{self, Sender};
use crate::messaging::response::HandlerResult;
use crate::server::request::Request;

/// Handles POP_MESSAGE (200050).
pub fn pop(Request { broker, peer, frame, .. }: Request<'_>) -> Result<HandlerResult, ResponseError> {
    let fields = PopMessage::decode(&frame.header.ext)?;
    let group = &*fields.consumer_group;
    let client_id = frame.header.ext.get("clientId");
    // Java's client names the broker since 5.1. Its heartbeat may come half a minute after its first pop.
    let is_java = || {
        frame.header.ext.get("bname").is_some() || broker.clients.has_push_subscription(group, &fields.topic)
    };

    let sender = match &client_id {
        Some(id) => Sender::Proxied(id),
        None if is_java() => Sender::Java(GivingUp {
            inquiry: broker.inquiries.latest(peer.id, group).or_else(|| inquire(broker, peer, group).ok()),
            sent_ms: fields.born_time,
            invisible_ms: fields.invisible_time,
        }),
        None => Sender::Other,
    };
    polling::pop(&broker.pop_context, &fields, sender)
}
