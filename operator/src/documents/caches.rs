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

use crate::caches::{Cache, Cacheable, ClusterKey, Entry};

/// Blocks deletion of a document until the topic, group or user that it declares is deleted.
pub(super) const FINALIZER: &str = "gantry.rs/reclaim";

/// A cached document and its finalizers.
#[derive(Debug, PartialEq)]
pub struct CachedDocument {
    pub document: Document,
    pub finalizers: Vec<String>,
}

pub(super) type DocumentEntry = Arc<Entry<CachedDocument>>;

impl CachedDocument {
    pub(super) fn has_finalizer(&self) -> bool {
        self.finalizers.iter().any(|finalizer| finalizer == FINALIZER)
    }
}

impl Cacheable for CachedDocument {
    fn read(mut object: DynamicObject) -> Result<CachedDocument, String> {
        object.metadata.managed_fields = None;
        let tree = json!(object);
        let kind = Kind::ALL.into_iter().find(|kind| tree["kind"] == kind.as_str()).ok_or("unknown kind")?;
        let document = Document::read(kind, &tree).map_err(|problems| problems.to_string())?;
        Ok(CachedDocument { document, finalizers: object.metadata.finalizers.unwrap_or_default() })
    }

    /// Ignores the status and finalizers, which the operator writes itself.
    fn differs(&self, other: &CachedDocument) -> bool {
        let one = &self.document;
        let other = &other.document;
        (one.generation, one.deleting, &one.rotate, &one.problem)
            != (other.generation, other.deleting, &other.rotate, &other.problem)
    }
}

/// Returns the cache key of a document.
pub fn cache_key(object: &DynamicObject) -> Option<ClusterKey> {
    let own = object.metadata.namespace.as_deref()?;
    let cluster = &object.data["spec"]["clusterRef"];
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
pub struct DocumentCaches([Arc<Cache<CachedDocument>>; Kind::ALL.len()]);

impl DocumentCaches {
    pub fn of_kind(&self, kind: Kind) -> &Arc<Cache<CachedDocument>> {
        &self.0[kind as usize]
    }

    /// Returns the documents of a cluster, except deleted ones that wait only for other controllers' finalizers.
    pub(super) fn list(&self, cluster: &ClusterKey) -> Vec<DocumentEntry> {
        let mut all = Vec::new();
        for cache in &self.0 {
            for key in cache.keys().iter().filter(|key| cluster_of(key) == *cluster) {
                all.extend(
                    cache
                        .list(key)
                        .into_values()
                        .filter(|one| !one.value.document.deleting || one.value.has_finalizer()),
                );
            }
        }
        all
    }

    /// Returns the clusters that documents refer to.
    pub(super) fn clusters(&self) -> BTreeSet<ClusterKey> {
        self.0.iter().flat_map(|cache| cache.keys()).map(|key| cluster_of(&key)).collect()
    }

    /// Registers the gauge that counts documents by kind and reason.
    pub fn register(&self, metrics: &Metrics) {
        let caches = self.clone();
        let help = "Documents by kind and by the reason of their condition Ready.";
        metrics.gauges("gantry_operator_documents", help, move |emit| {
            for kind in Kind::ALL {
                let cache = caches.of_kind(kind);
                let mut counts = BTreeMap::<String, u32>::new();
                for one in cache.keys().iter().flat_map(|key| cache.list(key).into_values()) {
                    let ready = one.value.document.status.conditions.first();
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
