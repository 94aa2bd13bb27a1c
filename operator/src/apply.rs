//! Executes one plan step. Each step carries the UIDs and resource versions it was planned with. They are sent as
//! preconditions, so a stale step fails with a conflict.

use std::sync::Arc;
use std::time::Duration;

use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, Client};
use manifest::cluster::ClusterStatus;
use planner::Timestamp;
use planner::facts::ClusterFacts;
use planner::labels::{FINALIZER, OPERATED_BY};
use planner::object::{Kind, Object, ObjectRef};
use planner::step::Action;
use rand::Rng;
use serde_json::{Value, json};

use crate::api::{self, CHILD_MANAGER, CLUSTER_MANAGER, REQUEST_TIMEOUT, STATUS_MANAGER};
use crate::caches::{Caches, ClusterKey, Entry};
use crate::failure::Failure;
use crate::leader::Leadership;
use crate::members::Members;
use crate::members::issue::fill;
use crate::observe::ClusterView;
use crate::patch;

/// Maximum read-and-patch attempts for a child resource that is modified concurrently.
const MAX_APPLY_ATTEMPTS: usize = 5;
/// Number of attempts to create a Service with its previous cluster IP, and the delay between them. The API server
/// releases the IP shortly after the old Service is deleted.
const CLUSTER_IP_ATTEMPTS: usize = 10;
const CLUSTER_IP_RETRY_DELAY: Duration = Duration::from_millis(200);
/// Child resource kinds that are safe to delete and recreate.
const RECREATABLE_KINDS: [Kind; 4] =
    [Kind::PodDisruptionBudget, Kind::NetworkPolicy, Kind::PodMonitor, Kind::PrometheusRule];
/// Number of random bytes in a generated token.
const TOKEN_BYTES: usize = 32;

/// Executes plan steps against the API server and the members.
pub struct Executor {
    pub client: Client,
    pub caches: Arc<Caches>,
    pub members: Arc<dyn Members>,
    /// Checked before each write, because only the leader may write.
    pub leadership: Leadership,
}

/// The result of executing a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutcome {
    Done,
    /// The object to create already exists. It belongs to another owner, or the cache is stale.
    Exists(ObjectRef),
    /// The step cannot run yet, for the given reason, and must be retried.
    RetryLater(String),
}

impl Executor {
    /// Executes one step for the cluster in `view`.
    ///
    /// # Errors
    /// The API server or a member returned an error. The step may or may not have taken effect.
    pub async fn execute(&self, view: &ClusterView, action: &Action) -> Result<StepOutcome, Failure> {
        self.ensure_leader()?;
        match action {
            Action::AddFinalizer => self.set_finalizer(view, true).await,
            Action::RemoveFinalizer => self.set_finalizer(view, false).await,
            Action::RecordStatus(status) => self.replace_status(view, status).await,
            Action::Create(object) => self.create(view, &object.reference, object.json.clone()).await,
            Action::CreateSecret { object, keys } => {
                self.create(view, &object.reference, with_tokens(object, keys)).await
            }
            Action::WriteSecret(planned) => {
                let filled = fill(planned, &view.secrets, Timestamp::now());
                let write = filled.map_err(|error| Failure::Unreadable(error.to_string()))?;
                Box::pin(self.execute(view, &write)).await
            }
            Action::Apply { object, uid, resource_version } => {
                self.apply(view, object, uid, resource_version.as_deref()).await
            }
            Action::Delete { object, uid } => {
                self.delete(view, object, uid, DeleteParams::background()).await
            }
            Action::OrphanStatefulSet { name, uid } => {
                let set = ObjectRef::new(Kind::StatefulSet, name);
                self.delete(view, &set, uid, DeleteParams::orphan()).await
            }
            Action::PushConfig { pod, properties, .. } => match view.addresses.admin_port(pod) {
                Some(port) => Ok(self.members.push(&port, properties).await.map(|()| StepOutcome::Done)?),
                None => Ok(StepOutcome::RetryLater(format!("{pod} has no address yet"))),
            },
            Action::Command { pod, command } => match view.addresses.admin_port(pod) {
                Some(port) => Ok(self.members.order(&port, command).await.map(|()| StepOutcome::Done)?),
                None => Ok(StepOutcome::RetryLater(format!("{pod} has no address yet"))),
            },
            Action::CopyMetadata { from, to } => match view.addresses.groups().copying(from, *to) {
                Some(copying) => Ok(self.members.copy_metadata(&copying).await.map(|_| StepOutcome::Done)?),
                None => Ok(StepOutcome::RetryLater(format!(
                    "a master of groups {from:?} and {to} has no address yet"
                ))),
            },
            Action::CopyExclusiveMetadata { from, what } => {
                match view.addresses.groups().draining_of(*from) {
                    Some(draining) => Ok(self
                        .members
                        .copy_exclusive_metadata(&draining, what)
                        .await
                        .map(|_| StepOutcome::Done)?),
                    None => Ok(StepOutcome::RetryLater("a master has no address yet".to_owned())),
                }
            }
            Action::Evict { pod, uid, resource_version } => {
                self.evict(view, pod, uid, resource_version).await
            }
            Action::DeletePod { pod, uid, resource_version } => {
                let only = Preconditions {
                    uid: Some(uid.clone()),
                    resource_version: Some(resource_version.clone()),
                };
                let pods = self.objects(view, &api::pods());
                let params = DeleteParams::default().preconditions(only);
                let what = format!("delete pod {pod}");
                Failure::within(REQUEST_TIMEOUT, &what, pods.delete(pod, &params)).await?;
                Ok(Taken::Done)
            }
            Action::PatchPod { pod, uid, patch } => self.merge(view, &api::pods(), pod, uid, patch).await,
            Action::PatchClaim { claim, uid, patch } => {
                self.merge(view, &api::claims(), claim, uid, patch).await
            }
            Action::DeleteClaim { claim, uid, resource_version } => {
                let claims = self.objects(view, &api::claims());
                let only =
                    Preconditions { uid: Some(uid.clone()), resource_version: resource_version.clone() };
                let params = DeleteParams::default().preconditions(only);
                let what = format!("delete volume claim {claim}");
                let answer = Failure::within(REQUEST_TIMEOUT, &what, claims.delete(claim, &params)).await?;
                let cluster = &view.addresses.cluster;
                // A PVC that is in use stays until its pods are deleted.
                match response.left() {
                    Some(object) if object.metadata.deletion_timestamp.is_some() => {
                        let key = ClusterKey::new(&cluster.namespace, &cluster.name);
                        keep(&self.caches.claims, &key, claim, object);
                    }
                    _ => drop(self.caches.claims.remove(&cluster.namespace, claim, uid, None)),
                }
                Ok(StepOutcome::Done)
            }
        }
    }

    /// Returns the API for one kind in the cluster's namespace.
    fn objects(&self, view: &ClusterView, resource: &ApiResource) -> Api<DynamicObject> {
        api::objects(&self.client, resource, Some(&view.addresses.cluster.namespace))
    }

    fn may_write(&self) -> Result<(), Failure> {
        if self.leads.now() { Ok(()) } else { Err(Failure::NotLeading) }
    }

    async fn set_finalizer(&self, view: &ClusterView, present: bool) -> Result<StepOutcome, Failure> {
        let cluster = &view.addresses.cluster;
        let mut finalizers = cluster.finalizers.clone();
        match present {
            true => finalizers.insert(FINALIZER.to_owned()),
            false => finalizers.remove(FINALIZER),
        };
        let patch = json!({ "metadata": {
            "resourceVersion": cluster.resource_version,
            "finalizers": finalizers,
        } });
        let params =
            PatchParams { field_manager: Some(CLUSTER_MANAGER.to_owned()), ..PatchParams::default() };
        let clusters = self.objects(view, &api::clusters());
        let what = format!("set finalizers of {}", cluster.name);
        let patched = send(&clusters, &cluster.name, &params, Patch::Merge(patch), &what).await?;
        if finalizers.is_empty() && cluster.deleting {
            self.caches.clusters.remove(&cluster.namespace, &cluster.name, &cluster.uid, None);
        } else {
            self.cache_cluster(cluster, patched);
        }
        Ok(StepOutcome::Done)
    }

    /// Writes on a cluster that it is this operator's.
    ///
    /// # Errors
    /// The cluster's object is another by now, perhaps another operator's, or the API server did not take it.
    pub async fn own(&self, cluster: &ClusterFacts, operator: &str) -> Result<(), Failure> {
        self.may_write()?;
        let patch = json!({ "metadata": {
            "resourceVersion": cluster.resource_version,
            "annotations": { OPERATED_BY: operator },
        } });
        let params =
            PatchParams { field_manager: Some(CLUSTER_MANAGER.to_owned()), ..PatchParams::default() };
        let clusters = api::objects(&self.client, &api::clusters(), Some(&cluster.namespace));
        let what = format!("take over {}", cluster.name);
        let patched = send(&clusters, &cluster.name, &params, Patch::Merge(patch), &what).await?;
        self.keep_cluster(cluster, patched);
        Ok(())
    }

    /// Writes the status over the one that was read.
    ///
    /// # Errors
    /// The cluster's object is another by now, or the API server did not take it.
    pub async fn replace_status(&self, view: &View, status: &ClusterStatus) -> Result<Taken, Failure> {
        self.may_write()?;
        let cluster = &view.addresses.cluster;
        let resource = api::clusters();
        let mut object = DynamicObject::new(&cluster.name, &resource).within(&cluster.namespace);
        object.metadata.resource_version = Some(cluster.resource_version.clone());
        object.metadata.uid = Some(cluster.uid.clone());
        object.data = json!({ "status": status });
        let params = PostParams { field_manager: Some(STATUS_MANAGER.to_owned()), ..PostParams::default() };
        let clusters = self.objects(view, &resource);
        let operation = format!("write status of {}", cluster.name);
        let replaced = clusters.replace_status(&cluster.name, &params, &object);
        self.keep_cluster(cluster, Failure::within(REQUEST_TIMEOUT, &what, replaced).await?);
        Ok(Taken::Done)
    }

    async fn create(
        &self,
        view: &ClusterView,
        reference: &ObjectRef,
        json: Value,
    ) -> Result<StepOutcome, Failure> {
        let objects = self.objects(view, &api::resource(reference.kind));
        let params = PostParams { field_manager: Some(CHILD_MANAGER.to_owned()), ..PostParams::default() };
        let what = format!("create {reference}");
        let without = without_former_address(&json).map(dynamic).transpose()?;
        let object = dynamic(json)?;
        let create =
            async |object| Failure::in_time(REQUEST_TIMEOUT, &what, objects.create(&params, object)).await;
        let mut created = create(&object).await?;
        if let Some(fallback) = fallback {
            for _ in 1..CLUSTER_IP_ATTEMPTS {
                if !is_invalid(&created) {
                    break;
                }
                tokio::time::sleep(CLUSTER_IP_RETRY_DELAY).await;
                created = create(&object).await?;
            }
            if is_invalid(&created) {
                tracing::warn!("{operation}: the previous cluster IP is unavailable, using a new one");
                created = create(&fallback).await?;
            }
        }
        match created {
            Ok(created) => {
                self.cache_child(view, reference, created);
                Ok(StepOutcome::Done)
            }
            Err(kube::Error::Api(status)) if status.code == 409 && status.reason == "AlreadyExists" => {
                Ok(StepOutcome::Exists(reference.clone()))
            }
            Err(error) => Err(Failure::from_kube(&operation, error)),
        }
    }

    async fn apply(
        &self,
        view: &ClusterView,
        object: &Object,
        uid: &str,
        resource_version: Option<&str>,
    ) -> Result<StepOutcome, Failure> {
        let reference = &object.reference;
        let objects = self.objects(view, &api::resource(reference.kind));
        let operation = format!("apply {reference}");
        let mut attempts_left = MAX_APPLY_ATTEMPTS;
        loop {
            tries -= 1;
            let live = Failure::within(REQUEST_TIMEOUT, &what, objects.get(&reference.name)).await?;
            let version = live.metadata.resource_version.as_deref();
            if live.metadata.uid.as_deref() != Some(uid)
                || resource_version.is_some_and(|read| version != Some(read))
            {
                return Err(Failure::Conflict { what, why: "it is another by now".to_owned() });
            }
            let patch = Patch::Merge(whole::patch(object, &live));
            match send(&objects, &reference.name, &by_merge(), patch, &what).await {
                // Its controller writes its status just now.
                Err(Failure::Conflict { .. }) if resource_version.is_none() && tries > 0 => {}
                // Someone set a field that excludes one of ours. Nobody misses it until the next look makes it again.
                Err(Failure::Refused { .. }) if REMADE.contains(&reference.kind) => {
                    return self.delete(view, reference, uid, DeleteParams::background()).await;
                }
                written => {
                    self.cache_child(view, reference, written?);
                    return Ok(StepOutcome::Done);
                }
            }
        }
    }

    async fn delete(
        &self,
        view: &ClusterView,
        reference: &ObjectRef,
        uid: &str,
        params: DeleteParams,
    ) -> Result<StepOutcome, Failure> {
        let objects = self.objects(view, &api::resource(reference.kind));
        let what = format!("delete {reference}");
        let params = params.preconditions(of_uid(uid));
        let answer =
            Failure::within(REQUEST_TIMEOUT, &what, objects.delete(&reference.name, &params)).await?;
        // Others answer with the object, which stays until its finalizers are gone, or for its pods' grace period.
        match answer.left() {
            Some(object) if object.metadata.deletion_timestamp.is_some() => {
                self.cache_child(view, reference, object);
            }
            _ => {
                let namespace = &view.addresses.cluster.namespace;
                self.caches.children_of(reference.kind).remove(namespace, &reference.name, uid, None);
            }
        }
        Ok(StepOutcome::Done)
    }

    async fn evict(
        &self,
        view: &ClusterView,
        pod: &str,
        uid: &str,
        version: &str,
    ) -> Result<StepOutcome, Failure> {
        let pods = self.objects(view, &api::pods());
        let eviction = json!({
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": { "name": pod, "namespace": view.addresses.cluster.namespace },
            "deleteOptions": { "preconditions": { "uid": uid, "resourceVersion": version } },
        });
        let operation = format!("evict {pod}");
        let params = PostParams::default();
        // `Api::evict` does not send preconditions.
        let request = pods.create_subresource::<_, Value>("eviction", pod, &params, &eviction);
        match Failure::in_time(REQUEST_TIMEOUT, &what, request).await? {
            Ok(_) => Ok(Taken::Done),
            // The disruption budget says no: someone else disturbs the group just now.
            Err(kube::Error::Api(status)) if status.code == 429 => Ok(Taken::NotYet(status.message)),
            Err(error) => Err(Failure::of(&what, error)),
        }
    }

    async fn merge(
        &self,
        view: &ClusterView,
        resource: &ApiResource,
        name: &str,
        uid: &str,
        patch: &Value,
    ) -> Result<StepOutcome, Failure> {
        let objects = self.objects(view, resource);
        let mut patch = patch.clone();
        patch["metadata"]["uid"] = json!(uid);
        let what = format!("patch {} {name}", resource.kind);
        let patched = send(&objects, name, &by_merge(), Patch::Merge(patch), &what).await?;
        let key = ClusterKey::new(&view.addresses.cluster.namespace, &view.addresses.cluster.name);
        match resource.kind.as_str() {
            "Pod" => keep(&self.caches.pods, &key, name, patched),
            _ => keep(&self.caches.claims, &key, name, patched),
        }
        Ok(StepOutcome::Done)
    }

    /// Caches a written child resource, so that the next reconcile sees it before the watch event arrives.
    fn cache_child(&self, view: &ClusterView, reference: &ObjectRef, object: DynamicObject) {
        let object = api::typed(object, &api::resource(reference.kind));
        let key = ClusterKey::new(&view.addresses.cluster.namespace, &view.addresses.cluster.name);
        keep(self.caches.children_of(reference.kind), &key, &reference.name, object);
    }

    fn keep_cluster(&self, cluster: &ClusterFacts, object: DynamicObject) {
        let object = api::typed(object, &api::clusters());
        keep(
            &self.caches.clusters,
            &ClusterKey::new(&cluster.namespace, &cluster.name),
            &cluster.name,
            object,
        );
    }
}

fn keep<F: crate::caches::Facts>(
    shelf: &crate::caches::Shelf<F>,
    key: &ClusterKey,
    name: &str,
    object: DynamicObject,
) {
    // Ignore a parse error here. The watch receives the same object and logs the error.
    if let Ok(entry) = Entry::read(object) {
        shelf.put(key, name, entry);
    }
}

async fn send_patch(
    objects: &Api<DynamicObject>,
    name: &str,
    params: &PatchParams,
    patch: Patch<Value>,
    what: &str,
) -> Result<DynamicObject, Failure> {
    Failure::within(REQUEST_TIMEOUT, what, objects.patch(name, params, &patch)).await
}

/// Returns the parameters of a merge patch of a child.
fn by_merge() -> PatchParams {
    PatchParams { field_manager: Some(CHILD_MANAGER.to_owned()), ..PatchParams::default() }
}

fn of_uid(uid: &str) -> Preconditions {
    Preconditions { uid: Some(uid.to_owned()), resource_version: None }
}

fn dynamic(json: Value) -> Result<DynamicObject, Failure> {
    serde_json::from_value(json).map_err(|error| Failure::Unreadable(error.to_string()))
}

fn is_invalid<T>(created: &Result<T, kube::Error>) -> bool {
    matches!(created, Err(kube::Error::Api(status)) if status.code == 422)
}

/// Returns the Service without its requested cluster IP, as a fallback in case the IP has been reallocated. Returns
/// `None` if it requests no IP.
fn without_cluster_ip(json: &Value) -> Option<Value> {
    json.pointer("/spec/clusterIP").filter(|address| *address != "None")?;
    let mut fallback = json.clone();
    fallback["spec"].as_object_mut()?.remove("clusterIP");
    Some(fallback)
}

/// Returns the Secret with a random token under each key.
fn with_tokens(object: &Object, keys: &[&'static str]) -> Value {
    let mut json = object.json.clone();
    for key in keys {
        let mut bytes = [0_u8; TOKEN_BYTES];
        rand::rng().fill(&mut bytes);
        let text: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        json["stringData"][*key] = json!(text);
    }
    json
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fallback_exists_only_for_a_service_that_requests_a_cluster_ip() {
        let service = |spec: Value| json!({ "metadata": { "name": "s" }, "spec": spec });
        let with_cluster_ip = service(json!({ "clusterIP": "10.96.0.7", "type": "ClusterIP" }));
        assert_eq!(without_cluster_ip(&with_cluster_ip), Some(service(json!({ "type": "ClusterIP" }))));
        assert_eq!(without_cluster_ip(&service(json!({ "clusterIP": "None" }))), None);
        assert_eq!(without_cluster_ip(&json!({ "metadata": { "name": "s" } })), None);
    }

    #[test]
    fn each_token_is_unique() {
        let object = Object {
            reference: ObjectRef::new(Kind::Secret, "s"),
            json: json!({ "metadata": { "name": "s" } }),
        };
        let (first, second) = (with_tokens(&object, &["a", "b"]), with_tokens(&object, &["a", "b"]));
        let texts: std::collections::BTreeSet<&str> = [&first, &second]
            .iter()
            .flat_map(|secret| ["a", "b"].map(|key| secret["stringData"][key].as_str().unwrap()))
            .collect();
        assert_eq!(texts.len(), 4);
        assert!(
            texts.iter().all(|text| text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()))
        );
    }
}
