//! Finds out whether a member's volume is on a node that no longer exists. `observed/volumes.rs` finds the volume's nodes.

use crate::desired::Desired;
use crate::observed::ObservedPvc;

/// What is known about the node of a claim's volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VolumeNode {
    /// Nothing suggests that the volume is out of reach for good.
    NotMissed,
    /// The pod cannot be scheduled, and the operator cannot read the volume or the nodes.
    Unknown,
    /// The volume is on these nodes, none of which exists.
    Deleted(String),
}

impl Desired<'_> {
    /// Returns what is known about the node of a claim's volume. A node counts as deleted only if the scheduler agrees
    /// that the pod has nowhere to run, so an outdated list of nodes alone loses no volume.
    pub(crate) fn volume_node(&self, claim: &ObservedPvc) -> VolumeNode {
        let observed = self.observed;
        let volume = claim.volume.as_ref().and_then(|volume| observed.volumes.get(volume));
        let waits = || observed.pods.iter().any(|pod| pod.is_unschedulable() && pod.claim() == claim.name);
        let Some(volume) = volume.filter(|_| waits()) else { return VolumeNode::NotMissed };

        let Some(volume) = volume.known() else { return VolumeNode::Unknown };
        if volume.nodes.is_empty() {
            return VolumeNode::NotMissed;
        }
        let Some(nodes) = observed.nodes.known() else { return VolumeNode::Unknown };

        let exists = |name: &String| {
            nodes.contains_key(name) || nodes.values().any(|node| node.aliases.contains(name))
        };
        if volume.nodes.iter().any(exists) {
            return VolumeNode::NotMissed;
        }
        VolumeNode::Deleted(Vec::from_iter(volume.nodes.iter().map(String::as_str)).join(", "))
    }

    /// Whether a claim's volume is gone, or on a node that no longer exists.
    pub(crate) fn is_volume_lost(&self, claim: &ObservedPvc) -> bool {
        claim.lost || matches!(self.volume_node(claim), VolumeNode::Deleted(_))
    }
}
