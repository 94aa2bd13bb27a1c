//! What a broker reports about the archive of its broker group. Times are Unix milliseconds.

mod reason;

use serde::{Deserialize, Serialize};

/// A broker's view of the archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ArchiveStatus {
    pub role: ArchiveRole,
    /// The owner ID that is recorded in the broker's store. It takes precedence over `archiveOwner`.
    pub owner: Option<String>,
    /// The current claim on the archive, as `archiveDisplace` and `archiveRejoin` take it.
    pub claim: Option<String>,
    /// The site that made the claim.
    pub primary_site: Option<String>,
    /// Why the broker is not simply archiving. On a primary, only the master knows about uploads.
    #[serde(flatten, with = "reason")]
    pub reason: Option<ArchiveReason>,
    /// Explains `reason`, with the remedy.
    pub message: String,
    pub restorable_from_ms: Option<i64>,
    pub restorable_to_ms: Option<i64>,
    /// If damage divides the restorable times, the first and the last time of each period before `restorable_from_ms`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier_periods_ms: Vec<(i64, i64)>,
    /// The encryption keys that are configured or in use.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<ArchiveKey>,
    /// On a master, when it last completed a check of the objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked_ms: Option<i64>,
    /// On a master, what its last check could not delete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undeleted: Option<Undeleted>,
    /// On a master, the age of the oldest message that may not be archived. Otherwise the age of the newest state that
    /// a standby has.
    pub lag_ms: Option<u64>,
    /// On a master, the log that is not archived. On a standby, the archived log that it lacks.
    pub lag_bytes: Option<u64>,
    /// The part of the log that retention may not delete, because it is not in a pack yet.
    pub held_bytes: u64,
    /// Size of the broker group's objects.
    pub bytes: u64,
    /// Ranges of the log that were deleted while the archive was off.
    pub gaps: u64,
    /// The `maxLag` of the primary, which a forced promotion waits for.
    pub max_lag_ms: Option<u64>,
    /// On a standby with `restoreTime`, why it cannot be promoted yet.
    pub primary_activity: Option<PrimaryActivity>,
    /// With [`ArchiveReason::Diverged`], the part of the log that the archive lacks.
    pub stranded_bytes: Option<u64>,
    /// On a master, the size of the stranded objects that wait to be sent again, by broker group: its own, and removed
    /// ones. `None` until it has looked.
    pub unsent_bytes: Option<std::collections::BTreeMap<String, u64>>,
    /// The broker groups in the archive that is being followed or copied.
    pub groups: Vec<String>,
    /// Which of them the cluster needs. Only from a broker whose log holds nothing that the archive lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
    /// The archive is not known to record this broker group as a member, so a restore might leave it out.
    pub awaits_admission: bool,
    /// The archive goes back to before this broker group joined, so it does not limit how far back a restore can go.
    pub has_join: bool,
}

/// An encryption key of an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ArchiveKey {
    /// Identifies the key, without revealing it.
    pub id: String,
    /// Its position among the configured keys, from 1. `None` if it is not among them.
    pub position: Option<u32>,
    /// The chunks, packs and snapshots that need it, or may need it.
    pub objects: u64,
}

/// Objects that are no longer needed, and that the storage did not delete.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Undeleted {
    /// A lower bound.
    pub objects: u64,
    /// The first failure.
    pub message: String,
}

/// The broker groups that a cluster had at a time, according to its archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Membership {
    /// `None` for the end of the archive.
    pub time_ms: Option<i64>,
    /// Whether the archive is that of `restoreUrl`.
    pub is_copy: bool,
    pub members: Vec<String>,
    /// Those that had stopped, while the archive does not record whether they were removed.
    pub uncertain: Vec<String>,
    /// The other broker groups of the archive.
    pub absent: Vec<String>,
    /// No lower index may be used for a new broker group.
    pub next_index: u32,
    /// The number of entries in all journals, which tells the newer of two reports.
    pub entries: u64,
}

/// The relation of a broker to its archive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveRole {
    /// Serves clients. The master writes the archive.
    #[default]
    Primary,
    /// Follows the archive of another cluster, and serves no clients.
    Standby,
    /// Reads an archive, and will then serve clients.
    Restoring,
}

/// What a standby knows about an owner of the archive that has not been silent for long enough to count as stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PrimaryActivity {
    /// The standby has seen an entry arrive.
    Writing,
    /// The last entry is so recent that the owner may only be idle.
    #[serde(other)]
    Unknown,
}

/// Why a broker is not simply archiving, most severe first. The variant names are the reasons of the condition `Archived`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ArchiveReason {
    /// Another cluster was promoted, and the log has messages that the archive lacks.
    Diverged,
    /// An object is missing or does not match its checksum.
    ArchiveDamaged,
    /// The archive belongs to another cluster or to another log.
    ArchiveMismatch,
    /// The encryption key is missing or wrong.
    ArchiveKeyMissing,
    /// The storage cannot create an object only if it is absent, or the archive has a later format.
    ArchiveUnsupported,
    /// The requested time or broker group is not in the archive, or the store cannot take it.
    NotRestorable,
    /// A promotion to `restoreTime` was requested while the owner still wrote. The request has no effect any more.
    PromotionRefused,
    /// A standby finds no archive of its broker group at the URL.
    ArchiveEmpty,
    /// An entry or object is missing, so the archive can be read only up to `restorable_to_ms`.
    ArchiveIncomplete,
    /// The broker may have been displaced and cannot read the journal, so it neither serves nor registers.
    AwaitingJournal,
    /// The storage does not respond, rejects requests or is too slow.
    ArchiveBehind,
    /// Another site should be the primary, but has not shown that it can take over. Messages are accepted.
    AwaitingStandby,
    /// The master has stopped accepting messages, so that the other site can take over.
    HandingOver,
    /// The log is being read from the archive.
    Restoring,
    /// The log that existed before the archive is being uploaded.
    Backfilling,
    /// The broker has caught up with another cluster's archive.
    Standby,
}

impl ArchiveReason {
    /// Returns the reason of the condition `Archived`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Diverged => "Diverged",
            Self::ArchiveEmpty => "ArchiveEmpty",
            Self::ArchiveIncomplete => "ArchiveIncomplete",
            Self::AwaitingJournal => "AwaitingJournal",
            Self::AwaitingStandby => "AwaitingStandby",
            Self::PromotionRefused => "PromotionRefused",
            Self::ArchiveDamaged => "ArchiveDamaged",
            Self::ArchiveMismatch => "ArchiveMismatch",
            Self::ArchiveKeyMissing => "ArchiveKeyMissing",
            Self::ArchiveUnsupported => "ArchiveUnsupported",
            Self::NotRestorable => "NotRestorable",
            Self::ArchiveBehind => "ArchiveBehind",
            Self::HandingOver => "HandingOver",
            Self::Restoring => "Restoring",
            Self::Backfilling => "Backfilling",
            Self::Standby => "Standby",
        }
    }

    /// Whether it is a fault, and not a step of normal operation.
    pub fn is_problem(self) -> bool {
        self <= Self::ArchiveBehind
    }
}
