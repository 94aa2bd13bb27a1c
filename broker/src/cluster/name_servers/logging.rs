//! Decides what to log about the registration at one name server: each state change once, and a warning only if a
//! failure persists. Brief failures are normal while a cluster starts, when names do not resolve yet and ports are
//! closed.

use std::time::Duration;

use tokio::time::Instant;

/// A registration failure that lasts this long is logged as a warning.
pub(super) const WARN_AFTER: Duration = Duration::from_secs(60);

/// A state change to log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum LogEvent {
    /// INFO: first successful registration.
    Registered,
    /// INFO: registration succeeded after a failure.
    RegisteredAgain,
    /// INFO: registration failed.
    Failed,
    /// WARN: registration has been failing for [`WARN_AFTER`].
    StillFailing,
}

/// Tracks the registration state, so that each change is logged once.
#[derive(Debug, Default)]
pub(super) struct StateLogger {
    was_registered: bool,
    /// Start of the current failure, and whether a warning was logged for it.
    failing: Option<(Instant, bool)>,
}

impl StateLogger {
    pub(super) fn on_registered(&mut self) -> Option<LogEvent> {
        let was_failing = self.failing.take().is_some();
        if std::mem::replace(&mut self.was_registered, true) {
            was_failing.then_some(LogEvent::RegisteredAgain)
        } else {
            Some(LogEvent::Registered)
        }
    }

    pub(super) fn on_failed(&mut self, now: Instant) -> Option<LogEvent> {
        match &mut self.failing {
            None => {
                self.failing = Some((now, false));
                Some(LogEvent::Failed)
            }
            Some((since, warned @ false)) if now.saturating_duration_since(*since) >= WARN_AFTER => {
                *warned = true;
                Some(LogEvent::StillFailing)
            }
            Some(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_changes_are_logged_once_and_persistent_failures_warn() {
        let (mut logger, start) = (StateLogger::default(), Instant::now());
        let after = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(logger.on_failed(after(0)), Some(LogEvent::Failed));
        assert_eq!(logger.on_failed(after(1)), None);
        assert_eq!(logger.on_failed(after(59)), None);
        assert_eq!(logger.on_failed(after(60)), Some(LogEvent::StillFailing));
        assert_eq!(logger.on_failed(after(200)), None);
        assert_eq!(logger.on_registered(), Some(LogEvent::Registered));
        assert_eq!(logger.on_registered(), None);
        assert_eq!(logger.on_failed(after(300)), Some(LogEvent::Failed), "the warning timer restarts");
        assert_eq!(logger.on_failed(after(301)), None);
        assert_eq!(logger.on_registered(), Some(LogEvent::RegisteredAgain));
    }
}
