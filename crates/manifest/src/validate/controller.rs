//! Validation rules for mode `Controller`: the fields that require it, and the timing that prevents two masters from
//! acknowledging messages.

use std::time::Duration;

use crate::cluster::{Brokers, ClusterSpec, Controllers, StorageType};
use crate::problem::Problems;
use crate::units::{ByteSize, parse_duration, parse_quantity};

/// A controller that has lost its majority may continue to grant leases for this long.
const LEASE_MARGIN: Duration = Duration::from_millis(500);
const MIN_IN_SYNC: &str = "spec.brokers.replication.minInSyncReplicas";

/// Adds all violations of these rules to `problems`.
pub(crate) fn check(spec: &ClusterSpec, problems: &mut Problems) {
    let Some(controllers) = spec.controllers_in_effect() else {
        return check_without_controllers(spec, problems);
    };
    check_brokers(&spec.brokers, problems);
    check_controllers(controllers, problems);
}

fn check_without_controllers(spec: &ClusterSpec, problems: &mut Problems) {
    let replication = &spec.brokers.replication;
    let text = format!(
        "only with spec.brokers.replication.mode Controller, which is {:?}; remove it, or set the mode to Controller",
        replication.mode
    );
    if spec.controllers.is_some() {
        problems.add("spec.controllers", &text);
    }
    if let Some(min_in_sync) = replication.min_in_sync_replicas {
        problems.reject(MIN_IN_SYNC, min_in_sync, &text);
    }
}

fn check_brokers(brokers: &Brokers, problems: &mut Problems) {
    let replicas = brokers.replicas_per_group;
    if let Some(min_in_sync) =
        brokers.replication.min_in_sync_replicas.filter(|min_in_sync| *min_in_sync > replicas)
    {
        let text = format!(
            "must be at most spec.brokers.replicasPerGroup, which is {replicas}: no message could be acknowledged"
        );
        problems.reject(MIN_IN_SYNC, min_in_sync, text);
    }
    if brokers.storage.kind == StorageType::EmptyDir {
        let text = "needs spec.brokers.storage.type PersistentVolumeClaim, which is EmptyDir: a replica is elected for what it \
                    has stored";
        problems.reject("spec.brokers.replication.mode", "Controller", text);
    }
}

fn check_controllers(controllers: &Controllers, problems: &mut Problems) {
    // Other numbers are out of the schema's range.
    if [2, 4].contains(&controllers.replicas) {
        let text = "must be 1, 3 or 5: an even number survives no more failures than one less";
        problems.reject("spec.controllers.replicas", controllers.replicas, text);
    }
    if parse_quantity(&controllers.storage.size) == Some(ByteSize(0)) {
        problems.reject("spec.controllers.storage.size", &controllers.storage.size, "must be more than 0");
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
            format!("must be longer than heartbeatInterval, which is {heartbeat}: every lease would expire");
        problems.reject("spec.controllers.failover.leaseDuration", lease, text);
    }
    if is_within(election, lease, LEASE_MARGIN) {
        let text = format!(
            "must be more than 500ms longer than leaseDuration, which is {lease}: two masters could acknowledge"
        );
        problems.reject("spec.controllers.failover.electionTimeout", election, text);
    }
}
