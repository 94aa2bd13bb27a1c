//! Topics that exist, but not in the home group. The home group stores their MQTT messages in its default topic, where
//! MQTT subscribers read them. For the topic's own consumers, the gateway also sends a copy, at least once.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use frontend::cluster::cache::{Cache, CacheConfig};
use frontend::cluster::metadata::only_stores_list;
use frontend::cluster::server::Request;
use frontend::error::{Code, ResponseError};
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::mqtt::Message;
use protocol::mqtt::names::{DEFAULT_TOPIC, topic_of};
use protocol::properties;
use protocol::requests::Fields;
use tokio::time::Instant;

use super::Mqtt;
use super::mapping::COPY;
use super::reason::Rejection;
use crate::Config;
use crate::message::Outgoing;
use crate::peer::Peer;
use crate::send::Key;

/// Whether each topic is one of these. Unlike the cache of routes, it also remembers the names that are no topics.
pub struct Topics(Cache<bool>);

pub struct Copy {
    topic: String,
    name: String,
    message: Outgoing,
}

impl Topics {
    pub fn new(config: &Config) -> Topics {
        let caching = CacheConfig { refresh: config.metadata_refresh, capacity: config.max_cached_names };
        Topics(Cache::new(caching, |is_elsewhere| *is_elsewhere))
    }
}

/// Returns a copy of a message if its topic needs one.
pub async fn copy_of(mqtt: &Arc<Mqtt>, message: &Message) -> Result<Option<Copy>, Rejection> {
    let Some(topic) = topic_of(&message.name)
        .filter(|topic| topic != DEFAULT_TOPIC && mqtt.gateway.cluster.has_several_groups())
    else {
        return Ok(None);
    };
    let is_elsewhere = mqtt.elsewhere.0.get(&topic, |_| {
        let (mqtt, topic) = (mqtt.clone(), topic.to_string());
        Box::pin(async move {
            match mqtt.gateway.cluster.topic(&topic).await {
                Ok(route) if route.list.is_none() && route.is_writable_on(mqtt.home.name()) => Ok(false),
                // A route also lacks a broker group that is down, and with a list it does not show the settings.
                Ok(_) => is_missing_at_home(&mqtt, &topic).await,
                Err(error) if error.code == Code::TopicNotFound => Ok(false),
                Err(error) => Err(error),
            }
        })
    });
    Ok(is_elsewhere.await.map_err(Rejection::unavailable)?.then(|| {
        let properties = properties::with(&message.properties, COPY, "1");
        Copy {
            topic: topic.into_owned(),
            name: message.name.clone(),
            message: Outgoing { body: message.body.clone().into(), properties },
        }
    }))
}

/// Sends copies in their order.
pub async fn store(peer: &Peer, copies: Vec<Copy>) -> Result<(), Rejection> {
    for same in copies.chunk_by(|a, b| a.name == b.name) {
        let messages: Vec<_> = same.iter().map(|copy| copy.message.clone()).collect();
        match peer.send(&same[0].topic, Key::Message(&same[0].name), &messages).await {
            // The home group has counted them.
            Ok(()) => _ = peer.counters().messages_in.fetch_sub(messages.len() as u64, Relaxed),
            Err(error) if error.code == Code::TopicNotFound => {}
            Err(error) => return Err(Rejection::unavailable(error)),
        }
    }
    Ok(())
}

async fn is_missing_at_home(mqtt: &Mqtt, topic: &str) -> Result<bool, ResponseError> {
    let fields = Fields(&[("topic", topic)]);
    let request = Request::new(RequestCode::GET_TOPIC_CONFIG, &fields);
    let deadline = Instant::now() + mqtt.gateway.config.send_timeout;
    match mqtt.gateway.cluster.call_with_retry(mqtt.home.name(), request, deadline).await {
        Err(error) if error.code != Code::ProxyTimeout => Ok(true),
        response => {
            Ok(only_stores_list(&TopicConfig::decode(&response?.body).map_err(ResponseError::internal)?))
        }
    }
}
