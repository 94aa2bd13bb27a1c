//! The `drain` and `finish` stages: routes producers away from one side and waits until consumers have read it to the
//! end. No I/O.
//!
//! A Java broker with `brokerPermission=4` changes its routes and still stores what it is sent, unless the topic is marked as
//! ordered. So no send fails, and only watching the queues shows that producers have left.

use protocol::bodies::topic_config::perm;

use super::snapshot::{Consumer, Group, Side, Snapshot, StageOptions, is_writable};
use super::step::{Action, Change, Step, abbreviate_list};
use super::{copy, join};

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let done = Step::Done("The old brokers are drained.\nNext: gantry migrate finish".to_owned());
    join::require_writable(snapshot, Side::New)
        .or_else(|| prepare(snapshot, options, Side::Old))
        .or_else(|| Step::apply(close(snapshot)))
        .unwrap_or_else(|| when_drained(snapshot, options, Side::Old, |_| true, done))
}

/// Changes nothing, and fails where `drain` would still act or wait.
pub fn decide_finish(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let why = match decide(snapshot, options) {
        Step::After(quiet, then) if matches!(*then, Step::Done(_)) => {
            return Step::After(quiet, Box::new(Step::Done(last_steps(snapshot))));
        }
        Step::Fail(why) => why,
        Step::Wait(why) => format!("{why}; gantry migrate drain waits for that"),
        _ => "gantry migrate drain has not completed; run it".to_owned(),
    };
    Step::Fail(format!("keep the old brokers running: {why}"))
}

/// Returns the next step needed before `from` may become read-only: every topic must be writable on the other side.
pub fn prepare(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Option<Step> {
    if let Some(step) = copy::copy_missing(snapshot, options, from) {
        return Some(step);
    }
    let stranded = copy::stranded(snapshot, options, from);
    if let Some(first) = stranded.first() {
        let undo = if from == Side::New { " --undo" } else { "" };
        return Some(Step::Fail(format!(
            "only the {} brokers accept messages for {}; gantry migrate check says why. To move an ordered topic, pause its \
             producers and run gantry migrate drain{undo} --ordered {first}",
            from.as_str(),
            abbreviate_list(&stranded),
        )));
    }
    snapshot.missing_route(from.other(), perm::READ | perm::WRITE).map(Step::Wait)
}

/// Returns the actions that make the old brokers read-only. Includes slaves, because one may be promoted.
fn close(snapshot: &Snapshot) -> Vec<Action> {
    let open =
        snapshot.old.iter().flat_map(|group| &group.members).filter(|(_, settings)| is_writable(settings));
    open.map(|(address, _)| Action {
        side: Side::Old,
        address: address.clone(),
        change: Change::MakeReadOnly,
    })
    .collect()
}

/// Continues with `then` once, for a whole route time, the side has had no writable route for the selected topics, no
/// new message and no backlog.
pub fn when_drained(
    snapshot: &Snapshot,
    options: &StageOptions,
    side: Side,
    selects: impl Fn(&str) -> bool,
    then: Step,
) -> Step {
    let groups = snapshot.side(side);
    let held = || groups.iter().find_map(|group| describe_backlog(snapshot, options, group));
    let what = format!("no message arrives at the {} brokers", side.as_str());
    let missing = snapshot.writable_route(side, selects).or_else(held);
    missing.map_or_else(|| Step::after_quiet(groups, options.route_time, &what, then), Step::Wait)
}

/// Describes the unread messages on a broker group, if any.
pub fn describe_backlog(snapshot: &Snapshot, options: &StageOptions, group: &Group) -> Option<String> {
    let name = &group.name;
    let Some(backlog) = &group.backlog else { return Some(format!("{name} has not been counted")) };
    if backlog.messages > 0 {
        return Some(format!("{name} holds {} messages ({})", backlog.messages, backlog.largest.join("; ")));
    }
    // Brokers do not know the offsets of broadcasting consumers.
    let counts = |consumer: &&Consumer| consumer.broadcasts && !options.abandoned.contains(&consumer.group);
    snapshot.consumers.iter().filter(counts).find_map(|consumer| {
        let (Consumer { group, id, .. }, offsets) = (consumer, consumer.offsets(name));
        let mut queues = backlog.ends.iter().filter(|((topic, _), _)| consumer.topics.contains(topic));
        let ((topic, _), _) = queues.find(|(queue, end)| offsets.as_ref().and_then(|at| at.get(*queue)) < Some(*end))?;
        Some(match offsets {
            Some(_) => format!("broadcasting consumer {id} of consumer group {group} has not read topic {topic} to its end on {name}"),
            None => format!("broadcasting consumer {id} of consumer group {group} does not report its progress (--abandon {group} continues without it)"),
        })
    })
}

fn last_steps(snapshot: &Snapshot) -> String {
    let mut lines = vec!["These old brokers hold nothing unread and can be switched off:".to_owned()];
    for group in &snapshot.old {
        let dead = match group.backlog.as_ref().map_or(0, |backlog| backlog.dead_letters) {
            0 => String::new(),
            count => format!("; its {count} dead-letter messages are lost with it (gantry dead-letters)"),
        };
        lines.push(format!("  {}: {}{dead}", group.name, abbreviate_list(group.members.keys())));
    }
    lines.push(
        "A group that is not listed here has not been checked. Then:\n  \
         1. Point clients at the new name servers, one by one or through DNS. Both sets give the same routes meanwhile.\n  \
         2. When no client asks the old name servers, remove spec.nameServers.external and externalAccess.\n  \
         3. Switch the old name servers off."
            .to_owned(),
    );
    lines.join("\n")
}
