//! Decides which quotas a user gets. A user of another namespace can only lower the cluster's defaults.

use manifest::cluster::{Quota, QuotaValues, Quotas};
use manifest::documents::UserSpec;

use super::{Cluster, Comparison, Master, QuotaSupport, Reason, Tables, difference};

/// Returns the quotas to store on a master, and reports the declared ones that have no effect.
pub(super) fn decide(
    comparison: &mut Comparison<'_>,
    spec: &UserSpec,
    master: &Master,
    tables: &Tables,
) -> QuotaValues {
    let Comparison { input, document, outcome, .. } = comparison;
    let mut quotas = spec.quotas.as_ref().map(Quotas::values).unwrap_or_default();
    let removed = if input.is_foreign(document) { confine(&input.cluster, &mut quotas) } else { Vec::new() };

    if outcome.reason.is_ready() {
        if !removed.is_empty() {
            let why = format!(
                "not granted: {}; a user of namespace {} gets at most the cluster's spec.acl.quotas",
                removed.join(", "),
                document.namespace
            );
            outcome.set_reason(Reason::NotAllowed, why);
        } else if let Some(why) = tables.quota_support.problem(&master.name).filter(|_| !quotas.is_empty()) {
            outcome.set_reason(Reason::Blocked, why);
        }
    }

    // The broker would discard them, so every reconcile would write them again.
    if tables.quota_support == QuotaSupport::Unsupported {
        quotas.clear();
    }
    quotas
}

/// Removes the quotas that exceed the cluster's defaults, so that the defaults apply, and describes the removed ones.
pub(super) fn confine(cluster: &Cluster, quotas: &mut QuotaValues) -> Vec<String> {
    let mut removed = Vec::new();
    for (quota, max) in cluster.default_quotas.iter().filter(|(_, max)| **max > 0) {
        if let Some(value) = quotas.get(quota).copied().filter(|value| !(1..=*max).contains(value)) {
            quotas.remove(quota);
            removed.push(format!(
                "{} {} ({} applies)",
                quota.field(),
                quota.format(value),
                quota.format(*max)
            ));
        }
    }
    removed
}

pub(super) fn differences(observed: &QuotaValues, desired: &QuotaValues) -> impl Iterator<Item = String> {
    Quota::ALL.into_iter().filter_map(move |quota| {
        let text = |values: &QuotaValues| {
            values.get(&quota).map_or("unset".to_owned(), |value| quota.format(*value))
        };
        difference(&format!("quotas.{}", quota.field()), text(observed), text(desired))
    })
}
