//! Decides when a name server that has just started is ready. It first gives brokers time to register, because a "no
//! such topic" response from an empty table is worse than no response. Clients are not routed to a server that is not
//! ready, but brokers reach it through a name that ignores readiness.
//!
//! A broker may need much longer than the others, because DNS still gives it the address of the previous pod. The
//! server therefore also waits for each broker that another name server lists. A broker that is gone drops out of those
//! lists, and in a cluster that starts as a whole they are empty.

use std::time::{Duration, Instant};

/// Brokers retry an unreachable name server every second, so if no new broker has registered for this long, all
/// reachable ones have.
pub const QUIET_PERIOD: Duration = Duration::from_secs(3);

/// The longest waits, from the start of the server.
#[derive(Debug, Clone, Copy)]
pub struct MaxWait {
    /// For any broker: `warmUpMillis`.
    pub unknown: Duration,
    /// For a broker that another name server lists: `warmUpKnownBrokersMillis`.
    pub known: Duration,
}

/// The state of broker registration during warm-up.
#[derive(Debug, Clone, Default)]
pub struct Progress {
    /// The number of registered brokers.
    pub brokers: usize,
    /// When the newest of them registered.
    pub last_joined_at: Option<Instant>,
    /// The brokers that other name servers list and this one lacks, each as its group and address.
    pub missing: Vec<String>,
    /// Whether no other name server has responded yet, although one may be running.
    pub awaits_peers: bool,
}

/// Whether the warm-up is over.
#[derive(Debug, PartialEq, Eq)]
pub enum WarmUp {
    /// The server is ready.
    Over,
    /// Check again after `wait`.
    Waiting {
        /// The time until the decision changes, unless a broker registers first.
        wait: Duration,
        /// The reason, as shown by `kubectl describe`.
        reason: String,
    },
}

/// Decides whether a server that started listening at `started` should keep waiting for brokers.
#[must_use]
pub fn decide(started: Instant, max_wait: MaxWait, progress: &Progress, now: Instant) -> WarmUp {
    let waited = now.saturating_duration_since(started);
    let left = max_wait.known.saturating_sub(waited);
    if let Some(first) = progress.missing.first().filter(|_| !left.is_zero()) {
        let reason = format!(
            "warming up: brokers that other name servers list have not registered: {}, such as {first}; waiting for {} s at most (warmUpKnownBrokersMillis)",
            progress.missing.len(),
            left.as_secs_f64().ceil()
        );
        return WarmUp::Waiting { wait: left, reason };
    }

    let left = max_wait.unknown.saturating_sub(waited);
    if left.is_zero() {
        return WarmUp::Over;
    }

    let last_joined_at = progress.last_joined_at.filter(|_| !progress.awaits_peers);
    let quiet = last_joined_at.map(|last| now.saturating_duration_since(last));
    let wait = match quiet.map(|quiet| QUIET_PERIOD.saturating_sub(quiet)) {
        Some(Duration::ZERO) => return WarmUp::Over,
        Some(unsettled) => left.min(unsettled),
        None => left,
    };

    let reason = format!(
        "warming up: brokers registered so far: {}, waiting for more for {} s at most (warmUpMillis)",
        progress.brokers,
        left.as_secs_f64().ceil()
    );
    WarmUp::Waiting { wait, reason }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_for_brokers_at_most_for_the_configured_time() {
        let started = Instant::now();
        let at = |ms: u64| started + Duration::from_millis(ms);
        let seconds =
            |unknown| MaxWait { unknown: Duration::from_secs(unknown), known: Duration::from_secs(60) };
        for (max_wait, brokers, last_joined_at, now, wait) in [
            (0, 0, None, 0, None),
            (10, 0, None, 0, Some(10_000)),
            (10, 0, None, 9_990, Some(10)),
            (10, 0, None, 10_000, None),
            (10, 2, Some(1_000), 1_500, Some(2_500)),
            (10, 2, Some(1_000), 4_000, None),
            (10, 2, Some(8_000), 8_000, Some(2_000)),
        ] {
            let progress =
                Progress { brokers, last_joined_at: last_joined_at.map(at), ..Progress::default() };
            let decided = match decide(started, seconds(max_wait), &progress, at(now)) {
                WarmUp::Over => None,
                WarmUp::Waiting { wait, .. } => Some(u64::try_from(wait.as_millis()).unwrap()),
            };
            assert_eq!(
                decided, wait,
                "{max_wait} s, {brokers} brokers, the last at {last_joined_at:?}, now {now}"
            );
        }
        let WarmUp::Waiting { reason, .. } = decide(
            started,
            seconds(10),
            &Progress { brokers: 1, last_joined_at: Some(at(500)), ..Progress::default() },
            at(1_500),
        ) else {
            panic!("it waits")
        };
        let expected =
            "warming up: brokers registered so far: 1, waiting for more for 9 s at most (warmUpMillis)";
        assert_eq!(reason, expected);
    }

    #[test]
    fn waits_longer_for_brokers_that_other_name_servers_list() {
        let started = Instant::now();
        let max_wait = MaxWait { unknown: Duration::from_secs(10), known: Duration::from_secs(60) };
        for (is_missing, awaits_peers, now_s, is_over) in [
            (false, false, 4, true),
            (true, false, 4, false),
            (true, false, 59, false),
            (true, false, 60, true),
            (false, true, 9, false),
            (false, true, 10, true),
        ] {
            let missing = Vec::from_iter(is_missing.then(|| "b at b0:1".to_owned()));
            let progress = Progress { brokers: 1, last_joined_at: Some(started), missing, awaits_peers };
            let decided = decide(started, max_wait, &progress, started + Duration::from_secs(now_s));
            assert_eq!(decided == WarmUp::Over, is_over, "{progress:?} after {now_s} s");
        }
    }
}
