//! Long polling of pops and notifications, and POLLING_INFO (200055).
//!
//! Requests with the same parameters share a FIFO wait list. Only its head watches the queues, so a send wakes one pop
//! per list however many are suspended. When the head leaves, it wakes the next request.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::codes::ResponseCode;
use protocol::requests::{NotificationReply, PeekMessage, PollingInfoReply, PopMessage};
use store::Queue;

use super::config::PopConfig;
use super::is_serving;
use super::take::{Ask, Pass};
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::owed::{Answer, Held, Ticket, Waits};
use crate::refusal::Refusal;
use crate::tables::offsets;

/// Upper bound for the poll time. A member that forwards a request waits 90 s.
const MAX_POLL_MS: i64 = 60_000;

/// Pops, waiting if there is nothing.
pub fn pop(broker: &Broker, r: &PopMessage<'_>) -> Result<Answer, Refusal> {
    hold(broker, Ask::to_take(broker, r)?, r.exp.as_deref(), r.poll_time)
}

/// Answers as soon as a pop would get something.
pub fn notification(broker: &Broker, r: &PeekMessage<'_>) -> Result<Answer, Refusal> {
    hold(broker, Ask::to_look(broker, r)?, r.exp.as_deref(), r.poll_time)
}

/// Returns how many pops wait with this topic, group and queue.
pub fn info(broker: &Broker, r: &PeekMessage<'_>) -> Result<PollingInfoReply, Refusal> {
    let ask = Ask::to_look(broker, r)?;
    ask.check_topic(broker)?;
    let inner = broker.pop.polling.inner.lock();
    let lines = inner.lines.get(&offsets::key(&ask.topic, &ask.group)).into_iter().flatten();
    let meant = lines.filter(|(wish, _)| wish.takes && wish.queue_id == ask.queue_id);
    Ok(PollingInfoReply { polling_num: meant.map(|(_, line)| line.tickets.len() as i32).sum() })
}

/// The time counts from arrival: `bornTime` is by the client's clock.
fn hold(broker: &Broker, ask: Ask, expression: Option<&str>, poll_ms: i64) -> Result<Answer, Refusal> {
    if broker.is_stopping() {
        return Err(Refusal::new(ResponseCode::SERVICE_NOT_AVAILABLE, "the broker is shutting down"));
    }
    let expression = expression.unwrap_or("").to_owned();
    let wish = Wish { queue_id: ask.queue_id, orderly: ask.orderly, takes: ask.takes, expression };
    Ok(Answer::When(Held::Other(Box::new(Poll {
        spot: Spot { key: offsets::key(&ask.topic, &ask.group), wish, number: None },
        ask,
        patience: Duration::from_millis(poll_ms.clamp(0, MAX_POLL_MS) as u64),
        open: Vec::new(),
        watch: None,
        is_turned_away: false,
    }))))
}

/// All lines.
#[derive(Default)]
pub struct Polling {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// Under `topic@group`.
    lines: HashMap<String, HashMap<Wish, Line>>,
    waiting: usize,
    last_number: u64,
}

/// What the requests of a line have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Wish {
    queue_id: Option<u32>,
    orderly: bool,
    takes: bool,
    expression: String,
}

#[derive(Default)]
struct Line {
    tickets: BTreeMap<u64, Ticket>,
    /// Connection and token of the head at the last sweep. A request that is looked at gets a new token.
    swept: Option<(u64, u64)>,
}

/// Where a request stands.
struct Spot {
    key: String,
    wish: Wish,
    number: Option<u64>,
}

impl Line {
    fn call_head(&self) {
        if let Some(head) = self.tickets.values().next() {
            head.call();
        }
    }
}

impl Polling {
    /// Returns how many requests wait.
    pub fn waiting(&self) -> usize {
        self.inner.lock().waiting
    }

    /// A head whose client does not read is not looked at, and would hold up its group. So heads are called, and if one
    /// has not stirred by the next sweep, the requests of its connection step out of the line until it recovers.
    pub fn sweep(&self) {
        let mut inner = self.inner.lock();
        let head = |line: &Line| line.tickets.values().next().map(|head| (head.connection, head.token));
        for line in
            inner.lines.values_mut().flat_map(HashMap::values_mut).filter(|line| line.tickets.len() > 1)
        {
            if let Some((stuck, _)) = line.swept.filter(|swept| Some(*swept) == head(line)) {
                let aside = line.tickets.extract_if(.., |_, ticket| ticket.connection == stuck);
                aside.for_each(|(_, ticket)| ticket.call());
            }
            line.swept = head(line);
            line.call_head();
        }
    }

    /// A group may get something, though no message has come.
    pub(super) fn wake(&self, topic: &str, group: &str) {
        let key = offsets::key(topic, group);
        self.inner.lock().lines.get(&key).into_iter().flat_map(HashMap::values).for_each(Line::call_head);
    }

    pub(super) fn wake_all(&self) {
        self.inner.lock().lines.values().flat_map(HashMap::values).for_each(Line::call_head);
    }

    /// Lines a request up, or renews its ticket. Says whether it is the head; `None` when too many wait.
    fn join(&self, spot: &mut Spot, ticket: Ticket, limits: &PopConfig) -> Option<bool> {
        let mut inner = self.inner.lock();
        if spot.number.is_none() {
            let lines = inner.lines.get(&spot.key).into_iter().flat_map(HashMap::values);
            let alike: usize = lines.map(|line| line.tickets.len()).sum();
            if inner.waiting >= limits.waiting || alike >= limits.waiting_per_topic {
                return None;
            }
            inner.waiting += 1;
            inner.last_number += 1;
        }
        let number = *spot.number.get_or_insert(inner.last_number);
        let line = inner.lines.entry(spot.key.clone()).or_default().entry(spot.wish.clone()).or_default();
        line.tickets.insert(number, ticket);
        Some(line.tickets.keys().next() == Some(&number))
    }

    fn leave(&self, spot: &mut Spot) {
        let Some(number) = spot.number.take() else { return };
        let mut inner = self.inner.lock();
        inner.waiting -= 1;
        let Some(lines) = inner.lines.get_mut(&spot.key) else { return };
        let Some(line) = lines.get_mut(&spot.wish) else { return };
        line.tickets.remove(&number);
        match line.tickets.first_key_value() {
            Some((next, head)) if *next > number => head.call(),
            Some(_) => {}
            None => _ = lines.remove(&spot.wish),
        }
        if lines.is_empty() {
            inner.lines.remove(&spot.key);
        }
    }
}

/// A suspended pop or notification.
struct Poll {
    request: PopRequest,
    registration: WaitPosition,
    timeout: Duration,
    /// [`Pass::open`] at the last poll.
    open: Vec<Arc<Queue>>,
    /// Set while it is the head: its wake handle and the queues it watches.
    watch: Option<(WakeHandle, Vec<Arc<Queue>>)>,
    is_rejected: bool,
}

impl Poll {
    /// Returns whether to respond. A notification cannot advance past filtered messages, so after a long run of them it
    /// reports a message and lets a pop skip them.
    fn is_satisfied(&self, pass: &Pass) -> bool {
        pass.response.messages > 0 || (!self.request.is_pop && pass.is_partial)
    }

    fn to_response(&self, pass: Pass) -> HandlerResult {
        if !self.request.is_pop {
            return HandlerResult::fields(NotificationReply {
                has_msg: self.is_satisfied(&pass),
                polling_full: self.is_rejected,
            });
        }
        let code = if self.is_rejected { ResponseCode::POLLING_FULL } else { ResponseCode::POLLING_TIMEOUT };
        HandlerResult::Ready(pass.response.into_reply(code))
    }

    fn unwatch(&mut self, broker: &Broker) {
        if let Some((wake_handle, queues)) = self.watch.take() {
            queues.iter().for_each(|queue| broker.suspended_pulls.unregister(queue, &wake_handle));
        }
    }

    fn leave(&mut self, broker: &Broker) {
        self.unwatch(broker);
        broker.pop.polling.leave(&mut self.registration);
    }
}

impl LongPoll for Poll {
    fn timeout(&self) -> Duration {
        self.timeout
    }

    fn look(&mut self, broker: &Broker) -> Option<Result<Answer, Refusal>> {
        // An empty answer makes the client ask again at once, and that request finds the next master.
        let pass = match is_serving(broker).then(|| self.ask.pass(broker, now_ms())) {
            Some(Ok(pass)) if !self.is_satisfied(&pass) => pass,
            last => {
                self.leave(broker);
                return Some(last.transpose().map(|pass| self.to_response(pass.unwrap_or_default())));
            }
        };
        self.open = pass.open;
        self.open.sort_unstable_by_key(|queue| queue.uid);
        if let Some((wake_handle, watched)) = &self.watch
            && (pass.is_partial || watched.iter().map(|q| q.uid).ne(self.open.iter().map(|q| q.uid)))
        {
            wake_handle.wake();
        }
        None
    }

    fn register(&mut self, broker: &Broker, wake_handle: WakeHandle) -> bool {
        self.unwatch(broker);
        let is_head =
            broker.pop.polling.join(&mut self.registration, wake_handle.clone(), &broker.config.pop);
        if is_head == Some(true) {
            for queue in &self.open {
                broker.suspended_pulls.watch(queue, wake_handle.clone(), self.request.selector.tags.clone());
            }
            self.watch = Some((wake_handle, std::mem::take(&mut self.open)));
        }
        self.is_rejected = is_head.is_none();
        is_head.is_some()
    }

    fn unregister(&mut self, broker: &Broker, _: &WakeHandle) {
        self.leave(broker);
    }

    fn on_timeout(mut self: Box<Self>, broker: &Broker) -> Result<HandlerResult, ResponseError> {
        self.poll(broker).unwrap_or_else(|| Ok(self.to_response(Pass::default())))
    }
}
