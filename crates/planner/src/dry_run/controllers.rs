//! Simulated controllers for dry runs. They apply settings and commands immediately, and treat every ready broker as in
//! sync.

use std::collections::BTreeMap;

use crate::in_memory::Kubernetes;
use crate::labels::{COMPONENT, CONTROLLER_MODE, GROUP, Part};
use crate::names::{Names, ordinal_of};
use crate::object::{Kind, ObjectRef};
use crate::observed::{
    Observation, Observed, ObservedBroker, ObservedController, ObservedElection, ObservedPeer, ObservedPod,
};
use crate::running::stored_config;
use crate::step::ControllerCommand;

/// The replicated state of the simulated controllers.
pub(super) struct Controllers {
    identity: Option<String>,
    /// Pod name of the Raft leader.
    leader: Option<String>,
    /// By broker name.
    pub(super) groups: BTreeMap<String, ObservedElection>,
}

impl Controllers {
    /// Starts from the controllers' responses. Falls back to the cluster's status, because a caller outside Kubernetes
    /// cannot query them.
    pub(super) fn new(observed: &Observed) -> Controllers {
        let responses =
            observed.controllers.iter().filter_map(|(pod, response)| Some((pod, response.known()?)));
        if let Some((pod, response)) =
            responses.max_by_key(|(_, response)| (response.is_leader, response.identity.is_some()))
        {
            return Controllers {
                identity: response.identity.clone(),
                leader: Some(pod.clone()),
                groups: response.groups.clone(),
            };
        }

        let status = &observed.cluster.status;
        let groups = status.brokers.group_statuses.iter().filter_map(|group| {
            let election = ObservedElection {
                epoch: group.epoch?.unsigned_abs(),
                master: group.master.as_deref().and_then(ordinal_of),
                sync_state_set: group.in_sync.iter().map(|ordinal| ordinal.unsigned_abs()).collect(),
                ..ObservedElection::default()
            };
            Some((group.name.clone(), election))
        });

        let known = status.controllers.clone().unwrap_or_default();
        Controllers {
            identity: known.identity.filter(|_| known.initialized),
            leader: known.leader,
            groups: groups.collect(),
        }
    }

    /// Runs the elections and returns each running controller's status.
    pub(super) fn run(
        &mut self,
        kubernetes: &Kubernetes,
        names: &Names,
        members: &BTreeMap<String, Observation<ObservedBroker>>,
    ) -> BTreeMap<String, Observation<ObservedController>> {
        let live = kubernetes.objects.get(&ObjectRef::new(Kind::ConfigMap, names.controllers_live_config()));
        let Some(settings) = live.and_then(|live| stored_config::read(&live.json, &names.controller(0)))
        else {
            return BTreeMap::new();
        };

        let running: Vec<&String> =
            running(kubernetes, COMPONENT, Part::Controllers.component()).map(|pod| &pod.name).collect();
        let listed = settings.get("controllerPeers").into_iter().flat_map(|list| list.split(';'));
        let peer =
            |pod: String| (pod.clone(), ObservedPeer { voter: true, caught_up: running.contains(&&pod) });
        let peers: BTreeMap<_, _> =
            (0..).zip(listed).map(|(ordinal, _)| peer(names.controller(ordinal))).collect();

        let voters: Vec<&String> = peers.keys().filter(|pod| running.contains(pod)).collect();
        let leader =
            self.leader.as_ref().filter(|leader| voters.contains(leader)).or(voters.first().copied());
        self.leader = leader.filter(|_| self.identity.is_some() && voters.len() > peers.len() / 2).cloned();
        if self.leader.is_some() {
            self.elect(kubernetes, members);
        }

        let response = |pod: &String| ObservedController {
            node_id: pod.clone(),
            identity: self.identity.clone(),
            is_leader: self.leader.as_ref() == Some(pod),
            peers: peers.clone(),
            config_revision: stored_config::revision_of(&settings).unwrap_or(0),
            revision: 0,
            min_in_sync_replicas: settings
                .get("minInSyncReplicas")
                .and_then(|value| value.parse().ok())
                .unwrap_or(1),
            groups: self.groups.clone(),
        };
        running.into_iter().map(|pod| (pod.clone(), Observation::Known(response(pod)))).collect()
    }

    fn elect(&mut self, kubernetes: &Kubernetes, members: &BTreeMap<String, Observation<ObservedBroker>>) {
        self.groups.values_mut().for_each(|election| election.alive.clear());
        for group in &kubernetes.cluster.status.brokers.group_statuses {
            let label = group.index.to_string();
            for pod in
                running(kubernetes, GROUP, &label).filter(|pod| pod.annotations.contains_key(CONTROLLER_MODE))
            {
                let store = members.get(&pod.name).and_then(|response| response.known()?.store_id.clone());
                let Some(store) = store else { continue };
                let Some(ordinal) = ordinal_of(&pod.name) else { continue };
                let election = self.groups.entry(group.name.clone()).or_default();
                if *election.stores.entry(ordinal).or_insert_with(|| store.clone()) == store {
                    election.alive.insert(ordinal);
                }
            }
        }

        for election in self.groups.values_mut() {
            if election.master.is_none_or(|master| !election.alive.contains(&master)) {
                let is_candidate = |member: &u32| {
                    election.sync_state_set.is_empty() || election.sync_state_set.contains(member)
                };
                election.master = election.alive.iter().copied().find(is_candidate);
                election.epoch += u64::from(election.master.is_some());
            }
            if election.master.is_some() {
                election.sync_state_set.clone_from(&election.alive);
            }
        }
    }

    /// Executes a controller command.
    pub(super) fn execute(&mut self, command: ControllerCommand) {
        match command {
            ControllerCommand::Initialize { identity } => self.identity = Some(identity),
            ControllerCommand::Switchover { to: None, .. } => unreachable!("a plan names the successor"),
            ControllerCommand::Switchover { group, to: Some(member), .. }
            | ControllerCommand::ElectUnclean { group, member } => {
                let election = self.groups.entry(group).or_default();
                election.master = Some(member);
                election.epoch += 1;
            }
            ControllerCommand::Forget { group, member, .. } => {
                drop(self.groups.entry(group).or_default().stores.remove(&member))
            }
            ControllerCommand::ForgetGroup { group } => drop(self.groups.remove(&group)),
        }
    }
}

fn running<'a>(
    kubernetes: &'a Kubernetes,
    label: &'a str,
    value: &'a str,
) -> impl Iterator<Item = &'a ObservedPod> {
    kubernetes.pods.values().filter(move |pod| {
        pod.ready && !pod.terminating && pod.labels.get(label).is_some_and(|has| has == value)
    })
}
