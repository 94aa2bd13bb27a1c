//! Decides when a certificate is reissued or copied again, and which CAs are trusted along with it.
//!
//! A CA rotation takes three revisions, each after all members have loaded the previous one: trust both CAs, switch to
//! a certificate of the new CA, drop the old CA.

use std::collections::BTreeSet;

use crate::access::{Chain, Entry, Keys, SERVER};
use crate::desired::Desired;

/// The source of a certificate.
pub(super) struct Origin {
    pub(super) secret: String,
    /// Identifies the CA. A different id triggers a CA rotation.
    pub(super) id: String,
    pub(super) version: String,
    /// Expiry of the externally issued certificate in `secret`. `None` if the Secret holds a CA that the operator
    /// manages.
    pub(super) external_expiry: Option<i64>,
    /// Host names of a certificate that the operator's CA signs.
    pub(super) names: BTreeSet<String>,
    /// Those of `names` that the manifest lists.
    pub(super) alternative_names: BTreeSet<String>,
}

/// Returns the next chain and the entries to write for it.
pub(super) fn decide(
    desired: &Desired,
    keys: Keys,
    before: Option<&Chain>,
    origin: &Origin,
    settled: bool,
) -> (Chain, Vec<Entry>) {
    let mut next = before.cloned().unwrap_or_default();
    let mut entries = Vec::new();
    if let Some(before) = before {
        let former_is_unused = settled && before.issuer == origin.id;
        next.trusts_former = before.trusted != origin.id || (before.trusts_former && !former_is_unused);
    }
    next.trusted = origin.id.clone();
    next.version = origin.version.clone();

    if before != Some(&next) {
        let key = if origin.external_expiry.is_some() { SERVER.authorities } else { SERVER.certificate };
        let former = next.trusts_former.then(|| (desired.names.access_secret(), keys.authorities));
        let from = former.into_iter().chain([(origin.secret.clone(), key)]).collect();
        entries.push(Entry::Copy { key: keys.authorities, from });
    }

    if before.is_none_or(|before| is_due(desired, before, origin, settled)) {
        next.issuer = origin.id.clone();
        next.names = origin.names.clone();
        next.validity_s = desired.validity_s();
        next.alternative_names = origin.alternative_names.clone();
        next.until = origin.external_expiry.unwrap_or(desired.now.as_second() + next.validity_s);
        let copy = |key, from| Entry::Copy { key, from: vec![(origin.secret.clone(), from)] };
        match origin.external_expiry {
            Some(_) => {
                entries.extend([copy(keys.certificate, SERVER.certificate), copy(keys.key, SERVER.key)])
            }
            None => entries.push(Entry::Certificate {
                keys,
                authority: origin.secret.clone(),
                names: next.names.clone(),
                until: next.until,
            }),
        }
    }

    (next, entries)
}

fn is_due(desired: &Desired, chain: &Chain, origin: &Origin, settled: bool) -> bool {
    let left_s = chain.until - desired.now.as_second();
    if chain.issuer != origin.id {
        // A member that never loads the Secret must not keep all others on an expired certificate.
        return chain.trusted == origin.id && (settled || left_s <= 0);
    }

    match origin.external_expiry {
        Some(_) => chain.version != origin.version,
        None => {
            left_s <= desired.renew_before_s()
                || chain.validity_s != desired.validity_s()
                || chain.alternative_names != origin.alternative_names
                || !origin.names.is_subset(&chain.names)
        }
    }
}
