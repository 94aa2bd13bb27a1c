//! The topic behind a JMS destination: finds it, creates it where the brokers allow that, and checks that it accepts
//! messages.

use std::sync::Arc;

use access::JMS_REPLY_TOPIC;
use frontend::cluster::metadata::Topic;
use frontend::cluster::server::Request;
use frontend::cluster::{CALL_TIMEOUT, first_success};
use frontend::error::{Code, ResponseError, Result, require};
use frontend::now_ms;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::DLQ_PREFIX;
use protocol::requests::Fields;
use remoting::Caller;
use settings::broker as key;
use tokio::time::Instant;

use super::pending_send::PendingSend;
use super::terminus::QUEUE_GROUP_PREFIX;
use crate::outages::Call;
use crate::state::Gateway;

/// The queues per broker group that RocketMQ's producers request for a new topic.
const QUEUES: i64 = 4;

/// Returns the route of a topic, after creating the topic if it is missing and may be created.
///
/// # Errors
/// `TopicNotFound`, with the command that creates the topic.
pub async fn open(gateway: &Arc<Gateway>, topic: &str, caller: Option<&Caller>) -> Result<Arc<Topic>> {
    match gateway.cluster.topic(topic).await {
        Err(error) if error.code == Code::TopicNotFound => Box::pin(create(gateway, topic, caller)).await,
        route => route,
    }
}

/// Checks a batch against the current state of a master, as far as that is possible without storing it.
pub async fn check(gateway: &Gateway, route: &Topic, batch: &[PendingSend]) -> Result<()> {
    let topic = &*batch[0].topic;
    let deadline = Instant::now() + gateway.config.send_timeout / 3;
    let check_at = |broker| async move {
        let config = topic_config(gateway, broker, topic, deadline).await?.ok_or_else(|| missing(topic))?;
        require!(perm::is_writeable(config.perm), Forbidden, "topic {topic} is read-only");
        let settings = gateway.cluster.settings(broker).await?;
        let (max_size, size) = match batch {
            [one] => (settings.number(key::maxMessageSize.name), one.message.body.len()),
            _ => (settings.number(key::maxMessageSize.name), batch.iter().map(PendingSend::size).sum()),
        };
        require!(
            max_size.is_none_or(|max| size as i64 <= max),
            MessageBodyTooLarge,
            "{size} bytes for topic {topic} are more than the brokers' maxMessageSize"
        );
        let Some(delay_ms) = batch[0].due_ms().map(|due_ms| due_ms - now_ms()) else { return Ok(()) };
        require!(
            settings.flag(key::timerWheelEnable.name),
            IllegalDeliveryTime,
            "the brokers accept no delivery delay (timerWheelEnable)"
        );
        require!(
            settings.number(key::timerMaxDelaySec.name).is_none_or(|max| delay_ms <= max * 1000),
            IllegalDeliveryTime,
            "a delivery delay of {} s is more than the brokers' timerMaxDelaySec",
            delay_ms / 1000
        );
        Ok(())
    };
    let brokers = gateway.outages.prefer_responsive(route.writable_groups().collect());
    require!(!brokers.is_empty(), Forbidden, "topic {topic} is read-only");
    let checks = brokers.into_iter().map(check_at).collect();
    first_success(checks).await.inspect_err(|_| gateway.cluster.topics.mark_stale(topic))
}

/// Creates a topic in all available broker groups, and waits for its route. The others do not get it later,
/// because producers would move there, past their unconsumed messages.
async fn create(gateway: &Arc<Gateway>, topic: &str, caller: Option<&Caller>) -> Result<Arc<Topic>> {
    let (cluster, deadline) = (&gateway.cluster, Instant::now() + gateway.config.send_timeout);
    let names = cluster.broker_names().await;
    let find =
        |broker| Box::pin(topic_config(gateway, broker, topic, deadline)) as Call<'_, Option<TopicConfig>>;
    let found = gateway.outages.call_available(names.iter().map(String::as_str).collect(), find).await?;
    // The request that creates a topic would overwrite the settings of one whose route is only late.
    let mut brokers =
        Vec::from_iter(found.iter().filter(|(_, config)| config.is_some()).map(|found| found.0));
    if brokers.is_empty() {
        let is_expected = topic == JMS_REPLY_TOPIC || is_dead_letter_queue(gateway, topic).await?;
        let put =
            |broker| Box::pin(put(gateway, broker, topic, is_expected, caller, deadline)) as Call<'_, bool>;
        let created =
            gateway.outages.call_available(found.iter().map(|found| found.0).collect(), put).await?;
        brokers.extend(created.iter().filter_map(|(broker, is_created)| is_created.then_some(*broker)));
    }
    if brokers.is_empty() {
        return Err(missing(topic));
    }
    // A producer's queue depends on the route, so a partial route would change it after the first messages.
    await_route(gateway, topic, &brokers).await
}

/// Returns the route of a topic once it has all of `brokers`, or else after a timeout.
pub async fn await_route(gateway: &Gateway, topic: &str, brokers: &[&str]) -> Result<Arc<Topic>> {
    let cluster = &gateway.cluster;
    let mut backoff = cluster.backoff(Instant::now() + CALL_TIMEOUT);
    loop {
        let route = cluster.topic(topic).await;
        let is_complete = route.as_ref().is_ok_and(|route| brokers.iter().all(|broker| route.is_on(broker)));
        if is_complete {
            return route;
        }
        cluster.topics.mark_stale(topic);
        if !backoff.pause().await {
            return route;
        }
    }
}

/// Creates a topic at one master if its settings allow that or `is_expected`. Returns whether it did.
pub async fn put(
    gateway: &Gateway,
    broker: &str,
    topic: &str,
    is_expected: bool,
    caller: Option<&Caller>,
    deadline: Instant,
) -> Result<bool> {
    let settings = gateway.cluster.settings(broker).await?;
    // MQTT's own topic must be created by its home group, which makes it read-only.
    if !is_expected && (!settings.flag(key::live::autoCreateTopicEnable.name) || topic == DEFAULT_TOPIC) {
        return Ok(false);
    }
    let queues = if topic.starts_with(DLQ_PREFIX) || topic == JMS_REPLY_TOPIC {
        1
    } else {
        settings.number(key::defaultTopicQueueNums.name).unwrap_or(QUEUES).min(QUEUES)
    };
    let (queues, perm) = (queues.to_string(), (perm::READ | perm::WRITE).to_string());
    let fields = [("topic", topic), ("readQueueNums", &queues), ("writeQueueNums", &queues), ("perm", &perm)];
    let fields = Fields(&fields);
    let request = Request::new(RequestCode::UPDATE_AND_CREATE_TOPIC, &fields).charged_to(caller);
    gateway.cluster.call_with_retry(broker, request, deadline).await.map(|_| true)
}

/// Returns whether a topic is the dead letter queue of an existing consumer group or JMS queue. Brokers would create it
/// with the first dead letter, regardless of their settings.
async fn is_dead_letter_queue(gateway: &Gateway, topic: &str) -> Result<bool> {
    let Some(group) = topic.strip_prefix(DLQ_PREFIX) else { return Ok(false) };
    if let Some(queue) = group.strip_prefix(QUEUE_GROUP_PREFIX)
        && gateway.cluster.topic(queue).await.is_ok()
    {
        return Ok(true);
    }
    Ok(!gateway.cluster.group(group, None).await?.group_name.is_empty())
}

async fn topic_config(
    gateway: &Gateway,
    broker: &str,
    topic: &str,
    deadline: Instant,
) -> Result<Option<TopicConfig>> {
    let fields = Fields(&[("topic", topic)]);
    let request = Request::new(RequestCode::GET_TOPIC_CONFIG, &fields);
    match gateway.cluster.call_with_retry(broker, request, deadline).await {
        Err(error) if error.code == Code::TopicNotFound => Ok(None),
        response => JsonBody::decode(&response?.body).map(Some).map_err(ResponseError::internal),
    }
}

fn missing(topic: &str) -> ResponseError {
    let remedy = match topic.strip_prefix(DLQ_PREFIX) {
        Some(group) => format!("check the name, or run: gantry group create '{group}'"),
        None if topic == DEFAULT_TOPIC => "the brokers create it for the first MQTT client".to_owned(),
        None => format!("set brokers.autoCreateTopics, or run: gantry topic create '{topic}'"),
    };
    ResponseError::new(Code::TopicNotFound, format_args!("topic {topic} does not exist; {remedy}"))
}
