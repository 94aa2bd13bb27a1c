//! Fan-out of one topic to this gateway's subscribers. The topic is read once while it has subscribers, and each
//! message goes to all that match.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use frontend::cluster::metadata::{Topic, is_readable};
use frontend::error::{ResponseError, Result};
use frontend::now_ms;
use futures::future::join_all;
use parking_lot::{Mutex, RwLock};
use protocol::message::{Record, SYS_COMPRESSED};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::filters::Filters;
use super::mapping::{Content, Envelope};
use super::outbox::{Delivery, Message, Outbox};
use super::reader::Reader;
use crate::state::Gateway;

#[derive(Default)]
pub struct Feeds(Mutex<HashMap<String, Weak<Feed>>>);

pub struct Feed {
    pub subscribers: Arc<TopicSubscribers>,
    is_positioned: watch::Receiver<bool>,
    task: AbortHandle,
}

/// The subscribers of a topic.
pub struct TopicSubscribers {
    pub gateway: Arc<Gateway>,
    pub topic: String,
    pub filters: RwLock<Filters<Subscriber>>,
}

pub struct Subscriber {
    pub outbox: Arc<Outbox>,
    pub qos: u8,
    pub no_local: bool,
    pub id: Option<u32>,
}

impl Feed {
    /// Returns a feed that will see every message stored from now on.
    pub async fn open(gateway: &Arc<Gateway>, topic: &str) -> Result<Arc<Feed>> {
        let feed = Feed::find_or_start(gateway, topic, gateway.cluster.topic(topic).await?);
        feed.is_positioned.clone().wait_for(|is| *is).await.map_err(ResponseError::internal)?;
        Ok(feed)
    }

    fn find_or_start(gateway: &Arc<Gateway>, topic: &str, route: Arc<Topic>) -> Arc<Feed> {
        let mut feeds = gateway.mqtt.feeds.0.lock();
        feeds.get(topic).and_then(Weak::upgrade).unwrap_or_else(|| {
            let subscribers = Arc::new(TopicSubscribers {
                gateway: gateway.clone(),
                topic: topic.to_owned(),
                filters: RwLock::default(),
            });
            let (positioned, is_positioned) = watch::channel(false);
            let task = tokio::spawn(run_readers(subscribers.clone(), route, positioned)).abort_handle();
            let feed = Arc::new(Feed { subscribers, is_positioned, task });
            feeds.insert(topic.to_owned(), Arc::downgrade(&feed));
            feed
        })
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
        let (mut feeds, topic) = (self.subscribers.gateway.mqtt.feeds.0.lock(), &self.subscribers.topic);
        // A new feed may already have replaced this one.
        if feeds.get(topic).is_some_and(|feed| feed.strong_count() == 0) {
            feeds.remove(topic);
        }
    }
}

/// Runs a reader for each queue of the topic, including queues added later.
async fn run_readers(subscribers: Arc<TopicSubscribers>, route: Arc<Topic>, positioned: watch::Sender<bool>) {
    let (gateway, started_ms, mut known) = (&subscribers.gateway, now_ms(), HashSet::new());
    let mut discover = |route: &Topic| -> Vec<Reader> {
        let new = queues(route).filter(|(broker, id)| known.insert((broker.to_string(), *id)));
        new.map(|(broker, id)| Reader::new(subscribers.clone(), broker, id, started_ms)).collect()
    };
    let first = join_all(discover(&route).into_iter().map(Reader::skip_to_end)).await;
    let mut readers: JoinSet<()> = first.into_iter().map(Reader::run).collect();
    positioned.send_replace(true);
    loop {
        sleep(gateway.config.metadata_refresh / 5).await;
        if let Ok(route) = gateway.cluster.topic(&subscribers.topic).await {
            discover(&route).into_iter().for_each(|reader| _ = readers.spawn(reader.run()));
        }
    }
}

/// Returns broker group and id of the queues that can be read.
pub fn queues(route: &Topic) -> impl Iterator<Item = (&str, i32)> {
    let readable = route.brokers.iter().filter(|broker| is_readable(broker));
    readable.flat_map(|broker| (0..broker.read_queue_nums).map(|id| (&*broker.broker_name, id)))
}

/// Returns the current limit on a subscriber's backlog, in bytes.
pub fn backlog_limit(gateway: &Gateway) -> usize {
    if gateway.mqtt.is_memory_low() { 0 } else { gateway.config.mqtt_max_queued_bytes }
}

impl TopicSubscribers {
    /// Delivers a record, encoded as `bytes`, once to each client that has a matching filter.
    pub fn deliver(&self, record: &Record<'_>, bytes: &[u8]) -> Result<()> {
        let (envelope, filters) = (Envelope::read(&self.topic, record.properties), self.filters.read());
        let mut matching = filters.matching(envelope.name);
        matching
            .retain(|subscriber| !subscriber.no_local || *subscriber.outbox.client_id != *envelope.publisher);
        if matching.is_empty() {
            return Ok(());
        }
        let damaged =
            || ResponseError::internal(format_args!("the body at offset {} is damaged", record.queue_offset));
        let content =
            Content::new(envelope.name, record.properties, payload(record, bytes).ok_or_else(damaged)?);
        let _permit =
            self.gateway.mqtt.queued.force_acquire(content.size() + matching.len() * size_of::<Delivery>());
        let (message, limit) =
            (Arc::new(Message { content, read_at: Instant::now(), _permit }), backlog_limit(&self.gateway));
        matching.sort_unstable_by_key(|subscriber| subscriber.outbox.serial);
        for same in matching.chunk_by(|a, b| a.outbox.serial == b.outbox.serial) {
            let qos = same.iter().fold(0, |qos, subscriber| subscriber.qos.max(qos)).min(envelope.qos);
            let subscription_ids = same.iter().filter_map(|subscriber| subscriber.id).collect();
            same[0].outbox.push(Delivery { message: message.clone(), qos, subscription_ids }, limit);
        }
        Ok(())
    }
}

/// Returns a copy of the body, so that one queued message does not keep the broker's whole response in memory.
fn payload(record: &Record<'_>, bytes: &[u8]) -> Option<Bytes> {
    if record.sys_flag & SYS_COMPRESSED != 0 {
        let decoded = client::message::read_records(bytes, "").messages.pop()?;
        return decoded.damage.is_none().then_some(decoded.body);
    }
    // Java brokers store no checksum with the messages of a batch.
    (record.body_crc == 0 || record.intact()).then(|| Bytes::copy_from_slice(record.body))
}
