//! Request-reply through a forwarding member. The master pushes a reply on the connection that carried the request.
//! This member relays it to the requester and returns the requester's response to the master.

use std::sync::Arc;

use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, PushReply, SendMessage};
use remoting::{Mailbox, OnRequest, Peer, Reply, ServerRequest};

use crate::broker::Broker;
use crate::handlers::send_message::is_send;
use crate::handlers::send_reply;
use crate::refusal::Refusal;
use crate::relay::Relayed;

/// Records the requester's connection if the message to be forwarded expects a reply.
pub(super) fn note_requester(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) {
    let code = RequestCode(frame.header.code);
    if is_send(code)
        && let Ok(send) = SendMessage::decode(code, &frame.header.ext)
    {
        send_reply::note_requester(broker, peer, frame, &send);
    }
}

/// Returns the handler for requests from the master. `maxRelayed` bounds the tasks that it spawns.
pub(super) fn pass_on(broker: Arc<Broker>, client: Arc<Mailbox>) -> OnRequest {
    OnRequest::new(move |request| {
        if request.code() == RequestCode::CHECK_TRANSACTION_STATE {
            return super::producers::pass_check(&broker, &client, &request);
        }
        if request.code() != RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT {
            return;
        }
        match push(&broker, &request) {
            Ok(relayed) => drop(tokio::spawn(async move { answer(request, relayed.answer().await.err()) })),
            Err(refusal) => answer(request, Some(refusal)),
        }
    })
}

fn push(broker: &Broker, request: &ServerRequest) -> Result<Relayed, Refusal> {
    send_reply::push(broker, &PushReply::decode(&request.fields())?, &request.body(), None)
}

fn answer(request: ServerRequest, refusal: Option<Refusal>) {
    let mut reply = Reply::default();
    if let Some(Refusal { code, remark }) = refusal {
        reply.refuse(code, remark);
    }
    request.answer(&reply);
}
