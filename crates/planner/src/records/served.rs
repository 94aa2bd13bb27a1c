//! Decides whether a broker group has served clients. From then on, `spec.restore` no longer applies to it.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::ArchiveRole;

use crate::desired::Desired;
use crate::observed::ObservedBroker;

/// Returns the time that a broker group is restored to, in the brokers' precision. `None` for the latest state.
pub(crate) fn restore_time(desired: &Desired, group: u32) -> Option<Timestamp> {
    if has_served(desired, group) {
        return None;
    }

    let status = desired.observed.cluster.status.archive.as_ref();
    let time: Timestamp = match status.and_then(|status| status.restore_time.as_ref()) {
        Some(applied) => applied.parse().ok()?,
        None => desired.spec().restore.as_ref()?.time()?,
    };
    Timestamp::from_millisecond(time.as_millisecond()).ok()
}

/// Whether a broker group serves clients or did so earlier, or was added to a cluster that had.
pub(crate) fn has_served(desired: &Desired, group: u32) -> bool {
    desired.recorded_archive(group).is_some_and(|recorded| recorded.served)
        || desired.responses_of(group).any(|(_, response)| shows_service(response))
}

/// Whether a broker shows that its broker group serves clients, or did before it became a standby.
pub(crate) fn shows_service(response: &ObservedBroker) -> bool {
    match &response.archive {
        Some(archive) if response.follows() => {
            archive.role == ArchiveRole::Standby && archive.owner.is_some()
        }
        _ => response.master && response.ready,
    }
}
