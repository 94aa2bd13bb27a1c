//! What a broker reports about the archive of its broker group. Times are Unix milliseconds.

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
    pub reason: Option<ArchiveReason>,
    /// Explains `reason`, with the remedy.
    pub message: String,
    pub restorable_from_ms: Option<i64>,
    pub restorable_to_ms: Option<i64>,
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
    /// With [`ArchiveReason::Diverged`], the part of the log that the archive lacks.
    pub stranded_bytes: Option<u64>,
    /// The broker groups in the archive that is being followed or copied.
    pub groups: Vec<String>,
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

/// The variant names are the reasons of the condition `Archived`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArchiveReason {
    /// The log that existed before the archive is being uploaded.
    Backfilling,
    /// The storage does not respond, rejects requests or is too slow.
    ArchiveBehind,
    /// The storage cannot create an object only if it is absent, or the archive has a later format.
    ArchiveUnsupported,
    /// The archive belongs to another cluster or to another log.
    ArchiveMismatch,
    /// An object is missing or does not match its checksum.
    ArchiveDamaged,
    /// The encryption key is missing or wrong.
    ArchiveKeyMissing,
    /// The requested time or broker group is not in the archive, or the store cannot take it.
    NotRestorable,
    /// The log is being read from the archive.
    Restoring,
    /// The broker has caught up with another cluster's archive.
    Standby,
    /// The master has stopped accepting messages, so that the other site can take over.
    HandingOver,
    /// Another cluster was promoted, and the log has messages that the archive lacks.
    Diverged,
}
