//! Detects producers that were not paused during a move back, and may have fetched a route with only some of the queues.
//! That takes an old name server that cannot add them all at once. No I/O.

use std::collections::BTreeMap;

use super::snapshot::{Group, Side, Snapshot, StageOptions};
use super::step::{Step, abbreviate_list};

/// Watches the polls of one `drain --ordered`.
#[derive(Debug, Default)]
pub struct EarlySends {
    /// By topic, how many messages the old brokers had stored before the sends that are at risk.
    stored_before: BTreeMap<String, i64>,
}

impl EarlySends {
    /// Returns the step, with a failure instead of its success if a message has arrived before the end of the move.
    pub fn on_step(&mut self, snapshot: &Snapshot, options: &StageOptions, step: Step) -> Step {
        for topic in options.ordered.iter().filter(|topic| snapshot.has_closed_queues(Side::Old, topic)) {
            let stored = count_stored(&snapshot.old, topic);
            if snapshot.accepts_writes(Side::Old, topic) {
                self.stored_before.entry(topic.clone()).or_insert(stored);
            } else {
                self.stored_before.insert(topic.clone(), stored);
            }
        }

        match step {
            Step::After(condition, then) if matches!(*then, Step::Done(_)) => {
                let failure = self.describe(snapshot, options).map(|why| Box::new(Step::Fail(why)));
                Step::After(condition, failure.unwrap_or(then))
            }
            other => other,
        }
    }

    fn describe(&self, snapshot: &Snapshot, options: &StageOptions) -> Option<String> {
        let mut early = Vec::new();
        for (topic, before) in &self.stored_before {
            let arrived = count_stored(&snapshot.old, topic) - before;
            if arrived > 0 && options.partly_routed.contains(topic) {
                early.push(format!("{arrived} of topic {topic}"));
            }
        }

        (!early.is_empty()).then(|| {
            format!(
                "the move is complete, but messages arrived before every producer had the complete route: {}. Later \
                 messages with their keys can overtake them; check their order in the application, and resume the \
                 producers once they are consumed",
                abbreviate_list(&early)
            )
        })
    }
}

fn count_stored(groups: &[Group], topic: &str) -> i64 {
    let ends = groups.iter().filter_map(|group| group.backlog.as_ref()).flat_map(|backlog| &backlog.ends);
    ends.filter(|((name, _), _)| name == topic).map(|(_, end)| end).sum()
}
