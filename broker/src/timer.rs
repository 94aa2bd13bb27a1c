//! Timer messages: parked in `rmq_sys_wheel_timer` until a millisecond of their own. This file is what the rest of the
//! broker sees of them. Why they work this way: `docs/decisions/0022-timers.md`.
//!
//! - [`record`] (pure): the properties of parked, copied, delivered and recalling records
//! - `queue`: the timers in the order of the log; `index`: the pending ones in the order of time, most of them in the
//!   sorted files of `run`
//! - `frontier` (pure): which timers are done; `recover` reads it off the log, `adopt` off a Java master's
//! - `scheduler`: delivers what is due, and carries forward what retention is about to reach; `tally` counts what waits

pub(crate) mod adopt;
mod frontier;
mod index;
mod queue;
pub mod record;
mod recover;
mod run;
mod scheduler;
mod tally;

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::codes::ResponseCode;
use protocol::message::NewRecord;
use protocol::names::TIMER_TOPIC;
use protocol::timer::RecallHandle;
use store::{Batch, Term};
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::sleep;
use tracing::{info, warn};

use self::queue::TimerQueue;
pub(super) use self::recover::first_needed;
use self::scheduler::Scheduler;
use super::delays::{RETRY, until};
use super::maker::Next;
use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::reads::cursor::more_in_any;
use crate::refusal::Refusal;
use crate::writes::acks::Promise;

/// New timers are gathered for so long, so that not every send wakes the scheduler.
const GATHER: Duration = Duration::from_millis(2);
/// How often the files of runs are brought in line with the queue.
const UPKEEP: Duration = Duration::from_secs(5);

/// All timer messages.
#[derive(Default)]
pub struct Timers {
    /// Held while anything is delivered, copied or recalled, and while a run is written.
    state: Mutex<State>,
    /// Apart from it, so that sends and metrics never wait for the disk.
    status: Mutex<Status>,
    /// Messages that were not delivered because of a recall, since the start.
    pub recalled: AtomicU64,
    /// Records carried forward since the start.
    pub carried: AtomicU64,
}

#[derive(Default)]
struct State {
    /// There while this broker leads. After a failure it is dropped, and read off the log anew.
    scheduler: Option<Scheduler>,
    /// The last term in which this broker has stopped leading.
    ended: Option<Term>,
    /// A failure was logged, and nothing has worked since.
    is_stuck: bool,
}

/// How timers stand on a master.
#[derive(Debug, Clone, Copy, Default)]
pub struct Status {
    /// Messages that wait, recalled ones among them. Never too few: what is not counted yet is taken as waiting.
    pub pending: u64,
    /// Bytes of their records, and of recalls.
    pub pending_bytes: u64,
    /// From so many on new timers are refused; `None` until the disk was looked at.
    pub max_pending_bytes: Option<u64>,
    /// The offset of the timer queue up to which they are counted,
    pub counted: u64,
    /// and how many records are behind it.
    pub uncounted: u64,
    /// Everything that was due before this is done, ms since 1970; `None` until the index is loaded.
    pub done_before_ms: Option<i64>,
    /// Records that came to the timer queue per second lately,
    pub enqueue_rate: f64,
    /// and records that were done with.
    pub dequeue_rate: f64,
}

impl Timers {
    /// Puts a record into a batch, to wait until `due_ms`; `record` is as consumers are to get it. Returns its number in the
    /// batch, which must be prepared in a term.
    ///
    /// # Errors
    /// Timers are off or over their share of the disk, the properties are too long, or the log takes nothing.
    pub fn park(
        &self,
        broker: &Broker,
        batch: &mut Batch,
        record: &NewRecord<'_>,
        due_ms: i64,
    ) -> Result<usize, Refusal> {
        if !broker.config.timers.enabled {
            return Err(Refusal::failed("accurate timer message is not enabled, timerWheelEnable is false"));
        }
        let Status { pending_bytes, max_pending_bytes, .. } = *self.status.lock();
        if let Some(max) = max_pending_bytes.filter(|max| pending_bytes >= *max) {
            return Err(Refusal::failed(format!(
                "timer message is under flow control: {pending_bytes} bytes wait, the limit is {max}; \
                 enlarge the disk or raise timerMaxPendingRatio"
            )));
        }
        let properties = record::parked(record, due_ms).map_err(illegal)?;
        recover::begin(broker, batch.term()).map_err(Refusal::failed)?;
        let parked = NewRecord {
            properties: &properties,
            more_properties: "",
            prepared_transaction_offset: 0,
            ..*record
        };
        Ok(TimerQueue::of(&broker.store).push(batch, &parked))
    }

    /// Stores a recall: once the promise is kept, the message is never delivered. Waits for the device.
    ///
    /// # Errors
    /// Its time has come, or the log takes nothing.
    pub fn recall(
        &self,
        broker: &Broker,
        handle: &RecallHandle,
        now_ms: i64,
    ) -> Result<Option<Promise>, Refusal> {
        let term = broker.store.term();
        let mut state = self.state.lock();
        if !broker.terms.leads() || state.is_over(broker, term) {
            return Err(Refusal::master_no_more());
        }
        state.scheduler(broker, term).map_err(Refusal::failed)?.recall(broker, handle, now_ms)
    }

    /// Does a bounded piece of a master's work; returns when there is more, or `None` when the term is over. Waits for the
    /// device.
    pub fn work(&self, broker: &Broker, term: Term, now_ms: i64) -> Option<Next> {
        let mut state = self.state.lock();
        if state.is_over(broker, term) {
            return None;
        }
        let worked = state.scheduler(broker, term).and_then(|scheduler| {
            scheduler.work(broker, now_ms).inspect(|_| *self.status.lock() = scheduler.status())
        });
        match (&worked, state.is_stuck) {
            (Err(e), false) => warn!("timer messages are late, trying on: {e}"),
            (Ok(_), true) => info!("timer messages come again"),
            _ => {}
        }
        state.is_stuck = worked.is_err();
        Some(worked.unwrap_or_else(|_| {
            state.scheduler = None;
            Next { at: Some(now_ms + RETRY.as_millis() as i64), idle: Vec::new() }
        }))
    }

    /// This broker leads no more: on return nothing is delivered here any more. Before [`store::Store::end_term`], so that
    /// its progress is written down.
    pub fn end_term(&self, broker: &Broker) {
        let mut state = self.state.lock();
        state.ended = Some(broker.store.term());
        *self.status.lock() = Status::default();
        if let Some(Err(e)) = state.scheduler.take().map(|scheduler| scheduler.end(broker)) {
            info!("progress of timer messages not written, the next start finds it out: {e}");
        }
    }

    /// Returns how they stand; `None` unless this broker leads and has had a timer.
    pub fn status(&self, broker: &Broker) -> Option<Status> {
        let queue =
            broker.store.queue(TIMER_TOPIC, 0).filter(|queue| broker.terms.leads() && queue.next() > 0)?;
        let status = *self.status.lock();
        let uncounted = queue.next().saturating_sub(status.counted.max(queue.bounds().0));
        Some(Status { pending: status.pending + uncounted, uncounted, ..status })
    }

    /// Removes runs whose records are gone, and writes a missing one, so that a slave has them all when it is promoted.
    /// Returns whether there may be more to do. Waits for the device.
    ///
    /// # Errors
    /// Those of the disk; nothing is lost by them.
    pub fn keep_runs(&self, broker: &Broker) -> io::Result<bool> {
        let _one = self.state.lock();
        run::keep(&TimerQueue::of(&broker.store), broker.config.timers.entries_in_memory)
    }
}

impl State {
    fn is_over(&self, broker: &Broker, term: Term) -> bool {
        self.ended >= Some(term) || broker.store.term() != term
    }

    fn scheduler(&mut self, broker: &Broker, term: Term) -> io::Result<&mut Scheduler> {
        match &mut self.scheduler {
            Some(scheduler) => Ok(scheduler),
            none => Ok(none.insert(Scheduler::resume(broker, term)?)),
        }
    }
}

fn illegal(remark: String) -> Refusal {
    Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark)
}

/// Delivers timer messages when they are due, until the term ends.
pub async fn deliver(broker: Arc<Broker>, term: Term, mut ended: watch::Receiver<bool>) {
    while let Some(next) = blocking(|| broker.timers.work(&broker, term, now_ms())) {
        let has_more = async {
            sleep(GATHER).await;
            more_in_any(&broker, &next.idle).await;
        };
        tokio::select! {
            _ = ended.wait_for(|ended| *ended) => return,
            () = until(next.at) => {}
            () = has_more => {}
        }
    }
}

/// Looks after the files of runs, in every role.
pub async fn keep_runs(broker: Arc<Broker>) {
    loop {
        sleep(UPKEEP).await;
        let failed = |e: &io::Error| warn!("index of timer messages not kept up, trying again: {e}");
        while let Ok(true) = blocking(|| broker.timers.keep_runs(&broker)).inspect_err(failed) {
            yield_now().await;
        }
    }
}
