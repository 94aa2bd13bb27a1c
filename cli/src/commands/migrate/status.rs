//! The `status` stage: derives the migration's progress from the state of both clusters. No I/O.

use super::held::Held;
use super::snapshot::{Registration, Side, Snapshot, StageOptions, is_writable};
use super::step::Step;
use super::{copy, drain, finish, ordered, preconditions};
use crate::output;
use crate::table::table;

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let held = Held::find(snapshot, options, Side::Old).only_ordered();
    let (stage, next) = stage(snapshot, options, &held);

    let mut lines = Vec::from_iter(preconditions::describe_missing_group(snapshot, options));
    for (topic, _) in ordered::topics(snapshot, options).iter().filter(|(_, reason)| reason.is_certain) {
        let place =
            match (snapshot.accepts_writes(Side::Old, topic), snapshot.accepts_writes(Side::New, topic)) {
                (true, true) => "both clusters",
                (true, false) => "the old brokers",
                (false, true) => "the new brokers",
                (false, false) => "no broker; if its move was interrupted, repeat drain --ordered",
            };
        lines.push(format!("ordered topic {topic} is writable on {place}"));
    }
    lines.extend(snapshot.all().filter_map(|group| drain::describe_backlog(snapshot, options, group)));

    let details: String = lines.iter().map(|line| output::joined([line]) + "\n").collect();
    Step::Done(format!(
        "Stage: {stage}\n{}\n{details}{}Next: gantry migrate {next}",
        groups(snapshot),
        held.describe()
    ))
}

/// Returns the stage that has been reached, and the next command.
fn stage(snapshot: &Snapshot, options: &StageOptions, held: &Held) -> (&'static str, String) {
    let accepts_writes = snapshot.old.iter().flat_map(|group| group.members.values()).all(is_writable);
    match snapshot.registration() {
        (_, Registration::Unregistered) if copy::copy_missing(snapshot, options, Side::Old).is_some() => {
            ("not started", "copy".to_owned())
        }
        (_, Registration::Unregistered) => ("copied", "join".to_owned()),
        (Registration::Unregistered | Registration::ReadOnly, _) => {
            ("joined read-only", "join, or join --undo".to_owned())
        }
        _ if accepts_writes => ("joined", held.next_stage("drain")),
        _ if matches!(finish::decide(snapshot, options), Step::Fail(_)) => {
            ("draining", held.next_stage("drain"))
        }
        _ => ("drained", "finish".to_owned()),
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
                Registration::ReadWrite if group.is_writable() => "read-write",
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
