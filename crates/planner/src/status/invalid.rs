//! Builds the status of a cluster whose manifest cannot be parsed or is invalid. Nothing is planned, and the running
//! cluster is left unchanged.

use k8s_openapi::jiff::Timestamp;
use manifest::Problems;
use manifest::cluster::ClusterStatus;

use crate::observed::Observed;
use crate::status::condition_state::state;

/// Returns the previous status with the problems added to its conditions.
pub fn rejected_status(problems: &Problems, observed: &Observed, now: Timestamp) -> ClusterStatus {
    let mut status = observed.cluster.status.clone();
    let texts: Vec<String> = problems.0.iter().map(ToString::to_string).collect();
    let text = texts.join("; ");
    let now = Timestamp::from_second(now.as_second()).unwrap_or(now);

    let mut set_false = |kind: &str, reason: &'static str, message: String| {
        let updated = state("False", reason, message).into_condition(kind, &observed.cluster, now);
        match status.conditions.iter_mut().find(|condition| condition.kind == kind) {
            Some(condition) => *condition = updated,
            None => status.conditions.push(updated),
        }
    };
    set_false("SpecAccepted", problems.reason().as_str(), text.clone());
    set_false("Ready", "InvalidSpec", format!("the running cluster is left unchanged: {text}"));

    status.observed_generation = Some(observed.cluster.generation);
    status.operator.version.clone_from(&observed.operator.version);
    status
}
