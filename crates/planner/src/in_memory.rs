//! An in-memory Kubernetes that holds one cluster. It stores objects like an API server, executes steps, and simulates
//! the StatefulSet and Deployment controllers. Dry runs, `gantry up` and the model tests share it, so each step has one
//! simulated implementation.
//!
//! The caller simulates the rest: pod startup, member responses and volume contents.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::facts::{ClaimFacts, ClusterFacts, Facts, Observed, OnlyHere, PodFacts};
use crate::labels::FINALIZER;
use crate::names::{DATA, ordinal_of};
use crate::object::{Kind, Object, ObjectRef};
use crate::step::{Action, Order};
pub use written::Addresses;

mod deployments;
mod written;

/// Placeholder for a generated secret value, in base64.
const DRAWN: &str = "ZHJhd24=";

/// The state that an API server stores for one cluster.
#[derive(Debug, Clone)]
pub struct Kubernetes {
    pub cluster: ClusterFacts,
    pub objects: BTreeMap<ObjectRef, Observed>,
    pub pods: BTreeMap<String, PodFacts>,
    pub claims: BTreeMap<String, ClaimFacts>,
    /// Default StorageClass for PVCs that name none.
    pub storage_class: String,
    pub addresses: Addresses,
    /// The last number assigned as a uid or resource version.
    pub last: u64,
    /// Entries that the last write put into maps shared with other writers. The next write removes only these.
    written: BTreeMap<ObjectRef, Value>,
}

/// The result of executing a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Taken {
    Done,
    /// The target has changed or was deleted since the step was planned. Nothing was done.
    TooLate,
    /// The named PVC and the data on its volume were deleted.
    Freed(String),
    /// Nothing was written. The caller must perform this call on the members.
    Asks(Errand),
}

/// A call to members that a step requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Errand {
    /// Applies live settings on a broker.
    Push { pod: String, properties: BTreeMap<String, String> },
    /// Copies the topics and subscription groups of other groups to a new group.
    CopyMetadata { from: Vec<u32>, to: u32 },
    /// Copies the topics and subscription groups that exist only on a draining group to the other groups.
    HandOver { from: u32, what: OnlyHere },
    /// Sends a command to a controller.
    Order { pod: String, order: Order },
}

/// Changes made by the StatefulSet and Deployment controllers, with the names of the created pods and PVCs.
#[derive(Debug, Default)]
pub struct Ran {
    pub pods: Vec<String>,
    pub claims: Vec<String>,
    /// Whether anything changed.
    pub changed: bool,
}

impl Kubernetes {
    /// Creates an instance that contains only the `RocketMQCluster` object.
    pub fn new(cluster: ClusterFacts, storage_class: &str, addresses: Addresses) -> Kubernetes {
        Kubernetes {
            cluster,
            objects: BTreeMap::new(),
            pods: BTreeMap::new(),
            claims: BTreeMap::new(),
            storage_class: storage_class.to_owned(),
            addresses,
            last: 0,
            written: BTreeMap::new(),
        }
    }

    /// Returns the part of the observed state that comes from the API server.
    pub fn facts(&self) -> Facts {
        Facts {
            cluster: self.cluster.clone(),
            objects: self.objects.clone(),
            pods: self.pods.values().cloned().collect(),
            claims: self.claims.values().cloned().collect(),
            ..Facts::default()
        }
    }

    /// Returns a new unique number for a uid or resource version.
    pub fn fresh(&mut self) -> String {
        self.last += 1;
        self.last.to_string()
    }

    /// Whether the cluster was deleted and has no finalizers left.
    pub fn is_gone(&self) -> bool {
        self.cluster.deleting && self.cluster.finalizers.is_empty()
    }

    /// Whether the action's preconditions, such as uid and resource version, still hold.
    pub fn holds(&self, action: &Action) -> bool {
        let is = |known: Option<(&String, &String)>, uid: &String, version: Option<&String>| {
            known.is_some_and(|known| known.0 == uid && version.is_none_or(|read| read == known.1))
        };
        let object = |name: &ObjectRef| self.objects.get(name).map(|it| (&it.uid, &it.resource_version));
        let pod = |name: &String| self.pods.get(name).map(|it| (&it.uid, &it.resource_version));
        let claim = |name: &String| self.claims.get(name).map(|it| (&it.uid, &it.resource_version));
        match action {
            Action::AddFinalizer => !self.cluster.deleting,
            Action::RemoveFinalizer | Action::RecordStatus(_) => !self.is_gone(),
            Action::Create(made) | Action::CreateSecret { object: made, .. } => {
                !self.objects.contains_key(&made.reference)
            }
            Action::Apply { object: changed, uid, resource_version } => {
                is(object(&changed.reference), uid, resource_version.as_ref())
            }
            Action::Issue(issue) => self.holds(&issue.with(BTreeMap::new())),
            Action::Delete { object: gone, uid } => is(object(gone), uid, None),
            Action::OrphanStatefulSet { name, uid } => {
                is(object(&ObjectRef::new(Kind::StatefulSet, name)), uid, None)
            }
            Action::PushConfig { pod, .. } | Action::Order { pod, .. } => self.pods.contains_key(pod),
            Action::CopyMetadata { .. } | Action::HandOver { .. } => true,
            Action::Evict { pod: gone, uid, resource_version }
            | Action::DeletePod { pod: gone, uid, resource_version } => {
                is(pod(gone), uid, Some(resource_version))
            }
            Action::PatchPod { pod: changed, uid, .. } => is(pod(changed), uid, None),
            Action::PatchClaim { claim: changed, uid, .. } => is(claim(changed), uid, None),
            Action::DeleteClaim { claim: gone, uid, resource_version } => {
                is(claim(gone), uid, resource_version.as_ref())
            }
        }
    }

    /// Executes an action.
    pub fn take(&mut self, action: &Action, now: Timestamp) -> Taken {
        if !self.holds(action) {
            return Taken::TooLate;
        }
        match action {
            Action::AddFinalizer => {
                self.cluster.finalizers.insert(FINALIZER.to_owned());
                self.cluster.resource_version = self.fresh();
            }
            Action::RemoveFinalizer => {
                self.cluster.finalizers.remove(FINALIZER);
            }
            Action::RecordStatus(status) => {
                self.cluster.status = (**status).clone();
                self.cluster.resource_version = self.fresh();
            }
            Action::Create(object) | Action::Apply { object, .. } => self.put(object, now),
            Action::CreateSecret { object, keys } => {
                let mut object = object.clone();
                keys.iter().for_each(|key| object.json["data"][*key] = json!(DRAWN));
                self.put(&object, now);
            }
            Action::Issue(issue) => return self.take(&issue.rehearsed(), now),
            Action::Delete { object, .. } => self.remove(object),
            Action::OrphanStatefulSet { name, .. } => {
                self.objects.remove(&ObjectRef::new(Kind::StatefulSet, name));
            }
            Action::PushConfig { pod, properties, .. } => {
                let (pod, properties) = (pod.clone(), properties.clone());
                return Taken::Asks(Errand::Push { pod, properties });
            }
            Action::CopyMetadata { from, to } => {
                return Taken::Asks(Errand::CopyMetadata { from: from.clone(), to: *to });
            }
            Action::HandOver { from, what } => {
                return Taken::Asks(Errand::HandOver { from: *from, what: what.clone() });
            }
            Action::Order { pod, order } => {
                return Taken::Asks(Errand::Order { pod: pod.clone(), order: order.clone() });
            }
            Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => {
                if let Some(pod) = self.pods.get_mut(pod) {
                    pod.terminating = true;
                }
            }
            Action::PatchPod { pod, patch, .. } => {
                let version = self.fresh();
                if let Some(pod) = self.pods.get_mut(pod) {
                    merge(&mut pod.labels, &patch["metadata"]["labels"]);
                    merge(&mut pod.annotations, &patch["metadata"]["annotations"]);
                    pod.resource_version = version;
                }
            }
            Action::PatchClaim { claim, patch, .. } => self.patch_claim(claim, patch),
            Action::DeleteClaim { claim, .. } => {
                if self.delete_claim(claim) {
                    return Taken::Freed(claim.clone());
                }
            }
        }
        Taken::Done
    }

    /// Applies a PVC patch. A resize completes immediately.
    fn patch_claim(&mut self, name: &str, patch: &Value) {
        let version = self.fresh();
        let Some(claim) = self.claims.get_mut(name) else { return };
        merge(&mut claim.annotations, &patch["metadata"]["annotations"]);
        let text = |path: &str| patch.pointer(path).and_then(Value::as_str).map(str::to_owned);
        if let Some(size) = text("/spec/resources/requests/storage") {
            (claim.requested, claim.capacity) = (size.clone(), Some(size));
        }
        if let Some(class) = text("/spec/volumeAttributesClassName") {
            claim.attributes_class = Some(class);
        }
        claim.resource_version = version;
    }

    /// Deletes a PVC and returns whether it was removed. A PVC that a pod uses is only marked for deletion.
    pub fn delete_claim(&mut self, name: &str) -> bool {
        let pod = name.strip_prefix(DATA).and_then(|name| name.strip_prefix('-')).unwrap_or(name);
        let is_used = self.pods.contains_key(pod);
        match self.claims.get_mut(name) {
            Some(claim) if is_used && !claim.unbound => claim.deleting = true,
            _ => drop(self.claims.remove(name)),
        }
        !self.claims.contains_key(name)
    }

    /// Removes an object. Removing a StatefulSet or Deployment also terminates its pods.
    pub fn remove(&mut self, reference: &ObjectRef) {
        if let Some(gone) = self.objects.remove(reference).filter(|_| reference.kind == Kind::Deployment) {
            self.selected_by(&gone.json).into_iter().for_each(|pod| pod.terminating = true);
        }
        if reference.kind == Kind::StatefulSet {
            let pods = self.pods.values_mut().filter(|pod| is_of(&pod.name, &reference.name));
            pods.for_each(|pod| pod.terminating = true);
        }
    }

    /// Removes a pod that has terminated. If the deletion of its PVC was pending, removes the PVC too and returns its
    /// name.
    pub fn pod_has_gone(&mut self, name: &str) -> Option<String> {
        self.pods.remove(name);
        let claim = format!("{DATA}-{name}");
        self.claims.get(&claim).filter(|claim| claim.deleting)?;
        self.claims.remove(&claim);
        Some(claim)
    }

    /// Creates or updates an object.
    fn put(&mut self, object: &Object, now: Timestamp) {
        let number = self.fresh();
        let reference = &object.reference;
        let before = self.objects.get(reference);
        let mut json = written::over(object, before.map(|before| &before.json), self.written.get(reference));
        let uid = before.map_or_else(|| format!("uid-{number}"), |before| before.uid.clone());
        let created = before.and_then(|before| before.created).unwrap_or(now);
        if reference.kind == Kind::Service {
            self.addresses.fill(&mut json, before.map(|before| &before.json), &reference.name, self.last);
        }
        json["metadata"]["uid"] = json!(uid);
        json["metadata"]["resourceVersion"] = json!(number);
        json["metadata"]["generation"] = json!(self.last);
        json["metadata"]["creationTimestamp"] = json!(created.to_string());
        self.written.insert(reference.clone(), written::shared(&object.json));
        self.objects.insert(reference.clone(), Observed::read(json, &self.cluster.uid));
    }

    /// Makes the pods and claims that are missing and gives up pods that are too many. Those whose template has changed stay
    /// until somebody evicts them.
    pub fn run_sets(&mut self) -> Ran {
        let mut ran = Ran::default();
        let is_run = |(reference, set): &(&ObjectRef, &Observed)| {
            reference.kind == Kind::StatefulSet && !set.foreign && !set.deleting
        };
        let sets: Vec<ObjectRef> =
            self.objects.iter().filter(is_run).map(|(reference, _)| reference.clone()).collect();
        for set in sets {
            self.run_set(&set, &mut ran);
        }
        self.run_deployments(&mut ran);
        ran
    }

    fn run_set(&mut self, set: &ObjectRef, ran: &mut Ran) {
        let Some(json) = self.objects.get(set).map(|observed| observed.json.clone()) else { return };
        let replicas = json.pointer("/spec/replicas").and_then(Value::as_u64).unwrap_or(0);
        let too_many = |pod: &PodFacts| {
            is_of(&pod.name, &set.name)
                && ordinal_of(&pod.name).is_some_and(|place| u64::from(place) >= replicas)
        };
        for pod in self.pods.values_mut().filter(|pod| !pod.terminating && too_many(pod)) {
            pod.terminating = true;
            ran.changed = true;
        }
        for ordinal in 0..replicas {
            let name = format!("{}-{ordinal}", set.name);
            if self.pods.get(&name).is_none_or(|pod| !pod.ready) {
                self.make_claim(&name, &json, ran);
            }
            if !self.pods.contains_key(&name) {
                let (uid, resource_version) = (self.fresh(), self.fresh());
                let pod = PodFacts { uid, resource_version, ..PodFacts::of_template(&json, &name) };
                self.pods.insert(name.clone(), pod);
                ran.pods.push(name);
                ran.changed = true;
            }
        }
        let pods = self.pods.keys().filter(|pod| is_of(pod, &set.name)).count();
        let status = json!({ "replicas": pods, "observedGeneration": json["metadata"]["generation"] });
        self.set_status(set, status, ran);
    }

    fn set_status(&mut self, set: &ObjectRef, status: Value, ran: &mut Ran) {
        if self.objects.get(set).is_some_and(|observed| observed.json["status"] != status) {
            let version = self.fresh();
            if let Some(observed) = self.objects.get_mut(set) {
                observed.json["status"] = status;
                observed.json["metadata"]["resourceVersion"] = json!(version);
                observed.resource_version = version;
            }
            ran.changed = true;
        }
    }

    fn make_claim(&mut self, pod: &str, set: &Value, ran: &mut Ran) {
        let Some(mut claim) = ClaimFacts::of_template(set, pod) else { return };
        if self.claims.contains_key(&claim.name) {
            return;
        }
        (claim.uid, claim.resource_version) = (self.fresh(), self.fresh());
        claim.storage_class.get_or_insert(self.storage_class.clone());
        ran.claims.push(claim.name.clone());
        ran.changed = true;
        self.claims.insert(claim.name.clone(), claim);
    }
}

/// Whether a pod belongs to a StatefulSet.
fn is_of(pod: &str, set: &str) -> bool {
    pod.rsplit_once('-').is_some_and(|(start, _)| start == set)
}

fn merge(map: &mut BTreeMap<String, String>, patch: &Value) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        match value.as_str() {
            Some(text) => drop(map.insert(key.clone(), text.to_owned())),
            None => drop(map.remove(key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn world() -> Kubernetes {
        let cluster = ClusterFacts { uid: "u".to_owned(), ..ClusterFacts::default() };
        Kubernetes::new(cluster, "usual", Addresses::New)
    }

    fn object(kind: Kind, name: &str, body: Value) -> Object {
        let mut json = body;
        json["metadata"]["ownerReferences"] = json!([{ "uid": "u", "controller": true }]);
        Object { reference: ObjectRef::new(kind, name), json }
    }

    fn set(replicas: u32) -> Object {
        let claim = json!({ "spec": { "resources": { "requests": { "storage": "1Gi" } } } });
        object(
            Kind::StatefulSet,
            "s",
            json!({ "spec": { "replicas": replicas, "volumeClaimTemplates": [claim] } }),
        )
    }

    #[test]
    fn a_step_that_comes_too_late_does_nothing() {
        let (mut world, now) = (world(), Timestamp::UNIX_EPOCH);
        let create = Action::Create(set(1));
        assert_eq!((world.take(&create, now), world.take(&create, now)), (Taken::Done, Taken::TooLate));
        let observed = world.objects[&set(1).reference].clone();
        let apply = Action::Apply {
            object: set(2),
            uid: observed.uid.clone(),
            resource_version: Some(observed.resource_version),
        };
        assert_eq!((world.take(&apply, now), world.take(&apply, now)), (Taken::Done, Taken::TooLate));
        let other = Action::Delete { object: set(1).reference, uid: "other".to_owned() };
        assert_eq!(world.take(&other, now), Taken::TooLate);
    }

    #[test]
    fn pods_come_with_claims_that_outlive_them_and_go_from_the_end() {
        let (mut world, now) = (world(), Timestamp::UNIX_EPOCH);
        world.take(&Action::Create(set(2)), now);
        assert_eq!(world.run_sets().pods, ["s-0", "s-1"]);
        assert!(!world.run_sets().changed);
        let uid = world.objects[&set(1).reference].uid.clone();
        world.take(&Action::Apply { object: set(1), uid, resource_version: None }, now);
        world.run_sets();
        let leaving: Vec<&String> =
            world.pods.values().filter(|pod| pod.terminating).map(|pod| &pod.name).collect();
        assert_eq!(leaving, ["s-1"]);
        assert!(!world.delete_claim("data-s-1"), "its pod runs with it");
        assert_eq!(world.pod_has_gone("s-1").as_deref(), Some("data-s-1"));
        assert_eq!(world.claims.keys().collect::<Vec<_>>(), ["data-s-0"]);
    }

    #[test]
    fn a_write_leaves_what_others_have_put_beside_ours_and_takes_what_was_ours() {
        let (mut world, now) = (world(), Timestamp::UNIX_EPOCH);
        let map = |data: Value| object(Kind::ConfigMap, "c", json!({ "data": data }));
        world.take(&Action::Create(map(json!({ "a": "1", "b": "2" }))), now);
        let observed = world.objects.get_mut(&map(json!({})).reference).unwrap();
        observed.json["data"]["theirs"] = json!("3");
        let (uid, object) = (observed.uid.clone(), map(json!({ "a": "4" })));
        world.take(&Action::Apply { object: object.clone(), uid, resource_version: None }, now);
        assert_eq!(world.objects[&object.reference].json["data"], json!({ "a": "4", "theirs": "3" }));
    }
}
