//! Transaction checks through a forwarding member. A producer sends heartbeats to the address it knows, so this member
//! forwards them to the master and relays the master's checks back.

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, OwnedFrame};
use protocol::header::Serialization;
use protocol::requests::{CheckTransactionState, DecodeExt};
use remoting::{Client, Mailbox, ServerRequest};

use super::FORWARD_TIMEOUT;
use crate::server::broker::Broker;
use crate::server::handlers::clients::read_heartbeat;

/// Forwards a client's heartbeat or unregistration. This member has already responded, so the master's response is
/// ignored. The master registers only the producers.
pub(super) fn announce(master: &Client, frame: &OwnedFrame) {
    let request = frame.view();
    let code = RequestCode(request.header.code);
    let has_producers = || read_heartbeat(request.body).is_ok_and(|it| !it.producer_data_set.is_empty());
    if code == RequestCode::HEART_BEAT && !has_producers() {
        return;
    }

    drop(master.start_verbatim(code, &request.header.ext, request.body, FORWARD_TIMEOUT));
}

/// Relays a transaction check to the producer. The producer's resolution is a separate request and is forwarded like
/// any other.
pub(super) fn relay_check(broker: &Broker, producer: &Mailbox, request: &ServerRequest) {
    let fields = request.fields();
    let Ok(check) = CheckTransactionState::decode(&fields) else { return };
    let head = CommandHead::request(Serialization::Json, request.code().0, 0).oneway();
    // The master counts the check as delivered, so allow it the same send queue size as a reply message.
    let max_bytes = broker.config.max_message_size + broker.config.limits.unanswered as usize;
    producer.send_within(max_bytes, |out| frame::encode(out, &head, &check, &request.body()));
}
