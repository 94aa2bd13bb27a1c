//! Validation rules for mode `Controller`: the fields that require it, and the timing that prevents two masters from
//! acknowledging messages.

use std::time::Duration;

use serde_json::Value;

use crate::cluster::{Brokers, ClusterSpec, Controllers, StorageType};
use crate::problem::Problem;
use crate::units::{ByteSize, QUANTITY_FORM, parse_duration, parse_quantity};

/// A controller that has lost its majority may continue to grant leases for this long.
const LEASE_MARGIN: Duration = Duration::from_millis(500);
const MIN_IN_SYNC: &str = "spec.brokers.replication.minInSyncReplicas";
const ALL_ACK: &str = "spec.brokers.replication.allAckInSyncStateSet";

/// Finds everything of the kind.
pub(crate) fn check(spec: &ClusterSpec) -> Vec<Problem> {
    match spec.controllers_in_effect() {
        Some(controllers) => [of_brokers(&spec.brokers), of_controllers(controllers)].concat(),
        None => in_a_fixed_mode(spec),
    }
}

fn refuse(path: &str, value: impl Into<Value>, text: impl Into<String>) -> Problem {
    Problem::with_value(path, &value.into(), text)
}

fn in_a_fixed_mode(spec: &ClusterSpec) -> Vec<Problem> {
    let replication = &spec.brokers.replication;
    let text = format!(
        "only with spec.brokers.replication.mode Controller, which is {:?}; remove it, or set the mode to Controller",
        replication.mode
    );
    let given = [
        spec.controllers.as_ref().map(|_| Problem::plain("spec.controllers", text.as_str())),
        replication.min_in_sync_replicas.map(|floor| refuse(FLOOR, floor, text.as_str())),
        replication.all_ack_in_sync_state_set.map(|all| refuse(ALL_ACK, all, text.as_str())),
    ];
    given.into_iter().flatten().collect()
}

fn of_brokers(brokers: &Brokers) -> Vec<Problem> {
    let mut problems = Vec::new();
    let replicas = brokers.replicas_per_group;
    if let Some(min_in_sync) =
        brokers.replication.min_in_sync_replicas.filter(|min_in_sync| *min_in_sync > replicas)
    {
        let text = format!(
            "must be at most spec.brokers.replicasPerGroup, which is {replicas}: no message could be acknowledged"
        );
        problems.push(refuse(FLOOR, floor, text));
    }
    if brokers.replication.all_ack_in_sync_state_set == Some(false) {
        let text = "not supported yet: a member that lacks acknowledged messages could be elected; remove it";
        problems.push(refuse(ALL_ACK, false, text));
    }
    if brokers.storage.kind == StorageType::EmptyDir {
        let text = "needs spec.brokers.storage.type PersistentVolumeClaim, which is EmptyDir: a member is elected for what it \
                    has stored";
        problems.push(refuse("spec.brokers.replication.mode", "Controller", text));
    }
    problems
}

fn of_controllers(controllers: &Controllers) -> Vec<Problem> {
    let mut problems = Vec::new();
    // Other numbers are out of the schema's range.
    if [2, 4].contains(&controllers.replicas) {
        let text = "must be 1, 3 or 5: an even number survives no more failures than one less";
        problems.push(refuse("spec.controllers.replicas", controllers.replicas, text));
    }
    let (path, size) = ("spec.controllers.storage.size", controllers.storage.size.as_str());
    match parse_quantity(size) {
        None => problems.push(refuse(path, size, QUANTITY_FORM)),
        Some(ByteSize(0)) => problems.push(refuse(path, size, "must be more than 0")),
        Some(_) => {}
    }
    let failover = &controllers.failover;
    let (heartbeat, lease, election) =
        (&failover.heartbeat_interval, &failover.lease_duration, &failover.election_timeout);
    let is_within = |time: &str, other: &str, margin: Duration| {
        parse_duration(time)
            .zip(parse_duration(other))
            .is_some_and(|(time, other)| time <= other.saturating_add(margin))
    };
    if is_within(lease, heartbeat, Duration::ZERO) {
        let text =
            format!("must be longer than heartbeatInterval, which is {heartbeat}: every lease would run out");
        problems.push(refuse("spec.controllers.failover.leaseDuration", lease.as_str(), text));
    }
    if is_within(election, lease, LEASE_MARGIN) {
        let text = format!(
            "must be more than 500ms longer than leaseDuration, which is {lease}: two masters could acknowledge"
        );
        problems.push(refuse("spec.controllers.failover.electionTimeout", election.as_str(), text));
    }
    problems
}
