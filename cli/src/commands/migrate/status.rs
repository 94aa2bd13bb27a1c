//! The `status` stage: derives the migration's progress from the state of both clusters. No I/O.

use super::facts::{Choices, Facts, Membership, Side, takes_messages};
use super::step::Step;
use super::{copy, drain, ordered};
use crate::table::table;

pub fn decide(facts: &Facts, choices: &Choices) -> Step {
    let (stage, next) = stage(facts, choices);
    let mut lines = vec![format!("Stage: {stage}"), groups(facts)];
    for topic in ordered::topics(facts, choices).keys() {
        let place = match (facts.is_open(Side::Old, topic), facts.is_open(Side::New, topic)) {
            (true, true) => "both clusters",
            (true, false) => "the old brokers",
            (false, true) => "the new brokers",
            (false, false) => "no broker; if its move was interrupted, repeat drain --ordered",
        };
        lines.push(format!("ordered topic {topic} is writable on {place}"));
    }
    lines.extend(facts.old.iter().filter_map(|group| drain::held(facts, choices, group)));
    lines.push(format!("Next: gantry migrate {next}"));
    Step::Done(lines.join("\n"))
}

/// Returns the stage that has been reached, and the next command.
fn stage(facts: &Facts, choices: &Choices) -> (&'static str, &'static str) {
    let is_open = facts.old.iter().flat_map(|group| group.members.values()).all(takes_messages);
    match facts.membership() {
        (_, Membership::Outside) if copy::catch_up(facts, choices, Side::Old).is_some() => {
            ("not started", "copy")
        }
        (_, Membership::Outside) => ("copied", "join"),
        (Membership::Outside | Membership::ReadOnly, _) => ("joined read-only", "join, or join --undo"),
        _ if is_open => ("joined", "drain"),
        _ if matches!(drain::decide_finish(facts, choices), Step::Refuse(_)) => ("draining", "drain"),
        _ => ("drained", "finish"),
    }
}

/// Returns a table of all broker groups, with the addresses that the old name servers give to clients.
pub fn groups(facts: &Facts) -> String {
    let mut table = table(["CLUSTER", "GROUP", "ADDRESS", "ROUTES", "UNREAD"], 4);
    for side in [Side::Old, Side::New] {
        for group in facts.side(side) {
            let (address, membership) = match side {
                Side::Old => (Some(group.master.clone()), Membership::ReadWrite),
                Side::New => (group.external_address(), facts.membership().1),
            };
            let routes = match membership {
                Membership::Outside => "none",
                Membership::ReadWrite if group.members.get(&group.master).is_some_and(takes_messages) => {
                    "read-write"
                }
                _ => "read-only",
            };
            let unread = group.backlog.as_ref().map(|backlog| backlog.messages.to_string());
            table.add_row([
                side.word(),
                &group.name,
                address.as_deref().unwrap_or("-"),
                routes,
                unread.as_deref().unwrap_or("-"),
            ]);
        }
    }
    table.trim_fmt()
}
