//! The `drain` and `finish` stages: routes producers away from one side and waits until consumers have read it to the
//! end. No I/O.
//!
//! A Java broker with `brokerPermission=4` changes its routes and still stores what it is sent, unless the topic is marked as
//! ordered. So no send fails, and only watching the queues shows that producers have left.

use protocol::bodies::topic_config::perm;

use super::facts::{Choices, Consumer, Facts, Group, Side, takes_messages};
use super::step::{Action, Change, Step, some_of};
use super::{copy, join};

pub fn decide(facts: &Facts, choices: &Choices) -> Step {
    let done = Step::Done("The old brokers are drained.\nNext: gantry migrate finish".to_owned());
    join::refuse_unless_open(facts, Side::New)
        .or_else(|| prepare(facts, choices, Side::Old))
        .or_else(|| Step::apply(close(facts)))
        .unwrap_or_else(|| when_drained(facts, choices, Side::Old, |_| true, done))
}

/// Changes nothing, and fails where `drain` would still act or wait.
pub fn decide_finish(facts: &Facts, choices: &Choices) -> Step {
    let why = match decide(facts, choices) {
        Step::After(quiet, then) if matches!(*then, Step::Done(_)) => {
            return Step::After(quiet, Box::new(Step::Done(last_steps(facts))));
        }
        Step::Refuse(why) => why,
        Step::Wait(why) => format!("{why}; gantry migrate drain waits for that"),
        _ => "gantry migrate drain has not completed; run it".to_owned(),
    };
    Step::Refuse(format!("keep the old brokers running: {why}"))
}

/// Returns the next step needed before `from` may become read-only: every topic must be writable on the other side.
pub fn prepare(facts: &Facts, choices: &Choices, from: Side) -> Option<Step> {
    if let Some(step) = copy::catch_up(facts, choices, from) {
        return Some(step);
    }
    let stranded = copy::stranded(facts, choices, from);
    if let Some(first) = stranded.first() {
        let undo = if from == Side::New { " --undo" } else { "" };
        return Some(Step::Refuse(format!(
            "only the {} brokers take messages for {}; gantry migrate check says why. To move an ordered topic, pause its \
             producers and run gantry migrate drain{undo} --ordered {first}",
            from.word(),
            some_of(&stranded),
        )));
    }
    facts.missing_route(from.other(), perm::READ | perm::WRITE).map(Step::Wait)
}

/// Returns the actions that make the old brokers read-only. Includes slaves, because one may be promoted.
fn close(facts: &Facts) -> Vec<Action> {
    let open =
        facts.old.iter().flat_map(|group| &group.members).filter(|(_, settings)| takes_messages(settings));
    open.map(|(address, _)| Action { side: Side::Old, address: address.clone(), change: Change::Close })
        .collect()
}

/// Continues with `then` once, for a whole route time, the side has had no writable route for the selected topics, no
/// new message and no backlog.
pub fn when_drained(
    facts: &Facts,
    choices: &Choices,
    side: Side,
    selects: impl Fn(&str) -> bool,
    then: Step,
) -> Step {
    let groups = facts.side(side);
    let held = || groups.iter().find_map(|group| held(facts, choices, group));
    let what = format!("no message arrives at the {} brokers", side.word());
    let missing = facts.writable_route(side, selects).or_else(held);
    missing.map_or_else(|| Step::after_quiet(groups, choices.route_time, &what, then), Step::Wait)
}

/// Describes the unread messages on a broker group, if any.
pub fn held(facts: &Facts, choices: &Choices, group: &Group) -> Option<String> {
    let name = &group.name;
    let Some(backlog) = &group.backlog else { return Some(format!("{name} has not been counted")) };
    if backlog.messages > 0 {
        return Some(format!("{name} holds {} messages ({})", backlog.messages, backlog.largest.join("; ")));
    }
    // Brokers do not know the offsets of broadcasting consumers.
    let counts = |consumer: &&Consumer| consumer.broadcasts && !choices.abandoned.contains(&consumer.group);
    facts.consumers.iter().filter(counts).find_map(|consumer| {
        let (Consumer { group, id, .. }, offsets) = (consumer, consumer.offsets(name));
        let mut queues = backlog.ends.iter().filter(|((topic, _), _)| consumer.topics.contains(topic));
        let ((topic, _), _) = queues.find(|(queue, end)| offsets.as_ref().and_then(|at| at.get(*queue)) < Some(*end))?;
        Some(match offsets {
            Some(_) => format!("broadcasting consumer {id} of group {group} has not read topic {topic} to its end on {name}"),
            None => format!("broadcasting consumer {id} of group {group} does not report its progress (--abandon {group} goes on without it)"),
        })
    })
}

fn last_steps(facts: &Facts) -> String {
    let mut lines = vec!["These old brokers hold nothing unread and can be switched off:".to_owned()];
    for group in &facts.old {
        let dead = match group.backlog.as_ref().map_or(0, |backlog| backlog.dead_letters) {
            0 => String::new(),
            count => format!("; its {count} dead letters go with it (gantry dead-letters)"),
        };
        lines.push(format!("  {}: {}{dead}", group.name, some_of(group.members.keys())));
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
