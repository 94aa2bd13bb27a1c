//! Fills a subscription's message buffer (its [`Feed`]) from one broker group by POP. A non-durable, unshared
//! subscription pulls from one queue instead.
//!
//! Long polling and fetching are separate requests. A suspended pop could not be cancelled when its consumer leaves,
//! and would hide messages from other consumers.

use std::sync::Arc;
use std::time::Duration;

use frontend::budget::Budget;
use frontend::cluster::CALL_TIMEOUT;
use frontend::cluster::server::{Request, numeric_field};
use frontend::error::{Code, ResponseError, Result};
use frontend::in_flight::InFlightMessage;
use frontend::now_ms;
use frontend::receipt::{Receipt, record_at};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::pop::MAX_MESSAGES;
use protocol::requests::{
    DecodeExt, POP_FROM_FIRST, PULL_SUBSCRIPTION, PULL_SUSPEND, PopMessage, PopMessageReply, PullMessage,
};
use remoting::Response;
use tokio::time::{Instant, sleep};

use super::endpoint::Outcome;
use super::feed::{Feed, Message};
use super::in_flight::InFlightGuard;
use super::message::Stored;
use super::terminus::{Kind, Subscription};
use crate::Protocol;
use crate::state::Gateway;

/// The group used for pulls. It exists on every broker, and no offsets are committed for it.
const PULL_GROUP: &str = "TOOLS_CONSUMER";
const LONG_POLL: Duration = Duration::from_secs(15);
/// Long poll timeout of named subscriptions. A suspended request would recreate a deleted group, so unsubscribing waits
/// for it to end.
const SUBSCRIPTION_LONG_POLL: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(250);

#[derive(Clone)]
pub struct Reader {
    pub gateway: Arc<Gateway>,
    pub feed: Arc<Feed>,
    pub bytes: Arc<Budget>,
    pub broker: String,
    /// The queue id and next offset of a pull reader; `None` for POP.
    pub position: Option<(i32, i64)>,
}

impl Reader {
    /// Runs until the feed ends. Not cancel safe: popped messages would stay invisible.
    pub async fn run(mut self, number: usize) {
        let (feed, mut waiting) = (self.feed.clone(), None);
        let mut demand = feed.demand.subscribe();
        loop {
            let fetch_guard = feed.fetch_lock.lock().await;
            let wanted = demand.wait_for(|now| now.messages > 0 || now.is_closed).await.ok().map(|now| *now);
            let Some(wanted) = wanted.filter(|wanted| !wanted.is_closed) else { break };
            let fetched = Box::pin(self.fetch(wanted.messages.min(MAX_MESSAGES as usize) as i32)).await;
            drop(fetch_guard);
            let probe = match fetched {
                Ok(true) => continue,
                Ok(false) => wanted.probe,
                // Consumers do not wait for an unavailable broker, and it is not fetched from until it responds again.
                Err(error) => {
                    self.pause(&error).await;
                    u64::MAX
                }
            };
            feed.on_empty(number, probe);
            tokio::select! {
                _ = waiting.get_or_insert_with(|| tokio::spawn(self.clone().wait())) => waiting = None,
                _ = demand.wait_for(|now| now.probe > probe || now.is_closed) => {}
            }
            feed.on_empty(number, wanted.probe);
        }
        if let Some(waiting) = waiting.filter(|_| self.is_removable()) {
            let _ = waiting.await;
        }
    }

    /// Fetches up to `max_messages` into the feed. Returns whether more may be available.
    async fn fetch(&mut self, max_messages: i32) -> Result<bool> {
        self.bytes.try_acquire(0)?;
        let response = self.request(max_messages, Duration::ZERO).await?;
        let has_more = match response.code {
            ResponseCode::SUCCESS => self.add_to_feed(&response).map(|()| !response.body.is_empty())?,
            ResponseCode::POLLING_TIMEOUT | ResponseCode::PULL_NOT_FOUND => false,
            ResponseCode::PULL_RETRY_IMMEDIATELY | ResponseCode::PULL_OFFSET_MOVED => false,
            _ => return Err(ResponseError::from_response(&response)),
        };
        let Some((_, offset)) = &mut self.position else { return Ok(has_more) };
        // After a failover the queue can be shorter, and the broker would suggest restarting from the beginning.
        let end = numeric_field(&response, "maxOffset")?;
        let is_truncated = response.code == ResponseCode::PULL_OFFSET_MOVED && *offset > end;
        let next = if is_truncated { end } else { numeric_field(&response, "nextBeginOffset")? };
        Ok(std::mem::replace(offset, next) != next)
    }

    fn add_to_feed(&self, response: &Response) -> Result<()> {
        let Subscription { topic, group, selector, .. } = &self.feed.subscription;
        let popped = self.position.is_none().then(|| PopMessageReply::decode(&response.fields()));
        let popped = popped.transpose().map_err(ResponseError::internal)?;
        let (mut messages, mut position) = (Vec::new(), 0);
        while position < response.body.len() {
            let record = record_at(&response.body, position)?;
            let bytes = &response.body[position..position + record.total_size];
            position += bytes.len();
            let guard = popped.as_ref().map(|reply| {
                let handle = Receipt::popped(reply, &self.broker, &record).0.to_string();
                InFlightGuard::new(
                    &self.gateway,
                    &self.bytes,
                    InFlightMessage { topic: topic.clone(), group: group.clone(), lite_topic: None, handle },
                )
            });
            if selector.text().is_empty() || Stored::new(record).is_selected(selector) {
                let permit = self.bytes.force_acquire(bytes.len());
                messages.push(Message {
                    number: 0,
                    record: bytes.to_vec(),
                    _bytes: permit,
                    guard,
                    failures: 0,
                });
            } else if let Some(guard) = guard {
                guard.settle(Outcome::Accepted);
            }
        }
        self.feed.on_fetched(messages);
        Ok(())
    }

    /// Long-polls until messages may be available.
    async fn wait(self) {
        let time = if self.is_removable() { SUBSCRIPTION_LONG_POLL } else { LONG_POLL };
        while !self.feed.demand.borrow().is_closed {
            let earliest = Instant::now() + RETRY_DELAY;
            match self.request(1, time).await {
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
    async fn request(&self, max_messages: i32, wait: Duration) -> Result<Response> {
        let (Subscription { topic, group, .. }, config) = (&self.feed.subscription, &self.gateway.config);
        let Some(master) = self.gateway.cluster.master(&self.broker) else {
            return Err(ResponseError::new(Code::ProxyTimeout, "no master"));
        };
        let (deadline, wait_ms) = (Instant::now() + wait + 2 * CALL_TIMEOUT, wait.as_millis() as i64);
        if let Some((queue_id, queue_offset)) = self.position {
            let pull = PullMessage {
                sys_flag: PULL_SUBSCRIPTION | if wait.is_zero() { 0 } else { PULL_SUSPEND },
                suspend_timeout_millis: wait_ms,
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
            attempt_id: None,
        };
        let code = if wait.is_zero() { RequestCode::POP_MESSAGE } else { RequestCode::NOTIFICATION };
        Ok(master.call(Request::new(code, &pop).charged_to(self.bytes.caller()), deadline).await?)
    }

    fn is_removable(&self) -> bool {
        !matches!(self.feed.subscription.kind, Kind::Queue | Kind::Private)
    }
}
