//! What outlives the runner: everything that the planner needs to find again, as one JSON.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::RocketMQCluster;
use manifest::cluster::status::ClusterStatus;
use planner::facts::{ClaimFacts, ClusterFacts, Observed};
use planner::object::{Kind, ObjectRef};
use planner::world::{Addresses, Kubernetes};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{LOOPBACK, NAMESPACE, STORAGE_CLASS, UID};

/// Of the text; a later one is refused.
const FORMAT: u32 = 1;

/// What is kept of a cluster.
#[derive(Debug)]
pub(crate) struct Kept {
    /// The one that was followed last.
    pub(crate) manifest: Option<RocketMQCluster>,
    /// Its pods are not kept. Volume claims stand for folders with stores.
    pub(crate) world: Kubernetes,
    /// Which of the places for ports a broker has.
    pub(crate) places: BTreeMap<String, u32>,
    /// What opens members' admin ports.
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

/// A volume claim as it stands in the text.
#[derive(Serialize, Deserialize)]
struct Claim {
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    requested: String,
}

/// Why a text is not understood.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    /// A later version of ours wrote it.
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
    /// Writes it as a text.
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

    /// Reads the text.
    ///
    /// # Errors
    /// A later version's text, or a broken one; the user takes the other version, or takes the file away.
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

    /// Notes the store of a member that an earlier runner left, so that it is taken and not made anew.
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

    /// A folder is as large as it is asked to be.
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
