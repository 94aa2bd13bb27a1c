//! Shared subscriptions. Each is a POP consumer group on the topics that its filter reads, and each of its clients pops
//! for itself. Brokers serve waiting pops in turn, whichever gateway they come from.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use frontend::budget::Budget;
use frontend::cluster::CALL_TIMEOUT;
use frontend::cluster::server::{Request, needed_bytes};
use frontend::error::{Code, ResponseError, Result};
use frontend::in_flight::InFlightMessage;
use frontend::now_ms;
use frontend::receipt::{OwnedReceipt, Receipt, record_at};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::mqtt::names::{DEFAULT_TOPIC, FILTER_TYPE, has_root_wildcard, matches, split_share, topic_of};
use protocol::mqtt::{Action, Share, Status, Subscription};
use protocol::names::retry_topic;
use protocol::pop;
use protocol::requests::{DecodeExt, Fields, NoFields, POP_FROM_FIRST, PopMessage, PopMessageReply};
use remoting::Response;
use remoting::transfers::MAX_SMALL_BYTES;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::mapping::Envelope;
use super::outbox::{Delivery, Message, Outbox, Source};
use super::popped::{Load, Popped, RETRY_DELAY};
use super::reader::CLOCK_SKEW_MS;
use super::session::Session;
use super::{Mqtt, home};
use crate::Protocol;
use crate::in_flight::{InFlightGuard, Location};

/// A pop cannot be cancelled. It must end before the home group has the consumer group deleted, or it would create the
/// group again.
const LONG_POLL: Duration = Duration::from_secs(3);
/// Small, so that a burst is divided among the clients.
const POP_MESSAGES: usize = 8;
/// How often a client's topics are looked up. One that is created later is read from its start.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(1);

/// One client's part in a shared subscription. Dropping it ends its readers.
pub struct Member(watch::Sender<Load>);

struct Readers {
    mqtt: Arc<Mqtt>,
    bytes: Arc<Budget>,
    outbox: Arc<Outbox>,
    subscription: Arc<Subscription>,
    share: Share,
    window: usize,
    load: watch::Sender<Load>,
}

impl Member {
    /// Starts the readers of a subscription if it is shared.
    pub fn start(
        session: &Session<'_>,
        outbox: &Arc<Outbox>,
        subscription: &Arc<Subscription>,
    ) -> Option<Member> {
        let (share, peer, load) =
            (*subscription.share.clone()?, &session.login.peer, watch::Sender::default());
        let readers = Readers {
            mqtt: session.mqtt.clone(),
            bytes: peer.bytes.clone(),
            outbox: outbox.clone(),
            subscription: subscription.clone(),
            share,
            window: session.window,
            load: load.clone(),
        };
        tokio::spawn(Arc::new(readers).discover());
        Some(Member(load))
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.0.send_modify(|load| load.has_left = true);
    }
}

impl Readers {
    fn filter(&self) -> &str {
        split_share(&self.subscription.filter).map_or("", |(_, filter)| filter)
    }

    /// Starts a reader for each topic and broker group, until the client leaves.
    async fn discover(self: Arc<Self>) {
        let (mut load, mut known) = (self.load.subscribe(), HashSet::new());
        loop {
            for source in self.sources().await {
                if known.insert(source.clone()) {
                    tokio::spawn(self.clone().read(source.0.into(), source.1));
                }
            }
            if timeout(DISCOVERY_INTERVAL, load.wait_for(|load| load.has_left)).await.is_ok() {
                return;
            }
        }
    }

    /// Returns the broker groups and topics that have messages for the filter.
    async fn sources(&self) -> Vec<(String, String)> {
        let (cluster, home) = (&self.mqtt.gateway.cluster, self.mqtt.home.name());
        let mut sources = vec![(home.to_string(), DEFAULT_TOPIC.to_owned())];
        if has_root_wildcard(self.filter()) {
            let status = home::call::<Status>(cluster, home, RequestCode::MQTT_STATUS, &[]).await;
            sources.extend(
                status.into_iter().flat_map(|status| status.topics).map(|topic| (home.to_string(), topic)),
            );
        } else if let Some(topic) = topic_of(self.filter())
            && let Ok(route) = cluster.topic(&topic).await
        {
            sources.extend(route.readable().map(|broker| (broker.to_owned(), topic.to_string())));
        }
        sources
    }

    /// Pops until the client leaves. Not cancel safe: popped messages would stay invisible.
    async fn read(self: Arc<Self>, broker: Arc<str>, topic: String) {
        let (mut load, mut is_started) = (self.load.subscribe(), false);
        loop {
            let ready =
                load.wait_for(|load| load.has_left || load.popped < self.window).await.ok().map(|load| *load);
            let Some(Load { popped, has_left: false }) = ready else { return };
            let earliest = Instant::now() + RETRY_DELAY;
            let result = if self.mqtt.is_full() {
                Ok(false)
            } else if is_started {
                self.pop_within_memory(&broker, &topic, (self.window - popped).min(POP_MESSAGES)).await
            } else {
                self.start(&broker, &topic).await.map(|()| true)
            };
            is_started = result.is_ok() && (is_started || result == Ok(true));
            match result {
                Ok(true) => {}
                // A master that steps down responds immediately.
                Ok(false) => sleep_until(earliest).await,
                Err(error) => self.on_error(&broker, &topic, &error).await,
            }
        }
    }

    /// Creates the consumer group, and starts it at the time of the first subscription. Both are idempotent.
    async fn start(&self, broker: &str, topic: &str) -> Result<()> {
        let since_ms = self.since_ms(broker).to_string();
        let fields =
            Fields(&[("consumerGroup", &self.share.group), ("topic", topic), ("startTime", &since_ms)]);
        let start = Request::new(RequestCode::START_POP_GROUP, &fields);
        match self.call(broker, start).await {
            Err(error) if error.code == Code::ConsumerGroupNotFound => {
                let config = SubscriptionGroupConfig {
                    group_name: self.share.group.clone(),
                    ..SubscriptionGroupConfig::default()
                };
                let create = Request::new(RequestCode::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &NoFields);
                self.call(broker, Request { body: &config.encode(), ..create }).await?;
                self.call(broker, start).await
            }
            started => started,
        }
    }

    /// Returns whether to pop again at once. Large messages stay at the broker until their memory is reserved, because
    /// the pops of many subscriptions can wait for the same one.
    async fn pop_within_memory(&self, broker: &Arc<str>, topic: &str, max_messages: usize) -> Result<bool> {
        let mut response = self.pop(broker, topic, max_messages, None).await?;
        let mut permit = None;
        while let Some(bytes) = needed_bytes(&response) {
            drop(permit.take());
            let Ok(reserved) = self.mqtt.queued.try_acquire(bytes) else { return Ok(false) };
            permit = Some(reserved);
            response = self.pop(broker, topic, max_messages, Some(bytes)).await?;
        }

        match response.code {
            ResponseCode::SUCCESS => {
                self.on_popped(broker, topic, &response).map(|()| !response.body.is_empty())
            }
            // With a permit, another client of the subscription was faster.
            ResponseCode::POLLING_TIMEOUT | ResponseCode::PULL_NOT_FOUND => Ok(permit.is_some()),
            _ => Err(ResponseError::from_response(&response)),
        }
    }

    /// Pops once. It waits for messages only if it has no bytes `reserved`.
    async fn pop(
        &self,
        broker: &str,
        topic: &str,
        max_messages: usize,
        reserved: Option<usize>,
    ) -> Result<Response> {
        let pop = PopMessage {
            consumer_group: self.share.group.as_str().into(),
            topic: topic.into(),
            queue_id: -1,
            max_msg_nums: max_messages as i32,
            invisible_time: self.mqtt.gateway.config.amqp_invisible_time.as_millis() as i64,
            poll_time: if reserved.is_some() { 0 } else { LONG_POLL.as_millis() as i64 },
            born_time: now_ms(),
            init_mode: POP_FROM_FIRST,
            exp_type: Some(FILTER_TYPE.into()),
            exp: Some(self.filter().into()),
            order: false,
            attempt_id: None,
            max_body_bytes: Some(reserved.unwrap_or(MAX_SMALL_BYTES) as i64),
        };
        let request = Request::new(RequestCode::POP_MESSAGE, &pop).charged_to(self.bytes.caller());
        let deadline = Instant::now() + LONG_POLL + CALL_TIMEOUT;
        Ok(self.mqtt.gateway.cluster.attempt(broker, request, deadline).await?)
    }

    fn on_popped(&self, broker: &Arc<str>, topic: &str, response: &Response) -> Result<()> {
        let (reply, mut records) = (
            PopMessageReply::decode(&response.fields()).map_err(ResponseError::internal)?,
            &response.body[..],
        );
        while !records.is_empty() {
            let record = record_at(records, 0)?;
            let bytes;
            (bytes, records) = records.split_at(record.total_size);
            let (receipt, _) = Receipt::popped(&reply, broker, &record);
            let location = Location {
                broker: broker.clone(),
                source: receipt.handle.source,
                physical: record.physical_offset,
            };
            let message = InFlightMessage {
                topic: topic.to_owned(),
                group: self.share.group.clone(),
                lite_topic: None,
                receipt: OwnedReceipt::of(receipt),
            };
            let guard = InFlightGuard::new(&self.mqtt.gateway, &self.bytes, message, location, None);
            let popped = Box::new(Popped::new(guard, &self.load));
            let envelope = Envelope::read(topic, record.properties);
            // A consumer group can start a little before the requested time.
            if envelope.is_copy
                || !matches(self.filter(), envelope.name)
                || record.store_timestamp < self.since_ms(broker)
            {
                popped.acknowledge();
                continue;
            }
            let is_repeat = receipt.handle.source != pop::Source::Topic;
            match Message::read(&self.mqtt, broker, (&record, bytes), (envelope.name, is_repeat), 1) {
                _ if self.load.borrow().has_left => {}
                Some(message) => self.outbox.push(Delivery {
                    message,
                    qos: self.subscription.qos.min(envelope.qos),
                    retain: envelope.retain && self.subscription.retain_as_published,
                    subscription_ids: Vec::from_iter(self.subscription.id),
                    source: Source::Shared(popped),
                }),
                None => popped.pass_on(),
            }
        }
        Ok(())
    }

    /// Returns when the subscription began, by a broker group's clock.
    fn since_ms(&self, broker: &str) -> i64 {
        self.share.since_ms - if *broker == **self.mqtt.home.name() { 0 } else { CLOCK_SKEW_MS }
    }

    async fn on_error(&self, broker: &str, topic: &str, error: &ResponseError) {
        if matches!(error.code, Code::ProxyTimeout | Code::TopicNotFound) {
            return sleep(RETRY_DELAY).await;
        }
        let details =
            format!("to read {topic} at {broker} for {}: {}", self.subscription.filter, error.message);
        self.mqtt.gateway.counters(Protocol::Mqtt).record_rejection("unreadable", details);
        sleep(DISCOVERY_INTERVAL).await;
    }

    async fn call(&self, broker: &str, request: Request<'_>) -> Result<()> {
        let request = request.charged_to(self.bytes.caller());
        self.mqtt
            .gateway
            .cluster
            .call_with_retry(broker, request, Instant::now() + CALL_TIMEOUT)
            .await
            .map(drop)
    }
}

/// Deletes the consumer groups of shared subscriptions that no session has, with their retries. Dead letters stay. If a
/// broker group fails, the home group asks again.
pub async fn delete_groups(mqtt: Arc<Mqtt>, groups: Vec<String>) {
    for group in groups {
        let retries = retry_topic(&group);
        let fields = Fields(&[("groupName", &group), ("cleanOffset", "true"), ("topic", &retries)]);
        for (broker, _) in mqtt.gateway.cluster.masters() {
            for code in [RequestCode::DELETE_SUBSCRIPTIONGROUP, RequestCode::DELETE_TOPIC_IN_BROKER] {
                if mqtt
                    .gateway
                    .cluster
                    .call_with_retry(&broker, Request::new(code, &fields), Instant::now() + CALL_TIMEOUT)
                    .await
                    .is_err()
                {
                    return;
                }
            }
        }
        mqtt.home.write_unattached(Action::ForgetShare { group });
    }
}
