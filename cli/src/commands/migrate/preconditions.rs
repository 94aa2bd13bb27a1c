//! The conditions that several stages check before they change anything. No I/O.

use super::remember::missing_groups;
use super::snapshot::{EXTERNAL, Registration, Side, Snapshot, StageOptions, is_writable};
use super::step::Step;

/// The broker setting that lists the name servers, and the name under which `--accept` ignores an omitted one.
pub const NAME_SERVERS: &str = "namesrvAddr";

/// Describes a broker group or an old name server that the command does not see. Its checks would pass without them.
pub fn describe_incomplete_view(snapshot: &Snapshot, options: &StageOptions) -> Option<String> {
    let is_given = |address: &str| snapshot.name_servers.iter().any(|server| server.address == address);
    let mut joined = snapshot.new.iter().flat_map(|group| group.setting(EXTERNAL).split(';')).map(str::trim);
    let omitted = joined.find(|address| !address.is_empty() && !is_given(address));

    let omitted = omitted.filter(|_| !options.accepted.contains(NAME_SERVERS)).map(|address| {
        format!(
            "the new brokers also register with {address}; give it in --from (or --accept {NAME_SERVERS})"
        )
    });
    omitted.or_else(|| describe_missing_group(snapshot, options))
}

/// Describes a missing broker group that is not abandoned.
pub fn describe_missing_group(snapshot: &Snapshot, options: &StageOptions) -> Option<String> {
    let name = missing_groups(snapshot).into_iter().find(|name| !options.abandoned.contains(*name))?;
    Some(format!(
        "broker group {name} is not registered, and may hold unread messages; start it, or pass --abandon {name} if it is gone for good"
    ))
}

/// Returns a step that fails the stage if the side is not writable.
pub fn require_writable(snapshot: &Snapshot, side: Side) -> Option<Step> {
    let (accepts_writes, remedy) = match side {
        Side::Old => (
            snapshot.old.iter().flat_map(|group| group.members.values()).all(is_writable),
            "first run gantry migrate drain --undo, without --ordered",
        ),
        Side::New => (snapshot.registration().0 == Registration::ReadWrite, "run gantry migrate join first"),
    };
    (!accepts_writes).then(|| Step::Fail(format!("the {} brokers are read-only; {remedy}", side.as_str())))
}
