//! The console's access to Kubernetes: the equivalents of `gantry explain`, `restart` and `approve`.

use anyhow::Context;
use console::kubernetes::{ApiFuture, Event, Resource};
use planner::Timestamp;
use planner::labels::{APPROVE, RESTART};

use crate::commands::annotate::{restart_blocker, rollout_to_approve};
use crate::commands::explain::{Examined, examine};
use crate::exit::format_error;
use crate::kubernetes::{KubeOptions, Kubernetes};

const MAX_EVENTS: usize = 30;

/// One `RocketMQCluster`.
pub struct Cluster {
    kubernetes: Kubernetes,
    name: String,
}

impl Cluster {
    /// Loads the kubeconfig or the pod's service account. Sends no request.
    pub async fn find(path: &str, context: Option<String>) -> anyhow::Result<Cluster> {
        let (namespace, name) =
            path.split_once('/').with_context(|| format!("--kubernetes is {path}; write NAMESPACE/NAME"))?;
        let kube_options = KubeOptions { namespace: Some(namespace.to_owned()), context };
        Ok(Cluster { kubernetes: kube_options.kubernetes(None).await?, name: name.to_owned() })
    }

    async fn read(&self) -> anyhow::Result<Resource> {
        let Examined { json, cluster, explanation, events } = examine(&self.kubernetes, &self.name).await?;
        let mut events = Vec::from_iter(events.into_iter().map(|event| {
            Event {
                time_ms: event
                    .last_timestamp
                    .map(|time| time.0)
                    .or(event.event_time.map(|time| time.0))
                    .map(Timestamp::as_millisecond),
                warning: event.type_.as_deref() == Some("Warning"),
                object: event.involved_object.name.unwrap_or_default(),
                reason: event.reason.unwrap_or_default(),
                message: event.message.unwrap_or_default(),
            }
        }));
        events.sort_by_key(|event| std::cmp::Reverse(event.time_ms));
        events.truncate(MAX_EVENTS);
        Ok(Resource {
            awaits_approval: rollout_to_approve(&cluster).ok(),
            restart_waits: manifest::read(&json)
                .ok()
                .and_then(|manifest| restart_blocker(&manifest, Timestamp::now())),
            namespace: cluster.namespace,
            expected: crate::expected::from_status(&cluster.status),
            status: cluster.status,
            explanation,
            events,
        })
    }

    fn annotate(&self, key: &'static str, value: String) -> ApiFuture<'_, ()> {
        Box::pin(async move {
            self.kubernetes
                .annotate(&self.name, key, Some(&value))
                .await
                .map_err(|error| format_error(&error))
        })
    }
}

impl console::kubernetes::Kubernetes for Cluster {
    fn fetch(&self) -> ApiFuture<'_, Resource> {
        Box::pin(async { self.read().await.map_err(|error| format_error(&error)) })
    }

    fn restart(&self) -> ApiFuture<'_, ()> {
        self.annotate(RESTART, format!("{:.0}", Timestamp::now()))
    }

    fn approve<'a>(&'a self, rollout: &'a str) -> ApiFuture<'a, ()> {
        self.annotate(APPROVE, rollout.to_owned())
    }
}
