//! When a certificate is issued or copied again, and which authorities are trusted beside it.
//!
//! Another authority takes three revisions, each when all members have the one before: it is trusted beside the former
//! one; the certificate is one of its own; the former one is dropped.

use std::collections::BTreeSet;

use crate::access::{Chain, Entry, Keys, SERVER};
use crate::desired::Desired;

/// Where a certificate comes from.
pub(super) struct Origin {
    pub(super) secret: String,
    /// Another one is another authority.
    pub(super) id: String,
    pub(super) version: String,
    /// The end of the certificate in that Secret; without one the Secret holds an authority of ours.
    pub(super) ready_made: Option<i64>,
    /// Those that our authority is to sign.
    pub(super) names: BTreeSet<String>,
}

/// Returns the next state, and what has to be written for it.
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
    (next.trusted, next.version) = (origin.id.clone(), origin.version.clone());
    if before != Some(&next) {
        let key = if origin.ready_made.is_some() { SERVER.authorities } else { SERVER.certificate };
        let former = next.trusts_former.then(|| (desired.names.access_secret(), keys.authorities));
        let from = former.into_iter().chain([(origin.secret.clone(), key)]).collect();
        entries.push(Entry::Copy { key: keys.authorities, from });
    }
    if before.is_none_or(|before| is_due(desired, before, origin, settled)) {
        (next.issuer, next.names, next.validity_s) =
            (origin.id.clone(), origin.names.clone(), desired.validity_s());
        next.until = origin.ready_made.unwrap_or(desired.now.as_second() + next.validity_s);
        let copy = |key, from| Entry::Copy { key, from: vec![(origin.secret.clone(), from)] };
        match origin.ready_made {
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
        // One member that takes nothing over must not keep all others at a certificate that has expired.
        return chain.trusted == origin.id && (settled || left_s <= 0);
    }
    match origin.ready_made {
        Some(_) => chain.version != origin.version,
        None => {
            left_s <= desired.renew_before_s()
                || chain.validity_s != desired.validity_s()
                || !origin.names.is_subset(&chain.names)
        }
    }
}
