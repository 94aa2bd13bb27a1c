//! The `finish` stage: confirms the drain, and lists every message that remains anywhere. Changes nothing. No I/O.

use std::collections::BTreeSet;

use members::backlog::Unread;

use super::snapshot::{Group, Side, Snapshot, StageOptions};
use super::step::{Step, abbreviate_list};
use super::{discovery, drain, held, remember};
use crate::output;

const LAST_STEPS: &str = "Then:
  1. Point clients at the new name servers, one by one or through DNS. Both sets give the same routes meanwhile.
  2. When no client asks the old name servers, remove spec.nameServers.external and externalAccess.
  3. Switch the old name servers off.";

/// Fails where `drain` would still act or wait.
pub fn decide(snapshot: &Snapshot, options: &StageOptions) -> Step {
    let why = match drain::decide_without_record(snapshot, options) {
        Step::After(quiet, then) if matches!(*then, Step::Done(_)) => {
            return Step::After(quiet, Box::new(Step::Done(report(snapshot, options))));
        }
        Step::Fail(why) => why,
        Step::Wait(why) => output::joined([format!("{why}; gantry migrate drain waits for that")]),
        _ => "gantry migrate drain has not completed; run it".to_owned(),
    };
    Step::Fail(format!("keep the old brokers running: {why}"))
}

/// Returns a line for everything that is only on a drained side, such as messages that no consumer has received.
pub fn left_behind(snapshot: &Snapshot, options: &StageOptions, side: Side) -> Vec<String> {
    let mut lines = Vec::new();
    for group in snapshot.side(side) {
        let Some(backlog) = &group.backlog else { continue };
        let name = &group.name;
        for Unread { topic, group, messages, .. } in &backlog.left_behind {
            let reader = group.as_ref().map(|group| format!(", unread by consumer group {group}"));
            lines.push(format!("{name}: {messages} messages of topic {topic}{}", reader.unwrap_or_default()));
        }

        if backlog.dead_letters > 0 {
            lines
                .push(format!("{name}: {} dead-letter messages (gantry dead-letters)", backlog.dead_letters));
        }
        if backlog.discarded_transactions > 0 {
            let count = backlog.discarded_transactions;
            lines.push(format!("{name}: {count} discarded transactions (gantry transaction)"));
        }
    }

    for topic in held::stranded(snapshot, side) {
        lines.push(format!("topic {topic} itself: no other broker accepts its messages"));
    }

    let broadcasting = snapshot.consumers.iter().filter(|one| one.broadcasts).map(|one| &one.group);
    for group in
        BTreeSet::from_iter(broadcasting).into_iter().filter(|group| options.abandoned.contains(*group))
    {
        lines.push(format!("whatever the broadcasting consumer group {group} has not read"));
    }
    lines
}

/// Describes the consumer groups of which brokers know neither the topics nor the progress.
pub fn describe_untracked_groups(snapshot: &Snapshot) -> Option<String> {
    let readers = BTreeSet::from_iter(snapshot.readers().into_values().flatten());
    let connected = BTreeSet::from_iter(snapshot.consumers.iter().map(|one| one.group.as_str()));
    let names = snapshot.old.iter().flat_map(|at| at.groups.keys()).map(String::as_str);
    let untracked =
        BTreeSet::from_iter(names.filter(|name| !readers.contains(name) && !connected.contains(name)));

    (!untracked.is_empty()).then(|| {
        format!(
            "these consumer groups are not connected and have no offsets; if one broadcasts or stores its offsets itself, \
             start it, because its unread messages cannot be counted: {}",
            abbreviate_list(untracked)
        )
    })
}

fn report(snapshot: &Snapshot, options: &StageOptions) -> String {
    let describe = |group: &Group| format!("{}: {}", group.name, abbreviate_list(group.members.keys()));
    let brokers = output::indented(&Vec::from_iter(snapshot.old.iter().map(describe)));
    let lost = left_behind(snapshot, options, Side::Old);
    let mut lines = vec![if lost.is_empty() {
        format!("These old brokers hold nothing unread and can be switched off:{brokers}")
    } else {
        format!(
            "These old brokers can be switched off:{brokers}\nThis is lost with them:{}",
            output::indented(&lost)
        )
    }];
    lines.push("A group that is not listed here has not been checked.".to_owned());

    let lags = Vec::from_iter(
        snapshot.new.iter().filter_map(|group| drain::describe_backlog(snapshot, options, group)),
    );
    if !lags.is_empty() {
        lines.push(format!(
            "Unread on the new brokers; make sure that it does not keep growing:{}",
            output::indented(&lags)
        ));
    }

    let abandoned =
        remember::missing_groups(snapshot).into_iter().map(|name| format!("{name} is not registered"));
    let warnings = abandoned
        .chain(discovery::any_missing_consumer(snapshot, options, Side::New))
        .chain(describe_untracked_groups(snapshot));
    lines.extend(warnings.map(|warning| output::joined([format!("warning: {warning}")])));

    lines.push(LAST_STEPS.to_owned());
    lines.join("\n")
}
