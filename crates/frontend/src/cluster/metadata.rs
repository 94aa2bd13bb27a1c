//! Routes and settings of topics, consumer groups and brokers.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use protocol::bodies::route::TopicRouteData;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::TopicConfig;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::reasons::Rejection;
use protocol::requests::{EncodeExt, Fields, NoFields};
use queue_list::LayoutState;
use tokio::time::Instant;

use super::server::{Failure, Request, numeric_field};
pub use super::topic::{FixedList, Topic, is_readable, only_stores_list};
use super::{CALL_TIMEOUT, Cluster, first_success};
use crate::error::{Code, ResponseError, Result};

/// Brokers reject an outdated queue list for at least 30 s. After that, its queues can be open for other keys.
const MAX_LIST_AGE: Duration = Duration::from_secs(15);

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

impl Cluster {
    pub async fn topic(self: &Arc<Self>, name: &str) -> Result<Arc<Topic>> {
        self.topics.get(name, |old| Box::pin(self.clone().fetch_topic(name.to_owned(), old))).await
    }

    /// Asks the name servers for a route. It is not cached.
    pub async fn route(&self, fields: &(dyn EncodeExt + Sync)) -> Result<TopicRouteData> {
        let route: TopicRouteData =
            self.query_name_servers(Request::new(RequestCode::GET_ROUTEINFO_BY_TOPIC, fields)).await?;

        let unknown = route.broker_datas.iter().filter(|group| self.master(&group.broker_name).is_none());
        unknown.for_each(|group| self.on_listed(group));
        Ok(route)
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
        let requested_at = Instant::now();
        let fields = Fields(&[("topic", &name)]);
        let route = self.route(&fields).await.map_err(|error| match &old {
            // Not a deletion: the name server has just started, or the topic's brokers are restarting.
            Some(old)
                if error.reason == Some(Rejection::RegistrationPending)
                    || old.brokers.iter().any(|broker| self.is_unavailable(&broker.broker_name)) =>
            {
                ResponseError::internal(error.message)
            }
            _ => error,
        })?;

        let mut groups = route.queue_datas.clone();
        // A master that is down would delay each refresh while sends wait for a new list.
        groups
            .sort_by_cached_key(|group| (!self.is_healthy(&group.broker_name), group.write_queue_nums == 0));
        let brokers = Vec::from_iter(groups.into_iter().map(|group| group.broker_name));
        let request = Request::new(RequestCode::GET_TOPIC_CONFIG, &fields);
        let config = match self.query_any::<TopicConfig>(&brokers, request).await {
            Ok(config) => config,
            Err(error) => old.as_ref().ok_or(error)?.config.clone(),
        };
        let topic = Topic::of_route(&route, config, old.as_deref());
        *topic.confirmed_at.lock() = Some(requested_at);
        Ok(topic)
    }

    /// Checks an old queue list with the master that a send goes to. The cache returns a route of any age while the name
    /// servers are slow or down.
    pub(crate) async fn confirm_list(
        &self,
        name: &str,
        topic: &Topic,
        broker: &str,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let Some(revision) = topic.list.as_ref().and_then(|list| list.revision.as_deref()) else {
            return Ok(());
        };
        let now = Instant::now();
        if topic.confirmed_at.lock().is_some_and(|at| now < at + MAX_LIST_AGE) {
            return Ok(());
        }

        let fields = Fields(&[("topic", name)]);
        let response =
            Box::pin(self.attempt(broker, Request::new(RequestCode::GET_TOPIC_CONFIG, &fields), deadline))
                .await;
        let config = response.ok().and_then(|response| TopicConfig::decode(&response.body).ok());
        let is_current =
            |state: LayoutState| !state.is_sealed() && Some(state.current.revision) <= revision.parse().ok();
        if !config.is_some_and(|config| {
            LayoutState::read(&config.attributes).is_ok_and(|state| state.is_none_or(is_current))
        }) {
            return Err(Failure::Unavailable(format!(
                "{broker} has not confirmed the queue list of topic {name}"
            )));
        }

        *topic.confirmed_at.lock() = Some(now);
        Ok(())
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
