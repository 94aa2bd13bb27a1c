//! The result of planning: each decision adds its steps and waits to it, and the status is derived from it.

use std::collections::BTreeMap;

use manifest::cluster::status::{AdmissionChange, GroupState, KeyMove};

use crate::plan::archive::ArchiveRecord;
use crate::plan::groups::Records;
use crate::plan::initialization::RaftRecord;
use crate::plan::scale_in::Progress;
use crate::status::stalled;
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
    /// A cause of failure that waiting does not fix.
    pub(crate) stuck: Option<stalled::Cause>,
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

pub(crate) fn running_groups(records: &Records) -> impl Iterator<Item = u32> {
    records.groups.iter().filter(|(_, record)| record.state != GroupState::Removing).map(|(index, _)| *index)
}
