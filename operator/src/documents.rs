//! Reconciles documents (topics, consumer groups and users). One reconcile covers all documents of a cluster. The loop
//! is separate from the cluster's, so neither blocks the other. A cluster with no documents and no `allowedNamespaces`
//! is skipped.
//!
//! | File | Purpose |
//! |---|---|
//! | `caches.rs` | caches of the documents |
//! | `triggers.rs` | other reconcile triggers, such as a new master or an edited Secret |
//! | `objects.rs` | API server reads and writes |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use daemon::signals::Shutdown;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use manifest::cluster::{NamespaceLimits, QuotaValues};
use manifest::documents::selector::Selector;
use members::documents::{Session, Target};
use planner::Timestamp;
use planner::documents::{Cluster, Outcome, PlanInput, RESYNC, Reason};
use planner::object::Kind;
use planner::observed::ObservedObject;
use serde_json::{Value, json};

use crate::caches::ClusterKey;
use crate::failure::Failure;
use crate::observe::Addresses;
use crate::owner::Ownership;
use crate::queue::{Queue, ReconcileResult};
use crate::reconcile::Reconciler;
use crate::watch::InitialSync;
use crate::workers::{Capacity, Worker, Workers};
use caches::DocumentEntry;
pub use caches::{DocumentCaches, cache_key, cluster_of};
use objects::Objects;

mod caches;
mod objects;
mod triggers;

/// Number of clusters reconciled concurrently, and of those that wait for their masters or for more documents.
const WORKERS: Capacity = Capacity { working: 4, waiting: 128 };
/// Number of concurrent API server requests for each cluster.
const MAX_CONCURRENT_REQUESTS: usize = 8;
/// Delay before a reconcile, so that it sees all documents of one `kubectl apply`.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(500);

/// The reconciler for documents.
pub struct DocumentReconciler {
    pub clusters: Arc<Reconciler>,
    pub caches: DocumentCaches,
    pub queue: Arc<Queue>,
    /// The watched namespaces. Empty means all namespaces.
    pub namespaces: Vec<String>,
}

/// The parts of a cluster's state that its documents depend on.
#[derive(PartialEq)]
struct ClusterSnapshot {
    uid: String,
    /// Whether the cluster is paused, being deleted, too old, or managed by another operator.
    is_skipped: bool,
    is_before_1: bool,
    target: Target,
    allowed_namespaces: Value,
    /// The fields of the spec that limit other namespaces.
    limits: Value,
    client_config: BTreeMap<String, String>,
    common_metadata: Option<manifest::cluster::CommonMetadata>,
}

impl DocumentReconciler {
    /// Runs until shutdown. A reconcile is safe to cancel at any point.
    pub async fn run(self, listed: Arc<InitialSync>, shutdown: Shutdown) {
        // Wait for the initial list. With only some of the documents, a conflict between two could be resolved wrongly.
        tokio::select! {
            () = shutdown.wait() => return,
            () = listed.wait() => {}
        }

        let this = Arc::new(self);
        let workers = Workers::new(WORKERS);
        tokio::select! {
            () = shutdown.wait() => {}
            () = workers.serve(&this.queue, &shutdown, |key, worker| this.clone().run_once(key, worker)) => {}
            () = this.follow_clusters() => {}
            () = this.follow_secrets() => {}
        }
    }

    async fn run_once(self: Arc<Self>, key: ClusterKey, mut worker: Worker) -> ReconcileResult {
        worker.sleep(DEBOUNCE_DELAY).await;
        Box::pin(self.reconcile(&key, &mut worker)).await.unwrap_or_else(|failure| {
            self.clusters.counters.failed(failure.reason());
            if failure.is_expected() {
                tracing::debug!(cluster = %key, "documents: {failure}")
            } else {
                tracing::warn!(cluster = %key, "documents: {failure}; retrying")
            }
            ReconcileResult::Failed
        })
    }

    async fn reconcile(&self, key: &ClusterKey, worker: &mut Worker) -> Result<ReconcileResult, Failure> {
        if !self.watches(&key.namespace) {
            return Ok(ReconcileResult::Done);
        }

        let cached = self.caches.list(key);
        let objects = self.objects();
        let Some((addresses, snapshot)) = self.snapshot(key)? else {
            let outcomes =
                cached.iter().map(|entry| Outcome::without_cluster(&entry.value.document, &key.to_string()));
            self.report(&cached, outcomes.collect(), &PlanInput::default()).await?;
            return Ok(ReconcileResult::Done);
        };
        if snapshot.is_skipped {
            return Ok(ReconcileResult::RequeueAfter(RESYNC));
        }

        let record = objects.record(key).await?;
        let documents = cached.iter().map(|entry| entry.value.document.clone()).collect();
        let mut input = PlanInput { documents, claims: record.claims(), ..PlanInput::default() };
        let (default_quotas, namespace_limits) = self.resolve_limits(key, &snapshot.limits)?;
        input.cluster = Cluster {
            default_quotas,
            namespace_limits,
            namespace: key.namespace.clone(),
            name: key.name.clone(),
            is_before_1: snapshot.is_before_1,
            allowed: self.resolve_allowed_namespaces(key, &snapshot.allowed_namespaces, &input).await?,
            client_config: snapshot.client_config,
            common_metadata: snapshot.common_metadata,
        };
        self.add_secrets(&mut input).await?;

        let is_stopped = snapshot.target.groups.iter().all(|group| group.master.is_none());
        let connections = addresses.groups().caller.connections();
        let (session, mut plan) =
            worker.wait_for(Session::plan(connections, snapshot.target, &mut input, Timestamp::now())).await;
        objects
            .write_record(&addresses.cluster, &record, &plan, input.cluster.common_metadata.as_ref())
            .await?;

        self.clusters.executor.ensure_leader()?;
        let failures = worker.wait_for(session.execute(&mut plan)).await;
        match (failures.first(), plan.calls.first()) {
            (Some((entity, error)), _) => {
                tracing::warn!(cluster = %key, failed = failures.len(), "documents: {entity}: {error}; retrying")
            }
            (None, Some(call)) => {
                tracing::info!(cluster = %key, changes = plan.calls.len(), "documents: applied, first {}", call.entity)
            }
            (None, None) => {}
        }

        self.report(&cached, plan.outcomes, &input).await?;
        Ok(if cached.is_empty() && plan.claims.is_empty() {
            ReconcileResult::Done
        } else {
            ReconcileResult::RequeueAfter(if is_stopped { RESYNC } else { plan.requeue_after })
        })
    }

    fn watches(&self, namespace: &String) -> bool {
        self.namespaces.is_empty() || self.namespaces.contains(namespace)
    }

    fn objects(&self) -> Objects<'_> {
        Objects { executor: &self.clusters.executor, caches: &self.caches }
    }

    /// Returns the cached state of a cluster, or `None` if it does not exist.
    fn snapshot(&self, key: &ClusterKey) -> Result<Option<(Addresses, ClusterSnapshot)>, Failure> {
        let observer = &self.clusters.observer;
        let Some(addresses) = observer.addresses(key)? else { return Ok(None) };
        let Some(entry) = observer.caches.clusters.get(key, &key.name) else { return Ok(None) };

        let mut cluster = entry.value.to_value();
        let spec = cluster["spec"].take();
        let version = manifest::Existing::from_status(&cluster["status"]).version;

        let config =
            observer.caches.children_of(Kind::ConfigMap).get(key, &addresses.names().client_config());
        let config =
            config.and_then(|config| serde_json::from_value(config.value.to_value()["data"].take()).ok());

        let name_servers =
            observer.caches.children_of(Kind::StatefulSet).get(key, &addresses.names().name_servers());
        let name_servers =
            name_servers.map(|entry| ObservedObject::read(entry.value.to_value(), &addresses.cluster));
        let is_too_old = planner::old_version::find(&addresses.cluster, name_servers.as_ref()).is_some();

        let snapshot = ClusterSnapshot {
            uid: addresses.cluster.uid.clone(),
            is_skipped: spec["paused"] == true
                || addresses.cluster.deleting
                || is_too_old
                || self.clusters.owner.ownership(&addresses.cluster.annotations) != Ownership::Ours,
            is_before_1: version.as_deref().is_some_and(manifest::versions::is_before_1),
            target: Target::of(&addresses.groups(), spec["clusterName"].as_str().unwrap_or(&key.name)),
            allowed_namespaces: spec["allowedNamespaces"].clone(),
            limits: json!({ "acl": spec["acl"], "namespaceLimits": spec["namespaceLimits"] }),
            client_config: config.unwrap_or_default(),
            common_metadata: manifest::read_common_metadata(&spec),
        };
        Ok(Some((addresses, snapshot)))
    }

    /// Returns the other namespaces that have documents or claims and that `allowedNamespaces` selects.
    async fn resolve_allowed_namespaces(
        &self,
        key: &ClusterKey,
        allowed_namespaces: &Value,
        input: &PlanInput,
    ) -> Result<BTreeSet<String>, Failure> {
        let mut selector = Selector::read(allowed_namespaces);
        if selector.is_err() && !allowed_namespaces.is_null() {
            // Fall back to the last accepted selector, so that a typo does not revoke the access of all other
            // namespaces.
            let accepted = self.clusters.observer.cached(key)?.and_then(|view| view.accepted());
            selector = Selector::read(&accepted.unwrap_or_default()["allowedNamespaces"]);
        }

        let mut allowed = BTreeSet::new();
        let Ok(selector) = selector else { return Ok(allowed) };

        let others: BTreeSet<&String> = input
            .documents
            .iter()
            .map(|document| &document.namespace)
            .chain(input.claims.namespaces())
            .collect();
        for namespace in others {
            if *namespace != key.namespace
                && self.watches(namespace)
                && self.selects(&selector, namespace).await?
            {
                allowed.insert(namespace.clone());
            }
        }

        Ok(allowed)
    }

    /// Returns the limits of other namespaces. If they are invalid, the last accepted ones stay in effect.
    fn resolve_limits(
        &self,
        key: &ClusterKey,
        spec: &Value,
    ) -> Result<(QuotaValues, NamespaceLimits), Failure> {
        if let Some(limits) = manifest::read_tenant_limits(spec) {
            return Ok(limits);
        }
        let accepted = self.clusters.observer.cached(key)?.and_then(|view| view.accepted());
        Ok(accepted.as_ref().and_then(manifest::read_tenant_limits).unwrap_or_default())
    }

    async fn selects(&self, selector: &Selector, namespace: &str) -> Result<bool, Failure> {
        if let Some(selects) = selector.selects_name(namespace) {
            return Ok(selects);
        }
        match self.objects().labels(namespace).await {
            // Permission to read namespaces is optional. The status of the affected documents mentions it.
            Err(Failure::Forbidden { .. }) => Ok(false),
            labels => Ok(labels?.is_some_and(|labels| selector.selects(&labels))),
        }
    }

    async fn add_secrets(&self, input: &mut PlanInput) -> Result<(), Failure> {
        let objects = self.objects();
        let mut wanted = BTreeSet::new();
        for document in &input.documents {
            if document.namespace == input.cluster.namespace
                || input.cluster.allowed.contains(&document.namespace)
            {
                wanted.extend(document.secrets().into_iter().map(|name| (document.namespace.clone(), name)));
            }
        }

        let found =
            run_all(wanted.iter().map(|(namespace, name)| objects.secret(namespace, name).boxed()).collect())
                .await?;
        input.secrets = wanted
            .into_iter()
            .zip(found)
            .filter_map(|(secret_key, data)| Some((secret_key, data?)))
            .collect();
        Ok(())
    }

    async fn report(
        &self,
        cached: &[DocumentEntry],
        outcomes: Vec<Outcome>,
        input: &PlanInput,
    ) -> Result<(), Failure> {
        let reports = cached
            .iter()
            .zip(outcomes)
            .map(|(entry, outcome)| self.report_one(entry, outcome, input).boxed());
        run_all(reports.collect()).await.map(drop)
    }

    /// Writes the Secret, the finalizer and then the status, so that `Ready` implies the other two are in place.
    async fn report_one(
        &self,
        cached: &DocumentEntry,
        mut outcome: Outcome,
        input: &PlanInput,
    ) -> Result<(), Failure> {
        let objects = self.objects();
        let document = &cached.value.document;

        let mut written = Ok(());
        if let Some(change) = outcome.secret.take() {
            let found = input.secrets.get(&(document.namespace.clone(), document.credentials_secret()));
            written = objects
                .change_secret(document, found, change, input.cluster.common_metadata.as_ref())
                .await
                .inspect_err(|error| outcome.fail(&error.to_string()));
        }

        let needs_finalizer = if document.deleting { !outcome.release } else { document.reclaims() };
        let version = objects.set_finalizer(cached, needs_finalizer).await?;

        let status = outcome.status(document, Timestamp::now());
        if outcome.reason == Reason::Deleted {
            tracing::info!(document = document.path(), "{}", outcome.message);
        }
        if !outcome.release && status != document.status {
            objects.write_status(document, &version, &status).await?;
        }

        written
    }
}

/// Runs all requests to completion, even if some fail. Returns their responses or the first error.
async fn run_all<T>(requests: Vec<BoxFuture<'_, Result<T, Failure>>>) -> Result<Vec<T>, Failure> {
    stream::iter(requests).buffered(MAX_CONCURRENT_REQUESTS).collect::<Vec<_>>().await.into_iter().collect()
}
