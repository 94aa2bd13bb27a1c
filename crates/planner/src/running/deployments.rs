//! The observed state of the proxy, gateway and console Deployments. Kubernetes replaces their pods, so the planner
//! only reports on them.
//!
//! Counts come from the Deployment's status, because evicted pods remain in the pod list.

use manifest::cluster::status::StatelessStatus;
use manifest::cluster::{Stateless, StatelessSpec};
use serde_json::Value;

use crate::desired::Desired;
use crate::labels::COMPONENT;
use crate::object::Kind;
use crate::observed::ObservedPod;
use crate::running::members::child;

/// The Deployment and pods of an enabled stateless role.
pub(crate) struct ObservedDeployment<'a> {
    spec: StatelessSpec<'a>,
    name: String,
    /// Null until it is created.
    json: &'a Value,
    pub(crate) pods: Vec<&'a ObservedPod>,
}

/// Returns the Deployments of all enabled roles.
pub(crate) fn deployments<'a>(desired: &Desired<'a>) -> impl Iterator<Item = ObservedDeployment<'a>> {
    desired.spec().stateless_in_effect().map(|spec| {
        let name = desired.names.stateless(spec.role);
        let json = child(desired, Kind::Deployment, &name).map_or(&Value::Null, |observed| &observed.json);
        let of_role =
            |pod: &&ObservedPod| pod.labels.get(COMPONENT).is_some_and(|role| role == spec.role.as_str());
        ObservedDeployment { spec, name, json, pods: desired.observed.pods.iter().filter(of_role).collect() }
    })
}

/// Returns a role's part of the status, if it is enabled.
pub(crate) fn status(desired: &Desired, role: Stateless) -> Option<StatelessStatus> {
    let deployment = deployments(desired).find(|deployment| deployment.spec.role == role)?;
    Some(StatelessStatus {
        replicas: deployment.number("/spec/replicas"),
        ready: deployment.number("/status/readyReplicas"),
    })
}

/// Whether a child resource belongs to a disabled role.
pub(crate) fn is_disabled(desired: &Desired, child: &Value) -> bool {
    let component = &child["metadata"]["labels"][COMPONENT];
    desired.spec().stateless().iter().any(|spec| !spec.enabled && component == spec.role.as_str())
}

impl ObservedDeployment<'_> {
    /// Describes the progress of a rollout, if one is running.
    pub(crate) fn rollout(&self) -> Option<String> {
        if self.number("/status/observedGeneration") < self.number("/metadata/generation") {
            return Some(format!("Kubernetes has not yet acted on the change to Deployment {}", self.name));
        }
        let updated = self.number("/status/updatedReplicas");
        let all = self.number("/status/replicas");
        (updated < all).then(|| format!("{updated} of {all} pods of Deployment {} are up to date", self.name))
    }

    /// Returns a reason and message if too few pods are ready. With autoscaling, only the minimum is required.
    pub(crate) fn shortage(&self) -> Option<(&'static str, String)> {
        let needed = self.spec.autoscaling.map_or(self.spec.replicas, |autoscaling| autoscaling.min);
        let ready = self.number("/status/readyReplicas");
        if ready >= needed {
            return None;
        }

        let failure = self
            .pods
            .iter()
            .find_map(|pod| Some(format!("; {}: {}", pod.name, pod.failure_reason.as_ref()?)));
        let reason = match (ready, self.spec.role) {
            (0, Stateless::Proxy) => "NoProxy",
            (0, Stateless::Gateway) => "NoGateway",
            _ => "MemberNotReady",
        };

        Some((
            reason,
            format!(
                "{ready} of {needed} pods of Deployment {} are ready{}",
                self.name,
                failure.unwrap_or_default()
            ),
        ))
    }

    /// Returns why Kubernetes rejects the Deployment's pods, if it does.
    pub(crate) fn replica_failure(&self) -> Option<String> {
        let mut conditions = self.json["status"]["conditions"].as_array()?.iter();
        let failure = conditions
            .find(|condition| condition["type"] == "ReplicaFailure" && condition["status"] == "True")?;
        Some(format!("Deployment {} cannot create its pods: {}", self.name, failure["message"].as_str()?))
    }

    fn number(&self, path: &str) -> i32 {
        i32::try_from(self.json.pointer(path).and_then(Value::as_i64).unwrap_or(0)).unwrap_or(i32::MAX)
    }
}
