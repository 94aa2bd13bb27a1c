//! Detects a stalled or failing disk. Takes no store lock, so it keeps working while the disk hangs.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use daemon::health::Health;
use parking_lot::Mutex;
use protocol::bodies::failover::Policy;
use protocol::reasons::Warning;
use store::disk::real::ACTIVITY;
use store::disk::watch::{DiskHealth, Observer};
use tracing::{error, info};

use crate::broker::Broker;
use crate::replica::Replica;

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
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;

        let is_dead = condition().stalled >= MAX_STALL;
        health.set_failure(is_dead.then(|| Fault::Stalled(MAX_STALL).to_string()));

        let now = fault(&broker);
        if std::mem::replace(&mut last, now) == now {
            continue;
        }

        match now {
            Some(fault) => error!("disk fault detected: {fault}"),
            None => info!("the disk works again"),
        }
        broker.failover.iter().for_each(|failover| failover.send_heartbeat());
    }
}

fn condition() -> DiskHealth {
    static OBSERVER: LazyLock<Mutex<Observer>> = LazyLock::new(|| Mutex::new(Observer::new(Instant::now())));
    OBSERVER.lock().poll(&ACTIVITY, Instant::now())
}
