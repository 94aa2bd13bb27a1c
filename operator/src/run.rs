//! Assembles the operator and runs it until shutdown or loss of the leader lease.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{Tasks, named};
use futures::future::BoxFuture;
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use parking_lot::Mutex;
use planner::object::Kind;
use planner::observed::OperatorSettings;
use rand::Rng;

use crate::apply::Executor;
use crate::caches::{Caches, ClusterKey};
use crate::documents::{DocumentCaches, DocumentReconciler};
use crate::events::EventRecorder;
use crate::leader::{self, Candidate, LeaseTiming};
use crate::members::Members;
use crate::metrics::Counters;
use crate::observe::Observer;
use crate::owner::Owner;
use crate::queue::Queue;
use crate::reconcile::Reconciler;
use crate::redirects::Redirector;
use crate::rollout_limit::RolloutSlots;
use crate::settings::RunArguments;
use crate::workers::{Capacity, Workers};
use crate::{api, watch};

/// Number of reconciles that probe their members concurrently. One that waits holds only its queries in memory.
const WORKERS: Capacity = Capacity { working: 16, waiting: 256 };
/// Number of reconciles that may plan and execute concurrently. Each holds its cluster's whole state in memory, also
/// while it waits for a member.
const PLANNERS: Capacity = Capacity { working: 4, waiting: 32 };
/// Retry interval at startup, until the API server responds.
const STARTUP_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Dependencies provided by the enclosing process.
pub struct OperatorContext {
    pub clients: api::Clients,
    pub members: Arc<dyn Members>,
    pub health: Health,
    pub metrics: Metrics,
    pub counters: Counters,
}

/// Runs the operator until shutdown, then releases the lease.
///
/// # Errors
/// The lease was lost to another operator or could not be renewed. The process must exit.
#[inline(never)]
pub fn run(
    arguments: RunArguments,
    context: OperatorContext,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), leader::LeaseLost>> {
    Box::pin(run_until_shutdown(arguments, context, shutdown))
}

async fn run_until_shutdown(
    arguments: RunArguments,
    context: OperatorContext,
    shutdown: Shutdown,
) -> Result<(), leader::LeaseLost> {
    let OperatorContext { clients, members, health, metrics, counters } = context;
    let api::Clients { retrying: client, evictions } = clients;
    counters.register(&metrics);
    health.set_started();
    let mut tasks = Tasks::default();
    tasks.spawn_until("liveness", shutdown.triggered(), health.clone().run_heartbeat(shutdown.clone()));

    let Some(scope) = discover_scope(&arguments, &client, &health, &shutdown).await else { return Ok(()) };
    let caches = Arc::new(Caches::default());
    let queue = Arc::new(Queue::default());
    let redirects = Arc::new(Queue::default());
    health.set_not_ready(
        "the caches are not synced yet; are the CRDs of this version installed, with gantry.rs/v1?",
    );
    let synced = watch::start(&client, &caches, &[queue.clone(), redirects.clone()], &scope, &shutdown);
    let (sender, leadership) = leader::channel();
    register_gauges(&metrics, queue.clone(), leadership.clone());

    let reconciler = Arc::new(Reconciler {
        observer: Observer {
            client: client.clone(),
            caches: caches.clone(),
            members: members.clone(),
            settings: OperatorSettings {
                monitoring_kinds: scope.monitoring,
                certificate_kind: scope.certificates,
                ..arguments.settings()
            },
            nodes: arguments.observe_nodes,
            storage: arguments.observe_storage,
        },
        executor: Executor {
            client: client.clone(),
            evictions,
            caches,
            members,
            leadership: leadership.clone(),
        },
        owner: Owner {
            client: client.clone(),
            identity: format!("{}/{}", arguments.pod_namespace, arguments.lease_name),
        },
        events: EventRecorder { client: client.clone(), instance: arguments.pod_name.clone() },
        slots: RolloutSlots::new(arguments.max_rolling_clusters),
        counters,
        queue,
        states: Mutex::new(HashMap::new()),
        planners: Workers::new(PLANNERS),
    });

    let redirector = Redirector::new(reconciler.clone(), redirects);
    let documents = DocumentReconciler {
        clusters: reconciler,
        caches: DocumentCaches::default(),
        queue: Arc::default(),
        namespaces: scope.namespaces.clone(),
    };
    documents.caches.register(&metrics);
    let listed = watch::start_documents(&client, &documents.caches, &documents.queue, &scope, &shutdown);

    let work = async {
        tokio::select! {
            () = shutdown.wait() => return,
            () = synced.wait() => health.set_ready(),
        }
        tasks.spawn_until("redirects", shutdown.triggered(), redirector.run(shutdown.clone()));
        tokio::select! {
            () = shutdown.wait() => return,
            () = leadership.elected() => {}
        }
        run_workers(documents, listed, &shutdown).await;
    };
    let leases: Api<Lease> = Api::namespaced(client, &arguments.pod_namespace);
    named("leader-election", leader::run(leases, candidate(&arguments), sender, work)).await
}

/// Returns what to watch, once the API server has said which optional kinds it has. Returns `None` on shutdown.
async fn discover_scope(
    arguments: &RunArguments,
    client: &Client,
    health: &Health,
    shutdown: &Shutdown,
) -> Option<watch::Scope> {
    let first = arguments.watch_namespaces.first().map(String::as_str);
    let has = |kinds| has_kinds(client, kinds, first, health, shutdown);

    Some(watch::Scope {
        namespaces: arguments.watch_namespaces.clone(),
        nodes: arguments.observe_nodes,
        storage: arguments.observe_storage,
        monitoring: has(&api::MONITORS).await?,
        certificates: has(&[Kind::Certificate]).await?,
    })
}

fn register_gauges(metrics: &Metrics, queue: Arc<Queue>, leadership: leader::Leadership) {
    metrics
        .gauge("gantry_operator_queue_depth", "Clusters due for a reconcile.", move || queue.depth() as f64);
    metrics.gauge("gantry_operator_leader", "1 while this operator pod is the leader.", move || {
        f64::from(u8::from(leadership.is_leader()))
    });
}

fn candidate(arguments: &RunArguments) -> Candidate {
    let suffix: u64 = rand::rng().random();
    let identity = format!("{}_{suffix:016x}", arguments.pod_name);
    let times = LeaseTiming {
        lease: arguments.lease_duration,
        renew_deadline: arguments.renew_deadline,
        retry: arguments.retry_period,
    };
    Candidate { lease: arguments.lease_name.clone(), identity, times }
}

/// Reconciles clusters and their documents until shutdown.
async fn run_workers(documents: DocumentReconciler, listed: Arc<watch::InitialSync>, shutdown: &Shutdown) {
    let clusters = &documents.clusters;
    let mut workers = Tasks::default();
    workers.spawn_until("reconcile", shutdown.triggered(), reconcile(clusters.clone(), shutdown.clone()));
    workers.spawn_until("documents", shutdown.triggered(), documents.run(listed, shutdown.clone()));

    workers.join().await;
}

/// Reconciles the queued clusters. A reconcile in progress is completed before shutdown.
async fn reconcile(reconciler: Arc<Reconciler>, shutdown: Shutdown) {
    let run_once = |key: ClusterKey, worker| {
        let reconciler = reconciler.clone();
        async move { reconciler.run_once(&key, worker).await }
    };
    Workers::new(WORKERS).serve(&reconciler.queue, &shutdown, run_once).await;
}

/// Checks whether `kinds` are available, retrying until the API server responds. Returns `None` on shutdown.
async fn has_kinds(
    client: &Client,
    kinds: &[Kind],
    namespace: Option<&str>,
    health: &Health,
    shutdown: &Shutdown,
) -> Option<bool> {
    loop {
        let response = tokio::select! {
            () = shutdown.wait() => return None,
            response = tokio::time::timeout(api::READ_TIMEOUT, api::has_kinds(client, kinds, namespace)) => response,
        };
        let cause = match response {
            Ok(Ok(served)) => return Some(served),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "request timed out".to_owned(),
        };

        tracing::warn!("API discovery failed: {cause}; retrying");
        health.set_not_ready(format!("the API server is unavailable: {cause}"));
        tokio::select! {
            () = shutdown.wait() => return None,
            () = tokio::time::sleep(STARTUP_RETRY_INTERVAL) => {}
        }
    }
}
