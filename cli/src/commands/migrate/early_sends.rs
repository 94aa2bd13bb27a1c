//! Detects producers that were not paused during a move, and may have fetched a route with only some of the queues. Java
//! brokers accept sends as soon as their own group is writable. The new brokers reject them, but not for as long as an
//! interrupted move can leave them partly writable. No I/O.

use std::collections::BTreeMap;

use super::queues;
use super::snapshot::{Group, Side, Snapshot, StageOptions};
use super::step::{Step, abbreviate_list};

/// Watches the polls of one `drain --ordered`.
#[derive(Debug)]
pub struct EarlySends {
    target: Side,
    /// By topic, how many messages the target had stored before the sends that are at risk.
    stored_before: BTreeMap<String, i64>,
}

impl EarlySends {
    pub fn new(target: Side) -> EarlySends {
        EarlySends { target, stored_before: BTreeMap::new() }
    }

    /// Returns the step, with a failure instead of its success if a message has arrived before the end of the move.
    pub fn on_step(&mut self, snapshot: &Snapshot, options: &StageOptions, step: Step) -> Step {
        for topic in options.ordered.iter().filter(|topic| snapshot.has_closed_queues(self.target, topic)) {
            let stored = count_stored(snapshot.side(self.target), topic);
            if snapshot.accepts_writes(self.target, topic) {
                self.stored_before.entry(topic.clone()).or_insert(stored);
            } else if self.target == Side::Old {
                self.stored_before.insert(topic.clone(), stored);
            }
        }

        match step {
            Step::After(condition, then) if matches!(*then, Step::Done(_)) => {
                let failure = self.describe(snapshot).map(|why| Box::new(Step::Fail(why)));
                Step::After(condition, failure.unwrap_or(then))
            }
            other => other,
        }
    }

    fn describe(&self, snapshot: &Snapshot) -> Option<String> {
        let groups = snapshot.side(self.target);
        let mut early = Vec::new();
        for (topic, before) in &self.stored_before {
            let arrived = count_stored(groups, topic) - before;
            // The queues of one broker group enter the route together.
            if arrived > 0 && queues::used_groups(&queues::declared(groups, topic)) > 1 {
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
