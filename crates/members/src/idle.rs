//! Tracks how long consumer groups have been idle, which brokers do not report. The time counts from the first check
//! that found no consumer, as long as checks continue and the group consumes nothing in between. It resets when the
//! process restarts.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use planner::observed::ReaderId;
use tokio::time::Instant;

use crate::drain::remaining::Idle;

/// The idle time resets if two checks are further apart than this.
const MAX_CHECK_GAP: Duration = Duration::from_secs(300);

/// The result of the previous check, by draining group.
#[derive(Debug, Default)]
pub(crate) struct IdleTimes {
    checks: HashMap<(String, String), Check>,
}

#[derive(Debug)]
struct Check {
    at: Instant,
    idle: BTreeMap<ReaderId, Since>,
}

#[derive(Debug, Clone, Copy)]
struct Since {
    first: Instant,
    consumed: i64,
}

impl IdleTimes {
    /// Records the idle consumer groups of a draining group and returns how long each has been idle. Drops the entries
    /// of groups that are no longer checked, so that the map is bounded by the number of drains.
    pub(crate) fn record(
        &mut self,
        (cluster, group): (&str, &str),
        idle: &BTreeMap<ReaderId, Idle>,
        now: Instant,
    ) -> BTreeMap<ReaderId, Duration> {
        self.checks.retain(|_, check| now.duration_since(check.at) <= MAX_CHECK_GAP);
        let key = (cluster.to_owned(), group.to_owned());
        let before = self.checks.remove(&key);
        let since = |name: &ReaderId, state: &Idle| {
            let earlier = before.as_ref().and_then(|check| check.idle.get(name));
            let unchanged = earlier.filter(|earlier| earlier.consumed == state.consumed);
            Since { first: unchanged.map_or(now, |earlier| earlier.first), consumed: state.consumed }
        };
        let current: BTreeMap<ReaderId, Since> =
            idle.iter().map(|(name, state)| (name.clone(), since(name, state))).collect();
        let times =
            current.iter().map(|(name, since)| (name.clone(), now.duration_since(since.first))).collect();
        self.checks.insert(key, Check { at: now, idle: current });
        times
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_resets_on_consumption_connection_or_a_gap_in_checks() {
        let start = Instant::now();
        let idle = |consumed| BTreeMap::from([(ReaderId::group("g"), Idle { remaining: 1, consumed })]);
        let mut times = IdleTimes::default();
        let mut check = |second: u64, idle: &BTreeMap<ReaderId, Idle>| {
            let now = start + Duration::from_secs(second);
            times.record(("ns/c", "c-broker-0"), idle, now).get(&ReaderId::group("g")).map(Duration::as_secs)
        };
        let cases = [
            ("the first time", 0, idle(3), Some(0)),
            ("again", 200, idle(3), Some(200)),
            ("still", 400, idle(3), Some(400)),
            ("a consumer read and left", 500, idle(4), Some(0)),
            ("again after that", 600, idle(4), Some(100)),
            ("a consumer is connected", 700, BTreeMap::new(), None),
            ("and has left", 800, idle(4), Some(0)),
            ("after a long gap between checks", 1_101, idle(4), Some(0)),
        ];
        for (name, second, idle, expected) in cases {
            assert_eq!(check(second, &idle), expected, "{name}");
        }
    }

    #[test]
    fn drains_are_tracked_separately_and_expire() {
        let start = Instant::now();
        let idle = BTreeMap::from([(ReaderId::group("g"), Idle::default())]);
        let mut times = IdleTimes::default();
        times.record(("ns/a", "x"), &idle, start);
        let later = times.record(("ns/b", "x"), &idle, start + Duration::from_secs(10));
        assert_eq!(later[&ReaderId::group("g")], Duration::ZERO);
        times.record(("ns/b", "x"), &idle, start + MAX_CHECK_GAP + Duration::from_secs(1));
        assert_eq!(times.checks.len(), 1);
    }
}
