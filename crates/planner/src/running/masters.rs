//! Determines each group's master and epoch from the controllers' leader or, if there is no leader, from the brokers.

use crate::desired::Desired;
use crate::labels::{CONTROLLER_MODE, GROUP};
use crate::names::ordinal_of;
use crate::object::Kind;
use crate::observed::{GroupMaster, ObservedBroker, ObservedController, ObservedElection, ObservedPod};
use crate::running::members::{ObservedStatefulSet, child};
use crate::running::stored_config;

impl<'a> Desired<'a> {
    /// Returns a broker's status, if it responded.
    pub(crate) fn broker(&self, pod: &str) -> Option<&'a ObservedBroker> {
        self.observed.members.get(pod)?.known()
    }

    /// Returns a controller's status, if it responded.
    pub(crate) fn controller(&self, ordinal: u32) -> Option<&'a ObservedController> {
        self.observed.controllers.get(&self.names.controller(ordinal))?.known()
    }

    /// Returns the ordinal and status of the controllers' leader. If several claim leadership, prefers the one with the
    /// recorded identity, then the one that has seen more elections.
    pub(crate) fn leading_controller(&self) -> Option<(u32, &'a ObservedController)> {
        let recorded =
            self.observed.cluster.status.controllers.as_ref().and_then(|status| status.identity.as_ref());
        let responses = self
            .observed
            .controllers
            .iter()
            .filter_map(|(pod, response)| Some((ordinal_of(pod)?, response.known()?)));

        responses.filter(|(_, response)| response.is_leader).max_by_key(|(_, response)| {
            let elections = response.groups.values().map(|group| group.epoch).fold(0, u64::saturating_add);
            (response.identity.as_ref() == recorded, elections)
        })
    }

    /// Returns the state of a group according to the controllers' leader.
    pub(crate) fn election(&self, group: u32) -> Option<&'a ObservedElection> {
        self.leading_controller()?.1.groups.get(&manifest::group_name(self.validated, group))
    }

    /// Whether controllers assign the roles in a group. A group in a fixed mode stays in it until all its members have
    /// stopped, because a fixed master and an elected master must never run at the same time.
    pub(crate) fn is_controller_mode(&self, group: u32) -> bool {
        if self.effective.controllers.is_none() {
            return false;
        }

        let set = child(self, Kind::StatefulSet, &self.names.group(group));
        let is_marked = set.is_some_and(|set| {
            set.json["spec"]["template"]["metadata"]["annotations"].get(CONTROLLER_MODE).is_some()
        });
        let has_stopped = || {
            self.pods_of(group).next().is_none()
                && set
                    .map(ObservedStatefulSet::of)
                    .is_none_or(|set| set.replicas == 0 && set.pods == 0 && set.settled)
        };

        // Any one indicator is enough, so that editing a child resource cannot bring a fixed master back.
        is_marked
            || self.pods_of(group).any(|pod| pod.annotations.contains_key(CONTROLLER_MODE))
            || stored_config::configured(self, group)
                .is_some_and(|settings| settings.contains_key("controllerAddr"))
            || has_stopped()
    }

    /// Whether a group still runs in a fixed mode although the manifest specifies mode `Controller`.
    pub(crate) fn needs_migration(&self, group: u32) -> bool {
        self.effective.controllers.is_some() && !self.is_controller_mode(group)
    }

    /// Returns which member of a group is its master.
    pub(crate) fn master(&self, group: u32) -> GroupMaster {
        if self.follows(group) {
            return GroupMaster::Vacant;
        }
        if !self.is_controller_mode(group) {
            return GroupMaster::FIXED;
        }

        if self.leading_controller().is_some() {
            let master = self.election(group).and_then(|election| election.master);
            return master
                .filter(|master| !self.is_unreachable(group, *master))
                .map_or(GroupMaster::Vacant, GroupMaster::Member);
        }

        let epoch = self.epoch(group);
        let master = self
            .responses_of(group)
            .find(|(_, response)| response.master && epoch > 0 && response.epoch == epoch);
        master.map_or(GroupMaster::Unknown, |(ordinal, _)| GroupMaster::Member(ordinal))
    }

    /// Returns the latest epoch that a group is known to have had.
    pub(crate) fn epoch(&self, group: u32) -> u64 {
        if let Some(election) = self.election(group) {
            return election.epoch;
        }
        let recorded =
            self.observed.cluster.group(group).and_then(|group| group.epoch).map(i64::unsigned_abs);
        self.responses_of(group).map(|(_, response)| response.epoch).chain(recorded).max().unwrap_or(0)
    }

    /// Returns the controllers' epoch for a group if a broker has seen a later one, which means that their state was
    /// restored from a backup. Controllers are queried after brokers, so an election in between does not trigger this.
    pub(crate) fn outdated_epoch(&self, group: u32) -> Option<u64> {
        // Rebuilt controllers are at epoch 0 until all members have registered.
        let known = self.election(group).map(|election| election.epoch).filter(|epoch| *epoch > 0)?;

        // The controllers reject the registration of such a broker, so after a restart it has no role with an epoch.
        // A broker that follows an archive has the epochs of another site, and does not register.
        let is_rejected =
            |response: &ObservedBroker| response.promised_epoch > Some(known) && !response.follows();
        let is_ahead = |response: &ObservedBroker| response.epoch > known || is_rejected(response);
        self.responses_of(group).any(|(_, response)| is_ahead(response)).then_some(known)
    }

    /// Whether the controllers get no heartbeats from a member. They detect failures long before Kubernetes does. A new
    /// Raft leader has not received any heartbeats yet, so a member that reports ready in the current epoch counts as
    /// alive.
    pub(crate) fn is_unreachable(&self, group: u32, ordinal: u32) -> bool {
        self.election(group).filter(|_| !self.follows(group)).is_some_and(|election| {
            let is_healthy = |(other, response): (u32, &ObservedBroker)| {
                other == ordinal && response.ready && response.epoch == election.epoch
            };
            !election.alive.contains(&ordinal) && !self.responses_of(group).any(is_healthy)
        })
    }

    pub(crate) fn pods_of(&self, group: u32) -> impl Iterator<Item = &'a ObservedPod> + use<'a> {
        let label = group.to_string();
        self.observed.pods.iter().filter(move |pod| pod.labels.get(GROUP) == Some(&label))
    }

    /// Returns the ordinal and status of each broker of a group that responded.
    pub(crate) fn responses_of(&self, group: u32) -> impl Iterator<Item = (u32, &'a ObservedBroker)> {
        self.pods_of(group).filter_map(|pod| Some((ordinal_of(&pod.name)?, self.broker(&pod.name)?)))
    }
}
