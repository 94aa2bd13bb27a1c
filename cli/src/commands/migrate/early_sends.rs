//! Detects producers that were not paused while a topic moved back. Java brokers accept sends as soon as their own group
//! is writable, so such a producer can fetch a route with only some of the queues. No I/O.

use std::collections::BTreeMap;

use super::queues;
use super::snapshot::{Side, Snapshot, StageOptions};
use super::step::{Step, abbreviate_list};

/// Watches the polls of one `drain --undo --ordered`.
#[derive(Debug, Default)]
pub struct EarlySends {
    /// By topic, how many messages the old brokers had stored when they were last seen read-only.
    stored_while_closed: BTreeMap<String, i64>,
}

impl EarlySends {
    /// Returns the step, with a failure instead of its success if a message has arrived before the end of the move.
    pub fn on_step(&mut self, snapshot: &Snapshot, options: &StageOptions, step: Step) -> Step {
        for topic in options.ordered.iter().filter(|topic| !snapshot.accepts_writes(Side::Old, topic)) {
            self.stored_while_closed.insert(topic.clone(), count_stored(snapshot, topic));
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
        let mut early = Vec::new();
        for (topic, before) in &self.stored_while_closed {
            let arrived = count_stored(snapshot, topic) - before;
            if arrived > 0 && has_several_groups(snapshot, topic) {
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

fn count_stored(snapshot: &Snapshot, topic: &str) -> i64 {
    let ends =
        snapshot.old.iter().filter_map(|group| group.backlog.as_ref()).flat_map(|backlog| &backlog.ends);
    ends.filter(|((name, _), _)| name == topic).map(|(_, end)| end).sum()
}

/// The queues of one broker group enter the route together.
fn has_several_groups(snapshot: &Snapshot, topic: &str) -> bool {
    queues::declared(&snapshot.old, topic).iter().filter(|count| **count > 0).count() > 1
}
