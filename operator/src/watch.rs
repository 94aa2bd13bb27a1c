//! Watches that keep the caches up to date. Each lists its objects, then follows changes, and queues a cluster when a
//! change could affect its plan.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use daemon::signals::Shutdown;
use daemon::tasks;
use futures::StreamExt;
use kube::api::{ApiResource, DynamicObject};
use kube::runtime::watcher::{self, Event};
use kube::{Api, Client, ResourceExt};
use planner::labels::CLUSTER;
use rand::Rng;
use tokio::sync::Notify;

use crate::api;
use crate::caches::{Cache, Cacheable, Caches, ClusterKey, Entry};
use crate::documents::{self, DocumentCaches};
use crate::queue::Queue;

/// Timeout of one watch request. It bounds how long a dead connection goes unnoticed.
const WATCH_TIMEOUT: Duration = Duration::from_secs(120);
/// Watch timeout for documents and their Secrets, which are less urgent. Must be below the client's read timeout of 295
/// s.
pub const LONG_WATCH_TIMEOUT: Duration = Duration::from_secs(280);
/// Retry interval for a document kind that is not installed or not readable.
const MISSING_KIND_RETRY: Duration = Duration::from_secs(60);
/// Page size for lists, so that startup needs no more memory than normal operation.
const PAGE_SIZE: u32 = 50;
/// Delay after a failed list or watch. Short, so that deleted child resources are recreated quickly.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// How long a watch must be denied before an error is logged. A starting API server denies all requests until it has
/// loaded the RBAC roles.
const DENIAL_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Counts the watches that have not completed their initial list.
#[derive(Debug, Default)]
pub struct InitialSync {
    missing: AtomicUsize,
    done: Notify,
}

impl InitialSync {
    fn add_watch(&self) {
        self.missing.fetch_add(1, Ordering::AcqRel);
    }

    fn complete_watch(&self) {
        if self.missing.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.done.notify_one();
        }
    }

    /// Waits until every watch has completed its initial list. Supports only one waiter.
    pub async fn wait(&self) {
        while self.missing.load(Ordering::Acquire) > 0 {
            self.done.notified().await;
        }
    }
}

/// The namespaces and optional kinds to watch.
pub struct Scope {
    /// Empty means all namespaces.
    pub namespaces: Vec<String>,
    pub nodes: bool,
    pub storage: bool,
    pub monitoring: bool,
    pub certificates: bool,
}

impl Scope {
    fn namespace_filters(&self) -> Vec<Option<&str>> {
        if self.namespaces.is_empty() {
            vec![None]
        } else {
            self.namespaces.iter().map(|name| Some(name.as_str())).collect()
        }
    }
}

/// Starts the watches of documents. A kind that is not installed counts as listed and empty.
pub fn start_documents(
    client: &Client,
    document_caches: &DocumentCaches,
    queue: &Arc<Queue>,
    scope: &Scope,
    shutdown: &Shutdown,
) -> Arc<InitialSync> {
    let synced = Arc::new(InitialSync::default());
    let queues = std::slice::from_ref(queue);
    let watches = Watches { client, caches: &Arc::default(), queues, synced: &synced, shutdown };

    for namespace in scope.namespace_filters() {
        for kind in manifest::documents::Kind::ALL {
            watches.start(
                api::documents(kind),
                namespace,
                KeySource::Reference,
                document_caches.of_kind(kind),
            );
        }
    }

    synced
}

/// Starts the watches for clusters and their related objects. They feed all `queues`, and run until shutdown.
pub fn start(
    client: &Client,
    caches: &Arc<Caches>,
    queues: &[Arc<Queue>],
    scope: &Scope,
    shutdown: &Shutdown,
) -> Arc<InitialSync> {
    let synced = Arc::new(InitialSync::default());
    let watches = Watches { client, caches, queues, synced: &synced, shutdown };

    for namespace in scope.namespace_filters() {
        watches.start(api::clusters(), namespace, KeySource::Itself, &caches.clusters);
        watches.start(api::pods(), namespace, KeySource::Label, &caches.pods);
        watches.start(api::claims(), namespace, KeySource::Label, &caches.claims);
        for kind in api::kinds(scope.monitoring, scope.certificates) {
            watches.start(api::resource(kind), namespace, KeySource::Label, caches.children_of(kind));
        }
    }

    if scope.nodes {
        watches.start(api::nodes(), None, KeySource::Global, &caches.nodes);
    }
    if scope.storage {
        watches.start(api::storage_classes(), None, KeySource::Global, &caches.storage_classes);
    }

    synced
}

/// How to find the cluster that an object belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeySource {
    /// The object is the cluster.
    Itself,
    /// The cluster label names it.
    Label,
    /// `spec.clusterRef` names it.
    Reference,
    /// The object belongs to no cluster and affects all of them.
    Global,
}

impl KeySource {
    fn key(self, object: &DynamicObject) -> Option<ClusterKey> {
        let metadata = &object.metadata;
        let namespace = || metadata.namespace.clone();
        match self {
            KeySource::Itself => Some(ClusterKey { namespace: namespace()?, name: metadata.name.clone()? }),
            KeySource::Label => {
                let name = metadata.labels.as_ref()?.get(CLUSTER)?.clone();
                Some(ClusterKey { namespace: namespace()?, name })
            }
            KeySource::Reference => documents::cache_key(object),
            KeySource::Global => Some(ClusterKey::unowned()),
        }
    }
}

struct Watches<'a> {
    client: &'a Client,
    caches: &'a Arc<Caches>,
    queues: &'a [Arc<Queue>],
    synced: &'a Arc<InitialSync>,
    shutdown: &'a Shutdown,
}

impl Watches<'_> {
    fn start<T: Cacheable>(
        &self,
        resource: ApiResource,
        namespace: Option<&str>,
        key_source: KeySource,
        cache: &Arc<Cache<T>>,
    ) {
        self.synced.add_watch();

        let api = api::objects(self.client, &resource, namespace);
        let watch = Watch {
            resource,
            namespace: namespace.map(str::to_owned),
            key_source,
            cache: cache.clone(),
            caches: self.caches.clone(),
            queues: self.queues.to_vec(),
            synced: Some(self.synced.clone()),
            listed: None,
        };

        let shutdown = self.shutdown.clone();
        tokio::spawn(async move {
            tokio::select! {
                () = tasks::endless("watch", watch.run(api)) => {}
                () = shutdown.wait() => {}
            }
        });
    }
}

struct Watch<T> {
    resource: ApiResource,
    namespace: Option<String>,
    key_source: KeySource,
    cache: Arc<Cache<T>>,
    caches: Arc<Caches>,
    queues: Vec<Arc<Queue>>,
    /// Set until the initial list is complete.
    synced: Option<Arc<InitialSync>>,
    /// The namespaces and names seen so far in a list that is in progress.
    listed: Option<HashSet<(String, String)>>,
}

impl<T: Cacheable> Watch<T> {
    async fn run(mut self, api: Api<DynamicObject>) {
        let timeout =
            if self.key_source == KeySource::Reference { LONG_WATCH_TIMEOUT } else { WATCH_TIMEOUT };
        let mut config = watcher::Config::default().timeout(timeout.as_secs() as u32).page_size(PAGE_SIZE);
        if self.key_source == KeySource::Label {
            config = config.labels(CLUSTER);
        }

        let mut events = std::pin::pin!(watcher::watcher(api, config));
        let mut denials = Denials::default();
        while let Some(event) = events.next().await {
            match event {
                Ok(event) => self.on_event(event),
                Err(error)
                    if self.key_source == KeySource::Reference
                        && matches!(status_code(&error), Some(403 | 404)) =>
                {
                    if let Some(synced) = self.synced.take() {
                        let kind = &self.resource.kind;
                        tracing::info!(
                            "{kind} is ignored until the charts' definition and role are installed: {error}"
                        );
                        synced.complete_watch();
                    }
                    tokio::time::sleep(MISSING_KIND_RETRY).await;
                }
                Err(error) => {
                    // Log at debug level, because a short API server outage needs no action and is reported elsewhere.
                    tracing::debug!("watch {}: {error}", self.resource.plural);
                    if matches!(status_code(&error), Some(401 | 403)) && denials.record(Instant::now()) {
                        let what = &self.resource.plural;
                        tracing::error!(
                            "watch {what}: {error}; the operator cannot work without this watch: compare the operator's role with the chart's"
                        );
                    }
                    let jitter = rand::rng().random_range(0.5..1.0);
                    tokio::time::sleep(RETRY_DELAY.mul_f64(jitter)).await;
                }
            }
        }
    }

    fn on_event(&mut self, event: Event<DynamicObject>) {
        match event {
            Event::Init => self.listed = Some(HashSet::new()),
            Event::InitApply(object) => {
                let id = (object.namespace().unwrap_or_default(), object.name_any());
                self.listed.get_or_insert_default().insert(id);
                self.put(object);
            }
            Event::InitDone => self.on_listed(),
            Event::Apply(object) => self.put(object),
            Event::Delete(object) => {
                let metadata = object.metadata;
                let name = metadata.name.unwrap_or_default();
                let uid = metadata.uid.unwrap_or_default();
                let namespace = metadata.namespace.unwrap_or_default();
                let version = metadata.resource_version;
                if let Some(key) = self.cache.remove(&namespace, &name, &uid, version.as_deref()) {
                    self.enqueue_affected(&key);
                }
            }
        }
    }

    fn put(&self, object: DynamicObject) {
        let Some(key) = self.key_source.key(&object) else { return };
        let name = object.metadata.name.clone().unwrap_or_default();

        match Entry::read(api::typed(object, &self.resource)) {
            Ok(entry) => {
                let known =
                    (self.key_source == KeySource::Itself).then(|| self.cache.get(&key, &name)).flatten();
                let spec_changed = known.is_none_or(|known| known.value.spec_differs(&entry.value));
                if self.cache.put(&key, &name, entry) {
                    if spec_changed {
                        self.enqueue_affected(&key)
                    } else {
                        // Probably the operator's own status write, which must not reset the backoff.
                        self.queues.iter().for_each(|queue| queue.enqueue(&key))
                    }
                }
            }
            // One unparsable object must not stop the watch.
            Err(error) => {
                tracing::warn!("{} {name} of cluster {key} cannot be read: {error}", self.resource.kind)
            }
        }
    }

    fn on_listed(&mut self) {
        let listed = self.listed.take().unwrap_or_default();
        let known = |namespace: &str, name: &str| listed.contains(&(namespace.to_owned(), name.to_owned()));
        for key in self.cache.retain(self.namespace.as_deref(), &known) {
            self.enqueue_affected(&key);
        }
        if let Some(synced) = self.synced.take() {
            synced.complete_watch();
        }
    }

    fn enqueue_affected(&self, key: &ClusterKey) {
        for queue in &self.queues {
            match self.key_source {
                KeySource::Itself => queue.enqueue_urgent(key),
                KeySource::Label => queue.enqueue(key),
                KeySource::Reference => queue.enqueue_urgent(&documents::cluster_of(key)),
                KeySource::Global => self.caches.clusters.keys().iter().for_each(|key| queue.enqueue(key)),
            }
        }
    }
}

/// The first and last time in a series of denied requests. Only a gap ends a series, because events do not indicate
/// success: every denied list starts with an event, and a watch that is permitted again may have none.
#[derive(Default)]
struct Denials(Option<(Instant, Instant)>);

impl Denials {
    /// Records a denial. Returns `true` once per series, when it has lasted for [`DENIAL_GRACE_PERIOD`].
    fn record(&mut self, now: Instant) -> bool {
        let (first, last) =
            self.0.filter(|(_, last)| now - *last < DENIAL_GRACE_PERIOD).unwrap_or((now, now));
        self.0 = Some((first, now));
        (last - first..now - first).contains(&DENIAL_GRACE_PERIOD)
    }
}

/// Returns the HTTP status code of a watch error.
fn status_code(error: &watcher::Error) -> Option<u16> {
    use watcher::Error::{InitialListFailed, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(kube::Error::Api(status))
        | WatchStartFailed(kube::Error::Api(status))
        | WatchFailed(kube::Error::Api(status)) => Some(status.code),
        watcher::Error::WatchError(status) => Some(status.code),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use tokio::time::Instant;

    use super::*;
    use crate::queue::ReconcileResult;

    #[test]
    fn only_persistent_denials_are_reported_once_per_series() {
        let cases: [(&str, &[u64], &[u64]); 4] = [
            ("the API server starts", &[0, 2], &[]),
            ("it starts twice", &[0, 2, 3600, 3602], &[]),
            ("a permission is missing", &[0, 3, 6, 9, 12, 15, 18], &[12]),
            ("and is withdrawn again", &[0, 6, 12, 100, 106, 112], &[12, 112]),
        ];
        for (name, seconds, expected) in cases {
            let (start, mut denials) = (Instant::now().into_std(), Denials::default());
            let is_reported = |at: &u64| denials.record(start + Duration::from_secs(*at));
            assert_eq!(seconds.iter().copied().filter(is_reported).collect::<Vec<_>>(), expected, "{name}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn spec_change_resets_the_backoff_but_status_change_does_not() {
        let (caches, queue) = (Arc::new(Caches::default()), Arc::new(Queue::default()));
        let watch = Watch {
            resource: api::clusters(),
            namespace: None,
            key_source: KeySource::Itself,
            cache: caches.clusters.clone(),
            caches,
            queues: vec![queue.clone()],
            synced: None,
            listed: None,
        };
        let deliver_event = |version: u32, groups: u32, status: Value| {
            let cluster = json!({
                "metadata": { "name": "c", "namespace": "ns", "uid": "u", "resourceVersion": version.to_string() },
                "spec": { "groups": groups }, "status": status,
            });
            watch.put(serde_json::from_value(cluster).unwrap());
        };
        let fail = async || {
            let key = queue.next().await;
            queue.finish(&key, ReconcileResult::Failed);
        };
        deliver_event(1, 1, json!({}));
        fail().await;
        deliver_event(2, 1, json!({ "message": "12s more" }));
        let before = Instant::now();
        fail().await;
        assert!(Instant::now() > before);
        deliver_event(3, 2, json!({ "message": "12s more" }));
        let before = Instant::now();
        fail().await;
        assert_eq!(Instant::now(), before);
    }
}
