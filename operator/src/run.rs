//! Assembles the operator and runs it until shutdown or loss of the leader lease.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::{Tasks, named};
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client};
use parking_lot::Mutex;
use planner::object::Kind;
use planner::observed::OperatorSettings;
use rand::Rng;
use tokio::sync::Semaphore;

use crate::apply::Executor;
use crate::caches::Caches;
use crate::documents::{DocumentCaches, DocumentReconciler};
use crate::events::EventRecorder;
use crate::leader::{self, Candidate, LeaseTiming};
use crate::members::Members;
use crate::metrics::Counters;
use crate::observe::Observer;
use crate::owner::Owner;
use crate::queue::Queue;
use crate::reconcile::Reconciler;
use crate::rollout_limit::RolloutSlots;
use crate::settings::RunArguments;
use crate::{api, watch};

/// Number of concurrent reconciles. They mostly wait for responses from members.
const WORKERS: usize = 16;
/// Number of reconciles that may plan and execute concurrently. Each holds its cluster's whole state in memory.
const MAX_CONCURRENT_PLANS: usize = 4;
/// Retry interval at startup, until the API server responds.
const STARTUP_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Dependencies provided by the enclosing process.
pub struct OperatorContext {
    pub client: Client,
    pub members: Arc<dyn Members>,
    pub health: Health,
    pub metrics: Metrics,
    pub counters: Counters,
}

/// Runs the operator until shutdown, then releases the lease.
///
/// # Errors
/// The lease was lost to another operator or could not be renewed. The process must exit.
pub async fn run(
    arguments: RunArguments,
    context: OperatorContext,
    shutdown: Shutdown,
) -> Result<(), leader::LeaseLost> {
    let OperatorContext { client, members, health, metrics, counters } = context;
    counters.register(&metrics);
    health.set_started();
    let mut tasks = Tasks::default();
    tasks.spawn_until("liveness", shutdown.triggered(), health.clone().run_heartbeat(shutdown.clone()));
    let first = arguments.watch_namespaces.first().map(String::as_str);
    let has = |kinds| has_kinds(&client, kinds, first, &health, &shutdown);
    let Some(monitoring) = has(&api::MONITORS).await else { return Ok(()) };
    let Some(certificates) = has(&[Kind::Certificate]).await else { return Ok(()) };
    let caches = Arc::new(Caches::default());
    let queue = Arc::new(Queue::default());
    let scope = watch::Scope {
        namespaces: arguments.watch_namespaces.clone(),
        nodes: arguments.observe_nodes,
        storage: arguments.observe_storage,
        monitoring,
        certificates,
    };
    health.set_not_ready("the caches are not synced yet; is the RocketMQCluster CRD installed?");
    let synced = watch::start(&client, &caches, &queue, &scope, &shutdown);
    let (sender, leadership) = leader::channel();
    let depth = queue.clone();
    let leading = leadership.clone();
    metrics
        .gauge("gantry_operator_queue_depth", "Clusters due for a reconcile.", move || depth.depth() as f64);
    metrics.gauge("gantry_operator_leader", "1 while this operator pod is the leader.", move || {
        f64::from(u8::from(leading.is_leader()))
    });
    let reconciler = Arc::new(Reconciler {
        observer: Observer {
            client: client.clone(),
            caches: caches.clone(),
            members: members.clone(),
            settings: OperatorSettings {
                monitoring_kinds: monitoring,
                certificate_kind: certificates,
                ..arguments.settings()
            },
            nodes: arguments.observe_nodes,
            storage: arguments.observe_storage,
        },
        executor: Executor { client: client.clone(), caches, members, leadership: leadership.clone() },
        owner: Owner {
            client: client.clone(),
            identity: format!("{}/{}", arguments.pod_namespace, arguments.lease_name),
        },
        events: EventRecorder { client: client.clone(), instance: arguments.pod_name.clone() },
        slots: RolloutSlots::new(arguments.max_rolling_clusters),
        counters,
        queue: queue.clone(),
        states: Mutex::new(HashMap::new()),
        permits: Semaphore::new(MAX_CONCURRENT_PLANS),
    });
    let documents = DocumentReconciler {
        clusters: reconciler.clone(),
        caches: DocumentCaches::default(),
        queue: Arc::default(),
        namespaces: scope.namespaces.clone(),
    };
    documents.caches.register(&metrics);
    let listed = watch::start_documents(&client, &documents.caches, &documents.queue, &scope, &shutdown);
    let work = {
        let shutdown = shutdown.clone();
        async move {
            tokio::select! {
                () = shutdown.wait() => return,
                () = synced.wait() => health.set_ready(),
            }
            tokio::select! {
                () = shutdown.wait() => return,
                () = leadership.elected() => {}
            }
            let mut workers = Tasks::default();
            for _ in 0..WORKERS {
                let work = worker(reconciler.clone(), queue.clone(), shutdown.clone());
                workers.spawn_until("reconcile", shutdown.triggered(), work);
            }
            workers.spawn_until("documents", shutdown.triggered(), documents.run(listed, shutdown));
            workers.join().await;
        }
    };
    let leases: Api<Lease> = Api::namespaced(client, &arguments.pod_namespace);
    let suffix: u64 = rand::rng().random();
    let times = LeaseTiming {
        lease: arguments.lease_duration,
        renew_deadline: arguments.renew_deadline,
        retry: arguments.retry_period,
    };
    let identity = format!("{}_{suffix:016x}", arguments.pod_name);
    let candidate = Candidate { lease: arguments.lease_name, identity, times };
    named("leader-election", leader::run(leases, candidate, sender, work)).await
}

/// Reconciles queued clusters one at a time. A reconcile in progress is completed before shutdown.
async fn worker(reconciler: Arc<Reconciler>, queue: Arc<Queue>, shutdown: Shutdown) {
    loop {
        let key = tokio::select! {
            () = shutdown.wait() => return,
            key = queue.next() => key,
        };
        let result = reconciler.run_once(&key).await;
        queue.finish(&key, result);
    }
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
            response = tokio::time::timeout(api::REQUEST_TIMEOUT, api::has_kinds(client, kinds, namespace)) => response,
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
