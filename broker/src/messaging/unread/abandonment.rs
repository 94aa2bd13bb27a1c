//! Decides when a consumer group has abandoned a topic, so that its unread messages may expire. Does no I/O.
//!
//! The only evidence is a group that runs without the topic. That also happens during a deployment, so it must last for a
//! whole retention time. Time in which the group is offline does not count, and a new master begins again.

use std::collections::HashMap;

/// At most this much of the time between two passes counts. The group may have been away, or the clock may have jumped.
const MAX_STEP_MS: i64 = 10 * 60_000;

/// What a pass sees of a group on a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Offline,
    /// A consumer may be reading the topic.
    Reading,
    /// The group has consumers, and none of them advances its offsets in the topic.
    Ignoring,
}

/// For how long groups have run without their topics.
#[derive(Default)]
pub struct Abandonment {
    /// By group and topic, as of the last pass.
    before: HashMap<(String, String), Ignored>,
    /// The same for the running pass. What it does not observe is forgotten.
    current: HashMap<(String, String), Ignored>,
    last_pass_ms: Option<i64>,
    step_ms: i64,
    required_ms: i64,
}

#[derive(Clone, Copy)]
struct Ignored {
    duration_ms: i64,
    progress: i64,
    presence: Presence,
}

impl Abandonment {
    /// Begins a pass in which a topic is abandoned after it was ignored for `required_ms`.
    pub fn begin_pass(&mut self, now_ms: i64, required_ms: i64) {
        self.before = std::mem::take(&mut self.current);
        let last_ms = self.last_pass_ms.replace(now_ms).unwrap_or(now_ms);
        self.step_ms = (now_ms - last_ms).clamp(0, MAX_STEP_MS);
        self.required_ms = required_ms;
    }

    /// Returns whether a group has abandoned a topic. `progress` is any number that changes with its offsets there.
    pub fn observe(&mut self, group: &str, topic: &str, presence: Presence, progress: i64) -> bool {
        if presence == Presence::Reading || (presence == Presence::Offline && self.before.is_empty()) {
            return false;
        }

        let key = (group.to_owned(), topic.to_owned());
        let before = self.before.get(&key).filter(|before| before.progress == progress);
        let duration_ms = match before {
            Some(before) if [before.presence, presence] == [Presence::Ignoring; 2] => {
                before.duration_ms + self.step_ms
            }
            Some(before) => before.duration_ms,
            None if presence == Presence::Offline => return false,
            None => 0,
        };

        self.current.insert(key, Ignored { duration_ms, progress, presence });
        presence == Presence::Ignoring && duration_ms >= self.required_ms
    }
}

#[cfg(test)]
mod tests {
    use super::Presence::{Ignoring, Offline, Reading};
    use super::*;

    #[test]
    fn only_a_group_that_runs_without_a_topic_for_the_retention_time_has_abandoned_it() {
        type Pass = (Presence, i64);
        const DAY_MS: i64 = 86_400_000;
        let ignoring = (Ignoring, 0);
        let cases: [(&str, &[Pass], bool); 8] = [
            ("it runs without the topic", &[ignoring; 4], true),
            ("a jump of the clock counts little", &[ignoring; 3], false),
            ("it is offline", &[(Offline, 0); 9], false),
            (
                "it is offline after a deployment",
                &[ignoring, ignoring, (Offline, 0), (Offline, 0), ignoring],
                false,
            ),
            ("it restarts", &[ignoring, ignoring, (Offline, 0), ignoring, ignoring, ignoring], true),
            ("it has stopped since", &[ignoring, ignoring, ignoring, ignoring, (Offline, 0)], false),
            ("a deployment was rolled back", &[ignoring, ignoring, (Reading, 0), ignoring, ignoring], false),
            ("a consumer ran between two passes", &[ignoring, ignoring, ignoring, (Ignoring, 1)], false),
        ];
        for (name, passes, expected) in cases {
            let mut abandonment = Abandonment::default();
            let mut is_abandoned = false;
            for (day, (presence, progress)) in (0..).zip(passes) {
                abandonment.begin_pass(day * DAY_MS, 3 * MAX_STEP_MS);
                is_abandoned = abandonment.observe("G", "T", *presence, *progress);
            }
            assert_eq!(is_abandoned, expected, "{name}");
        }
    }
}
