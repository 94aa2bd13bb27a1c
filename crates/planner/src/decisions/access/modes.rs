//! Computes the next security modes on the way to those in the manifest. Members apply a change at different times, so
//! each step must be compatible with the modes that some member may still have.

use manifest::cluster::InternalTls;
use manifest::cluster::TlsMode::{Disabled, Permissive, Required};

use crate::access::SecurityModes;
use crate::desired::Desired;
use crate::names::INTERNAL;

/// The conditions that the next step can rely on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Prerequisites {
    /// Every member runs with the current modes.
    pub(super) settled: bool,
    /// The listeners' certificate is available.
    pub(super) certificate: bool,
    /// There is a super user, and every member signs as the inner user.
    pub(super) users: bool,
}

/// Returns the modes that the manifest specifies.
pub(crate) fn wanted(desired: &Desired) -> SecurityModes {
    let spec = desired.spec();
    let modes = spec.listeners.iter().map(|listener| (listener.name.clone(), listener.tls.mode));
    let tls = spec.tls.clone().unwrap_or_default();
    let mut security = SecurityModes {
        listeners: modes.filter(|(_, mode)| *mode != Disabled).collect(),
        ports: desired.port_modes().map(|(name, mode)| (name.to_owned(), mode)).collect(),
        client_auth: tls.client_auth,
        internal: Disabled,
        acl: spec.acl.enabled.then_some(spec.acl.enforcement),
        default_policy: spec.acl.default_policy,
        quota_mode: spec.acl.quotas.as_ref().map(|quotas| quotas.enforcement),
        default_quotas: spec.acl.default_quotas(),
    };

    security.internal = match tls.internal {
        InternalTls::Required => Required,
        // Members use this listener too, and must be able to connect regardless of which CA issues its certificate.
        InternalTls::Disabled if security.mode(INTERNAL) == Required => Permissive,
        InternalTls::Disabled => Disabled,
    };
    security
}

pub(super) fn decide(
    current: &SecurityModes,
    wanted: &SecurityModes,
    prerequisites: Prerequisites,
) -> SecurityModes {
    let mut next = wanted.clone();
    if !prerequisites.certificate {
        // Keep `internal` usable for members and in-cluster clients. Other listeners fail closed.
        next.client_auth = next.client_auth.min(current.client_auth);
        next.listeners.insert(INTERNAL.to_owned(), current.mode(INTERNAL).min(wanted.mode(INTERNAL)));
        next.listeners.retain(|_, mode| *mode != Disabled);
    }

    let members_use_tls = prerequisites.settled && current.internal != Disabled;
    if next.mode(INTERNAL) == Required && current.mode(INTERNAL) != Required && !members_use_tls {
        next.listeners.insert(INTERNAL.to_owned(), Permissive);
    }

    next.internal = match (current.internal, wanted.internal) {
        (Disabled, Disabled) => Disabled,
        (Required, Required) => Required,
        (Permissive, Required) if prerequisites.settled => Required,
        (Permissive, Disabled) if prerequisites.settled && current.mode(INTERNAL) != Required => Disabled,
        _ => Permissive,
    };

    if current.acl.is_none() && !prerequisites.users {
        next.acl = None;
    }
    next
}
