//! The broker's entry point to delay levels: preparation of sends, backlog counts, and the delivery task of a role
//! generation.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use protocol::names::SCHEDULE_TOPIC;
use store::RoleGeneration;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::sleep;
use tracing::warn;

use super::late::Lateness;
use super::maker::{self, Maker};
use super::progress::{self, Delayed};
use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::reads::cursor::more_in_any;

/// Delay before a failed operation is retried.
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum sleep while messages are pending, so that log growth and clock jumps are noticed.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// All delayed messages.
#[derive(Default)]
/// State and counters of delayed message delivery.
pub struct Delays {
    /// There while this broker leads.
    maker: Mutex<Option<Maker>>,
    /// Messages made since the start.
    pub made: AtomicU64,
    /// Messages whose topic was gone when they were due.
    pub dropped: AtomicU64,
    /// How late they came lately.
    pub late: Lateness,
}

impl Delays {
    /// Has to be called before a message is parked; see [`progress::begin`].
    pub fn before_parking(&self, broker: &Broker, term: Term) -> io::Result<()> {
        progress::begin(broker, term, || maker::first_progress(broker))
    }

    /// Returns how far the queues are made.
    pub fn progress(&self, broker: &Broker) -> io::Result<Delayed> {
        if let Some(maker) = &*self.maker.lock() {
            return Ok(maker.progress());
        }
        Ok(progress::last(&broker.store)?.unwrap_or_default().progress)
    }

    /// Returns how many messages wait for each delay level that was ever used.
    pub fn waiting(&self, broker: &Broker) -> Vec<(u32, u64)> {
        let made = self.progress(broker).unwrap_or_default().next;
        let waiting = |queue: Arc<store::Queue>| {
            let (begin, end) = queue.bounds();
            let next = delivered.get(&queue.id).map_or(begin, |next| (*next).clamp(begin, end));
            (end > 0).then_some((queue.id + 1, end - next))
        };
        broker.queues_of(SCHEDULE_TOPIC).into_iter().filter_map(waiting).collect()
    }

    /// Goes on where the log says. Sends and pulls do not wait for it.
    fn begin_term(&self, broker: &Broker, term: Term) -> io::Result<()> {
        let loaded = Maker::go_on(broker, term)?;
        let mut maker = self.maker.lock();
        // Checked under the lock, so that nothing is installed after `end_term`.
        if broker.leads_in(term) {
            *maker = Some(loaded);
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

/// Makes delayed messages when they are due, until the term ends.
pub async fn run(broker: Arc<Broker>, term: Term, mut ended: watch::Receiver<bool>) {
    tokio::select! {
        _ = ended.wait_for(|ended| *ended) => {}
        () = make(&broker, term) => {}
    }
}

async fn make(broker: &Broker, term: Term) {
    while let Err(e) = blocking(|| broker.delays.begin_term(broker, term)) {
        if broker.store.term() != term {
            return;
        }
        warn!("cannot recover delayed messages, retrying: {e}");
        sleep(RETRY_DELAY).await;
    }
    loop {
        let next = blocking(|| broker.delays.maker.lock().as_mut().and_then(|m| m.make(broker, now_ms())));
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
    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::test_broker;

    #[test]
    fn scheduler_loaded_after_its_generation_ended_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let broker = test_broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let ended = broker.store.term();
        broker.store.end_term();
        for (term, is_installed) in [(ended, false), (broker.store.term(), true)] {
            broker.delays.begin_term(&broker, term).unwrap();
            assert_eq!(broker.delays.maker.lock().is_some(), is_installed);
        }
    }
}
