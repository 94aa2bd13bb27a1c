//! The simulated cluster of a dry run. Models kubelets, members and consumers, assuming that nothing fails.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use manifest::cluster::status::GroupState;
use manifest::{Validated, resolve};

use super::controllers::Controllers;
use super::start_timed_out;
use crate::access::{Record, is_server};
use crate::in_memory::{Addresses, Kubernetes, MemberCall, StepResult};
use crate::labels::{CONTROLLER_MODE, GROUP, STORE_ID};
use crate::names::{DATA, Names, ordinal_of};
use crate::object::{Kind, ObjectRef};
use crate::observed::{
    ArchiveReason, ArchiveRole, GroupMaster, Observation, Observed, ObservedArchive, ObservedBroker,
    ObservedDrain, ObservedElection, ObservedPod, StoreState,
};
use crate::running::stored_config;
use crate::step::{Action, Step};
use crate::topology::READ_WRITE;

/// Node that pods run on if no nodes are known.
pub(super) const NODE: &str = "a-node";
/// StorageClass of volumes if none is specified.
pub(super) const STORAGE_CLASS: &str = "the-default";

/// An in-memory Kubernetes with simulated members.
pub(super) struct Simulator {
    pub(super) kubernetes: Kubernetes,
    /// Observed state that does not come from the cluster's objects, such as member responses and operator settings.
    external: Observed,
    pub(super) now: Timestamp,
    names: Names,
    controllers: Controllers,
    version: String,
    /// Number of members that must store a message before it is acknowledged.
    acks: usize,
    /// Store id on each volume, by PVC name.
    stores: BTreeMap<String, String>,
    /// Last node and host IP of each pod. A recreated pod is scheduled there again.
    placements: BTreeMap<String, (Option<String>, Option<String>)>,
    /// Pods that do not start, by uid.
    stuck: BTreeSet<String>,
    /// Pods that were not ready at the last tick, by uid.
    starting: BTreeSet<String>,
    /// Whether the cluster is a standby at the start. It stays one, because a promotion depends on the other site.
    is_standby: bool,
    /// What a drain is assumed to find, unless it was observed. Long retention outlasts any dry run.
    retained: Vec<String>,
}

impl Simulator {
    pub(super) fn new(validated: &Validated, mut observed: Observed, now: Timestamp) -> Simulator {
        let names = Names::of(validated, &observed.cluster.namespace);
        let recorded = observed
            .claims
            .iter()
            .filter_map(|claim| Some((claim.name.clone(), claim.annotations.get(STORE_ID)?.clone())));
        let reported = observed.members.iter().filter_map(|(pod, response)| {
            Some((format!("{DATA}-{pod}"), response.known()?.store_id.clone()?))
        });
        let stores = recorded.chain(reported).collect();

        let is_stuck = |pod: &&ObservedPod| {
            !pod.ready && (pod.failure_reason.is_some() || start_timed_out(pod.ready_since, now))
        };
        let stuck = observed.pods.iter().filter(is_stuck).map(|pod| pod.uid.clone()).collect();

        let controllers = Controllers::new(&observed);
        let is_standby = observed
            .cluster
            .status
            .archive
            .as_ref()
            .is_some_and(|archive| archive.role == ArchiveRole::Standby);

        let mut kubernetes = Kubernetes::new(take(&mut observed.cluster), STORAGE_CLASS, Addresses::ByName);
        kubernetes.objects = take(&mut observed.objects);
        kubernetes.pods = observed.pods.drain(..).map(|pod| (pod.name.clone(), pod)).collect();
        kubernetes.claims = observed.claims.drain(..).map(|claim| (claim.name.clone(), claim)).collect();

        // Each tick computes these two fields.
        let external = Observed { controllers: BTreeMap::new(), mounted: BTreeMap::new(), ..observed };
        let mut simulator = Simulator {
            kubernetes,
            external,
            names,
            controllers,
            version: resolve(validated).version,
            acks: usize::try_from(resolve(validated).brokers.required_acks).unwrap_or(usize::MAX),
            stores,
            retained: Vec::from_iter(
                super::archive::has_long_retention(validated).then(|| "unless it is empty".to_owned()),
            ),
            placements: BTreeMap::new(),
            stuck,
            starting: BTreeSet::new(),
            is_standby,
            now,
        };
        simulator.assume_responses();
        simulator
    }

    /// Returns the observed state for the next plan.
    pub(super) fn observed(&self) -> Observed {
        let Observed { cluster, objects, pods, claims, .. } = self.kubernetes.observed();
        Observed { cluster, objects, pods, claims, ..self.external.clone() }
    }

    /// Fills in missing member responses, because a caller outside Kubernetes cannot query members. Ready members are
    /// assumed to run with their configured settings.
    fn assume_responses(&mut self) {
        let unobserved = |pod: &&ObservedPod| {
            pod.ready
                && self.external.members.get(&pod.name).is_none_or(|response| response.known().is_none())
        };
        let unobserved = self.kubernetes.pods.values().filter(unobserved);
        let unobserved: Vec<(String, u32)> =
            unobserved.filter_map(|pod| Some((pod.name.clone(), group_label(&pod.labels)?))).collect();

        for (pod, group) in unobserved {
            let member = self.member(&pod, group);
            self.external.members.insert(pod, Observation::Known(member));
        }
    }

    /// Advances the simulated clock.
    pub(super) fn advance(&mut self, time: Duration) {
        let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        self.now = Timestamp::from_second(self.now.as_second().saturating_add(seconds)).unwrap_or(self.now);
    }

    /// Runs one round of every component except the operator.
    pub(super) fn tick(&mut self) {
        for pod in self.kubernetes.pods.values().filter(|pod| !pod.is_unschedulable()) {
            self.placements.insert(pod.name.clone(), (pod.node.clone(), pod.host_ip.clone()));
        }
        self.remove_terminating_pods();

        let starts = |pod: &&ObservedPod| self.starting.contains(&pod.uid);
        let ready = self.kubernetes.pods.values().filter(starts).map(|pod| pod.name.clone());
        for pod in ready.collect::<Vec<_>>() {
            self.become_ready(&pod);
        }

        self.run_workload_controllers();
        let pods = &self.kubernetes.pods;
        self.external.members.retain(|pod, _| pods.contains_key(pod));
        let starting = pods.values().filter(|pod| !pod.ready && !self.stuck.contains(&pod.uid));
        self.starting = starting.map(|pod| pod.uid.clone()).collect();

        self.run_controllers();
        self.update_volumes();

        for group in &self.kubernetes.cluster.status.brokers.group_statuses {
            let Ok(index) = u32::try_from(group.index) else { continue };
            if group.state == GroupState::Joining {
                self.external.copies.entry(index).or_insert(Observation::Known(1));
            }

            let observed = self.external.drains.get(&index).and_then(Observation::known);
            let observed = observed.filter(|_| group.state == GroupState::Draining);
            let retained = observed.map_or(&self.retained, |drain| &drain.retained).clone();
            // Consumers read everything at once.
            let read = ObservedDrain { routes_are_read_only: true, retained, ..ObservedDrain::default() };
            self.external.drains.insert(index, Observation::Known(read));
        }
    }

    /// Simulates the kubelets delivering the access Secret to all pods.
    fn update_volumes(&mut self) {
        let secret = self.kubernetes.objects.get(&ObjectRef::new(Kind::Secret, self.names.access_secret()));
        let Some(record) = secret.and_then(|secret| Record::read(&secret.json)) else { return };
        let pods = self.kubernetes.pods.values().filter(|pod| is_server(pod));
        self.external.mounted =
            pods.map(|pod| (pod.name.clone(), Observation::Known(record.revision))).collect();
    }

    /// Runs the elections and updates the brokers' roles.
    fn run_controllers(&mut self) {
        self.external.controllers =
            self.controllers.run(&self.kubernetes, &self.names, &self.external.members);

        for pod in self.kubernetes.pods.values() {
            let election = group_label(&pod.labels).and_then(|group| self.election(group));
            let Some(election) = election else { continue };
            let is_master = election.master == ordinal_of(&pod.name);
            let epoch = election.epoch;

            if let Some(Observation::Known(member)) = self.external.members.get_mut(&pod.name) {
                let follows = member.follows();
                member.master = is_master && !follows;
                member.epoch = if follows { 0 } else { epoch };
            }
        }
    }

    fn election(&self, group: u32) -> Option<&ObservedElection> {
        self.controllers.groups.get(&self.kubernetes.cluster.group(group)?.name)
    }

    /// Returns how many members of a group must be ready for it to accept messages.
    fn acks(&self, group: u32) -> usize {
        let min_in_sync = self
            .external
            .controllers
            .values()
            .find_map(|response| usize::try_from(response.known()?.min_in_sync_replicas).ok());
        self.election(group).and(min_in_sync).unwrap_or(self.acks)
    }

    /// Returns the name of the group's StatefulSet if `action` updates it.
    pub(super) fn stopped_by(&self, group: u32, action: &Action) -> Option<String> {
        let set = self.names.group(group);
        matches!(action, Action::Apply { object, .. } if object.reference.name == set).then_some(set)
    }

    /// Removes terminating pods. Returns whether there were any.
    fn remove_terminating_pods(&mut self) -> bool {
        let terminating =
            self.kubernetes.pods.values().filter(|pod| pod.terminating).map(|pod| pod.name.clone());
        let terminating: Vec<String> = terminating.collect();
        for pod in &terminating {
            if let Some(claim) = self.kubernetes.remove_pod(pod) {
                self.stores.remove(&claim);
            }
        }
        !terminating.is_empty()
    }

    fn run_workload_controllers(&mut self) {
        let changes = self.kubernetes.run_workload_controllers();
        for claim in &changes.claims {
            self.stores.remove(claim);
            // A pod that was stuck on its PVC may start with the new one.
            let name = claim.strip_prefix(DATA).unwrap_or_default().trim_start_matches('-');
            if let Some(pod) = self.kubernetes.pods.get(name) {
                self.stuck.remove(&pod.uid);
            }
        }

        for name in &changes.pods {
            if !self.kubernetes.claims.contains_key(&format!("{DATA}-{name}")) {
                self.stores.remove(&format!("{DATA}-{name}"));
            }
            let (node, host_ip) = self.placements.get(name).cloned().unwrap_or_else(|| self.some_node());
            if let Some(pod) = self.kubernetes.pods.get_mut(name) {
                pod.node = node;
                pod.host_ip = host_ip;
            }
        }

        // Surplus pods terminate immediately.
        if self.remove_terminating_pods() {
            self.kubernetes.run_workload_controllers();
        }
    }

    fn some_node(&self) -> (Option<String>, Option<String>) {
        let node = self.external.nodes.known().and_then(|nodes| nodes.iter().next());
        node.map(|(name, node)| (Some(name.clone()), node.internal_ip.clone())).unwrap_or_default()
    }

    fn become_ready(&mut self, name: &str) {
        let version = self.kubernetes.next_id();
        let Some(pod) = self.kubernetes.pods.get_mut(name) else { return };
        pod.ready = true;
        pod.ready_since = Some(self.now);
        pod.resource_version = version;
        if let Some(group) = group_label(&pod.labels) {
            let member = self.member(name, group);
            self.external.members.insert(name.to_owned(), Observation::Known(member));
        }
    }

    /// Returns the status of a broker that has just started with the mounted settings and is caught up.
    fn member(&mut self, pod: &str, group: u32) -> ObservedBroker {
        let claim = format!("{DATA}-{pod}");
        if !self.stores.contains_key(&claim) {
            let store = format!("store-{}", self.kubernetes.next_id());
            self.stores.insert(claim.clone(), store);
        }

        let ordinal = ordinal_of(pod).unwrap_or(0);
        let mut member = ObservedBroker {
            version: self.version.clone(),
            broker_id: i64::from(ordinal),
            master: self.is_master(group, pod),
            store_id: self.stores.get(&claim).cloned(),
            store: StoreState::Ok,
            ready: true,
            lag_bytes: Some(0),
            in_sync: true,
            permission: READ_WRITE,
            ..ObservedBroker::default()
        };

        let settings = ObjectRef::new(Kind::ConfigMap, self.names.live_config(group));
        let mounted = self.kubernetes.objects.get(&settings);
        if let Some(settings) = mounted.and_then(|mounted| stored_config::read(&mounted.json, pod)) {
            apply_settings(&mut member, &settings, self.is_standby);
        }
        member
    }

    /// Executes a step.
    pub(super) fn execute(&mut self, step: &Step) {
        match self.kubernetes.execute(&step.action, self.now) {
            StepResult::Done | StepResult::Conflict => {}
            StepResult::PvcDeleted(claim) => drop(self.stores.remove(&claim)),
            StepResult::Call(MemberCall::Push { pod, properties }) => {
                if let Some(Observation::Known(member)) = self.external.members.get_mut(&pod) {
                    apply_settings(member, &properties, self.is_standby);
                }
            }
            StepResult::Call(MemberCall::CopyMetadata { to, .. }) => {
                self.external.copies.insert(to, Observation::Known(0));
            }
            StepResult::Call(MemberCall::Command { command, .. }) => self.controllers.execute(command),
            // The simulation does not track which topics and subscription groups exist on only one group.
            StepResult::Call(MemberCall::CopyExclusiveMetadata { .. } | MemberCall::ChangeQueueLists(_)) => {}
        }
    }

    /// Whether any pod is starting or terminating.
    pub(super) fn is_about_to_change(&self) -> bool {
        !self.starting.is_empty() || self.kubernetes.pods.values().any(|pod| pod.terminating)
    }

    /// Whether any pod is unable to start.
    pub(super) fn is_stuck(&self) -> bool {
        self.kubernetes.pods.values().any(|pod| self.stuck.contains(&pod.uid))
    }

    /// Whether writes to a group need this pod: it is the fixed (not elected) master, or the group has no spare member
    /// for the required acknowledgements.
    pub(super) fn writes_depend_on(&self, group: u32, pod: &str) -> bool {
        let members: Vec<&ObservedPod> = self.members_of(group).collect();
        let of_group = members.iter().any(|member| member.name == pod);
        let is_fixed_master = self.is_master(group, pod) && self.election(group).is_none();
        of_group && (is_fixed_master || members.len() <= self.acks(group))
    }

    fn is_master(&self, group: u32, pod: &str) -> bool {
        let master = if self.members_of(group).any(|pod| pod.annotations.contains_key(CONTROLLER_MODE)) {
            self.election(group).and_then(|election| election.master)
        } else {
            GroupMaster::FIXED.ordinal()
        };
        master.is_some() && ordinal_of(pod) == master
    }

    fn members_of(&self, group: u32) -> impl Iterator<Item = &ObservedPod> {
        self.kubernetes.pods.values().filter(move |pod| group_label(&pod.labels) == Some(group))
    }

    /// Whether the group's recorded state is `Active`.
    pub(super) fn is_active(&self, group: u32) -> bool {
        self.kubernetes.cluster.group(group).is_some_and(|group| group.state == GroupState::Active)
    }

    /// Returns the groups that currently accept messages.
    pub(super) fn writable_groups(&self) -> BTreeSet<u32> {
        let groups = &self.kubernetes.cluster.status.brokers.group_statuses;
        let indices = groups.iter().filter_map(|group| u32::try_from(group.index).ok());
        indices.filter(|group| self.is_active(*group) && self.is_writable(*group)).collect()
    }

    fn is_writable(&self, group: u32) -> bool {
        let ready: Vec<&ObservedPod> =
            self.members_of(group).filter(|pod| pod.ready && !pod.terminating).collect();
        let master = ready.iter().find(|pod| self.is_master(group, &pod.name));
        let response = master.and_then(|master| self.external.members.get(&master.name)?.known());
        ready.len() >= self.acks(group)
            && response.is_some_and(|member| member.permission == READ_WRITE && !member.follows())
    }
}

fn apply_settings(member: &mut ObservedBroker, settings: &BTreeMap<String, String>, is_standby: bool) {
    member.config_revision = stored_config::revision_of(settings).unwrap_or(0);
    let permission = settings.get("brokerPermission").and_then(|text| text.parse().ok());
    member.permission = permission.unwrap_or(READ_WRITE);

    let standby = ObservedArchive {
        role: ArchiveRole::Standby,
        reason: Some(ArchiveReason::Standby),
        ..ObservedArchive::default()
    };
    let follows = is_standby || settings.get("archiveSite") != settings.get("archivePrimary");
    member.archive = settings
        .contains_key("archiveUrl")
        .then(|| if follows { standby } else { ObservedArchive::default() });
    member.master &= !member.follows();
}

fn group_label(labels: &BTreeMap<String, String>) -> Option<u32> {
    labels.get(GROUP)?.parse().ok()
}
