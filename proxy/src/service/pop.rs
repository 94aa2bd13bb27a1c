//! The broker-facing half of ReceiveMessage. Pops from the current master until there are messages to deliver, and
//! releases those that no client accepts.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::properties::{self, names};
use protocol::requests::{DecodeExt, PopMessage, PopMessageReply};
use remoting::Response;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::budget::Permit;
use crate::call::Call;
use crate::cluster::metadata::Topic;
use crate::cluster::server::{Failure, Request};
use crate::cluster::{CALL_TIMEOUT, Cluster};
use crate::lease::Lease;
use crate::message::outbound::Stored;
use crate::names::Filter;
use crate::receipt::Receipt;
use crate::refusal::{Code, Refusal};
use crate::time::now_ms;
use crate::v2::Message;

/// A new group starts near the end, as with Java's proxy.
const INIT_MODE_MAX: i32 = 1;
/// With less time remaining, an empty response ends the receive.
const LAST_POLL: Duration = Duration::from_millis(200);
/// Maximum total body size of one response, which only decompressed bodies can reach. Further messages are released.
const MAX_DELIVERY: usize = 16 << 20;

pub struct Pop {
    pub topic_name: String,
    pub group_name: String,
    pub topic: Arc<Topic>,
    pub group: Arc<SubscriptionGroupConfig>,
    /// The broker group that the client named, if any.
    pub broker: String,
    pub filter: Filter,
    pub most: i32,
    pub invisible_ms: i64,
    pub is_push: bool,
    pub attempt_id: Option<String>,
    pub until: Instant,
    pub _permits: [Permit; 2],
}

/// Messages for a client. Dropping this releases them to the group.
pub struct Delivery {
    cluster: Arc<Cluster>,
    messages: Vec<Message>,
    leases: Vec<Lease>,
}

/// The action for a popped message that is not delivered.
enum Fate {
    /// Acknowledge it: its tag only has the same hash as a subscribed one.
    Skip,
    DeadLetter,
    GiveBack,
}

type Answer = oneshot::Sender<Result<Delivery, Refusal>>;

impl Pop {
    /// Pops until there is a result to send. Drops `result_tx` if no message arrives in time.
    pub async fn run(self: Box<Self>, call: Arc<Call>, answer: Answer) {
        loop {
            let (delivery, others) = match self.poll(&call, &answer).await {
                Ok(Some(sorted)) => sorted,
                Ok(None) => return,
                Err(refusal) => return drop(answer.send(Err(refusal))),
            };
            let settled = Box::pin(settle(call.cluster(), others));
            if !delivery.messages.is_empty() {
                drop(answer.send(Ok(delivery)));
                return settled.await;
            }
            settled.await;
            if Instant::now() >= self.until {
                return;
            }
        }
    }

    /// A failover is no error. A master that is away from the first moment to the last is one.
    async fn poll(
        &self,
        call: &Call,
        answer: &Answer,
    ) -> Result<Option<(Delivery, Vec<(Fate, Lease)>)>, Refusal> {
        let (mut backoff, mut was_reached) = (call.cluster().backoff(self.until), false);
        while !answer.is_closed() {
            let broker = self.choose(call.cluster())?;
            let failure = match self.attempt(call, broker).await {
                Ok(response) => match response.code {
                    ResponseCode::SUCCESS if !response.body.is_empty() => {
                        return self.sort(call, broker, &response).map(Some);
                    }
                    ResponseCode::SUCCESS | ResponseCode::POLLING_TIMEOUT | ResponseCode::PULL_NOT_FOUND => {
                        None
                    }
                    _ => return Err(Refusal::of(&response)),
                },
                Err(failure) => Some(failure),
            };
            was_reached |= matches!(failure, None | Some(Failure::Unanswered(_)));
            match failure {
                // A master that steps down responds early.
                None if self.until - Instant::now() > LAST_POLL && backoff.pause().await => {}
                None => break,
                Some(failure) => match backoff.after(failure).await {
                    Err(_) if was_reached => break,
                    waited => waited?,
                },
            }
        }
        Ok(None)
    }

    /// A push consumer has a receive for each broker group. A simple one has one at a time, which should not wait at a dead one.
    fn choose(&self, cluster: &Cluster) -> Result<&str, Refusal> {
        let best = self.topic.readable_in_turn().max_by_key(|broker| {
            let is_named = *broker == self.broker;
            ((is_named && self.is_push) || cluster.is_healthy(broker), is_named)
        });
        best.ok_or_else(|| {
            Refusal::new(Code::Forbidden, format_args!("topic {} has no readable queue", self.topic_name))
        })
    }

    async fn attempt(&self, call: &Call, broker: &str) -> Result<Response, Failure> {
        let fields = PopMessage {
            consumer_group: self.group_name.as_str().into(),
            topic: self.topic_name.as_str().into(),
            queue_id: -1,
            max_msg_nums: self.most,
            invisible_time: self.invisible_ms,
            poll_time: (self.until - Instant::now()).as_millis() as i64,
            born_time: now_ms(),
            init_mode: INIT_MODE_MAX,
            exp_type: Some(self.filter.kind.into()),
            exp: Some(self.filter.expression.as_str().into()),
            order: self.group.consume_message_orderly,
            attempt_id: self.attempt_id.as_deref().filter(|id| !id.is_empty()).map(Into::into),
        };
        let most = self.most.to_string();
        let lite = [("clientId", &*call.client_id), ("maxMsgNum", &most)];
        let request = match self.group.lite_parent() {
            Some(_) => Request { more: &lite, ..Request::new(RequestCode::POP_LITE_MESSAGE, &fields) },
            None => Request::new(RequestCode::POP_MESSAGE, &fields),
        };
        // Wait beyond the client's deadline, so that late messages can be released.
        call.cluster().attempt(broker, request, self.until + CALL_TIMEOUT).await
    }

    fn sort(
        &self,
        call: &Call,
        broker: &str,
        response: &Response,
    ) -> Result<(Delivery, Vec<(Fate, Lease)>), Refusal> {
        let reply = read_reply(response)?;
        let mut delivery =
            Delivery { cluster: call.cluster().clone(), messages: Vec::new(), leases: Vec::new() };
        let (mut others, mut position, mut size) = (Vec::new(), 0, 0);
        while position < response.body.len() {
            let mut stored = Stored::at(&response.body, position)?;
            position += stored.record.total_size;
            let lease = self.lease(&reply, broker, &mut stored, delivery.leases.len() + others.len())?;
            if !self.filter.admits(properties::get(stored.record.properties, names::TAGS)) {
                others.push((Fate::Skip, lease));
            } else if stored.record.reconsume_times > self.group.retry_max_times && self.may_give_up() {
                others.push((Fate::DeadLetter, lease));
            } else if size > MAX_DELIVERY {
                others.push((Fate::GiveBack, lease));
            } else {
                size += delivery
                    .messages
                    .push_mut(stored.message(&self.topic_name, Some(lease.handle.clone())))
                    .body
                    .len();
                delivery.leases.push(lease);
            }
        }
        // The client may have stopped reading while this waited.
        call.connection.bytes.take(0)?;
        Ok((delivery, others))
    }

    /// Returns whether messages over the retry limit are dead-lettered. Never for a dead letter topic: its messages
    /// retain their attempt count and would never reach its consumers.
    fn may_give_up(&self) -> bool {
        self.group.retry_max_times >= 0 && !self.topic_name.starts_with(protocol::names::DLQ_PREFIX)
    }

    /// Builds the in-flight message. Also sets the attempt count and, for a lite topic, the offset in the record.
    fn lease(
        &self,
        reply: &PopMessageReply,
        broker: &str,
        stored: &mut Stored<'_>,
        index: usize,
    ) -> Result<Lease, Refusal> {
        let (record, is_lite) = (stored.record, self.group.lite_parent().is_some());
        let (receipt, earlier) = match is_lite {
            true => Receipt::popped_lite(reply, broker, &record, index)
                .ok_or_else(|| Refusal::internal("the broker sent no offset in the lite topic"))?,
            false => Receipt::popped(reply, broker, &record),
        };
        (stored.record.reconsume_times, stored.record.queue_offset) =
            (earlier, receipt.handle.queue_offset as i64);
        Ok(Lease {
            topic: self.topic_name.clone(),
            group: self.group_name.clone(),
            lite_topic: is_lite
                .then(|| properties::get(record.properties, names::LITE_TOPIC))
                .flatten()
                .map(str::to_owned),
            handle: receipt.to_string(),
        })
    }
}

/// Java's answer to a pop of lite topics has fewer fields.
fn read_reply(response: &Response) -> Result<PopMessageReply, Refusal> {
    let number = |name| response.field(name)?.parse::<i64>().ok();
    let lite = || {
        Some(PopMessageReply {
            pop_time: number("popTime")?,
            invisible_time: number("invisibleTime")?,
            revive_qid: number("reviveQid")? as i32,
            order_count_info: response.field("orderCountInfo").map(Into::into),
            ..PopMessageReply::default()
        })
    };
    PopMessageReply::decode(&response.fields())
        .or_else(|missing| lite().ok_or_else(|| Refusal::internal(missing)))
}

/// A message for which this fails comes again when its invisible time ends.
async fn settle(cluster: &Cluster, messages: Vec<(Fate, Lease)>) {
    let deadline = Instant::now() + CALL_TIMEOUT;
    let one = |(fate, lease): (Fate, Lease)| async move {
        match fate {
            Fate::Skip => _ = lease.ack(cluster, deadline).await,
            Fate::GiveBack => lease.give_back(cluster).await,
            Fate::DeadLetter => {
                if let Err(refusal) = lease.dead_letter(cluster, deadline).await {
                    tracing::warn!(
                        group = lease.group,
                        "dead letter not stored, trying again later: {}",
                        refusal.message
                    );
                }
            }
        }
    };
    join_all(messages.into_iter().map(one)).await;
}

impl Delivery {
    pub fn accept(mut self) -> (Vec<Message>, Vec<Lease>) {
        (std::mem::take(&mut self.messages), std::mem::take(&mut self.leases))
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        if !self.leases.is_empty() {
            let (cluster, back) =
                (self.cluster.clone(), self.leases.drain(..).map(|lease| (Fate::GiveBack, lease)).collect());
            tokio::spawn(async move { settle(&cluster, back).await });
        }
    }
}
