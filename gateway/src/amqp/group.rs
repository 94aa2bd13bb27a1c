//! Manages the consumer group behind a JMS queue or named subscription. A group attribute describes the subscription,
//! and the group's members are the gateways that have consumers for it.

use std::sync::Arc;
use std::time::Duration;

use client::broker::Queue;
use client::now_ms;
use frontend::cluster::metadata::Topic;
use frontend::cluster::server::Request;
use frontend::cluster::{CALL_TIMEOUT, HEDGE_DELAY, first_success};
use frontend::error::{Code, ResponseError, success};
use futures::future::join_all;
use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::heartbeat::{ConsumeType, ConsumerData, HeartbeatData, SubscriptionData};
use protocol::bodies::route::QueueData;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::names::{DLQ_PREFIX, retry_topic};
use protocol::requests::{EncodeExt, Fields, NoFields};
use remoting::{Caller, Response};
use tokio::time::{Instant, sleep};

use super::Amqp;
use super::error::{Condition, Error, ensure};
use super::selector::Selector;
use super::terminus::{Kind, Subscription};
use crate::outages::Call;

/// Group attribute that holds the subscription's kind, topic and selector, separated by spaces.
const ATTRIBUTE: &str = "jms.subscription";
/// Group attribute that holds when the subscription was created, in Unix ms.
const START_ATTRIBUTE: &str = "jms.start";
/// A broker group that is entered late is read from this long before a subscription's start, because the gateway's
/// clock may be ahead of the broker's.
const MAX_CLOCK_SKEW_MS: i64 = 5000;
const KINDS: [(&str, Kind); 3] =
    [("shared", Kind::Shared), ("durable", Kind::Durable), ("shared-durable", Kind::SharedDurable)];

/// A named subscription as each broker group stores it.
#[derive(Clone)]
pub struct Record {
    pub subscription: Subscription,
    /// `None` if an older gateway created it. A broker group without its record is then read from the oldest message.
    pub start_ms: Option<i64>,
}

/// Where a subscription starts to read a queue.
#[derive(Clone, Copy)]
pub enum Start {
    End,
    /// At the messages that were stored since this time of the gateway's clock, in Unix ms.
    Since(i64),
}

pub struct Group<'a> {
    amqp: &'a Amqp,
    name: &'a str,
    /// The user whose shares of the brokers' limits the group uses.
    caller: Option<&'a Caller>,
    deadline: Instant,
}

impl<'a> Group<'a> {
    /// Creates a handle whose calls share one deadline of `sendTimeoutMillis`.
    pub fn new(amqp: &'a Amqp, name: &'a str, caller: Option<&'a Caller>) -> Group<'a> {
        Group { amqp, name, caller, deadline: Instant::now() + amqp.gateway.config.send_timeout }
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
        let client_id = self.amqp.id.clone();
        let body =
            HeartbeatData { client_id, consumer_data_set: vec![consumer], ..Default::default() }.encode();
        let request = Request { body: &body, ..self.request(RequestCode::HEART_BEAT, &NoFields) };
        self.try_each(request, |broker| route.is_on(broker)).await;
    }

    pub async fn unregister(&self) {
        let fields = [("clientID", &*self.amqp.id), ("consumerGroup", self.name)];
        self.try_all(RequestCode::UNREGISTER_CLIENT, &fields).await;
    }

    pub async fn is_used_elsewhere(&self) -> bool {
        let fields = [("consumerGroup", self.name)];
        let lists = self.try_all(RequestCode::GET_CONSUMER_CONNECTION_LIST, &fields).await;
        let lists = lists.iter().filter_map(|list| ConsumerConnection::decode(&list.body).ok());
        lists.flat_map(|list| list.connection_set).any(|member| member.client_id != self.amqp.id)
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
        let brokers = self.amqp.gateway.outages.prefer_responsive(route.broker_names());
        first_success(brokers.into_iter().map(probe).collect()).await.map(drop).map_err(|error| {
            match error.code {
                Code::ConsumerGroupNotFound => ResponseError::new(
                    error.code,
                    format_args!(
                        "consumer group {0} does not exist; run: gantry group create '{0}'",
                        self.name
                    ),
                ),
                _ => error,
            }
        })
    }

    /// Prepares a broker group for the readers of a queue.
    pub async fn enter_queue(&self, broker: &str, topic: &str) -> Result<(), ResponseError> {
        // Dead letters retain their attempt count, so one that is only released would be dead-lettered again.
        if topic.starts_with(DLQ_PREFIX) {
            self.edit(broker, |config| config.retry_max_times = i32::MAX).await?;
        }
        Ok(())
    }

    /// Returns the newest record of this group in the available broker groups, preferring those of `route`.
    pub async fn find(&self, route: Option<&Topic>) -> Result<Option<Record>, ResponseError> {
        let brokers = route.map(Topic::broker_names).unwrap_or_default();
        let configs =
            self.amqp.gateway.outages.call_available(brokers, |broker| Box::pin(self.config(broker))).await?;
        if let Some(record) = newest_record(configs.into_iter().filter_map(|(_, config)| config)) {
            return Ok(Some(record));
        }
        let others = self.try_all(RequestCode::GET_SUBSCRIPTIONGROUP_CONFIG, &[("group", self.name)]).await;
        if others.is_empty() {
            return Err(ResponseError::new(Code::ProxyTimeout, "no master responds"));
        }
        Ok(newest_record(others.iter().filter_map(|other| JsonBody::decode(&other.body).ok())))
    }

    pub async fn look_up(&self) -> Result<Subscription, Error> {
        let missing = || Condition::NotFound.error(format_args!("subscription {} does not exist", self.name));
        self.find(None).await?.map(|record| record.subscription).ok_or_else(missing)
    }

    /// Creates a subscription at the end of its topic in the available broker groups. The others are entered later.
    pub async fn create(&self, record: &Record, route: &Topic) -> Result<(), ResponseError> {
        let enter = |broker| Box::pin(self.enter(broker, record, route, Some(Start::End))) as Call<'_, ()>;
        self.amqp.gateway.outages.call_available(route.broker_names(), enter).await.map(drop)
    }

    /// Stores a subscription in a broker group that lacks it, in place of an older one that was replaced while the broker
    /// group was unavailable. The record is written only after all offsets, so this is safe to retry and to cancel.
    pub async fn enter(
        &self,
        broker: &str,
        record: &Record,
        route: &Topic,
        start: Option<Start>,
    ) -> Result<(), ResponseError> {
        let Subscription { kind, topic, selector, .. } = &record.subscription;
        if let Some(stored) = self.config(broker).await?.as_ref().and_then(record_of) {
            if stored.subscription == record.subscription || stored.start_ms > record.start_ms {
                return Ok(());
            }
            self.delete_at(broker).await?;
        }
        if let Some(start) = start {
            let start = self.earlier_start(broker, topic, start).await?;
            let started_ms = match start {
                Start::End => record.start_ms.unwrap_or_else(now_ms),
                Start::Since(start_ms) => start_ms,
            };
            for queue in 0..queues_in(route, broker) {
                self.set_missing_offset(broker, Queue { topic, id: queue }, start, started_ms).await?;
            }
        }
        let kind = KINDS.iter().find(|known| known.1 == *kind).map_or("", |known| known.0);
        let write = |config: &mut SubscriptionGroupConfig| {
            config.attributes.insert(ATTRIBUTE.into(), format!("{kind} {topic} {}", selector.text()));
            config.attributes.extend(record.start_ms.map(|ms| (START_ATTRIBUTE.to_owned(), ms.to_string())));
        };
        self.edit(broker, write).await
    }

    /// Returns the start time that a broker group has copied from another one, in place of `Start::End`. The subscription
    /// then only seems new, because the broker groups with its record are down.
    async fn earlier_start(&self, broker: &str, topic: &str, start: Start) -> Result<Start, ResponseError> {
        let Start::End = start else { return Ok(start) };

        let fields = Fields(&[("consumerGroup", self.name), ("topic", topic)]);
        let request = self.request(RequestCode::START_POP_GROUP, &fields);
        let response = self.amqp.gateway.cluster.attempt(broker, request, self.deadline).await?;
        // Apache's brokers reject the request. A younger start time comes from the creation that is in progress.
        let age_ms = response.field("age").and_then(|age| age.parse::<i64>().ok());
        let age_ms = age_ms.filter(|age_ms| *age_ms > MAX_CLOCK_SKEW_MS);
        Ok(age_ms.map_or(Start::End, |age_ms| Start::Since(now_ms().saturating_sub(age_ms).max(0))))
    }

    /// Returns the offset at which a subscription starts in a queue.
    pub async fn offset(
        &self,
        broker: &str,
        topic: &str,
        queue: i32,
        start: Start,
    ) -> Result<i64, ResponseError> {
        let at_ms = match start {
            Start::End => None,
            Start::Since(start_ms) => Some(start_ms - MAX_CLOCK_SKEW_MS),
        };
        self.amqp.gateway.cluster.offset(broker, topic, queue, at_ms, self.deadline).await
    }

    /// Deletes the group with its offsets and retries. Its dead letters stay. All broker groups of the topic must
    /// respond, or the subscription would return with the missing one.
    pub async fn delete(&self, topic: &str) -> Result<(), ResponseError> {
        if let Some(route) = self.route(topic).await? {
            let mut brokers = route.broker_names();
            // A deletion that is likely to fail comes first, so that the subscription then stays complete.
            brokers.sort_by_cached_key(|broker| !self.amqp.gateway.outages.is_unresponsive(broker));
            for broker in brokers {
                self.delete_at(broker).await?;
            }
        }
        self.delete_copies().await;
        Ok(())
    }

    /// Like [`Group::delete`], but leaves the group in unavailable broker groups; see [`Group::enter`].
    pub async fn delete_where_available(&self, topic: &str) -> Result<(), ResponseError> {
        if let Some(route) = self.route(topic).await? {
            let brokers = self.amqp.gateway.outages.prefer_responsive(route.broker_names());
            self.amqp
                .gateway
                .outages
                .call_available(brokers, |broker| Box::pin(self.delete_at(broker)))
                .await?;
        }
        self.delete_copies().await;
        Ok(())
    }

    async fn delete_at(&self, broker: &str) -> Result<(), ResponseError> {
        let fields = [("groupName", self.name), ("cleanOffset", "true")];
        self.call(broker, RequestCode::DELETE_SUBSCRIPTIONGROUP, &fields).await.map(drop)
    }

    /// Deletes the retry topic, and the copies of the group that broker groups without the topic can have.
    async fn delete_copies(&self) {
        // With `groupName`, brokers keep a retry topic that another group shares.
        let fields = [("groupName", self.name), ("cleanOffset", "true"), ("topic", &retry_topic(self.name))];
        // A frozen master would execute the requests late, and delete the next subscription of this name.
        let is_target = |broker: &str| !self.amqp.gateway.outages.is_unresponsive(broker);
        for code in [RequestCode::DELETE_SUBSCRIPTIONGROUP, RequestCode::DELETE_TOPIC_IN_BROKER] {
            self.try_each(self.request(code, &Fields(&fields)), is_target).await;
        }
    }

    async fn route(&self, topic: &str) -> Result<Option<Arc<Topic>>, ResponseError> {
        match self.amqp.gateway.cluster.topic(topic).await {
            Err(error) if error.code == Code::TopicNotFound => Ok(None),
            route => route.map(Some),
        }
    }

    /// Sets a consumer offset unless it exists. The start is read first, so that no later message is skipped if another
    /// gateway creates the subscription concurrently.
    async fn set_missing_offset(
        &self,
        broker: &str,
        queue: Queue<'_>,
        start: Start,
        started_ms: i64,
    ) -> Result<(), ResponseError> {
        let Queue { topic, id: queue } = queue;
        let offset = self.offset(broker, topic, queue, start).await?.to_string();
        let fields = [
            ("consumerGroup", self.name),
            ("topic", topic),
            ("queueId", &queue.to_string()),
            ("setZeroIfNotFound", "false"),
            ("commitOffset", &offset),
            ("startAge", &(now_ms() - started_ms).to_string()),
        ];
        let fields = Fields(&fields);
        let attempt =
            |code| self.amqp.gateway.cluster.attempt(broker, self.request(code, &fields), self.deadline);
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
        self.amqp.gateway.cluster.call_with_retry(broker, request, self.deadline).await.map(drop)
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
        self.amqp
            .gateway
            .cluster
            .call_with_retry(broker, self.request(code, &Fields(fields)), self.deadline)
            .await
    }

    /// Sends a request once to every master and returns the responses received.
    async fn try_all(&self, code: RequestCode, fields: &[(&str, &str)]) -> Vec<Response> {
        self.try_each(self.request(code, &Fields(fields)), |_| true).await
    }

    /// Sends a request once to each selected master and returns the responses received.
    async fn try_each(&self, request: Request<'_>, is_target: impl Fn(&str) -> bool) -> Vec<Response> {
        let (masters, mut calls) = (self.amqp.gateway.cluster.all_masters().await, Vec::new());
        let (outages, now) = (&self.amqp.gateway.outages, Instant::now());
        for (broker, master) in masters.iter().filter(|(broker, _)| is_target(broker)) {
            let deadline = now + if outages.is_unresponsive(broker) { HEDGE_DELAY } else { CALL_TIMEOUT };
            calls.push(async move {
                master.call(request, deadline).await.inspect_err(|_| outages.on_no_response(broker))
            });
        }
        join_all(calls).await.into_iter().flatten().collect()
    }
}

/// Returns the number of readable queues of a topic in a broker group.
pub fn queues_in(route: &Topic, broker: &str) -> i32 {
    let is_wanted = |data: &&QueueData| data.broker_name == broker;
    route.brokers.iter().find(is_wanted).map_or(0, |data| data.read_queue_nums)
}

fn newest_record(configs: impl Iterator<Item = SubscriptionGroupConfig>) -> Option<Record> {
    configs.filter_map(|config| record_of(&config)).max_by_key(|record| record.start_ms)
}

fn record_of(config: &SubscriptionGroupConfig) -> Option<Record> {
    let start_ms = config.attributes.get(START_ATTRIBUTE).and_then(|text| text.parse().ok());
    Some(Record { subscription: subscription_of(config)?, start_ms })
}

fn subscription_of(config: &SubscriptionGroupConfig) -> Option<Subscription> {
    let mut parts = config.attributes.get(ATTRIBUTE)?.splitn(3, ' ');
    let (kind, topic) = (parts.next()?, parts.next()?.to_owned());
    let (_, kind) = KINDS.into_iter().find(|known| known.0 == kind)?;
    let selector = Selector::parse(parts.next().unwrap_or("")).ok()?;
    Some(Subscription { kind, topic, group: config.group_name.clone(), selector, tag: None })
}
