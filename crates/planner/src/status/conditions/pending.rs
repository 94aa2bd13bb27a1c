//! The `ChangePending` condition: a change waits for something that the manifest asks it to wait for. That can take
//! days, so it does not make the cluster unready.

use manifest::cluster::status::GroupState;

use crate::decisions::scale_in::{DrainPhase, Progress};
use crate::status::conditions::View;
use crate::step::{Disruption, WaitReason, Waiting};

const RESTART_WAITS: [WaitReason; 2] = [WaitReason::AwaitingApproval, WaitReason::WindowClosed];
const DRAIN_WAITS: [WaitReason; 6] = [
    WaitReason::Draining,
    WaitReason::IdleGroup,
    WaitReason::RetainedMessages,
    WaitReason::OrderedTopic,
    WaitReason::MovingKeys,
    WaitReason::PlacedTopic,
];

impl View<'_, '_> {
    pub(super) fn pending_change(&self) -> Option<&Waiting> {
        self.pending_restart().or_else(|| self.pending_drain())
    }

    /// Returns the window or approval that all remaining restarts wait for.
    pub(super) fn pending_restart(&self) -> Option<&Waiting> {
        let is_active = self.outcome.rollout.current.is_some()
            || self.waiting(&[WaitReason::RollingOut, WaitReason::NotItsTurn]).is_some()
            || self.outcome.steps.iter().any(|step| step.disruption != Disruption::None);
        self.waiting(&RESTART_WAITS).filter(|_| !is_active)
    }

    /// Returns what a drain or a move of keys waits for, if all groups that are being removed wait for their clients.
    pub(super) fn pending_drain(&self) -> Option<&Waiting> {
        let waits_for_clients = |progress: &Progress| match progress {
            Progress::Waiting { reason, phase, .. } => {
                matches!(phase, DrainPhase::Draining | DrainPhase::MovingKeys) && DRAIN_WAITS.contains(reason)
            }
            Progress::MovingLossCounts | Progress::Drained => false,
        };
        let is_pending = self.outcome.drains.values().all(waits_for_clients)
            && self.groups.iter().all(|group| group.state != GroupState::Removing);
        self.waiting(&DRAIN_WAITS).filter(|_| is_pending)
    }

    /// Whether a wait belongs to a pending change.
    pub(super) fn is_pending(&self, waiting: &Waiting) -> bool {
        (RESTART_WAITS.contains(&waiting.reason) && self.pending_restart().is_some())
            || (DRAIN_WAITS.contains(&waiting.reason) && self.pending_drain().is_some())
    }
}
