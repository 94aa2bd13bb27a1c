//! POP_MESSAGE (200050), and the read-only PEEK_MESSAGE (200052) and NOTIFICATION (200054): validation and one pass
//! over the queues. Long polling is in [`super::polling`].

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use protocol::pop::{MAX_MESSAGES, Source};
use protocol::requests::{POP_AFTER_START, POP_FROM_FIRST, PeekMessage, PopMessage};
use remoting::transfers::Allowance;
use tokio::sync::Semaphore;

use super::choose::decide_order;
use super::order::Order;
use super::response::PopResponse;
use super::visit::{Visit, Visitor};
use super::{PopContext, priority};
use crate::base::clock::blocking;
use crate::base::error::{Medium, ResponseError};
use crate::catalog::ordered_use;
use crate::catalog::state::Catalog;
use crate::catalog::tables::readers::FilterText;
use crate::messaging::pop::pass::{ColdStop, Pass, PopRequest};
use crate::messaging::pop_state::PopState;
use crate::messaging::pop_state::queue_state::{PopParams, parse_holder};
use crate::messaging::pop_state::subscription::{Start, Subscription};
use crate::messaging::reads::checks::{find_consumer_group, find_topic, illegal_queue};
use crate::messaging::reads::reserved::{Consumer, Reserved};
use crate::messaging::reads::selector;
use crate::messaging::response::{HandlerResult, max_body_bytes};
use crate::messaging::subscriptions::read_history;

/// Maximum length of an attempt id, in bytes. It is stored in the POP state of each queue.
const MAX_ATTEMPT_ID: usize = 256;

/// A queue of a subscription.
type QueueRef = (Arc<Subscription>, u32);

/// Returns the messages that a pop would get, without changing any state.
pub fn peek(
    context: &PopContext,
    r: &PeekMessage<'_>,
    now_ms: i64,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let request = PopRequest::from_peek(context, r)?;
    let mut pass = request.pass(context, now_ms)?;
    if may_block && pass.cold_stop.is_some() {
        pass =
            blocking(|| request.pass_from(context, now_ms, pass.cold_stop.as_ref(), &Allowance::default()))?;
    }

    if pass.cold_stop.is_some() {
        return Err(ResponseError::pending(Medium::Disk));
    }
    if pass.is_waiting && pass.response.messages == 0 {
        return Err(ResponseError::pending(Medium::Archive));
    }
    Ok(HandlerResult::Ready(pass.response.into_reply(ResponseCode::PULL_NOT_FOUND)))
}

impl PopRequest {
    /// Validates a pop request.
    pub fn from_pop(context: &PopContext, r: &PopMessage<'_>) -> Result<PopRequest, ResponseError> {
        if r.max_msg_nums > MAX_MESSAGES {
            let ip = context.address().ip();
            let remark = format!("the broker[{ip}] pop message's num is greater than {MAX_MESSAGES}");
            return Err(ResponseError::invalid(remark));
        }
        if let Some(id) = r.attempt_id.as_ref().filter(|id| id.len() > MAX_ATTEMPT_ID) {
            let remark = format!("attemptId has {} bytes, the limit is {MAX_ATTEMPT_ID}", id.len());
            return Err(ResponseError::invalid(remark));
        }

        let is_fifo = context.topics.get(&r.topic).is_some_and(|topic| topic.is_fifo());
        let has_holder = r.attempt_id.as_deref().and_then(parse_holder).is_some();

        Ok(PopRequest {
            topic: r.topic.to_string(),
            group: r.consumer_group.to_string(),
            queue_id: u32::try_from(r.queue_id).ok(),
            selector: selector::read(
                &context.expressions,
                r.exp_type.as_deref(),
                r.exp.as_deref().unwrap_or(""),
            )?,
            expression_type: selector::type_name(r.exp_type.as_deref()),
            expression: r.exp.as_deref().unwrap_or("").to_owned(),
            giving_up: None,
            order: Order::decide(r.order, is_fifo, has_holder),
            is_pop: true,
            max_messages: r.max_msg_nums.max(1) as usize,
            max_body_bytes: max_body_bytes(r.max_body_bytes),
            invisible_ms: r.invisible_time.max(0),
            start: match r.init_mode {
                _ if Source::of(&r.topic) != Source::Topic => Start::First,
                POP_FROM_FIRST => Start::First,
                POP_AFTER_START => Start::Deferred,
                _ => Start::NearEnd,
            },
            attempt_id: r.attempt_id.as_deref().filter(|id| !id.is_empty()).map(str::to_owned),
        })
    }

    /// Validates a peek or a notification request.
    pub fn from_peek(context: &PopContext, r: &PeekMessage<'_>) -> Result<PopRequest, ResponseError> {
        let r = r.clone();
        let pop = PopMessage {
            consumer_group: r.consumer_group,
            topic: r.topic,
            queue_id: r.queue_id,
            max_msg_nums: r.max_msg_nums.min(MAX_MESSAGES),
            invisible_time: 0,
            poll_time: r.poll_time,
            born_time: 0,
            init_mode: POP_FROM_FIRST,
            exp_type: r.exp_type,
            exp: r.exp,
            order: r.order,
            attempt_id: r.attempt_id,
            max_body_bytes: None,
        };
        Ok(PopRequest { is_pop: false, ..PopRequest::from_pop(context, &pop)? })
    }

    /// Returns [`PopParams::holder`].
    pub(super) fn holder(&self) -> Option<u32> {
        let attempt_id = self.attempt_id.as_deref();
        PopParams { now_ms: 0, invisible_ms: 0, orderly: self.order.is_orderly(), attempt_id }.holder()
    }

    /// Visits the queues once, without waiting for records. Repeats all checks, because the configuration may have changed
    /// while the request was suspended.
    pub fn pass(&self, context: &PopContext, now_ms: i64) -> Result<Pass, ResponseError> {
        self.pass_from(context, now_ms, None, &Allowance::default())
    }

    /// Like [`PopRequest::pass`]. Given the [`Pass::cold_stop`] of an earlier pass, it visits the queues in the same order,
    /// and waits for the disk until it has messages.
    pub(super) fn pass_from(
        &self,
        context: &PopContext,
        now_ms: i64,
        cold_stop: Option<&ColdStop>,
        memory: &Allowance,
    ) -> Result<Pass, ResponseError> {
        let pop_state = context.pop.state(context)?;
        let topic = self.check_topic(context)?;
        let group = find_consumer_group(context, &self.group, &self.topic)?;
        if self.is_pop && self.order == Order::Requested {
            ordered_use::mark(context, &topic);
        }

        let attempt_id = self.attempt_id.as_deref();
        let orderly = self.order.is_orderly();
        let params = PopParams { now_ms, invisible_ms: self.invisible_ms, orderly, attempt_id };
        let own = self.subscription(context, &pop_state, &topic)?;
        let filter = FilterText { kind: self.expression_type, expression: &self.expression };
        if self.is_pop && own.lock().filter.renew(filter, now_ms) {
            read_history::on_filter(context, &self.group, &self.topic, filter);
            read_history::on_model(context, &self.group, &self.topic, MessageModel::Clustering);
        }

        let turn = cold_stop.map_or_else(|| own.lock().turn, |stop| stop.turn);

        let pass = Pass { response: PopResponse::new(&params), ..Pass::default() };
        let reserved = self.reserved(context, filter);
        let mut visitor = Visitor {
            request: self,
            context,
            pop_state: &pop_state,
            params,
            reserved: reserved.as_ref(),
            memory,
            pass,
        };
        let queues = self.queue_refs(&visitor, &own, &topic, &group, turn)?;
        let readers = visit_all(&mut visitor, queues, cold_stop)?;

        let pass = Pass { cold_stop: readers.map(|readers| ColdStop { turn, readers }), ..visitor.pass };
        let messages = pass.response.messages;
        // A pop uses up its turn before it waits, so that concurrent pops read different queues.
        if self.is_pop && cold_stop.is_none() && (messages > 0 || pass.cold_stop.is_some()) {
            own.lock().turn += 1;
        }
        if self.is_pop && messages > 0 {
            context.rates.found.fetch_add(1, Relaxed);
            context.rates.got.fetch_add(messages as u64, Relaxed);
            // A consumer with another filter may have been waiting behind these messages.
            context.pop.polling.wake_held(&self.topic, &self.group);
        }
        Ok(pass)
    }

    fn reserved(&self, context: &PopContext, filter: FilterText<'_>) -> Option<Reserved> {
        if self.selector.is_all() {
            return None;
        }
        // The connection only tells whether a consumer broadcasts, and those do not pop.
        let consumer = Consumer { connection: u64::MAX, group: &self.group };
        Reserved::in_topic(
            context,
            &context.expressions,
            consumer,
            &self.topic,
            &self.selector,
            filter.digest(),
        )
    }

    pub(super) fn check_topic(&self, catalog: &Catalog) -> Result<Arc<TopicConfig>, ResponseError> {
        if !catalog.live.may_read() {
            let remark = format!("the broker[{}] pop message is forbidden", catalog.address().ip());
            return Err(ResponseError::no_permission(remark));
        }

        let name = &self.topic;
        let topic = find_topic(catalog, &self.topic)?;
        if !perm::is_readable(topic.perm) {
            let remark = format!("the topic[{name}] peeking message is forbidden");
            return Err(ResponseError::no_permission(remark));
        }
        match self.queue_id.filter(|id| *id as i32 >= topic.read_queue_nums) {
            Some(id) => Err(ResponseError::invalid(illegal_queue(&topic, id as i32))),
            None => Ok(topic),
        }
    }

    /// Returns the group's subscription to a topic, with state for every queue. A peek or a notification gets a
    /// temporary one if none exists.
    fn subscription(
        &self,
        catalog: &Catalog,
        pop_state: &PopState,
        topic: &TopicConfig,
    ) -> Result<Arc<Subscription>, ResponseError> {
        let name = &topic.topic_name;
        let group = &self.group;
        let subscription = if self.is_pop {
            pop_state.get_or_create(name, group)
        } else {
            pop_state.get(name, group).unwrap_or_else(|| Arc::new(Subscription::new(name, group)))
        };

        let start = if *name == self.topic { self.start } else { Start::First };
        let started = subscription.fill(catalog, topic.read_queue_nums as u32, start)?;
        if let Some(started) = started.filter(|_| self.is_pop) {
            pop_state.on_started(catalog, &subscription, started);
        }
        Ok(subscription)
    }

    /// Returns the queues to visit, in order.
    fn queue_refs(
        &self,
        visitor: &Visitor<'_>,
        own: &Arc<Subscription>,
        topic: &TopicConfig,
        group: &SubscriptionGroupConfig,
        turn: usize,
    ) -> Result<Vec<QueueRef>, ResponseError> {
        let Visitor { context: catalog, pop_state, params, .. } = visitor;
        let ids = self.queue_id.map_or(0..topic.read_queue_nums as u32, |id| id..id + 1);
        let queues = ids.map(|id| (own.clone(), id)).collect();

        let mut retries = Vec::new();
        for name in Source::RETRIES.map(|source| source.topic(&self.topic, &self.group)) {
            if let Some(retry) =
                catalog.topics.get(&name).filter(|t| name != self.topic && perm::is_readable(t.perm))
            {
                let subscription = self.subscription(catalog, pop_state, &retry)?;
                retries.extend((0..retry.read_queue_nums as u32).map(|id| (subscription.clone(), id)));
            }
        }

        if params.orderly {
            // Orderly pops create no retries, but the retry queues also hold resent dead letters.
            let mut queue_refs: Vec<QueueRef> = decide_order(queues, retries, turn, 0);
            queue_refs.sort_by_cached_key(|(subscription, id)| {
                let state = subscription.lock();
                let slot = state.slots.get(id);
                let is_repeated = slot.is_some_and(|slot| slot.queue_state.is_repeated_by(params));
                let is_being_read = self.attempt_id.is_some()
                    && slot.is_some_and(|slot| slot.disk_attempt_id == self.attempt_id);
                (!is_repeated, !is_being_read)
            });
            return Ok(queue_refs);
        }
        Ok(decide_order(queues, retries, turn, priority::percent(topic, group)))
    }
}

/// Visits queues in order. The pass ends at one that is not in memory, unless it has no messages yet and may block.
/// Passing over that queue would ignore its priority, and could starve it. If it ends there without messages, returns
/// [`ColdStop::readers`].
fn visit_all(
    visitor: &mut Visitor<'_>,
    queues: Vec<QueueRef>,
    earlier: Option<&ColdStop>,
) -> Result<Option<Arc<Semaphore>>, ResponseError> {
    let mut failure = None;
    for (subscription, id) in queues {
        let mut state = subscription.lock();
        let Some(slot) = state.slots.get_mut(&id) else { continue };

        let is_empty = visitor.pass.response.messages == 0;
        let mut visit = if visitor.pass.is_full { Ok(Visit::Done) } else { visitor.visit(slot) };
        if is_empty && visit == Ok(Visit::NeedsDisk) {
            let readers = slot.disk_readers.clone();
            let Some(earlier) = earlier else { return Ok(Some(readers)) };

            drop(state);
            visit = visitor.visit_blocking(&subscription, id, &earlier.readers);
            if visit == Ok(Visit::NeedsDisk) {
                return Ok(Some(readers));
            }
            state = subscription.lock();
        }

        match visit {
            Ok(Visit::Done) => {}
            Ok(Visit::NeedsDisk) => visitor.pass.is_full = true,
            // An unreadable queue must not block the messages of the others.
            Err(error) => failure = Some(error),
        }
        if let Some(slot) = state.slots.get(&id) {
            let unread = slot.queue.bounds().1.saturating_sub(slot.queue_state.next());
            visitor.pass.response.fields.rest_num += unread as i64;
        }
    }

    let has_found = visitor.pass.response.messages > 0 || visitor.pass.needed_bytes.is_some();
    failure.filter(|_| !has_found).map_or(Ok(None), Err)
}
