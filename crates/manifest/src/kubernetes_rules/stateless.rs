//! What Kubernetes would refuse, or silently not do, in the objects of proxy, gateway and console.

use k8s_openapi::api::networking::v1::NetworkPolicyPeer;

use super::{Found, is_label_key};
use crate::cluster::{Autoscaling, ClusterSpec, Resources, StatelessSpec};
use crate::problem::{Problem, child};
use crate::{embedded, pod_template};

impl Found {
    pub(super) fn stateless(&mut self, spec: &ClusterSpec) {
        spec.stateless().iter().for_each(|role| self.shared_fields(role));
        let console = &spec.console;
        self.name("spec.console.serviceAccountName", console.service_account_name.as_deref());
        let secret = console.password_secret_ref.as_ref().map(|secret| secret.name.as_str());
        self.name("spec.console.passwordSecretRef.name", secret);
        for (index, host) in console.hosts.iter().enumerate() {
            self.name(&format!("spec.console.hosts[{index}]"), Some(host));
        }
    }

    fn shared_fields(&mut self, spec: &StatelessSpec) {
        let path = format!("spec.{}", spec.role.as_str());
        self.resources(&format!("{path}.resources"), spec.resources);
        self.scheduling(&format!("{path}.scheduling"), spec.scheduling);
        if let Some(template) = spec.pod_template {
            self.0.extend(pod_template::check(&format!("{path}.podTemplate"), spec.role.as_str(), template));
        }
        for (index, peer) in spec.network_policy_peers.iter().enumerate() {
            self.0.extend(embedded::check::<NetworkPolicyPeer>(
                &format!("{path}.networkPolicyPeers[{index}]"),
                peer,
            ));
        }
        let annotations = spec.service.iter().flat_map(|service| &service.annotations);
        for (key, value) in annotations.filter(|(key, _)| !is_label_key(key)) {
            self.refuse(
                &child(&format!("{path}.service.annotations"), key),
                value.as_str(),
                "is no name of an annotation",
            );
        }
        if let Some(autoscaling) = spec.autoscaling {
            self.autoscaling(&path, autoscaling, spec.resources);
        }
    }

    fn autoscaling(&mut self, path: &str, autoscaling: &Autoscaling, resources: &Resources) {
        let Autoscaling { min, max, .. } = *autoscaling;
        if min > max {
            self.refuse(
                &format!("{path}.autoscaling.min"),
                min,
                format!("must be at most max, which is {max}"),
            );
        }
        // A limit without a request is the request too.
        if !resources.requests.contains_key("cpu") && !resources.limits.contains_key("cpu") {
            let text = "required with autoscaling, whose target is a percentage of it; for example 500m";
            self.0.push(Problem::plain(&format!("{path}.resources.requests.cpu"), text));
        }
    }
}
