//! Liveness and readiness of this process, as reported to probes. The server decides when it is ready; this module only
//! stores the result.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use remoting::ticks;
use tokio::time::Instant;

use crate::signals::Shutdown;

/// Maximum age of the last heartbeat of a started process.
pub const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a recovering process may go without progress.
pub const PROGRESS_TIMEOUT: Duration = Duration::from_secs(120);

/// The interval between the heartbeats of [`Health::run_heartbeat`].
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// The health of a process, shared between clones. Initially recovering and not ready.
#[derive(Clone, Debug)]
pub struct Health {
    state: Arc<State>,
}

#[derive(Debug)]
struct State {
    created: Instant,
    last_beat_ms: AtomicU64,
    started: AtomicBool,
    readiness: RwLock<Result<(), String>>,
    failure: RwLock<Option<String>>,
}

impl Default for Health {
    fn default() -> Self {
        Self::new()
    }
}

impl Health {
    /// Creates the health state of a process that is starting.
    pub fn new() -> Self {
        Self {
            state: Arc::new(State {
                created: Instant::now(),
                last_beat_ms: AtomicU64::new(0),
                started: AtomicBool::new(false),
                readiness: RwLock::new(Err("starting".to_owned())),
                failure: RwLock::default(),
            }),
        }
    }

    /// Records a heartbeat of the event loop or, during recovery, that progress was made.
    pub fn beat(&self) {
        let now = self.state.created.elapsed().as_millis() as u64;
        self.state.last_beat_ms.fetch_max(now, Ordering::Relaxed);
    }

    /// Records heartbeats until `shutdown`, which shows that the runtime is responsive. Spawn it only after recovery,
    /// because during recovery only progress counts.
    pub async fn run_heartbeat(self, shutdown: Shutdown) {
        while !shutdown.is_triggered() {
            self.beat();
            ticks::next(HEARTBEAT_INTERVAL).await;
        }
    }

    /// Marks the start of recovery. The process then stays live only if it makes progress within every
    /// [`PROGRESS_TIMEOUT`].
    pub fn set_recovering(&self) {
        self.beat();
        self.state.started.store(false, Ordering::Relaxed);
    }

    /// Marks the end of recovery. The last heartbeat may then be at most [`HEARTBEAT_TIMEOUT`] old.
    pub fn set_started(&self) {
        self.beat();
        self.state.started.store(true, Ordering::Relaxed);
    }

    /// Marks the server as ready: it can serve its role and is in sync.
    pub fn set_ready(&self) {
        *self.state.readiness.write() = Ok(());
    }

    /// Marks the server as not ready. Users see `reason` in `kubectl describe`.
    pub fn set_not_ready(&self, reason: impl Into<String>) {
        *self.state.readiness.write() = Err(reason.into());
    }

    /// Fails the liveness probe with `reason` even though the event loop is running. `None` clears the failure.
    pub fn set_failure(&self, reason: Option<String>) {
        *self.state.failure.write() = reason;
    }

    /// Checks liveness.
    ///
    /// # Errors
    /// The failure reason, or the time since the last heartbeat. The process should be restarted.
    pub fn live(&self) -> Result<(), String> {
        self.state.failure.read().clone().map_or(Ok(()), Err)?;
        let started = self.state.started.load(Ordering::Relaxed);
        let limit = if started { HEARTBEAT_TIMEOUT } else { PROGRESS_TIMEOUT };
        let last = Duration::from_millis(self.state.last_beat_ms.load(Ordering::Relaxed));
        let silent = self.state.created.elapsed().saturating_sub(last);
        if silent < limit {
            Ok(())
        } else if started {
            Err(format!("no beat of the event loop for {} s", silent.as_secs()))
        } else {
            Err(format!("no progress of the recovery for {} s", silent.as_secs()))
        }
    }

    /// Checks readiness.
    ///
    /// # Errors
    /// The reason why the server is not ready. It should not receive client traffic.
    pub fn ready(&self) -> Result<(), String> {
        self.state.readiness.read().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn long_recovery_stays_live_while_it_makes_progress() {
        let health = Health::new();
        tokio::time::advance(Duration::from_secs(119)).await;
        assert_eq!(health.live(), Ok(()));
        health.beat();
        tokio::time::advance(Duration::from_secs(119)).await;
        assert_eq!(health.live(), Ok(()));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(health.live(), Err("no progress of the recovery for 120 s".to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_started_process_has_to_beat_every_ten_seconds() {
        let health = Health::new();
        health.set_started();
        tokio::time::advance(Duration::from_secs(9)).await;
        assert_eq!(health.live(), Ok(()));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(health.live(), Err("no beat of the event loop for 10 s".to_owned()));
        health.beat();
        assert_eq!(health.live(), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_for_settings_does_not_shorten_the_recovery_limit() {
        let health = Health::new();
        health.set_started();
        tokio::time::advance(Duration::from_secs(3600)).await;
        health.set_recovering();
        tokio::time::advance(Duration::from_secs(119)).await;
        assert_eq!(health.live(), Ok(()));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(health.live(), Err("no progress of the recovery for 120 s".to_owned()));
    }

    #[tokio::test(start_paused = true)]
    async fn heartbeat_task_keeps_the_process_live_until_shutdown() {
        let (health, shutdown) = (Health::new(), Shutdown::new());
        health.set_started();
        let task = tokio::spawn(health.clone().run_heartbeat(shutdown.clone()));
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert_eq!(health.live(), Ok(()));
        shutdown.trigger();
        task.await.unwrap();
    }

    #[tokio::test]
    async fn readiness_carries_its_reason() {
        let health = Health::new();
        assert_eq!(health.ready(), Err("starting".to_owned()));
        health.set_ready();
        assert_eq!(health.ready(), Ok(()));
        health.set_not_ready("disk full");
        assert_eq!(health.clone().ready(), Err("disk full".to_owned()));
    }
}
