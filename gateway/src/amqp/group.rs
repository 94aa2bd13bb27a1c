//! Manages the consumer group behind a JMS queue or named subscription. A group attribute describes the subscription,
//! and the group's members are the gateways that have consumers for it.

use std::time::Duration;

use frontend::cluster::metadata::Topic;
use frontend::cluster::server::Request;
use frontend::cluster::{CALL_TIMEOUT, first_success};
use frontend::error::{Code, ResponseError, success};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, HeartbeatData, SubscriptionData};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::names::{DLQ_PREFIX, retry_topic};
use protocol::requests::{EncodeExt, Fields, NoFields};
use remoting::{Caller, Response};
use tokio::time::{Instant, sleep};

use super::error::{Condition, Error, ensure};
use super::selector::Selector;
use super::terminus::{Kind, Subscription};
use crate::state::Gateway;

/// Group attribute that holds the subscription's kind, topic and selector, separated by spaces.
const ATTRIBUTE: &str = "jms.subscription";
const KINDS: [(&str, Kind); 3] =
    [("shared", Kind::Shared), ("durable", Kind::Durable), ("shared-durable", Kind::SharedDurable)];

pub struct Group<'a> {
    gateway: &'a Gateway,
    name: &'a str,
    /// The user whose shares of the brokers' limits the group uses.
    caller: Option<&'a Caller>,
    deadline: Instant,
}

impl<'a> Group<'a> {
    /// Creates a handle whose calls share one deadline of `sendTimeoutMillis`.
    pub fn new(gateway: &'a Gateway, name: &'a str, caller: Option<&'a Caller>) -> Group<'a> {
        Group { gateway, name, caller, deadline: Instant::now() + gateway.config.send_timeout }
    }

    /// Joins the group, which creates it if the brokers allow that.
    pub async fn send_heartbeat(&self, topic: &str, route: &Topic) {
        let all = SubscriptionData { topic: topic.to_owned(), sub_string: "*".into(), ..Default::default() };
        let consumer = ConsumerData {
            consume_type: ConsumeType::ConsumePop,
            group_name: self.name.to_owned(),
            subscription_data_set: vec![all],
            ..Default::default()
        };
        let client_id = self.gateway.amqp.id.clone();
        let body =
            HeartbeatData { client_id, consumer_data_set: vec![consumer], ..Default::default() }.encode();
        let request = Request { body: &body, ..self.request(RequestCode::HEART_BEAT, &NoFields) };
        self.try_each(request, |broker| route.is_on(broker)).await;
    }

    pub async fn unregister(&self) {
        let fields = [("clientID", &*self.gateway.amqp.id), ("consumerGroup", self.name)];
        self.try_all(RequestCode::UNREGISTER_CLIENT, &fields).await;
    }

    pub async fn is_used_elsewhere(&self) -> bool {
        let fields = [("consumerGroup", self.name)];
        let lists = self.try_all(RequestCode::GET_CONSUMER_CONNECTION_LIST, &fields).await;
        let lists = lists.iter().filter_map(|list| ConsumerConnection::decode(&list.body).ok());
        lists.flat_map(|list| list.connection_set).any(|member| member.client_id != self.gateway.amqp.id)
    }

    /// Fails if another gateway uses the subscription. Waits for a gateway whose consumer has just left to unregister.
    pub async fn check_unused(&self) -> Result<(), Error> {
        let until = Instant::now() + CALL_TIMEOUT;
        while self.is_used_elsewhere().await {
            ensure!(
                Instant::now() < until,
                Locked,
                "subscription {} is in use at another gateway",
                self.name
            );
            sleep(Duration::from_millis(100)).await;
        }
        Ok(())
    }

    /// Checks that a queue's group exists or can be created.
    pub async fn open_queue(&self, topic: &str, route: &Topic) -> Result<(), ResponseError> {
        let fields = [("consumerGroup", self.name), ("topic", topic), ("queueId", "-1")];
        let probe = |broker| self.call(broker, RequestCode::NOTIFICATION, &fields);
        first_success(route.broker_names().into_iter().map(probe).collect()).await?;
        // Dead letters retain their attempt count, so one that is only released would be dead-lettered again.
        if topic.starts_with(DLQ_PREFIX) {
            for broker in route.broker_names() {
                self.edit(broker, |config| config.retry_max_times = i32::MAX).await?;
            }
        }
        Ok(())
    }

    /// Returns the subscription stored in this group. Unless it equals `desired`, all brokers of the wanted topic must
    /// respond.
    pub async fn find(
        &self,
        desired: Option<(&Subscription, &Topic)>,
    ) -> Result<Option<Subscription>, ResponseError> {
        let mut pending = FuturesUnordered::new();
        for broker in desired.map(|(_, route)| route.broker_names()).unwrap_or_default() {
            pending.push(self.config(broker));
        }
        let mut found = None;
        while let Some(config) = pending.next().await {
            match config?.and_then(|config| subscription_of(&config)) {
                same if same.as_ref() == desired.map(|(desired, _)| desired) => return Ok(same),
                other => found = found.or(other),
            }
        }
        let others = self.try_all(RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &[("group", self.name)]).await;
        if others.is_empty() {
            return Err(ResponseError::new(Code::ProxyTimeout, "no master responds"));
        }
        Ok(found.or_else(|| {
            others.iter().find_map(|other| subscription_of(&JsonBody::decode(&other.body).ok()?))
        }))
    }

    pub async fn look_up(&self) -> Result<Subscription, Error> {
        let missing = || Condition::NotFound.error(format_args!("subscription {} does not exist", self.name));
        self.find(None).await?.ok_or_else(missing)
    }

    /// Creates a subscription at the end of its topic. The attribute is written only after all offsets, so this is safe
    /// to retry.
    pub async fn create(&self, subscription: &Subscription, route: &Topic) -> Result<(), ResponseError> {
        let Subscription { kind, topic, selector, .. } = subscription;
        for broker in &route.brokers {
            for queue in 0..broker.read_queue_nums {
                self.start_at_end(&broker.broker_name, topic, queue).await?;
            }
        }
        let kind = KINDS.iter().find(|known| known.1 == *kind).map_or("", |known| known.0);
        let value = format!("{kind} {topic} {}", selector.text());
        for broker in route.broker_names() {
            self.edit(broker, |config| _ = config.attributes.insert(ATTRIBUTE.into(), value.clone())).await?;
        }
        Ok(())
    }

    /// Deletes the group with its offsets and retries. Its dead letters stay.
    pub async fn delete(&self, topic: &str) -> Result<(), ResponseError> {
        // With `groupName`, brokers keep a retry topic that another group shares.
        let fields = [("groupName", self.name), ("cleanOffset", "true"), ("topic", &retry_topic(self.name))];
        match self.gateway.cluster.topic(topic).await {
            Ok(route) => {
                for broker in route.broker_names() {
                    self.call(broker, RequestCode::DELETE_SUBSCRIPTIONGROUP, &fields).await?;
                }
            }
            Err(error) if error.code == Code::TopicNotFound => {}
            Err(error) => return Err(error),
        }
        // Broker groups that were added later have a copy, even without the topic.
        for code in [RequestCode::DELETE_SUBSCRIPTIONGROUP, RequestCode::DELETE_TOPIC_IN_BROKER] {
            self.try_all(code, &fields).await;
        }
        Ok(())
    }

    /// Sets a missing consumer offset to the end of the queue. The end is read first, so that no later message is
    /// skipped if another gateway creates the subscription concurrently.
    async fn start_at_end(&self, broker: &str, topic: &str, queue: i32) -> Result<(), ResponseError> {
        let end = self.gateway.cluster.offset(broker, topic, queue, None, self.deadline).await?.to_string();
        let fields = [
            ("consumerGroup", self.name),
            ("topic", topic),
            ("queueId", &queue.to_string()),
            ("setZeroIfNotFound", "false"),
            ("commitOffset", &end),
        ];
        let fields = Fields(&fields);
        let attempt = |code| self.gateway.cluster.attempt(broker, self.request(code, &fields), self.deadline);
        let known = attempt(RequestCode::QUERY_CONSUMER_OFFSET).await?;
        if known.code != ResponseCode::QUERY_NOT_FOUND {
            return success(known).map(drop);
        }
        // Never retried, because the subscription could have advanced in the meantime.
        success(attempt(RequestCode::UPDATE_CONSUMER_OFFSET).await?).map(drop)
    }

    async fn config(&self, broker: &str) -> Result<Option<SubscriptionGroupConfig>, ResponseError> {
        match self.call(broker, RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &[("group", self.name)]).await {
            Err(error) if error.code == Code::ConsumerGroupNotFound => Ok(None),
            response => JsonBody::decode(&response?.body).map(Some).map_err(ResponseError::internal),
        }
    }

    async fn edit(
        &self,
        broker: &str,
        change: impl FnOnce(&mut SubscriptionGroupConfig),
    ) -> Result<(), ResponseError> {
        let mut config = SubscriptionGroupConfig {
            group_name: self.name.to_owned(),
            ..self.config(broker).await?.unwrap_or_default()
        };
        change(&mut config);
        let request = Request {
            body: &config.encode(),
            ..self.request(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields)
        };
        self.gateway.cluster.call_with_retry(broker, request, self.deadline).await.map(drop)
    }

    fn request<'r>(&'r self, code: RequestCode, fields: &'r (dyn EncodeExt + Sync)) -> Request<'r> {
        Request::new(code, fields).charged_to(self.caller)
    }

    async fn call(
        &self,
        broker: &str,
        code: RequestCode,
        fields: &[(&str, &str)],
    ) -> Result<Response, ResponseError> {
        self.gateway.cluster.call_with_retry(broker, self.request(code, &Fields(fields)), self.deadline).await
    }

    /// Sends a request once to every master and returns the responses received.
    async fn try_all(&self, code: RequestCode, fields: &[(&str, &str)]) -> Vec<Response> {
        self.try_each(self.request(code, &Fields(fields)), |_| true).await
    }

    /// Sends a request once to each selected master and returns the responses received.
    async fn try_each(&self, request: Request<'_>, is_target: impl Fn(&str) -> bool) -> Vec<Response> {
        let (masters, mut calls) = (self.gateway.cluster.all_masters().await, Vec::new());
        for (_, master) in masters.iter().filter(|(broker, _)| is_target(broker)) {
            calls.push(master.call(request, Instant::now() + CALL_TIMEOUT));
        }
        join_all(calls).await.into_iter().flatten().collect()
    }
}

fn subscription_of(config: &SubscriptionGroupConfig) -> Option<Subscription> {
    let mut parts = config.attributes.get(ATTRIBUTE)?.splitn(3, ' ');
    let (kind, topic) = (parts.next()?, parts.next()?.to_owned());
    let (_, kind) = KINDS.into_iter().find(|known| known.0 == kind)?;
    let selector = Selector::parse(parts.next().unwrap_or("")).ok()?;
    Some(Subscription { kind, topic, group: config.group_name.clone(), selector })
}
