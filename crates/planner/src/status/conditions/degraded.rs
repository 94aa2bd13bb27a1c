//! The `Degraded` condition: the most serious fault of a running cluster.

use manifest::cluster::status::{GroupState, GroupStatus};

use crate::decisions::controllers::is_healthy;
use crate::decisions::initialization::cannot_elect;
use crate::faults;
use crate::observed::ObservedPvc;
use crate::running::deployments::deployments;
use crate::running::relays::ObservedRelays;
use crate::status::conditions::{ConditionState, View, first_blocking_fault, state};
use crate::status::is_ready;
use crate::step::WaitReason;

impl View<'_, '_> {
    pub(super) fn degraded(&self) -> ConditionState {
        if let Some(waiting) = self.waiting(&[WaitReason::StoreIdentityMismatch, WaitReason::VolumeLost]) {
            return state("True", waiting.reason.as_str(), waiting.message.clone());
        }
        if let Some(claim) = self.terminating_claim() {
            let text = format!(
                "volume claim {} is being deleted, and its data is lost when its pod stops; save the volume first",
                claim.name
            );
            return state("True", "ClaimTerminating", text);
        }

        if self.desired.spec().stopped {
            return state("False", "AsExpected", "spec.stopped is true");
        }
        if let Some(problem) = self.following_problem() {
            return problem;
        }

        let cannot_elect = cannot_elect(self.desired, self.observed_members, &self.outcome.raft);
        if let Some(waiting) = cannot_elect
            .as_ref()
            .or_else(|| self.waiting(&[WaitReason::RequestRefused, WaitReason::NodeLost]))
        {
            return state("True", waiting.reason.as_str(), waiting.message.clone());
        }

        if let Some(unready) = self.unready_broker().or_else(|| self.unready_controller()) {
            return unready;
        }
        if let Some(fault) = first_blocking_fault(faults::all(self.desired, self.groups, self.lossy)) {
            return fault;
        }

        let mut name_servers = 0..self.desired.effective.name_servers.replicas;
        if let Some(ordinal) =
            name_servers.find(|ordinal| !self.observed_members.name_servers.is_ready(*ordinal))
        {
            let text = format!("{} is not ready", self.desired.names.name_server(ordinal));
            return state("True", "MemberNotReady", text);
        }

        if let Some(waiting) = self.waiting(&[WaitReason::ListenerWithoutAddress]) {
            return state("True", waiting.reason.as_str(), waiting.message.clone());
        }

        for group in self.groups.iter().filter(|group| group.state == GroupState::Active && is_ready(group)) {
            if let Some(unknown) = self.unresponsive_member(group) {
                return unknown;
            }
            if group.in_sync.len() < group.members.len() {
                let text = format!("a slave of broker group {} is not in sync with its master", group.index);
                return state("True", "ReplicaOutOfSync", text);
            }
        }

        if let Some((reason, text)) =
            deployments(self.desired).find_map(|deployment| deployment.shortage()).filter(|_| !self.follows())
        {
            return state("True", reason, text);
        }

        if let Some(text) = ObservedRelays::of(self.desired).and_then(|relays| relays.shortage()) {
            return state("True", "NodeWithoutRelay", text);
        }

        // Last, because it can go on for days.
        if let Some(pressure) = self.storage_pressure() {
            return pressure;
        }

        state("False", "AsExpected", "every server is ready and in sync")
    }

    fn unready_broker(&self) -> Option<ConditionState> {
        let wanted = usize::try_from(self.desired.replicas_per_group()).unwrap_or(usize::MAX);
        let should_be_ready = |group: &&GroupStatus| {
            group.state == GroupState::Active && !self.is_restoring(group.index.unsigned_abs())
        };

        for group in self.groups.iter().filter(should_be_ready) {
            if let Some(member) = group.members.iter().find(|member| !member.ready) {
                if let Some(cause) = first_blocking_fault(faults::of_broker(self.desired, &member.pod)) {
                    return Some(cause);
                }
                let why = member.message.as_deref().unwrap_or_default();
                return Some(state("True", "MemberNotReady", format!("{} is not ready: {why}", member.pod)));
            }
            if group.members.len() < wanted {
                let text =
                    format!("broker group {} has {} of {wanted} replicas", group.index, group.members.len());
                return Some(state("True", "MemberNotReady", text));
            }
        }

        None
    }

    fn unready_controller(&self) -> Option<ConditionState> {
        let controllers = self.desired.effective.controllers.as_ref().map_or(0, |wanted| wanted.replicas);
        let ordinal =
            (0..controllers).find(|ordinal| !is_healthy(self.desired, self.observed_members, *ordinal))?;

        let pod = self.desired.names.controller(ordinal);
        let text = format!("{pod} is not ready, or has not caught up with the other controllers");
        Some(state("True", "MemberNotReady", text))
    }

    /// Returns a deleted PVC that exists only as long as its pod keeps running.
    fn terminating_claim(&self) -> Option<&ObservedPvc> {
        let members = self.observed_members;
        members.groups.values().chain([&members.controllers]).find_map(|group| {
            let runs = |ordinal: &u32| {
                group
                    .workload
                    .pods
                    .get(ordinal)
                    .is_some_and(|pod| !pod.terminating && !pod.is_unschedulable())
            };
            let mut claims = group.claims.iter();
            claims
                .find(|(ordinal, claim)| claim.deleting && !claim.lost && !claim.unbound && runs(ordinal))
                .map(|(_, claim)| *claim)
        })
    }

    /// Returns an `Unknown` state if a ready member does not respond, because it may or may not be in sync.
    pub(super) fn unresponsive_member(&self, group: &GroupStatus) -> Option<ConditionState> {
        let responds = |pod: &str| self.desired.broker(pod).is_some();
        let unresponsive = group.members.iter().find(|member| member.ready && !responds(&member.pod))?;
        Some(state(
            "Unknown",
            "ObservationFailed",
            format!("{} does not respond to the operator", unresponsive.pod),
        ))
    }
}
