//! Request-reply through a forwarding member. The master pushes a reply on the connection that carried the request.
//! This member relays it to the requester and returns the requester's response to the master. The master's
//! request for a consumer's subscriptions takes the same way.

use std::sync::Arc;

use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::{DecodeExt, PushReply, SendMessage};
use remoting::{OnRequest, Peer, Reply, ServerRequest};

use crate::base::caller::is_send;
use crate::base::error::ResponseError;
use crate::server::broker::Broker;
use crate::server::client_calls::RelayedRequest;
use crate::server::connection::subscription_wait;
use crate::server::handlers::send_reply;
use crate::server::request::auth;

/// Records the requester's connection if the message to be forwarded expects a reply.
pub(super) fn record_requester(broker: &Broker, peer: &Peer, frame: &FrameView<'_>) {
    let code = RequestCode(frame.header.code);
    if is_send(code)
        && let Ok(send) = SendMessage::decode(code, &frame.header.ext)
    {
        auth::record_requester(broker, peer, frame, &send);
    }
}

/// Returns the handler for requests from the master. `maxRelayed` bounds the tasks that it spawns.
pub(super) fn master_request_handler(broker: Arc<Broker>, peer: &Peer) -> OnRequest {
    let connection = peer.id;
    let client = peer.mailbox.clone();
    OnRequest::new(move |request| {
        if request.code() == RequestCode::CHECK_TRANSACTION_STATE {
            return super::producers::relay_check(&broker, &client, &request);
        }
        let relayed = match request.code() {
            RequestCode::PUSH_REPLY_MESSAGE_TO_CLIENT => push(&broker, &request),
            RequestCode::GET_CONSUMER_RUNNING_INFO => {
                let group = request.fields().get("consumerGroup").unwrap_or_default();
                subscription_wait::request_running_info(&broker, connection, &client, &group)
            }
            _ => return,
        };

        match relayed {
            Ok(relayed) => drop(tokio::spawn(async move { respond(request, relayed.response().await) })),
            Err(error) => respond(request, Err(error)),
        }
    })
}

fn push(broker: &Broker, request: &ServerRequest) -> Result<RelayedRequest, ResponseError> {
    send_reply::push(broker, &PushReply::decode(&request.fields())?, &request.body(), None)
}

fn respond(request: ServerRequest, result: Result<Vec<u8>, ResponseError>) {
    let mut reply = Reply::default();
    match result {
        Ok(body) => reply.body = body,
        Err(ResponseError { code, remark, .. }) => reply.set_error(code, remark),
    }
    request.respond(&reply);
}
