//! Fills a subscription's message buffer (its [`Feed`]) from one broker group by POP. A non-durable, unshared
//! subscription pulls from one queue instead.
//!
//! Long polling and fetching are separate requests. A suspended pop could not be cancelled when its consumer leaves,
//! and would hide messages from other consumers.
//!
//! A pop names its [`Holder`]. A reader changes that name when it may lack messages that were popped under it.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::budget::Budget;
use frontend::cluster::metadata::Topic;
use frontend::cluster::server::{Request, needed_bytes, numeric_field};
use frontend::cluster::{CALL_TIMEOUT, HEDGE_DELAY};
use frontend::error::{Code, ResponseError, Result};
use frontend::in_flight::InFlightMessage;
use frontend::now_ms;
use frontend::receipt::{OwnedReceipt, Receipt, record_at};
use futures::future::join_all;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::pop::{HOLDER_PREFIX, MAX_MESSAGES};
use protocol::properties::{self, names};
use protocol::requests::{
    DecodeExt, Fields, POP_FROM_FIRST, PULL_SUBSCRIPTION, PULL_SUSPEND, PopMessage, PopMessageReply,
    PullMessage, SUBSCRIBER_EXPIRY,
};
use remoting::Response;
use remoting::transfers::MAX_SMALL_BYTES;
use tokio::time::{Instant, sleep, timeout};

use super::endpoint::Outcome;
use super::feed::{Demand, Feed, Message};
use super::message::Stored;
use super::terminus::{Kind, Subscription};
use crate::Protocol;
use crate::in_flight::{Holder, InFlightGuard, Location};
use crate::state::Gateway;

/// The group used for pulls. It exists on every broker, and no offsets are committed for it.
const PULL_GROUP: &str = "TOOLS_CONSUMER";
const LONG_POLL: Duration = Duration::from_secs(15);
/// Long poll timeout of named subscriptions. A suspended request would recreate a deleted group, so unsubscribing waits
/// for it to end.
const SUBSCRIPTION_LONG_POLL: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// Pause after a pull has found only other destinations' messages, so that a busy topic does not cause a busy loop.
const SKIP_DELAY: Duration = Duration::from_millis(5);
/// How often a reader looks for memory for large messages, and how many times at most.
const MEMORY_CHECKS: (Duration, usize) = (Duration::from_millis(20), 50);
/// How many records are read again at a time. Each can have `maxMessageSize`.
const MAX_RELOADS: usize = 4;
/// Retries that brokers allow beyond a consumer group's `retryMaxTimes`.
const GRACE_RETRIES: u32 = 2;

#[derive(Clone)]
pub struct Reader {
    pub gateway: Arc<Gateway>,
    pub feed: Arc<Feed>,
    pub bytes: Arc<Budget>,
    pub broker: String,
    /// The queue id and next offset of a pull reader; `None` for POP.
    pub position: Option<(i32, i64)>,
    /// Tells the broker this reader from others, so that it keeps the messages from `position` on.
    pub subscriber: Option<i64>,
    /// Set if the next messages are a large response.
    pub large_batch: Option<LargeBatch>,
}

/// Messages that are fetched only with memory for them.
#[derive(Clone, Copy)]
pub struct LargeBatch {
    /// How many were requested.
    messages: usize,
    bytes: usize,
}

impl Reader {
    /// Runs until the feed ends. Not cancel safe: popped messages would stay invisible.
    pub async fn run(mut self, number: usize) {
        let (feed, mut waiting) = (self.feed.clone(), None);
        let (mut demand, mut holder, mut epoch) = (feed.demand.subscribe(), Holder::random(), 0);
        loop {
            let turn = async {
                let guard = feed.fetch_lock.lock().await;
                let wanted = demand.wait_for(|now| now.messages > 0 || now.is_closed).await;
                (guard, wanted.ok().map(|now| *now))
            };
            let (fetch_guard, wanted) = tokio::select! {
                biased;
                turn = turn => turn,
                never = self.keep_position(), if self.subscriber.is_some() => match never {},
            };
            let Some(wanted) = wanted.filter(|wanted| !wanted.is_closed) else { break };
            if std::mem::replace(&mut epoch, wanted.epoch) != wanted.epoch {
                holder = Holder::random();
            }
            let fetched = {
                // A master that does not respond must not keep the other readers from fetching.
                let mut fetch = Box::pin(self.fetch(wanted, &holder));
                let prompt = timeout(HEDGE_DELAY, &mut fetch).await;
                drop(fetch_guard);
                match prompt {
                    Ok(fetched) => fetched,
                    Err(_) => fetch.await,
                }
            };
            let probe = match fetched {
                Ok(true) => continue,
                Ok(false) => wanted.probe,
                // Consumers do not wait for an unavailable broker, and it is not fetched from until it responds again.
                Err(error) => {
                    if error.code == Code::ProxyTimeout {
                        holder.rename();
                    }
                    self.pause(&error).await;
                    u64::MAX
                }
            };
            feed.on_empty(number, probe);
            // A long poll under an earlier name does not watch the queues that the current one holds.
            let name = holder.name();
            waiting.take_if(|(earlier, _)| *earlier != name);
            let (_, wait) = waiting.get_or_insert_with(|| (name, tokio::spawn(self.clone().wait(name))));
            tokio::select! {
                _ = wait => waiting = None,
                _ = demand.wait_for(|now| now.probe > probe || now.is_closed) => {}
            }
            feed.on_empty(number, wanted.probe);
        }
        if let Some((_, wait)) = waiting.filter(|_| self.is_removable()) {
            let _ = wait.await;
        }
    }

    /// Repeats the position of a subscriber that takes no messages, which the broker would otherwise forget.
    async fn keep_position(&self) -> Infallible {
        loop {
            sleep(SUBSCRIBER_EXPIRY / 3).await;
            // After a failure, there is time for one more attempt.
            let _ = Box::pin(self.request(1, Duration::ZERO, 0, None)).await;
        }
    }

    /// Fetches messages into the feed. Returns whether more may be available.
    async fn fetch(&mut self, wanted: Demand, holder: &Holder) -> Result<bool> {
        self.bytes.try_acquire(0)?;
        let mut max_messages = wanted.messages.min(MAX_MESSAGES as usize);
        let missing = self.feed.missing_records(max_messages.min(MAX_RELOADS));
        if !missing.is_empty() {
            join_all(Vec::from_iter(missing.into_iter().map(|(number, at)| self.reload(number, at)))).await;
            return Ok(true);
        }
        let mut is_fifo = false;
        if self.position.is_none() {
            let topic = self.gateway.cluster.topic(&self.feed.subscription.topic).await?;
            self.refresh_max_retries(&topic).await?;
            is_fifo = topic.is_fifo();
        }

        match self.large_batch.take_if(|_| self.gateway.is_half_full()) {
            Some(large @ LargeBatch { messages: 1, .. }) => {
                let has_memory = self.wait_for_memory().await;
                // Another gateway may have taken the large message meanwhile.
                self.large_batch = has_memory.then_some(large);
                return Ok(has_memory);
            }
            // Others may keep the memory for a long time, and fewer messages may need none.
            Some(LargeBatch { messages, bytes }) => {
                // The batch may have fewer messages than were requested, so the estimate can be too high.
                let estimate = messages * MAX_SMALL_BYTES / bytes;
                max_messages = estimate.min(messages / 2).clamp(1, max_messages);
            }
            None => {}
        }
        let reserved = self.large_batch.take().map(|large| large.bytes);
        let _permit = reserved.map(|bytes| self.bytes.force_acquire(bytes));
        let max_bytes = reserved.unwrap_or(MAX_SMALL_BYTES);

        let response =
            self.request(max_messages as i32, Duration::ZERO, holder.name(), Some(max_bytes)).await?;
        // A pull has no limit, but consumes nothing, so it can be repeated.
        let repeats_pull =
            self.position.is_some() && response.body.len() > max_bytes && self.gateway.is_half_full();
        let needed = if repeats_pull { Some(response.body.len()) } else { needed_bytes(&response) };
        self.large_batch = needed.map(|bytes| LargeBatch { messages: max_messages, bytes });
        if self.large_batch.is_some() {
            return Ok(true);
        }

        let has_more = match response.code {
            ResponseCode::SUCCESS => self
                .add_to_feed(&response, wanted.epoch, holder, is_fifo)
                .map(|()| !response.body.is_empty())?,
            ResponseCode::POLLING_TIMEOUT | ResponseCode::PULL_NOT_FOUND => false,
            ResponseCode::PULL_RETRY_IMMEDIATELY | ResponseCode::PULL_OFFSET_MOVED => false,
            _ => return Err(ResponseError::from_response(&response)),
        };
        let Some((_, offset)) = &mut self.position else { return Ok(has_more) };
        // After a failover the queue can be shorter, and the broker would suggest restarting from the beginning.
        let end = numeric_field(&response, "maxOffset")?;
        let is_truncated = response.code == ResponseCode::PULL_OFFSET_MOVED && *offset > end;
        let next = if is_truncated { end } else { numeric_field(&response, "nextBeginOffset")? };
        Ok(std::mem::replace(offset, next) != next && next < end)
    }

    /// Returns false if there is still no memory after a while. Consumers that drain their links must not wait longer.
    async fn wait_for_memory(&self) -> bool {
        let (interval, times) = MEMORY_CHECKS;
        for _ in 0..times {
            sleep(interval).await;
            if !self.gateway.is_half_full() {
                return true;
            }
        }
        false
    }

    /// Reads the record of a message again whose copy was dropped.
    async fn reload(&self, number: u64, Location { broker, source, physical }: Location) {
        let Subscription { topic, group, .. } = &self.feed.subscription;
        let (topic, offset) = (source.topic(topic, group), physical.to_string());
        let fields = Fields(&[("topic", &topic), ("offset", &offset)]);
        let request = Request::new(RequestCode::VIEW_MESSAGE_BY_ID, &fields);
        let response = self.gateway.cluster.attempt(&broker, request, Instant::now() + CALL_TIMEOUT).await;
        let body = response
            .ok()
            .filter(|response| response.code == ResponseCode::SUCCESS)
            .map(|response| response.body);
        self.feed.on_reloaded(number, body.map(|body| (body.to_vec(), self.bytes.force_acquire(body.len()))));
    }

    async fn refresh_max_retries(&self, topic: &Topic) -> Result<()> {
        let config = self.gateway.cluster.group(&self.feed.subscription.group, Some(topic)).await?;
        self.feed.max_retries.store(config.retry_max_times.max(0) as u32 + GRACE_RETRIES, Relaxed);
        Ok(())
    }

    fn add_to_feed(&self, response: &Response, epoch: u64, holder: &Holder, is_fifo: bool) -> Result<()> {
        let Subscription { topic, group, selector, tag, .. } = &self.feed.subscription;
        let broker = Arc::<str>::from(&*self.broker);
        let popped = self.position.is_none().then(|| PopMessageReply::decode(&response.fields()));
        let popped = popped.transpose().map_err(ResponseError::internal)?;
        let (mut messages, mut position) = (Vec::new(), 0);
        while position < response.body.len() {
            let record = record_at(&response.body, position)?;
            let bytes = &response.body[position..position + record.total_size];
            position += bytes.len();
            let guard = popped.as_ref().map(|reply| {
                let (receipt, _) = Receipt::popped(reply, &self.broker, &record);
                let location = Location {
                    broker: broker.clone(),
                    source: receipt.handle.source,
                    physical: receipt.physical,
                };
                let receipt = OwnedReceipt::of(receipt);
                InFlightGuard::new(
                    &self.gateway,
                    &self.bytes,
                    InFlightMessage { topic: topic.clone(), group: group.clone(), lite_topic: None, receipt },
                    location,
                    Some(holder.clone()),
                )
            });
            // Brokers compare only the hash of a tag.
            let has_tag =
                tag.as_deref().is_none_or(|tag| properties::get(record.properties, names::TAGS) == Some(tag));
            if has_tag && (selector.text().is_empty() || Stored::new(record).is_selected(selector)) {
                let mut message =
                    Message::new(&record, bytes.to_vec(), self.bytes.force_acquire(bytes.len()), guard);
                if is_fifo {
                    message.keep_queue_order(&self.broker, record.queue_id);
                }
                messages.push(message);
            } else if let Some(guard) = guard {
                guard.settle(Outcome::Accepted);
            }
        }
        self.feed.on_fetched(messages, epoch);
        Ok(())
    }

    /// Long-polls until messages may be available.
    async fn wait(self, holder: u32) {
        // Each request of a `JmsTemplate` has its own temporary queue, whose last long poll outlives it.
        let is_brief = self.is_removable() || self.feed.subscription.tag.is_some();
        let time = if is_brief { SUBSCRIPTION_LONG_POLL } else { LONG_POLL };
        while !self.feed.demand.borrow().is_closed {
            let earliest = Instant::now() + RETRY_DELAY;
            match self.request(1, time, holder, None).await {
                Ok(response)
                    if response.code == ResponseCode::PULL_RETRY_IMMEDIATELY
                        && self.feed.subscription.tag.is_some() =>
                {
                    return sleep(SKIP_DELAY).await;
                }
                // A master that steps down or has too many suspended requests responds immediately.
                Ok(response)
                    if response.code != ResponseCode::SUCCESS
                        || response.field("hasMsg").as_deref() == Some("false") =>
                {
                    return tokio::time::sleep_until(earliest).await;
                }
                Ok(_) => return,
                Err(error) => self.pause(&error).await,
            }
        }
    }

    async fn pause(&self, error: &ResponseError) {
        if !matches!(error.code, Code::ProxyTimeout | Code::TopicNotFound) {
            let details = format_args!(
                "to read {} at {}: {}",
                self.feed.subscription.topic, self.broker, error.message
            );
            self.gateway.counters(Protocol::Amqp).record_rejection("read", details);
        }
        sleep(RETRY_DELAY).await;
    }

    /// Sends a pull or pop. With a nonzero `wait`, it only long-polls and consumes nothing.
    async fn request(
        &self,
        max_messages: i32,
        wait: Duration,
        holder: u32,
        max_bytes: Option<usize>,
    ) -> Result<Response> {
        let (Subscription { topic, group, tag, .. }, config) =
            (&self.feed.subscription, &self.gateway.config);
        let Some(master) = self.gateway.cluster.master(&self.broker) else {
            return Err(ResponseError::new(Code::ProxyTimeout, "no master"));
        };
        let (deadline, wait_ms) = (Instant::now() + wait + 2 * CALL_TIMEOUT, wait.as_millis() as i64);
        if let Some((queue_id, queue_offset)) = self.position {
            let pull = PullMessage {
                sys_flag: PULL_SUBSCRIPTION | if wait.is_zero() { 0 } else { PULL_SUSPEND },
                suspend_timeout_millis: wait_ms,
                subscription: Some(tag.as_deref().unwrap_or("*").into()),
                subscriber: self.subscriber,
                ..PullMessage::new(PULL_GROUP, topic, queue_id, queue_offset, max_messages)
            };
            return Ok(master
                .call(
                    Request::new(RequestCode::PULL_MESSAGE, &pull).charged_to(self.bytes.caller()),
                    deadline,
                )
                .await?);
        }
        let pop = PopMessage {
            consumer_group: group.into(),
            topic: topic.into(),
            queue_id: -1,
            max_msg_nums: max_messages,
            invisible_time: config.amqp_invisible_time.as_millis() as i64,
            poll_time: wait_ms,
            born_time: now_ms(),
            init_mode: POP_FROM_FIRST,
            exp_type: None,
            exp: None,
            order: false,
            attempt_id: Some(format!("{HOLDER_PREFIX}{holder}").into()),
            max_body_bytes: max_bytes.map(|bytes| bytes as i64),
        };
        let code = if wait.is_zero() { RequestCode::POP_MESSAGE } else { RequestCode::NOTIFICATION };
        Ok(master.call(Request::new(code, &pop).charged_to(self.bytes.caller()), deadline).await?)
    }

    fn is_removable(&self) -> bool {
        !matches!(self.feed.subscription.kind, Kind::Queue | Kind::Private)
    }
}
