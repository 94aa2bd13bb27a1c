//! The `audit` log target: one line per change, and a bounded number of lines about denied requests.

use std::collections::HashMap;
use std::net::IpAddr;

use access::{AccessDenied, Reason};
use tracing::info;

/// Maximum number of (user, address) pairs tracked per reason between two summaries. Bounded because clients can make
/// up user names.
const MAX_TRACKED_CALLERS: usize = 200;

/// The audit record of a change whose result is not known yet.
#[derive(Debug)]
#[must_use]
pub struct Audit {
    /// `-` if the request does not prove an identity.
    pub(super) user: String,
    pub(super) from: IpAddr,
    pub(super) request: &'static str,
    pub(super) resource: String,
}

impl Audit {
    /// Logs the record with the result of the change.
    pub fn finish(self, result: &str) {
        let Audit { user, from, request, resource } = self;
        // Lower case, because SYSTEM_ERROR would match every search for the log level ERROR.
        let result = result.to_ascii_lowercase();
        info!(target: "audit", user, %from, request, resource, result, "change");
    }
}

/// Counts of denied requests since the last summary.
#[derive(Default)]
pub(super) struct Denials {
    /// Number of further denials after the one that was logged.
    repeated: HashMap<Reason, HashMap<(String, IpAddr), u64>>,
    untracked: u64,
}

impl Denials {
    /// Counts a denial and returns whether it is the first for its user, address and reason.
    pub fn is_first(&mut self, denial: &AccessDenied, from: IpAddr) -> bool {
        let (tracked, key) = (self.repeated.entry(denial.reason).or_default(), (denial.user.clone(), from));
        if let Some(times) = tracked.get_mut(&key) {
            *times += 1;
        } else if tracked.len() < MAX_TRACKED_CALLERS {
            return tracked.insert(key, 0).is_none();
        } else {
            self.untracked += 1;
        }
        false
    }

    /// Logs the number of denials that were not logged individually.
    pub fn summarize(self) {
        for (reason, tracked) in self.repeated {
            for ((user, from), times) in tracked.into_iter().filter(|(_, times)| *times > 0) {
                info!(target: "audit", user, %from, reason = reason.label(), times, "more requests without permission");
            }
        }
        if self.untracked > 0 {
            info!(target: "audit", times = self.untracked, "requests without permission from too many callers to name");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_caller_is_logged_once_and_a_flood_of_callers_is_only_counted() {
        let mut denials = Denials::default();
        let callers = (0..=255).chain(0..=255).map(|host| IpAddr::from([10, 0, 0, host]));
        assert_eq!(
            callers.filter(|from| denials.is_first(&AccessDenied::unsigned(), *from)).count(),
            MAX_TRACKED_CALLERS
        );
        assert_eq!(denials.untracked, 2 * 56);
    }
}
