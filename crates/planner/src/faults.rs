//! Faults that leave every pod running and ready: warnings that brokers report, and failovers that may
//! have lost messages. Conditions, events, alerts and `gantry explain` all use this module.

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{GroupStatus, LastFailover};
use protocol::reasons::Warning;

use crate::desired::Desired;
use crate::step::{WaitReason, Waiting};

pub(crate) const POSSIBLE_LOSS: &str = WaitReason::PossibleLoss.as_str();
/// Substitute for a reason that this version does not know.
pub(crate) const UNKNOWN: &str = WaitReason::BrokerFault.as_str();
/// Reasons of the condition `Archived` that end without an administrator, or that the manifest asks for.
pub(crate) const ARCHIVE_PROGRESS: [&str; 5] =
    ["AwaitingRestart", "Backfilling", "HandingOver", "Restoring", "Stopped"];
/// How long a failover that may have lost messages is reported.
pub(crate) const LOSS_REPORTED_S: i64 = 3_600;

/// The faults that brokers report, most severe first: reason, alert severity, alert summary.
pub(crate) const BROKER_FAULTS: [(WaitReason, &str, &str); 8] = [
    (
        WaitReason::PossibleLoss,
        "critical",
        "{{ $labels.pod }} has truncated confirmed messages and set them aside",
    ),
    (
        WaitReason::LogDamaged,
        "critical",
        "{{ $labels.pod }} has unreadable messages and has found no good copy yet",
    ),
    (WaitReason::DiskFailing, "critical", "writes to the disk of {{ $labels.pod }} fail or hang"),
    (WaitReason::TableDamaged, "critical", "a metadata table of {{ $labels.pod }} is damaged"),
    (WaitReason::LogIncomplete, "warning", "{{ $labels.pod }} lacks old segments that its master has"),
    (WaitReason::ClockSkew, "warning", "the clock of {{ $labels.pod }} is or was wrong"),
    (WaitReason::ConnectionLimit, "warning", "{{ $labels.pod }} is at its connection limit"),
    (WaitReason::TableNearLimit, "warning", "a metadata table of {{ $labels.pod }} is nearly full"),
];

/// Returns a broker's faults, most severe first, followed by its repairs, which do not block.
pub(crate) fn of_broker(desired: &Desired, pod: &str) -> Vec<Waiting> {
    let warnings = desired.broker(pod).into_iter().flat_map(|response| &response.warnings);
    worst_first(warnings.filter_map(|warning| of_warning(pod, warning)).collect())
}

fn of_warning(pod: &str, warning: &Warning) -> Option<Waiting> {
    let message = format!("{pod}: {}", warning.text());
    match BROKER_FAULTS.iter().find(|known| known.0.as_str() == warning.reason()) {
        Some((reason, ..)) => Some(Waiting::blocked(*reason, message)),
        None if warning.reason() == WaitReason::LogRepaired.as_str() => {
            Some(Waiting::pending(WaitReason::LogRepaired, message))
        }
        None if warning.is_advisory() => None,
        None => Some(Waiting::blocked(WaitReason::BrokerFault, format!("{pod}: {warning}"))),
    }
}

/// Returns the faults of the whole cluster, most severe first.
pub(crate) fn all(desired: &Desired, groups: &[GroupStatus], lossy: Option<&LastFailover>) -> Vec<Waiting> {
    let loss = lossy.map(|lossy| Waiting::blocked(WaitReason::PossibleLoss, describe_loss(lossy)));
    let members = groups.iter().flat_map(|group| &group.members);
    worst_first(loss.into_iter().chain(members.flat_map(|member| of_broker(desired, &member.pod))).collect())
}

fn worst_first(mut found: Vec<Waiting>) -> Vec<Waiting> {
    let rank =
        |reason| BROKER_FAULTS.iter().position(|known| known.0 == reason).unwrap_or(BROKER_FAULTS.len());
    found.sort_by_key(|fault| (!fault.blocked, rank(fault.reason)));
    found
}

/// Describes a failover that may have lost messages.
pub fn describe_loss(LastFailover { group, to, at, cause, .. }: &LastFailover) -> String {
    format!(
        "the failover of broker group {group} to {to} at {at} ({cause}) may have lost acknowledged messages"
    )
}

/// Returns one line for each fault in a status. Changes in progress are not faults.
pub fn of_status(status: &ClusterStatus) -> Vec<String> {
    let bad = status.conditions.iter().filter(|condition| match condition.kind.as_str() {
        "Available" => {
            condition.status != "True" && !["Standby", "Restoring"].contains(&condition.reason.as_str())
        }
        "Archived" => condition.status == "False" && !ARCHIVE_PROGRESS.contains(&condition.reason.as_str()),
        "Degraded" => condition.status != "False",
        _ => false,
    });

    let mut lines: Vec<String> = bad.map(|bad| format!("{}: {}", bad.reason, bad.message)).collect();
    lines.extend(
        status.lossy_failover.iter().map(|lossy| format!("{POSSIBLE_LOSS}: {}", describe_loss(lossy))),
    );
    lines.dedup();
    lines
}
