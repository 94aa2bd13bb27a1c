//! Detects a stalled or failing disk. Takes no store lock, so it keeps working while the disk hangs.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use daemon::health::Health;
use parking_lot::Mutex;
use protocol::bodies::failover::Policy;
use protocol::reasons::Warning;
use remoting::ticks;
use store::disk::real::ACTIVITY;
use store::disk::watch::{Activity, DiskHealth, Observer};
use tracing::{error, info};

use crate::broker::Broker;
use crate::replica::Replica;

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
pub async fn watch(broker: Arc<Broker>, health: Health) {
    let mut last = None;
    let check = || {
        let is_dead = condition().stalled >= MAX_STALL;
        health.set_failure(is_dead.then(|| Fault::Stalled(MAX_STALL).to_string()));

        let now = fault(&broker);
        if std::mem::replace(&mut last, now) != now {
            match now {
                Some(fault) => error!("disk fault detected: {fault}"),
                None => info!("the disk works again"),
            }
            broker.failover.iter().for_each(|failover| failover.send_heartbeat());
        }
        now
    };

    check_while_used(&ACTIVITY, check).await;
}

/// Repeats `check`, except while the disk has no fault and no operation.
async fn check_while_used(activity: &Activity, mut check: impl FnMut() -> Option<Fault>) {
    loop {
        let next_operation = activity.next_operation();
        if check().is_none()
            && let Some(next_operation) = next_operation
        {
            next_operation.await;
            // A stall is measured from the first check that sees the operation.
            check();
        }

        // Also limits how often a busy disk wakes this task.
        ticks::next(CHECK_INTERVAL).await;
    }
}

fn condition() -> DiskHealth {
    static OBSERVER: LazyLock<Mutex<Observer>> = LazyLock::new(|| Mutex::new(Observer::new(Instant::now())));
    OBSERVER.lock().poll(&ACTIVITY, Instant::now())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[tokio::test(start_paused = true)]
    async fn a_disk_is_checked_only_after_an_operation_and_during_a_fault() {
        let activity = Activity::new();
        let fault = Cell::new(None);
        let checks = Cell::new(0);
        let mut watch = pin!(check_while_used(&activity, || {
            checks.set(checks.get() + 1);
            fault.get()
        }));
        let mut checks_in = async |time| {
            timeout(time, &mut watch).await.unwrap_err();
            checks.take()
        };

        assert_eq!(checks_in(MINUTE).await, 1);
        assert_eq!(checks_in(MINUTE).await, 0);

        activity.run(|| ());
        assert_eq!(checks_in(Duration::ZERO).await, 1);
        assert_eq!(checks_in(MINUTE).await, 1);

        activity.run(|| fault.set(Some(Fault::Failing)));
        assert!(checks_in(MINUTE).await >= 600);

        fault.set(None);
        assert_eq!(checks_in(MINUTE).await, 1);
    }

    #[test]
    fn checks_continue_while_an_operation_hangs() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        let activity = Activity::new();
        let mut checks = 0;
        let watch = check_while_used(&activity, || {
            checks += 1;
            None
        });

        activity.run(|| runtime.unwrap().block_on(async { timeout(MINUTE, watch).await.unwrap_err() }));

        assert!(checks >= 600, "{checks}");
    }
}
