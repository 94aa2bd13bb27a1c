//! Detects a stalled or failing disk. Takes no store lock, so it keeps working while the disk hangs.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, TryRecvError};
use std::sync::{Arc, LazyLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use daemon::health::Health;
use parking_lot::Mutex;
use protocol::bodies::failover::Policy;
use protocol::reasons::Warning;
use remoting::pauses::Wait;
use store::disk::real::ACTIVITY;
use store::disk::watch::{Activity, DiskHealth, Observer};
use tracing::{error, info};

use crate::catalog::state::Catalog;
use crate::log::replica::Replica;

/// Interval between checks while the disk is in use or has a fault.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// After a stall of this length the liveness probe fails, so that the process is restarted.
const MAX_STALL: Duration = Duration::from_secs(60);

/// A disk fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.warning().text())]
pub enum Fault {
    /// An operation has lasted longer than the election timeout.
    Stalled(Duration),
    /// A write failed recently.
    Failing,
}

impl Fault {
    /// Returns the warning that reports this fault.
    pub fn warning(self) -> Warning {
        match self {
            Fault::Stalled(time) => Warning::DiskFailing { stalled_ms: Some(time.as_millis() as u64) },
            Fault::Failing => Warning::DiskFailing { stalled_ms: None },
        }
    }
}

/// Returns the current disk fault, if any.
pub fn fault(replica: &Replica) -> Option<Fault> {
    let policy = replica.failover.as_ref().map_or_else(Policy::default, |failover| failover.policy());
    let limit = Duration::from_millis(policy.election_timeout_ms);
    match condition() {
        DiskHealth { stalled, .. } if stalled >= limit => Some(Fault::Stalled(limit)),
        DiskHealth { failing, .. } => failing.then_some(Fault::Failing),
    }
}

/// Reports disk faults to the controllers and the liveness probe. Runs until dropped.
pub async fn watch(catalog: Arc<Catalog>, health: Health) {
    let mut last = None;
    let check = move || {
        let is_dead = condition().stalled >= MAX_STALL;
        health.set_failure(is_dead.then(|| Fault::Stalled(MAX_STALL).to_string()));

        let now = fault(&catalog);
        if std::mem::replace(&mut last, now) != now {
            match now {
                Some(fault) => error!("disk fault detected: {fault}"),
                None => info!("the disk works again"),
            }
            catalog.failover.iter().for_each(|failover| failover.send_heartbeat());
        }
        now
    };

    let _watcher = Watcher::start(&ACTIVITY, CHECK_INTERVAL, check);
    std::future::pending().await
}

/// The thread that checks the disk, because an operation that hangs also blocks a worker of the runtime. Dropping it
/// stops the thread.
struct Watcher(Option<(Sender<()>, JoinHandle<()>)>);

impl Watcher {
    fn start(
        activity: &'static Activity,
        interval: Duration,
        check: impl FnMut() -> Option<Fault> + Send + 'static,
    ) -> Watcher {
        let (running, stopped) = mpsc::channel();
        let run = move || check_while_used(activity, interval, &stopped, check);
        let thread = thread::Builder::new().name("disk-health".to_owned()).spawn(run);
        Watcher(Some((running, thread.expect("a broker that starts can create a thread"))))
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let (running, thread) = self.0.take().expect("only `drop` takes the thread");
        drop(running);
        thread.thread().unpark();
        // Fails only on a panic, which is already reported.
        let _ = thread.join();
    }
}

/// Repeats `check`, except while the disk has no fault and no operation. Returns when `stopped` loses its sender.
fn check_while_used(
    activity: &Activity,
    interval: Duration,
    stopped: &Receiver<()>,
    mut check: impl FnMut() -> Option<Fault>,
) {
    loop {
        let is_idle = activity.unpark_on_next_operation();
        // The wait below also parks, so it may have taken the signal to stop.
        if check().is_none() && is_idle && stopped.try_recv() == Err(TryRecvError::Empty) {
            thread::park();
            // A stall is measured from the first check that sees the operation.
            check();
        }

        // Also limits how often a busy disk wakes this thread.
        if stopped.recv_timeout(interval) != Err(RecvTimeoutError::Timeout) {
            return;
        }
    }
}

fn condition() -> DiskHealth {
    static SAMPLER: LazyLock<Mutex<Sampler>> = LazyLock::new(|| Mutex::new(Sampler::new(Instant::now())));
    SAMPLER.lock().poll(&ACTIVITY, Instant::now())
}

/// Observes the disk on a clock that stands still while this process is paused, which also halts its operations.
struct Sampler {
    observer: Observer,
    /// The [`Watcher`] keeps this wait whenever there is an operation or a fault to time.
    wait: Wait,
    paused: Duration,
}

impl Sampler {
    fn new(now: Instant) -> Sampler {
        Sampler { observer: Observer::new(now), wait: Wait::new(now, now), paused: Duration::ZERO }
    }

    fn poll(&mut self, activity: &Activity, now: Instant) -> DiskHealth {
        self.paused += self.wait.pause(now);
        self.wait = Wait::new(now, now + CHECK_INTERVAL);
        self.observer.poll(activity, now - self.paused)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(1);
    const DEADLINE: Duration = Duration::from_secs(60);

    /// Returns a watcher whose checks find `fault`, and a receiver of one message per check.
    fn watcher(activity: &'static Activity, fault: Option<Fault>) -> (Watcher, Receiver<()>) {
        let (checked, checks) = mpsc::channel();
        let check = move || {
            let _ = checked.send(());
            fault
        };
        (Watcher::start(activity, INTERVAL, check), checks)
    }

    fn await_checks(checks: &Receiver<()>, count: usize) {
        (0..count).for_each(|_| checks.recv_timeout(DEADLINE).unwrap());
    }

    #[test]
    fn an_idle_disk_is_checked_only_after_an_operation() {
        static ACTIVITY: Activity = Activity::new();
        let (_watcher, checks) = watcher(&ACTIVITY, None);
        await_checks(&checks, 1);
        assert_eq!(checks.recv_timeout(50 * INTERVAL), Err(RecvTimeoutError::Timeout));

        ACTIVITY.run(|| ());

        await_checks(&checks, 2);
    }

    #[test]
    fn a_pause_of_the_process_is_not_a_stall_of_the_disk() {
        let activity = Activity::new();
        let start = Instant::now();
        let mut sampler = Sampler::new(start);
        let stalled_ms = |ms| sampler.poll(&activity, start + Duration::from_millis(ms)).stalled.as_millis();

        assert_eq!(activity.run(|| [0, 100, 60_000, 60_100].map(stalled_ms)), [0, 100, 350, 450]);
    }

    #[test]
    fn checks_continue_during_a_fault() {
        static ACTIVITY: Activity = Activity::new();
        let (_watcher, checks) = watcher(&ACTIVITY, Some(Fault::Failing));

        await_checks(&checks, 10);
    }

    #[tokio::test]
    async fn checks_continue_while_an_operation_blocks_the_runtime() {
        static ACTIVITY: Activity = Activity::new();
        let (_watcher, checks) = watcher(&ACTIVITY, None);
        await_checks(&checks, 1);

        ACTIVITY.run(|| await_checks(&checks, 10));
    }
}
