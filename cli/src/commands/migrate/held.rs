//! Names the topics that are held back on one side, and the commands that move them. No I/O.

use std::collections::BTreeMap;

use super::ordered::{self, Reason};
use super::snapshot::{Side, Snapshot, StageOptions, topics_of};
use super::{queues, unsupported};
use crate::output;

/// The topics that must move before a side may become read-only.
pub struct Held<'a> {
    from: Side,
    /// Those that count as ordered.
    ordered: BTreeMap<&'a str, Reason>,
    /// Those that cannot be copied or opened, each with the reason.
    others: BTreeMap<&'a str, String>,
}

impl<'a> Held<'a> {
    pub fn find(snapshot: &'a Snapshot, options: &StageOptions, from: Side) -> Held<'a> {
        let mut reasons = ordered::topics(snapshot, options);
        let unsupported = unsupported::topics(snapshot);
        let mut held = Held { from, ordered: BTreeMap::new(), others: BTreeMap::new() };

        // Closing one side would move the keys of these.
        if snapshot.has_producers(from) {
            held.ordered = ordered::on_both_sides(snapshot, options);
        }

        for topic in reasons.keys().filter(|topic| !options.abandoned.contains(**topic)) {
            if is_move_unfinished(snapshot, from, topic) {
                held.ordered.insert(topic, Reason::certain("its move is not complete"));
            }
        }

        for topic in stranded(snapshot, from) {
            let feature = unsupported.get(topic);
            let reason = reasons.remove(topic).filter(|_| feature.is_none());
            // A user who abandons the messages of an undecided topic may still need the topic.
            if options.abandoned.contains(topic) && reason.as_ref().is_none_or(|reason| reason.is_certain) {
                continue;
            }

            if let Some(reason) = reason {
                held.ordered.insert(topic, reason);
            } else {
                let closed = || format!("is missing or read-only on the {} brokers", from.other().as_str());
                let cause = feature.map_or_else(closed, |feature| format!("has {}", feature.what));
                held.others.insert(topic, format!("it {cause}; --abandon {topic} continues without it"));
            }
        }
        held
    }

    /// Keeps only the topics that count as ordered. Before `copy` has run, all others are missing on the new brokers.
    pub fn only_ordered(self) -> Held<'a> {
        Held { others: BTreeMap::new(), ..self }
    }

    pub fn is_empty(&self) -> bool {
        self.ordered.is_empty() && self.others.is_empty()
    }

    /// Returns one line for each topic below its heading, and a final line break. No name is left out, because the user
    /// must decide for each.
    pub fn describe(&self) -> String {
        let side = self.from.as_str();
        let ordered = |is_certain: bool| {
            let selected = self.ordered.iter().filter(move |(_, reason)| reason.is_certain == is_certain);
            Vec::from_iter(selected.map(|(topic, reason)| format!("{topic}: {}", reason.description)))
        };
        let others = Vec::from_iter(self.others.iter().map(|(topic, reason)| format!("{topic}: {reason}")));

        let sections = [
            (
                format!(
                    "These topics are ordered, and stay on the {side} brokers until {} moves them:",
                    self.move_command()
                ),
                ordered(true),
            ),
            (
                format!(
                    "These topics are held back on the {side} brokers, because their order may matter. Name each with --ordered or --unordered, or pass --assume-unordered for the rest:"
                ),
                ordered(false),
            ),
            (format!("These topics cannot leave the {side} brokers:"), others),
        ];
        let filled = sections.iter().filter(|(_, lines)| !lines.is_empty());
        filled.map(|(heading, lines)| format!("{heading}{}\n", output::indented(lines))).collect()
    }

    /// Returns the stage that moves ordered topics if there are any, and otherwise `then`.
    pub fn next_stage(&self, then: &str) -> String {
        let certain = self.ordered.iter().filter(|(_, reason)| reason.is_certain);
        let names = Vec::from_iter(certain.map(|(topic, _)| shlex::try_quote(topic).unwrap_or_default()));

        if !names.is_empty() {
            format!("{} {}", self.move_command(), names.join(","))
        } else if self.ordered.is_empty() {
            then.to_owned()
        } else {
            format!("{} TOPIC, or {then} --unordered TOPIC", self.move_command())
        }
    }

    fn move_command(&self) -> &'static str {
        if self.from == Side::Old { "drain --ordered" } else { "drain --undo --ordered" }
    }
}

/// Returns the topics that would have no writable queue if `from` became read-only.
pub fn stranded(snapshot: &Snapshot, from: Side) -> Vec<&str> {
    let only_there =
        |topic: &&str| snapshot.accepts_writes(from, topic) && !snapshot.accepts_writes(from.other(), topic);
    topics_of(snapshot.side(from)).into_keys().filter(only_there).collect()
}

/// Returns whether a move has closed the topic on one side, and has not opened all its queues on the other.
fn is_move_unfinished(snapshot: &Snapshot, from: Side, topic: &str) -> bool {
    let has_queues = queues::total(&queues::declared(snapshot.side(from), topic)) > 0;
    has_queues && !snapshot.accepts_writes(from, topic) && snapshot.has_closed_queues(from.other(), topic)
}
