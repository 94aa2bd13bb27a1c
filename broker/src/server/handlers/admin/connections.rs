//! Lists connected producers and consumers from their heartbeats, for admin tools.

use std::time::Instant;

use protocol::bodies::connection::{
    ConsumerConnection, GroupSubscription, ProducerConnection, ProducerTableInfo,
};
use protocol::codes::ResponseCode;
use protocol::requests::{ConsumerGroup, GroupOnTopic, ProducerGroup};

use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::server::broker::Broker;

/// Returns the connections and subscriptions of a consumer group.
pub fn consumers(broker: &Broker, r: &ConsumerGroup<'_>) -> Result<ConsumerConnection, ResponseError> {
    let offline = || {
        ResponseError::new(
            ResponseCode::CONSUMER_NOT_ONLINE,
            format!("the consumer group[{}] not online", r.consumer_group),
        )
    };
    broker.clients.consumer_connection(&r.consumer_group).ok_or_else(offline)
}

/// Returns the connections of a producer group.
pub fn producers(broker: &Broker, r: &ProducerGroup<'_>) -> Result<ProducerConnection, ResponseError> {
    let missing = || ResponseError::failed(format!("the producer group[{}] not exist", r.producer_group));
    broker.clients.producer_connection(&r.producer_group).ok_or_else(missing)
}

/// Returns a group's subscription to a topic, which is empty while no consumer is connected.
pub fn subscription(broker: &Broker, r: GroupOnTopic<'_>) -> GroupSubscription {
    let connected = broker.clients.consumer_connection(&r.group);
    let subscription_data = connected.and_then(|mut group| group.subscription_table.remove(&*r.topic));
    GroupSubscription { group: r.group.into(), subscription_data, topic: r.topic.into() }
}

/// Returns the producers of all groups.
pub fn all_producers(broker: &Broker) -> ProducerTableInfo {
    broker.clients.producers(Instant::now(), now_ms())
}
