//! The persisted state of a local cluster: everything that the planner needs after a restart of the runner, as one JSON
//! document.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::RocketMQCluster;
use manifest::cluster::status::ClusterStatus;
use planner::in_memory::{Addresses, Kubernetes};
use planner::object::{Kind, ObjectRef};
use planner::observed::{ObservedCluster, ObservedObject, ObservedPvc};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{LOOPBACK, NAMESPACE, STORAGE_CLASS, UID};

/// The format that this release writes, and the highest that it reads. Format 1 has the same fields.
const FORMAT: u32 = 2;

/// The state of a cluster that survives a restart of the runner.
#[derive(Debug)]
pub(crate) struct PersistedState {
    /// The last accepted manifest.
    pub(crate) manifest: Option<RocketMQCluster>,
    /// The in-memory Kubernetes objects. Pods are not persisted. PVCs represent store directories.
    pub(crate) kubernetes: Kubernetes,
    /// The port slot of each broker.
    pub(crate) port_slots: BTreeMap<String, u32>,
    /// The token for the members' admin ports.
    pub(crate) token: String,
}

impl Default for PersistedState {
    fn default() -> PersistedState {
        let cluster = ObservedCluster {
            namespace: NAMESPACE.to_owned(),
            uid: UID.to_owned(),
            ..ObservedCluster::default()
        };
        let kubernetes = Kubernetes::new(cluster, STORAGE_CLASS, Addresses::Fixed(LOOPBACK));
        PersistedState { manifest: None, kubernetes, port_slots: BTreeMap::new(), token: String::new() }
    }
}

/// The serialized form of a PersistentVolumeClaim.
#[derive(Serialize, Deserialize)]
struct Claim {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    requested: String,
}

/// An error in parsing the state file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    /// A newer version of Gantry wrote the file.
    #[error("has format {0}, this gantry supports format {FORMAT}")]
    NewerFormat(u32),
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
}

#[derive(Serialize, Deserialize)]
struct StateFile {
    format: u32,
    manifest: Option<RocketMQCluster>,
    generation: i64,
    finalizers: BTreeSet<String>,
    status: ClusterStatus,
    objects: Vec<Value>,
    claims: BTreeMap<String, Claim>,
    #[serde(rename = "places")]
    port_slots: BTreeMap<String, u32>,
    token: String,
    last: u64,
}

#[derive(Deserialize)]
struct FormatHeader {
    format: u32,
}

impl PersistedState {
    /// Serializes the state as JSON.
    pub(crate) fn encode(&self) -> String {
        let kubernetes = &self.kubernetes;
        let claims = kubernetes.claims.values().map(|claim| {
            let ObservedPvc { name, labels, annotations, requested, .. } = claim.clone();
            (name, Claim { labels, annotations, requested })
        });

        let text = StateFile {
            format: FORMAT,
            manifest: self.manifest.clone(),
            generation: kubernetes.cluster.generation,
            finalizers: kubernetes.cluster.finalizers.clone(),
            status: kubernetes.cluster.status.clone(),
            objects: kubernetes.objects.values().map(|observed| observed.json.clone()).collect(),
            claims: claims.collect(),
            port_slots: self.port_slots.clone(),
            token: self.token.clone(),
            last: kubernetes.last_id,
        };
        serde_json::to_string_pretty(&text).expect("plain data always serializes to JSON")
    }

    /// Parses the state from JSON.
    ///
    /// # Errors
    /// The format is newer than this version supports, or the JSON is malformed.
    pub(crate) fn decode(text: &str) -> Result<PersistedState, StateError> {
        let head: FormatHeader = serde_json::from_str(text)?;
        if head.format > FORMAT {
            return Err(StateError::NewerFormat(head.format));
        }
        let text: StateFile = serde_json::from_str(text)?;
        let name =
            text.manifest.as_ref().and_then(|manifest| manifest.metadata.name.clone()).unwrap_or_default();
        let owner = ObservedCluster { name, uid: UID.to_owned(), ..ObservedCluster::default() };
        let objects = text.objects.into_iter().filter_map(|json| {
            let kind = Kind::ALL.into_iter().find(|kind| json["kind"] == kind.as_str())?;
            let name = json.pointer("/metadata/name")?.as_str()?.to_owned();
            Some((ObjectRef { kind, name }, ObservedObject::read(json, &owner)))
        });
        let mut state = PersistedState {
            manifest: text.manifest,
            port_slots: text.port_slots,
            token: text.token,
            ..PersistedState::default()
        };
        state.kubernetes.objects = objects.collect();
        state.kubernetes.last_id = text.last;
        let cluster = &mut state.kubernetes.cluster;
        (cluster.generation, cluster.finalizers, cluster.status) =
            (text.generation, text.finalizers, text.status);
        for (name, Claim { labels, annotations, requested }) in text.claims {
            state.add_claim(ObservedPvc { name, labels, annotations, requested, ..ObservedPvc::default() });
        }
        Ok(state)
    }

    /// Records a store that an earlier runner left, so that it is reused instead of recreated.
    pub(crate) fn adopt(&mut self, manifest: &RocketMQCluster, pod: &str, group: u32) {
        let requested = manifest.spec.brokers.storage.size.clone().unwrap_or_default();
        let cluster = manifest.metadata.name.clone().unwrap_or_default();
        let labels = planner::labels::selector(&cluster, planner::labels::Part::Group(group));
        self.add_claim(ObservedPvc {
            name: format!("data-{pod}"),
            labels,
            requested,
            ..ObservedPvc::default()
        });
    }

    /// Adds a claim whose capacity equals its request, because a directory has no fixed size.
    fn add_claim(&mut self, claim: ObservedPvc) {
        let claim = ObservedPvc {
            uid: claim.name.clone(),
            capacity: Some(claim.requested.clone()),
            storage_class: Some(STORAGE_CLASS.to_owned()),
            ..claim
        };
        self.kubernetes.claims.insert(claim.name.clone(), claim);
    }
}
