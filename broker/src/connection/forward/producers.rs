//! Transaction checks through a member that forwards. A producer sends its heartbeats to the address it knows, so this
//! member passes them on to the master, and passes the master's checks back.

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, OwnedFrame};
use protocol::header::Serialization;
use protocol::json::JsonBody;
use protocol::requests::{CheckTransactionState, DecodeExt};
use remoting::{Client, Mailbox, ServerRequest};

use super::upstream::PATIENCE;
use crate::broker::Broker;
use crate::handlers::clients::read_heartbeat;

/// Passes on a client's heartbeat or its unregistration. The client has this member's response, so the master's is ignored.
pub(super) fn announce(master: &Client, frame: &OwnedFrame, may_be_signed: bool) {
    let request = frame.view();
    let code = RequestCode(request.header.code);
    let mut body = request.body.to_vec();
    if code == RequestCode::HEART_BEAT {
        let Ok(mut heartbeat) = read_heartbeat(request.body) else { return };
        if heartbeat.producer_data_set.is_empty() {
            return;
        }
        // Masters of earlier releases would register the consumers too. A signature covers the body.
        if !may_be_signed {
            heartbeat.consumer_data_set.clear();
            body = heartbeat.encode();
        }
    }
    drop(master.start_verbatim(code, &request.header.ext, &body, PATIENCE));
}

/// Passes a check on to the producer. Its verdict is a request of its own, which is forwarded like any other.
pub(super) fn pass_check(broker: &Broker, producer: &Mailbox, request: &ServerRequest) {
    let fields = request.fields();
    let Ok(check) = CheckTransactionState::decode(&fields) else { return };
    let head = CommandHead::request(Serialization::Json, request.code().0, 0).oneway();
    // The master counts the check as delivered, so it may queue as much as a reply.
    let most = broker.config.max_message_size + broker.config.limits.unanswered as usize;
    producer.send_within(most, |out| frame::encode(out, &head, &check, &request.body()));
}
