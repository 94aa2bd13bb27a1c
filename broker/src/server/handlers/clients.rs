//! Client registration: HEART_BEAT (34), UNREGISTER_CLIENT (35), GET_CONSUMER_LIST_BY_GROUP (38), CHECK_CLIENT_CONFIG
//! (46), and PROXIED_CLIENTS (19003), a proxy's heartbeat for its clients. See "Heartbeats" in docs/internals/protocol.md.

use std::time::{Duration, Instant};

use protocol::bodies::check_client::CheckClientConfig;
use protocol::bodies::heartbeat::{ConsumerData, HeartbeatData};
use protocol::bodies::proxied::ProxiedClients;
use protocol::bodies::topic_config::{TopicConfig, topic_sys_flag};
use protocol::frame::FrameView;
use protocol::json::JsonBody;
use protocol::requests::{ConsumerGroup, HeartbeatReply, UnregisterClient};
use remoting::Peer;

use crate::base::error::ResponseError;
use crate::catalog::ordered_use;
use crate::catalog::tables::clients::check_id;
use crate::catalog::tables::groups;
use crate::catalog::tables::requesters::Proof;
use crate::catalog::tables::topics::retry_topic_config;
use crate::log::writes::acks::AckCondition;
use crate::messaging::reads::selector;
use crate::messaging::response::HandlerResult;
use crate::messaging::subscriptions::{read_history, start_time};
use crate::server::broker::Broker;
use crate::server::request::auth;

/// Maximum size of a heartbeat in bytes. It stays in memory for the lifetime of the connection.
const MAX_HEARTBEAT: usize = 1 << 20;
/// How long a first heartbeat waits for its new groups to be replicated. Starting consumers time out after 3 s.
const MAX_REPLICATION_WAIT: Duration = Duration::from_secs(1);

/// Decodes a heartbeat, rejecting oversized ones.
pub fn read_heartbeat(text: &[u8]) -> Result<HeartbeatData, ResponseError> {
    if text.len() > MAX_HEARTBEAT {
        let remark = format!("heartbeat of {} bytes is more than {MAX_HEARTBEAT}", text.len());
        return Err(ResponseError::invalid(remark));
    }

    protocol::json::check_request(text)?;
    let mut data = HeartbeatData::decode(text)?;
    check_id(&data.client_id)?;

    // As in Java, skip groups with invalid names and register the client's other groups.
    data.consumer_data_set.retain(|consumer| groups::check_name(&consumer.group_name).is_ok());
    Ok(data)
}

/// Registers a client's groups. Creates missing consumer groups, retry topics and start times, and then returns a
/// condition for their replication.
pub fn heartbeat(
    broker: &Broker,
    peer: &Peer,
    frame: &FrameView<'_>,
    data: &HeartbeatData,
) -> Result<(HeartbeatReply, Option<AckCondition>), ResponseError> {
    let mut is_new = false;
    let mut has_started = false;
    for consumer in data.consumer_data_set.iter().filter(|_| !data.without_sub) {
        is_new |= create_group(broker, &consumer.group_name, consumer.unit_mode)?;
        ordered_use::on_heartbeat(broker, consumer);
        has_started |=
            broker.groups.get(&consumer.group_name).is_some() && start_time::on_heartbeat(broker, consumer);
    }
    read_history::on_heartbeat(broker, data);
    if has_started {
        start_time::save(broker);
        is_new = true;
    }

    broker.requesters.record(peer, &data.client_id, Proof::Heartbeat, auth::user(broker, peer, frame));
    let sub_change = broker.clients.heartbeat(
        peer,
        &frame.header,
        data,
        |g| broker.notifies_consumers(g),
        Instant::now(),
    )?;

    let mut condition =
        if is_new && broker.role.is_master() { broker.metadata.ack_condition(broker) } else { None };
    condition.iter_mut().for_each(|condition| condition.cap_deadline(Instant::now() + MAX_REPLICATION_WAIT));
    Ok((HeartbeatReply { heartbeat_v2: true, sub_change }, condition))
}

/// Registers only the producers of a forwarded heartbeat: the forwarding member relays transaction checks, but not
/// requests to consumers.
pub fn forwarded_heartbeat(
    broker: &Broker,
    peer: &Peer,
    frame: &FrameView<'_>,
) -> Result<HandlerResult, ResponseError> {
    let data = HeartbeatData { consumer_data_set: Vec::new(), ..read_heartbeat(frame.body)? };
    broker.clients.heartbeat(peer, &frame.header, &data, |_| false, Instant::now())?;
    Ok(HandlerResult::success())
}

/// Registers the clients behind a proxy. Also creates retry topics, because tools use them to find a group's brokers.
pub fn proxied(broker: &Broker, peer: &Peer, changes: &ProxiedClients) -> Result<(), ResponseError> {
    broker.clients.on_proxied(peer, changes, Instant::now())?;

    for group in groups_that_belong_here(broker, changes) {
        if let Err(error) = create_group(broker, &group, false) {
            tracing::debug!(group, "group not created: {}", error.remark);
        }
    }
    Ok(())
}

/// Proxies report every consumer to every master. Where its group does not belong, a copy with default settings could
/// later replace the real one.
fn groups_that_belong_here(broker: &Broker, changes: &ProxiedClients) -> Vec<String> {
    // This is the periodic request. If a topic has arrived after its consumers, their pops have created their groups.
    if *changes == ProxiedClients::default() {
        let mut groups = broker.clients.proxied_groups();
        groups.retain(|group| broker.groups.get(group).is_some());
        return groups;
    }

    let has_its_topic = |consumer: &&ConsumerData| {
        consumer.subscription_data_set.iter().any(|data| broker.topics.get(&data.topic).is_some())
    };
    let consumers = changes.joined.iter().filter_map(|client| client.consumer.as_ref());
    consumers.filter(has_its_topic).map(|consumer| consumer.group_name.clone()).collect()
}

/// Creates a consumer group and its retry topic. Returns whether either was missing.
fn create_group(broker: &Broker, name: &str, is_unit: bool) -> Result<bool, ResponseError> {
    let mut is_new = broker.groups.get(name).is_none();
    let Some(group) = broker.group_or_create(name)? else { return Ok(is_new) };

    let topic_sys_flag = if is_unit { topic_sys_flag::UNIT_SUB } else { 0 };
    let retry = TopicConfig { topic_sys_flag, ..retry_topic_config(name, group.retry_queue_nums.max(1)) };
    if broker.topics.get(&retry.topic_name).is_none() {
        is_new = true;
        // The heartbeat succeeds anyway, for example on a full disk. The next one retries.
        if let Err(error) = broker.put_topic_if_absent(retry) {
            tracing::debug!(group = name, "retry topic not created yet: {}", error.remark);
        }
    }
    Ok(is_new)
}

/// Removes a client from a producer group, a consumer group or both.
pub fn unregister(broker: &Broker, peer: &Peer, r: &UnregisterClient<'_>) {
    let producers = r.producer_group.as_deref();
    let consumers = r.consumer_group.as_deref();
    broker.clients.unregister(peer, producers, consumers, |g| broker.notifies_consumers(g));
}

/// Returns the encoded list of the clients of a consumer group.
pub fn consumer_list(broker: &Broker, r: &ConsumerGroup<'_>) -> Result<Vec<u8>, ResponseError> {
    let list = broker.clients.consumer_list(&r.consumer_group);
    if list.ids.is_empty() {
        return Err(ResponseError::failed(format!("no consumer for this group, {}", r.consumer_group)));
    }
    Ok(list.body.clone())
}

/// Checks that the broker supports a consumer's filter expression.
pub fn check_config(broker: &Broker, r: &CheckClientConfig) -> Result<(), ResponseError> {
    let subscription = &r.subscription_data;
    selector::read(&broker.expressions, Some(&subscription.expression_type), &subscription.sub_string)
        .map(drop)
}
