//! What brokers report about the archive, and the role of each broker group that follows from it.
//!
//! A broker *follows* while it reads an archive instead of serving clients. It then has no master, and is registered
//! with neither name servers nor controllers.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole, PrimaryActivity};
use protocol::bodies::archive::ArchiveReason;

use crate::desired::Desired;
use crate::observed::{ObservedBroker, StoreState};

/// A broker's view of the archive of its broker group.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedArchive {
    pub role: ArchiveRole,
    /// The owner ID with which its store first served clients.
    pub owner: Option<String>,
    pub claim: Option<String>,
    pub primary_site: Option<String>,
    pub reason: Option<ArchiveReason>,
    pub message: String,
    pub restorable_from: Option<Timestamp>,
    pub restorable_to: Option<Timestamp>,
    /// The age of the newest archived state that it knows.
    pub lag: Option<Duration>,
    pub max_lag: Option<Duration>,
    pub primary_activity: Option<PrimaryActivity>,
    pub stranded_bytes: Option<u64>,
    /// The names of the broker groups whose stranded messages wait in the archive to be sent again.
    pub unsent: Vec<String>,
    pub gaps: u64,
    /// The names of all broker groups in the archive that it follows.
    pub groups: Vec<String>,
    /// Present only if its log holds nothing that the archive lacks.
    pub membership: Option<ObservedMembership>,
    /// Whether a restore might still leave its broker group out.
    pub awaits_admission: bool,
    /// Whether the archive goes back to before its broker group joined.
    pub has_join: bool,
}

/// The names of the broker groups that a cluster had at a time, according to its archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedMembership {
    /// `None` for the end of the archive.
    pub time: Option<Timestamp>,
    /// Whether the archive is that of `spec.restore.from`.
    pub is_copy: bool,
    pub members: Vec<String>,
    /// Those that had stopped, while the archive does not record whether they were removed.
    pub uncertain: Vec<String>,
    /// The other broker groups of the archive.
    pub absent: Vec<String>,
    /// No lower index may be used for a new broker group.
    pub next_index: u32,
    /// Grows with the archive.
    pub entries: u64,
}

impl ObservedBroker {
    /// Returns its role, which is `Primary` without an archive.
    pub fn archive_role(&self) -> ArchiveRole {
        self.archive.as_ref().map_or(ArchiveRole::Primary, |archive| archive.role)
    }

    /// Whether it reads an archive instead of serving clients.
    pub fn follows(&self) -> bool {
        self.archive_role() != ArchiveRole::Primary
    }

    /// Returns the fault that keeps it from following its archive, with the explanation.
    pub(crate) fn following_problem(&self) -> Option<(ArchiveReason, &str)> {
        let archive = self.archive.as_ref().filter(|_| self.follows())?;
        Some((archive.reason.filter(|reason| reason.is_problem())?, &archive.message))
    }
}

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
