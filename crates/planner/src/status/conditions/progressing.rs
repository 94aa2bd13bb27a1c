//! The `Progressing` condition: which change is being applied, or what blocks it.

use manifest::cluster::status::{GroupState, GroupStatus};

use crate::reasons::ROLLOUT_WAITS;
use crate::running::deployments::deployments;
use crate::status::conditions::{ConditionState, View, is_leaving, state};
use crate::status::is_ready;
use crate::step::WaitReason;

impl View<'_, '_> {
    pub(super) fn progressing(&self) -> ConditionState {
        self.progress(false, false)
    }

    /// Like [`View::progressing`], but ignores changes that are only pending.
    pub(super) fn active_progress(&self) -> ConditionState {
        self.progress(self.pending_restart().is_some(), self.pending_drain().is_some())
    }

    fn progress(&self, skip_restarts: bool, skip_drains: bool) -> ConditionState {
        let outcome = self.outcome;
        if self.desired.spec().stopped && !outcome.waiting.iter().any(|waiting| waiting.blocked) {
            return if self.groups.iter().any(|group| !group.members.is_empty()) {
                state("True", "ScalingIn", "spec.stopped is true: pods stop")
            } else {
                state("False", "Idle", "spec.stopped is true: no pod runs")
            };
        }

        if let Some(text) = self.restoring().filter(|_| self.following_problem().is_none()) {
            return state("True", "Restoring", text);
        }

        if !skip_restarts && let Some(progress) = self.restart_progress() {
            return progress;
        }
        if !skip_drains && let Some(progress) = self.drain_progress() {
            return progress;
        }
        let known = self.desired.observed.cluster.status.version.is_some();
        if let Some(progress) = self.replica_progress(known) {
            return progress;
        }

        let needs_only_a_restart = |name: &String| {
            let mut claims = self.desired.observed.claims.iter();
            skip_restarts
                && claims.any(|claim| claim.name == *name && claim.file_system_resize_pending.is_some())
        };
        if !outcome.resizing.iter().all(needs_only_a_restart) {
            return state("True", "ResizingStorage", format!("growing: {}", outcome.resizing.join(", ")));
        }

        if let Some(waiting) = self.waiting(&[WaitReason::ScalingIn, WaitReason::ScalingOut]) {
            return state("True", waiting.reason.as_str(), waiting.message.clone());
        }
        if let Some(text) = deployments(self.desired)
            .find_map(|deployment| deployment.rollout())
            .filter(|_| known && !self.follows())
        {
            return state("True", "RollingOut", text);
        }

        let is_starting = !known && !self.groups.iter().all(is_ready);
        if let Some(waiting) = self.waiting(&[WaitReason::Securing]).filter(|_| !is_starting) {
            return state("True", waiting.reason.as_str(), waiting.message.clone());
        }

        if let Some(waiting) = self.waiting(&[WaitReason::SwitchingRelays]).filter(|_| !is_starting) {
            return state("True", "RollingOut", waiting.message.clone());
        }

        match outcome.waiting.iter().find(|waiting| waiting.blocked) {
            Some(blocked) => state("False", "Blocked", blocked.message.clone()),
            None if is_starting => state("True", "Creating", "servers start for the first time"),
            None => state("False", "Idle", "nothing is to be done"),
        }
    }

    fn restart_progress(&self) -> Option<ConditionState> {
        let outcome = self.outcome;
        if let Some(group) = outcome.records.groups.keys().find(|group| self.desired.needs_migration(**group))
        {
            let waits =
                self.waiting(&[WaitReason::NoControllerLeader]).or_else(|| self.waiting(&ROLLOUT_WAITS));
            let waits =
                waits.map_or("its replicas restart together, when all are ready", |waiting| &waiting.message);
            return Some(state(
                "True",
                "Migrating",
                format!("broker group {group} still runs in its fixed mode; {waits}"),
            ));
        }
        if outcome.rollout.outdated == 0 {
            return None;
        }

        let upgrade =
            self.desired.observed.cluster.status.version.as_deref() != Some(&self.desired.effective.version);
        let reason = if upgrade { "Upgrading" } else { "RollingOut" };
        let done = outcome.rollout.total - outcome.rollout.outdated;
        let waits = self.waiting(&ROLLOUT_WAITS).map_or("one restarts", |waiting| &waiting.message);
        let text = format!("{done} of {} pods are up to date; {waits}", outcome.rollout.total);
        Some(state("True", reason, text))
    }

    fn drain_progress(&self) -> Option<ConditionState> {
        let group = self.groups.iter().find(|group| is_leaving(group))?;

        let waits = self.waiting(&[
            WaitReason::Draining,
            WaitReason::ObservationFailed,
            WaitReason::TimedOut,
            WaitReason::IdleGroup,
            WaitReason::RetainedMessages,
            WaitReason::OrderedTopic,
            WaitReason::MovingKeys,
            WaitReason::PlacedTopic,
            WaitReason::MqttHomeGroup,
        ]);
        let text = waits.map_or_else(
            || format!("broker group {} is being removed", group.index),
            |waiting| waiting.message.clone(),
        );
        Some(state("True", "ScalingIn", text))
    }

    /// Reports a broker group that joins, or gains or loses replicas. A cluster that was never ready is not scaling out
    /// merely because it lacks replicas.
    fn replica_progress(&self, was_ready: bool) -> Option<ConditionState> {
        let wanted = i32::try_from(self.desired.replicas_per_group()).unwrap_or(i32::MAX);
        let members = |group: &GroupStatus| i32::try_from(group.members.len()).unwrap_or(i32::MAX);

        if let Some(group) = self
            .groups
            .iter()
            .find(|group| group.state == GroupState::Joining || (was_ready && members(group) < wanted))
        {
            let text = format!(
                "broker group {} gets its replicas, then its topics, then consumers, then messages",
                group.index
            );
            return Some(state("True", "ScalingOut", text));
        }

        let group = self.groups.iter().find(|group| members(group) > wanted)?;
        let text = format!("broker group {} has more replicas than it should", group.index);
        Some(state("True", "ScalingIn", text))
    }
}
