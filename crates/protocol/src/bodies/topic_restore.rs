//! The progress of a restore from the archive on one master (RESTORE_TOPIC, a Gantry extension).

use serde::{Deserialize, Serialize};

/// The attribute of a topic that is being restored: `<source>@<Unix ms>`, or `<source>@deletion-<physical offset>`.
pub const RESTORING: &str = "gantry.restoring";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicRestore {
    pub state: RestoreState,
    /// Why it failed, with the remedy.
    pub error: String,
    /// The time whose state is restored, in Unix ms.
    pub time_ms: Option<i64>,
    /// The part of the archive that has been searched.
    pub read_bytes: u64,
    pub total_bytes: u64,
    /// Messages in the restored topic, or stranded messages that were sent.
    pub messages: u64,
    /// Consumer groups whose offsets were restored.
    pub consumer_groups: u64,
    /// Stranded messages that the topic already has.
    pub duplicates: u64,
    /// Stranded messages that were not sent, because they are older than the local log and may be duplicates.
    pub unchecked: u64,
    /// Stranded timer, delayed and half messages. They are not sent.
    pub pending: u64,
    /// The unique keys of the first of those.
    pub pending_ids: Vec<String>,
    /// All broker groups in the archive.
    pub archived_groups: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RestoreState {
    /// This master has no such job, for example after a failover. Start it again.
    #[default]
    Unknown,
    Running,
    /// The messages and offsets are stored, and the topic is still closed.
    Copied,
    Done,
    /// The broker group did not have the topic at that time.
    Absent,
    /// The target exists, and is not being restored.
    Exists,
    Failed,
}
