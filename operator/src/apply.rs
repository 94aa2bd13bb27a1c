//! Executes one plan step. Each step carries the UIDs and resource versions it was planned with. They are sent as
//! preconditions, so a stale step fails with a conflict.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, Client};
use manifest::cluster::ClusterStatus;
use planner::labels::{FINALIZER, OPERATED_BY};
use planner::object::{Kind, Object, ObjectRef};
use planner::observed::ObservedCluster;
use planner::step::Action;
use planner::{Redirect, Timestamp};
use serde_json::{Value, json};

use crate::api::{self, CHILD_MANAGER, CLUSTER_MANAGER, STATUS_MANAGER};
use crate::caches::{Cache, Cacheable, Caches, ClusterKey, Entry};
use crate::failure::Failure;
use crate::leader::Leadership;
use crate::members::Members;
use crate::members::issue::fill;
use crate::observe::{ClusterView, to_json};
use crate::patch;

/// Maximum read-and-patch attempts for a child resource that is modified concurrently.
const MAX_APPLY_ATTEMPTS: usize = 5;
/// How long a Service must have been missing before its cluster IP is requested again. The API server reports the
/// deletion first, and then releases the IP from two allocators, one after the other. In Kubernetes 1.33, a request
/// between those two steps fails and leaks the IP in the first allocator, so that every retry fails too.
const CLUSTER_IP_RELEASE_DELAY: Duration = Duration::from_secs(1);
/// Number of attempts to create a Service with its previous cluster IP, and the delay between them, for an API server
/// that needs longer than [`CLUSTER_IP_RELEASE_DELAY`].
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
    /// See [`api::Clients::evictions`].
    pub evictions: Client,
    pub caches: Arc<Caches>,
    pub members: Arc<dyn Members>,
    /// Checked before each write, because only the leader may write.
    pub leadership: Leadership,
}

/// The result of executing a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepOutcome {
    Done,
    /// A child resource was written. Holds the object as the API server stored it.
    Written(Value),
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
            Action::ChangeQueueLists(changes) => {
                // One topic must not put the whole cluster into the backoff of failed reconciles.
                let groups = view.addresses.groups();
                let failures = self.members.change_queue_lists(&groups, changes).await;
                let Some(first) = failures.values().next() else { return Ok(StepOutcome::Done) };
                tracing::warn!(cluster = groups.cluster, failed = failures.len(), "{first}");
                Ok(StepOutcome::RetryLater(first.clone()))
            }
            Action::Evict { pod, uid, resource_version } => {
                self.evict(view, pod, uid, resource_version).await
            }
            Action::DeletePod { pod, uid, resource_version } => {
                self.delete_pod(view, pod, uid, resource_version).await
            }
            Action::PatchPod { pod, uid, patch } => self.merge(view, &api::pods(), pod, uid, patch).await,
            Action::PatchClaim { claim, uid, patch } => {
                self.merge(view, &api::claims(), claim, uid, patch).await
            }
            Action::DeleteClaim { claim, uid, resource_version } => {
                self.delete_claim(view, claim, uid, resource_version.as_deref()).await
            }
        }
    }

    /// Turns a Service away from a lost master. It is the only write that needs no lease.
    ///
    /// # Errors
    /// The Service has changed since it was read, or the API server rejected the patch.
    pub async fn redirect(&self, view: &ClusterView, redirect: &Redirect) -> Result<(), Failure> {
        let reference = ObjectRef::new(Kind::Service, &redirect.service);
        let services = self.objects(view, &api::resource(Kind::Service));
        let operation = format!("redirect {reference}");

        let patch = redirect.patch.clone();
        let patched = send_patch(&services, &reference.name, CHILD_MANAGER, patch, &operation).await?;
        self.cache_child(view, &reference, patched);
        Ok(())
    }

    /// Returns the API for one kind in the cluster's namespace.
    fn objects(&self, view: &ClusterView, resource: &ApiResource) -> Api<DynamicObject> {
        api::objects(&self.client, resource, Some(&view.addresses.cluster.namespace))
    }

    /// Fails unless this pod is the leader. Call it before each write.
    pub fn ensure_leader(&self) -> Result<(), Failure> {
        if self.leadership.is_leader() { Ok(()) } else { Err(Failure::NotLeader) }
    }

    async fn set_finalizer(&self, view: &ClusterView, present: bool) -> Result<StepOutcome, Failure> {
        let cluster = &view.addresses.cluster;
        let mut finalizers = cluster.finalizers.clone();
        if present {
            finalizers.insert(FINALIZER.to_owned());
        } else {
            finalizers.remove(FINALIZER);
        }

        let patched =
            self.patch_cluster(cluster, json!({ "finalizers": finalizers }), "set finalizers of").await?;
        if finalizers.is_empty() && cluster.deleting {
            self.caches.clusters.remove(&cluster.namespace, &cluster.name, &cluster.uid, None);
        } else {
            self.cache_cluster(cluster, patched);
        }

        Ok(StepOutcome::Done)
    }

    /// Annotates a cluster as managed by `operator`.
    ///
    /// # Errors
    /// The cluster has changed since it was read (another operator may have claimed it), or the API server rejected the
    /// patch.
    pub async fn claim_cluster(&self, cluster: &ObservedCluster, operator: &str) -> Result<(), Failure> {
        self.ensure_leader()?;
        let metadata = json!({ "annotations": { OPERATED_BY: operator } });
        let patched = self.patch_cluster(cluster, metadata, "take over").await?;
        self.cache_cluster(cluster, patched);
        Ok(())
    }

    /// Patches a cluster's metadata, provided that the cluster has not changed since it was read.
    async fn patch_cluster(
        &self,
        cluster: &ObservedCluster,
        mut metadata: Value,
        operation: &str,
    ) -> Result<DynamicObject, Failure> {
        metadata["resourceVersion"] = json!(cluster.resource_version);
        let clusters = api::objects(&self.client, &api::clusters(), Some(&cluster.namespace));
        let operation = format!("{operation} {}", cluster.name);
        send_patch(&clusters, &cluster.name, CLUSTER_MANAGER, json!({ "metadata": metadata }), &operation)
            .await
    }

    /// Replaces the status, provided that the cluster has not changed since it was read.
    ///
    /// # Errors
    /// The cluster has changed, or the API server rejected the write.
    pub async fn replace_status(
        &self,
        view: &ClusterView,
        status: &ClusterStatus,
    ) -> Result<StepOutcome, Failure> {
        self.ensure_leader()?;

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
        self.cache_cluster(cluster, Failure::write(&operation, replaced).await?);
        Ok(StepOutcome::Done)
    }

    async fn create(
        &self,
        view: &ClusterView,
        reference: &ObjectRef,
        json: Value,
    ) -> Result<StepOutcome, Failure> {
        let objects = self.objects(view, &api::resource(reference.kind));
        let params = PostParams { field_manager: Some(CHILD_MANAGER.to_owned()), ..PostParams::default() };
        let operation = format!("create {reference}");
        let fallback = without_cluster_ip(&json).map(to_dynamic_object).transpose()?;
        let object = to_dynamic_object(json)?;

        let create = async |object| {
            // The lease may have expired during a delay.
            self.ensure_leader()?;
            Failure::write_unclassified(&operation, objects.create(&params, object)).await
        };

        if fallback.is_some() {
            tokio::time::sleep_until(view.read_at + CLUSTER_IP_RELEASE_DELAY).await;
        }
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
            Ok(created) => self.written(view, reference, created),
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
            attempts_left -= 1;
            let live = Failure::read(&operation, objects.get(&reference.name)).await?;
            let version = live.metadata.resource_version.as_deref();
            // Only a step that was planned for an orphan may adopt it. Such a step has a resource version.
            if live.metadata.uid.as_deref() != Some(uid)
                || resource_version.map_or(patch::is_orphan(&live), |read| version != Some(read))
            {
                return Err(Failure::Conflict {
                    what: operation,
                    why: "the object has changed since it was read".to_owned(),
                });
            }

            let patch = patch::patch(object, &live);
            match send_patch(&objects, &reference.name, CHILD_MANAGER, patch, &operation).await {
                // The object's controller is probably updating its status. Retry.
                Err(Failure::Conflict { .. }) if resource_version.is_none() && attempts_left > 0 => {}
                // Another writer set a field that is incompatible with ours. Delete the object, and the next reconcile
                // recreates it.
                Err(Failure::Rejected { .. }) if RECREATABLE_KINDS.contains(&reference.kind) => {
                    return self.delete(view, reference, uid, DeleteParams::background()).await;
                }
                written => return self.written(view, reference, written?),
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
        let operation = format!("delete {reference}");
        let params = params.preconditions(preconditions(uid, None));
        let response = Failure::write(&operation, objects.delete(&reference.name, &params)).await?;

        // The response may be the object itself, which stays until its finalizers are removed or its pods' grace period
        // ends.
        match response.left() {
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

    async fn delete_pod(
        &self,
        view: &ClusterView,
        pod: &str,
        uid: &str,
        resource_version: &str,
    ) -> Result<StepOutcome, Failure> {
        let pods = self.objects(view, &api::pods());
        let params = DeleteParams::default().preconditions(preconditions(uid, Some(resource_version)));
        let operation = format!("delete pod {pod}");
        Failure::write(&operation, pods.delete(pod, &params)).await?;
        Ok(StepOutcome::Done)
    }

    async fn delete_claim(
        &self,
        view: &ClusterView,
        claim: &str,
        uid: &str,
        resource_version: Option<&str>,
    ) -> Result<StepOutcome, Failure> {
        let claims = self.objects(view, &api::claims());
        let params = DeleteParams::default().preconditions(preconditions(uid, resource_version));
        let operation = format!("delete volume claim {claim}");
        let response = Failure::write(&operation, claims.delete(claim, &params)).await?;

        let cluster = &view.addresses.cluster;
        // A PVC that is in use stays until its pods are deleted.
        match response.left() {
            Some(object) if object.metadata.deletion_timestamp.is_some() => {
                cache_object(&self.caches.claims, cluster, claim, object);
            }
            _ => drop(self.caches.claims.remove(&cluster.namespace, claim, uid, None)),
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
        let pods = api::objects(&self.evictions, &api::pods(), Some(&view.addresses.cluster.namespace));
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
        match Failure::write_unclassified(&operation, request).await? {
            Ok(_) => Ok(StepOutcome::Done),
            // The PodDisruptionBudget blocks the eviction, because the group is already disrupted.
            Err(kube::Error::Api(status)) if status.code == 429 => {
                Ok(StepOutcome::RetryLater(status.message))
            }
            Err(error) => Err(Failure::from_kube(&operation, error)),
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
        let operation = format!("patch {} {name}", resource.kind);
        let patched = send_patch(&objects, name, CHILD_MANAGER, patch, &operation).await?;

        match resource.kind.as_str() {
            "Pod" => cache_object(&self.caches.pods, &view.addresses.cluster, name, patched),
            _ => cache_object(&self.caches.claims, &view.addresses.cluster, name, patched),
        }
        Ok(StepOutcome::Done)
    }

    fn written(
        &self,
        view: &ClusterView,
        reference: &ObjectRef,
        object: DynamicObject,
    ) -> Result<StepOutcome, Failure> {
        self.cache_child(view, reference, object.clone());
        to_json(api::typed(object, &api::resource(reference.kind))).map(StepOutcome::Written)
    }

    /// Caches a written child resource, so that the next reconcile sees it before the watch event arrives.
    fn cache_child(&self, view: &ClusterView, reference: &ObjectRef, object: DynamicObject) {
        let object = api::typed(object, &api::resource(reference.kind));
        cache_object(
            self.caches.children_of(reference.kind),
            &view.addresses.cluster,
            &reference.name,
            object,
        );
    }

    fn cache_cluster(&self, cluster: &ObservedCluster, object: DynamicObject) {
        let object = api::typed(object, &api::clusters());
        cache_object(&self.caches.clusters, cluster, &cluster.name, object);
    }
}

fn cache_object<T: Cacheable>(
    cache: &Cache<T>,
    cluster: &ObservedCluster,
    name: &str,
    object: DynamicObject,
) {
    // Ignore a parse error here. The watch receives the same object and logs the error.
    if let Ok(entry) = Entry::read(object) {
        cache.put(&ClusterKey::new(&cluster.namespace, &cluster.name), name, entry);
    }
}

async fn send_patch(
    objects: &Api<DynamicObject>,
    name: &str,
    manager: &str,
    patch: Value,
    operation: &str,
) -> Result<DynamicObject, Failure> {
    let params = PatchParams { field_manager: Some(manager.to_owned()), ..PatchParams::default() };
    Failure::write(operation, objects.patch(name, &params, &Patch::Merge(patch))).await
}

fn preconditions(uid: &str, resource_version: Option<&str>) -> Preconditions {
    Preconditions { uid: Some(uid.to_owned()), resource_version: resource_version.map(str::to_owned) }
}

pub fn to_dynamic_object(json: Value) -> Result<DynamicObject, Failure> {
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
        let bytes: [u8; TOKEN_BYTES] = rand::random();
        json["stringData"][*key] = json!(HEXLOWER.encode(&bytes));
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
