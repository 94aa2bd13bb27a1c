//! The `SpecAccepted` condition: whether the spec is valid, and which of its fields have no effect.

use manifest::cluster::Listener;

use crate::decisions::volumes::ignores_attributes;
use crate::records::archive::ignored_restore;
use crate::status::conditions::{ConditionState, View, state};
use crate::step::WaitReason;
use crate::topology::VolumeTemplate;

impl View<'_, '_> {
    pub(super) fn spec_accepted(&self) -> ConditionState {
        let rejections = &self.outcome.rejections;
        if let Some(first) = rejections.first() {
            let texts: Vec<&str> = rejections.iter().map(|rejection| rejection.message.as_str()).collect();
            return state("False", first.reason.as_str(), texts.join("; "));
        }
        if let Some(waiting) = self.waiting(&[WaitReason::NameCollision, WaitReason::InvalidSpec]) {
            return state("False", waiting.reason.as_str(), waiting.message.clone());
        }

        let low_limits = self.desired.validated.low_memory_limits().0;
        let ignored = self.without_effect();
        let reason = if ignored.is_empty() { "Accepted" } else { "FieldIgnored" };

        let verdict =
            if low_limits.is_empty() { "all checks passed" } else { "accepted because it already runs" };
        let remarks = low_limits.iter().map(ToString::to_string).chain(ignored);
        state("True", reason, Vec::from_iter([verdict.to_owned()].into_iter().chain(remarks)).join("; "))
    }

    /// Describes the settings that are valid but have no effect.
    fn without_effect(&self) -> Vec<String> {
        let mut ignored: Vec<String> =
            self.desired.validated.without_effect().iter().map(ToString::to_string).collect();

        let monitoring = &self.desired.spec().monitoring;
        for (requested, name) in [
            (monitoring.pod_monitor.enabled, "podMonitor"),
            (monitoring.prometheus_rule.enabled, "prometheusRule"),
        ] {
            if requested && !self.desired.observed.operator.monitoring_kinds {
                ignored.push(format!(
                    "spec.monitoring.{name}: has no effect: this Kubernetes does not have the kinds of the Prometheus \
                     operator; install it, and restart Gantry's operator"
                ));
            }
        }

        ignored.extend(ignored_restore(self.desired, &self.outcome.archive, &self.outcome.records));
        ignored.extend(self.unlimited_brokers());
        ignored.extend(self.ignored_attributes());
        ignored
    }

    fn ignored_attributes(&self) -> Option<String> {
        let wanted = VolumeTemplate::of(&self.desired.spec().brokers.storage);
        let mut claims = self.observed_members.broker_claims();
        let ignored = claims.any(|claim| ignores_attributes(claim, &wanted, self.desired.now));
        ignored.then(|| {
            "spec.brokers.storage.volumeAttributesClassName: has no effect: this Kubernetes ignores the field of volume claims, \
             as versions before 1.34 do without the feature gate VolumeAttributesClass; it is retried once a day"
                .to_owned()
        })
    }

    /// Warns if one listener has `networkPolicyPeers` and another has none. Brokers serve all listeners on one port, so
    /// that port is then unrestricted.
    fn unlimited_brokers(&self) -> Option<String> {
        let spec = self.desired.spec();
        let peers = |listener: &&Listener| !listener.network_policy_peers.is_empty();
        let limited = spec.listeners.iter().find(peers).filter(|_| spec.network_policy.enabled)?;
        let open = spec.listeners.iter().find(|listener| !peers(listener))?;
        Some(format!(
            "spec.listeners[{}].networkPolicyPeers: limits name servers only: listener {} leads to the same port of brokers and \
             admits all clients; give it peers too",
            limited.name, open.name
        ))
    }
}
