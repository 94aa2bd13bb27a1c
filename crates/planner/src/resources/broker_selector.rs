//! Chooses the pod that a broker's Service selects, and records each change in the Service's annotations.
//!
//! The selector has several writers: the leader's reconcile, and every operator pod right after an election. Each has
//! asked the controllers at another moment. A change therefore records its epoch, and a writer that knows only an
//! earlier epoch leaves the selector as it is.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::desired::Desired;
use crate::labels::{LAST_REDIRECT, POD_NAME, REDIRECTED_SINCE, SELECTED, annotation};
use crate::names::ordinal_of;
use crate::object::Kind;
use crate::running::members::child;
use crate::running::stored_config;
use crate::time::elapsed;

/// How long a change from a later epoch is respected. No observation is that old, so after this time the epochs have
/// started again, as when a cluster is restored with its Services but without its volumes.
const LATER_EPOCH_RESPECTED: Duration = Duration::from_secs(120);

/// A Service that selects one broker of a group.
pub(crate) struct BrokerService {
    pub(crate) name: String,
    pub(crate) group: u32,
    /// The member whose address it is. `None` for the Service of the group's master.
    pub(crate) member: Option<u32>,
}

/// The pod that a Service selects, and the annotations that go with it.
pub(crate) struct Selection {
    pub(crate) pod: String,
    pub(crate) annotations: Value,
}

/// The value of the annotation [`SELECTED`].
#[derive(Clone, Copy)]
struct Change {
    epoch: u64,
    at: Timestamp,
}

impl BrokerService {
    /// Returns the Service of a member for one listener.
    pub(crate) fn of_member(desired: &Desired, group: u32, ordinal: u32, listener: &str) -> BrokerService {
        let name = desired.names.broker_listener(group, ordinal, listener);
        BrokerService { name, group, member: Some(ordinal) }
    }

    /// Returns the Service of a group's master.
    pub(crate) fn of_master(desired: &Desired, group: u32) -> BrokerService {
        BrokerService { name: desired.names.master_service(group), group, member: None }
    }

    /// Returns the selection for a Service that should lead to the member `wanted`.
    pub(crate) fn select(&self, desired: &Desired, wanted: u32) -> Selection {
        let epoch = desired.epoch(self.group);
        let current = self.selected(desired);
        let is_valid = |change: &Change| {
            change.epoch <= epoch || elapsed(change.at, desired.now) < LATER_EPOCH_RESPECTED
        };
        let mut change = self.last_change(desired).filter(is_valid);

        let is_outdated = change.is_some_and(|change| change.epoch > epoch);
        let target = current.filter(|_| is_outdated).unwrap_or(wanted);
        if current.is_some_and(|current| current != target) && desired.is_controller_mode(self.group) {
            change = Some(Change { epoch, at: desired.now });
        }

        let mut annotations = self.redirect_annotations(desired, target);
        if let Some(Change { epoch, at }) = change {
            annotations[SELECTED] = json!(format!("{epoch} {at}"));
        }
        Selection { pod: desired.names.broker(self.group, target), annotations }
    }

    /// Returns the member that the Service selects now, or `None` if it selects no broker of its group.
    pub(crate) fn selected(&self, desired: &Desired) -> Option<u32> {
        let pod = self.stored(desired)?["spec"]["selector"][POD_NAME].as_str()?;
        ordinal_of(pod).filter(|ordinal| desired.names.broker(self.group, *ordinal) == pod)
    }

    /// Returns the epoch in which the selector last changed, if it ever did.
    pub(crate) fn changed_in(&self, desired: &Desired) -> Option<u64> {
        self.last_change(desired).map(|change| change.epoch)
    }

    /// Returns when the Service was redirected, if it is.
    pub(crate) fn redirected_since(&self, desired: &Desired) -> Option<Timestamp> {
        stored_config::time_of(self.stored(desired)?, REDIRECTED_SINCE)
    }

    /// Returns when the last completed redirect began and ended.
    pub(crate) fn last_redirect(&self, desired: &Desired) -> Option<(Timestamp, Timestamp)> {
        let (since, until) = annotation(self.stored(desired)?, LAST_REDIRECT)?.split_once('/')?;
        Some((since.parse().ok()?, until.parse().ok()?))
    }

    fn redirect_annotations(&self, desired: &Desired, target: u32) -> Value {
        let mut annotations = json!({});
        let since = self.redirected_since(desired);
        let mut last = self.last_redirect(desired);

        if self.member.is_some_and(|member| member != target) {
            annotations[REDIRECTED_SINCE] = json!(since.unwrap_or(desired.now).to_string());
        } else if let Some(since) = since {
            last = Some((since, desired.now));
        }

        if let Some((since, until)) = last {
            annotations[LAST_REDIRECT] = json!(format!("{since}/{until}"));
        }
        annotations
    }

    fn last_change(&self, desired: &Desired) -> Option<Change> {
        let (epoch, at) = annotation(self.stored(desired)?, SELECTED)?.split_once(' ')?;
        Some(Change { epoch: epoch.parse().ok()?, at: at.parse().ok()? })
    }

    fn stored<'a>(&self, desired: &Desired<'a>) -> Option<&'a Value> {
        child(desired, Kind::Service, &self.name).map(|service| &service.json)
    }
}
