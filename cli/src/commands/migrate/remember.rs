//! Decides what a stage adds to the record, and finds the broker groups that only the record still knows. No I/O.

use super::ordered;
use super::record::{Order, Record};
use super::snapshot::{Group, Side, Snapshot, StageOptions};
use super::step::Step;

/// Returns the step that stores what the record lacks.
pub fn update(snapshot: &Snapshot, options: &StageOptions) -> Option<Step> {
    let mut changes = Record::default();

    let without_assumption = StageOptions { assumes_unordered: false, ..options.clone() };
    for (topic, reason) in ordered::topics(snapshot, &without_assumption) {
        if reason.is_certain {
            changes.set_order(topic, Order::Ordered);
        } else if options.assumes_unordered {
            changes.set_order(topic, Order::AssumedUnordered);
        }
    }
    for topic in &options.unordered {
        if snapshot.has_topic(topic) && changes.order(topic).is_none() {
            changes.set_order(topic, Order::Unordered);
        }
    }

    // A move must not spend its pause on consumers that come and go.
    if options.moves_from.is_none() {
        for consumer in snapshot.consumers.iter().filter(|consumer| consumer.is_orderly() == Some(false)) {
            changes.set_concurrent(&consumer.group);
        }
    }

    for name in missing_groups(snapshot).into_iter().filter(|name| options.abandoned.contains(*name)) {
        changes.set_abandoned(name);
    }
    for side in [Side::Old, Side::New].into_iter().filter(|_| !snapshot.is_exported()) {
        for group in snapshot.side(side) {
            changes.set_cluster(&group.name, &cluster_of(side, group));
        }
    }

    changes.0.retain(|key, value| snapshot.record.0.get(key) != Some(value));
    (!changes.0.is_empty()).then_some(Step::Remember(changes))
}

/// Returns the broker groups that an earlier stage has seen, and that are not registered now. Name servers drop a group
/// that is down, with no trace of its messages.
pub fn missing_groups(snapshot: &Snapshot) -> Vec<&str> {
    let is_involved = |cluster: &str| {
        let is_of = |side| snapshot.side(side).iter().any(|group| cluster_of(side, group) == cluster);
        is_of(Side::Old) || is_of(Side::New)
    };

    let entries = snapshot.record.broker_groups().filter(|(_, cluster)| is_involved(cluster));
    let names = entries.map(|(name, _)| name);
    names.filter(|name| !snapshot.all().any(|group| group.name == *name)).collect()
}

fn cluster_of(side: Side, group: &Group) -> String {
    match side {
        Side::Old => format!("old/{}", group.setting("brokerClusterName")),
        Side::New => "new".to_owned(),
    }
}
