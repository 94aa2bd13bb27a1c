//! Builds one status condition from its status, reason and message.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::Condition;

use crate::observed::ObservedCluster;
use crate::reasons::MAX_MESSAGE_CHARS;

/// The status, reason and message of one condition.
pub(super) struct ConditionState {
    pub(super) status: &'static str,
    pub(super) reason: &'static str,
    pub(super) message: String,
}

pub(super) fn state(
    status: &'static str,
    reason: &'static str,
    message: impl Into<String>,
) -> ConditionState {
    ConditionState { status, reason, message: message.into() }
}

impl ConditionState {
    /// Builds the condition for the current generation. If its status is unchanged, it keeps its transition time.
    pub(super) fn into_condition(self, kind: &str, cluster: &ObservedCluster, now: Timestamp) -> Condition {
        let same = cluster.condition(kind).filter(|before| before.status == self.status);
        Condition {
            kind: kind.to_owned(),
            status: self.status.to_owned(),
            reason: self.reason.to_owned(),
            message: self.message.chars().take(MAX_MESSAGE_CHARS).collect(),
            last_transition_time: same
                .map_or_else(|| now.to_string(), |same| same.last_transition_time.clone()),
            observed_generation: Some(cluster.generation),
        }
    }
}
