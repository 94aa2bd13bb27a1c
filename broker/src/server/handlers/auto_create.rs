//! Handles a send to a topic that does not exist, creating the topic if allowed. The send is stored outside the
//! connection's batch, so only its own response waits for the topic's registration with the name servers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use protocol::bodies::topic_config::{TopicConfig, topic_sys_flag};
use protocol::codes::RequestCode;
use protocol::frame::FrameView;
use protocol::requests::SendMessage;
use remoting::Peer;
use store::{Batch, Purpose};

use super::retry_topics;
use super::send_message::{self, LastTopic, SendError};
use crate::base::error::{FAQ, ResponseError, append_error};
use crate::base::tenant::Tenant;
use crate::catalog::tables::topics;
use crate::cluster::name_servers::after_registration;
use crate::log::writes::append::{self, Appended};
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::handlers::send_lite;
use crate::server::handlers::send_message::OwnedReply;
use crate::server::request::tenant;

/// Creates the topic and stores the message. `address` is the broker's own.
pub fn send(
    broker: &Arc<Broker>,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
    last: &mut LastTopic,
) -> Result<HandlerResult, ResponseError> {
    let request = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    Tenant::scope(tenant::of(broker, peer, frame, None), || create_topic(broker, &request))?;
    Ok(after_registration(&broker.name_server_context, store_unbatched(broker, address, peer, frame, last)?))
}

/// Stores one send outside the connection's batch and returns its response.
pub fn store_unbatched(
    broker: &Arc<Broker>,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
    last: &mut LastTopic,
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let mut batch = Batch::new(if retry_topics::is_retry(frame) { Purpose::Retry } else { Purpose::Send });
    // Capture the role generation before any check, so that the append fails if the role changes in between.
    batch.set_role_generation(broker.store.role_generation());

    let request = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    let send = match send_message::prepare(broker, address, peer, frame, last, &mut batch) {
        Ok(send) => send,
        Err(SendError::Rejected(error)) => return Err(error),
        Err(SendError::NoTopic) => return Err(unknown_topic(&request.topic)),
        Err(SendError::Lite) => return send_lite::send(broker, address, peer, frame),
    };

    let Appended { ack_condition, failure, .. } = append::append(broker, &mut batch, received_at);
    let stored: Option<Vec<_>> = (0..batch.len()).map(|number| batch.stored(number)).collect();
    let stored = stored.ok_or_else(|| append_error(failure.as_ref()))?;

    let reply = OwnedReply { broker: broker.clone(), address, send, stored };
    Ok(HandlerResult::fields(reply).defer_until(ack_condition))
}

fn create_topic(broker: &Broker, request: &SendMessage<'_>) -> Result<(), ResponseError> {
    topics::check_name(&request.topic).map_err(ResponseError::invalid)?;
    if !broker.live.load().auto_create_topics {
        return Err(unknown_topic(&request.topic));
    }

    let template = request.default_topic.clone().text().and_then(|t| broker.topics.get(&t));
    let topic = template
        .and_then(|t| topics::decide_auto_created(&request.topic, &t, request.default_topic_queue_nums));
    match topic {
        Some(topic) if topic.write_queue_nums > 0 => {
            let topic_sys_flag = if request.unit_mode { topic_sys_flag::UNIT } else { 0 };
            broker.put_topic_if_absent(TopicConfig { topic_sys_flag, ..topic })?;
            broker.due_copies.add(&request.topic);
            Ok(())
        }
        _ => Err(unknown_topic(&request.topic)),
    }
}

fn unknown_topic(topic: &str) -> ResponseError {
    let remark = format!("topic[{topic}] not exist, apply first please!{}", FAQ);
    ResponseError::no_topic(remark).with_remedy_for(topic)
}
