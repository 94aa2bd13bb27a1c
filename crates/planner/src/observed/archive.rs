//! What brokers report about the archive.
//!
//! A broker *follows* while it reads an archive instead of serving clients. It then has no master, and is registered
//! with neither name servers nor controllers.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::{ArchiveRole, PrimaryActivity};
use protocol::bodies::archive::ArchiveReason;

use crate::observed::ObservedBroker;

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
