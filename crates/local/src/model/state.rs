//! The persisted state of a local cluster: everything that the planner needs after a restart of the runner, as one JSON
//! document.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::RocketMQCluster;
use manifest::cluster::status::ClusterStatus;
use planner::facts::{ClaimFacts, ClusterFacts, Observed};
use planner::object::{Kind, ObjectRef};
use planner::world::{Addresses, Kubernetes};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{LOOPBACK, NAMESPACE, STORAGE_CLASS, UID};

/// Version of the file format. Newer versions are rejected.
const FORMAT: u32 = 1;

/// The state of a cluster that survives a restart of the runner.
#[derive(Debug)]
pub(crate) struct Kept {
    /// The last accepted manifest.
    pub(crate) manifest: Option<RocketMQCluster>,
    /// The in-memory Kubernetes objects. Pods are not persisted. PVCs represent store directories.
    pub(crate) world: Kubernetes,
    /// The port slot of each broker.
    pub(crate) places: BTreeMap<String, u32>,
    /// The token for the members' admin ports.
    pub(crate) token: String,
}

impl Default for Kept {
    fn default() -> Kept {
        let cluster =
            ClusterFacts { namespace: NAMESPACE.to_owned(), uid: UID.to_owned(), ..ClusterFacts::default() };
        let world = Kubernetes::new(cluster, STORAGE_CLASS, Addresses::One(LOOPBACK));
        Kept { manifest: None, world, places: BTreeMap::new(), token: String::new() }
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
    #[error("has format {0}, this gantry knows {FORMAT}")]
    Later(u32),
    #[error(transparent)]
    Broken(#[from] serde_json::Error),
}

#[derive(Serialize, Deserialize)]
struct Text {
    format: u32,
    manifest: Option<RocketMQCluster>,
    generation: i64,
    finalizers: BTreeSet<String>,
    status: ClusterStatus,
    objects: Vec<Value>,
    claims: BTreeMap<String, Claim>,
    places: BTreeMap<String, u32>,
    token: String,
    last: u64,
}

#[derive(Deserialize)]
struct Head {
    format: u32,
}

impl Kept {
    /// Serializes the state as JSON.
    pub(crate) fn encode(&self) -> String {
        let world = &self.world;
        let claims = world.claims.values().map(|claim| {
            let ClaimFacts { name, labels, annotations, requested, .. } = claim.clone();
            (name, Claim { labels, annotations, requested })
        });
        let text = Text {
            format: FORMAT,
            manifest: self.manifest.clone(),
            generation: world.cluster.generation,
            finalizers: world.cluster.finalizers.clone(),
            status: world.cluster.status.clone(),
            objects: world.objects.values().map(|observed| observed.json.clone()).collect(),
            claims: claims.collect(),
            places: self.places.clone(),
            token: self.token.clone(),
            last: world.last,
        };
        serde_json::to_string_pretty(&text).expect("plain data always has a JSON text")
    }

    /// Parses the state from JSON.
    ///
    /// # Errors
    /// The format is newer than this version supports, or the JSON is malformed.
    pub(crate) fn decode(text: &str) -> Result<Kept, StateError> {
        let head: Head = serde_json::from_str(text)?;
        if head.format > FORMAT {
            return Err(StateError::Later(head.format));
        }
        let text: Text = serde_json::from_str(text)?;
        let objects = text.objects.into_iter().filter_map(|json| {
            let kind = Kind::ALL.into_iter().find(|kind| json["kind"] == kind.as_str())?;
            let name = json.pointer("/metadata/name")?.as_str()?.to_owned();
            Some((ObjectRef { kind, name }, Observed::read(json, UID)))
        });
        let mut kept =
            Kept { manifest: text.manifest, places: text.places, token: text.token, ..Kept::default() };
        kept.world.objects = objects.collect();
        kept.world.last = text.last;
        let cluster = &mut kept.world.cluster;
        (cluster.generation, cluster.finalizers, cluster.status) =
            (text.generation, text.finalizers, text.status);
        for (name, Claim { labels, annotations, requested }) in text.claims {
            kept.add_claim(ClaimFacts { name, labels, annotations, requested, ..ClaimFacts::default() });
        }
        Ok(kept)
    }

    /// Records a store that an earlier runner left, so that it is reused instead of recreated.
    pub(crate) fn adopt(&mut self, manifest: &RocketMQCluster, pod: &str, group: u32) {
        let requested = manifest.spec.brokers.storage.size.clone().unwrap_or_default();
        let cluster = manifest.metadata.name.clone().unwrap_or_default();
        let labels = planner::labels::selector(&cluster, planner::labels::Part::Group(group));
        self.add_claim(ClaimFacts {
            name: format!("data-{pod}"),
            labels,
            requested,
            ..ClaimFacts::default()
        });
    }

    /// Adds a claim whose capacity equals its request, because a directory has no fixed size.
    fn add_claim(&mut self, claim: ClaimFacts) {
        let claim = ClaimFacts {
            uid: claim.name.clone(),
            capacity: Some(claim.requested.clone()),
            storage_class: Some(STORAGE_CLASS.to_owned()),
            ..claim
        };
        self.world.claims.insert(claim.name.clone(), claim);
    }
}
