//! Minimal producer that sends one message or batch at a time. It selects queues round-robin, retries on another
//! broker, and triggers topic auto-creation like the Java producer. `producer/listed.rs` sends to topics with a fixed queue
//! list.

mod listed;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use protocol::codes::ResponseCode;
use protocol::header::FieldValue;
use protocol::message::{BatchItem, push_batch_item};
use protocol::names::AUTO_CREATE_TOPIC;
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::requests::SendMessage;
use queue_list::QueueList;
use remoting::{CallError, now_ms};

use crate::broker::{self, SendResult};
use crate::error::RequestError;
use crate::message::{Message, unique_key};
use crate::routes::{Route, RouteError, RoutedQueue, Routes};
pub use listed::{position_of, sharding_key};

/// How long to wait before a send is retried on the same queue.
const SAME_QUEUE_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Settings of a producer.
#[derive(Clone, Debug)]
pub struct ProducerOptions {
    /// Producer group.
    pub group: String,
    /// How long one attempt waits for its response.
    pub timeout: Duration,
    /// Attempts after the first.
    pub retries: usize,
    /// Queues a topic gets on each broker when it is created on first use.
    pub default_queues: i32,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            group: "gantry-producer".to_owned(),
            timeout: Duration::from_secs(3),
            retries: 2,
            default_queues: 4,
        }
    }
}

/// The queue for a send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// Any queue. On a topic with a fixed queue list, the sharding key of the first message selects one.
    Any,
    /// A queue from [`Producer::write_queues`].
    Queue(RoutedQueue),
    /// The queue that the topic's fixed list has at `index`, also after a move.
    Position { index: usize, list_length: usize },
}

/// Result of a successful send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The id shown to users: the unique key. For a batch, that of the first message.
    pub id: String,
    /// Broker group.
    pub broker_name: String,
    /// The broker's response.
    pub sent: SendResult,
    /// Whether an earlier attempt got no response, and so may have been stored too.
    pub may_be_duplicate: bool,
}

/// Error of a send. The message may have been stored if a response was lost.
#[derive(Debug, thiserror::Error)]
pub enum SendError {
    /// No broker accepts writes to the topic.
    #[error(
        "send to topic {topic}: no broker grants write permission{}",
        missing_masters_suffix(without_master)
    )]
    NotWriteable {
        topic: String,
        /// Broker groups that have the topic but no master.
        without_master: Vec<String>,
    },
    /// The list's length is no longer that of a [`Target::Position`].
    #[error("send to topic {topic}: its queue list has changed, and with it the queue of every key")]
    ListChanged { topic: String },
    /// The route lookup failed.
    #[error("send to topic {topic}: {source}")]
    Route { topic: String, source: RouteError },
    /// A broker returned a non-retryable error, or all attempts failed.
    #[error("send to topic {topic} after {attempts} attempts: {source}")]
    Failed {
        topic: String,
        /// Attempts made.
        attempts: usize,
        /// The error of the last attempt.
        source: RequestError,
    },
    /// The messages cannot be sent as they are.
    #[error("send to topic {topic}: {problem}")]
    Unsendable {
        topic: String,
        /// What is wrong.
        problem: &'static str,
    },
}

fn missing_masters_suffix(without_master: &[String]) -> String {
    match without_master {
        [] => String::new(),
        groups => format!("; no master is registered for {}", groups.join(", ")),
    }
}

/// A producer; cheap to clone, clones share connections and routes.
#[derive(Clone)]
pub struct Producer {
    options: ProducerOptions,
    routes: Routes,
    counter: Arc<AtomicUsize>,
}

struct Outgoing<'a> {
    topic: &'a str,
    sharding_key: Option<&'a str>,
    id: String,
    properties: String,
    body: Cow<'a, [u8]>,
    flag: i32,
    /// Bits of `sysFlag`.
    compression: i32,
    batch: bool,
}

impl<'a> Outgoing<'a> {
    fn single(id: String, message: &'a Message) -> Result<Self, SendError> {
        Ok(Outgoing {
            topic: &message.topic,
            sharding_key: sharding_key(message),
            properties: encode_properties(message, &id)?,
            id,
            body: Cow::Borrowed(&message.body),
            flag: message.flag,
            compression: message.compression,
            batch: false,
        })
    }

    fn batch(messages: &[(&str, &'a Message)]) -> Result<Self, SendError> {
        let Some((id, first)) = messages.first() else { return Err(unsendable("", "the batch is empty")) };
        let topic = &first.topic;
        let mut body = Vec::new();
        for (id, message) in messages {
            if message.topic != *topic {
                return Err(unsendable(topic, "the batch holds messages of other topics too"));
            }
            if message.compression != 0 {
                return Err(unsendable(topic, "the batch holds a message that is compressed by itself"));
            }
            let properties = &encode_properties(message, id)?;
            if properties.len() > MAX_PROPERTIES {
                return Err(unsendable(topic, "the properties of a message exceed 32,767 bytes"));
            }
            push_batch_item(&mut body, &BatchItem { flag: message.flag, body: &message.body, properties });
        }
        // Each item has its own properties. The batch only sets `WAIT`, to wait for flush and replication.
        let mut properties = String::new();
        properties::push(&mut properties, names::WAIT, "true");
        let (id, body) = ((*id).to_owned(), Cow::Owned(body));
        Ok(Outgoing {
            topic,
            sharding_key: sharding_key(first),
            id,
            properties,
            body,
            flag: 0,
            compression: 0,
            batch: true,
        })
    }
}

fn encode_properties(message: &Message, id: &str) -> Result<String, SendError> {
    message.check_encodable().map_err(|problem| unsendable(&message.topic, problem))?;
    if id.contains(properties::ENTRY_END as char) {
        return Err(unsendable(&message.topic, "the message ID contains U+0002, which separates properties"));
    }
    Ok(message.encode_properties(id))
}

fn unsendable(topic: &str, problem: &'static str) -> SendError {
    SendError::Unsendable { topic: topic.to_owned(), problem }
}

fn not_writeable(topic: &str, route: &Route) -> SendError {
    let without_master = route.without_master().into_iter().map(str::to_owned).collect();
    SendError::NotWriteable { topic: topic.to_owned(), without_master }
}

impl Producer {
    /// Creates a producer; it connects when it sends.
    pub fn new(routes: Routes, options: ProducerOptions) -> Self {
        // Start at a random queue, so that programs that send a single message also spread their load.
        let counter = rand::random::<u32>() as usize;
        Self { options, routes, counter: Arc::new(counter.into()) }
    }

    /// Sends a message and waits until it is stored. The message may be stored despite an error, if the response was
    /// lost.
    ///
    /// # Errors
    /// See [`SendError`]. Retryable errors have already been retried on other brokers.
    pub async fn send(&self, message: &Message) -> Result<Receipt, SendError> {
        self.send_as(unique_key(), message).await
    }

    /// Sends a message under a unique key that the caller has chosen; otherwise as [`Producer::send`].
    pub async fn send_as(&self, id: String, message: &Message) -> Result<Receipt, SendError> {
        self.deliver(&Outgoing::single(id, message)?, &Target::Any).await
    }

    /// Sends messages of one topic to one queue with one request; all are stored or none.
    ///
    /// # Errors
    /// As [`Producer::send`]; [`SendError::Unsendable`] for none, or for different topics.
    pub async fn send_batch(&self, messages: &[Message]) -> Result<Receipt, SendError> {
        let ids: Vec<String> = messages.iter().map(|_| unique_key()).collect();
        let batch: Vec<_> = ids.iter().map(String::as_str).zip(messages).collect();
        self.deliver(&Outgoing::batch(&batch)?, &Target::Any).await
    }

    /// Sends messages, each with its unique key, with one request; all are stored or none. Retries have the same
    /// `target`, so that its order is preserved.
    ///
    /// # Errors
    /// As [`Producer::send_batch`].
    pub async fn send_to(
        &self,
        target: &Target,
        messages: &[(&str, &Message)],
    ) -> Result<Receipt, SendError> {
        let outgoing = match messages {
            [(id, message)] => Outgoing::single((*id).to_owned(), message)?,
            _ => Outgoing::batch(messages)?,
        };
        self.deliver(&outgoing, target).await
    }

    /// Returns the queues that accept writes, at least one. For an unknown topic, those that auto-creation would give it.
    ///
    /// # Errors
    /// [`SendError::Route`] or [`SendError::NotWriteable`].
    pub async fn write_queues(&self, topic: &str) -> Result<Vec<RoutedQueue>, SendError> {
        let route =
            self.route(topic).await.map_err(|source| SendError::Route { topic: topic.to_owned(), source })?;
        if route.write.is_empty() { Err(not_writeable(topic, &route)) } else { Ok(route.write.clone()) }
    }

    /// Returns the topic's fixed queue list or order configuration, if it has one.
    ///
    /// # Errors
    /// [`SendError::Route`].
    pub async fn queue_list(&self, topic: &str) -> Result<Option<QueueList>, SendError> {
        let route =
            self.route(topic).await.map_err(|source| SendError::Route { topic: topic.to_owned(), source })?;
        Ok(route.list.clone())
    }

    async fn deliver(&self, outgoing: &Outgoing<'_>, target: &Target) -> Result<Receipt, SendError> {
        let topic = outgoing.topic;
        let mut failed_brokers = BTreeSet::new();
        let (mut attempts, mut may_be_duplicate) = (0, false);
        loop {
            let route = self
                .route(topic)
                .await
                .map_err(|source| SendError::Route { topic: topic.to_owned(), source })?;
            if route.list.is_some() {
                let mut receipt = Box::pin(self.deliver_listed(outgoing, target, route)).await?;
                receipt.may_be_duplicate |= may_be_duplicate;
                return Ok(receipt);
            }
            let queue = match target {
                Target::Position { .. } => return Err(SendError::ListChanged { topic: topic.to_owned() }),
                Target::Queue(fixed) => current(&route.write, fixed),
                Target::Any => {
                    choose(&route.write, self.counter.fetch_add(1, Ordering::Relaxed), &failed_brokers)
                        .ok_or_else(|| not_writeable(topic, &route))?
                }
            };
            attempts += 1;
            match self.attempt(outgoing, queue, None).await {
                Ok(sent) => {
                    let (id, broker_name) = (outgoing.id.clone(), queue.broker_name.clone());
                    return Ok(Receipt { id, broker_name, sent, may_be_duplicate });
                }
                Err(error) if attempts <= self.options.retries && is_retryable(&error) => {
                    tracing::debug!("send to {} failed, retrying: {error}", queue.addr);
                    may_be_duplicate |= may_be_stored(&error);
                    failed_brokers.insert(queue.broker_name.clone());
                    if *target != Target::Any {
                        tokio::time::sleep(SAME_QUEUE_RETRY_INTERVAL).await;
                    }
                    // The failed broker may have moved. Keep the old route if the refresh fails.
                    let _ = self.routes.refresh(topic).await;
                }
                Err(source) => return Err(SendError::Failed { topic: topic.to_owned(), attempts, source }),
            }
        }
    }

    // For an unknown topic, use the brokers that have auto-creation enabled.
    async fn route(&self, topic: &str) -> Result<Arc<Route>, RouteError> {
        match self.routes.get(topic).await {
            Err(RouteError::NoTopic(_)) => {
                let template = match self.routes.get(AUTO_CREATE_TOPIC).await {
                    Err(RouteError::NoTopic(_)) => return Err(RouteError::NoTopic(topic.to_owned())),
                    Ok(closed) if closed.write.is_empty() => {
                        return Err(RouteError::NoTopic(topic.to_owned()));
                    }
                    other => other?,
                };
                Ok(Arc::new(Route {
                    write: up_to(&template.write, self.options.default_queues),
                    read: up_to(&template.read, self.options.default_queues),
                    members: template.members.clone(),
                    ..Route::default()
                }))
            }
            known => known,
        }
    }

    async fn attempt(
        &self,
        outgoing: &Outgoing<'_>,
        queue: &RoutedQueue,
        list_revision: Option<u32>,
    ) -> Result<SendResult, RequestError> {
        let client = self.routes.connections().to(&queue.addr).await?;
        let header = SendMessage {
            producer_group: FieldValue::of(&self.options.group),
            topic: Cow::Borrowed(outgoing.topic),
            default_topic: FieldValue::of(AUTO_CREATE_TOPIC),
            default_topic_queue_nums: self.options.default_queues,
            queue_id: queue.queue_id,
            sys_flag: outgoing.compression,
            born_timestamp: now_ms(),
            flag: outgoing.flag,
            properties: Cow::Borrowed(&outgoing.properties),
            reconsume_times: 0,
            unit_mode: false,
            max_reconsume_times: None,
            batch: outgoing.batch,
        };
        broker::send_with_revision(&client, &header, list_revision, &outgoing.body, self.options.timeout)
            .await
    }
}

fn up_to(queues: &[RoutedQueue], count: i32) -> Vec<RoutedQueue> {
    queues.iter().filter(|queue| queue.queue_id < count).cloned().collect()
}

// Returns a queue with its current address. The route lacks a broker that has not auto-created the topic yet.
fn current<'a>(queues: &'a [RoutedQueue], known: &'a RoutedQueue) -> &'a RoutedQueue {
    let is_same =
        |queue: &&RoutedQueue| queue.broker_name == known.broker_name && queue.queue_id == known.queue_id;
    queues.iter().find(is_same).unwrap_or(known)
}

// Selects a queue round-robin, preferring brokers that have not failed.
fn choose<'a>(
    queues: &'a [RoutedQueue],
    counter: usize,
    failed: &BTreeSet<String>,
) -> Option<&'a RoutedQueue> {
    let good: Vec<&RoutedQueue> =
        queues.iter().filter(|queue| !failed.contains(&queue.broker_name)).collect();
    match (good.as_slice(), queues) {
        ([], []) => None,
        ([], all) => Some(&all[counter % all.len()]),
        (good, _) => Some(good[counter % good.len()]),
    }
}

fn may_be_stored(error: &RequestError) -> bool {
    matches!(error, RequestError::Call(CallError::Lost(_) | CallError::Timeout { .. }))
}

// Matches the codes after which the Java producer retries on another broker.
fn is_retryable(error: &RequestError) -> bool {
    match error {
        RequestError::Call(_) => true,
        RequestError::Unreadable { .. } => false,
        RequestError::Rejected { code, .. } => matches!(
            *code,
            ResponseCode::TOPIC_NOT_EXIST
                | ResponseCode::SERVICE_NOT_AVAILABLE
                | ResponseCode::SYSTEM_ERROR
                | ResponseCode::SYSTEM_BUSY
                | ResponseCode::NO_PERMISSION
                | ResponseCode::NO_BUYER_ID
                | ResponseCode::NOT_IN_CURRENT_UNIT
                | ResponseCode::GO_AWAY
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Connections;
    use crate::mock_server::{self, MockResponse};
    use parking_lot::Mutex;
    use protocol::codes::RequestCode;
    use protocol::json::JsonBody;

    fn queue(broker: &str, queue_id: i32) -> RoutedQueue {
        RoutedQueue { broker_name: broker.into(), addr: format!("{broker}:1"), queue_id }
    }

    fn sent_to(queue_id: &str) -> MockResponse {
        MockResponse::fields(&[("msgId", "ID"), ("queueId", queue_id), ("queueOffset", "5")])
    }

    fn producer(name_server: &str) -> Producer {
        Producer::new(Routes::new(Connections::default(), name_server), ProducerOptions::default())
    }

    #[test]
    fn queue_selection_is_round_robin_and_avoids_failed_brokers() {
        let queues = [queue("a", 0), queue("a", 1), queue("b", 0)];
        let names = |failed: &[&str]| -> Vec<String> {
            let failed = failed.iter().map(|name| (*name).to_owned()).collect();
            (0..3)
                .map(|counter| choose(&queues, counter, &failed).unwrap())
                .map(|q| format!("{}{}", q.broker_name, q.queue_id))
                .collect()
        };
        assert_eq!(names(&[]), ["a0", "a1", "b0"]);
        assert_eq!(names(&["a"]), ["b0", "b0", "b0"]);
        assert_eq!(names(&["a", "b"]), ["a0", "a1", "b0"]);
        assert_eq!(choose(&[], 7, &BTreeSet::new()), None);
    }

    #[tokio::test]
    async fn unknown_topic_is_sent_to_auto_create_brokers() {
        let broker = mock_server::start(|request| {
            assert_eq!(request.field("b"), Some("New"));
            assert_eq!(request.field("c"), Some("TBW102"));
            sent_to(request.field("e").unwrap())
        })
        .await;
        let name_server = mock_server::start(move |request| match request.field("topic") {
            Some("TBW102") => MockResponse::body(mock_server::route("a", &broker, 8)),
            _ => MockResponse::error(ResponseCode::TOPIC_NOT_EXIST, "no route"),
        })
        .await;
        let producer = producer(&name_server);
        let mut queues = Vec::new();
        for _ in 0..5 {
            queues.push(producer.send(&Message::new("New", "body")).await.unwrap().sent.queue_id);
        }
        let in_turn: Vec<i32> = (queues[0]..).map(|counter| counter % 4).take(5).collect();
        assert_eq!(queues, in_turn);
    }

    #[test]
    fn producers_that_send_one_message_each_do_not_all_take_the_first_queue() {
        let first = |_| producer("a:1").counter.load(Ordering::Relaxed) % 16;
        assert!((0..64).map(first).collect::<BTreeSet<_>>().len() > 1);
    }

    #[tokio::test]
    async fn a_topic_without_a_master_names_the_groups_that_miss_one() {
        let broker = protocol::bodies::route::BrokerData {
            broker_addrs: [(1, "a:2".to_owned())].into(),
            broker_name: "a".to_owned(),
            ..Default::default()
        };
        let queues = protocol::bodies::route::QueueData {
            broker_name: "a".to_owned(),
            perm: 6,
            read_queue_nums: 4,
            write_queue_nums: 4,
            topic_sys_flag: 0,
        };
        let route = protocol::bodies::route::TopicRouteData {
            broker_datas: vec![broker],
            queue_datas: vec![queues],
            ..Default::default()
        };
        let name_server = mock_server::start(move |_| MockResponse::body(route.encode())).await;
        let error = producer(&name_server).send(&Message::new("T", "body")).await.unwrap_err();
        let expected = "send to topic T: no broker grants write permission; no master is registered for a";
        assert_eq!(error.to_string(), expected);
    }

    #[tokio::test]
    async fn busy_broker_is_retried_elsewhere_and_illegal_message_is_not() {
        let busy = mock_server::start(|_| MockResponse::error(ResponseCode::SYSTEM_BUSY, "busy")).await;
        let good = mock_server::start(|request| match request.field("b") {
            Some("Bad") => MockResponse::error(ResponseCode::MESSAGE_ILLEGAL, "too large"),
            _ => sent_to("0"),
        })
        .await;
        let name_server = mock_server::start(move |_| {
            MockResponse::body(mock_server::routes(&[("a", busy.as_str(), 1), ("b", good.as_str(), 1)]))
        })
        .await;
        let producer = producer(&name_server);
        for _ in 0..2 {
            let receipt = producer.send(&Message::new("T", "body")).await.unwrap();
            assert_eq!((receipt.broker_name.as_str(), receipt.sent.queue_offset), ("b", 5));
        }
        let error = producer.send(&Message::new("Bad", "body")).await.unwrap_err();
        assert!(
            error.to_string().ends_with("refused SEND_MESSAGE_V2: 13 MESSAGE_ILLEGAL, too large"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn only_a_retry_after_a_lost_response_may_be_a_duplicate() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let silent_address = silent.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = silent.accept().await {
                stream.readable().await.unwrap();
            }
        });
        let busy = mock_server::start(|_| MockResponse::error(ResponseCode::SYSTEM_BUSY, "busy")).await;
        let good = mock_server::start(|_| sent_to("0")).await;
        for (first, expected) in [(silent_address, true), (busy, false)] {
            let route = mock_server::routes(&[("a", first.as_str(), 1), ("b", good.as_str(), 1)]);
            let producer = producer(&mock_server::start(move |_| MockResponse::body(route.clone())).await);
            producer.counter.store(0, Ordering::Relaxed);
            assert_eq!(producer.send(&Message::new("T", "body")).await.unwrap().may_be_duplicate, expected);
        }
    }

    #[tokio::test]
    async fn send_to_a_queue_is_retried_on_that_queue_only() {
        let attempts = Arc::new(AtomicUsize::new(0));
        let busy_once = mock_server::start(move |request| match attempts.fetch_add(1, Ordering::Relaxed) {
            0 => MockResponse::error(ResponseCode::SYSTEM_BUSY, "busy"),
            _ => sent_to(request.field("e").unwrap()),
        })
        .await;
        let other = mock_server::start(|_| sent_to("0")).await;
        let name_server = mock_server::start(move |_| {
            MockResponse::body(mock_server::routes(&[("a", busy_once.as_str(), 2), ("b", other.as_str(), 1)]))
        })
        .await;
        let producer = producer(&name_server);
        let queue = &producer.write_queues("T").await.unwrap()[1];
        let receipt = producer
            .send_to(&Target::Queue(queue.clone()), &[("K", &Message::new("T", "body"))])
            .await
            .unwrap();
        assert_eq!((receipt.id.as_str(), receipt.broker_name.as_str(), receipt.sent.queue_id), ("K", "a", 1));
    }

    #[tokio::test]
    async fn separator_in_a_value_cannot_add_a_property() {
        let message = Message { tag: Some("a\u{2}DELAY\u{1}3".to_owned()), ..Message::new("T", "body") };
        let error = producer("").send(&message).await.unwrap_err().to_string();
        assert!(error.ends_with("contains U+0002, which separates properties"), "{error}");
    }

    #[tokio::test]
    async fn a_batch_is_one_request_with_one_item_per_message() {
        let bodies = Arc::new(Mutex::new(Vec::new()));
        let seen = bodies.clone();
        let broker = mock_server::start(move |request| {
            assert_eq!((request.code, request.field("m")), (RequestCode::SEND_BATCH_MESSAGE.0, Some("true")));
            let mut rest = request.body.as_slice();
            while let Some((item, more)) = protocol::message::next_batch_item(rest) {
                seen.lock().push(String::from_utf8_lossy(item.body).into_owned());
                rest = more;
            }
            sent_to("0")
        })
        .await;
        let name_server =
            mock_server::start(move |_| MockResponse::body(mock_server::route("a", &broker, 1))).await;
        let producer = producer(&name_server);
        producer.send_batch(&[Message::new("T", "one"), Message::new("T", "two")]).await.unwrap();
        assert_eq!(*bodies.lock(), ["one", "two"]);
        let mixed = producer.send_batch(&[Message::new("T", "1"), Message::new("U", "2")]).await.unwrap_err();
        assert_eq!(mixed.to_string(), "send to topic T: the batch holds messages of other topics too");
        assert!(matches!(producer.send_batch(&[]).await, Err(SendError::Unsendable { .. })));
    }
}
