//! The `Available` condition: whether every broker group accepts messages.

use manifest::cluster::status::{GroupState, GroupStatus};

use crate::decisions::writable::{full_disk, is_writable, master};
use crate::observed::GroupMaster;
use crate::status::conditions::{ConditionState, View, state};

impl View<'_, '_> {
    pub(super) fn available(&self) -> ConditionState {
        if self.desired.spec().stopped {
            return state("False", "Stopped", "spec.stopped is true");
        }
        if let Some(following) = self.unavailable_while_following() {
            return following;
        }
        if self.observed_members.name_servers.ready_pods().next().is_none() {
            return state("False", "NoNameServer", "no name server is ready: clients find no routes");
        }

        let active = || self.groups.iter().filter(|group| group.state == GroupState::Active);
        let master_is_ready = |group: &GroupStatus| master(group).is_some_and(|master| master.ready);
        if let Some(group) = active().find(|group| !master_is_ready(group)) {
            if let Some(condition) = self.missing_master(group) {
                return condition;
            }
            let why = master(group).and_then(|master| master.message.as_deref());
            let text = format!(
                "the master of broker group {} is not ready: {}",
                group.index,
                why.unwrap_or("it has no pod yet")
            );
            return state("False", "GroupWithoutMaster", text);
        }

        if let Some((master, percent)) =
            active().find_map(|group| Some((master(group)?, full_disk(self.desired, group)?)))
        {
            return state("False", "StoragePressure", self.describe_disk(&master.pod, percent));
        }

        let responds = |group| master(group).is_some_and(|master| self.desired.broker(&master.pod).is_some());
        if let Some(group) = active().find(|group| !responds(group)) {
            let text = format!("the master of broker group {} does not respond to the operator", group.index);
            return state("Unknown", "ObservationFailed", text);
        }

        if let Some(group) = active().find(|group| !is_writable(self.desired, group)) {
            let text = format!("broker group {} temporarily accepts no messages", group.index);
            // Other groups accept the messages while this group's master restarts.
            return if active().any(|group| is_writable(self.desired, group)) {
                state("True", "AllGroupsWritable", text)
            } else {
                state("False", "GroupWithoutMaster", text)
            };
        }

        state("True", "AllGroupsWritable", "every broker group accepts messages")
    }

    /// Returns the `Available` state of a group in mode `Controller` that has no known master.
    fn missing_master(&self, group: &GroupStatus) -> Option<ConditionState> {
        let index = group.index.unsigned_abs();
        let why = match self.desired.master(index) {
            GroupMaster::Member(_) => return None,
            GroupMaster::Vacant => {
                let why = self.desired.election(index).and_then(|election| election.waiting_for.as_deref());
                why.unwrap_or("controllers have not elected one yet")
            }
            GroupMaster::Unknown => match self.unresponsive_member(group) {
                Some(unknown) => return Some(unknown),
                None => "the controllers have no leader that could elect one",
            },
        };

        Some(state("False", "GroupWithoutMaster", format!("broker group {index} has no master: {why}")))
    }
}
