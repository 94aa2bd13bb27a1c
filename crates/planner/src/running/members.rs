//! The observed state, indexed by broker group and member. A member is one broker, controller or name server pod.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::desired::Desired;
use crate::labels::{COMPONENT, GROUP, Part, group_of, template_hash};
use crate::names::ordinal_of;
use crate::object::{Kind, ObjectRef};
use crate::observed::{GroupMaster, ObservedBroker, ObservedObject, ObservedPod, ObservedPvc, StoreState};

/// The StatefulSets, pods and PVCs of all members.
pub(crate) struct ObservedMembers<'a> {
    /// Groups that have a StatefulSet, pod or PVC, by index.
    pub(crate) groups: BTreeMap<u32, ObservedGroup<'a>>,
    pub(crate) name_servers: ObservedWorkload<'a>,
    /// The controllers' pods and PVCs. Their responses are evaluated in `masters.rs`.
    pub(crate) controllers: ObservedGroup<'a>,
}

/// A StatefulSet and its pods.
#[derive(Default)]
pub(crate) struct ObservedWorkload<'a> {
    pub(crate) set: Option<ObservedStatefulSet<'a>>,
    /// By ordinal.
    pub(crate) pods: BTreeMap<u32, &'a ObservedPod>,
    /// Members that the controllers consider unreachable or outside the sync state set, even if their pods are still
    /// ready.
    pub(crate) out_of_sync: BTreeSet<u32>,
}

/// The StatefulSet, pods, PVCs and broker responses of one group.
#[derive(Default)]
pub(crate) struct ObservedGroup<'a> {
    pub(crate) workload: ObservedWorkload<'a>,
    /// By ordinal.
    pub(crate) claims: BTreeMap<u32, &'a ObservedPvc>,
    /// The brokers' responses to the operator's status request, by ordinal. A broker that did not respond is absent.
    pub(crate) responses: BTreeMap<u32, &'a ObservedBroker>,
    /// Whether it reads an archive instead of serving clients. It then has no master.
    pub(crate) follows: bool,
    master: GroupMaster,
}

/// The fields of a StatefulSet that the planner uses.
#[derive(Clone, Copy)]
pub(crate) struct ObservedStatefulSet<'a> {
    pub(crate) object: &'a ObservedObject,
    pub(crate) replicas: u32,
    /// Whether the StatefulSet controller has observed the latest generation, so that new pods use the current
    /// template.
    pub(crate) settled: bool,
    /// Number of pods according to the StatefulSet's status.
    pub(crate) pods: u32,
    /// Hash of the pod template.
    pub(crate) template: Option<&'a str>,
}

impl<'a> ObservedMembers<'a> {
    /// Returns the pods of name servers, controllers and brokers.
    pub(crate) fn pods(&self) -> impl Iterator<Item = &'a ObservedPod> {
        let groups = self.groups.values().chain([&self.controllers]).map(|group| &group.workload);
        groups.chain([&self.name_servers]).flat_map(|workload| workload.pods.values().copied())
    }

    pub(crate) fn of(desired: &Desired<'a>) -> ObservedMembers<'a> {
        let state = desired.observed;
        let mut groups: BTreeMap<u32, ObservedGroup<'a>> = BTreeMap::new();
        let mut name_servers = ObservedWorkload::default();
        let mut controllers = ObservedGroup::default();
        let of_controller = |labels: &BTreeMap<String, String>| {
            labels.get(COMPONENT).is_some_and(|component| component == Part::Controllers.component())
        };

        let set_name = desired.names.name_servers();
        for (reference, object) in &state.objects {
            if reference.kind != Kind::StatefulSet || object.foreign {
                continue;
            }
            if reference.name == set_name {
                name_servers.set = Some(ObservedStatefulSet::of(object));
            } else if reference.name == desired.names.controllers() {
                controllers.workload.set = Some(ObservedStatefulSet::of(object));
            } else if let Some(group) =
                group_of(&object.json).filter(|group| reference.name == desired.names.group(*group))
            {
                groups.entry(group).or_default().workload.set = Some(ObservedStatefulSet::of(object));
            }
        }

        for pod in &state.pods {
            let Some(ordinal) = ordinal_of(&pod.name) else { continue };
            match pod.labels.get(GROUP).and_then(|group| group.parse().ok()) {
                Some(group) => {
                    let group = groups.entry(group).or_default();
                    group.workload.pods.insert(ordinal, pod);
                    group.responses.extend(desired.broker(&pod.name).map(|response| (ordinal, response)));
                }
                None if pod.labels.get(COMPONENT).is_some_and(|component| component == "namesrv") => {
                    name_servers.pods.insert(ordinal, pod);
                }
                None if of_controller(&pod.labels) => {
                    controllers.workload.pods.insert(ordinal, pod);
                }
                None => {}
            }
        }

        for claim in &state.claims {
            let group = claim.labels.get(GROUP).and_then(|group| group.parse().ok());
            if let Some(group) = group
                && let Some(ordinal) = ordinal_of(&claim.name)
            {
                groups.entry(group).or_default().claims.insert(ordinal, claim);
            } else if of_controller(&claim.labels) {
                controllers.claims.extend(ordinal_of(&claim.name).map(|ordinal| (ordinal, claim)));
            }
        }

        for (index, group) in &mut groups {
            group.master = desired.master(*index);
            group.follows = desired.follows(*index);
            // Controllers keep the state of a broker group that has become a standby.
            if let Some(election) = desired.election(*index).filter(|_| !group.follows) {
                let is_out = |ordinal: &u32| {
                    !election.sync_state_set.contains(ordinal) || desired.is_unreachable(*index, *ordinal)
                };
                group.workload.out_of_sync = group.workload.pods.keys().copied().filter(is_out).collect();
            }
        }

        ObservedMembers { groups, name_servers, controllers }
    }

    /// Whether any broker pod exists.
    pub(crate) fn has_brokers(&self) -> bool {
        self.groups.values().any(|group| !group.workload.pods.is_empty())
    }

    /// Returns the PVCs of all broker groups.
    pub(crate) fn broker_claims(&self) -> impl Iterator<Item = &'a ObservedPvc> {
        self.groups.values().flat_map(|group| group.claims.values().copied())
    }

    /// Returns the indexes of the groups that have a volume that may contain messages.
    pub(crate) fn groups_with_data(&self) -> impl Iterator<Item = u32> {
        self.groups.iter().filter(|(_, group)| group.may_have_data()).map(|(index, _)| *index)
    }
}

impl<'a> ObservedStatefulSet<'a> {
    pub(crate) fn of(object: &'a ObservedObject) -> ObservedStatefulSet<'a> {
        let number = |path: &str| object.json.pointer(path).and_then(Value::as_u64);
        let small = |path: &str| u32::try_from(number(path).unwrap_or(0)).unwrap_or(u32::MAX);
        ObservedStatefulSet {
            object,
            replicas: small("/spec/replicas"),
            settled: number("/status/observedGeneration") >= number("/metadata/generation"),
            pods: small("/status/replicas"),
            template: template_hash(&object.json),
        }
    }
}

impl ObservedWorkload<'_> {
    /// Whether a member's pod is ready, not terminating and not out of sync.
    pub(crate) fn is_ready(&self, ordinal: u32) -> bool {
        self.pods.get(&ordinal).is_some_and(|pod| pod.ready && !pod.terminating)
            && !self.out_of_sync.contains(&ordinal)
    }

    /// Returns the StatefulSet's current `spec.replicas`.
    pub(crate) fn replicas(&self) -> u32 {
        self.set.map_or(0, |set| set.replicas)
    }

    /// Returns the ordinals of the ready members, ignoring surplus pods.
    pub(crate) fn ready(&self) -> impl Iterator<Item = u32> {
        (0..self.replicas()).filter(|ordinal| self.is_ready(*ordinal))
    }

    /// Returns the ordinals of all ready pods, including surplus ones.
    pub(crate) fn ready_pods(&self) -> impl Iterator<Item = u32> {
        self.pods.keys().copied().filter(|ordinal| self.is_ready(*ordinal))
    }

    /// Whether the StatefulSet exists and all its replicas are ready.
    pub(crate) fn all_ready(&self) -> bool {
        self.set.is_some_and(|set| (0..set.replicas).all(|ordinal| self.is_ready(ordinal)))
    }

    /// Whether all replicas other than `ordinal` are ready.
    pub(crate) fn others_ready(&self, ordinal: u32) -> bool {
        (0..self.replicas()).filter(|other| *other != ordinal).all(|other| self.is_ready(other))
    }

    /// Returns the highest pod ordinal plus one, which is the number of members that need addresses.
    pub(crate) fn highest(&self) -> u32 {
        self.pods.keys().max().map_or(0, |ordinal| ordinal + 1)
    }
}

impl ObservedGroup<'_> {
    pub(crate) fn master(&self) -> GroupMaster {
        self.master
    }

    /// Whether the group has a known master whose pod is ready.
    pub(crate) fn master_is_ready(&self) -> bool {
        self.master.ordinal().is_some_and(|master| self.workload.is_ready(master))
    }

    /// Whether the master is ready, or the master is unknown and some member is ready.
    pub(crate) fn master_may_be_ready(&self) -> bool {
        self.master_is_ready()
            || (self.master == GroupMaster::Unknown && self.workload.ready().next().is_some())
    }

    /// Whether the master and all ready members run with this settings revision or a later one.
    pub(crate) fn confirmed(&self, revision: u64) -> bool {
        self.all_report(|response| response.config_revision >= revision)
    }

    /// Whether the master and all ready members have this permission.
    pub(crate) fn has_permission(&self, permission: u8) -> bool {
        self.all_report(|response| response.permission == permission)
    }

    /// Whether the master and all ready members satisfy `predicate`. False if the master is unknown, because it may be
    /// a member that did not respond.
    fn all_report(&self, predicate: impl Fn(&ObservedBroker) -> bool) -> bool {
        (self.follows || self.master.ordinal().is_some())
            && self
                .master_and_ready_members()
                .all(|ordinal| self.responses.get(&ordinal).is_some_and(|response| predicate(response)))
    }

    /// Returns the first of the master and the ready members that does not report this permission at this revision or a
    /// later one.
    pub(crate) fn first_without(&self, permission: u8, revision: u64) -> Option<u32> {
        self.master_and_ready_members().find(|ordinal| {
            let response = self.responses.get(ordinal);
            response.is_none_or(|response| {
                response.permission != permission || response.config_revision < revision
            })
        })
    }

    /// Whether all ready slaves are caught up.
    pub(crate) fn slaves_caught_up(&self) -> bool {
        let Some(master) = self.master.ordinal() else { return false };
        let mut slaves = self.master_and_ready_members().filter(|ordinal| *ordinal != master);
        slaves
            .all(|ordinal| self.responses.get(&ordinal).is_some_and(|response| response.lag_bytes == Some(0)))
    }

    /// Whether the group has a volume that may contain messages.
    pub(crate) fn may_have_data(&self) -> bool {
        self.claims.values().any(|claim| !claim.unbound)
    }

    pub(crate) fn store_state(&self, ordinal: u32) -> Option<StoreState> {
        self.responses.get(&ordinal).map(|response| response.store)
    }

    fn master_and_ready_members(&self) -> impl Iterator<Item = u32> {
        let master = self.master.ordinal();

        master.into_iter().chain(self.workload.ready_pods().filter(move |ordinal| Some(*ordinal) != master))
    }
}

/// Returns a child resource, if it exists and the cluster owns it.
pub(crate) fn child<'a>(desired: &Desired<'a>, kind: Kind, name: &str) -> Option<&'a ObservedObject> {
    desired.observed.objects.get(&ObjectRef::new(kind, name)).filter(|object| !object.foreign)
}
