//! Decides what to log about the registration at one name server: each state change once, and a warning only if a
//! failure persists. Brief failures are normal while a cluster starts, when names do not resolve yet and ports are
//! closed.

use std::time::Duration;

use tokio::time::Instant;

/// A registration failure that lasts this long is logged as a warning.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

/// A state change to log.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line {
    /// INFO: first successful registration.
    Registered,
    /// INFO: registration succeeded after a failure.
    RegisteredAgain,
    /// INFO: registration failed.
    NotYet,
    /// WARN: registration has been failing for [`WARN_AFTER`].
    Trouble,
}

/// Tracks the registration state, so that each change is logged once.
#[derive(Debug, Default)]
pub(super) struct Voice {
    knew: bool,
    /// Start of the current failure, and whether a warning was logged for it.
    down: Option<(Instant, bool)>,
}

impl Voice {
    pub(super) fn on_registered(&mut self) -> Option<Line> {
        let was_down = self.down.take().is_some();
        match std::mem::replace(&mut self.knew, true) {
            false => Some(Line::Registered),
            true => was_down.then_some(Line::RegisteredAgain),
        }
    }

    pub(super) fn on_failed(&mut self, now: Instant) -> Option<Line> {
        match &mut self.down {
            None => {
                self.down = Some((now, false));
                Some(Line::NotYet)
            }
            Some((since, told @ false)) if now.saturating_duration_since(*since) >= PATIENCE => {
                *told = true;
                Some(Line::Trouble)
            }
            Some(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_is_told_once_and_trouble_when_it_lasts() {
        let (mut voice, start) = (Voice::default(), Instant::now());
        let after = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(voice.on_failed(after(0)), Some(Line::NotYet));
        assert_eq!(voice.on_failed(after(1)), None);
        assert_eq!(voice.on_failed(after(59)), None);
        assert_eq!(voice.on_failed(after(60)), Some(Line::Trouble));
        assert_eq!(voice.on_failed(after(200)), None);
        assert_eq!(voice.on_registered(), Some(Line::Registered));
        assert_eq!(voice.on_registered(), None);
        assert_eq!(voice.on_failed(after(300)), Some(Line::NotYet), "patience begins anew");
        assert_eq!(voice.on_failed(after(301)), None);
        assert_eq!(voice.on_registered(), Some(Line::RegisteredAgain));
    }
}
