//! The `drain` stage: routes producers away from one side and waits until consumers have read it to the end. No I/O.
//!
//! A Java broker with `brokerPermission=4` changes its routes and still stores what it is sent, unless the topic is marked as
//! ordered. So no send fails, and only watching the queues shows that producers have left.

use protocol::bodies::topic_config::perm;

use super::held::Held;
use super::snapshot::{Consumer, Group, Side, Snapshot, StageOptions, is_writable};
use super::step::{Action, Change, Condition, Step};
use super::{copy, discovery, preconditions, remember};

pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    refuse(snapshot, options)
        .or_else(|| remember::update(snapshot, options))
        .unwrap_or_else(|| decide_without_record(snapshot, options))
}

/// Like [`decide`], for the stages that store nothing.
pub fn decide_without_record(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let done = Step::Done("The old brokers are drained.\nNext: gantry migrate finish".to_owned());
    refuse(snapshot, options)
        .or_else(|| prepare(snapshot, options, Side::Old))
        .or_else(|| Step::apply(close(snapshot)))
        .unwrap_or_else(|| when_drained(snapshot, options, Side::Old, done))
}

/// Returns the next step needed before `from` may become read-only: every topic must be writable on the other side, and
/// its consumers must read it there.
pub fn prepare(snapshot: &Snapshot, options: &StageOptions, from: Side) -> Option<Step> {
    if let Some(step) = copy::copy_missing(snapshot, options, from) {
        return Some(step);
    }

    let held = Held::find(snapshot, options, from);
    if !held.is_empty() {
        let next = held.next_stage(if from == Side::Old { "drain" } else { "join --undo" });
        let side = from.as_str();
        return Some(Step::Fail(format!(
            "producers still need the {side} brokers\n{}Next: gantry migrate {next}",
            held.describe()
        )));
    }

    let to = from.other();
    let consumer =
        || discovery::any_missing_consumer(snapshot, options, to).filter(|_| snapshot.has_producers(from));
    snapshot.missing_route(to, perm::READ | perm::WRITE, &|_| true).or_else(consumer).map(Step::Wait)
}

/// Continues with `then` once, for a whole route time, the side has had no writable route, no new message and no backlog.
pub fn when_drained(snapshot: &Snapshot, options: &StageOptions, side: Side, then: Step) -> Step {
    let groups = snapshot.side(side);
    let unread = || groups.iter().find_map(|group| describe_backlog(snapshot, options, group));
    let what = format!("no message arrives at the {} brokers", side.as_str());
    let quiet = Condition::quiet(groups, &|_| true, options.route_time, &what);

    let missing = snapshot.writable_route(side, |_| true).or_else(unread);
    missing.map_or_else(|| Step::After(quiet, Box::new(then)), Step::Wait)
}

/// Describes the unread messages on a broker group, if any.
pub fn describe_backlog(snapshot: &Snapshot, options: &StageOptions, group: &Group) -> Option<String> {
    let name = &group.name;
    let Some(backlog) = &group.backlog else { return Some(format!("{name} has not been counted")) };
    if backlog.messages == 0 {
        return describe_broadcast(snapshot, options, group, &|_| true);
    }

    let mut text = format!("{name} holds {} messages ({})", backlog.messages, backlog.largest.join("; "));
    if backlog.pop_timers > 0 {
        text += &format!("; {} of the timers are the broker's own records of POP", backlog.pop_timers);
    }
    Some(text)
}

/// Describes a broadcasting consumer that has not read the selected topics to their end. Brokers do not know its offsets.
pub fn describe_broadcast(
    snapshot: &Snapshot,
    options: &StageOptions,
    group: &Group,
    selects: &dyn Fn(&str) -> bool,
) -> Option<String> {
    let name = &group.name;
    let ends = &group.backlog.as_ref()?.ends;
    let counts = |consumer: &&Consumer| consumer.broadcasts && !options.abandoned.contains(&consumer.group);
    let abandoned_topics = options.abandoned_topics(snapshot);

    snapshot.consumers.iter().chain(&snapshot.departed).filter(counts).find_map(|consumer| {
        let offsets = consumer.offsets(name);
        let is_read = |topic: &String| selects(topic) && consumer.topics.contains(topic) && !abandoned_topics.contains(topic);
        let mut queues = ends.iter().filter(|((topic, _), _)| is_read(topic));
        let ((topic, _), _) = queues.find(|(queue, end)| offsets.as_ref().and_then(|at| at.get(*queue)) < Some(*end))?;

        let Consumer { group, id, .. } = consumer;
        let state = if consumer.connected_to.is_empty() {
            format!("has disconnected before the end of topic {topic} on {name} (--abandon {group} continues without it)")
        } else if offsets.is_some() {
            format!("has not read topic {topic} to its end on {name}")
        } else {
            format!("does not report its progress (--abandon {group} continues without it)")
        };
        Some(format!("broadcasting consumer {id} of consumer group {group} {state}"))
    })
}

fn refuse(snapshot: &Snapshot, options: &StageOptions) -> Option<Step> {
    let incomplete = preconditions::describe_incomplete_view(snapshot, options);
    incomplete.map(Step::Fail).or_else(|| preconditions::require_writable(snapshot, Side::New))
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
