//! The role that each broker group has towards the archive, from what its brokers report and the status records.

use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole};

use crate::desired::Desired;
use crate::observed::StoreState;

impl<'a> Desired<'a> {
    /// Whether the manifest has an archive or restores from one.
    pub(crate) fn uses_archive(&self) -> bool {
        self.spec().archive.is_some() || self.spec().restore.is_some()
    }

    /// Returns the archive status that was last written for a broker group.
    pub(crate) fn recorded_archive(&self, group: u32) -> Option<&'a ArchiveGroupStatus> {
        self.observed.cluster.status.archive.as_ref()?.group(group)
    }

    /// Returns the role of a broker group. While its brokers restart, it keeps the role in the status.
    pub(crate) fn archive_role(&self, group: u32) -> ArchiveRole {
        if !self.uses_archive() {
            return ArchiveRole::Primary;
        }

        let responses = || self.responses_of(group).map(|(_, response)| response);
        let has = |role| responses().any(|response| response.archive_role() == role);
        let serving =
            || responses().filter(|response| !response.follows() && response.store == StoreState::Ok);
        let recorded = self.recorded_archive(group);
        // An empty replica of a serving broker group restores too. Only the first replica restores a copy, and the
        // others wait for it.
        let has_served = recorded.is_some_and(|recorded| recorded.served);

        if serving().any(|response| response.ready) {
            ArchiveRole::Primary
        } else if has(ArchiveRole::Standby) {
            ArchiveRole::Standby
        } else if has(ArchiveRole::Restoring) && !(has_served && serving().next().is_some()) {
            ArchiveRole::Restoring
        } else if serving().next().is_some() {
            ArchiveRole::Primary
        } else {
            // A broker group that is added to a standby is one too.
            let of_cluster = self.observed.cluster.status.archive.as_ref().map(|archive| archive.role);
            let of_new = of_cluster.filter(|role| *role == ArchiveRole::Standby).unwrap_or_default();
            recorded.map_or(of_new, |recorded| recorded.role)
        }
    }

    /// Whether a broker group reads an archive instead of serving clients.
    pub(crate) fn follows(&self, group: u32) -> bool {
        self.archive_role(group) != ArchiveRole::Primary
    }
}
