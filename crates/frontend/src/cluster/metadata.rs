//! Routes and settings of topics, consumer groups and brokers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use protocol::bodies::route::{QueueData, TopicRouteData};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::properties::java_hash;
use protocol::requests::{Fields, NoFields, REGISTRATION_PENDING};
use tokio::time::Instant;

use super::server::{Request, numeric_field};
use super::{CALL_TIMEOUT, Cluster, first_success};
use crate::error::{Code, ResponseError, Result};

pub struct Topic {
    /// Broker groups sorted by name, including those without a master.
    pub brokers: Vec<QueueData>,
    /// The topic's `message.type` attribute, or empty.
    pub kind: String,
    /// Index in `brokers` and queue id of each writable queue.
    writable: Vec<(usize, i32)>,
    sends: AtomicUsize,
    receives: AtomicUsize,
}

impl Topic {
    fn new(mut brokers: Vec<QueueData>, kind: String, cursor: usize) -> Topic {
        brokers.sort_by(|a, b| a.broker_name.cmp(&b.broker_name));
        let open = brokers.iter().enumerate().filter(|(_, broker)| perm::is_writeable(broker.perm));
        let writable =
            open.flat_map(|(at, broker)| (0..broker.write_queue_nums).map(move |id| (at, id))).collect();
        Topic { brokers, kind, writable, sends: cursor.into(), receives: cursor.into() }
    }

    /// Returns the queue of a message group or lite topic: the one that Java's proxy chooses.
    pub fn queue_of(&self, key: &str) -> Option<(&str, i32)> {
        self.writable
            .get(jump_hash(java_hash(key).into(), self.writable.len()))
            .map(|queue| self.named(queue))
    }

    /// Returns the writable queues, starting at the next one on each call.
    pub fn queues_round_robin(&self) -> impl Iterator<Item = (&str, i32)> + Clone {
        rotated(&self.writable, &self.sends).map(|queue| self.named(queue))
    }

    pub fn writable_groups(&self) -> impl Iterator<Item = &str> {
        let is_writable =
            |broker: &&QueueData| perm::is_writeable(broker.perm) && broker.write_queue_nums > 0;
        self.brokers.iter().filter(is_writable).map(|broker| &*broker.broker_name)
    }

    /// Returns the part of the route that is in one broker group.
    pub fn only(&self, broker: &str) -> Topic {
        let brokers = self.brokers.iter().filter(|known| known.broker_name == broker).cloned().collect();
        Topic::new(brokers, self.kind.clone(), 0)
    }

    /// Returns the readable broker groups.
    pub fn readable(&self) -> impl Iterator<Item = &str> {
        self.brokers.iter().filter(|broker| is_readable(broker)).map(|broker| &*broker.broker_name)
    }

    /// Returns the readable broker groups, starting at the next one on each call.
    pub fn readable_round_robin(&self) -> impl Iterator<Item = &str> + Clone {
        rotated(&self.brokers, &self.receives)
            .filter(|broker| is_readable(broker))
            .map(|broker| &*broker.broker_name)
    }

    pub fn broker_names(&self) -> Vec<&str> {
        self.brokers.iter().map(|broker| &*broker.broker_name).collect()
    }

    pub fn is_on(&self, broker: &str) -> bool {
        self.brokers.iter().any(|known| known.broker_name == broker)
    }

    fn named(&self, (broker, id): &(usize, i32)) -> (&str, i32) {
        (&self.brokers[*broker].broker_name, *id)
    }
}

/// The settings of a master, by key.
pub struct BrokerSettings(HashMap<String, String>);

impl BrokerSettings {
    pub fn number(&self, key: &str) -> Option<i64> {
        self.0.get(key)?.parse().ok()
    }

    pub fn flag(&self, key: &str) -> bool {
        self.0.get(key).is_some_and(|value| value == "true")
    }
}

pub fn is_readable(broker: &QueueData) -> bool {
    perm::is_readable(broker.perm) && broker.read_queue_nums > 0
}

fn rotated<'a, T>(all: &'a [T], cursor: &AtomicUsize) -> impl Iterator<Item = &'a T> + Clone + use<'a, T> {
    let (behind, ahead) = all.split_at(cursor.fetch_add(1, Relaxed) % all.len().max(1));
    ahead.iter().chain(behind)
}

/// Lamping and Veach's jump consistent hash.
fn jump_hash(key: i64, buckets: usize) -> usize {
    let (mut state, mut bucket) = (key as u64, 0);
    loop {
        state = state.wrapping_mul(2_862_933_555_777_941_757).wrapping_add(1);
        let next = ((bucket + 1) as f64 / (((state >> 33) + 1) as f64 / 2_147_483_648.0)) as usize;
        if next >= buckets {
            return bucket;
        }
        bucket = next;
    }
}

impl Cluster {
    pub async fn topic(self: &Arc<Self>, name: &str) -> Result<Arc<Topic>> {
        self.topics.get(name, |old| Box::pin(self.clone().fetch_topic(name.to_owned(), old))).await
    }

    /// Returns a group's settings, from the brokers of `topic` if one is given; the defaults if it does not exist yet.
    pub async fn group(
        self: &Arc<Self>,
        name: &str,
        topic: Option<&Topic>,
    ) -> Result<Arc<SubscriptionGroupConfig>> {
        let brokers = || topic.map(|topic| topic.brokers.iter().map(|b| b.broker_name.clone()).collect());
        self.groups.get(name, |_| Box::pin(self.clone().fetch_group(name.to_owned(), brokers()))).await
    }

    pub async fn settings(self: &Arc<Self>, broker: &str) -> Result<Arc<BrokerSettings>> {
        self.settings.get(broker, |_| Box::pin(self.clone().fetch_settings(broker.to_owned()))).await
    }

    /// Returns whether `broker`, taken from a client's POP receipt handle, names a known broker group.
    pub async fn has_broker(self: &Arc<Self>, broker: &str, topic: &str) -> Result<bool> {
        Ok(self.master(broker).is_some() || self.topic(topic).await?.is_on(broker))
    }

    /// Returns all broker groups, the healthy ones first.
    pub async fn broker_names(&self) -> Vec<String> {
        let mut masters = self.all_masters().await;
        masters.sort_by_cached_key(|(_, server)| server.is_avoided());
        masters.into_iter().map(|(name, _)| name).collect()
    }

    /// Returns the offset that a queue had reached at the time `at_ms`, or its end if no time is given.
    pub async fn offset(
        &self,
        broker: &str,
        topic: &str,
        queue_id: i32,
        at_ms: Option<i64>,
        deadline: Instant,
    ) -> Result<i64> {
        let code = at_ms.map_or(RequestCode::GET_MAX_OFFSET, |_| RequestCode::SEARCH_OFFSET_BY_TIMESTAMP);
        let (queue_id, timestamp) = (queue_id.to_string(), at_ms.unwrap_or(0).to_string());
        let fields = Fields(&[("topic", topic), ("queueId", &queue_id), ("timestamp", &timestamp)]);
        numeric_field(&self.call_with_retry(broker, Request::new(code, &fields), deadline).await?, "offset")
    }

    async fn fetch_topic(self: Arc<Self>, name: String, old: Option<Arc<Topic>>) -> Result<Topic> {
        let fields = Fields(&[("topic", &name)]);
        let result =
            self.query_name_servers(Request::new(RequestCode::GET_ROUTEINFO_BY_TOPIC, &fields)).await;
        let route: TopicRouteData = result.map_err(|error| match &old {
            // Not a deletion: the name server has just started, or the topic's brokers are restarting.
            Some(old)
                if error.message.contains(REGISTRATION_PENDING)
                    || old.brokers.iter().any(|broker| self.is_unavailable(&broker.broker_name)) =>
            {
                ResponseError::internal(error.message)
            }
            _ => error,
        })?;
        let unknown = route.broker_datas.iter().filter(|group| self.master(&group.broker_name).is_none());
        unknown.for_each(|group| self.on_listed(group));
        let brokers: Vec<_> = route.queue_datas.iter().map(|broker| broker.broker_name.clone()).collect();
        let kind = match self
            .query_any::<TopicConfig>(&brokers, Request::new(RequestCode::GET_TOPIC_CONFIG, &fields))
            .await
        {
            Ok(mut config) => config.attributes.remove("message.type").unwrap_or_default(),
            Err(error) => old.as_ref().ok_or(error)?.kind.clone(),
        };
        Ok(Topic::new(route.queue_datas, kind, old.map_or(0, |old| old.sends.load(Relaxed) + 1)))
    }

    /// Returns whether a known master has failed recently or is missing from the name servers' list.
    fn is_unavailable(&self, broker: &str) -> bool {
        self.masters.read().get(broker).is_some_and(|master| {
            master.server.is_avoided() || master.last_listed.elapsed() > 2 * super::POLL_INTERVAL
        })
    }

    async fn fetch_group(
        self: Arc<Self>,
        name: String,
        brokers: Option<Vec<String>>,
    ) -> Result<SubscriptionGroupConfig> {
        let brokers = match brokers {
            Some(brokers) => brokers,
            None => self.broker_names().await,
        };
        let fields = Fields(&[("group", &name)]);
        match self.query_any(&brokers, Request::new(RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &fields)).await
        {
            // Older Java brokers report a missing group only in the remark.
            Err(error)
                if error.code == Code::ConsumerGroupNotFound
                    || error.message.contains("No group in this broker") =>
            {
                Ok(SubscriptionGroupConfig::default())
            }
            other => other,
        }
    }

    async fn fetch_settings(self: Arc<Self>, broker: String) -> Result<BrokerSettings> {
        let request = Request::new(RequestCode::GET_BROKER_CONFIG, &NoFields);
        let response = self.call_with_retry(&broker, request, Instant::now() + CALL_TIMEOUT).await?;
        let text = String::from_utf8_lossy(&response.body);
        let pairs = text.lines().filter_map(|line| line.split_once('='));
        Ok(BrokerSettings(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()))
    }

    async fn query_any<T: JsonBody>(&self, brokers: &[String], request: Request<'_>) -> Result<T> {
        let deadline = Instant::now() + CALL_TIMEOUT;
        let attempts = brokers.iter().map(|broker| self.call_with_retry(broker, request, deadline)).collect();
        T::decode(&first_success(attempts).await?.body).map_err(ResponseError::internal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values come from Guava's `Hashing.consistentHash`.
    #[test]
    fn message_groups_map_to_the_same_queues_as_in_the_java_proxy() {
        let bucket = |key| jump_hash(java_hash(key).into(), 100);
        assert_eq!(["", "a", "order-4711", "größe", "customer-123456"].map(bucket), [0, 29, 20, 73, 65,]);
    }
}
