//! The conditions for TLS and access control.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::TlsMode;
use manifest::cluster::status::Certificate;

use super::{ConditionState, View, state};
use crate::access::{Chain, MEMBER, SERVER};
use crate::desired::Desired;
use crate::step::WaitReason;
use crate::weaknesses;

const SECRET_REASONS: [WaitReason; 2] = [WaitReason::SecretMissing, WaitReason::SecretUnusable];

impl View<'_, '_> {
    pub(super) fn secured(&self) -> ConditionState {
        let spec = self.desired.spec();
        if let Some(waiting) = self.waiting(&SECRET_REASONS).or_else(|| self.waiting(&[WaitReason::Securing]))
        {
            return state("False", waiting.reason.as_str(), waiting.message.clone());
        }

        let modes = crate::decisions::access::wanted(self.desired);
        let has_nothing_to_apply = spec.tls.is_none() && !spec.acl.enabled;
        let is_applied =
            self.desired.access.as_ref().is_some_and(|record| record.modes == modes && !record.switching);
        if !is_applied && !has_nothing_to_apply {
            return state("False", "Securing", "not all servers run as spec.tls and spec.acl say");
        }

        let always_requires_tls =
            spec.listeners.iter().all(|listener| listener.tls.mode == TlsMode::Required);
        match self.describe(&weaknesses::of_security(self.desired.validated)) {
            Some(text) => state("False", "PartlyOpen", text),
            None if always_requires_tls => state("True", "Protected", modes.to_string()),
            None => state("True", "Authenticated", modes.to_string()),
        }
    }

    pub(super) fn certificates_valid(&self) -> Option<ConditionState> {
        let desired = self.desired;
        desired.spec().tls.as_ref()?;

        let is_tls = |path: &str| path.starts_with("spec.tls");
        let mut of_secrets =
            self.outcome.waiting.iter().filter(|waiting| SECRET_REASONS.contains(&waiting.reason));
        if let Some(waiting) = of_secrets.find(|waiting| waiting.field.as_deref().is_some_and(is_tls)) {
            return Some(state("False", waiting.reason.as_str(), waiting.message.clone()));
        }

        let Some((name, first)) = chains(desired).min_by_key(|(_, chain)| chain.until) else {
            return Some(state("False", "Securing", "no certificate has been issued yet"));
        };
        let end = format!("{name} expires at {}", time(first.until));
        // A renewal begins at `renewBefore`; it is overdue when half of that has passed.
        Some(if first.until - desired.now.as_second() < desired.renew_before_s() / 2 {
            state("False", "Expiring", end)
        } else if chains(desired).any(|(_, chain)| chain.trusts_former) {
            state(
                "False",
                "CARotation",
                "servers trust the former authority and the new one, until all use the new one",
            )
        } else {
            state("True", "Valid", end)
        })
    }
}

/// Returns the status entries of the members' certificates.
pub(crate) fn certificates(desired: &Desired) -> Vec<Certificate> {
    chains(desired).map(|(name, chain)| Certificate { name, not_after: time(chain.until) }).collect()
}

fn chains<'a>(desired: &'a Desired) -> impl Iterator<Item = (String, &'a Chain)> {
    let both = desired.access.iter().flat_map(|record| [(SERVER, &record.server), (MEMBER, &record.member)]);
    let secret = desired.names.access_secret();
    both.filter_map(move |(keys, chain)| Some((format!("{secret}/{}", keys.certificate), chain.as_ref()?)))
}

fn time(second: i64) -> String {
    Timestamp::from_second(second).unwrap_or(Timestamp::MAX).to_string()
}
