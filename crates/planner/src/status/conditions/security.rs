//! The conditions for TLS and access control. They are absent if the cluster uses neither.

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::Certificate;
use manifest::cluster::{AclPolicy, ClientAuth, ClusterSpec, Enforcement, InternalTls, TlsMode};

use super::{ConditionState, View, state};
use crate::access::{Chain, MEMBER, SERVER};
use crate::desired::Desired;
use crate::step::WaitReason;

const SECRET_REASONS: [WaitReason; 2] = [WaitReason::SecretMissing, WaitReason::SecretUnusable];

impl View<'_, '_> {
    pub(super) fn secured(&self) -> Option<ConditionState> {
        let gaps = gaps(self.desired.spec())?;
        if let Some(waiting) = self.waiting(&SECRET_REASONS).or_else(|| self.waiting(&[WaitReason::Securing]))
        {
            return Some(state("False", waiting.reason.as_str(), waiting.message.clone()));
        }

        let modes = crate::decisions::access::wanted(self.desired.spec());
        let is_applied =
            self.desired.access.as_ref().is_some_and(|record| record.modes == modes && !record.switching);
        Some(match (is_applied, gaps.is_empty()) {
            (false, _) => state("False", "Securing", "not all servers run as spec.tls and spec.acl say"),
            (true, false) => state("False", "PartlyOpen", gaps.join("; ")),
            (true, true) => state("True", "Protected", modes.to_string()),
        })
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

/// Describes the security gaps of a manifest. Returns `None` if it has neither TLS nor access control.
pub(crate) fn gaps(spec: &ClusterSpec) -> Option<Vec<String>> {
    let tls = spec.tls.as_ref();
    let acl = &spec.acl;

    let plain = spec.listeners.iter().filter(|listener| listener.tls.mode != TlsMode::Required).map(|listener| {
        format!(
            "listener {} allows plain text: whoever can read its network can read messages and replay requests",
            listener.name
        )
    });

    let allows_plain_passwords =
        spec.gateway.config.get("allowPlainPasswords").is_some_and(|value| value == "true");
    let others = [
        (
            spec.gateway.enabled && tls.is_none() && !allows_plain_passwords,
            "no client can log in at the gateway, which accepts passwords only over TLS: set spec.tls",
        ),
        (
            tls.is_none_or(|tls| tls.internal == InternalTls::Disabled),
            "spec.tls.internal is Disabled: servers accept plain text from each other",
        ),
        (
            !acl.enabled && tls.is_none_or(|tls| tls.client_auth != ClientAuth::Required),
            "spec.acl.enabled is false: any client that connects may do everything",
        ),
        (
            acl.enabled && acl.enforcement == Enforcement::Report,
            "spec.acl.enforcement is Report: requests without permission are logged, and served",
        ),
        (
            acl.enabled && acl.default_policy == AclPolicy::Allow,
            "spec.acl.defaultPolicy is Allow: every user may do whatever no policy denies",
        ),
    ];

    let others = others.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned());
    (tls.is_some() || acl.enabled).then(|| plain.chain(others).collect())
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
