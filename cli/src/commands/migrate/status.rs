//! The `status` stage: derives the migration's progress from the state of both clusters. No I/O.

use super::snapshot::{Registration, Side, Snapshot, StageOptions, is_writable};
use super::step::Step;
use super::{copy, drain, ordered};
use crate::table::table;

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let (stage, next) = stage(snapshot, options);
    let mut lines = vec![format!("Stage: {stage}"), groups(snapshot)];
    for topic in ordered::topics(snapshot, options).keys() {
        let place =
            match (snapshot.accepts_writes(Side::Old, topic), snapshot.accepts_writes(Side::New, topic)) {
                (true, true) => "both clusters",
                (true, false) => "the old brokers",
                (false, true) => "the new brokers",
                (false, false) => "no broker; if its move was interrupted, repeat drain --ordered",
            };
        lines.push(format!("ordered topic {topic} is writable on {place}"));
    }
    lines.extend(snapshot.old.iter().filter_map(|group| drain::describe_backlog(snapshot, options, group)));
    lines.push(format!("Next: gantry migrate {next}"));
    Step::Done(lines.join("\n"))
}

/// Returns the stage that has been reached, and the next command.
fn stage(snapshot: &Snapshot, options: &StageOptions) -> (&'static str, &'static str) {
    let accepts_writes = snapshot.old.iter().flat_map(|group| group.members.values()).all(is_writable);
    match snapshot.registration() {
        (_, Registration::Unregistered) if copy::copy_missing(snapshot, options, Side::Old).is_some() => {
            ("not started", "copy")
        }
        (_, Registration::Unregistered) => ("copied", "join"),
        (Registration::Unregistered | Registration::ReadOnly, _) => {
            ("joined read-only", "join, or join --undo")
        }
        _ if accepts_writes => ("joined", "drain"),
        _ if matches!(drain::decide_finish(snapshot, options), Step::Fail(_)) => ("draining", "drain"),
        _ => ("drained", "finish"),
    }
}

/// Returns a table of all broker groups, with the addresses that the old name servers give to clients.
pub fn groups(snapshot: &Snapshot) -> String {
    let mut table = table(["CLUSTER", "GROUP", "ADDRESS", "ROUTES", "UNREAD"], 4);
    for side in [Side::Old, Side::New] {
        for group in snapshot.side(side) {
            let (address, registration) = match side {
                Side::Old => (Some(group.master.clone()), Registration::ReadWrite),
                Side::New => (group.external_address(), snapshot.registration().1),
            };
            let routes = match registration {
                Registration::Unregistered => "none",
                Registration::ReadWrite if group.members.get(&group.master).is_some_and(is_writable) => {
                    "read-write"
                }
                _ => "read-only",
            };
            let unread = group.backlog.as_ref().map(|backlog| backlog.messages.to_string());
            table.add_row([
                side.as_str(),
                &group.name,
                address.as_deref().unwrap_or("-"),
                routes,
                unread.as_deref().unwrap_or("-"),
            ]);
        }
    }
    table.to_string()
}
