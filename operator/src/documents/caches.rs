//! Caches of the documents: the topic, consumer group and user custom resources.
//!
//! A cache key holds the object's own namespace, but a document's cluster may be in another
//! namespace. The `name` of a key is therefore the cluster's `namespace/name`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use daemon::metrics::Metrics;
use kube::api::DynamicObject;
use manifest::documents::{Document, Kind};
use serde_json::json;

use crate::caches::{ClusterKey, Entry, Facts, Shelf};

/// Blocks deletion of a document until the topic, group or user that it declares is deleted.
pub(super) const FINALIZER: &str = "gantry.rs/reclaim";

/// A document as it was last seen.
#[derive(Debug)]
pub struct Seen {
    pub document: Document,
    pub finalizers: Vec<String>,
}

pub(super) type Cached = Arc<Entry<Seen>>;

impl Seen {
    pub(super) fn is_held(&self) -> bool {
        self.finalizers.iter().any(|finalizer| finalizer == FINALIZER)
    }
}

impl Facts for Seen {
    fn read(mut object: DynamicObject) -> Result<Seen, String> {
        object.metadata.managed_fields = None;
        let tree = json!(object);
        let kind = Kind::ALL.into_iter().find(|kind| tree["kind"] == kind.as_str()).ok_or("unknown kind")?;
        let document = Document::read(kind, &tree).map_err(|problems| problems.to_string())?;
        Ok(Seen { document, finalizers: object.metadata.finalizers.unwrap_or_default() })
    }

    /// Ignores the status and finalizers, which the operator writes itself.
    fn differs(&self, other: &Seen) -> bool {
        let (one, other) = (&self.document, &other.document);
        (one.generation, one.deleting, &one.rotate, &one.problem)
            != (other.generation, other.deleting, &other.rotate, &other.problem)
    }
}

/// Returns the cache key of a document.
pub fn shelf_key(object: &DynamicObject) -> Option<ClusterKey> {
    let (own, cluster) = (object.metadata.namespace.as_deref()?, &object.data["spec"]["clusterRef"]);
    let cluster = ClusterKey::new(cluster["namespace"].as_str().unwrap_or(own), cluster["name"].as_str()?);
    Some(ClusterKey::new(own, cluster.to_string()))
}

/// Returns the cluster that a document cache key refers to.
pub fn cluster_of(key: &ClusterKey) -> ClusterKey {
    let (namespace, name) = key.name.split_once('/').unwrap_or_default();
    ClusterKey::new(namespace, name)
}

/// One cache per document kind. Clones share the caches.
#[derive(Debug, Default, Clone)]
pub struct Shelves([Arc<Shelf<Seen>>; Kind::ALL.len()]);

impl Shelves {
    pub fn of_kind(&self, kind: Kind) -> &Arc<Shelf<Seen>> {
        &self.0[kind as usize]
    }

    /// Returns the documents of a cluster, except deleted ones that wait only for other controllers' finalizers.
    pub(super) fn of(&self, cluster: &ClusterKey) -> Vec<Cached> {
        let mut all = Vec::new();
        for shelf in &self.0 {
            for key in shelf.keys().iter().filter(|key| cluster_of(key) == *cluster) {
                all.extend(
                    shelf
                        .of(key)
                        .into_values()
                        .filter(|one| !one.facts.document.deleting || one.facts.is_held()),
                );
            }
        }
        all
    }

    /// Returns the clusters that documents refer to.
    pub(super) fn clusters(&self) -> BTreeSet<ClusterKey> {
        self.0.iter().flat_map(|shelf| shelf.keys()).map(|key| cluster_of(&key)).collect()
    }

    /// Registers the gauge that counts documents by kind and reason.
    pub fn register(&self, metrics: &Metrics) {
        let shelves = self.clone();
        let help = "Documents by kind and by the reason of their condition Ready.";
        metrics.gauges("gantry_operator_documents", help, move |emit| {
            for kind in Kind::ALL {
                let (shelf, mut counts) = (shelves.of_kind(kind), BTreeMap::<String, u32>::new());
                for one in shelf.keys().iter().flat_map(|key| shelf.of(key).into_values()) {
                    let ready = one.facts.document.status.conditions.first();
                    *counts.entry(ready.map_or("Pending", |ready| &ready.reason).to_owned()).or_default() +=
                        1;
                }
                for (reason, count) in counts {
                    emit(&[("kind", kind.as_str()), ("reason", &reason)], f64::from(count));
                }
            }
        });
    }
}
