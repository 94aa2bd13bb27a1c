//! Publishes Kubernetes events on a cluster and its pods, for completed steps and for situations that need an
//! administrator. Best effort: nothing depends on an event being delivered.

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, Client};
use planner::facts::ClusterFacts;
use planner::step::{Action, Step};

/// Timeout for creating an event. Short, because it delays the reconcile.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The Kubernetes limit on an event's note.
const LONGEST_NOTE: usize = 1_024;
const CONTROLLER: &str = "gantry.rs/operator";

/// Publishes Kubernetes events.
#[derive(Clone)]
pub struct Events {
    pub client: Client,
    /// The name of the operator's pod.
    pub instance: String,
}

/// The content of an event.
pub struct Said<'a> {
    pub warning: bool,
    pub reason: &'a str,
    pub note: &'a str,
    /// One word for the action that was taken or is pending.
    pub action: &'a str,
}

impl Events {
    /// Publishes an event on the cluster.
    pub async fn say(&self, cluster: &ClusterFacts, said: &Said<'_>) {
        self.make(&of_cluster(cluster), None, said).await;
    }

    /// Says it of one of its pods.
    pub async fn say_of_pod(&self, cluster: &ClusterFacts, pod: &str, uid: &str, said: &Said<'_>) {
        let of_pod = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Pod".to_owned()),
            name: Some(pod.to_owned()),
            namespace: Some(cluster.namespace.clone()),
            uid: Some(uid.to_owned()),
            ..ObjectReference::default()
        };
        self.make(&of_pod, Some(&of_cluster(cluster)), said).await;
    }

    async fn make(&self, regarding: &ObjectReference, related: Option<&ObjectReference>, said: &Said<'_>) {
        let namespace = regarding.namespace.as_deref().unwrap_or_default();
        let now = Timestamp::now();
        let name = regarding.name.as_deref().unwrap_or_default();
        let mut event = Event {
            action: Some(said.action.to_owned()),
            event_time: Some(MicroTime(now)),
            note: Some(shortened(said.note).to_owned()),
            reason: Some(said.reason.to_owned()),
            regarding: Some(regarding.clone()),
            related: related.cloned(),
            reporting_controller: Some(CONTROLLER.to_owned()),
            reporting_instance: Some(self.instance.clone()),
            type_: Some(if said.warning { "Warning" } else { "Normal" }.to_owned()),
            ..Event::default()
        };
        event.metadata.name = Some(format!("{name}.{:x}", now.as_nanosecond()));
        event.metadata.namespace = Some(namespace.to_owned());
        let events: Api<Event> = Api::namespaced(self.client.clone(), namespace);
        match tokio::time::timeout(TIMEOUT, events.create(&PostParams::default(), &event)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::debug!("event {} of {name}: {error}", said.reason),
            Err(_) => tracing::debug!("event {} of {name}: no answer within {TIMEOUT:?}", said.reason),
        }
    }
}

/// Truncates a note at a character boundary. The API server rejects a note that is too long.
fn shortened(note: &str) -> &str {
    &note[..note.floor_char_boundary(LONGEST_NOTE)]
}

fn of_cluster(cluster: &ClusterFacts) -> ObjectReference {
    ObjectReference {
        api_version: Some(manifest::API_VERSION.to_owned()),
        kind: Some(manifest::KIND.to_owned()),
        name: Some(cluster.name.clone()),
        namespace: Some(cluster.namespace.clone()),
        uid: Some(cluster.uid.clone()),
        ..ObjectReference::default()
    }
}

/// Returns the pod that a step acts on.
pub fn pod_of(step: &Step) -> Option<&str> {
    match &step.action {
        Action::PushConfig { pod, .. }
        | Action::Evict { pod, .. }
        | Action::DeletePod { pod, .. }
        | Action::PatchPod { pod, .. } => Some(pod),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_note_in_another_script_is_cut_and_not_lost() {
        let note = "消息".repeat(300);
        assert_eq!(shortened(&note).len(), 1_023);
        assert!(note.starts_with(shortened(&note)));
        assert_eq!(shortened("short"), "short");
    }
}
