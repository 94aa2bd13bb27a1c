//! The simulated cluster of a dry run. Models kubelets, members and consumers, assuming that nothing fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::GroupState;
use manifest::{Validated, resolve};

use super::controllers::Controllers;
use super::is_slow;
use crate::access::Record;
use crate::build::live_config;
use crate::facts::{Answer, DrainFacts, ElectionFacts, Facts, Leader, MemberFacts, PodFacts, StoreState};
use crate::labels::{CONTROLLED, GROUP, STORE_ID};
use crate::names::{DATA, Names, ordinal_of};
use crate::object::{Kind, ObjectRef};
use crate::shape::READ_WRITE;
use crate::step::{Action, Step};
use crate::world::{Addresses, Errand, Kubernetes, Taken};

/// Node that pods run on if no nodes are known.
pub(super) const NODE: &str = "a-node";
/// StorageClass of volumes if none is specified.
pub(super) const STORAGE_CLASS: &str = "the-default";

/// An in-memory Kubernetes with simulated members.
pub(super) struct Stage {
    pub(super) world: Kubernetes,
    /// Observed state that does not come from the cluster's objects, such as member responses and operator settings.
    beside: Facts,
    pub(super) now: Timestamp,
    names: Names,
    controllers: Controllers,
    version: String,
    /// Number of members that must store a message before it is acknowledged.
    acks: usize,
    /// Store id on each volume, by PVC name.
    stores: BTreeMap<String, String>,
    /// Last node and host IP of each pod. A recreated pod is scheduled there again.
    places: BTreeMap<String, (Option<String>, Option<String>)>,
    /// Pods that do not start, by uid.
    stuck: BTreeSet<String>,
    /// Pods that were not ready at the last tick, by uid.
    starting: BTreeSet<String>,
}

impl Stage {
    pub(super) fn new(validated: &Validated, facts: Facts, now: Timestamp) -> Stage {
        let names = Names::of(validated, &facts.cluster.namespace);
        let noted = facts
            .claims
            .iter()
            .filter_map(|claim| Some((claim.name.clone(), claim.annotations.get(STORE_ID)?.clone())));
        let said = facts
            .members
            .iter()
            .filter_map(|(pod, answer)| Some((format!("{DATA}-{pod}"), answer.known()?.store_id.clone()?)));
        let stores = noted.chain(said).collect();
        let is_stuck =
            |pod: &&PodFacts| !pod.ready && (pod.trouble.is_some() || is_slow(pod.ready_since, now));
        let stuck = facts.pods.iter().filter(is_stuck).map(|pod| pod.uid.clone()).collect();
        let controllers = Controllers::new(&facts);
        let Facts { cluster, objects, pods, claims, .. } = facts;
        let mut world = Kubernetes::new(cluster, STORAGE_CLASS, Addresses::OfNames);
        world.objects = objects;
        world.pods = pods.into_iter().map(|pod| (pod.name.clone(), pod)).collect();
        world.claims = claims.into_iter().map(|claim| (claim.name.clone(), claim)).collect();
        let beside = Facts {
            operator: facts.operator,
            members: facts.members,
            storage_classes: facts.storage_classes,
            nodes: facts.nodes,
            drains: facts.drains,
            copies: facts.copies,
            secrets: facts.secrets,
            ..Facts::default()
        };
        let mut stage = Stage {
            world,
            beside,
            names,
            controllers,
            version: validated.cluster().spec.version.clone(),
            acks: usize::try_from(resolve(validated).brokers.required_acks).unwrap_or(usize::MAX),
            stores,
            places: BTreeMap::new(),
            stuck,
            starting: BTreeSet::new(),
            now,
        };
        stage.assume_answers();
        stage
    }

    /// Returns the observed state for the next plan.
    pub(super) fn facts(&self) -> Facts {
        let Facts { cluster, objects, pods, claims, .. } = self.world.facts();
        Facts { cluster, objects, pods, claims, ..self.beside.clone() }
    }

    /// Whoever looks from outside cannot ask members: those that are ready are taken to run as they were told.
    fn assume_answers(&mut self) {
        let silent = |pod: &&PodFacts| {
            pod.ready && self.beside.members.get(&pod.name).is_none_or(|answer| answer.known().is_none())
        };
        let silent = self.world.pods.values().filter(silent);
        let silent: Vec<(String, u32)> =
            silent.filter_map(|pod| Some((pod.name.clone(), group_label(&pod.labels)?))).collect();
        for (pod, group) in silent {
            let member = self.member(&pod, group);
            self.beside.members.insert(pod, Answer::Known(member));
        }
    }

    /// Advances the simulated clock.
    pub(super) fn pass(&mut self, time: Duration) {
        let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        self.now = Timestamp::from_second(self.now.as_second().saturating_add(seconds)).unwrap_or(self.now);
    }

    /// Runs one round of every component except the operator.
    pub(super) fn tick(&mut self) {
        for pod in self.world.pods.values() {
            self.places.insert(pod.name.clone(), (pod.node.clone(), pod.host_ip.clone()));
        }
        self.end_pods();
        let starts = |pod: &&PodFacts| self.starting.contains(&pod.uid);
        let ready = self.world.pods.values().filter(starts).map(|pod| pod.name.clone());
        for pod in ready.collect::<Vec<_>>() {
            self.become_ready(&pod);
        }
        self.run_sets();
        let pods = &self.world.pods;
        self.beside.members.retain(|pod, _| pods.contains_key(pod));
        let starting = pods.values().filter(|pod| !pod.ready && !self.stuck.contains(&pod.uid));
        self.starting = starting.map(|pod| pod.uid.clone()).collect();
        self.run_controllers();
        self.update_volumes();
        for group in &self.world.cluster.status.brokers.group_statuses {
            let Ok(index) = u32::try_from(group.index) else { continue };
            if group.state == GroupState::Joining {
                self.beside.copies.entry(index).or_insert(Answer::Known(1));
            }
            // Consumers read everything at once.
            let read = DrainFacts { routes_are_read_only: true, ..DrainFacts::default() };
            self.beside.drains.insert(index, Answer::Known(read));
        }
    }

    /// Simulates the kubelets delivering the access Secret to all pods.
    fn update_volumes(&mut self) {
        let secret = self.world.objects.get(&ObjectRef::new(Kind::Secret, self.names.access_secret()));
        let Some(record) = secret.and_then(|secret| Record::read(&secret.json)) else { return };
        let pods = self.world.pods.values().filter(|pod| pod.mounts_access);
        self.beside.mounted = pods.map(|pod| (pod.name.clone(), Answer::Known(record.revision))).collect();
    }

    /// Runs the elections and updates the brokers' roles.
    fn run_controllers(&mut self) {
        self.beside.controllers = self.controllers.run(&self.world, &self.names, &self.beside.members);
        for pod in self.world.pods.values() {
            let election = group_label(&pod.labels).and_then(|group| self.election(group));
            let Some(role) =
                election.map(|election| (election.master == ordinal_of(&pod.name), election.epoch))
            else {
                continue;
            };
            if let Some(Answer::Known(member)) = self.beside.members.get_mut(&pod.name) {
                (member.master, member.epoch) = role;
            }
        }
    }

    fn election(&self, group: u32) -> Option<&ElectionFacts> {
        self.controllers.groups.get(&self.world.cluster.group(group)?.name)
    }

    /// Returns how many members of a group must be ready for it to accept messages.
    fn acks(&self, group: u32) -> usize {
        let floor =
            self.beside.controllers.values().find_map(|answer| usize::try_from(answer.known()?.floor).ok());
        self.election(group).and(floor).unwrap_or(self.acks)
    }

    /// Returns the name of the group's StatefulSet if `action` updates it.
    pub(super) fn stopped_by(&self, group: u32, action: &Action) -> Option<String> {
        let set = self.names.group(group);
        matches!(action, Action::Apply { object, .. } if object.reference.name == set).then_some(set)
    }

    /// Pods that are to go have gone. Returns whether there were any.
    fn end_pods(&mut self) -> bool {
        let going = self.world.pods.values().filter(|pod| pod.terminating).map(|pod| pod.name.clone());
        let going: Vec<String> = going.collect();
        for pod in &going {
            if let Some(claim) = self.world.pod_has_gone(pod) {
                self.stores.remove(&claim);
            }
        }
        !going.is_empty()
    }

    fn run_sets(&mut self) {
        let ran = self.world.run_sets();
        for claim in &ran.claims {
            self.stores.remove(claim);
            // A pod that was stuck on its PVC may start with the new one.
            let name = claim.strip_prefix(DATA).unwrap_or_default().trim_start_matches('-');
            if let Some(pod) = self.world.pods.get(name) {
                self.stuck.remove(&pod.uid);
            }
        }
        for name in &ran.pods {
            if !self.world.claims.contains_key(&format!("{DATA}-{name}")) {
                self.stores.remove(&format!("{DATA}-{name}"));
            }
            let place = self.places.get(name).cloned().unwrap_or_else(|| self.some_node());
            if let Some(pod) = self.world.pods.get_mut(name) {
                (pod.node, pod.host_ip) = place;
            }
        }
        // Surplus pods terminate immediately.
        if self.end_pods() {
            self.world.run_sets();
        }
    }

    fn some_node(&self) -> (Option<String>, Option<String>) {
        let node = self.beside.nodes.known().and_then(|nodes| nodes.iter().next());
        node.map(|(name, node)| (Some(name.clone()), node.internal_ip.clone())).unwrap_or_default()
    }

    fn become_ready(&mut self, name: &str) {
        let version = self.world.fresh();
        let Some(pod) = self.world.pods.get_mut(name) else { return };
        (pod.ready, pod.ready_since, pod.resource_version) = (true, Some(self.now), version);
        if let Some(group) = group_label(&pod.labels) {
            let member = self.member(name, group);
            self.beside.members.insert(name.to_owned(), Answer::Known(member));
        }
    }

    /// Returns the status of a broker that has just started with the mounted settings and is caught up.
    fn member(&mut self, pod: &str, group: u32) -> MemberFacts {
        let claim = format!("{DATA}-{pod}");
        if !self.stores.contains_key(&claim) {
            let store = format!("store-{}", self.world.fresh());
            self.stores.insert(claim.clone(), store);
        }
        let ordinal = ordinal_of(pod).unwrap_or(0);
        let mut member = MemberFacts {
            version: self.version.clone(),
            broker_id: i64::from(ordinal),
            master: self.leads(group, pod),
            store_id: self.stores.get(&claim).cloned(),
            store: StoreState::Ok,
            ready: true,
            lag_bytes: Some(0),
            in_sync: true,
            permission: READ_WRITE,
            ..MemberFacts::default()
        };
        let settings = ObjectRef::new(Kind::ConfigMap, self.names.live_config(group));
        let mounted = self.world.objects.get(&settings);
        if let Some(settings) = mounted.and_then(|mounted| live_config::read(&mounted.json, pod)) {
            take_over(&mut member, &settings);
        }
        member
    }

    /// Executes a step.
    pub(super) fn take(&mut self, step: &Step) {
        match self.world.take(&step.action, self.now) {
            Taken::Done | Taken::TooLate => {}
            Taken::Freed(claim) => drop(self.stores.remove(&claim)),
            Taken::Asks(Errand::Push { pod, properties }) => {
                if let Some(Answer::Known(member)) = self.beside.members.get_mut(&pod) {
                    take_over(member, &properties);
                }
            }
            Taken::Asks(Errand::CopyMetadata { to, .. }) => {
                self.beside.copies.insert(to, Answer::Known(0));
            }
            Taken::Asks(Errand::Order { order, .. }) => self.controllers.obey(order),
            // The simulation does not track which topics and subscription groups exist on only one group.
            Taken::Asks(Errand::HandOver { .. }) => {}
        }
    }

    /// Whether any pod is starting or terminating.
    pub(super) fn is_about_to_change(&self) -> bool {
        !self.starting.is_empty() || self.world.pods.values().any(|pod| pod.terminating)
    }

    /// Whether any pod is unable to start.
    pub(super) fn is_stuck(&self) -> bool {
        self.world.pods.values().any(|pod| self.stuck.contains(&pod.uid))
    }

    /// Whether writes to a group need this pod: it is the fixed (not elected) master, or the group has no spare member
    /// for the required acknowledgements.
    pub(super) fn waits_for(&self, group: u32, pod: &str) -> bool {
        let members: Vec<&PodFacts> = self.members_of(group).collect();
        let of_group = members.iter().any(|member| member.name == pod);
        let is_fixed_master = self.leads(group, pod) && self.election(group).is_none();
        of_group && (is_fixed_master || members.len() <= self.acks(group))
    }

    fn leads(&self, group: u32, pod: &str) -> bool {
        let master = match self.members_of(group).any(|pod| pod.annotations.contains_key(CONTROLLED)) {
            true => self.election(group).and_then(|election| election.master),
            false => Leader::FIXED.ordinal(),
        };
        master.is_some() && ordinal_of(pod) == master
    }

    fn members_of(&self, group: u32) -> impl Iterator<Item = &PodFacts> {
        self.world.pods.values().filter(move |pod| group_label(&pod.labels) == Some(group))
    }

    /// Whether the group's recorded state is `Active`.
    pub(super) fn is_active(&self, group: u32) -> bool {
        let groups = &self.world.cluster.status.brokers.group_statuses;
        groups
            .iter()
            .any(|known| u32::try_from(known.index) == Ok(group) && known.state == GroupState::Active)
    }

    /// Returns the groups that currently accept messages.
    pub(super) fn groups_that_take(&self) -> BTreeSet<u32> {
        let groups = &self.world.cluster.status.brokers.group_statuses;
        let indices = groups.iter().filter_map(|group| u32::try_from(group.index).ok());
        indices.filter(|group| self.is_active(*group) && self.takes(*group)).collect()
    }

    fn takes(&self, group: u32) -> bool {
        let ready: Vec<&PodFacts> =
            self.members_of(group).filter(|pod| pod.ready && !pod.terminating).collect();
        let master = ready.iter().find(|pod| self.leads(group, &pod.name));
        let answer = master.and_then(|master| self.beside.members.get(&master.name)?.known());
        ready.len() >= self.acks(group) && answer.is_some_and(|member| member.permission == READ_WRITE)
    }
}

fn take_over(member: &mut MemberFacts, settings: &BTreeMap<String, String>) {
    member.config_revision = live_config::revision_of(settings).unwrap_or(0);
    let permission = settings.get("brokerPermission").and_then(|text| text.parse().ok());
    member.permission = permission.unwrap_or(READ_WRITE);
}

fn group_label(labels: &BTreeMap<String, String>) -> Option<u32> {
    labels.get(GROUP)?.parse().ok()
}
