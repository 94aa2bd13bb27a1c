//! The `Redundant` condition: whether acknowledged messages survive the loss of one broker, or of its node.

use std::collections::BTreeMap;

use manifest::cluster::status::{GroupState, GroupStatus};
use manifest::cluster::{FlushMode, ReplicationMode, StorageType};

use crate::status::conditions::{ConditionState, View, state};

impl View<'_, '_> {
    pub(super) fn redundant(&self) -> ConditionState {
        let brokers = &self.desired.effective.brokers;
        if brokers.storage_type == StorageType::EmptyDir {
            return state(
                "False",
                "EphemeralStorage",
                "messages are lost with their pod; use PersistentVolumeClaim to keep them",
            );
        }
        if brokers.replicas_per_group < 2 {
            return state(
                "False",
                "SingleReplica",
                "each broker group has one replica; set brokers.replicasPerGroup to 2 or more",
            );
        }

        let is_still_async = |group: &u32| {
            self.desired.needs_migration(*group)
                && self.desired.observed.cluster.status.brokers.durability.as_deref() == Some("Fast")
        };
        if brokers.replication_mode == ReplicationMode::Async
            || self.outcome.records.groups.keys().any(is_still_async)
        {
            let text = "a master acknowledges before its slaves have a message; use replication.mode Sync";
            return state("False", "AsyncReplication", text);
        }

        let lacking =
            self.groups.iter().filter(|group| group.state == GroupState::Active && group.in_sync.len() < 2);
        let unresponsive: Vec<Option<ConditionState>> =
            lacking.map(|group| self.unresponsive_member(group)).collect();
        if unresponsive.iter().any(Option::is_none) {
            return state("False", "ReplicaOutOfSync", "a broker group has no slave in sync");
        }
        if let Some(unknown) = unresponsive.into_iter().flatten().next() {
            return unknown;
        }
        if let Some(text) = self.groups.iter().find_map(|group| self.shared_node(group)) {
            return state("False", "SharedNode", text);
        }

        let flush = match brokers.flush_mode {
            FlushMode::Sync => "power loss included",
            FlushMode::Async => "power loss of all its hosts at once not included",
        };
        let alone = match &self.desired.effective.controllers {
            Some(controllers) if controllers.min_in_sync_replicas == 1 => {
                "; with minInSyncReplicas 1 the last one acknowledges alone"
            }
            _ => "",
        };
        state(
            "True",
            "AllGroupsRedundant",
            format!("each broker group survives the loss of one replica, {flush}{alone}"),
        )
    }

    /// Describes a node that has several of a group's in-sync replicas, if there is one.
    fn shared_node(&self, group: &GroupStatus) -> Option<String> {
        let observed = self.desired.observed;
        if observed.is_local {
            return None;
        }

        let mut by_node: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for member in group.members.iter().filter(|member| group.in_sync.contains(&member.ordinal)) {
            let pod = observed.pods.iter().find(|pod| pod.name == member.pod);
            if let Some(node) = pod.and_then(|pod| pod.node.as_deref()) {
                by_node.entry(node).or_default().push(&member.pod);
            }
        }

        let (node, pods) = by_node.into_iter().find(|(_, pods)| pods.len() > 1)?;
        Some(format!(
            "{} share node {node}; when another node has room, delete one of these pods, or replace its volume if that is \
             local",
            pods.join(", ")
        ))
    }
}
