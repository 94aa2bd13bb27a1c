//! Compares a `RocketMQConsumerGroup` resource (the document) with the consumer group on every master.

use manifest::documents::{ConsumeMode, GroupSpec, RetryPolicy};

use super::{Change, Group, Look, difference, missing};
use crate::facts::GroupState;

pub(super) fn compare(look: &mut Look<'_>, spec: &GroupSpec) {
    if look.document.deleting {
        return look.delete();
    }
    let wanted = Group {
        orderly: spec.consume_mode == ConsumeMode::Orderly,
        broadcast: spec.broadcast,
        enabled: spec.enabled,
        max_retries: spec.retry.max_times,
        exponential: spec.retry.policy == RetryPolicy::Exponential,
    };
    for (master, tables) in look.facts.reached().filter(|(master, _)| master.state != GroupState::Joining) {
        let found = tables.groups.get(&look.entity.name);
        look.correct(
            master,
            found.map_or_else(missing, |found| differences(found, &wanted)),
            Change::Group(wanted.clone()),
        );
    }
}

fn differences(found: &Group, wanted: &Group) -> Vec<String> {
    let all = [
        difference("orderly", found.orderly, wanted.orderly),
        difference("broadcast", found.broadcast, wanted.broadcast),
        difference("enabled", found.enabled, wanted.enabled),
        difference("retry.maxTimes", found.max_retries, wanted.max_retries),
        difference("exponential retry", found.exponential, wanted.exponential),
    ];
    all.into_iter().flatten().collect()
}
