//! POP_LITE_MESSAGE (200070) and the NOTIFICATION of a lite consumer: validation, long polling and the response.
//! Messages are selected in `delivery.rs`.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::perm;
use protocol::codes::ResponseCode;
use protocol::pop::{MAX_MESSAGES, ORDERLY};
use protocol::requests::{NotificationReply, PeekMessage, PopLiteMessage, PopMessageReply};
use remoting::Reply;
use remoting::transfers::Allowance;
use store::Queue;
use tokio::task::JoinSet;

use super::delivery::{self, Blocked};
use super::{LiteContext, checks, offsets, with_state};
use crate::base::budget::{Reservation, SUSPENDED_BYTES};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::tags::TagFilter;
use crate::base::wake::WakeHandle;
use crate::catalog::state::Catalog;
use crate::log::disk_pool::{DiskNeed, Lane};
use crate::messaging::pop_state::queue_state::PopParams;
use crate::messaging::reads::checks::check_may_consume;
use crate::messaging::reads::cold;
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest, max_body_bytes};

/// Upper bound for the poll time that a client requests.
const MAX_POLL_MS: i64 = 600_000;

/// Validates a pop and returns a long poll that completes as soon as messages are available.
pub fn pop(context: &Arc<LiteContext>, mut request: PopLiteMessage) -> Result<HandlerResult, ResponseError> {
    if !(1..=MAX_MESSAGES).contains(&request.max_msg_num) {
        let remark = format!("maxMsgNum {} is not between 1 and {MAX_MESSAGES}", request.max_msg_num);
        return Err(ResponseError::invalid(remark));
    }
    checks::id("clientId", &request.client_id)?;
    request.attempt_id.take_if(|id| id.is_empty());
    request.attempt_id.iter().try_for_each(|id| checks::id("attemptId", id))?;

    Ok(HandlerResult::suspend(Pop {
        context: context.clone(),
        request,
        is_notification: false,
        suspension: None,
        is_admitted: false,
        needs_disk: false,
        lacks_memory: false,
    }))
}

/// Returns a long poll that completes as soon as a pop of this client would return messages.
pub fn notification(
    context: &Arc<LiteContext>,
    r: &PeekMessage<'_>,
    client_id: &str,
) -> Result<HandlerResult, ResponseError> {
    checks::id("clientId", client_id)?;
    let request = PopLiteMessage {
        client_id: client_id.to_owned(),
        consumer_group: r.consumer_group.to_string(),
        topic: r.topic.to_string(),
        max_msg_num: 1,
        invisible_time: 0,
        poll_time: r.poll_time,
        attempt_id: None,
        max_body_bytes: None,
    };
    Ok(HandlerResult::suspend(Pop {
        context: context.clone(),
        request,
        is_notification: true,
        suspension: None,
        is_admitted: false,
        needs_disk: false,
        lacks_memory: false,
    }))
}

struct Pop {
    context: Arc<LiteContext>,
    request: PopLiteMessage,
    is_notification: bool,
    suspension: Option<Suspension>,
    /// Whether the last attempt to suspend it was within the limit.
    is_admitted: bool,
    /// Whether the last poll has chosen messages that are not in memory.
    needs_disk: bool,
    /// Whether the messages that were read last have found no memory.
    lacks_memory: bool,
}

/// The wake-up sources of a suspended pop, other than its inbox.
struct Suspension {
    wake_handle: WakeHandle,
    slots: Vec<Arc<Queue>>,
    timers: JoinSet<()>,
    _reservations: [Reservation; 2],
}

impl LongPoll for Pop {
    fn timeout(&self) -> Duration {
        Duration::from_millis(self.request.poll_time.clamp(0, MAX_POLL_MS) as u64)
    }

    fn subscription(&self) -> Option<(&str, &str)> {
        Some((&self.request.consumer_group, &self.request.topic))
    }

    fn poll(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        let response = self.try_pop(false, memory).transpose();
        if response.is_some() || self.needs_disk {
            self.leave();
        }
        response
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        self.needs_disk.then_some(DiskNeed { lane: Lane::Consumers, bytes: 0 })
    }

    fn poll_blocking(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.is_admitted = true;
        self.try_pop(true, memory).transpose()
    }

    /// Only stores the wake handle. The next poll registers it with whatever blocks the pop.
    fn register(&mut self, wake_handle: WakeHandle) -> bool {
        self.leave();
        let bytes = self.request.topic.len() + self.request.consumer_group.len();
        if let (Ok(place), Ok(memory)) = (
            self.context.budgets.lite_pops.reserve(1),
            self.context.budgets.memory.reserve(bytes.saturating_sub(SUSPENDED_BYTES)),
        ) {
            self.suspension = Some(Suspension {
                wake_handle,
                slots: Vec::new(),
                timers: JoinSet::new(),
                _reservations: [place, memory],
            });
        }

        self.is_admitted = self.suspension.is_some();
        self.is_admitted
    }

    fn unregister(&mut self, _: &WakeHandle) {
        self.leave();
    }

    fn on_timeout(mut self: Box<Self>, memory: &Allowance) -> Result<HandlerResult, ResponseError> {
        self.leave();
        if let Some(response) = self.try_pop(false, memory)? {
            return Ok(response);
        }

        // A request loses its place in the line for memory when it ends, so a short one would never get its turn.
        if self.lacks_memory && self.timeout() < cold::MIN_WAIT {
            self.request.poll_time = cold::MIN_WAIT.as_millis() as i64;
            return Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)));
        }
        if self.needs_disk && !self.lacks_memory {
            return Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)));
        }

        let has_waited = self.is_admitted || self.timeout().is_zero();
        if self.is_notification {
            return Ok(HandlerResult::fields(NotificationReply {
                has_msg: false,
                polling_full: !has_waited,
            }));
        }

        let mut reply = Reply::default();
        reply.code = if has_waited { ResponseCode::POLLING_TIMEOUT } else { ResponseCode::POLLING_FULL };
        reply.set_ext(self.fields(now_ms(), &[]));
        Ok(HandlerResult::Ready(reply))
    }
}

impl Pop {
    fn try_pop(&mut self, wait: bool, memory: &Allowance) -> Result<Option<HandlerResult>, ResponseError> {
        let context = &*self.context;
        self.needs_disk = false;
        let config = self.check(context)?;
        let request = &self.request;
        let params = PopParams {
            now_ms: now_ms(),
            invisible_ms: request.invisible_time,
            orderly: true,
            attempt_id: request.attempt_id.as_deref(),
        };

        let (mut batches, blocked) = with_state(context, |state| {
            let group = state.groups.get(&config);
            if let Some(Suspension { wake_handle, .. }) = &self.suspension {
                group.inbox(&request.client_id).suspended.insert(wake_handle.key(), wake_handle.clone());
            }
            Ok(delivery::choose(context, &state.directory, group, request, &params))
        })?;

        if batches.is_empty() {
            self.lacks_memory = false;
            if let Some(suspension) = &mut self.suspension {
                suspension.wait_for(context, blocked);
            }
            return Ok(None);
        }
        if self.is_notification {
            return Ok(Some(HandlerResult::fields(NotificationReply { has_msg: true, polling_full: false })));
        }

        match self.read(context, &mut batches, wait) {
            Ok(()) => {}
            Err(error) if error.pending.is_some() => {
                self.needs_disk = true;
                return Ok(None);
            }
            Err(error) => {
                return with_state(context, |state| {
                    delivery::pass_over(state.groups.get(&config), request, &batches[0]);
                    Err(error)
                });
            }
        }

        // Only the records tell their size. Nothing is in flight yet, so they can be dropped and read again.
        let bytes = batches.iter().map(delivery::Batch::bytes).sum();
        if bytes > max_body_bytes(request.max_body_bytes) {
            return Ok(Some(HandlerResult::pop_too_large(bytes)));
        }
        self.lacks_memory = !memory.reserve(bytes);
        if self.lacks_memory {
            return Ok(None);
        }

        let (body, attempts) = with_state(context, |state| {
            Ok(delivery::mark_in_flight(
                context,
                &state.directory,
                state.groups.get(&config),
                request,
                &params,
                batches,
            ))
        })?;

        if attempts.is_empty() {
            // Another pop or retention took the messages first. Poll again: other lite topics may have some.
            self.suspension.iter().for_each(|suspension| suspension.wake_handle.wake());
            return Ok(None);
        }

        context.rates.found.fetch_add(1, Relaxed);
        context.rates.got.fetch_add(attempts.len() as u64, Relaxed);
        Ok(Some(HandlerResult::fields_and_bytes(self.fields(params.now_ms, &attempts), body)))
    }

    /// Reads the messages of the batches that may be delivered. The first batch always remains.
    fn read(
        &self,
        context: &LiteContext,
        batches: &mut Vec<delivery::Batch>,
        wait: bool,
    ) -> Result<(), ResponseError> {
        // The lite topics that already have an offset keep working when there is no room for more.
        let check_room = |batch: &delivery::Batch| {
            offsets::check_room(context, &self.request.consumer_group, &batch.topic)
        };
        check_room(&batches[0])?;
        batches.extract_if(1.., |batch| check_room(batch).is_err()).for_each(drop);

        delivery::read(context, batches, wait)
    }

    /// Checks permissions and configuration. Runs on every poll, because they may change while the pop is suspended.
    fn check(&self, catalog: &Catalog) -> Result<Arc<SubscriptionGroupConfig>, ResponseError> {
        let PopLiteMessage { topic, consumer_group, .. } = &self.request;
        let forbidden = |remark| Err(ResponseError::no_permission(remark));
        if catalog.is_stopping() {
            return Err(ResponseError::shutting_down());
        }
        if !catalog.live.may_read() {
            return forbidden(format!("the broker[{}] pop message is forbidden", catalog.address().ip()));
        }
        if !perm::is_readable(checks::parent(catalog, topic)?.perm) {
            return forbidden(format!("the topic [{topic}] peeking message is forbidden"));
        }

        let config = checks::bound_group(catalog, consumer_group, topic)?;
        check_may_consume(&config, topic)?;
        Ok(config)
    }

    fn fields(&self, pop_time: i64, attempts: &[i32]) -> PopMessageReply {
        PopMessageReply {
            pop_time,
            invisible_time: self.request.invisible_time,
            revive_qid: ORDERLY,
            order_count_info: Some(attempts.iter().map(i32::to_string).collect::<Vec<_>>().join(";")),
            ..PopMessageReply::default()
        }
    }

    /// Removes the wake handle from all wake-up sources.
    fn leave(&mut self) {
        let Some(Suspension { wake_handle, slots, .. }) = self.suspension.take() else { return };
        slots.iter().for_each(|slot| self.context.suspended_pulls.unregister(slot, &wake_handle));
        if let Some(state) = &mut *self.context.lite.lock()
            && let Some(group) = state.groups.by_name.get_mut(&self.request.consumer_group)
        {
            group.unregister(&self.request.client_id, &wake_handle);
        }
    }
}

impl Suspension {
    fn wait_for(&mut self, catalog: &Catalog, blocked: Blocked) {
        self.slots.drain(..).for_each(|slot| catalog.suspended_pulls.unregister(&slot, &self.wake_handle));
        for (slot, offset) in blocked.unconfirmed {
            catalog.suspended_pulls.watch(&slot, self.wake_handle.clone(), TagFilter::All);
            if slot.bounds().1 > offset {
                self.wake_handle.wake();
            }
            self.slots.push(slot);
        }

        if let Some(until_ms) = blocked.until_ms {
            let wake_handle = self.wake_handle.clone();
            let wait_ms = until_ms.saturating_sub(now_ms()).clamp(0, MAX_POLL_MS);
            self.timers.spawn(async move {
                tokio::time::sleep(Duration::from_millis(wait_ms as u64)).await;
                wake_handle.wake();
            });
        }
    }
}
