//! The broker's entry point to delay levels: preparation of sends, backlog counts, and the delivery task of a role
//! generation.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::names::SCHEDULE_TOPIC;
use store::RoleGeneration;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::sleep;
use tracing::warn;

use super::checkpoint::{self, Delayed};
use super::counters::DeliveryCounters;
use super::delivery::{self, DelayScheduler};
use crate::base::clock::{blocking, now_ms};
use crate::catalog::state::Catalog;
use crate::log::cursor::wait_for_any;
use crate::log::replica::Replica;
use crate::messaging::schedule::RETRY_DELAY;

/// Maximum sleep while messages are pending, so that log growth and clock jumps are noticed.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// State and counters of delayed message delivery.
pub struct Delays {
    /// Set while this broker is the master.
    scheduler: Mutex<Option<DelayScheduler>>,
    /// Shared with timers.
    pub counters: Arc<DeliveryCounters>,
}

impl Delays {
    /// Creates the state; [`run`] loads the progress from the log.
    pub fn new(counters: Arc<DeliveryCounters>) -> Delays {
        Delays { scheduler: Mutex::default(), counters }
    }

    /// Writes the initial checkpoint if needed. Call it before storing a delayed message; see [`checkpoint::begin`].
    pub fn ensure_checkpoint(&self, replica: &Replica, generation: RoleGeneration) -> io::Result<()> {
        checkpoint::begin(replica, generation, || delivery::first_progress(replica))
    }

    /// Returns the delivery progress of each level's queue.
    pub fn progress(&self, replica: &Replica) -> io::Result<Delayed> {
        if let Some(scheduler) = &*self.scheduler.lock() {
            return Ok(scheduler.progress());
        }
        Ok(checkpoint::last(&replica.store)?.unwrap_or_default().progress)
    }

    /// Returns the number of pending messages for each delay level that was ever used.
    pub fn backlog(&self, replica: &Replica) -> Vec<(u32, u64)> {
        let delivered = self.progress(replica).unwrap_or_default().next;
        let backlog = |queue: Arc<store::Queue>| {
            let (begin, end) = queue.bounds();
            let next = delivered.get(&queue.id).map_or(begin, |next| (*next).clamp(begin, end));
            (end > 0).then_some((queue.id + 1, end - next))
        };
        replica.store.queues_of(SCHEDULE_TOPIC).into_iter().filter_map(backlog).collect()
    }

    /// Recovers the scheduler from the log, without blocking sends and pulls.
    fn begin_generation(&self, replica: &Replica, generation: RoleGeneration) -> io::Result<()> {
        let loaded = DelayScheduler::recover(replica, generation, self.counters.clone())?;
        let mut scheduler = self.scheduler.lock();
        // Checked under the lock, so that nothing is installed after `end_generation`.
        if replica.is_master_in(generation) {
            *scheduler = Some(loaded);
        }
        Ok(())
    }

    /// Stops delivery and writes a final checkpoint when the broker stops being the master. Call it before
    /// [`store::Store::end_role_generation`], which would reject that write.
    pub fn end_generation(&self, replica: &Replica) {
        if let Some(mut scheduler) = self.scheduler.lock().take() {
            scheduler.end(replica);
        }
    }
}

/// Delivers delayed messages when they are due, until the role generation ends.
pub async fn run(
    catalog: &Catalog,
    delays: &Delays,
    generation: RoleGeneration,
    mut ended: watch::Receiver<bool>,
) {
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = deliver_loop(catalog, delays, generation) => {}
    }
}

async fn deliver_loop(catalog: &Catalog, delays: &Delays, generation: RoleGeneration) {
    while let Err(e) = blocking(|| delays.begin_generation(catalog, generation)) {
        if catalog.store.role_generation() != generation {
            return;
        }
        warn!("cannot recover delayed messages, retrying: {e}");
        sleep(RETRY_DELAY).await;
    }

    loop {
        let next =
            blocking(|| delays.scheduler.lock().as_mut().and_then(|m| m.deliver_due(catalog, now_ms())));
        let Some(next) = next else { return };
        tokio::select! {
            () = sleep_until_ms(next.at) => {}
            () = wait_for_any(catalog, &next.idle) => {}
        }
    }
}

/// Sleeps until a wall-clock time, but at most [`MAX_SLEEP`]. Never completes for `None`.
pub(crate) async fn sleep_until_ms(at_ms: Option<i64>) {
    match at_ms.map(|at| u64::try_from(at - now_ms()).unwrap_or(0)) {
        None => pending().await,
        // Let other tasks use the thread and the log between batches.
        Some(0) => yield_now().await,
        Some(ms) => sleep(Duration::from_millis(ms).min(MAX_SLEEP)).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::broker;

    #[test]
    fn scheduler_loaded_after_its_generation_ended_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let (catalog, delays) = (broker::open_catalog(dir.path()), Delays::new(Arc::default()));
        let ended = catalog.store.role_generation();
        catalog.store.end_role_generation();
        for (generation, is_installed) in [(ended, false), (catalog.store.role_generation(), true)] {
            delays.begin_generation(&catalog, generation).unwrap();
            assert_eq!(delays.scheduler.lock().is_some(), is_installed);
        }
    }
}
