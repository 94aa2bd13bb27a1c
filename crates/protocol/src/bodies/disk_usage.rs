//! What a broker reports about its disk, a Gantry extension. Times are Unix milliseconds by the broker's clock.

use serde::{Deserialize, Serialize};

use crate::reasons::Holder;

/// The response to GET_DISK_USAGE (19120): everything that a forecast depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DiskUsage {
    pub now_ms: i64,
    /// The space that the store can use. The thresholds apply to each entry.
    pub volumes: Vec<Volume>,

    pub log_begin: u64,
    pub log_end: u64,
    pub segment_bytes: u64,
    /// Size of the index and the checksums of the newest complete segment.
    pub index_bytes: u64,
    /// The store time of the first record.
    pub oldest_ms: Option<i64>,
    /// The ends of complete segments, the oldest first. For a long log, only every n-th.
    pub segments: Vec<LogMark>,
    /// The end of the log during the last hour or since the broker's start, the oldest first.
    pub recent_ends: Vec<LogMark>,

    pub retention_ms: i64,
    /// Usage from which expired segments are deleted at any hour.
    pub expiry_percent: u8,
    /// Usage from which unexpired segments are deleted; `None` if they never are.
    pub early_deletion_percent: Option<u8>,
    pub rejection_percent: u8,
    /// When a segment that had neither expired nor been archived was last deleted, since the broker's start.
    pub deleted_early_ms: Option<i64>,
    /// With an archive, the physical offset from which the log is kept until it is archived.
    pub archived_end: Option<u64>,
    /// Whether the archive is known to be failing or behind.
    pub is_archive_behind: bool,
    /// Whether pending messages protect the oldest complete segment.
    pub is_oldest_pinned: bool,
    /// Whether a master knows that all readers are in the last segments, so that a full disk can delete the rest.
    pub is_consumed: bool,
    /// Who holds messages beyond their retention time. Only a master knows.
    pub holder: Option<Holder>,
}

/// How much of the log its readers no longer need, as physical offsets. The default releases nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Released {
    /// Everybody has read the log before this offset, so a full disk may delete it before it expires.
    pub consumed_end: u64,
    /// The log before this offset may be deleted when it expires.
    pub expirable_end: u64,
}

impl Released {
    /// The keys of both offsets in a master's runtime statistics.
    pub const KEYS: [&str; 2] = ["commitLogConsumedOffset", "commitLogExpirableOffset"];
    /// The header field in which a slave that asks for those statistics says how much of the log it wants to delete.
    pub const WANTED_FIELD: &str = "wantedOffset";

    /// Releases all of the log before an offset.
    pub fn before(end: u64) -> Released {
        Released { consumed_end: end, expirable_end: end }
    }

    /// Releases nothing from an offset on.
    pub fn up_to(self, end: u64) -> Released {
        Released { consumed_end: self.consumed_end.min(end), expirable_end: self.expirable_end.min(end) }
    }
}

/// A limit on the size of a store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    pub total_bytes: u64,
    pub used_bytes: u64,
}

/// Where the log ended at a time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LogMark {
    pub time_ms: i64,
    pub physical: u64,
}

/// The response to GET_TOPIC_SIZES (19121).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicSizes {
    /// Size of the log, which also holds the records of deleted topics.
    pub log_bytes: u64,
    /// The topics that have records in the log, the largest first.
    pub topics: Vec<TopicSize>,
    /// The number of further topics, which do not fit into the response.
    pub omitted: u64,
}

/// The records of one topic in a broker's log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicSize {
    pub topic: String,
    pub messages: u64,
    /// `None` if its index could not be read in time.
    pub bytes: Option<u64>,
    /// Whether `bytes` is extrapolated from a sample of the messages.
    pub estimated: bool,
}
