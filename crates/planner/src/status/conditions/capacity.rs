//! The `ScaleIn` and `StorageResized` conditions: the progress of removing broker groups and of expanding volumes.

use crate::status::conditions::{ConditionState, View, is_leaving, state};
use crate::step::{Action, WaitReason};

impl View<'_, '_> {
    pub(super) fn scale_in(&self) -> Option<ConditionState> {
        if let Some(waiting) = self.waiting(&[WaitReason::ObservationFailed]) {
            return Some(state("Unknown", waiting.reason.as_str(), waiting.message.clone()));
        }

        let requested = [
            WaitReason::Draining,
            WaitReason::OrderedTopic,
            WaitReason::PlacedTopic,
            WaitReason::IdleGroup,
            WaitReason::RetainedMessages,
            WaitReason::LastWritableGroup,
            WaitReason::MqttHomeGroup,
            WaitReason::TimedOut,
            WaitReason::Refused,
        ];
        if let Some(waiting) = self.waiting(&requested) {
            return Some(state("False", waiting.reason.as_str(), waiting.message.clone()));
        }
        if self.groups.iter().any(is_leaving) {
            // Keys also move without a scale-in.
            if let Some(waiting) = self.waiting(&[WaitReason::MovingKeys]) {
                return Some(state("False", waiting.reason.as_str(), waiting.message.clone()));
            }
            return Some(state("False", "Draining", "a drained group is removed"));
        }

        let was_requested = self.desired.observed.cluster.condition("ScaleIn").is_some();
        was_requested.then(|| state("True", "Done", "all surplus groups are removed"))
    }

    pub(super) fn storage_resized(&self) -> ConditionState {
        let rejection =
            self.outcome.rejections.iter().find(|rejection| rejection.reason == WaitReason::ShrinkRefused);
        if let Some(waiting) = rejection.or_else(|| self.waiting(&[WaitReason::ExpansionUnsupported])) {
            return state("False", waiting.reason.as_str(), waiting.message.clone());
        }

        let patches = self.outcome.steps.iter().any(|step| {
            matches!(&step.action, Action::OrphanStatefulSet { .. }) || step.event == Some("VolumeResized")
        });
        if self.observed_members.broker_claims().any(|claim| claim.file_system_resize_pending.is_some()) {
            return state(
                "False",
                "FileSystemResizePending",
                "volumes have grown; file systems grow when pods restart",
            );
        }

        if patches || !self.outcome.resizing.is_empty() {
            state("False", "ResizePending", "volumes grow")
        } else {
            state("True", "Matches", "volumes are as the manifest says")
        }
    }
}
