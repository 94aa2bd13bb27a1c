//! Request-reply through a forwarding member. The master pushes a reply on the connection that carried the request.
//! This member relays it to the requester and returns the requester's response to the master.

use std::sync::Arc;

use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, PushReply, SendMessage};
use remoting::{Mailbox, OnRequest, Peer, Reply, ServerRequest};

use crate::broker::Broker;
use crate::connection::caller::is_send;
use crate::connection::client_calls::RelayedRequest;
use crate::connection::error::ResponseError;
use crate::handlers::send_reply;

/// Records the requester's connection if the message to be forwarded expects a reply.
pub(super) fn record_requester(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) {
    let code = RequestCode(frame.header.code);
    if is_send(code)
        && let Ok(send) = SendMessage::decode(code, &frame.header.ext)
    {
        send_reply::record_requester(broker, peer, frame, &send);
    }
}

/// Returns the handler for requests from the master. `maxRelayed` bounds the tasks that it spawns.
pub(super) fn master_request_handler(broker: Arc<Broker>, client: Arc<Mailbox>) -> OnRequest {
    OnRequest::new(move |request| {
        if request.code() == RequestCode::CHECK_TRANSACTION_STATE {
            return super::producers::relay_check(&broker, &client, &request);
        }
        if request.code() != RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT {
            return;
        }

        match push(&broker, &request) {
            Ok(relayed) => {
                drop(tokio::spawn(async move { respond(request, relayed.response().await.err()) }))
            }
            Err(error) => respond(request, Some(error)),
        }
    })
}

fn push(broker: &Broker, request: &ServerRequest) -> Result<RelayedRequest, ResponseError> {
    send_reply::push(broker, &PushReply::decode(&request.fields())?, &request.body(), None)
}

fn respond(request: ServerRequest, error: Option<ResponseError>) {
    let mut reply = Reply::default();
    if let Some(ResponseError { code, remark }) = error {
        reply.set_error(code, remark);
    }
    request.respond(&reply);
}
