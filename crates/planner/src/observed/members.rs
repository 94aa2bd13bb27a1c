//! The observed state, indexed by broker group and member. A member is one broker, controller or name server pod.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::build::pod::template_hash;
use crate::desired::Desired;
use crate::facts::{Answer, ClaimFacts, Leader, MemberFacts, Observed, PodFacts, StoreState};
use crate::labels::{COMPONENT, GROUP, Part};
use crate::names::ordinal_of;
use crate::object::{Kind, ObjectRef};

/// The StatefulSets, pods and PVCs of all members.
pub(crate) struct Seen<'a> {
    /// Groups that have a StatefulSet, pod or PVC, by index.
    pub(crate) groups: BTreeMap<u32, SeenGroup<'a>>,
    pub(crate) name_servers: SeenRole<'a>,
    /// The controllers' pods and PVCs. Their responses are evaluated in `masters.rs`.
    pub(crate) controllers: SeenGroup<'a>,
}

/// A StatefulSet and its pods.
#[derive(Default)]
pub(crate) struct SeenRole<'a> {
    pub(crate) set: Option<SeenSet<'a>>,
    /// By ordinal.
    pub(crate) pods: BTreeMap<u32, &'a PodFacts>,
    /// Members that the controllers consider unreachable or outside the sync state set, even if their pods are still
    /// ready.
    pub(crate) out: BTreeSet<u32>,
}

/// The StatefulSet, pods, PVCs and broker responses of one group.
#[derive(Default)]
pub(crate) struct SeenGroup<'a> {
    pub(crate) role: SeenRole<'a>,
    /// By ordinal.
    pub(crate) claims: BTreeMap<u32, &'a ClaimFacts>,
    /// The brokers' responses to the operator's status request, by ordinal. A broker that did not respond is absent.
    pub(crate) answers: BTreeMap<u32, &'a MemberFacts>,
    leader: Leader,
}

/// The fields of a StatefulSet that the planner uses.
#[derive(Clone, Copy)]
pub(crate) struct SeenSet<'a> {
    pub(crate) observed: &'a Observed,
    pub(crate) replicas: u32,
    /// Whether the StatefulSet controller has observed the latest generation, so that new pods use the current
    /// template.
    pub(crate) settled: bool,
    /// Number of pods according to the StatefulSet's status.
    pub(crate) pods: u32,
    /// Hash of the pod template.
    pub(crate) template: Option<&'a str>,
}

impl<'a> Seen<'a> {
    pub(crate) fn of(desired: &Desired<'a>) -> Seen<'a> {
        let facts = desired.facts;
        let mut groups: BTreeMap<u32, SeenGroup<'a>> = BTreeMap::new();
        let mut name_servers = SeenRole::default();
        let mut controllers = SeenGroup::default();
        let of_controller = |labels: &BTreeMap<String, String>| {
            labels.get(COMPONENT).is_some_and(|component| component == Part::Controllers.component())
        };
        let set_name = desired.names.name_servers();
        for (reference, observed) in &facts.objects {
            if reference.kind != Kind::StatefulSet || observed.foreign {
                continue;
            }
            if reference.name == set_name {
                name_servers.set = Some(SeenSet::of(observed));
            } else if reference.name == desired.names.controllers() {
                controllers.role.set = Some(SeenSet::of(observed));
            } else if let Some(group) = group_label(observed.json.pointer("/metadata/labels")) {
                groups.entry(group).or_default().role.set = Some(SeenSet::of(observed));
            }
        }
        for pod in &facts.pods {
            let Some(ordinal) = ordinal_of(&pod.name) else { continue };
            match pod.labels.get(GROUP).and_then(|group| group.parse().ok()) {
                Some(group) => {
                    let group = groups.entry(group).or_default();
                    group.role.pods.insert(ordinal, pod);
                    if let Some(Answer::Known(answer)) = facts.members.get(&pod.name) {
                        group.answers.insert(ordinal, answer);
                    }
                }
                None if pod.labels.get(COMPONENT).is_some_and(|component| component == "namesrv") => {
                    name_servers.pods.insert(ordinal, pod);
                }
                None if of_controller(&pod.labels) => {
                    controllers.role.pods.insert(ordinal, pod);
                }
                None => {}
            }
        }
        for claim in &facts.claims {
            let group = claim.labels.get(GROUP).and_then(|group| group.parse().ok());
            if let (Some(group), Some(ordinal)) = (group, ordinal_of(&claim.name)) {
                groups.entry(group).or_default().claims.insert(ordinal, claim);
            } else if of_controller(&claim.labels) {
                controllers.claims.extend(ordinal_of(&claim.name).map(|ordinal| (ordinal, claim)));
            }
        }
        for (index, group) in &mut groups {
            group.leader = desired.leader(*index);
            if let Some(election) = desired.election(*index) {
                let is_out =
                    |ordinal: &u32| !election.set.contains(ordinal) || desired.is_missed(*index, *ordinal);
                group.role.out = group.role.pods.keys().copied().filter(is_out).collect();
            }
        }
        Seen { groups, name_servers, controllers }
    }

    /// Whether any broker pod exists.
    pub(crate) fn has_brokers(&self) -> bool {
        self.groups.values().any(|group| !group.role.pods.is_empty())
    }
}

impl<'a> SeenSet<'a> {
    pub(crate) fn of(observed: &'a Observed) -> SeenSet<'a> {
        let number = |path: &str| observed.json.pointer(path).and_then(Value::as_u64);
        let small = |path: &str| u32::try_from(number(path).unwrap_or(0)).unwrap_or(u32::MAX);
        SeenSet {
            observed,
            replicas: small("/spec/replicas"),
            settled: number("/status/observedGeneration") >= number("/metadata/generation"),
            pods: small("/status/replicas"),
            template: template_hash(&observed.json),
        }
    }
}

impl SeenRole<'_> {
    /// Whether a member's pod is ready, not terminating and not out of sync.
    pub(crate) fn is_ready(&self, ordinal: u32) -> bool {
        self.pods.get(&ordinal).is_some_and(|pod| pod.ready && !pod.terminating)
            && !self.out.contains(&ordinal)
    }

    /// Returns the StatefulSet's current `spec.replicas`.
    pub(crate) fn replicas(&self) -> u32 {
        self.set.map_or(0, |set| set.replicas)
    }

    /// Returns the ordinals of the ready members, ignoring surplus pods.
    pub(crate) fn ready(&self) -> impl Iterator<Item = u32> {
        (0..self.replicas()).filter(|ordinal| self.is_ready(*ordinal))
    }

    /// Whether the StatefulSet exists and all its replicas are ready.
    pub(crate) fn all_ready(&self) -> bool {
        self.set.is_some_and(|set| (0..set.replicas).all(|ordinal| self.is_ready(ordinal)))
    }

    /// Whether all replicas other than `ordinal` are ready.
    pub(crate) fn others_ready(&self, ordinal: u32) -> bool {
        let replicas = self.set.map_or(0, |set| set.replicas);
        (0..replicas).filter(|other| *other != ordinal).all(|other| self.is_ready(other))
    }

    /// Returns the highest pod ordinal plus one, which is the number of members that need addresses.
    pub(crate) fn highest(&self) -> u32 {
        self.pods.keys().max().map_or(0, |ordinal| ordinal + 1)
    }
}

impl SeenGroup<'_> {
    pub(crate) fn master(&self) -> Leader {
        self.leader
    }

    /// Whether the group has a known master whose pod is ready.
    pub(crate) fn master_is_ready(&self) -> bool {
        self.leader.ordinal().is_some_and(|master| self.role.is_ready(master))
    }

    /// Whether the master is ready, or the master is unknown and some member is ready.
    pub(crate) fn master_may_be_ready(&self) -> bool {
        self.master_is_ready() || (self.leader == Leader::Unknown && self.role.ready().next().is_some())
    }

    /// Whether the master and all ready members run with this settings revision or a later one.
    pub(crate) fn confirmed(&self, revision: u64) -> bool {
        self.all_say(|answer| answer.config_revision >= revision)
    }

    /// Whether the master and all ready members have this permission.
    pub(crate) fn has_permission(&self, permission: u8) -> bool {
        self.all_say(|answer| answer.permission == permission)
    }

    /// Nobody speaks for a group whose master is not known: it may be one that does not answer.
    fn all_say(&self, what: impl Fn(&MemberFacts) -> bool) -> bool {
        self.leader.ordinal().is_some()
            && self.asked().all(|ordinal| self.answers.get(&ordinal).is_some_and(|answer| what(answer)))
    }

    /// Returns the first of the master and the ready members that does not report this permission at this revision or a
    /// later one.
    pub(crate) fn first_without(&self, permission: u8, revision: u64) -> Option<u32> {
        self.asked().find(|ordinal| {
            let answer = self.answers.get(ordinal);
            answer.is_none_or(|answer| answer.permission != permission || answer.config_revision < revision)
        })
    }

    /// Whether all slaves that are ready have everything.
    pub(crate) fn slaves_equal(&self) -> bool {
        let Some(master) = self.leader.ordinal() else { return false };
        let mut slaves = self.asked().filter(|ordinal| *ordinal != master);
        slaves.all(|ordinal| self.answers.get(&ordinal).is_some_and(|answer| answer.lag_bytes == Some(0)))
    }

    /// Whether the group has a volume that may contain messages.
    pub(crate) fn has_stored(&self) -> bool {
        self.claims.values().any(|claim| !claim.unbound)
    }

    pub(crate) fn store_state(&self, ordinal: u32) -> Option<StoreState> {
        self.answers.get(&ordinal).map(|answer| answer.store)
    }

    fn asked(&self) -> impl Iterator<Item = u32> {
        let master = self.leader.ordinal();
        let ready = self.role.pods.keys().copied().filter(|ordinal| self.role.is_ready(*ordinal));
        master.into_iter().chain(ready.filter(move |ordinal| Some(*ordinal) != master))
    }
}

fn group_label(labels: Option<&Value>) -> Option<u32> {
    labels?.get(GROUP)?.as_str()?.parse().ok()
}

/// Returns a child that is ours.
pub(crate) fn child<'a>(desired: &Desired<'a>, kind: Kind, name: &str) -> Option<&'a Observed> {
    desired.facts.objects.get(&ObjectRef::new(kind, name)).filter(|observed| !observed.foreign)
}
