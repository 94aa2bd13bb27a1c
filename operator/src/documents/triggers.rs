//! Triggers a reconcile of topic, consumer group and user resources (documents) when a cluster or a Secret changes.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::{ObjectMeta, PartialObjectMeta};
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{self, Event};
use manifest::documents::Kind;
use tokio::time::sleep;

use super::{DocumentReconciler, cluster_of};
use crate::caches::ClusterKey;
use crate::watch::LONG_WATCH_TIMEOUT;

/// Interval for polling the caches. A poll sends no requests.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

impl DocumentReconciler {
    /// Queues each cluster that was created, deleted, or changed in a way that affects its documents. Never returns.
    pub(super) async fn follow_clusters(&self) {
        let mut known = BTreeMap::new();
        loop {
            let before = std::mem::take(&mut known);
            // Ownership records outlive their documents, and a cluster that allows other namespaces may have some.
            let shared =
                self.clusters.observer.caches.clusters.keys().into_iter().filter(|key| self.is_shared(key));
            for key in self.caches.clusters().into_iter().chain(shared) {
                let snapshot = self.snapshot(&key).ok().flatten().map(|(_, snapshot)| snapshot);
                if before.get(&key) != Some(&snapshot) {
                    self.queue.enqueue_urgent(&key);
                }
                known.insert(key, snapshot);
            }

            before.keys().filter(|key| !known.contains_key(*key)).for_each(|key| self.queue.enqueue(key));
            sleep(POLL_INTERVAL).await;
        }
    }

    fn is_shared(&self, key: &ClusterKey) -> bool {
        let cluster = self.clusters.observer.caches.clusters.get(key, &key.name);
        cluster.is_some_and(|cluster| cluster.value.contains("\"allowedNamespaces\":"))
    }

    /// Queues the cluster of each user whose Secret has changed. The watch covers only metadata, starts when the first
    /// user exists, and caches nothing. Never returns.
    pub(super) async fn follow_secrets(&self) {
        while self.caches.of_kind(Kind::User).keys().is_empty() {
            sleep(POLL_INTERVAL).await;
        }

        let client = &self.clusters.observer.client;
        let apis: Vec<Api<PartialObjectMeta<Secret>>> = if self.namespaces.is_empty() {
            vec![Api::all(client.clone())]
        } else {
            self.namespaces.iter().map(|namespace| Api::namespaced(client.clone(), namespace)).collect()
        };
        let config = watcher::Config::default().timeout(LONG_WATCH_TIMEOUT.as_secs() as u32);
        let watch = |api| watcher::watcher(api, config.clone()).default_backoff().boxed();
        let mut events = futures::stream::select_all(apis.into_iter().map(watch));

        while let Some(event) = events.next().await {
            match event {
                Ok(Event::Apply(secret) | Event::InitApply(secret) | Event::Delete(secret)) => {
                    self.on_secret(&secret.metadata)
                }
                Ok(Event::Init | Event::InitDone) => {}
                Err(error) => tracing::debug!("watch secrets: {error}"),
            }
        }
    }

    fn on_secret(&self, secret: &ObjectMeta) {
        let Some(namespace) = &secret.namespace else { return };
        let Some(name) = &secret.name else { return };

        let users = self.caches.of_kind(Kind::User);
        for key in users.keys().iter().filter(|key| key.namespace == *namespace) {
            if users.list(key).values().any(|user| user.value.document.secrets().contains(name)) {
                self.queue.enqueue(&cluster_of(key));
            }
        }
    }
}
