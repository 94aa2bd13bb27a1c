//! Reads one queue from its current master. The offset is kept only in memory; brokers do not store it.

use std::sync::Arc;
use std::time::Duration;

use frontend::cluster::CALL_TIMEOUT;
use frontend::cluster::server::Request;
use frontend::error::{Code, ResponseError, Result};
use frontend::now_ms;
use frontend::receipt::record_at;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::requests::{DecodeExt, PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage, PullMessageReply};
use remoting::Response;
use tokio::time::{Instant, sleep};

use super::feed::{TopicSubscribers, queues};
use crate::Protocol;

/// The group used for pulls. It exists on every broker, even where groups are not created automatically.
const GROUP: &str = "TOOLS_CONSUMER";
const LONG_POLL: Duration = Duration::from_secs(15);
const BATCH: i32 = 256;
/// Tolerated lag of a broker's clock. An offset lookup by time starts this much earlier.
const CLOCK_SKEW_MS: i64 = 10_000;
/// The pause while memory is full, or after a response without messages.
const SHORT_PAUSE: Duration = Duration::from_millis(10);
/// The pause after an error.
const ERROR_PAUSE: Duration = Duration::from_millis(500);

pub struct Reader {
    subscribers: Arc<TopicSubscribers>,
    broker: String,
    queue_id: i32,
    /// `None` while it has to be looked up by time.
    offset: Option<i64>,
    /// All messages stored before this time have been delivered or predate the subscription.
    complete_ms: i64,
}

impl Reader {
    pub fn new(subscribers: Arc<TopicSubscribers>, broker: &str, queue_id: i32, since_ms: i64) -> Reader {
        Reader { subscribers, broker: broker.to_owned(), queue_id, offset: None, complete_ms: since_ms }
    }

    /// Positions the reader at the end of the queue. If the group has no master, the offset is looked up by time later,
    /// so that clients can still subscribe.
    pub async fn skip_to_end(mut self) -> Reader {
        self.offset = self.query_offset(None).await.ok();
        self
    }

    pub async fn run(mut self) {
        loop {
            let Err(error) = self.step().await else { continue };
            match error.code {
                // If the topic is recreated, its offsets restart at 0.
                Code::TopicNotFound => self.offset = None,
                Code::ProxyTimeout => {}
                _ => self.report(&error),
            }
            sleep(ERROR_PAUSE).await;
            while !self.is_routed().await {
                sleep(self.subscribers.gateway.config.metadata_refresh).await;
            }
        }
    }

    async fn step(&mut self) -> Result<()> {
        let Some(offset) = self.offset else {
            self.offset = Some(self.query_offset(Some(self.complete_ms - CLOCK_SKEW_MS)).await?);
            return Ok(());
        };
        let requested_ms = now_ms();
        let response = self.pull(offset).await?;
        let reply = PullMessageReply::decode(&response.fields())
            .map_err(|_| ResponseError::from_response(&response))?;
        let next = reply.next_begin_offset;
        match response.code {
            ResponseCode::SUCCESS => self.deliver(&response.body).await?,
            ResponseCode::PULL_NOT_FOUND | ResponseCode::PULL_RETRY_IMMEDIATELY => sleep(SHORT_PAUSE).await,
            // The master's log was truncated, so messages stored since then are before our offset.
            ResponseCode::PULL_OFFSET_MOVED if offset > reply.max_offset => {
                self.offset = None;
                return Err(ResponseError::internal(format_args!(
                    "the queue now ends before offset {offset}"
                )));
            }
            ResponseCode::PULL_OFFSET_MOVED => {
                self.offset = Some(next);
                return Err(ResponseError::internal(format_args!(
                    "offset {offset} is gone, continuing at {next}"
                )));
            }
            _ => return Err(ResponseError::from_response(&response)),
        }
        self.offset = Some(next);
        if next >= reply.max_offset {
            self.complete_ms = requested_ms;
        }
        Ok(())
    }

    async fn deliver(&mut self, mut records: &[u8]) -> Result<()> {
        while !records.is_empty() {
            while self.subscribers.gateway.mqtt.is_full() {
                sleep(SHORT_PAUSE).await;
            }
            let record = record_at(records, 0)?;
            let (bytes, rest) = records.split_at(record.total_size);
            if let Err(error) = self.subscribers.deliver(&record, bytes) {
                self.report(&error);
            }
            (records, self.offset) = (rest, Some(record.queue_offset + 1));
        }
        Ok(())
    }

    async fn pull(&self, offset: i64) -> Result<Response> {
        let fields = PullMessage {
            sys_flag: PULL_SUBSCRIPTION | PULL_SUSPEND,
            suspend_timeout_millis: LONG_POLL.as_millis() as i64,
            ..PullMessage::new(GROUP, &self.subscribers.topic, self.queue_id, offset, BATCH)
        };
        let (cluster, request) =
            (&self.subscribers.gateway.cluster, Request::new(RequestCode::PULL_MESSAGE, &fields));
        let mut backoff = cluster.backoff(Instant::now() + LONG_POLL);
        loop {
            match cluster.attempt(&self.broker, request, Instant::now() + LONG_POLL + 2 * CALL_TIMEOUT).await
            {
                Ok(response) => return Ok(response),
                Err(failure) => backoff.after(failure).await?,
            }
        }
    }

    async fn query_offset(&self, at_ms: Option<i64>) -> Result<i64> {
        let TopicSubscribers { gateway, topic, .. } = &*self.subscribers;
        gateway.cluster.offset(&self.broker, topic, self.queue_id, at_ms, Instant::now() + CALL_TIMEOUT).await
    }

    async fn is_routed(&self) -> bool {
        let route = self.subscribers.gateway.cluster.topic(&self.subscribers.topic).await;
        route.is_ok_and(|route| queues(&route).any(|queue| queue == (&*self.broker, self.queue_id)))
    }

    fn report(&self, error: &ResponseError) {
        let Reader { subscribers, broker, queue_id, .. } = self;
        let details =
            format_args!("a read of {} at {broker}, queue {queue_id}: {}", subscribers.topic, error.message);
        subscribers.gateway.counters(Protocol::Mqtt).record_rejection("unreadable", details);
    }
}
