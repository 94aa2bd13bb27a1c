//! The shutdown signal of a process.

use tokio::sync::watch;

use crate::tasks;

/// The exit status after a second stop signal. Shells use it for "interrupted".
const INTERRUPTED: i32 = 130;

/// A shutdown signal that many tasks can wait for. Clones share it, and it cannot be reset.
#[derive(Clone, Debug, Default)]
pub struct Shutdown {
    stop: watch::Sender<bool>,
}

impl Shutdown {
    /// Creates a signal that is triggered only by [`Shutdown::trigger`].
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a signal that is triggered by SIGTERM or SIGINT. A second signal exits the process immediately with
    /// status 130, in case the clean shutdown takes too long. Call it once, inside a runtime.
    ///
    /// # Errors
    /// The signal handlers could not be installed. The process should exit.
    pub fn on_signals() -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let shutdown = Self::new();
        let handle = shutdown.clone();
        tokio::spawn(tasks::endless("signals", async move {
            let mut next = async || {
                tokio::select! {
                    _ = terminate.recv() => "SIGTERM",
                    _ = interrupt.recv() => "SIGINT",
                }
            };
            // Await outside the log macros, which do not evaluate their arguments when the level is disabled.
            let first = next().await;
            tracing::info!("stopping on {first}");
            handle.trigger();
            let second = next().await;
            tracing::warn!("second {second}: exiting without a clean shutdown");
            std::process::exit(INTERRUPTED);
        }));
        Ok(shutdown)
    }

    /// Triggers the signal. Idempotent.
    pub fn trigger(&self) {
        self.stop.send_replace(true);
    }

    /// Returns whether the signal has been triggered.
    pub fn is_triggered(&self) -> bool {
        *self.stop.borrow()
    }

    /// Waits until the signal is triggered, or returns immediately if it already was. Cancel safe.
    pub async fn wait(&self) {
        let mut receiver = self.stop.subscribe();
        // The sender lives as long as `self`, so the wait ends only with the signal.
        let _ = receiver.wait_for(|stop| *stop).await;
    }

    /// Returns the condition that the signal has been triggered, for [`tasks::until`].
    pub fn triggered(&self) -> impl FnOnce() -> bool + use<> {
        tasks::signalled(&self.receiver())
    }

    /// Returns the signal as a plain watch channel, for crates that do not depend on this one.
    pub fn receiver(&self) -> watch::Receiver<bool> {
        self.stop.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn early_and_late_waiters_all_see_the_signal() {
        let shutdown = Shutdown::new();
        let early = tokio::spawn({
            let shutdown = shutdown.clone();
            async move { shutdown.wait().await }
        });
        assert!(!shutdown.is_triggered());
        shutdown.clone().trigger();
        shutdown.trigger();
        early.await.unwrap();
        shutdown.wait().await;
        assert!(shutdown.is_triggered());
        assert!(*shutdown.receiver().borrow());
    }

    #[tokio::test]
    async fn signal_triggers_shutdown_even_with_logging_disabled() {
        let shutdown = Shutdown::on_signals().unwrap();
        // Long enough for the task to reach its wait: it has nothing else to do.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        assert!(!shutdown.is_triggered());
        let kill = std::process::Command::new("sh").args(["-c", "kill $PPID"]).status();
        assert!(kill.unwrap().success());
        shutdown.wait().await;
    }
}
