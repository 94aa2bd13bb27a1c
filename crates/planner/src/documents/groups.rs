//! Compares a `RocketMQConsumerGroup` resource (the document) with the consumer group on every master.

use manifest::documents::{ConsumeMode, GroupSpec, RetryPolicy};

use super::{Change, Comparison, Group, difference, missing};
use crate::observed::GroupState;

pub(super) fn compare(comparison: &mut Comparison<'_>, spec: &GroupSpec) {
    if comparison.document.deleting {
        return comparison.delete();
    }

    let desired = Group {
        orderly: spec.consume_mode == ConsumeMode::Orderly,
        broadcast: spec.broadcast,
        enabled: spec.enabled,
        max_retries: spec.retry.max_times,
        exponential: spec.retry.policy == RetryPolicy::Exponential,
    };

    for (master, tables) in
        comparison.input.reachable_masters().filter(|(master, _)| master.state != GroupState::Joining)
    {
        let observed = tables.groups.get(&comparison.entity.name);
        comparison.plan_update(
            master,
            observed.map_or_else(missing, |observed| differences(observed, &desired)),
            Change::Group(desired.clone()),
        );
    }
}

fn differences(observed: &Group, desired: &Group) -> Vec<String> {
    let all = [
        difference("orderly", observed.orderly, desired.orderly),
        difference("broadcast", observed.broadcast, desired.broadcast),
        difference("enabled", observed.enabled, desired.enabled),
        difference("retry.maxTimes", observed.max_retries, desired.max_retries),
        difference("exponential retry", observed.exponential, desired.exponential),
    ];
    all.into_iter().flatten().collect()
}
