//! Timer messages, which are stored in `rmq_sys_wheel_timer` until an arbitrary delivery time. This is the broker's
//! entry point to them. Design: `docs/internals/decisions/0022-timers.md`.
//!
//! - [`record`]: properties of pending, copied, delivered and recall records
//! - [`cancellation`]: finds the timers that a message with `TIMER_DEL_UNIQKEY` names
//! - `queue`: the timers in log order; `index`: the pending timers in time order, mostly in the sorted files of `run`
//! - `frontier`: which timers are done; `recover` rebuilds it from the log
//! - `scheduler`: delivers due timers and copies forward those that retention is about to reach; `stats`: counts
//!   pending timers; `shares`: estimates them per topic

pub mod cancellation;
pub(crate) mod frontier;
mod index;
pub(crate) mod queue;
pub mod record;
mod recover;
mod run;
mod scheduler;
mod shares;
mod stats;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::message::{NewRecord, Record};
use protocol::names::TIMER_TOPIC;
use protocol::timer::RecallHandle;
use remoting::shares::Exceeded;
use remoting::ticks;
use store::{Batch, RoleGeneration};
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::sleep;
use tracing::{info, warn};

use self::queue::TimerQueue;
pub(super) use self::recover::first_needed;
pub use self::scheduler::Recall;
use self::scheduler::Scheduler;
use self::shares::TimerShares;
use super::schedule::delays::sleep_until_ms;
use super::schedule::delivery::NextRun;
use super::schedule::{RETRY_DELAY, pending};
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::base::share::Share;
use crate::catalog::state::Catalog;
use crate::log::cursor::wait_for_any;
use crate::log::replica::Replica;
use crate::log::writes::copy::copy_to;
use crate::messaging::schedule::counters::DeliveryCounters;

/// Delay before the scheduler reacts to new timers, so that not every send wakes it.
const COALESCE_DELAY: Duration = Duration::from_millis(2);
/// Interval at which the run files are synchronized with the queue.
const RUN_MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);

/// State and counters of timer messages.
pub struct Timers {
    /// Held while anything is delivered, copied or recalled, and while a run is written.
    state: Mutex<State>,
    /// Separate from `state`, so that sends and metrics never block on disk I/O.
    status: Mutex<Status>,
    shares: Mutex<TimerShares>,
    /// Shared with delay levels.
    pub counters: Arc<DeliveryCounters>,
}

#[derive(Default)]
struct State {
    /// Set while this broker is the master. Dropped after a failure and recovered from the log.
    scheduler: Option<Scheduler>,
    /// The last role generation in which this broker stopped being the master.
    ended: Option<RoleGeneration>,
    /// Whether a failure was logged and delivery has not recovered since.
    is_failing: bool,
}

/// Timer statistics of a master.
#[derive(Debug, Clone, Copy, Default)]
pub struct Status {
    /// Pending messages, including recalled ones. An upper bound: uncounted records are assumed to be pending.
    pub pending: u64,
    /// Bytes of their records, and of recalls.
    pub pending_bytes: u64,
    /// New timers are rejected at this many pending bytes. `None` until the disk size is known.
    pub max_pending_bytes: Option<u64>,
    /// The offset of the timer queue up to which records are counted.
    pub counted: u64,
    /// Number of records after `counted`.
    pub uncounted: u64,
    /// Every timer due before this time is done, in ms since the Unix epoch. `None` until the index is loaded.
    pub done_before_ms: Option<i64>,
    /// Recent records appended to the timer queue per second.
    pub enqueue_rate: f64,
    /// Recent records completed per second.
    pub dequeue_rate: f64,
}

impl Timers {
    /// Creates the state; the progress is loaded from the log on first use.
    pub fn new(counters: Arc<DeliveryCounters>) -> Timers {
        Timers { state: Mutex::default(), status: Mutex::default(), shares: Mutex::default(), counters }
    }

    /// Adds a timer for `due_ms` to a batch and returns its index there. `record` is the message as consumers will get
    /// it. The batch must be prepared in a role generation.
    ///
    /// # Errors
    /// Timers are disabled or over their disk quota, the properties are too long, or the initial checkpoint fails.
    pub fn schedule(
        &self,
        replica: &Replica,
        batch: &mut Batch,
        record: &NewRecord<'_>,
        due_ms: i64,
    ) -> Result<usize, ResponseError> {
        let properties = self.admit(replica, record, due_ms)?;
        recover::begin(replica, batch.role_generation()).map_err(ResponseError::failed)?;

        let pending_record = NewRecord {
            properties: &properties,
            more_properties: "",
            prepared_transaction_offset: 0,
            ..*record
        };
        Ok(TimerQueue::of(&replica.store).push(batch, &pending_record))
    }

    /// Checks that a timer may be stored, and returns the properties of its pending record.
    ///
    /// # Errors
    /// Timers are disabled or over their disk quota, or the properties are too long.
    pub fn admit(
        &self,
        replica: &Replica,
        record: &NewRecord<'_>,
        due_ms: i64,
    ) -> Result<String, ResponseError> {
        if !replica.config.timers.enabled {
            return Err(ResponseError::failed(
                "accurate timer message is not enabled, timerWheelEnable is false",
            ));
        }

        let Status { pending_bytes, max_pending_bytes, .. } = *self.status.lock();
        if let Some(max) = max_pending_bytes.filter(|max| pending_bytes >= *max) {
            return Err(ResponseError::failed(format!(
                "timer message is under flow control: {pending_bytes} bytes wait, the limit is {max}; \
                 enlarge the disk or raise timerMaxPendingRatio"
            )));
        }

        record::pending_properties(record, due_ms).map_err(ResponseError::illegal_message)
    }

    /// Calls [`Timers::schedule`] if the sender is within its share of the disk quota.
    ///
    /// # Errors
    /// The sender has used its share, or [`Timers::schedule`] fails.
    pub fn schedule_within_share(
        &self,
        replica: &Replica,
        batch: &mut Batch,
        record: &NewRecord<'_>,
        due_ms: i64,
        share: Share,
    ) -> Result<usize, ResponseError> {
        let now_ms = now_ms() as u64;
        let before = batch.bytes();
        let Status { pending_bytes, max_pending_bytes, .. } = *self.status.lock();
        let held = self.shares.lock().held(share, now_ms);
        if let Some(max) = max_pending_bytes
            && remoting::shares::decide(max as usize, pending_bytes as usize, || Some(held), 1)
                == Err(Exceeded::Share)
        {
            return Err(ResponseError::failed(format!(
                "timer message is under flow control: this user has used its share of the limit of {max} bytes; \
                 enlarge the disk or raise timerMaxPendingRatio"
            )));
        }

        let index = self.schedule(replica, batch, record, due_ms)?;
        self.shares.lock().add(share.holder, batch.bytes() - before, due_ms as u64, now_ms);
        Ok(index)
    }

    /// Stores a recall. Once its condition is met, the message is never delivered. Blocks on disk I/O.
    ///
    /// # Errors
    /// The message is already due, or the append fails.
    pub fn recall(
        &self,
        replica: &Replica,
        handle: &RecallHandle,
        now_ms: i64,
    ) -> Result<Recall, ResponseError> {
        let generation = replica.store.role_generation();
        let mut state = self.state.lock();
        if !replica.role.is_master() || state.has_ended(replica, generation) {
            return Err(ResponseError::no_longer_master());
        }

        state
            .scheduler(replica, generation, &self.counters)
            .map_err(ResponseError::failed)?
            .recall(replica, handle, now_ms)
    }

    /// Runs one bounded step of the scheduler. Returns when to run next, or `None` if the role generation has ended.
    /// Blocks on disk I/O.
    pub fn work(&self, catalog: &Catalog, generation: RoleGeneration, now_ms: i64) -> Option<NextRun> {
        let mut state = self.state.lock();
        if state.has_ended(catalog, generation) {
            return None;
        }

        let result = state.scheduler(catalog, generation, &self.counters).and_then(|scheduler| {
            scheduler.work(catalog, now_ms).inspect(|_| *self.status.lock() = scheduler.status())
        });

        match (&result, state.is_failing) {
            (Err(e), false) => warn!("cannot deliver timer messages, retrying: {e}"),
            (Ok(_), true) => info!("delivery of timer messages resumed"),
            _ => {}
        }
        state.is_failing = result.is_err();

        Some(result.unwrap_or_else(|_| {
            state.scheduler = None;
            NextRun { at: Some(now_ms + RETRY_DELAY.as_millis() as i64), idle: Vec::new() }
        }))
    }

    /// Stops delivery and writes a final checkpoint when the broker stops being the master. Call it before
    /// [`store::Store::end_role_generation`], which would reject that write.
    pub fn end_generation(&self, replica: &Replica) {
        let mut state = self.state.lock();
        state.ended = Some(replica.store.role_generation());
        *self.status.lock() = Status::default();

        if let Some(Err(e)) = state.scheduler.take().map(|scheduler| scheduler.end(replica)) {
            info!(
                "final checkpoint of timer messages not written, progress will be recovered from the log: {e}"
            );
        }
    }

    /// Returns the statistics, or `None` unless this broker is the master and has had a timer.
    pub fn status(&self, replica: &Replica) -> Option<Status> {
        let queue = replica
            .store
            .queue(TIMER_TOPIC, 0)
            .filter(|queue| replica.role.is_master() && queue.next() > 0)?;
        let status = *self.status.lock();
        let uncounted = queue.next().saturating_sub(status.counted.max(queue.bounds().0));
        Some(Status { pending: status.pending + uncounted, uncounted, ..status })
    }

    /// Removes obsolete run files and writes one missing file, so that a slave has all of them when it is promoted.
    /// Returns whether there may be more to do. Blocks on disk I/O.
    ///
    /// # Errors
    /// A disk error, which loses no data.
    pub fn maintain_runs(&self, replica: &Replica) -> io::Result<bool> {
        let _guard = self.state.lock();
        run::maintain(&TimerQueue::of(&replica.store), replica.config.timers.entries_in_memory)
    }
}

impl State {
    fn has_ended(&self, replica: &Replica, generation: RoleGeneration) -> bool {
        self.ended >= Some(generation) || replica.store.role_generation() != generation
    }

    fn scheduler(
        &mut self,
        replica: &Replica,
        generation: RoleGeneration,
        counters: &Arc<DeliveryCounters>,
    ) -> io::Result<&mut Scheduler> {
        match &mut self.scheduler {
            Some(scheduler) => Ok(scheduler),
            none => Ok(none.insert(Scheduler::resume(replica, generation, counters.clone())?)),
        }
    }
}

/// Adds a timer for a committed half message to a batch. It refers to the half message, as its delivery would. The quota
/// was checked when the message was sent.
///
/// # Errors
/// The initial checkpoint fails, or the half message is invalid.
pub fn push_committed(
    replica: &Replica,
    batch: &mut Batch,
    half: &Record<'_>,
    due_ms: i64,
) -> io::Result<()> {
    let (topic, queue_id) = pending::target(half).ok_or(io::ErrorKind::InvalidData)?;
    let message = copy_to(half, topic, queue_id.cast_signed());
    let properties = record::pending_properties(&message, due_ms).map_err(io::Error::other)?;
    recover::begin(replica, batch.role_generation())?;

    let pending_record = NewRecord {
        properties: &properties,
        store_host: replica.address(),
        prepared_transaction_offset: half.physical_offset,
        ..message
    };
    TimerQueue::of(&replica.store).push(batch, &pending_record);
    Ok(())
}

/// Delivers timer messages when they are due, until the role generation ends.
pub async fn deliver(
    catalog: &Catalog,
    timers: &Timers,
    generation: RoleGeneration,
    mut ended: watch::Receiver<bool>,
) {
    while let Some(next) = blocking(|| timers.work(catalog, generation, now_ms())) {
        let has_more = async {
            sleep(COALESCE_DELAY).await;
            wait_for_any(catalog, &next.idle).await;
        };
        tokio::select! {
            _ = ended.wait_for(|ended| *ended) => return,
            () = sleep_until_ms(next.at) => {}
            () = has_more => {}
        }
    }
}

/// Maintains the run files periodically, on masters and slaves.
pub async fn maintain_runs(replica: &Replica, timers: &Timers) {
    loop {
        ticks::next(RUN_MAINTENANCE_INTERVAL).await;
        let failed = |e: &io::Error| warn!("cannot update the timer index, retrying: {e}");
        while let Ok(true) = blocking(|| timers.maintain_runs(replica)).inspect_err(failed) {
            yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use protocol::bodies::topic_config::TopicConfig;

    use super::*;
    use crate::log::writes::append::append;
    use crate::testing::broker::open_catalog;

    #[test]
    fn a_timer_is_delivered_when_due_and_not_after_the_role_has_ended() {
        let dir = tempfile::tempdir().unwrap();
        let (catalog, timers) = (open_catalog(dir.path()), Timers::new(Arc::default()));
        catalog.put_topic(TopicConfig { topic_name: "T".to_owned(), ..TopicConfig::default() }).unwrap();
        let (generation, due_ms) = (catalog.store.role_generation(), now_ms() + 60_000);
        let mut batch = Batch::default();
        batch.set_role_generation(generation);
        for due_ms in [due_ms, due_ms + 1] {
            timers.schedule(&catalog, &mut batch, &NewRecord::of("T", 0, b"x"), due_ms).unwrap();
        }
        assert_eq!(append(&catalog, &mut batch, Instant::now()).stored, 2);
        let delivered_by = |now_ms| {
            while timers
                .work(&catalog, generation, now_ms)
                .and_then(|next| next.at)
                .is_some_and(|at| at <= now_ms)
            {}
            catalog.store.queue("T", 0).map_or(0, |queue| queue.next())
        };

        assert_eq!(delivered_by(due_ms - 1), 0);
        assert_eq!(delivered_by(due_ms), 1);
        timers.end_generation(&catalog);
        assert_eq!(delivered_by(due_ms + 1), 1);
    }

    #[test]
    fn user_that_has_used_its_share_leaves_room_for_others() {
        let dir = tempfile::tempdir().unwrap();
        let (catalog, timers) =
            (crate::testing::broker::open_catalog(dir.path()), Timers::new(Arc::default()));
        let mut batch = crate::log::writes::append::internal_batch(
            catalog.store.role_generation(),
            store::Purpose::Delivery,
        );
        let accepted = [("ann", "a"), ("ann", "b"), ("bob", "c")].map(|(user, topic)| {
            *timers.status.lock() = Status {
                pending_bytes: batch.bytes() as u64,
                max_pending_bytes: Some(10_000),
                ..Status::default()
            };
            let record = NewRecord::of(topic, 0, &[0; 8000]);
            let share = Share::new(Some(user), topic);
            timers.schedule_within_share(&catalog, &mut batch, &record, now_ms() + 3_600_000, share).is_ok()
        });
        assert_eq!(accepted, [true, false, true]);
    }
}
