//! Handles a send to a topic that does not exist, creating the topic if allowed. The send is stored outside the
//! connection's batch, so only its own response waits for the topic's registration with the name servers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use protocol::bodies::topic_config::{TopicConfig, topic_sys_flag};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{ExtWriter, FrameView};
use protocol::requests::{EncodeExt, SendMessage};
use remoting::{Peer, Reply};
use store::{Batch, Stored};

use super::send_message::{self, LastTopic, PendingSend, SendError, SendReply};
use crate::broker::Broker;
use crate::name_servers::once_known;
use crate::owed::Answer;
use crate::refusal::Refusal;
use crate::tables::topics;
use crate::writes::append::{self, Appended};

/// Creates the topic and stores the message. `address` is the broker's own.
pub fn send(
    broker: &Arc<Broker>,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
    last: &mut LastTopic,
) -> Result<HandlerResult, ResponseError> {
    create_topic(broker, &SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?)?;
    Ok(after_registration(broker, store_unbatched(broker, address, peer, frame, last)?))
}

/// Stores one send outside the connection's batch and returns its response.
pub(super) fn store_unbatched(
    broker: &Arc<Broker>,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
    last: &mut LastTopic,
) -> Result<HandlerResult, ResponseError> {
    let (received_at, mut batch) = (Instant::now(), Batch::default());
    // Capture the role generation before any check, so that the append fails if the role changes in between.
    batch.set_role_generation(broker.store.role_generation());
    let request = SendMessage::decode(RequestCode(frame.header.code), &frame.header.ext)?;
    let send = match send_message::prepare(broker, address, peer, frame, last, &mut batch) {
        Ok(send) => send,
        Err(SendError::Rejected(error)) => return Err(error),
        Err(SendError::NoTopic) => return Err(unknown_topic(&request.topic)),
        Err(SendError::Lite) => return crate::lite::send::send(broker, address, peer, frame),
    };
    let Appended { ack_condition, failure, .. } = append::append(broker, &mut batch, received_at);
    let stored: Option<Vec<_>> = (0..batch.len()).map(|number| batch.stored(number)).collect();
    let stored = stored.ok_or_else(|| send_message::refusal_of(failure.as_ref()))?;
    let promise = promise.filter(|_| send.waits);
    let mut reply = Reply::default();
    reply.set_ext(OwnedReply { broker: broker.clone(), address, send, stored });
    Ok(Answer::Now(reply).once(promise))
}

fn make_topic(broker: &Broker, request: &SendMessage<'_>) -> Result<(), Refusal> {
    topics::check_name(&request.topic)
        .map_err(|remark| Refusal::new(ResponseCode::INVALID_PARAMETER, remark))?;
    if !broker.live.load().auto_create_topics {
        return Err(unknown_topic(&request.topic));
    }
    let template = request.default_topic.clone().text().and_then(|t| broker.topics.get(&t));
    let topic = template
        .and_then(|t| topics::decide_auto_created(&request.topic, &t, request.default_topic_queue_nums));
    match topic {
        Some(topic) if topic.write_queue_nums > 0 => {
            let topic_sys_flag = if request.unit_mode { topic_sys_flag::UNIT } else { 0 };
            broker.put_topic_if_absent(TopicConfig { topic_sys_flag, ..topic }).map(|_| ())
        }
        _ => Err(unknown_topic(&request.topic)),
    }
}

fn unknown_topic(topic: &str) -> Refusal {
    let remark = format!("topic[{topic}] not exist, apply first please!{}", crate::refusal::FAQ);
    Refusal::new(ResponseCode::TOPIC_NOT_EXIST, remark)
}

/// Header fields of a send response, as an owned [`SendReply`].
pub(crate) struct OwnedReply {
    pub broker: Arc<Broker>,
    pub address: SocketAddr,
    pub send: PendingSend,
    pub stored: Vec<Stored>,
}

impl EncodeExt for OwnedReply {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        let OwnedReply { broker, address, send, stored } = self;
        SendReply { broker, address: *address, send, stored }.encode(w);
    }
}
