//! Handles a send to a parent of lite topics. It is stored outside the connection's batch.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::SendMessage;
use remoting::Peer;
use store::Batch;

use crate::base::error::{ResponseError, append_error};
use crate::messaging::lite;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::handlers::send_message::{self, LastTopic, OwnedReply, SendError};
use crate::server::request::tenant;

/// Stores a message or a batch; `address` is the broker's.
pub fn send(
    broker: &Arc<Broker>,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let mut batch = Batch::default();
    batch.set_role_generation(broker.store.role_generation());
    let pause_epoch = broker.paused_queues.epoch();

    let request = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    let send =
        send_message::prepare(broker, address, peer, frame, &mut LastTopic::admitting_lite(), &mut batch);
    let send = send.map_err(|send_error| match send_error {
        SendError::Rejected(error) => error,
        SendError::NoTopic | SendError::Lite => append_error(None),
    })?;
    let share = tenant::share_of_send(broker, frame, &request.topic);
    let (stored, ack_condition) =
        lite::send::store_sent(&broker.lite_context, &request, frame.body, share, &mut batch, received_at)?;

    if pause_epoch != broker.paused_queues.epoch() {
        broker.paused_queues.confirm(broker, batch.queue(send.records.start))?;
    }

    Ok(HandlerResult::fields(OwnedReply { broker: broker.clone(), address, send, stored })
        .defer_until(ack_condition))
}
