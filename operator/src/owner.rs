//! Decides which operator installation manages a cluster. If several watch a cluster, only one may act. Otherwise they
//! would undo each other's changes, because the generated objects depend on installation settings such as the image
//! registry.
//!
//! An annotation on the cluster names its operator, and all pods of an installation share that name. An operator claims
//! a cluster if the annotation is missing, or if the named operator's lease has long been expired. An administrator can
//! edit the annotation to transfer the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client};
use planner::labels::OPERATED_BY;
use tokio::time::Instant;

use crate::failure::Failure;

/// An operator is considered uninstalled if its lease has not been renewed for this long. An upgrade takes less.
const ABANDONED_AFTER: Duration = Duration::from_secs(300);
/// Interval for checking a cluster that another operator manages.
pub const OWNER_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Which operator manages a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ownership {
    Ours,
    Unowned,
    Other(String),
}

/// Determines cluster ownership for this operator.
pub struct Owner {
    pub client: Client,
    /// This operator's identity: the `namespace/name` of its lease.
    pub identity: String,
}

/// State for a cluster that another operator manages.
#[derive(Debug, Default)]
pub struct OtherOwnerState {
    /// The owner that has already been reported in an event.
    reported_owner: Option<String>,
    last_check: Option<Instant>,
}

impl Owner {
    /// Returns a cluster's ownership according to its annotations.
    pub fn ownership(&self, annotations: &BTreeMap<String, String>) -> Ownership {
        match annotations.get(OPERATED_BY).filter(|owner| !owner.is_empty()) {
            None => Ownership::Unowned,
            Some(owner) if *owner == self.identity => Ownership::Ours,
            Some(owner) => Ownership::Other(owner.clone()),
        }
    }

    /// Returns whether another operator has been uninstalled. Checks at most once per interval, and returns `false` if
    /// its lease cannot be read.
    pub async fn is_uninstalled(&self, owner: &str, state: &mut OtherOwnerState) -> bool {
        if state.last_check.is_some_and(|last_check| last_check.elapsed() < OWNER_CHECK_INTERVAL) {
            return false;
        }
        state.last_check = Some(Instant::now());

        // A value that does not name a lease was set by an administrator to keep all operators from managing the
        // cluster.
        let Some((namespace, lease)) = owner.split_once('/') else { return false };

        let leases: Api<Lease> = Api::namespaced(self.client.clone(), namespace);
        let what = format!("read the lease of operator {owner}");
        match Failure::read(&what, leases.get_opt(lease)).await {
            Ok(lease) => is_abandoned(lease.as_ref(), Timestamp::now()),
            Err(failure) => {
                tracing::debug!("{failure}; assuming that the operator is still running");
                false
            }
        }
    }
}

impl OtherOwnerState {
    /// Returns the message that another operator manages the cluster, once per owner.
    pub fn notice_once(&mut self, owner: &str, me: &str) -> Option<String> {
        if self.reported_owner.as_deref() == Some(owner) {
            return None;
        }
        self.reported_owner = Some(owner.to_owned());
        Some(format!(
            "this cluster is operated by {owner}, and {me} leaves it alone; to hand it over, annotate it with \
             {OPERATED_BY}={me}"
        ))
    }
}

fn is_abandoned(lease: Option<&Lease>, now: Timestamp) -> bool {
    let Some(lease) = lease else { return true };
    let renewed = lease.spec.as_ref().and_then(|spec| spec.renew_time.as_ref());
    renewed.is_some_and(|renewed| now.duration_since(renewed.0).as_secs() >= ABANDONED_AFTER.as_secs() as i64)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::coordination::v1::LeaseSpec;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;

    use super::*;

    #[test]
    fn lease_is_abandoned_after_uninstall_but_not_during_an_upgrade() {
        let now = Timestamp::from_second(1_900_000_000).unwrap();
        let lease = |seconds: i64| {
            let renewed = Timestamp::from_second(1_900_000_000 - seconds).unwrap();
            let spec = LeaseSpec { renew_time: Some(MicroTime(renewed)), ..LeaseSpec::default() };
            Lease { spec: Some(spec), ..Lease::default() }
        };
        assert!(!is_abandoned(Some(&lease(2)), now));
        assert!(!is_abandoned(Some(&lease(299)), now));
        assert!(is_abandoned(Some(&lease(300)), now));
        assert!(is_abandoned(None, now));
        // Without a renew time, the decision is left to an administrator.
        assert!(!is_abandoned(Some(&Lease::default()), now));
    }
}
