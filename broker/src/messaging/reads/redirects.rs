//! Tracks the pulls of a connection that a slave redirected to its master. A pull that returns immediately did not
//! reach the master, for example because the client's route has none. The slave then serves it itself, to avoid a busy
//! redirect loop.

use std::collections::HashMap;
use std::time::{Duration, Instant};

/// A pull that returns within this time did not reach the master. Equals the clients' long polling time.
const RETURN_WINDOW: Duration = Duration::from_secs(15);
/// Maximum number of tracked pulls. A client has one per queue and group.
const MAX_TRACKED: usize = 16_384;

/// Queue uid and consumer group.
type Key = (u64, String);

/// Pulls that were sent to the master.
#[derive(Default)]
pub struct Redirects {
    sent: HashMap<Key, (i64, Instant)>,
}

impl Redirects {
    /// Returns whether a pull may be redirected to the master.
    pub fn allow(&self, queue: u64, group: &str, offset: i64, now: Instant) -> bool {
        if self.sent.is_empty() {
            return true;
        }
        let last = self.sent.get(&(queue, group.to_owned()));
        last.is_none_or(|(at, when)| *at != offset || now.saturating_duration_since(*when) >= RETURN_WINDOW)
    }

    /// Returns the number of tracked pulls.
    pub fn tracked(&self) -> usize {
        self.sent.len()
    }

    /// Records that a pull was redirected to the master.
    pub fn on_redirect(&mut self, queue: u64, group: &str, offset: i64, now: Instant) {
        if self.sent.len() >= MAX_TRACKED {
            self.sent.clear();
        }
        self.sent.insert((queue, group.to_owned()), (offset, now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_immediately_repeated_pull_is_not_redirected() {
        let (mut redirects, now) = (Redirects::default(), Instant::now());
        assert!(redirects.allow(1, "G", 5, now));
        redirects.on_redirect(1, "G", 5, now);
        let soon = now + Duration::from_secs(14);
        assert!(!redirects.allow(1, "G", 5, soon));
        assert!(redirects.allow(1, "G", 6, soon), "the offset has advanced");
        assert!(redirects.allow(2, "G", 5, soon) && redirects.allow(1, "H", 5, soon), "others");
        assert!(redirects.allow(1, "G", 5, now + RETURN_WINDOW));
    }

    #[test]
    fn tracked_redirects_are_bounded() {
        let (mut redirects, now) = (Redirects::default(), Instant::now());
        for queue in 0..MAX_TRACKED as u64 * 2 + 1 {
            redirects.on_redirect(queue, "G", 0, now);
        }
        assert_eq!(redirects.sent.len(), 1);
    }
}
