//! An in-memory Kubernetes that holds one cluster. It stores objects like an API server, executes steps, and simulates
//! the StatefulSet, Deployment and DaemonSet controllers. Dry runs, `gantry up` and the model tests share it, so each step
//! has one simulated implementation.
//!
//! The caller simulates the rest: pod startup, member responses and volume contents.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::labels::FINALIZER;
use crate::names::{DATA, ordinal_of};
use crate::object::{Kind, Object, ObjectRef};
use crate::observed::{
    ExclusiveMetadata, Observed, ObservedCluster, ObservedObject, ObservedPod, ObservedPvc,
};
use crate::queue_lists::ListChange;
use crate::step::{Action, ControllerCommand};
pub use written::Addresses;

mod deployments;
mod written;

/// Placeholder for a generated secret value, in base64.
const SECRET_PLACEHOLDER: &str = "ZHJhd24=";

/// The state that an API server stores for one cluster.
#[derive(Debug, Clone)]
pub struct Kubernetes {
    pub cluster: ObservedCluster,
    pub objects: BTreeMap<ObjectRef, ObservedObject>,
    pub pods: BTreeMap<String, ObservedPod>,
    pub claims: BTreeMap<String, ObservedPvc>,
    /// Default StorageClass for PVCs that name none.
    pub storage_class: String,
    pub addresses: Addresses,
    /// The last number assigned as a uid or resource version.
    pub last_id: u64,
    /// Entries that the last write put into maps shared with other writers. The next write removes only these.
    written: BTreeMap<ObjectRef, Value>,
}

/// The result of executing a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepResult {
    Done,
    /// The target has changed or was deleted since the step was planned. Nothing was done.
    Conflict,
    /// The named PVC and the data on its volume were deleted.
    PvcDeleted(String),
    /// Nothing was written. The caller must perform this call on the members.
    Call(MemberCall),
}

/// A call to members that a step requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberCall {
    /// Applies live settings on a broker.
    Push { pod: String, properties: BTreeMap<String, String> },
    /// Copies the topics and subscription groups of other groups to a new group.
    CopyMetadata { from: Vec<u32>, to: u32 },
    /// Copies the topics and subscription groups that exist only on a draining group to the other groups.
    CopyExclusiveMetadata { from: u32, what: ExclusiveMetadata },
    /// Changes the queue lists of ordered topics.
    ChangeQueueLists(Vec<ListChange>),
    /// Sends a command to a controller.
    Command { pod: String, command: ControllerCommand },
}

/// Changes made by the StatefulSet and Deployment controllers, with the names of the created pods and PVCs.
#[derive(Debug, Default)]
pub struct WorkloadChanges {
    pub pods: Vec<String>,
    pub claims: Vec<String>,
    /// Whether anything changed.
    pub changed: bool,
}

impl Kubernetes {
    /// Creates an instance that contains only the `RocketMQCluster` object.
    pub fn new(cluster: ObservedCluster, storage_class: &str, addresses: Addresses) -> Kubernetes {
        Kubernetes {
            cluster,
            objects: BTreeMap::new(),
            pods: BTreeMap::new(),
            claims: BTreeMap::new(),
            storage_class: storage_class.to_owned(),
            addresses,
            last_id: 0,
            written: BTreeMap::new(),
        }
    }

    /// Returns the part of the observed state that comes from the API server.
    pub fn observed(&self) -> Observed {
        Observed {
            cluster: self.cluster.clone(),
            objects: self.objects.clone(),
            pods: self.pods.values().cloned().collect(),
            claims: self.claims.values().cloned().collect(),
            ..Observed::default()
        }
    }

    /// Returns a new unique number for a uid or resource version.
    pub fn next_id(&mut self) -> String {
        self.last_id += 1;
        self.last_id.to_string()
    }

    /// Whether the cluster was deleted and has no finalizers left.
    pub fn is_deleted(&self) -> bool {
        self.cluster.deleting && self.cluster.finalizers.is_empty()
    }

    /// Whether the action's preconditions, such as uid and resource version, still hold.
    pub fn preconditions_hold(&self, action: &Action) -> bool {
        let matches = |known: Option<(&String, &String)>, uid: &String, version: Option<&String>| {
            known.is_some_and(|known| known.0 == uid && version.is_none_or(|read| read == known.1))
        };
        let object = |name: &ObjectRef| self.objects.get(name).map(|it| (&it.uid, &it.resource_version));
        let pod = |name: &String| self.pods.get(name).map(|it| (&it.uid, &it.resource_version));
        let claim = |name: &String| self.claims.get(name).map(|it| (&it.uid, &it.resource_version));

        match action {
            Action::AddFinalizer => !self.cluster.deleting,
            Action::RemoveFinalizer | Action::RecordStatus(_) => !self.is_deleted(),
            Action::Create(created) | Action::CreateSecret { object: created, .. } => {
                !self.objects.contains_key(&created.reference)
            }
            Action::Apply { object: changed, uid, resource_version } => {
                matches(object(&changed.reference), uid, resource_version.as_ref())
            }
            Action::WriteSecret(write) => self.preconditions_hold(&write.to_action(BTreeMap::new())),
            Action::Delete { object: target, uid } => matches(object(target), uid, None),
            Action::OrphanStatefulSet { name, uid } => {
                matches(object(&ObjectRef::new(Kind::StatefulSet, name)), uid, None)
            }
            Action::PushConfig { pod, .. } | Action::Command { pod, .. } => self.pods.contains_key(pod),
            Action::CopyMetadata { .. }
            | Action::CopyExclusiveMetadata { .. }
            | Action::ChangeQueueLists(_) => true,
            Action::Evict { pod: target, uid, resource_version }
            | Action::DeletePod { pod: target, uid, resource_version } => {
                matches(pod(target), uid, Some(resource_version))
            }
            Action::PatchPod { pod: changed, uid, .. } => matches(pod(changed), uid, None),
            Action::PatchClaim { claim: changed, uid, .. } => matches(claim(changed), uid, None),
            Action::DeleteClaim { claim: target, uid, resource_version } => {
                matches(claim(target), uid, resource_version.as_ref())
            }
        }
    }

    /// Executes an action.
    pub fn execute(&mut self, action: &Action, now: Timestamp) -> StepResult {
        if !self.preconditions_hold(action) {
            return StepResult::Conflict;
        }

        match action {
            Action::AddFinalizer => {
                self.cluster.finalizers.insert(FINALIZER.to_owned());
                self.cluster.resource_version = self.next_id();
            }
            Action::RemoveFinalizer => {
                self.cluster.finalizers.remove(FINALIZER);
            }
            Action::RecordStatus(status) => {
                self.cluster.status = (**status).clone();
                self.cluster.resource_version = self.next_id();
            }
            Action::Create(object) | Action::Apply { object, .. } => self.put(object, now),
            Action::CreateSecret { object, keys } => {
                let mut object = object.clone();
                keys.iter().for_each(|key| object.json["data"][*key] = json!(SECRET_PLACEHOLDER));
                self.put(&object, now);
            }
            Action::WriteSecret(write) => return self.execute(&write.with_placeholders(), now),
            Action::Delete { object, .. } => self.remove(object),
            Action::OrphanStatefulSet { name, .. } => {
                self.objects.remove(&ObjectRef::new(Kind::StatefulSet, name));
            }
            Action::PushConfig { pod, properties, .. } => {
                let pod = pod.clone();
                let properties = properties.clone();
                return StepResult::Call(MemberCall::Push { pod, properties });
            }
            Action::CopyMetadata { from, to } => {
                return StepResult::Call(MemberCall::CopyMetadata { from: from.clone(), to: *to });
            }
            Action::CopyExclusiveMetadata { from, what } => {
                return StepResult::Call(MemberCall::CopyExclusiveMetadata {
                    from: *from,
                    what: what.clone(),
                });
            }
            Action::ChangeQueueLists(changes) => {
                return StepResult::Call(MemberCall::ChangeQueueLists(changes.clone()));
            }
            Action::Command { pod, command } => {
                return StepResult::Call(MemberCall::Command { pod: pod.clone(), command: command.clone() });
            }
            Action::Evict { pod, .. } | Action::DeletePod { pod, .. } => {
                if let Some(pod) = self.pods.get_mut(pod) {
                    pod.terminating = true;
                }
            }
            Action::PatchPod { pod, patch, .. } => {
                let version = self.next_id();
                if let Some(pod) = self.pods.get_mut(pod) {
                    merge(&mut pod.labels, &patch["metadata"]["labels"]);
                    merge(&mut pod.annotations, &patch["metadata"]["annotations"]);
                    pod.resource_version = version;
                }
            }
            Action::PatchClaim { claim, patch, .. } => self.patch_claim(claim, patch),
            Action::DeleteClaim { claim, .. } => {
                if self.delete_claim(claim) {
                    return StepResult::PvcDeleted(claim.clone());
                }
            }
        }

        StepResult::Done
    }

    /// Applies a PVC patch. A resize completes immediately.
    fn patch_claim(&mut self, name: &str, patch: &Value) {
        let version = self.next_id();
        let Some(claim) = self.claims.get_mut(name) else { return };

        merge(&mut claim.labels, &patch["metadata"]["labels"]);
        merge(&mut claim.annotations, &patch["metadata"]["annotations"]);

        let text = |path: &str| patch.pointer(path).and_then(Value::as_str).map(str::to_owned);
        if let Some(size) = text("/spec/resources/requests/storage") {
            claim.requested = size.clone();
            claim.capacity = Some(size);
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

    /// Removes an object. Removing a StatefulSet, Deployment or DaemonSet also terminates its pods.
    pub fn remove(&mut self, reference: &ObjectRef) {
        let selects_pods = matches!(reference.kind, Kind::Deployment | Kind::DaemonSet);
        if let Some(target) = self.objects.remove(reference).filter(|_| selects_pods) {
            self.selected_by(&target.json).into_iter().for_each(|pod| pod.terminating = true);
        }
        if reference.kind == Kind::StatefulSet {
            let pods = self.pods.values_mut().filter(|pod| belongs_to(&pod.name, &reference.name));
            pods.for_each(|pod| pod.terminating = true);
        }
    }

    /// Removes a pod that has terminated. If the deletion of its PVC was pending, removes the PVC too and returns its
    /// name.
    pub fn remove_pod(&mut self, name: &str) -> Option<String> {
        self.pods.remove(name);
        let claim = format!("{DATA}-{name}");
        self.claims.get(&claim).filter(|claim| claim.deleting)?;
        self.claims.remove(&claim);
        Some(claim)
    }

    /// Creates or updates an object.
    fn put(&mut self, object: &Object, now: Timestamp) {
        let number = self.next_id();
        let reference = &object.reference;
        let before = self.objects.get(reference);
        let mut json = written::merge(object, before.map(|before| &before.json), self.written.get(reference));
        let uid = before.map_or_else(|| format!("uid-{number}"), |before| before.uid.clone());
        let created = before.and_then(|before| before.created).unwrap_or(now);

        if reference.kind == Kind::Service {
            self.addresses.fill(&mut json, before.map(|before| &before.json), &reference.name, self.last_id);
        }

        json["metadata"]["uid"] = json!(uid);
        json["metadata"]["resourceVersion"] = json!(number);
        json["metadata"]["generation"] = json!(self.last_id);
        json["metadata"]["creationTimestamp"] = json!(created.to_string());

        self.written.insert(reference.clone(), written::shared(&object.json));
        self.objects.insert(reference.clone(), ObservedObject::read(json, &self.cluster));
    }

    /// Creates missing pods and PVCs, and terminates surplus pods. Outdated StatefulSet pods keep running until they
    /// are evicted.
    pub fn run_workload_controllers(&mut self) -> WorkloadChanges {
        let mut changes = WorkloadChanges::default();
        for (set, json) in self.workloads(Kind::StatefulSet) {
            self.run_stateful_set(&set, &json, &mut changes);
        }
        self.run_deployments(&mut changes);
        self.run_daemon_sets(&mut changes);
        changes
    }

    /// Returns the workloads of a kind that the cluster owns and that are not being deleted.
    fn workloads(&self, kind: Kind) -> Vec<(ObjectRef, Value)> {
        let owned = self.objects.iter().filter(|(_, object)| !object.foreign && !object.deleting);
        let of_kind = owned.filter(|(reference, _)| reference.kind == kind);
        of_kind.map(|(reference, object)| (reference.clone(), object.json.clone())).collect()
    }

    fn run_stateful_set(&mut self, set: &ObjectRef, json: &Value, changes: &mut WorkloadChanges) {
        let replicas = json.pointer("/spec/replicas").and_then(Value::as_u64).unwrap_or(0);
        let too_many = |pod: &ObservedPod| {
            belongs_to(&pod.name, &set.name)
                && ordinal_of(&pod.name).is_some_and(|index| u64::from(index) >= replicas)
        };
        for pod in self.pods.values_mut().filter(|pod| !pod.terminating && too_many(pod)) {
            pod.terminating = true;
            changes.changed = true;
        }

        for ordinal in 0..replicas {
            let name = format!("{}-{ordinal}", set.name);
            if self.pods.get(&name).is_none_or(|pod| !pod.ready) {
                self.create_pvc(&name, json, changes);
            }
            if !self.pods.contains_key(&name) {
                self.create_pod(name, json, changes);
            }
        }

        let pods = self.pods.keys().filter(|pod| belongs_to(pod, &set.name)).count();
        let status = json!({ "replicas": pods, "observedGeneration": json["metadata"]["generation"] });
        self.set_status(set, status, changes);
    }

    fn set_status(&mut self, set: &ObjectRef, status: Value, changes: &mut WorkloadChanges) {
        if self.objects.get(set).is_some_and(|observed| observed.json["status"] != status) {
            let version = self.next_id();
            if let Some(observed) = self.objects.get_mut(set) {
                observed.json["status"] = status;
                observed.json["metadata"]["resourceVersion"] = json!(version);
                observed.resource_version = version;
            }
            changes.changed = true;
        }
    }

    fn create_pod(&mut self, name: String, workload: &Value, changes: &mut WorkloadChanges) {
        let uid = self.next_id();
        let resource_version = self.next_id();
        let pod = ObservedPod { uid, resource_version, ..ObservedPod::of_template(workload, &name) };
        self.pods.insert(name.clone(), pod);
        changes.pods.push(name);
        changes.changed = true;
    }

    fn create_pvc(&mut self, pod: &str, set: &Value, changes: &mut WorkloadChanges) {
        let Some(mut claim) = ObservedPvc::of_template(set, pod) else { return };
        if self.claims.contains_key(&claim.name) {
            return;
        }
        claim.uid = self.next_id();
        claim.resource_version = self.next_id();
        claim.storage_class.get_or_insert(self.storage_class.clone());
        changes.claims.push(claim.name.clone());
        changes.changed = true;
        self.claims.insert(claim.name.clone(), claim);
    }
}

/// Whether a pod belongs to a StatefulSet.
fn belongs_to(pod: &str, set: &str) -> bool {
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

    fn kubernetes() -> Kubernetes {
        let cluster = ObservedCluster { uid: "u".to_owned(), ..ObservedCluster::default() };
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
    fn step_with_stale_precondition_does_nothing() {
        let (mut world, now) = (kubernetes(), Timestamp::UNIX_EPOCH);
        let create = Action::Create(set(1));
        assert_eq!(
            (world.execute(&create, now), world.execute(&create, now)),
            (StepResult::Done, StepResult::Conflict)
        );
        let observed = world.objects[&set(1).reference].clone();
        let apply = Action::Apply {
            object: set(2),
            uid: observed.uid.clone(),
            resource_version: Some(observed.resource_version),
        };
        assert_eq!(
            (world.execute(&apply, now), world.execute(&apply, now)),
            (StepResult::Done, StepResult::Conflict)
        );
        let other = Action::Delete { object: set(1).reference, uid: "other".to_owned() };
        assert_eq!(world.execute(&other, now), StepResult::Conflict);
    }

    #[test]
    fn scale_in_removes_highest_ordinal_and_pvc_deletion_waits_for_pod() {
        let (mut world, now) = (kubernetes(), Timestamp::UNIX_EPOCH);
        world.execute(&Action::Create(set(2)), now);
        assert_eq!(world.run_workload_controllers().pods, ["s-0", "s-1"]);
        assert!(!world.run_workload_controllers().changed);
        let uid = world.objects[&set(1).reference].uid.clone();
        world.execute(&Action::Apply { object: set(1), uid, resource_version: None }, now);
        world.run_workload_controllers();
        let leaving: Vec<&String> =
            world.pods.values().filter(|pod| pod.terminating).map(|pod| &pod.name).collect();
        assert_eq!(leaving, ["s-1"]);
        assert!(!world.delete_claim("data-s-1"), "its pod still uses it");
        assert_eq!(world.remove_pod("s-1").as_deref(), Some("data-s-1"));
        assert_eq!(world.claims.keys().collect::<Vec<_>>(), ["data-s-0"]);
    }

    #[test]
    fn apply_removes_own_entries_and_keeps_those_of_other_writers() {
        let (mut world, now) = (kubernetes(), Timestamp::UNIX_EPOCH);
        let map = |data: Value| object(Kind::ConfigMap, "c", json!({ "data": data }));
        world.execute(&Action::Create(map(json!({ "a": "1", "b": "2" }))), now);
        let observed = world.objects.get_mut(&map(json!({})).reference).unwrap();
        observed.json["data"]["theirs"] = json!("3");
        let (uid, object) = (observed.uid.clone(), map(json!({ "a": "4" })));
        world.execute(&Action::Apply { object: object.clone(), uid, resource_version: None }, now);
        assert_eq!(world.objects[&object.reference].json["data"], json!({ "a": "4", "theirs": "3" }));
    }
}
