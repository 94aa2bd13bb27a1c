//! Warns about a change that removes the MQTT home group.

use manifest::cluster::ClusterStatus;
use manifest::cluster::status::GroupStatus;

const LOSS: &str =
    "all MQTT sessions with their undelivered messages, all retained messages and all wills are lost";

/// Returns the warning for a plan that knows only manifests. They do not show whether the gateway was enabled earlier,
/// which would have made the lowest broker group the home group.
pub fn possibly_lost_state(before: &ClusterStatus, after: &ClusterStatus) -> Option<String> {
    let lowest = before.brokers.group_statuses.first().filter(|_| home(before).is_none())?;
    is_gone(lowest, after).then(|| {
        format!(
            "if the gateway was ever enabled, broker group {} is probably the MQTT home group, and {LOSS}; --live can tell",
            lowest.index
        )
    })
}

/// Describes what is lost, if the home group is removed.
pub(super) fn lost_state(before: &ClusterStatus, after: &ClusterStatus) -> Option<String> {
    let home = home(before).filter(|home| is_gone(home, after))?;
    Some(format!("broker group {} is the MQTT home group, and is removed: {LOSS}", home.index))
}

pub(super) fn home(status: &ClusterStatus) -> Option<&GroupStatus> {
    let name = status.brokers.mqtt_home_group.as_ref()?;
    status.brokers.group_statuses.iter().find(|group| group.name == *name)
}

fn is_gone(group: &GroupStatus, after: &ClusterStatus) -> bool {
    after.brokers.group_statuses.iter().all(|other| other.index != group.index)
}
