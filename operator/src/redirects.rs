//! Turns Services away from a lost master as soon as the controllers have replaced it.
//!
//! Clients wait for this write, so it waits for nothing else: it has its own queue, needs only the caches and the
//! controllers' latest responses, and probes no broker. Every operator pod does it, because the leader may have been on
//! the lost node. [`planner::failover_redirects`] says why these writers and the reconcile never undo each other.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use daemon::signals::Shutdown;
use futures::{StreamExt, stream};
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use planner::Redirect;
use serde_json::json;

use crate::caches::ClusterKey;
use crate::elections::{Change, ElectionWatcher, Responses};
use crate::failure::Failure;
use crate::members::ProbeResults;
use crate::observe::{Addresses, ClusterView};
use crate::owner::Ownership;
use crate::queue::{Queue, ReconcileResult};
use crate::reconcile::Reconciler;
use crate::state::ClusterState;
use crate::workers::{Capacity, Workers};

/// Number of clusters that are redirected concurrently. They wait only for the API server.
const WORKERS: Capacity = Capacity { working: 16, waiting: 0 };
/// Number of concurrent writes for one cluster.
const MAX_CONCURRENT_WRITES: usize = 8;
/// Interval for comparing a watcher with the caches. The leader's own writes, such as taking a cluster over, change
/// them without an event.
const RESYNC_INTERVAL: Duration = Duration::from_secs(10);

/// Watches the controllers of all clusters, and writes the redirects that follow from their elections.
pub struct Redirector {
    clusters: Arc<Reconciler>,
    /// The clusters whose objects or controllers have changed.
    queue: Arc<Queue>,
    watchers: Mutex<HashMap<ClusterKey, ElectionWatcher>>,
}

impl Redirector {
    pub fn new(clusters: Arc<Reconciler>, queue: Arc<Queue>) -> Arc<Redirector> {
        Arc::new(Redirector { clusters, queue, watchers: Mutex::default() })
    }

    /// Serves the queue until shutdown.
    pub async fn run(self: Arc<Self>, shutdown: Shutdown) {
        let serve = |key: ClusterKey, worker| {
            let redirector = self.clone();
            async move {
                let _worker = worker;
                redirector.run_once(&key).await
            }
        };
        Workers::new(WORKERS).serve(&self.queue, &shutdown, serve).await;
    }

    async fn run_once(&self, key: &ClusterKey) -> ReconcileResult {
        // The reconcile reports a cluster that cannot be read.
        let Some(addresses) = self.clusters.observer.addresses(key).ok().flatten() else {
            self.watchers.lock().remove(key);
            return ReconcileResult::Done;
        };
        let settled = ReconcileResult::RequeueAfter(RESYNC_INTERVAL);
        let responses = self.watch(key, addresses);
        let Some((view, redirects)) = responses.and_then(|responses| self.plan(key, responses)) else {
            return settled;
        };

        let writes = Vec::from_iter(redirects.iter().map(|redirect| self.write(key, &view, redirect)));
        let written: Vec<bool> = stream::iter(writes).buffer_unordered(MAX_CONCURRENT_WRITES).collect().await;
        if written.contains(&false) { ReconcileResult::Failed } else { settled }
    }

    /// Starts, replaces or stops the cluster's watcher, and returns the responses that it has.
    fn watch(&self, key: &ClusterKey, addresses: Addresses) -> Option<Responses> {
        let is_ours = self.clusters.owner.ownership(&addresses.cluster.annotations) == Ownership::Ours;
        let ports = addresses.controllers();

        let mut watchers = self.watchers.lock();
        if ports.is_empty() || !is_ours {
            watchers.remove(key);
        } else if !watchers.get(key).is_some_and(|watcher| watcher.is_watching(&ports)) {
            let members = self.clusters.observer.members.clone();
            watchers.insert(key.clone(), ElectionWatcher::start(ports, members, self.on_change(key.clone())));
        }
        watchers.get(key).map(ElectionWatcher::responses)
    }

    fn on_change(&self, key: ClusterKey) -> impl Fn(Change) + Send + Sync + 'static {
        let redirects = self.queue.clone();
        let reconciles = self.clusters.queue.clone();
        move |change| {
            redirects.enqueue_first(&key);
            match change {
                Change::NewRevision => reconciles.enqueue_first(&key),
                Change::Reachability => reconciles.enqueue(&key),
            }
        }
    }

    /// Plans with the last accepted manifest, which is the one that the Services were built from.
    fn plan(&self, key: &ClusterKey, controllers: Responses) -> Option<(ClusterView, Vec<Redirect>)> {
        // Most events are not about a failover, and parsing the cluster's objects is the expensive part.
        let leaders = controllers.values().filter_map(|response| response.known()).filter(|it| it.is_leader);
        leaders.flat_map(|leader| leader.groups.values()).find_map(|election| election.lost_master())?;

        let observer = &self.clusters.observer;
        let mut view = observer.cached(key).ok()?.filter(|view| view.json["spec"]["paused"] != true)?;
        let accepted = json!({ "metadata": view.json["metadata"], "spec": view.accepted()? });

        let responses = ProbeResults { controllers, ..ProbeResults::default() };
        let observed = observer.observed_state(&mut view, responses, Vec::new(), &ClusterState::default());
        let manifest = manifest::read_existing(&accepted, &planner::existing(&observed)).ok()?;
        Some((view, planner::failover_redirects(&manifest, &observed, Timestamp::now())))
    }

    /// Returns whether the Service was written. A conflict usually means that another operator pod was faster.
    async fn write(&self, key: &ClusterKey, view: &ClusterView, redirect: &Redirect) -> bool {
        let Redirect { service, pod, .. } = redirect;
        let written = self.clusters.executor.redirect(view, redirect).await;
        match &written {
            Ok(()) => tracing::info!(cluster = %key, "Service {service} selects {pod} after a failover"),
            Err(failure) => self.report(key, failure),
        }
        written.is_ok()
    }

    fn report(&self, key: &ClusterKey, failure: &Failure) {
        if failure.is_expected() {
            tracing::debug!(cluster = %key, "{failure}");
        } else {
            self.clusters.counters.failed(failure.reason());
            tracing::warn!(cluster = %key, "{failure}; retrying");
        }
    }
}
