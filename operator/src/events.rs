//! Publishes Kubernetes events on a cluster and its pods, for completed steps and for situations that need an
//! administrator. Best effort: nothing depends on an event being delivered.

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::PostParams;
use kube::{Api, Client};
use planner::observed::ObservedCluster;
use planner::step::{Action, Step};

/// Timeout for creating an event. Short, because it delays the reconcile.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The Kubernetes limit on an event's note.
const MAX_NOTE_BYTES: usize = 1_024;
const CONTROLLER: &str = "gantry.rs/operator";

/// Publishes Kubernetes events.
#[derive(Clone)]
pub struct EventRecorder {
    pub client: Client,
    /// The name of the operator's pod.
    pub instance: String,
}

/// The content of an event.
pub struct EventMessage<'a> {
    pub warning: bool,
    pub reason: &'a str,
    pub note: &'a str,
    /// One word for the action that was taken or is pending.
    pub action: &'a str,
}

impl EventRecorder {
    /// Publishes an event on the cluster.
    pub async fn publish(&self, cluster: &ObservedCluster, message: &EventMessage<'_>) {
        self.create(&cluster_reference(cluster), None, message).await;
    }

    /// Publishes an event on one of the cluster's pods.
    pub async fn publish_for_pod(
        &self,
        cluster: &ObservedCluster,
        pod: &str,
        uid: &str,
        message: &EventMessage<'_>,
    ) {
        let pod_reference = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Pod".to_owned()),
            name: Some(pod.to_owned()),
            namespace: Some(cluster.namespace.clone()),
            uid: Some(uid.to_owned()),
            ..ObjectReference::default()
        };
        self.create(&pod_reference, Some(&cluster_reference(cluster)), message).await;
    }

    async fn create(
        &self,
        regarding: &ObjectReference,
        related: Option<&ObjectReference>,
        message: &EventMessage<'_>,
    ) {
        let namespace = regarding.namespace.as_deref().unwrap_or_default();
        let now = Timestamp::now();
        let name = regarding.name.as_deref().unwrap_or_default();
        let mut event = Event {
            action: Some(message.action.to_owned()),
            event_time: Some(MicroTime(now)),
            note: Some(truncate_note(message.note).to_owned()),
            reason: Some(message.reason.to_owned()),
            regarding: Some(regarding.clone()),
            related: related.cloned(),
            reporting_controller: Some(CONTROLLER.to_owned()),
            reporting_instance: Some(self.instance.clone()),
            type_: Some(if message.warning { "Warning" } else { "Normal" }.to_owned()),
            ..Event::default()
        };
        event.metadata.name = Some(format!("{name}.{:x}", now.as_nanosecond()));
        event.metadata.namespace = Some(namespace.to_owned());

        let events: Api<Event> = Api::namespaced(self.client.clone(), namespace);
        match tokio::time::timeout(TIMEOUT, events.create(&PostParams::default(), &event)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::debug!("event {} of {name}: {error}", message.reason),
            Err(_) => tracing::debug!("event {} of {name}: no response within {TIMEOUT:?}", message.reason),
        }
    }
}

/// Truncates a note at a character boundary. The API server rejects a note that is too long.
fn truncate_note(note: &str) -> &str {
    &note[..note.floor_char_boundary(MAX_NOTE_BYTES)]
}

fn cluster_reference(cluster: &ObservedCluster) -> ObjectReference {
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
    fn long_note_is_truncated_at_a_character_boundary() {
        let note = "消息".repeat(300);
        assert_eq!(truncate_note(&note).len(), 1_023);
        assert!(note.starts_with(truncate_note(&note)));
        assert_eq!(truncate_note("short"), "short");
    }
}
