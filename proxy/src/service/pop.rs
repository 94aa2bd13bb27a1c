//! One pop of a receive. Converts the messages to deliver, and settles those that no client gets.

use std::sync::Arc;

use frontend::throttle::Throttle;
use futures::FutureExt;
use futures::future::join_all;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::properties::{self, names};
use protocol::requests::{DecodeExt, POP_AFTER_START, PopMessage, PopMessageReply};
use remoting::Response;
use remoting::transfers::{Claim, MAX_SMALL_BYTES};
use tokio::time::{Instant, timeout_at};

use super::group_start::NewGroup;
use crate::budget::Permit;
use crate::call::Call;
use crate::cluster::metadata::Topic;
use crate::cluster::server::{Failure, Request, needed_bytes};
use crate::cluster::{CALL_TIMEOUT, Cluster};
use crate::error::{Code, ResponseError, Result};
use crate::in_flight::InFlightMessage;
use crate::message::digest::DigestFormat;
use crate::message::outbound::{Converter, Stored};
use crate::names::Filter;
use crate::receipt::{OwnedReceipt, Receipt};
use crate::time::now_ms;
use crate::v2::Message;
use crate::watches::Subscription;

/// Maximum total body size of one response, which only decompressed bodies can reach. Further messages are released.
const MAX_DELIVERY_BYTES: usize = 16 << 20;

pub struct Pop {
    pub topic_name: String,
    pub group_name: String,
    pub topic: Arc<Topic>,
    pub group: Arc<SubscriptionGroupConfig>,
    /// The broker group that the client named, if any.
    pub broker: String,
    pub filter: Filter,
    pub digest: DigestFormat,
    pub max_messages: i32,
    pub invisible_ms: i64,
    pub is_push: bool,
    pub attempt_id: Option<String>,
    /// When the receive arrived.
    pub started: Instant,
    pub poll_end: Instant,
    /// Until when it may wait for memory. Not before `poll_end`.
    pub memory_end: Instant,
    pub _permits: [Permit; 2],
}

/// Messages for a client. Dropping this releases them to the group.
pub struct Delivery {
    cluster: Arc<Cluster>,
    messages: Vec<Message>,
    in_flight: Vec<InFlightMessage>,
    /// Covers a large response.
    pub claim: Option<Claim>,
}

/// The action for a popped message that is not delivered.
enum UndeliveredAction {
    /// Acknowledge it: its tag only has the same hash as a subscribed one.
    Skip,
    DeadLetter,
    Release,
}

type Undelivered = Vec<(UndeliveredAction, InFlightMessage)>;

/// The result of a pop that the broker has not rejected.
pub enum Outcome {
    Delivered(Delivery),
    /// None of the messages was for the client. The master may have more.
    Skipped,
    /// The next messages have stayed at the master, because they need a claim of this size.
    NeedsMemory(usize),
    Empty,
    Failed(Failure),
}

impl Pop {
    /// Pops from the master of a broker group, which waits for messages until `wait_until`. Large messages are popped
    /// only with a `claim` for them, because released ones would return after later ones.
    pub async fn attempt(
        &self,
        call: &Call,
        broker: &str,
        wait_until: Instant,
        claim: Option<Claim>,
    ) -> Result<Outcome> {
        let max_bytes = claim.as_ref().map_or(MAX_SMALL_BYTES, Claim::bytes);
        let mut response = self.request(call, broker, wait_until, max_bytes).await;
        if response.as_ref().is_ok_and(|response| response.code == ResponseCode::QUERY_NOT_FOUND) {
            response = match Box::pin(self.start_group(call, broker)).await {
                Ok(()) => self.request(call, broker, wait_until, max_bytes).await,
                Err(error) if error.code == Code::ProxyTimeout => Err(Failure::Unavailable(error.message)),
                Err(error) => return Err(error),
            };
        }
        let response = match response {
            Ok(response) => response,
            Err(failure) => return Ok(Outcome::Failed(failure)),
        };
        if let Some(bytes) = needed_bytes(&response) {
            return Ok(Outcome::NeedsMemory(bytes));
        }
        match response.code {
            ResponseCode::SUCCESS if !response.body.is_empty() => {}
            // Another consumer was faster.
            ResponseCode::POLLING_TIMEOUT if claim.is_some() => return Ok(Outcome::Skipped),
            // With QUERY_NOT_FOUND, a failover or a deletion has undone the start. The next pop repeats it.
            ResponseCode::SUCCESS
            | ResponseCode::POLLING_TIMEOUT
            | ResponseCode::PULL_NOT_FOUND
            | ResponseCode::QUERY_NOT_FOUND => return Ok(Outcome::Empty),
            _ => return Err(ResponseError::from_response(&response)),
        }
        let (mut delivery, undelivered) = self.partition(call, broker, &response)?;
        if delivery.messages.is_empty() {
            Box::pin(settle(call.cluster().clone(), undelivered)).await;
            return Ok(Outcome::Skipped);
        }
        if !undelivered.is_empty() {
            // The task counts as a receive, so that `maxWaitingReceives` bounds these tasks too.
            let permit = call.share(&call.proxy().receives).force_acquire(1);
            tokio::spawn(settle(call.cluster().clone(), undelivered).map(|()| drop(permit)));
        }
        if claim.is_none() {
            // The client may have stopped reading while this waited.
            call.bytes().try_acquire(0)?;
        }
        delivery.claim = claim;
        // Otherwise a user's waiting receives could together exceed its share.
        if self.is_push && call.client().caller.is_some() {
            call.share(&call.proxy().renewing).try_acquire(0)?;
        }
        call.throttle.on_delivered(response.body.len());
        Ok(Outcome::Delivered(delivery))
    }

    /// Waits for the claim with which a pop gets large messages. Returns `None` if the receive has no time left.
    pub async fn wait_for_memory(&self, call: &Call, bytes: usize) -> Result<Option<Claim>> {
        let mut claim = call.connection.claimant.claim(bytes);
        if timeout_at(self.memory_end, claim.granted()).await.is_err() {
            return Ok(None);
        }

        // The client may have stopped reading while this waited.
        call.bytes().try_acquire(0)?;
        Ok(Some(claim))
    }

    /// Starts the group where it is new, as of this receive. Fails if it could not be started on `required`.
    pub async fn start_group(&self, call: &Call, required: &str) -> Result<()> {
        let group = NewGroup {
            cluster: call.cluster(),
            caller: call.bytes().caller(),
            topic: &self.topic_name,
            group: &self.group_name,
        };
        group.start(&self.topic.broker_names(), required, self.started).await
    }

    pub fn subscription(&self, call: &Call) -> Subscription {
        Subscription {
            topic: self.topic_name.clone(),
            group: self.group_name.clone(),
            brokers: self.topic.readable().map(str::to_owned).collect(),
            filter_kind: self.filter.kind,
            expression: self.filter.expression.clone(),
            is_orderly: self.group.consume_message_orderly,
            lite_client_id: self.group.lite_parent().map(|_| call.client_id.clone()),
        }
    }

    /// Selects the broker group to pop from first. A push consumer runs one receive per group, so it gets the one it
    /// named. For a simple consumer, unhealthy groups are avoided.
    pub fn choose(&self, cluster: &Cluster) -> Result<&str> {
        let best = self.topic.readable_round_robin().max_by_key(|broker| {
            let is_named = *broker == self.broker;
            ((is_named && self.is_push) || cluster.is_healthy(broker), is_named)
        });
        best.ok_or_else(|| {
            ResponseError::new(
                Code::Forbidden,
                format_args!("topic {} has no readable queue", self.topic_name),
            )
        })
    }

    async fn request(
        &self,
        call: &Call,
        broker: &str,
        wait_until: Instant,
        max_bytes: usize,
    ) -> Result<Response, Failure> {
        let fields = PopMessage {
            consumer_group: self.group_name.as_str().into(),
            topic: self.topic_name.as_str().into(),
            queue_id: -1,
            max_msg_nums: self.max_messages,
            invisible_time: self.invisible_ms,
            poll_time: (wait_until - Instant::now()).as_millis() as i64,
            // A Java broker drops a pop 500 ms after `born_time` + `poll_time` by its own clock. The rest of the receive's
            // time is the margin for clock skew.
            born_time: now_ms() + (self.poll_end - wait_until).as_millis() as i64,
            // Other brokers than Gantry's start a new group near the end.
            init_mode: POP_AFTER_START,
            exp_type: Some(self.filter.kind.into()),
            exp: Some(self.filter.expression.as_str().into()),
            order: self.group.consume_message_orderly,
            attempt_id: self.attempt_id.as_deref().filter(|id| !id.is_empty()).map(Into::into),
            max_body_bytes: Some(max_bytes as i64),
        };
        let max_messages = self.max_messages.to_string();
        let sender = [("clientId", &*call.client_id)];
        let lite = [("clientId", &*call.client_id), ("maxMsgNum", &max_messages)];
        let request = match self.group.lite_parent() {
            Some(_) => {
                Request { extra_fields: &lite, ..Request::new(RequestCode::POP_LITE_MESSAGE, &fields) }
            }
            None => Request { extra_fields: &sender, ..Request::new(RequestCode::POP_MESSAGE, &fields) },
        };
        // Wait beyond the client's deadline, so that late messages can be released.
        call.cluster()
            .attempt(
                broker,
                request.charged_to(call.bytes().caller()),
                self.poll_end.max(wait_until) + CALL_TIMEOUT,
            )
            .await
    }

    fn partition(&self, call: &Call, broker: &str, response: &Response) -> Result<(Delivery, Undelivered)> {
        let reply = read_reply(response)?;
        let mut converter = Converter::new(&self.topic_name, self.digest);
        let mut delivery = Delivery {
            cluster: call.cluster().clone(),
            messages: Vec::with_capacity(self.max_messages as usize),
            in_flight: Vec::with_capacity(self.max_messages as usize),
            claim: None,
        };
        let mut undelivered = Vec::new();
        let mut position = 0;
        let mut size = 0;

        while position < response.body.len() {
            let mut stored = Stored::at(&response.body, position)?;
            position += stored.record.total_size;
            let popped =
                self.to_in_flight(&reply, broker, &mut stored, delivery.in_flight.len() + undelivered.len())?;
            if !self.filter.matches_tag(stored.record.properties) {
                undelivered.push((UndeliveredAction::Skip, popped));
            } else if stored.record.reconsume_times > self.group.retry_max_times && self.may_dead_letter() {
                undelivered.push((UndeliveredAction::DeadLetter, popped));
            } else if size > MAX_DELIVERY_BYTES {
                undelivered.push((UndeliveredAction::Release, popped));
            } else {
                let message = converter.message(&stored, Some(popped.receipt.view().encode()));
                size += message.body.len();
                delivery.messages.push(message);
                delivery.in_flight.push(popped);
            }
        }
        Ok((delivery, undelivered))
    }

    /// Returns whether messages over the retry limit are dead-lettered. Never for a dead letter topic: its messages
    /// retain their attempt count and would never reach its consumers.
    fn may_dead_letter(&self) -> bool {
        self.group.retry_max_times >= 0 && !self.topic_name.starts_with(protocol::names::DLQ_PREFIX)
    }

    /// Builds the in-flight message. Also sets the attempt count and, for a lite topic, the offset in the record.
    fn to_in_flight(
        &self,
        reply: &PopMessageReply,
        broker: &str,
        stored: &mut Stored<'_>,
        index: usize,
    ) -> Result<InFlightMessage> {
        let (record, is_lite) = (stored.record, self.group.lite_parent().is_some());
        let (receipt, prior_deliveries) = if is_lite {
            Receipt::popped_lite(reply, broker, &record, index)
                .ok_or_else(|| ResponseError::internal("the broker sent no offset in the lite topic"))?
        } else {
            Receipt::popped(reply, broker, &record)
        };
        (stored.record.reconsume_times, stored.record.queue_offset) =
            (prior_deliveries, receipt.handle.queue_offset as i64);
        Ok(InFlightMessage {
            topic: self.topic_name.clone(),
            group: self.group_name.clone(),
            lite_topic: is_lite
                .then(|| properties::get(record.properties, names::LITE_TOPIC))
                .flatten()
                .map(str::to_owned),
            receipt: OwnedReceipt::of(receipt),
        })
    }
}

/// Decodes a pop response. Java's response to a lite topic pop has fewer fields.
fn read_reply(response: &Response) -> Result<PopMessageReply> {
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
        .or_else(|missing| lite().ok_or_else(|| ResponseError::internal(missing)))
}

/// Applies each message's action. On failure, the message is redelivered when its invisible time ends.
async fn settle(cluster: Arc<Cluster>, messages: Undelivered) {
    let cluster = &*cluster;
    let deadline = Instant::now() + CALL_TIMEOUT;
    let apply = |(action, popped): (UndeliveredAction, InFlightMessage)| async move {
        match action {
            UndeliveredAction::Skip => _ = popped.ack(cluster, deadline).await,
            UndeliveredAction::Release => popped.release(cluster).await,
            UndeliveredAction::DeadLetter => {
                if let Err(error) = popped.dead_letter(cluster, &Throttle::default(), deadline).await {
                    tracing::warn!(
                        group = popped.group,
                        "dead letter not stored, will retry later: {}",
                        error.message
                    );
                }
            }
        }
    };
    join_all(messages.into_iter().map(apply)).await;
}

impl Delivery {
    pub fn accept(mut self) -> (Vec<Message>, Vec<InFlightMessage>) {
        (std::mem::take(&mut self.messages), std::mem::take(&mut self.in_flight))
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        if !self.in_flight.is_empty() {
            let (cluster, released) = (
                self.cluster.clone(),
                self.in_flight.drain(..).map(|popped| (UndeliveredAction::Release, popped)).collect(),
            );
            tokio::spawn(settle(cluster, released));
        }
    }
}
