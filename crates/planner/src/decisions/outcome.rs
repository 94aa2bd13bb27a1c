//! The result of planning: each decision adds its steps and waits to it, and the status is derived from it.

use std::collections::BTreeMap;

use manifest::cluster::status::{AdmissionChange, KeyMove};

use crate::decisions::initialization::RaftRecord;
use crate::decisions::scale_in::Progress;
use crate::records::archive::ArchiveRecord;
use crate::records::groups::Records;
use crate::step::{Step, Waiting};

/// The findings and decisions of one planning pass. The status is built from it.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) steps: Vec<Step>,
    pub(crate) waiting: Vec<Waiting>,
    pub(crate) records: Records,
    pub(crate) raft: RaftRecord,
    pub(crate) archive: ArchiveRecord,
    /// The index of the MQTT home group.
    pub(crate) mqtt_home: Option<u32>,
    /// Progress of each draining group.
    pub(crate) drains: BTreeMap<u32, Progress>,
    pub(crate) key_moves: Vec<KeyMove>,
    /// Number of name servers in the address list of brokers and clients.
    pub(crate) listed: u32,
    pub(crate) rollout: Rollout,
    /// Names of the PVCs that are being resized.
    pub(crate) resizing: Vec<String>,
    /// What admission has changed in child resources. `None` if they were not compared.
    pub(crate) admission_changes: Option<Vec<AdmissionChange>>,
    /// Reasons why the manifest cannot be applied.
    pub(crate) rejections: Vec<Waiting>,
}

/// Progress of a rolling restart.
#[derive(Default)]
pub(crate) struct Rollout {
    pub(crate) id: String,
    pub(crate) reason: String,
    pub(crate) outdated: usize,
    pub(crate) total: usize,
    pub(crate) current: Option<String>,
}
