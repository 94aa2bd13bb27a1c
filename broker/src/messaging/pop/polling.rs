//! Long polling of pops and notifications, and POLLING_INFO (200055).
//!
//! Requests with the same parameters share a FIFO wait list. Only its head watches the queues, so a send wakes one pop
//! per list however many are suspended. When the head leaves, it wakes the next request.

use std::sync::Arc;
use std::time::Duration;

use protocol::codes::ResponseCode;
use protocol::requests::{NotificationReply, PeekMessage, PollingInfoReply, PopMessage};
use remoting::transfers::Allowance;
use store::Queue;
use tokio::sync::Semaphore;

use super::giving_up::GivingUp;
use super::pass::{ColdStop, Pass, PopRequest};
use super::{PopContext, is_serving};
use crate::base::budget::{Reservation, SUSPENDED_BYTES};
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::offsets;
use crate::base::wake::WakeHandle;
use crate::catalog::tables::readers::FilterText;
use crate::log::disk_pool::{DiskNeed, Lane};
use crate::messaging::pop_state::waiters::{WaitParams, WaitPosition};
use crate::messaging::reads::cold;
use crate::messaging::response::{HandlerResult, LongPoll, SuspendedRequest};

/// Upper bound for the poll time. A member that forwards a request waits 90 s.
const MAX_POLL_MS: i64 = 60_000;
/// Approximate memory for watching one queue.
const WATCH_BYTES: usize = 96;

/// Who sends a pop.
pub enum Sender<'a> {
    /// A proxy, for the client with this id.
    Proxied(&'a str),
    /// A push consumer of the Java client.
    Java(GivingUp),
    Other,
}

/// Handles a pop, suspending it if no message is available.
pub fn pop(
    context: &Arc<PopContext>,
    r: &PopMessage<'_>,
    sender: Sender<'_>,
) -> Result<HandlerResult, ResponseError> {
    let mut request = PopRequest::from_pop(context, r)?;
    match sender {
        Sender::Proxied(client) => {
            let filter = FilterText { kind: request.expression_type, expression: &request.expression };
            context.clients.on_proxied_pop(client, &request.group, &request.topic, filter)?;
        }
        Sender::Java(giving_up) => request.giving_up = Some(giving_up),
        Sender::Other => {}
    }
    long_poll(context, request, r.exp.as_deref(), r.poll_time)
}

/// Responds as soon as a pop would return messages.
pub fn notification(context: &Arc<PopContext>, r: &PeekMessage<'_>) -> Result<HandlerResult, ResponseError> {
    long_poll(context, PopRequest::from_peek(context, r)?, r.exp.as_deref(), r.poll_time)
}

/// Returns the number of suspended pops for this topic, group and queue.
pub fn info(context: &PopContext, r: &PeekMessage<'_>) -> Result<PollingInfoReply, ResponseError> {
    let request = PopRequest::from_peek(context, r)?;
    request.check_topic(context)?;
    Ok(PollingInfoReply {
        polling_num: context.pop.polling.count(&request.topic, &request.group, request.queue_id) as i32,
    })
}

/// Creates the long poll. Its timeout starts on arrival, because `bornTime` comes from the client's clock.
fn long_poll(
    context: &Arc<PopContext>,
    request: PopRequest,
    expression: Option<&str>,
    poll_ms: i64,
) -> Result<HandlerResult, ResponseError> {
    if context.is_stopping() {
        return Err(ResponseError::shutting_down());
    }

    let expression = expression.unwrap_or("").to_owned();
    let params = WaitParams {
        queue_id: request.queue_id,
        orderly: request.order.is_orderly(),
        is_pop: request.is_pop,
        holder: request.holder(),
        expression,
    };

    Ok(HandlerResult::suspend(Poll {
        context: context.clone(),
        registration: WaitPosition {
            key: offsets::key(&request.topic, &request.group),
            params,
            number: None,
        },
        request,
        timeout: Duration::from_millis(poll_ms.clamp(0, MAX_POLL_MS) as u64),
        open: Vec::new(),
        watch: None,
        is_rejected: false,
        is_waiting: false,
        is_extended: false,
        cold_stop: None,
        has_read_disk: false,
        is_timed_out: false,
        place: Reservation::default(),
        memory: Reservation::default(),
    }))
}

/// A suspended pop or notification.
struct Poll {
    context: Arc<PopContext>,
    request: PopRequest,
    registration: WaitPosition,
    timeout: Duration,
    /// [`Pass::open`] at the last poll.
    open: Vec<Arc<Queue>>,
    /// Set while it is the head: its wake handle and the queues it watches.
    watch: Option<(WakeHandle, Vec<Arc<Queue>>)>,
    is_rejected: bool,
    /// [`Pass::is_waiting`] at the last poll.
    is_waiting: bool,
    /// Whether the client's poll time is over, and the request waits only for the archive or for memory.
    is_extended: bool,
    /// [`Pass::cold_stop`] at the last poll.
    cold_stop: Option<ColdStop>,
    /// Whether a pass has waited for the disk and found nothing.
    has_read_disk: bool,
    /// Whether the request is suspended only to finish its last pass.
    is_timed_out: bool,
    place: Reservation,
    memory: Reservation,
}

impl Poll {
    /// Returns whether to respond. A notification cannot advance past filtered messages, so after a long run of them it
    /// reports a message and lets a pop skip them. It does the same instead of reading them from the disk again.
    fn is_satisfied(&self, pass: &Pass) -> bool {
        let is_stuck = pass.is_partial || (self.has_read_disk && pass.cold_stop.is_some());
        pass.response.messages > 0 || pass.needed_bytes.is_some() || (!self.request.is_pop && is_stuck)
    }

    fn continues_after(&self, pass: &Pass) -> bool {
        !self.is_satisfied(pass) && (pass.is_waiting || pass.cold_stop.is_some() || !self.is_extended)
    }

    /// Returns whether the request should wait for the archive or for memory beyond the client's poll time.
    fn may_extend(&self) -> bool {
        self.is_waiting && !self.is_rejected && self.timeout < cold::MIN_WAIT
    }

    /// Makes one pass, which blocks if it has a `cold_stop`.
    fn try_pass(
        &mut self,
        cold_stop: Option<&ColdStop>,
        memory: &Allowance,
    ) -> Option<Result<HandlerResult, ResponseError>> {
        // A notification returns no messages, so it need not wait for memory.
        let memory = if self.request.is_pop { memory } else { &Allowance::default() };

        // An empty response makes the client retry immediately, and that request reaches the next master.
        let pass = match is_serving(&self.context)
            .then(|| self.request.pass_from(&self.context, now_ms(), cold_stop, memory))
        {
            Some(Ok(pass)) if self.continues_after(&pass) => pass,
            last => {
                self.leave();
                return Some(last.transpose().map(|pass| self.to_response(pass.unwrap_or_default())));
            }
        };

        self.cold_stop = pass.cold_stop;
        if self.cold_stop.is_some() {
            self.leave();
            return None;
        }

        if pass.is_held {
            self.context.pop.polling.on_held(&self.registration);
        }
        self.open = pass.open;
        self.is_waiting = pass.is_waiting;
        self.open.sort_unstable_by_key(|queue| queue.uid);
        if let Some((wake_handle, watched)) = &self.watch
            && (pass.is_partial || watched.iter().map(|q| q.uid).ne(self.open.iter().map(|q| q.uid)))
        {
            wake_handle.wake();
        }
        None
    }

    fn to_response(&self, pass: Pass) -> HandlerResult {
        if !self.request.is_pop {
            return HandlerResult::fields(NotificationReply {
                has_msg: self.is_satisfied(&pass),
                polling_full: self.is_rejected,
            });
        }

        if let Some(bytes) = pass.needed_bytes {
            return HandlerResult::pop_too_large(bytes);
        }

        let code = if self.is_rejected { ResponseCode::POLLING_FULL } else { ResponseCode::POLLING_TIMEOUT };
        HandlerResult::Ready(pass.response.into_reply(code))
    }

    /// Reserves what the request holds while it is suspended.
    fn reserve(&mut self, is_head: bool) -> Result<(), ResponseError> {
        let WaitPosition { key, params, .. } = &self.registration;
        let per_queue = if is_head { WATCH_BYTES } else { size_of::<Arc<Queue>>() };
        // The wait list has a copy of the key and the expression.
        let bytes = 2 * (key.len() + params.expression.len())
            + self.request.selector.tags.bytes()
            + self.open.len() * per_queue;

        self.context.budgets.pops.resize(&mut self.place, 1)?;
        self.context.budgets.memory.resize(&mut self.memory, bytes.saturating_sub(SUSPENDED_BYTES))
    }

    fn unwatch(&mut self) {
        if let Some((wake_handle, queues)) = self.watch.take() {
            queues.iter().for_each(|queue| self.context.suspended_pulls.unregister(queue, &wake_handle));
        }
    }

    fn leave(&mut self) {
        self.unwatch();
        self.context.pop.polling.leave(&mut self.registration);
    }
}

impl LongPoll for Poll {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn subscription(&self) -> Option<(&str, &str)> {
        Some((&self.request.group, &self.request.topic))
    }

    fn poll(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        self.try_pass(None, memory)
    }

    fn disk_need(&self) -> Option<DiskNeed> {
        let bytes = 2 * self.request.expression.len() + self.request.selector.tags.bytes();
        self.cold_stop.as_ref().map(|_| DiskNeed { lane: Lane::Consumers, bytes })
    }

    fn disk_turn(&self) -> Option<Arc<Semaphore>> {
        self.cold_stop.as_ref().filter(|_| self.request.is_pop).map(|stop| stop.readers.clone())
    }

    fn poll_blocking(&mut self, memory: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
        let cold_stop = self.cold_stop.take();
        let response = self.try_pass(cold_stop.as_ref(), memory);
        if response.is_some() || self.cold_stop.is_some() {
            return response;
        }

        self.has_read_disk = true;
        (self.is_timed_out && !self.may_extend()).then(|| Ok(self.to_response(Pass::default())))
    }

    fn register(&mut self, wake_handle: WakeHandle) -> bool {
        self.unwatch();
        let is_head = self.context.pop.polling.join(
            &mut self.registration,
            wake_handle.clone(),
            &self.context.config.pop,
        );
        let is_head = is_head.filter(|is_head| self.reserve(*is_head).is_ok());

        if is_head == Some(true) {
            for queue in &self.open {
                self.context.suspended_pulls.watch(
                    queue,
                    wake_handle.clone(),
                    self.request.selector.tags.clone(),
                );
            }
            self.watch = Some((wake_handle, std::mem::take(&mut self.open)));
        }

        self.is_rejected = is_head.is_none();
        is_head.is_some()
    }

    fn unregister(&mut self, _: &WakeHandle) {
        self.leave();
    }

    fn on_timeout(mut self: Box<Self>, memory: &Allowance) -> Result<HandlerResult, ResponseError> {
        // The last pass may already have been made in the disk pool.
        let has_passed = self.is_timed_out && self.cold_stop.is_none();
        if !has_passed && let Some(response) = self.poll(memory) {
            return response;
        }

        self.is_timed_out = self.cold_stop.is_some();
        if !self.is_timed_out {
            if !self.may_extend() {
                return Ok(self.to_response(Pass::default()));
            }
            self.timeout = cold::MIN_WAIT;
            self.is_extended = true;
        }
        Ok(HandlerResult::Suspended(SuspendedRequest::Other(self)))
    }
}
