//! Pending responses of a connection: writes that await flush or replication, and long polls. Writes are acknowledged
//! in arrival order; long polls complete when they are woken or time out. Everything here runs on the connection's task;
//! `disk` hands the requests that would block it to other threads.

mod disk;

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;
use std::time::{Duration, Instant};

use access::{MAX_THROTTLE_DELAY, Meter, Rate};
use daemon::metrics::Sample;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame;
use protocol::reasons::NotDurable;
use remoting::connection::DRAIN_TIMEOUT;
use remoting::transfers::{Allowance, MAX_SMALL_BYTES};
use remoting::{Peer, Reply};
use store::{Entry, Stored};
use tokio::sync::futures::Notified;
use tokio::sync::watch;

use self::disk::DiskJob;
use crate::base::budget::{Reservation, SUSPENDED_BYTES};
use crate::base::caller::{Caller, is_send};
use crate::base::clock::sleep_until;
use crate::base::error::ResponseError;
use crate::base::settings::live_values::FlushMode;
use crate::base::tenant::Tenant;
use crate::base::wake::WakeHandle;
use crate::log::disk_pool::{DiskNeed, DiskQueue, Lane};
use crate::log::writes::acks::AckCondition;
use crate::log::writes::pending_acks::PendingAcks;
use crate::log::writes::progress;
use crate::messaging::reads::pull::Pull;
use crate::messaging::reads::recreated::RecreationDetector;
use crate::messaging::reads::redirects::Redirects;
use crate::messaging::reads::{cold, reserved};
use crate::messaging::response::{HandlerResult, Replicas, SuspendedRequest, apply_ack_outcome};
use crate::server::broker::Broker;
use crate::server::connection::consumer_acks::{ConsumerAcks, SavedBatch};
use crate::server::connection::throttle;
use crate::server::handlers::pull_message::{self, Allowed, Buffers, Outcome};
use crate::server::handlers::send_message::{PendingSend, SendReply};

/// Maximum suspended requests per connection. A client has one pull per queue.
const MAX_SUSPENDED: usize = 16_384;
/// Timeout for pending writes at shutdown. Shorter than the drain time, so that clients get an error instead of no
/// response.
const SHUTDOWN_ACK_TIMEOUT: Duration = DRAIN_TIMEOUT.saturating_sub(Duration::from_millis(500));
/// Size at which the output buffer is written before more responses are released.
const MAX_OUTPUT_BYTES: usize = MAX_SMALL_BYTES;
/// Largest capacity, in sends, of a buffer that is reused for the next batch.
const MAX_REUSED_CAPACITY: usize = 1024;
/// Approximate memory for tracking the pulls of one group from one queue.
const TRACKED_PULL_BYTES: usize = 256;

/// All responses that a connection has yet to send.
pub struct PendingResponses {
    broker: Arc<Broker>,
    peer: Peer,
    deferred: PendingAcks<DeferredResponse>,
    consumer_acks: ConsumerAcks,
    /// Number of responses in the deferred queue.
    deferred_count: usize,
    /// Number of deferred sends that await replication.
    waiting_for_slaves: usize,
    flushed: watch::Receiver<u64>,
    replicated: watch::Receiver<u64>,
    settings: watch::Receiver<()>,
    suspended: HashMap<u64, Waiter>,
    deadlines: BTreeSet<(Instant, u64)>,
    /// Set while requests are in the disk pool.
    disk: Option<Box<DiskQueue<DiskJob>>>,
    next_id: u64,
    redirects: Redirects,
    recreated: RecreationDetector,
    /// Covers `redirects` and `recreated`.
    tracking: Reservation,
    /// Whether the connection receives `Wake::Recheck`.
    is_rechecked: bool,
    /// Once the connection is closing: the latest deadline of a write. Requests may still arrive then.
    closing_deadline: Option<Instant>,
    /// Reused buffers.
    entries: Vec<Entry>,
    spare: (Vec<PendingSend>, Vec<Stored>),
}

enum DeferredResponse {
    Sends(SentBatch),
    Reply {
        caller: Caller,
        received_at: Instant,
        reply: Box<Reply>,
        /// Whether the request is a send that must be replicated.
        needs_replication: bool,
    },
}

/// Stored sends of one batch that await their acknowledgement.
pub struct SentBatch {
    /// Arrival time of the first send.
    pub received_at: Instant,
    /// The broker's address at that time.
    pub address: SocketAddr,
    /// Each send refers to a range of `stored`.
    pub sends: Vec<PendingSend>,
    /// Positions of the batch's records.
    pub stored: Vec<Stored>,
    /// Whether the records must be replicated before they are acknowledged.
    pub needs_replication: bool,
}

struct Waiter {
    caller: Caller,
    received_at: Instant,
    deadline: Instant,
    inner: SuspendedRequest,
    tenant: Option<Tenant>,
    /// What a pull holds of `maxParkedPulls`, and of the memory for its filter.
    reservations: [Reservation; 2],
    /// Set if the response counts against a user's quota.
    meter: Option<Arc<Meter>>,
    /// When to try again, if the user was over its quota at the last attempt.
    throttled_until: Option<Instant>,
    /// For a large response. The request stays suspended until that is granted.
    memory: Allowance,
}

/// The state of a suspended request after an attempt to complete it.
enum Polled {
    Done,
    Waiting,
    NeedsDisk(DiskNeed),
}

impl Waiter {
    /// Checks that the user still has the permissions with which it sent the request.
    fn check_access(&self, broker: &Broker) -> Result<(), ResponseError> {
        let Some(tenant) = &self.tenant else { return Ok(()) };
        let subscription = match &self.inner {
            SuspendedRequest::Pull(pull) => Some((&*pull.group.group_name, &*pull.queue.topic)),
            SuspendedRequest::Other(other) => other.subscription(),
        };
        subscription.map_or(Ok(()), |(group, topic)| {
            Ok(tenant.check(&broker.access.authorizer, Some(group), [topic])?)
        })
    }

    /// Returns whether the user's quota forbids reading messages now, and records until when.
    fn check_throttled(&mut self) -> bool {
        self.throttled_until = self
            .meter
            .as_ref()
            .and_then(|meter| throttle::receive_at(meter, self.received_at, Instant::now()));
        self.throttled_until.is_some()
    }

    /// Returns whether to suspend the request. Even one that did not ask for long polling waits briefly for its quota.
    fn may_wait(&mut self, now: Instant) -> bool {
        now < self.deadline || (self.check_throttled() && now < self.received_at + MAX_THROTTLE_DELAY)
    }

    /// Returns when the request needs attention even if nothing wakes it.
    fn due(&self) -> Instant {
        self.throttled_until.map_or(self.deadline, |until| {
            until.min(self.deadline.max(self.received_at + MAX_THROTTLE_DELAY))
        })
    }
}

impl DeferredResponse {
    fn response_count(&self) -> usize {
        match self {
            DeferredResponse::Sends(batch) => batch.sends.len(),
            DeferredResponse::Reply { .. } => 1,
        }
    }

    fn sends_for_slaves(&self) -> usize {
        match self {
            DeferredResponse::Sends(batch) if batch.needs_replication => batch.sends.len(),
            DeferredResponse::Reply { needs_replication: true, .. } => 1,
            _ => 0,
        }
    }
}

impl PendingResponses {
    /// Creates an empty set for a connection.
    pub fn new(broker: Arc<Broker>, peer: Peer) -> PendingResponses {
        PendingResponses {
            flushed: broker.store.flushed(),
            replicated: broker.role.master().replicated(),
            settings: broker.live.changes(),
            broker,
            peer,
            deferred: PendingAcks::default(),
            consumer_acks: ConsumerAcks::default(),
            deferred_count: 0,
            waiting_for_slaves: 0,
            suspended: HashMap::new(),
            deadlines: BTreeSet::new(),
            disk: None,
            next_id: 0,
            redirects: Redirects::default(),
            recreated: RecreationDetector::default(),
            tracking: Reservation::default(),
            is_rechecked: false,
            closing_deadline: None,
            entries: Vec::new(),
            spare: Default::default(),
        }
    }

    /// Encodes a handler's result into `out`, or queues it if it is deferred or suspended.
    pub fn respond(
        &mut self,
        caller: Caller,
        received_at: Instant,
        result: Result<HandlerResult, ResponseError>,
        out: &mut Vec<u8>,
    ) {
        self.respond_metered(caller, received_at, None, result, out);
    }

    /// Like [`PendingResponses::respond`], and charges the messages in the response to `meter`.
    pub fn respond_metered(
        &mut self,
        caller: Caller,
        received_at: Instant,
        meter: Option<Arc<Meter>>,
        result: Result<HandlerResult, ResponseError>,
        out: &mut Vec<u8>,
    ) {
        if let (Some(meter), Ok(HandlerResult::Ready(reply) | HandlerResult::Deferred(_, reply))) =
            (&meter, &result)
        {
            meter.charge(Rate::ReceiveBytes, reply.body.len() as u64, Instant::now());
        }

        match result {
            Ok(HandlerResult::Ready(reply) | HandlerResult::Incomplete(reply)) => {
                self.reply(&caller, received_at, &reply, out)
            }
            Ok(HandlerResult::Deferred(condition, reply)) => {
                let needs_replication = condition.replication.is_some() && is_send(caller.code);
                self.defer(
                    condition,
                    DeferredResponse::Reply {
                        caller,
                        received_at,
                        reply: Box::new(reply),
                        needs_replication,
                    },
                );
            }
            Ok(HandlerResult::Saved(progress, reply)) => {
                self.consumer_acks.push(progress, caller, received_at, reply)
            }
            Ok(HandlerResult::Suspended(mut inner)) => {
                if let SuspendedRequest::Pull(pull) = &mut inner {
                    self.reset_if_recreated(pull);
                    pull.meter.clone_from(&meter);
                }

                let (timeout, disk_need) = match &inner {
                    SuspendedRequest::Pull(pull) => (pull.suspend, None),
                    SuspendedRequest::Other(other) => (other.timeout(), other.disk_need()),
                };
                let deadline = received_at + timeout;
                let waiter = Waiter {
                    caller,
                    received_at,
                    deadline,
                    inner,
                    tenant: Tenant::current(),
                    reservations: Default::default(),
                    meter,
                    throttled_until: None,
                    memory: self.peer.mailbox.claimant().allowance(),
                };

                match disk_need {
                    Some(need) => self.wait_for_disk(waiter, need, true),
                    None => self.suspend_or_time_out(waiter, received_at, out),
                }
            }
            Err(error) => self.reject(&caller, &error, received_at, out),
        }
    }

    /// Redirects a pull that continues from an offset of a deleted topic to the start of the recreated queue.
    fn reset_if_recreated(&mut self, pull: &mut Pull) {
        let broker = &self.broker;
        let queue = &pull.queue;
        let was_deleted = || broker.role.is_master() && broker.store.was_deleted(&queue.topic);
        if self.recreated.is_stale_pull(queue, &pull.group.group_name, was_deleted) && pull.offset > 0 {
            pull.offset = pull_message::INVALID_OFFSET;
        }

        let bytes = (self.recreated.tracked() + self.redirects.tracked()) * TRACKED_PULL_BYTES;
        if bytes != self.tracking.amount() && broker.budgets.memory.resize(&mut self.tracking, bytes).is_err()
        {
            self.recreated = RecreationDetector::default();
            self.redirects = Redirects::default();
            self.tracking = Reservation::default();
        }
    }

    /// Encodes an error response into `out`, if the caller [gets one](Caller::gets_response).
    pub fn reject(&self, caller: &Caller, error: &ResponseError, received_at: Instant, out: &mut Vec<u8>) {
        let before = out.len();
        if caller.gets_response(error.code) {
            frame::encode(out, &caller.head(error.code, Some(&error.remark)), &error.reason, b"");
        }
        record(&self.broker, caller.code, error.code, received_at.elapsed(), out.len() - before);
    }

    fn reply(&self, caller: &Caller, received_at: Instant, reply: &Reply, out: &mut Vec<u8>) {
        let before = out.len();
        if caller.gets_response(reply.code) {
            frame::encode(out, &caller.head(reply.code, reply.remark.as_deref()), reply, &reply.body);
        }
        record(&self.broker, caller.code, reply.code, received_at.elapsed(), out.len() - before);
    }

    // ---- deferred responses ----

    /// Queues sends until their acknowledgement condition is met or times out. Returns buffers for the next batch.
    pub fn defer_sends(
        &mut self,
        condition: AckCondition,
        batch: SentBatch,
    ) -> (Vec<PendingSend>, Vec<Stored>) {
        self.defer(condition, DeferredResponse::Sends(batch));
        std::mem::take(&mut self.spare)
    }

    /// Writes the acknowledgements of consumers to the log, and defers their responses. Call it after each socket read.
    #[inline]
    pub fn save_consumer_acks(&mut self, out: &mut Vec<u8>) {
        if !self.consumer_acks.is_empty() {
            self.save_ack_batches(out);
        }
    }

    #[inline(never)]
    fn save_ack_batches(&mut self, out: &mut Vec<u8>) {
        // A fixed master with asynchronous flush has no successor, and promises nothing about its disk.
        let must_be_saved =
            self.broker.failover.is_some() || self.broker.live.load().flush == FlushMode::Sync;
        while let Some(SavedBatch { condition, replies }) = self.consumer_acks.save_next(&self.broker) {
            for (caller, received_at, mut reply) in replies {
                if let Err(e) = &condition
                    && must_be_saved
                {
                    let remark =
                        format!("done, but a failover or a power cut would undo it: {e}; repeat the request");
                    reply.set_error(ResponseCode::SERVICE_NOT_AVAILABLE, remark);
                }
                let result = HandlerResult::Ready(reply).defer_until(*condition.as_ref().unwrap_or(&None));
                self.respond(caller, received_at, Ok(result), out);
            }
        }
    }

    fn defer(&mut self, mut condition: AckCondition, inner: DeferredResponse) {
        if let Some(latest) = self.closing_deadline {
            condition.cap_deadline(latest);
        }
        if let Some(flush) = condition.flush {
            self.broker.store.request_flush(flush.offset);
        }

        let for_slaves = inner.sends_for_slaves();
        if for_slaves > 0 {
            self.waiting_for_slaves += for_slaves;
            self.broker.waiting_for_slaves.fetch_add(for_slaves, Ordering::Relaxed);
        }
        self.deferred_count += inner.response_count();
        self.deferred.push(condition, inner);
    }

    /// Encodes the deferred responses that are due. Returns true if `out` must be written before more can be released.
    fn release_deferred(&mut self, out: &mut Vec<u8>) -> bool {
        while !self.deferred.is_empty() {
            if out.len() >= MAX_OUTPUT_BYTES {
                return true;
            }

            let watermarks = progress::watermarks(&self.broker, &mut self.flushed, &mut self.replicated);
            let Some((code, inner)) = self.deferred.pop(watermarks, Instant::now()) else { return false };

            let for_slaves = inner.sends_for_slaves();
            if for_slaves > 0 {
                self.waiting_for_slaves -= for_slaves;
                self.broker.waiting_for_slaves.fetch_sub(for_slaves, Ordering::Relaxed);
            }
            self.deferred_count -= inner.response_count();

            match inner {
                DeferredResponse::Sends(batch) => self.respond_to_sends(batch, code, out),
                DeferredResponse::Reply { caller, received_at, mut reply, .. } => {
                    let replicas = Replicas {
                        are_missing: self.broker.role.master().missing_since().is_some(),
                        can_fail_over: self.broker.failover.is_some(),
                    };
                    apply_ack_outcome(caller.code, &mut reply, code, replicas);
                    self.reply(&caller, received_at, &reply, out);
                }
            }
        }
        false
    }

    fn respond_to_sends(&mut self, batch: SentBatch, code: ResponseCode, out: &mut Vec<u8>) {
        let SentBatch { received_at, address, mut sends, mut stored, .. } = batch;
        let replies = sends.iter().map(|send| SendReply {
            broker: &self.broker,
            address,
            send,
            stored: &stored[send.records.clone()],
        });
        if code == ResponseCode::SUCCESS {
            let mut responses = SendResponder::new(&self.broker, received_at);
            for reply in replies {
                responses.respond(&reply, out);
            }
        } else {
            replies.for_each(|reply| self.fail_send(reply, code, received_at, out));
        }

        if sends.capacity() <= MAX_REUSED_CAPACITY && stored.capacity() <= MAX_REUSED_CAPACITY {
            sends.clear();
            stored.clear();
            self.spare = (sends, stored);
        }
    }

    /// Responds to a stored send whose acknowledgement condition ended with `code`.
    #[cold]
    fn fail_send(&self, reply: SendReply<'_>, code: ResponseCode, received_at: Instant, out: &mut Vec<u8>) {
        let caller = reply.send.caller;
        let Some(cause) = NotDurable::of_code(code) else {
            return self.reject(&caller, &ResponseError::no_longer_master(), received_at, out);
        };

        let before = out.len();
        if caller.gets_response(NotDurable::CODE) {
            let head = caller.head(NotDurable::CODE, Some(cause.remark()));
            frame::encode(out, &head, &cause.with_fields(reply), b"");
        }
        record(&self.broker, caller.code, NotDurable::CODE, received_at.elapsed(), out.len() - before);
    }

    // ---- suspended requests ----

    fn suspend_or_time_out(&mut self, mut waiter: Waiter, now: Instant, out: &mut Vec<u8>) {
        let may_wait =
            waiter.may_wait(now) && self.suspended.len() < MAX_SUSPENDED && self.closing_deadline.is_none();
        if may_wait { self.suspend(waiter, out) } else { self.time_out(waiter, out) }
    }

    /// Responds if a result is available, otherwise suspends the request until it is woken or times out.
    fn suspend(&mut self, mut waiter: Waiter, out: &mut Vec<u8>) {
        match self.poll(&mut waiter, out) {
            Polled::Done => return,
            Polled::NeedsDisk(need) => return self.wait_for_disk(waiter, need, true),
            Polled::Waiting => {}
        }

        if waiter.tenant.is_some() && !std::mem::replace(&mut self.is_rechecked, true) {
            self.broker.callers.with_suspended.lock().insert(self.peer.id, self.peer.mailbox.clone());
        }

        let id = self.next_id;
        self.next_id += 1;
        let waker = WakeHandle::new(self.peer.id, id, self.peer.mailbox.clone());
        let registered = match &mut waiter.inner {
            SuspendedRequest::Pull(pull) => {
                let budgets = &self.broker.budgets;
                let [place, memory] = &mut waiter.reservations;
                let tags = &pull.selector.tags;
                let has_room = budgets.pulls.resize(place, 1).is_ok()
                    && budgets.memory.resize(memory, tags.bytes().saturating_sub(SUSPENDED_BYTES)).is_ok();
                if has_room {
                    self.broker.suspended_pulls.suspend(&pull.queue, waker, tags.clone());
                }
                has_room
            }
            SuspendedRequest::Other(other) => other.register(waker),
        };
        if !registered {
            self.unregister(&mut waiter, id);
            return self.time_out(waiter, out);
        }

        // Poll again: data may have arrived, or the queue may have been deleted, before the wake handle was registered.
        match self.poll(&mut waiter, out) {
            Polled::Done => self.unregister(&mut waiter, id),
            Polled::NeedsDisk(need) => {
                self.unregister(&mut waiter, id);
                self.wait_for_disk(waiter, need, true);
            }
            Polled::Waiting => {
                if let Some(claim) = waiter.memory.waiting() {
                    let handle = WakeHandle::new(self.peer.id, id, self.peer.mailbox.clone());
                    if claim.poll(&Waker::from(Arc::new(handle))).is_ready() {
                        self.unregister(&mut waiter, id);
                        return self.suspend(waiter, out);
                    }
                }
                self.deadlines.insert((waiter.due(), id));
                self.suspended.insert(id, waiter);
            }
        }
    }

    /// Tries to complete a suspended request.
    fn poll(&mut self, waiter: &mut Waiter, out: &mut Vec<u8>) -> Polled {
        if waiter.check_throttled() {
            waiter.memory.clear();
            return Polled::Waiting;
        }
        if waiter.memory.waiting().is_some_and(|claim| !claim.is_granted()) {
            return Polled::Waiting;
        }

        let allowed = self.allowed(waiter, true);
        let polled = match &mut waiter.inner {
            SuspendedRequest::Pull(pull) => {
                let (outcome, bytes) = self.try_pull(&waiter.caller, pull, allowed, &waiter.memory, out);
                self.on_pull_outcome(waiter, outcome, bytes)
            }
            SuspendedRequest::Other(other) => match other.poll(&waiter.memory) {
                Some(result) => {
                    self.respond_metered(waiter.caller, waiter.received_at, waiter.meter.take(), result, out);
                    Polled::Done
                }
                None => other.disk_need().map_or(Polled::Waiting, Polled::NeedsDisk),
            },
        };

        if !matches!(polled, Polled::NeedsDisk(_)) {
            self.cover(&mut waiter.memory);
        }
        polled
    }

    /// Hands the memory that a request was granted to the connection, which releases it after its next write.
    #[inline]
    fn cover(&self, memory: &mut Allowance) {
        if let Some(claim) = memory.take_granted() {
            self.peer.mailbox.cover(claim);
        }
    }

    fn time_out(&mut self, mut waiter: Waiter, out: &mut Vec<u8>) {
        if waiter.check_throttled()
            && let Some(meter) = &waiter.meter
        {
            let error = throttle::rejection(waiter.caller.code, &meter.reject(Rate::ReceiveBytes));
            return self.reject(&waiter.caller, &error, waiter.received_at, out);
        }

        let allowed = self.allowed(&waiter, false);
        match waiter.inner {
            SuspendedRequest::Pull(ref pull) => {
                let (outcome, bytes) = self.try_pull(&waiter.caller, pull, allowed, &waiter.memory, out);
                match self.on_pull_outcome(&mut waiter, outcome, bytes) {
                    Polled::Done => self.cover(&mut waiter.memory),
                    Polled::Waiting => self.suspend_or_time_out(waiter, Instant::now(), out),
                    Polled::NeedsDisk(need) => self.wait_for_disk(waiter, need, false),
                }
            }
            SuspendedRequest::Other(other) => {
                let result = other.on_timeout(&waiter.memory);
                self.cover(&mut waiter.memory);
                self.respond_metered(waiter.caller, waiter.received_at, waiter.meter, result, out);
            }
        }
    }

    fn unregister(&self, waiter: &mut Waiter, id: u64) {
        let waker = WakeHandle::new(self.peer.id, id, self.peer.mailbox.clone());
        match &mut waiter.inner {
            SuspendedRequest::Pull(pull) => self.broker.suspended_pulls.unregister(&pull.queue, &waker),
            SuspendedRequest::Other(other) => other.unregister(&waker),
        }
    }

    /// Returns what the next attempt may do, if the request is a pull.
    fn allowed(&mut self, waiter: &Waiter, may_wait: bool) -> Allowed {
        let SuspendedRequest::Pull(pull) = &waiter.inner else { return Allowed::default() };
        let redirect = !self.broker.role.is_master()
            && self.redirects.allow(pull.queue.uid, &pull.group.group_name, pull.offset, Instant::now());
        let wait = may_wait && !self.broker.suspended_pulls.is_released(waiter.received_at);
        Allowed { wait, redirect, block: false }
    }

    /// Returns the outcome of one attempt, and the size of its response.
    fn try_pull(
        &mut self,
        caller: &Caller,
        pull: &Pull,
        allowed: Allowed,
        memory: &Allowance,
        out: &mut Vec<u8>,
    ) -> (Outcome, usize) {
        let before = out.len();
        let buffers = Buffers { memory, entries: &mut self.entries, out };
        let outcome = pull_message::respond(&self.broker, caller, pull, allowed, buffers);
        (outcome, out.len() - before)
    }

    fn on_pull_outcome(&mut self, waiter: &mut Waiter, outcome: Outcome, bytes_out: usize) -> Polled {
        let SuspendedRequest::Pull(pull) = &mut waiter.inner else {
            unreachable!("only a pull has an outcome")
        };
        let code = match outcome {
            Outcome::Suspended(offset) => {
                pull.offset = offset as i64;
                return Polled::Waiting;
            }
            Outcome::Held => {
                waiter.deadline = waiter.deadline.min(Instant::now() + reserved::RECHECK_INTERVAL);
                return Polled::Waiting;
            }
            Outcome::NeedsTime => {
                pull.suspend = cold::MIN_WAIT;
                waiter.deadline = waiter.received_at + cold::MIN_WAIT;
                return Polled::Waiting;
            }
            Outcome::NeedsDisk => {
                return Polled::NeedsDisk(DiskNeed {
                    lane: Lane::Consumers,
                    bytes: pull.selector.tags.bytes(),
                });
            }
            Outcome::Responded(code) => code,
            Outcome::Redirected(code) => {
                self.redirects.on_redirect(
                    pull.queue.uid,
                    &pull.group.group_name,
                    pull.offset,
                    Instant::now(),
                );
                code
            }
        };

        record(&self.broker, waiter.caller.code, code, waiter.received_at.elapsed(), bytes_out);
        Polled::Done
    }

    fn release_expired(&mut self, out: &mut Vec<u8>) -> bool {
        while let Some((deadline, id)) = self.deadlines.first().copied() {
            if deadline > Instant::now() {
                return false;
            }
            if out.len() >= MAX_OUTPUT_BYTES {
                return true;
            }

            self.deadlines.remove(&(deadline, id));
            let Some(mut waiter) = self.suspended.remove(&id) else { continue };
            self.unregister(&mut waiter, id);

            Tenant::scope(waiter.tenant.clone(), || match waiter.check_access(&self.broker) {
                Err(denied) => self.reject(&waiter.caller, &denied, waiter.received_at, out),
                Ok(()) if waiter.may_wait(Instant::now()) => self.suspend(waiter, out),
                Ok(()) => self.time_out(waiter, out),
            });
        }
        false
    }

    // ---- connection events ----

    /// Rejects the suspended requests whose user has lost its permission.
    pub fn recheck_access(&mut self, out: &mut Vec<u8>) {
        let revoked = self
            .suspended
            .iter()
            .filter_map(|(id, waiter)| Some((*id, waiter.check_access(&self.broker).err()?)));
        for (id, denied) in Vec::from_iter(revoked) {
            if let Some(waiter) = self.take_suspended(id) {
                self.revoke(waiter, id, &denied, out);
            }
        }
    }

    /// Polls the suspended request that was woken.
    pub fn on_woken(&mut self, id: u64, out: &mut Vec<u8>) {
        let Some(mut waiter) = self.take_suspended(id) else { return };
        // A queue removes the handles that it wakes, but a grant of memory does not.
        if waiter.memory.waiting().is_some() && matches!(waiter.inner, SuspendedRequest::Pull(_)) {
            self.unregister(&mut waiter, id);
        }

        match waiter.check_access(&self.broker) {
            Ok(()) => Tenant::scope(waiter.tenant.clone(), || self.suspend(waiter, out)),
            Err(denied) => self.revoke(waiter, id, &denied, out),
        }
    }

    fn take_suspended(&mut self, id: u64) -> Option<Waiter> {
        self.suspended.remove(&id).inspect(|waiter| _ = self.deadlines.remove(&(waiter.due(), id)))
    }

    fn revoke(&self, mut waiter: Waiter, id: u64, denied: &ResponseError, out: &mut Vec<u8>) {
        self.unregister(&mut waiter, id);
        self.reject(&waiter.caller, denied, waiter.received_at, out);
    }

    /// Resolves when [`PendingResponses::release`] has work. Cancel safe.
    pub async fn progress(&mut self) {
        let Self { broker, deferred, flushed, replicated, settings, deadlines, .. } = self;
        if deferred.is_empty() && deadlines.is_empty() {
            return std::future::pending().await;
        }

        // Mark the settings as seen before reading them, so that a later change wakes this future.
        settings.mark_unchanged();
        let flush = deferred.waits_for_flush();
        let slaves = deferred.waits_for_slaves();
        let recount = slaves && deferred.waits_for_other_replica_count(broker.live.load().required_acks());

        let mut reports = pin!(recount.then(|| broker.role.master().progressed()));
        // Subscribe before reading the watermarks, or a slave's report in between would be missed.
        if let Some(reports) = reports.as_mut().as_pin_mut() {
            reports.enable();
        }

        let ack_deadline = if deferred.is_empty() {
            None
        } else {
            let watermarks = progress::watermarks(broker, flushed, replicated);
            deferred.deadline(watermarks, Instant::now())
        };
        let poll_deadline = deadlines.first().map(|(deadline, _)| *deadline);
        let timer = sleep_until(ack_deadline.into_iter().chain(poll_deadline).min());

        tokio::select! {
            () = timer => {}
            () = moved(flush.then_some(flushed)) => {}
            () = moved(slaves.then_some(replicated)) => {}
            () = reported(reports) => {}
            Ok(()) = settings.changed(), if slaves => {}
        }
    }

    /// Encodes the responses that are due. Returns true if it stopped early because `out` must be written first.
    pub fn release(&mut self, out: &mut Vec<u8>) -> bool {
        self.release_deferred(out) || self.release_expired(out)
    }

    /// Prepares for shutdown: suspended requests time out immediately, and pending writes get a short deadline.
    pub fn begin_shutdown(&mut self) {
        let now = Instant::now();
        let latest = now + SHUTDOWN_ACK_TIMEOUT;
        self.closing_deadline = Some(latest);
        self.deferred.cap_deadlines(latest);

        self.deadlines = self.suspended.keys().map(|id| (now, *id)).collect();
        for waiter in self.suspended.values_mut() {
            waiter.deadline = now;
            waiter.meter = None;
            waiter.throttled_until = None;
        }
    }

    /// Returns whether fewer than `maxUnansweredSends` responses are deferred, and the disk pool can take more requests.
    pub fn has_room(&self) -> bool {
        self.deferred_count < self.broker.config.max_pending_sends
            && self.disk.as_ref().is_none_or(|disk| disk.has_room())
    }

    /// Returns whether any request waits for the disk.
    pub fn has_disk_reads(&self) -> bool {
        self.disk.is_some()
    }

    /// Returns whether any write awaits its acknowledgement.
    pub fn has_pending_writes(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Returns whether any request is suspended.
    pub fn has_suspended(&self) -> bool {
        !self.suspended.is_empty()
    }

    /// Releases counters and wake handles when the connection closes.
    pub fn on_close(&mut self) {
        self.broker.waiting_for_slaves.fetch_sub(self.waiting_for_slaves, Ordering::Relaxed);
        for (id, mut waiter) in std::mem::take(&mut self.suspended) {
            self.unregister(&mut waiter, id);
        }
    }
}

/// Encodes the responses to the successful sends of a batch. Records their metrics in bulk, at the latest on drop.
pub struct SendResponder<'a> {
    broker: &'a Broker,
    /// Accumulates the last `uncounted` responses, which share a request code.
    sample: Sample,
    uncounted: u64,
}

impl<'a> SendResponder<'a> {
    /// Creates a responder for the sends of a batch.
    pub fn new(broker: &'a Broker, received_at: Instant) -> SendResponder<'a> {
        let sample =
            Sample { result: ResponseCode::SUCCESS.0, latency: received_at.elapsed(), ..Sample::default() };
        SendResponder { broker, sample, uncounted: 0 }
    }

    /// Encodes the response to one send, unless it is one-way.
    #[inline(always)]
    pub fn respond(&mut self, reply: &SendReply<'_>, out: &mut Vec<u8>) {
        let before = out.len();
        let caller = &reply.send.caller;
        if !caller.oneway {
            frame::encode(out, &caller.head(ResponseCode::SUCCESS, None), reply, b"");
        }

        if caller.code.0 != self.sample.request {
            self.count();
            self.sample.request = caller.code.0;
        }
        self.sample.bytes_out += out.len() - before;
        self.uncounted += 1;
    }

    fn count(&mut self) {
        if self.uncounted > 0 {
            self.broker.requests.record_many(self.sample, self.uncounted);
            self.uncounted = 0;
            self.sample.bytes_out = 0;
        }
    }
}

impl Drop for SendResponder<'_> {
    fn drop(&mut self) {
        self.count();
    }
}

fn record(broker: &Broker, request: RequestCode, result: ResponseCode, latency: Duration, bytes_out: usize) {
    broker.requests.record(Sample { request: request.0, result: result.0, bytes_in: 0, bytes_out, latency });
}

/// Resolves when the watched offset changes. Never resolves for `None`.
async fn moved(offset: Option<&mut watch::Receiver<u64>>) {
    if let Some(offset) = offset
        && offset.changed().await.is_ok()
    {
        return;
    }
    std::future::pending().await
}

/// Resolves at the next report from a slave. Never resolves for `None`.
async fn reported(report: Pin<&mut Option<Notified<'_>>>) {
    match report.as_pin_mut() {
        Some(report) => report.await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use parking_lot::Mutex;
    use protocol::frame::{CommandHead, Decoded};
    use protocol::header::Serialization;
    use protocol::requests::NoFields;
    use store::disk::memory::MemoryDisk;

    use crate::messaging::response::LongPoll;
    use crate::testing::slave;

    /// A value that a test provides, and the handle of the request that waits for it.
    #[derive(Default)]
    struct Slot {
        value: Option<&'static str>,
        waker: Option<WakeHandle>,
    }

    struct TestPoll {
        slot: Arc<Mutex<Slot>>,
        timeout: Duration,
    }

    impl LongPoll for TestPoll {
        fn timeout(&self) -> Duration {
            self.timeout
        }

        fn poll(&mut self, _: &Allowance) -> Option<Result<HandlerResult, ResponseError>> {
            let value = self.slot.lock().value.take()?;
            Some(Ok(HandlerResult::bytes(value.as_bytes().to_vec())))
        }

        fn register(&mut self, waker: WakeHandle) -> bool {
            self.slot.lock().waker = Some(waker);
            true
        }

        fn unregister(&mut self, _: &WakeHandle) {
            self.slot.lock().waker = None;
        }

        fn on_timeout(self: Box<Self>, _: &Allowance) -> Result<HandlerResult, ResponseError> {
            Err(ResponseError::failed("nothing came"))
        }
    }

    /// Decodes the only response in `out` and returns its code and body.
    fn take_response(out: &mut Vec<u8>) -> (ResponseCode, String) {
        let Decoded::Frame(frame, used) = frame::decode(out) else { panic!("no response") };
        let response = (ResponseCode(frame.header.code), String::from_utf8_lossy(frame.body).into_owned());
        assert_eq!(used, out.len());
        out.clear();
        response
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn suspended_request_gets_one_response_when_ready_or_timed_out() {
        let dir = tempfile::tempdir().unwrap();
        let broker = slave::open(dir.path(), &MemoryDisk::new(64 << 20));
        let addr = "127.0.0.1:1".parse().unwrap();
        let mut pending = PendingResponses::new(broker, Peer::new(1, addr, addr, Arc::default()));
        let mut request = Vec::new();
        frame::encode(&mut request, &CommandHead::request(Serialization::Json, 34, 7), &NoFields, b"");
        let Decoded::Frame(request, _) = frame::decode(&request) else { panic!() };
        let caller = Caller::of(&request);
        let slot = Arc::<Mutex<Slot>>::default();
        let (mut out, hour) = (Vec::new(), Duration::from_secs(3600));
        let submit = |pending: &mut PendingResponses, timeout, out: &mut Vec<u8>| {
            let guest = SuspendedRequest::Other(Box::new(TestPoll { slot: slot.clone(), timeout }));
            pending.respond(caller, Instant::now(), Ok(HandlerResult::Suspended(guest)), out);
        };
        slot.lock().value = Some("at once");
        submit(&mut pending, hour, &mut out);
        assert_eq!(take_response(&mut out), (ResponseCode::SUCCESS, "at once".to_owned()));
        submit(&mut pending, hour, &mut out);
        let waker = slot.lock().waker.clone().unwrap();
        pending.on_woken(waker.id, &mut out);
        assert!(out.is_empty(), "stays suspended after a spurious wakeup");
        let waker = slot.lock().waker.clone().unwrap();
        slot.lock().value = Some("later");
        pending.on_woken(waker.id, &mut out);
        assert_eq!(take_response(&mut out), (ResponseCode::SUCCESS, "later".to_owned()));
        pending.on_woken(waker.id, &mut out);
        submit(&mut pending, Duration::ZERO, &mut out);
        assert_eq!(take_response(&mut out), (ResponseCode::SYSTEM_ERROR, String::new()), "it does not wait");
        submit(&mut pending, hour, &mut out);
        assert!(!pending.release(&mut out) && out.is_empty(), "no second response, and no early timeout");
        pending.begin_shutdown();
        pending.release(&mut out);
        assert_eq!(take_response(&mut out), (ResponseCode::SYSTEM_ERROR, String::new()));
        assert!(slot.lock().waker.is_none(), "the wake handle is unregistered");
        submit(&mut pending, hour, &mut out);
        assert_eq!(
            take_response(&mut out),
            (ResponseCode::SYSTEM_ERROR, String::new()),
            "the connection closes"
        );
    }
}
