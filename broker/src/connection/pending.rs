//! Pending responses of a connection: writes that await flush or replication, and long polls. Writes are acknowledged
//! in arrival order; long polls complete when they are woken or time out. Everything runs on the connection's task.

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use daemon::metrics::Sample;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame;
use protocol::requests::NoFields;
use remoting::connection::DRAIN;
use remoting::{Peer, Reply};
use store::{Entry, Stored};
use tokio::sync::futures::Notified;
use tokio::sync::watch;

use crate::broker::Broker;
use crate::caller::Caller;
use crate::clock::sleep_until;
use crate::handlers::pull_message::{self, Allowed, Outcome, Pull};
use crate::handlers::send_message::{PendingSend, SendReply, is_send};
use crate::owed::{Answer, Held, Ticket, tell_late};
use crate::reads::redirects::Redirects;
use crate::reads::remade::Remade;
use crate::refusal::Refusal;
use crate::writes::acks::Promise;
use crate::writes::progress;
use crate::writes::unanswered::Unanswered;

/// Maximum suspended requests per connection. A client has one pull per queue.
const MAX_HELD: usize = 16_384;
/// Timeout for pending writes at shutdown. Shorter than the drain time, so that clients get a timeout code instead of
/// no response.
const LAST_ANSWERS: Duration = DRAIN.saturating_sub(Duration::from_millis(500));
/// Size at which the output buffer is written before more responses are released.
const MAX_ANSWER_BYTES: usize = 1 << 20;
/// Largest capacity, in sends, of a buffer that is reused for the next batch.
const MAX_KEPT: usize = 1024;

/// All responses that a connection has yet to send.
pub struct Owing {
    broker: Arc<Broker>,
    peer: Peer,
    promised: Unanswered<Promised>,
    /// Number of responses in the deferred queue.
    unanswered: usize,
    /// Number of deferred sends that await replication.
    waiting_for_slaves: usize,
    flushed: watch::Receiver<u64>,
    replicated: watch::Receiver<u64>,
    settings: watch::Receiver<()>,
    held: HashMap<u64, Waiter>,
    deadlines: BTreeSet<(Instant, u64)>,
    next_token: u64,
    redirects: Redirects,
    remade: Remade,
    /// Reused buffers.
    entries: Vec<Entry>,
    spare: (Vec<PendingSend>, Vec<Stored>),
}

enum Promised {
    Sends(SentBatch),
    Reply {
        caller: Caller,
        begun: Instant,
        reply: Box<Reply>,
        /// Whether the request is a send that must be replicated.
        copied: bool,
    },
}

/// Stored sends of one batch that await their acknowledgement.
pub struct SentBatch {
    /// Arrival time of the first send.
    pub begun: Instant,
    /// The broker's address at that time.
    pub address: SocketAddr,
    /// Each send refers to a range of `stored`.
    pub sends: Vec<PendingSend>,
    /// Positions of the batch's records.
    pub stored: Vec<Stored>,
    /// Whether the records must be replicated before they are acknowledged.
    pub copied: bool,
}

struct Waiter {
    caller: Caller,
    begun: Instant,
    deadline: Instant,
    what: Held,
}

impl Promised {
    fn answers(&self) -> usize {
        match self {
            Promised::Sends(batch) => batch.sends.len(),
            Promised::Reply { .. } => 1,
        }
    }

    fn sends_for_slaves(&self) -> usize {
        match self {
            Promised::Sends(batch) if batch.copied => batch.sends.len(),
            Promised::Reply { copied: true, .. } => 1,
            _ => 0,
        }
    }
}

impl Owing {
    /// Creates an empty set for a connection.
    pub fn new(broker: Arc<Broker>, peer: Peer) -> Owing {
        Owing {
            flushed: broker.store.flushed(),
            replicated: broker.terms.leader().replicated(),
            settings: broker.live.changes(),
            broker,
            peer,
            promised: Unanswered::default(),
            unanswered: 0,
            waiting_for_slaves: 0,
            held: HashMap::new(),
            deadlines: BTreeSet::new(),
            next_token: 0,
            redirects: Redirects::default(),
            remade: Remade::default(),
            entries: Vec::new(),
            spare: Default::default(),
        }
    }

    /// Encodes a handler's result into `out`, or queues it if it is deferred or suspended.
    pub fn give(
        &mut self,
        caller: Caller,
        begun: Instant,
        answer: Result<Answer, Refusal>,
        out: &mut Vec<u8>,
    ) {
        match answer {
            Ok(Answer::Now(reply)) => self.reply(&caller, begun, &reply, out),
            Ok(Answer::After(promise, reply)) => {
                let copied = promise.copies.is_some() && is_send(caller.code);
                self.promise(promise, Promised::Reply { caller, begun, reply: Box::new(reply), copied });
            }
            Ok(Answer::When(mut what)) => {
                if let Held::Pull(pull) = &mut what {
                    self.correct(pull);
                }
                let patience = match &what {
                    Held::Pull(pull) => pull.suspend,
                    Held::Other(other) => other.patience(),
                };
                let may_wait = !patience.is_zero() && self.held.len() < MAX_HELD;
                let waiter = Waiter { caller, begun, deadline: begun + patience, what };
                if may_wait { self.hold(waiter, out) } else { self.give_up(waiter, out) }
            }
            Err(refusal) => self.refuse(&caller, &refusal, begun, out),
        }
    }

    /// Redirects a pull that continues from an offset of a deleted topic to the start of the recreated queue.
    fn correct(&mut self, pull: &mut Pull) {
        let (broker, queue) = (&self.broker, &pull.queue);
        let was_deleted = || broker.terms.leads() && broker.store.was_deleted(&queue.topic);
        if self.remade.goes_on(queue, &pull.group.group_name, was_deleted) && pull.offset > 0 {
            pull.offset = pull_message::NOWHERE;
        }
    }

    /// Encodes an error response into `out`, unless the request is one-way.
    pub fn refuse(&self, caller: &Caller, refusal: &Refusal, begun: Instant, out: &mut Vec<u8>) {
        let before = out.len();
        if !caller.oneway {
            frame::encode(out, &caller.head(refusal.code, Some(&refusal.remark)), &NoFields, b"");
        }
        record(&self.broker, caller.code, refusal.code, begun.elapsed(), out.len() - before);
    }

    fn reply(&self, caller: &Caller, begun: Instant, reply: &Reply, out: &mut Vec<u8>) {
        let before = out.len();
        if !caller.oneway {
            frame::encode(out, &caller.head(reply.code, reply.remark.as_deref()), reply, &reply.body);
        }
        record(&self.broker, caller.code, reply.code, begun.elapsed(), out.len() - before);
    }

    // ---- deferred responses ----

    /// Answers sends when the promise is kept, or too late. Returns memory for the next batch.
    pub fn promise_sends(&mut self, promise: Promise, batch: SentBatch) -> (Vec<PendingSend>, Vec<Stored>) {
        self.promise(promise, Promised::Sends(batch));
        std::mem::take(&mut self.spare)
    }

    fn promise(&mut self, promise: Promise, what: Promised) {
        if let Some(flush) = promise.flush {
            self.broker.store.request_flush(flush.to);
        }
        let for_slaves = what.sends_for_slaves();
        if for_slaves > 0 {
            self.waiting_for_slaves += for_slaves;
            self.broker.waiting_for_slaves.fetch_add(for_slaves, Ordering::Relaxed);
        }
        self.unanswered += what.answers();
        self.promised.push(promise, what);
    }

    /// Encodes the deferred responses that are due. Returns true if `out` must be written before more can be released.
    fn release_promised(&mut self, out: &mut Vec<u8>) -> bool {
        while !self.promised.is_empty() {
            if out.len() >= MAX_ANSWER_BYTES {
                return true;
            }
            let reached = progress::reached(&self.broker, &mut self.flushed, &mut self.replicated);
            let Some((code, what)) = self.promised.pop(reached, Instant::now()) else { return false };
            let for_slaves = what.sends_for_slaves();
            if for_slaves > 0 {
                self.waiting_for_slaves -= for_slaves;
                self.broker.waiting_for_slaves.fetch_sub(for_slaves, Ordering::Relaxed);
            }
            self.unanswered -= what.answers();
            match what {
                Promised::Sends(batch) => self.answer_sends(batch, code, out),
                Promised::Reply { caller, begun, mut reply, .. } => {
                    let slaves_are_missing = self.broker.terms.leader().missing_since().is_some();
                    tell_late(caller.code, &mut reply, code, slaves_are_missing);
                    self.reply(&caller, begun, &reply, out);
                }
            }
        }
        false
    }

    fn answer_sends(&mut self, batch: SentBatch, code: ResponseCode, out: &mut Vec<u8>) {
        let SentBatch { begun, address, mut sends, mut stored, .. } = batch;
        let mut answers = SendAnswers::new(&self.broker, code, begun);
        for send in &sends {
            if code == ResponseCode::SERVICE_NOT_AVAILABLE {
                self.refuse(&send.caller, &Refusal::master_no_more(), begun, out);
                continue;
            }
            let stored = &stored[send.records.clone()];
            answers.give(&SendReply { broker: &self.broker, address, send, stored }, out);
        }
        if sends.capacity() <= MAX_KEPT && stored.capacity() <= MAX_KEPT {
            sends.clear();
            stored.clear();
            self.spare = (sends, stored);
        }
    }

    // ---- suspended requests ----

    /// Responds if a result is available, otherwise suspends the request until it is woken or times out.
    fn hold(&mut self, mut waiter: Waiter, out: &mut Vec<u8>) {
        if self.look(&mut waiter, out) {
            return;
        }
        let token = self.next_token;
        self.next_token += 1;
        let ticket = Ticket::new(self.peer.id, token, self.peer.mailbox.clone());
        let parked = match &mut waiter.what {
            Held::Pull(pull) => self.broker.waiting.park(&pull.queue, ticket, pull.selector.tags.clone()),
            Held::Other(other) => other.park(&self.broker, ticket),
        };
        if !parked {
            return self.give_up(waiter, out);
        }
        // Poll again: data may have arrived, or the queue may have been deleted, before the wake handle was registered.
        if self.look(&mut waiter, out) {
            self.unpark(&mut waiter, token);
        } else {
            self.deadlines.insert((waiter.deadline, token));
            self.held.insert(token, waiter);
        }
    }

    /// Says whether the request was answered.
    fn look(&mut self, waiter: &mut Waiter, out: &mut Vec<u8>) -> bool {
        match &mut waiter.what {
            Held::Pull(pull) => self.try_pull(&waiter.caller, waiter.begun, pull, true, out),
            Held::Other(other) => match other.look(&self.broker) {
                Some(answer) => {
                    self.give(waiter.caller, waiter.begun, answer, out);
                    true
                }
                None => false,
            },
        }
    }

    fn give_up(&mut self, waiter: Waiter, out: &mut Vec<u8>) {
        match waiter.what {
            Held::Pull(mut pull) => {
                self.try_pull(&waiter.caller, waiter.begun, &mut pull, false, out);
            }
            Held::Other(other) => {
                let answer = other.give_up(&self.broker);
                self.give(waiter.caller, waiter.begun, answer, out);
            }
        }
    }

    fn unpark(&self, waiter: &mut Waiter, token: u64) {
        let ticket = Ticket::new(self.peer.id, token, self.peer.mailbox.clone());
        match &mut waiter.what {
            Held::Pull(pull) => self.broker.waiting.unpark(&pull.queue, &ticket),
            Held::Other(other) => other.unpark(&self.broker, &ticket),
        }
    }

    fn try_pull(
        &mut self,
        caller: &Caller,
        begun: Instant,
        pull: &mut Pull,
        may_wait: bool,
        out: &mut Vec<u8>,
    ) -> bool {
        let (before, now) = (out.len(), Instant::now());
        let redirect = !self.broker.terms.leads()
            && self.redirects.allow(pull.queue.uid, &pull.group.group_name, pull.offset, now);
        let allowed = Allowed { wait: may_wait, redirect };
        let code = match pull_message::answer(&self.broker, caller, pull, allowed, &mut self.entries, out) {
            Outcome::Nothing => return false,
            Outcome::Passed(next) => {
                pull.offset = next as i64;
                return false;
            }
            Outcome::Answered(code) => code,
            Outcome::Redirected(code) => {
                self.redirects.on_redirect(pull.queue.uid, &pull.group.group_name, pull.offset, now);
                code
            }
        };
        record(&self.broker, caller.code, code, begun.elapsed(), out.len() - before);
        true
    }

    fn release_held(&mut self, out: &mut Vec<u8>) -> bool {
        while let Some((deadline, token)) = self.deadlines.first().copied() {
            if deadline > Instant::now() {
                return false;
            }
            if out.len() >= MAX_ANSWER_BYTES {
                return true;
            }
            self.deadlines.remove(&(deadline, token));
            let Some(mut waiter) = self.held.remove(&token) else { continue };
            self.unpark(&mut waiter, token);
            self.give_up(waiter, out);
        }
        false
    }

    // ---- connection events ----

    /// Polls the suspended request that was woken with this token.
    pub fn on_token(&mut self, token: u64, out: &mut Vec<u8>) {
        if let Some(waiter) = self.held.remove(&token) {
            self.deadlines.remove(&(waiter.deadline, token));
            self.hold(waiter, out);
        }
    }

    /// Resolves when [`PendingResponses::release`] has work. Cancel safe.
    pub async fn progress(&mut self) {
        let Self { broker, promised, flushed, replicated, settings, deadlines, .. } = self;
        // Mark the settings as seen before reading them, so that a later change wakes this future.
        settings.mark_unchanged();
        let (flush, slaves) = (promised.waits_for_flush(), promised.waits_for_slaves());
        let recount = slaves && promised.waits_for_others_than(broker.live.load().required_acks());
        let mut reports = pin!(recount.then(|| broker.terms.leader().moved()));
        // Subscribe before reading the watermarks, or a slave's report in between would be missed.
        if let Some(reports) = reports.as_mut().as_pin_mut() {
            reports.enable();
        }
        let promise = match promised.is_empty() {
            true => None,
            false => {
                let reached = progress::reached(broker, flushed, replicated);
                promised.deadline(reached, Instant::now())
            }
        };
        let held = deadlines.first().map(|(deadline, _)| *deadline);
        let timer = sleep_until(promise.into_iter().chain(held).min());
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
        self.release_promised(out) || self.release_held(out)
    }

    /// Prepares for shutdown: suspended requests time out immediately, and pending writes get a short deadline.
    pub fn hurry(&mut self) {
        let now = Instant::now();
        self.promised.hurry(now + LAST_ANSWERS);
        self.deadlines = self.held.keys().map(|token| (now, *token)).collect();
        self.held.values_mut().for_each(|waiter| waiter.deadline = now);
    }

    /// Returns whether fewer than `maxUnansweredSends` responses are deferred.
    pub fn has_room(&self) -> bool {
        self.unanswered < self.broker.config.max_unanswered_sends
    }

    /// Returns whether any write awaits its acknowledgement.
    pub fn is_due(&self) -> bool {
        !self.promised.is_empty()
    }

    /// Releases counters and wake handles when the connection closes.
    pub fn forget(&mut self) {
        self.broker.waiting_for_slaves.fetch_sub(self.waiting_for_slaves, Ordering::Relaxed);
        for (token, mut waiter) in std::mem::take(&mut self.held) {
            self.unpark(&mut waiter, token);
        }
    }
}

/// Encodes the responses to the stored sends of a batch. Records their metrics in bulk, at the latest on drop.
pub struct SendAnswers<'a> {
    broker: &'a Broker,
    /// Accumulates the last `uncounted` responses, which share a request code.
    sample: Sample,
    uncounted: u64,
}

impl<'a> SendAnswers<'a> {
    /// Creates a responder that uses `code` for all sends of a batch.
    pub fn new(broker: &'a Broker, code: ResponseCode, begun: Instant) -> SendAnswers<'a> {
        let sample = Sample { result: code.0, latency: begun.elapsed(), ..Sample::default() };
        SendAnswers { broker, sample, uncounted: 0 }
    }

    /// Encodes the response to one send, unless it is one-way.
    pub fn give(&mut self, reply: &SendReply<'_>, out: &mut Vec<u8>) {
        let (before, caller) = (out.len(), &reply.send.caller);
        if !caller.oneway {
            frame::encode(out, &caller.head(ResponseCode(self.sample.result), None), reply, b"");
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
            (self.uncounted, self.sample.bytes_out) = (0, 0);
        }
    }
}

impl Drop for SendAnswers<'_> {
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
    use store::disk::memory::MemoryDisk;

    use crate::owed::Waits;
    use crate::test_slave;

    /// A value that a test provides, and the handle of the request that waits for it.
    #[derive(Default)]
    struct Table {
        brought: Option<&'static str>,
        guest: Option<Ticket>,
    }

    struct Guest {
        table: Arc<Mutex<Table>>,
        patience: Duration,
    }

    impl Waits for Guest {
        fn patience(&self) -> Duration {
            self.patience
        }

        fn look(&mut self, _: &Broker) -> Option<Result<Answer, Refusal>> {
            let brought = self.table.lock().brought.take()?;
            Some(Ok(Answer::bytes(brought.as_bytes().to_vec())))
        }

        fn park(&mut self, _: &Broker, ticket: Ticket) -> bool {
            self.table.lock().guest = Some(ticket);
            true
        }

        fn unpark(&mut self, _: &Broker, _: &Ticket) {
            self.table.lock().guest = None;
        }

        fn give_up(self: Box<Self>, _: &Broker) -> Result<Answer, Refusal> {
            Err(Refusal::failed("nothing came"))
        }
    }

    /// Decodes the only response in `out` and returns its code and body.
    fn answer(out: &mut Vec<u8>) -> (ResponseCode, String) {
        let Decoded::Frame(frame, used) = frame::decode(out) else { panic!("no answer") };
        let answer = (ResponseCode(frame.header.code), String::from_utf8_lossy(frame.body).into_owned());
        assert_eq!(used, out.len());
        out.clear();
        answer
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn whatever_a_handler_waits_for_its_answer_leaves_once_when_it_comes_or_takes_too_long() {
        let dir = tempfile::tempdir().unwrap();
        let broker = test_slave::open(dir.path(), &MemoryDisk::new(64 << 20));
        let addr = "127.0.0.1:1".parse().unwrap();
        let mut owing = Owing::new(broker, Peer::new(1, addr, addr, Arc::default()));
        let mut request = Vec::new();
        frame::encode(&mut request, &CommandHead::request(Serialization::Json, 34, 7), &NoFields, b"");
        let Decoded::Frame(request, _) = frame::decode(&request) else { panic!() };
        let caller = Caller::of(&request);
        let table = Arc::<Mutex<Table>>::default();
        let (mut out, hour) = (Vec::new(), Duration::from_secs(3600));
        let ask = |owing: &mut Owing, patience, out: &mut Vec<u8>| {
            let guest = Held::Other(Box::new(Guest { table: table.clone(), patience }));
            owing.give(caller, Instant::now(), Ok(Answer::When(guest)), out);
        };
        table.lock().brought = Some("at once");
        ask(&mut owing, hour, &mut out);
        assert_eq!(answer(&mut out), (ResponseCode::SUCCESS, "at once".to_owned()));
        ask(&mut owing, hour, &mut out);
        let ticket = table.lock().guest.clone().unwrap();
        owing.on_token(ticket.token, &mut out);
        assert!(out.is_empty(), "called in vain, it waits on");
        let ticket = table.lock().guest.clone().unwrap();
        table.lock().brought = Some("later");
        owing.on_token(ticket.token, &mut out);
        assert_eq!(answer(&mut out), (ResponseCode::SUCCESS, "later".to_owned()));
        owing.on_token(ticket.token, &mut out);
        ask(&mut owing, hour, &mut out);
        assert!(!owing.release(&mut out) && out.is_empty(), "answered once, and its time is not over");
        owing.hurry();
        owing.release(&mut out);
        assert_eq!(answer(&mut out), (ResponseCode::SYSTEM_ERROR, String::new()));
        assert!(table.lock().guest.is_none(), "nobody is to be called any more");
        ask(&mut owing, Duration::ZERO, &mut out);
        assert_eq!(answer(&mut out), (ResponseCode::SYSTEM_ERROR, String::new()), "it does not wait");
    }
}
