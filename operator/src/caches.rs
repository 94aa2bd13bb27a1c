//! In-memory caches of the watched objects, reduced to the input of the `planner` crate.
//!
//! Objects are stored as serialized JSON without managed fields, because parsing them again is cheaper than retaining
//! the parsed tree. For pods, PVCs, nodes and storage classes, only the extracted fields are stored.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use kube::api::DynamicObject;
use manifest::LAST_APPLIED;
use parking_lot::{Mutex, RwLock};
use planner::labels::DESIRED_STATE_HASH;
use planner::object::Kind;
use planner::observed::{ObservedNode, ObservedPod, ObservedPvc, ObservedStorageClass};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::patch;

/// Number of tombstones retained per kind. They are needed because the response to a write can arrive after the
/// object's delete event.
const MAX_TOMBSTONES: usize = 512;

/// The namespace and name of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ClusterKey {
    pub namespace: String,
    pub name: String,
}

impl ClusterKey {
    pub fn new(namespace: impl Into<String>, name: impl Into<String>) -> ClusterKey {
        ClusterKey { namespace: namespace.into(), name: name.into() }
    }

    /// Returns the key for objects that belong to no cluster.
    pub fn unowned() -> ClusterKey {
        ClusterKey::default()
    }
}

impl std::fmt::Display for ClusterKey {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}/{}", self.namespace, self.name)
    }
}

/// A cached object.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry<T> {
    pub uid: String,
    pub resource_version: String,
    pub value: T,
}

/// The cached representation of one kind of object.
pub trait Cacheable: PartialEq + Send + Sync + Sized + 'static {
    /// Converts an API object to its cached representation.
    ///
    /// # Errors
    /// The object cannot be parsed.
    fn read(object: DynamicObject) -> Result<Self, String>;

    /// Returns whether the difference could change the plan.
    fn differs(&self, other: &Self) -> bool {
        self != other
    }

    /// Returns whether the desired state differs. Status updates do not count.
    fn spec_differs(&self, other: &Self) -> bool {
        self.differs(other)
    }
}

impl<T: Cacheable> Entry<T> {
    /// Converts an API object to a cache entry.
    ///
    /// # Errors
    /// The object cannot be parsed.
    pub fn read(object: DynamicObject) -> Result<Entry<T>, String> {
        let uid = object.metadata.uid.clone().unwrap_or_default();
        let resource_version = object.metadata.resource_version.clone().unwrap_or_default();
        Ok(Entry { uid, resource_version, value: T::read(object)? })
    }
}

type EntriesByName<T> = BTreeMap<String, Arc<Entry<T>>>;

/// Cached objects of one kind, indexed by cluster and name.
#[derive(Debug)]
pub struct Cache<T> {
    entries: RwLock<HashMap<ClusterKey, EntriesByName<T>>>,
    /// The UID of each removed object and its resource version at removal. A deleted object never returns. An object
    /// that only lost its label returns with a later version when the label is restored.
    tombstones: Mutex<VecDeque<(String, String)>>,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Cache { entries: RwLock::default(), tombstones: Mutex::default() }
    }
}

impl<T: Cacheable> Cache<T> {
    /// Stores an object, unless a newer version is cached or the object has been removed. Returns whether the change
    /// could affect the plan.
    pub fn put(&self, key: &ClusterKey, name: &str, entry: Entry<T>) -> bool {
        let mut entries = self.entries.write();
        let is_removed = |(uid, version): &(String, String)| {
            *uid == entry.uid && !is_older(version, &entry.resource_version)
        };
        if self.tombstones.lock().iter().any(is_removed) {
            return false;
        }

        // The cluster label may have changed, and an object belongs to only one cluster.
        for (other, by_name) in entries.iter_mut() {
            if other.namespace == key.namespace
                && other != key
                && by_name.get(name).is_some_and(|cached| cached.uid == entry.uid)
            {
                by_name.remove(name);
            }
        }

        let by_name = entries.entry(key.clone()).or_default();
        let cached = by_name.get(name).filter(|cached| cached.uid == entry.uid);
        if cached.is_some_and(|cached| is_older(&entry.resource_version, &cached.resource_version)) {
            return false;
        }

        let changed = cached.is_none_or(|cached| cached.value.differs(&entry.value));
        by_name.insert(name.to_owned(), Arc::new(entry));
        changed
    }

    /// Removes the object with this UID and returns its cluster. `version` is the resource version at removal. With
    /// `None`, the UID is treated as permanently deleted.
    pub fn remove(
        &self,
        namespace: &str,
        name: &str,
        uid: &str,
        version: Option<&str>,
    ) -> Option<ClusterKey> {
        let mut entries = self.entries.write();
        {
            let mut tombstones = self.tombstones.lock();
            if tombstones.len() == MAX_TOMBSTONES {
                tombstones.pop_front();
            }
            tombstones.push_back((uid.to_owned(), version.unwrap_or_default().to_owned()));
        }

        let has_uid = |by_name: &EntriesByName<T>| by_name.get(name).is_some_and(|cached| cached.uid == uid);
        let key =
            entries.iter().find(|(key, by_name)| key.namespace == namespace && has_uid(by_name))?.0.clone();
        if let Some(by_name) = entries.get_mut(&key) {
            by_name.remove(name);
            if by_name.is_empty() {
                entries.remove(&key);
            }
        }
        Some(key)
    }

    /// After a relist of `namespace` (`None` for all namespaces), removes the objects that were not listed. Returns the
    /// affected clusters.
    pub fn retain(&self, namespace: Option<&str>, listed: &dyn Fn(&str, &str) -> bool) -> Vec<ClusterKey> {
        let mut affected = Vec::new();
        self.entries.write().retain(|key, by_name| {
            if namespace.is_some_and(|namespace| namespace != key.namespace) {
                return true;
            }

            let before = by_name.len();
            by_name.retain(|name, _| listed(&key.namespace, name));
            if by_name.len() < before {
                affected.push(key.clone());
            }
            !by_name.is_empty()
        });
        affected
    }

    pub fn get(&self, key: &ClusterKey, name: &str) -> Option<Arc<Entry<T>>> {
        self.entries.read().get(key)?.get(name).cloned()
    }

    /// Returns all objects of a cluster.
    pub fn list(&self, key: &ClusterKey) -> EntriesByName<T> {
        self.entries.read().get(key).cloned().unwrap_or_default()
    }

    /// Returns the clusters that have objects in this cache.
    pub fn keys(&self) -> Vec<ClusterKey> {
        self.entries.read().keys().cloned().collect()
    }
}

/// Compares two resource versions of one object. Versions that are not numeric are never considered older.
fn is_older(version: &str, than: &str) -> bool {
    matches!((version.parse::<u64>(), than.parse::<u64>()), (Ok(version), Ok(than)) if version < than)
}

/// The caches of all watched kinds, except topic, consumer group and user resources (see `documents/caches.rs`).
#[derive(Debug, Default)]
pub struct Caches {
    pub clusters: Arc<Cache<Json>>,
    /// Indexed by the kind's position in [`Kind::ALL`].
    pub children: [Arc<Cache<Json>>; Kind::ALL.len()],
    pub pods: Arc<Cache<PodEntry>>,
    pub claims: Arc<Cache<ObservedPvc>>,
    pub nodes: Arc<Cache<ObservedNode>>,
    pub storage_classes: Arc<Cache<ObservedStorageClass>>,
}

impl Caches {
    /// Returns the cache of a child resource kind.
    pub fn children_of(&self, kind: Kind) -> &Arc<Cache<Json>> {
        let index = Kind::ALL.iter().position(|cached| *cached == kind);
        // A planner test checks that `Kind::ALL` is complete.
        &self.children[index.unwrap_or_default()]
    }
}

/// An object stored as serialized JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Json(Box<[u8]>);

impl Json {
    /// Returns whether the serialized JSON contains `text`. Much cheaper than [`Json::to_value`].
    pub fn contains(&self, text: &str) -> bool {
        std::str::from_utf8(&self.0).is_ok_and(|json| json.contains(text))
    }

    /// Parses the stored JSON.
    pub fn to_value(&self) -> Value {
        // Cannot fail: `serde_json` produced these bytes.
        serde_json::from_slice(&self.0).unwrap_or_default()
    }
}

impl Cacheable for Json {
    fn read(mut object: DynamicObject) -> Result<Json, String> {
        let has_drifted = patch::has_conflicting_manager(&object);
        object.metadata.managed_fields = None;
        if let Some(annotations) = &mut object.metadata.annotations {
            // The last-applied annotation is as large as the object, and is needed only to detect manifest keys
            // with a null value, which `kubectl apply` omits from the object itself.
            annotations.retain(|name, text| name != LAST_APPLIED || manifest::has_null(text));
            // Another writer changed the object, so the hash does not describe it. Without the hash, the planner
            // applies the object again.
            if has_drifted {
                annotations.remove(DESIRED_STATE_HASH);
            }
        }

        let text = serde_json::to_vec(&object).map_err(|error| error.to_string())?;
        Ok(Json(text.into_boxed_slice()))
    }

    fn spec_differs(&self, other: &Json) -> bool {
        let desired_state = |json: &Json| {
            let mut tree = json.to_value();
            tree["status"] = Value::Null;
            tree["metadata"]["resourceVersion"] = Value::Null;
            tree
        };
        desired_state(self) != desired_state(other)
    }
}

/// A pod's observed state and network address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodEntry {
    pub observed: ObservedPod,
    pub ip: Option<IpAddr>,
    /// Container ports by name.
    pub ports: BTreeMap<String, u16>,
}

impl Cacheable for PodEntry {
    fn read(object: DynamicObject) -> Result<PodEntry, String> {
        let pod: Pod = typed(object)?;
        let containers = pod.spec.as_ref().map(|spec| spec.containers.as_slice()).unwrap_or_default();
        let ports = containers.iter().flat_map(|container| container.ports.as_deref().unwrap_or_default());
        let ports = ports
            .filter_map(|port| Some((port.name.clone()?, u16::try_from(port.container_port).ok()?)))
            .collect();
        let ip = pod.status.as_ref().and_then(|status| status.pod_ip.as_ref()?.parse().ok());
        Ok(PodEntry { observed: ObservedPod::read(&pod), ip, ports })
    }

    /// Ignores the resource version, which changes with every kubelet status update.
    fn differs(&self, other: &PodEntry) -> bool {
        let stripped =
            |pod: &PodEntry| ObservedPod { resource_version: String::new(), ..pod.observed.clone() };
        (self.ip, &self.ports) != (other.ip, &other.ports) || stripped(self) != stripped(other)
    }
}

impl Cacheable for ObservedPvc {
    fn read(object: DynamicObject) -> Result<ObservedPvc, String> {
        Ok(ObservedPvc::read(&typed(object)?))
    }

    /// Ignores the resource version, which changes with every update from the storage driver.
    fn differs(&self, other: &ObservedPvc) -> bool {
        let stripped = |claim: &ObservedPvc| ObservedPvc { resource_version: String::new(), ..claim.clone() };
        stripped(self) != stripped(other)
    }
}

impl Cacheable for ObservedNode {
    fn read(object: DynamicObject) -> Result<ObservedNode, String> {
        Ok(ObservedNode::read(&typed(object)?))
    }
}

impl Cacheable for ObservedStorageClass {
    fn read(object: DynamicObject) -> Result<ObservedStorageClass, String> {
        Ok(ObservedStorageClass::read(&typed(object)?))
    }
}

fn typed<K: DeserializeOwned>(object: DynamicObject) -> Result<K, String> {
    serde_json::to_value(object).and_then(serde_json::from_value).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(uid: &str, version: &str, data: &str) -> DynamicObject {
        let json = json!({
            "metadata": {
                "name": "child", "namespace": "ns", "uid": uid, "resourceVersion": version,
                "managedFields": [{ "manager": "someone" }], "annotations": { LAST_APPLIED: "{}", "a": "b" },
            },
            "data": { "key": data },
        });
        serde_json::from_value(json).unwrap()
    }

    fn entry(uid: &str, version: &str, data: &str) -> Entry<Json> {
        Entry::read(object(uid, version, data)).unwrap()
    }

    #[test]
    fn stale_version_does_not_replace_a_newer_one() {
        let (cache, key) = (Cache::<Json>::default(), ClusterKey::new("ns", "c"));
        assert!(cache.put(&key, "child", entry("1", "9", "old")));
        assert!(cache.put(&key, "child", entry("1", "10", "new")));
        assert!(!cache.put(&key, "child", entry("1", "9", "old")));
        assert!(!cache.put(&key, "child", entry("1", "10", "new")));
        assert_eq!(cache.get(&key, "child").unwrap().value.to_value()["data"]["key"], "new");
        // The object is recreated, so the versions of its predecessor are irrelevant.
        assert_eq!(cache.remove("ns", "child", "0", None), None);
        assert!(cache.put(&key, "child", entry("2", "8", "again")));
        assert_eq!(cache.remove("ns", "child", "1", None), None);
        assert_eq!(cache.remove("ns", "child", "2", None), Some(key.clone()));
        assert!(cache.keys().is_empty());
        // A write response arrives after the delete event.
        assert!(!cache.put(&key, "child", entry("2", "9", "gone")));
        assert!(cache.keys().is_empty());
    }

    #[test]
    fn child_is_cached_again_when_its_label_is_restored() {
        let (cache, key) = (Cache::<Json>::default(), ClusterKey::new("ns", "c"));
        cache.put(&key, "child", entry("1", "7", ""));
        // A watch with a label selector reports a removed label as a deletion.
        assert_eq!(cache.remove("ns", "child", "1", Some("9")), Some(key.clone()));
        assert!(!cache.put(&key, "child", entry("1", "8", "a late response")));
        assert!(cache.put(&key, "child", entry("1", "10", "")));
    }

    #[test]
    fn child_belongs_to_one_cluster_and_is_removed_when_not_relisted() {
        let (cache, first, second) =
            (Cache::<Json>::default(), ClusterKey::new("ns", "a"), ClusterKey::new("ns", "b"));
        cache.put(&first, "child", entry("1", "1", ""));
        cache.put(&second, "child", entry("1", "2", ""));
        assert!(cache.list(&first).is_empty());
        assert_eq!(cache.retain(Some("other"), &|_, _| false), []);
        assert_eq!(cache.retain(Some("ns"), &|_, _| false), vec![second.clone()]);
        assert!(cache.list(&second).is_empty());
    }

    #[test]
    fn managed_fields_and_last_applied_annotation_are_not_cached() {
        let stored = entry("1", "1", "x").value.to_value();
        assert_eq!(stored["metadata"]["annotations"], json!({ "a": "b" }));
        assert_eq!(stored["metadata"]["managedFields"], Value::Null);
    }

    #[test]
    fn new_resource_version_alone_is_not_a_pod_change() {
        let pod = |version: &str, ready: &str| {
            let json = json!({
                "metadata": { "name": "p", "resourceVersion": version },
                "spec": { "containers": [{ "name": "broker", "ports": [{ "name": "admin", "containerPort": 5558 }] }] },
                "status": { "podIP": "10.0.0.1", "conditions": [{ "type": "Ready", "status": ready }] },
            });
            PodEntry::read(serde_json::from_value(json).unwrap()).unwrap()
        };
        assert!(!pod("1", "True").differs(&pod("2", "True")));
        assert!(pod("1", "True").differs(&pod("1", "False")));
        assert_eq!(pod("1", "True").ports["admin"], 5558);
        assert_eq!(pod("1", "True").ip, Some("10.0.0.1".parse().unwrap()));
    }
}
