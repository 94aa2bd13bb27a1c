//! The `Ready` condition: whether every member is ready, and the cluster matches its spec apart from pending changes.
//!
//! A requested pause or stop is true, because Helm and Flux would otherwise wait for it to end, and then roll it back.

use crate::status::conditions::{ConditionState, View, state};
use crate::step::WaitReason;

impl View<'_, '_> {
    /// Returns the `Ready` condition, with the most important difference from the desired state.
    pub(super) fn ready(&self) -> ConditionState {
        if self.desired.observed.cluster.deleting {
            let text = self
                .waiting(&[WaitReason::Deleting])
                .map_or("it is being deleted", |waiting| &waiting.message);
            return state("False", "Deleting", text);
        }
        if self.desired.is_paused() {
            return state("True", "Paused", "spec.paused is true: the cluster is not reconciled");
        }
        if let Some(rejection) = self.outcome.rejections.first() {
            return state(
                "False",
                "InvalidSpec",
                format!("the running cluster is left unchanged: {}", rejection.message),
            );
        }
        if self.desired.spec().stopped {
            return self.ready_while_stopped();
        }

        self.ready_while_running()
    }

    /// Counts only the pods of StatefulSets, because an evicted pod of a Deployment remains in the pod list.
    fn ready_while_stopped(&self) -> ConditionState {
        let pods = self.observed_members.pods().count();
        if pods == 0 {
            return state("True", "Stopped", "set spec.stopped to false to start it");
        }

        match self.outcome.waiting.iter().find(|waiting| waiting.blocked) {
            Some(blocked) => state("False", "Stopping", &blocked.message),
            None => state("False", "Stopping", format!("pods that have not ended: {pods}")),
        }
    }

    /// Derives the condition from `Available`, `Degraded` and `Progressing`, for a cluster that is meant to run.
    fn ready_while_running(&self) -> ConditionState {
        let available = self.available();
        let degraded = self.degraded();
        if available.status == "Unknown" {
            return state("Unknown", "ObservationFailed", available.message);
        }

        // Without this, a new cluster that cannot read its archive would seem to be starting.
        if let Some(problem) = self.following_problem().filter(|_| self.follows()) {
            return state("False", "Degraded", format!("{}: {}", problem.reason, problem.message));
        }
        if available.reason == "Restoring" {
            return available;
        }

        // A standby is ready when it could take over.
        let available = if available.reason == "Standby" {
            state("True", "Standby", available.message)
        } else {
            available
        };
        let created = self.desired.observed.cluster.status.version.is_some();
        if !created && (available.status != "True" || degraded.status == "True") {
            let cause = if available.status == "True" { degraded } else { available };
            return state("False", "Creating", cause.message);
        }

        let progress = self.active_progress();
        match progress.reason {
            "Upgrading" => return state("False", "RollingOut", progress.message),
            "Migrating" | "RollingOut" | "ScalingOut" | "ScalingIn" | "ResizingStorage" | "Securing" => {
                return state("False", progress.reason, progress.message);
            }
            _ => {}
        }

        if available.status != "True" {
            return state("False", "Unavailable", available.message);
        }
        if degraded.status == "True" {
            return state("False", "Degraded", degraded.message);
        }
        if let Some(blocked) =
            self.outcome.waiting.iter().find(|waiting| waiting.blocked && !self.is_pending(waiting))
        {
            return state("False", "Degraded", blocked.message.clone());
        }
        if degraded.status == "Unknown" {
            return degraded;
        }

        if let Some(pending) = self.pending_change() {
            return state(
                "True",
                pending.reason.as_str(),
                format!("all servers are in sync, and a change is pending: {}", pending.message),
            );
        }
        if available.reason == "Standby" {
            return available;
        }
        state("True", "AllInSync", "everything is as the manifest says and in sync")
    }
}
