//! Temporary queues and topics.
//!
//! All share one topic, in which the tag of a message is its destination's address. Any gateway can therefore send to
//! them, and the gateway of the creator reads them with a subscription that has no consumer group. The address is a
//! secret: any client that knows it may send, but only the connection that created it may consume.

use std::sync::Arc;

use access::JMS_REPLY_TOPIC as TOPIC;
use frontend::cluster::CALL_TIMEOUT;
use frontend::error::Code;
use protocol::properties::{self, names};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::consumer::Consumer;
use super::error::{Condition, Error};
use super::feed::FeedReceiver;
use super::selector::Selector;
use super::terminus::{Kind, Subscription, TEMPORARY_PREFIX, TemporaryRequest};
use super::{Amqp, destination, owner};
use crate::Protocol;
use crate::message::Outgoing;
use crate::peer::Peer;
use crate::state::Gateway;

/// An opened link of a temporary destination.
pub enum Link {
    Creator(Destination),
    Consumer(Consumer),
}

#[derive(Clone)]
pub struct Destination {
    pub address: String,
    /// A queue's receiver without demand, which keeps the position in the topic while there is no consumer.
    queue: Option<Arc<FeedReceiver>>,
}

/// Marks a message for the destination with this address, and returns the topic to store it in.
pub fn redirect(message: &mut Outgoing, address: &str) -> Result<String, Error> {
    // The envelope keeps the application's own tag.
    message.properties = properties::without(&message.properties, names::TAGS);
    message.set(names::TAGS, address)?;
    Ok(TOPIC.to_owned())
}

/// Opens a link. `own` is the destination that a consumer names, if its connection has created it.
pub async fn open(
    amqp: &Arc<Amqp>,
    peer: &Peer,
    request: TemporaryRequest,
    own: Option<Destination>,
    wake: Arc<Notify>,
) -> Result<Link, Error> {
    let gateway = &peer.gateway;
    let subscribe = async |address: &str, selector, wake| {
        let (topic, tag) = (TOPIC.to_owned(), Some(address.to_owned()));
        let subscription = Subscription { kind: Kind::Private, topic, group: String::new(), selector, tag };
        owner::join(amqp, subscription, peer.share(&amqp.bytes), wake).await
    };
    let receiver = match (request, own) {
        (TemporaryRequest::Create { is_topic }, _) => {
            let address = create(gateway).await?;
            let queue = if is_topic {
                None
            } else {
                Some(Arc::new(subscribe(&address, Selector::default(), Arc::default()).await?))
            };
            return Ok(Link::Creator(Destination { address, queue }));
        }
        (TemporaryRequest::CreateAndConsume(selector), _) => {
            subscribe(&create(gateway).await?, selector, wake).await?
        }
        (TemporaryRequest::Consume(_, selector), Some(Destination { queue: Some(queue), .. })) => {
            queue.feed.add_selective_receiver(wake, selector)
        }
        (TemporaryRequest::Consume(address, selector), Some(_)) => {
            subscribe(&address, selector, wake).await?
        }
        (TemporaryRequest::Consume(..), None) => {
            return Err(Condition::NotFound.error(
                "this connection has no such temporary destination: only its creator can consume from one",
            ));
        }
    };
    Ok(Link::Consumer(Consumer::new(amqp.clone(), peer.bytes.clone(), receiver)))
}

/// Returns a new address, once at least one broker group has the topic.
async fn create(gateway: &Arc<Gateway>) -> Result<String, Error> {
    let route = destination::open(gateway, TOPIC, None).await?;
    // A broker group may have been added, or have been down when the topic was created.
    for (broker, _) in gateway.cluster.masters() {
        if !route.is_on(&broker) && !gateway.outages.is_unresponsive(&broker) {
            Box::pin(extend(gateway, &broker)).await;
        }
    }
    Ok(format!("{TEMPORARY_PREFIX}{:032x}", rand::random::<u128>()))
}

/// Creates the topic in one more broker group and waits for its route. After a failure, the next temporary destination
/// tries again.
async fn extend(gateway: &Gateway, broker: &str) {
    match destination::put(gateway, broker, TOPIC, true, None, Instant::now() + CALL_TIMEOUT).await {
        Ok(_) => _ = destination::await_route(gateway, TOPIC, &[broker]).await,
        Err(error) if error.code == Code::ProxyTimeout => gateway.outages.on_no_response(broker),
        Err(error) => {
            let details = format_args!("to create topic {TOPIC} at {broker}: {}", error.message);
            gateway.counters(Protocol::Amqp).record_rejection("temporary", details);
        }
    }
}
