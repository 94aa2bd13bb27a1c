//! The `audit` log target: one line per change, and a bounded number of lines about denied requests.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use access::{AccessDenied, QuotaExceeded, Reason, audit};
use protocol::codes::ResponseCode;
use tracing::info;

use crate::config;

/// Maximum number of (user, address) pairs tracked per reason between two summaries. Bounded because clients can make
/// up user names.
const MAX_TRACKED_CALLERS: usize = 200;

/// The audit record of a change whose result is not known yet.
#[derive(Debug)]
#[must_use]
pub struct Audit {
    /// `-` if the request does not prove an identity.
    pub(crate) user: String,
    pub(crate) from: IpAddr,
    pub(crate) request: &'static str,
    pub(crate) resource: String,
    pub(crate) values: Values,
}

/// The formatted new values of a change.
#[derive(Debug)]
pub(crate) enum Values {
    Omitted,
    Always(String),
    /// For free-form text. If it is rejected, it may be anything, such as the wrong file.
    IfAccepted(String),
}

impl Values {
    pub(crate) fn of_settings(text: &[u8]) -> Values {
        let pairs = config::parse(text);
        pairs.map_or(Values::Omitted, |pairs| Values::IfAccepted(audit::settings(pairs)))
    }
}

impl Audit {
    /// Logs the record with the result of the change.
    pub fn finish(self, result: &str) {
        let Audit { user, from, request, resource, values } = self;
        let values: &str = match &values {
            Values::Always(text) => text,
            Values::IfAccepted(text) if result == ResponseCode::SUCCESS.name() => text,
            Values::IfAccepted(_) | Values::Omitted => "{}",
        };
        // Lower case, because SYSTEM_ERROR would match every search for the log level ERROR.
        let result = result.to_ascii_lowercase();
        info!(target: "audit", user, %from, request, resource, result, %values, "change");
    }
}

/// Counts of denied requests since the last summary.
#[derive(Default)]
pub(super) struct Denials {
    /// Number of further denials after the one that was logged.
    repeated: HashMap<Reason, HashMap<(String, IpAddr), u64>>,
    untracked: u64,
    /// The users, quotas and addresses whose rejection was logged. Metrics count these.
    over_quota: HashSet<(Arc<str>, &'static str, IpAddr)>,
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

    /// Returns whether a rejection is the first for its user, quota and address.
    pub fn is_first_over_quota(&mut self, exceeded: &QuotaExceeded, from: IpAddr) -> bool {
        self.over_quota.len() < MAX_TRACKED_CALLERS
            && self.over_quota.insert((exceeded.user.clone(), exceeded.quota, from))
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
