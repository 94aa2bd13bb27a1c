//! The simulated environment around the planner's in-memory Kubernetes: kubelets, daemons, storage, consumers and stale
//! cache views.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};

use k8s_openapi::jiff::Timestamp;
use manifest::Validated;
use manifest::cluster::{ClusterSpec, DeletionPolicy, StorageType};
use planner::access::Record;
use planner::in_memory::{Addresses, Kubernetes};
use planner::labels::CLUSTER_UID;
use planner::object::{Kind, ObjectRef};
use planner::observed::{
    ExclusiveMetadata, Observation, Observed, ObservedBroker, ObservedCluster, ObservedDrain, ObservedNode,
    ObservedPvc, ObservedSecret, ObservedStorageClass, ObservedTopics, OperatorSettings, StoreState,
};
use planner::queue_lists::ListChange;
use planner::step::{Plan, Waiting};
use serde_json::{Value, json};

use crate::model::Random;
use crate::model::archive::Bucket;

/// The end of each version whose image cannot be pulled.
const BAD_PATCH: &str = ".666";
const NODES: u64 = 3;
/// Number of past views that the operator's caches may return.
const MAX_STALE_VIEWS: usize = 12;

/// The process in a pod.
#[derive(Clone)]
pub struct Member {
    /// Ticks until it is ready.
    pub starts_in: u64,
    /// The live settings that the broker has applied.
    pub settings: BTreeMap<String, String>,
    pub lag: u64,
}

/// A value that another writer added to a child resource, at the JSON pointer `pointer`.
#[derive(Debug, Clone)]
pub struct ExternalEdit {
    pub object: ObjectRef,
    pub uid: String,
    pub pointer: String,
}

#[derive(Clone)]
pub struct World {
    pub verbose: bool,
    pub now: Timestamp,
    pub operator: OperatorSettings,
    pub manifest: Validated,
    pub kubernetes: Kubernetes,
    /// Indexed by pod name.
    pub members: BTreeMap<String, Member>,
    /// Returns whether a volume can be provisioned for the PVC.
    pub can_provision: fn(&ObservedPvc) -> bool,
    /// Store id by PVC name.
    pub stores: BTreeMap<String, String>,
    /// What every broker reports as its disk usage.
    pub disk_used_percent: Option<u32>,
    /// Unconsumed messages and topic counts, by group.
    pub unread: BTreeMap<u32, u64>,
    pub topics: BTreeMap<u32, u32>,
    /// Groups whose exclusive topic has been created on other groups.
    pub handed_over: BTreeSet<u32>,
    /// Removed groups, whose indexes must never be reused.
    pub removed: BTreeSet<u32>,
    /// Values that other writers added to child resources.
    pub external_edits: Vec<ExternalEdit>,
    /// The steps that the operator executed, and what it is waiting for.
    pub history: Vec<String>,
    pub waiting: Vec<Waiting>,
    /// Pods that lag behind the newest revision of the access Secret, with the revision that they have.
    pub stale_revisions: BTreeMap<String, i64>,
    pub secrets: BTreeMap<String, Option<ObservedSecret>>,
    pub bucket: Bucket,
    /// What the operator observes of ordered topics, and the changes that it has requested. See `key_moves.rs`.
    pub ordered_topics: ObservedTopics,
    pub list_changes: Vec<ListChange>,
    /// Brokers, each with a name server that it does not reach.
    pub unregistered: BTreeSet<(String, String)>,
    views: Vec<(Validated, Observed)>,
}

impl Deref for World {
    type Target = Kubernetes;

    fn deref(&self) -> &Kubernetes {
        &self.kubernetes
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Kubernetes {
        &mut self.kubernetes
    }
}

impl World {
    pub fn new(manifest: Validated, verbose: bool) -> World {
        let cluster = ObservedCluster {
            name: manifest.name().to_owned(),
            namespace: "default".to_owned(),
            uid: "cluster-uid".to_owned(),
            generation: 1,
            ..ObservedCluster::default()
        };
        World {
            verbose,
            operator: OperatorSettings::default(),
            now: "2030-01-01T00:00:00Z".parse().unwrap(),
            manifest,
            kubernetes: Kubernetes::new(cluster, "usual", Addresses::New),
            members: BTreeMap::new(),
            can_provision: |_| true,
            stores: BTreeMap::new(),
            disk_used_percent: None,
            unread: BTreeMap::new(),
            topics: BTreeMap::new(),
            unregistered: BTreeSet::new(),
            handed_over: BTreeSet::new(),
            removed: BTreeSet::new(),
            external_edits: Vec::new(),
            history: Vec::new(),
            waiting: Vec::new(),
            stale_revisions: BTreeMap::new(),
            secrets: BTreeMap::new(),
            bucket: Bucket::default(),
            ordered_topics: ObservedTopics::default(),
            list_changes: Vec::new(),
            views: Vec::new(),
        }
    }

    pub fn log(&self, text: impl FnOnce() -> String) {
        if self.verbose {
            println!("{} {}", self.now, text());
        }
    }

    /// Advances the clock and runs everything except the operator.
    pub fn tick(&mut self, random: &mut Random, faults: bool) {
        let seconds = 1 + random.below(if faults { 12 } else { 20 });
        self.now = Timestamp::from_second(self.now.as_second() + i64::try_from(seconds).unwrap()).unwrap();
        self.run_deletions(random);
        self.run_sets(random);
        self.run_pods(random, faults);
        self.run_consumers(random);
        self.record_view();
    }

    /// Simulates garbage collection of owned objects, and the completion of pending deletions.
    fn run_deletions(&mut self, random: &mut Random) {
        let gone = self.is_deleted();
        let deleting = self.objects.iter().filter(|(_, object)| gone || object.deleting);
        let deleting: Vec<ObjectRef> = deleting.map(|(reference, _)| reference.clone()).collect();
        for reference in deleting {
            if gone || random.one_in(3) {
                self.remove(&reference);
            }
        }
    }

    /// Deletes a PVC and the data on its volume, as a user would.
    pub fn delete_volume(&mut self, claim: &str) {
        if self.delete_claim(claim) {
            self.stores.remove(claim);
        }
    }

    /// Marks the cluster as deleted. It disappears when its finalizers are removed.
    pub fn delete_cluster(&mut self) {
        self.log(|| "a user deletes the cluster".to_owned());
        self.cluster.deleting = true;
        self.cluster.resource_version = self.next_id();
    }

    fn run_sets(&mut self, random: &mut Random) {
        let ran = self.kubernetes.run_workload_controllers();
        for claim in &ran.claims {
            let claim = self.kubernetes.claims.get_mut(claim).unwrap();
            claim.unbound = !(self.can_provision)(claim);
        }
        for pod in &ran.pods {
            self.start_pod(pod, random);
        }
        let waiting = self.members.iter().filter(|(_, member)| member.starts_in == u64::MAX);
        for pod in waiting.map(|(pod, _)| pod.clone()).collect::<Vec<_>>() {
            let is_new = ran.claims.contains(&format!("data-{pod}"));
            self.start_with_volume(&pod, is_new, random);
        }
    }

    /// Starts a pod that was waiting for its volume, once the volume is bound.
    fn start_with_volume(&mut self, pod: &str, is_new: bool, random: &mut Random) {
        let Some(claim) = self.kubernetes.claims.get_mut(&format!("data-{pod}")) else { return };
        let waited = is_new || claim.unbound;
        claim.unbound &= !(self.can_provision)(claim);
        let has_volume = waited && !claim.unbound && !claim.lost && !claim.deleting;
        if has_volume && self.pods[pod].failure_reason.is_none() {
            self.members.get_mut(pod).unwrap().starts_in = 1 + random.below(3);
        }
    }

    fn start_pod(&mut self, name: &str, random: &mut Random) {
        let node = 1 + random.below(NODES);
        let pod = self.kubernetes.pods.get_mut(name).unwrap();
        let bad = pod.image.ends_with(BAD_PATCH);
        pod.created = Some(self.now);
        pod.node = Some(format!("node-{node}"));
        pod.host_ip = Some(format!("192.168.0.{node}"));
        pod.failure_reason = bad.then(|| "ImagePullBackOff".to_owned());
        let claim = self.claims.get(&format!("data-{name}"));
        let waits = claim.is_some_and(|claim| claim.lost || claim.deleting || claim.unbound);
        let starts_in = if bad || waits { u64::MAX } else { 1 + random.below(3) };
        self.members.insert(name.to_owned(), Member { starts_in, settings: BTreeMap::new(), lag: 1_000 });
    }

    fn run_pods(&mut self, random: &mut Random, faults: bool) {
        let gone = self.pods.values().filter(|pod| pod.terminating).map(|pod| pod.name.clone());
        let gone: Vec<String> = gone.collect();
        let is_persistent =
            self.manifest.cluster().spec.brokers.storage.kind == StorageType::PersistentVolumeClaim;
        for pod in gone {
            self.members.remove(&pod);
            if self.remove_pod(&pod).is_some() || !is_persistent {
                self.stores.remove(&format!("data-{pod}"));
            }
        }
        let names: Vec<String> = self.pods.keys().cloned().collect();
        for name in names {
            if self.members[&name].starts_in == u64::MAX {
                continue;
            }
            let starts_in = self.members[&name].starts_in.saturating_sub(1);
            let broker = self.group_of(&name).is_some();
            if broker && starts_in == 0 {
                // Updates of the mounted file are delayed, but a new process reads it at startup.
                let first = self.members[&name].settings.is_empty();
                if let Some(mounted) = self.mounted(&name).filter(|_| first || random.one_in(5)) {
                    self.apply_settings(&name, mounted);
                }
                self.create_store(&name);
                self.claim_archive(&name);
            }
            let healthy = !broker
                || (self.store_state(&name) == StoreState::Ok
                    && !self.is_restoring(&name)
                    && !self.awaits_archive());
            let crash = faults && random.one_in(60);
            let now = self.now;
            let member = self.members.get_mut(&name).unwrap();
            member.starts_in = if crash { 1 + random.below(4) } else { starts_in };
            member.lag = if member.starts_in == 0 { member.lag / 40 } else { 1_000 };
            let ready = member.starts_in == 0 && healthy && member.lag < 100;
            let version = self.next_id();
            let pod = self.pods.get_mut(&name).unwrap();
            if ready != pod.ready {
                (pod.ready, pod.ready_since, pod.resource_version) = (ready, Some(now), version);
            }
        }
    }

    /// Returns the live settings file that the kubelet mounts in a pod.
    fn mounted(&self, pod: &str) -> Option<BTreeMap<String, String>> {
        let group = self.group_of(pod)?;
        let name = format!("{}-broker-{group}-live", self.cluster.name);
        let config = self.objects.get(&ObjectRef::new(Kind::ConfigMap, name))?;
        let text = config.json["data"][format!("{pod}.properties")].as_str()?;
        Some(
            text.lines()
                .filter_map(|line| line.split_once('='))
                .map(|(k, v)| (k.to_owned(), v.to_owned()))
                .collect(),
        )
    }

    /// Applies live settings to a member. Like the daemon, ignores revisions that are not newer.
    pub fn apply_settings(&mut self, pod: &str, settings: BTreeMap<String, String>) {
        let revision = |settings: &BTreeMap<String, String>| {
            settings.get("configRevision").and_then(|text| text.parse::<u64>().ok()).unwrap_or(0)
        };
        if let Some(member) = self.members.get_mut(pod)
            && revision(&settings) > revision(&member.settings)
        {
            member.settings = settings;
        }
    }

    fn create_store(&mut self, pod: &str) {
        let claim = format!("data-{pod}");
        let expected = self.members[pod].settings.get("expectedStoreId");
        if expected.is_none() && !self.members[pod].settings.is_empty() && !self.stores.contains_key(&claim) {
            let store = format!("store-{}", self.next_id());
            self.stores.insert(claim, store);
        }
    }

    fn store_state(&self, pod: &str) -> StoreState {
        let expected = self.members[pod].settings.get("expectedStoreId");
        match (expected, self.stores.get(&format!("data-{pod}"))) {
            (Some(_), None) => StoreState::VolumeLost,
            (Some(expected), Some(store)) if expected != store => StoreState::StoreIdentityMismatch,
            _ => StoreState::Ok,
        }
    }

    fn run_consumers(&mut self, random: &mut Random) {
        for group in self.groups() {
            let master = format!("{}-broker-{group}-0", self.cluster.name);
            if self.pods.get(&master).is_none_or(|pod| !pod.ready) {
                continue;
            }
            let is_writable = self.members[&master]
                .settings
                .get("brokerPermission")
                .is_some_and(|permission| permission == "6");
            let unread = self.unread.entry(group).or_default();
            *unread = if is_writable { *unread + random.below(50) } else { *unread / 2 };
        }
    }

    pub fn group_of(&self, pod: &str) -> Option<u32> {
        let start = format!("{}-broker-", self.cluster.name);
        pod.strip_prefix(&start)?.split('-').next()?.parse().ok()
    }

    /// Returns the record in the members' access Secret.
    pub fn access(&self) -> Option<Record> {
        Record::read(
            &self.objects.get(&ObjectRef::new(Kind::Secret, format!("{}-access", self.cluster.name)))?.json,
        )
    }

    /// Groups that have a StatefulSet.
    pub fn groups(&self) -> Vec<u32> {
        let sets = self.objects.keys().filter(|reference| reference.kind == Kind::StatefulSet);
        sets.filter_map(|set| self.group_of(&set.name)).collect()
    }

    /// Returns the current observed state. With `faults`, members randomly fail to respond.
    pub fn observed(&self, random: &mut Random, faults: bool) -> Observed {
        let mut observed =
            Observed { secrets: self.secrets.clone(), topics: self.ordered_topics.clone(), ..self.state() };
        let newest = self.access().map(|record| record.revision);
        for (pod, member) in &self.members {
            let unresponsive = member.starts_in > 0 || (faults && random.one_in(15));
            let revision = self.stale_revisions.get(pod).copied().or(newest).filter(|_| !unresponsive);
            observed.mounted.insert(pod.clone(), revision.map_or(Observation::Unknown, Observation::Known));
            if self.group_of(pod).is_some() {
                let response = if unresponsive {
                    Observation::Unknown
                } else {
                    Observation::Known(self.member_state(pod, member))
                };
                observed.members.insert(pod.clone(), response);
            }
        }
        for group in &self.cluster.status.brokers.group_statuses {
            let index = u32::try_from(group.index).unwrap();
            let unresponsive = faults && random.one_in(15);
            // Each group has a topic that no other group has.
            let topics = if self.handed_over.contains(&index) { vec![] } else { vec![format!("of-{index}")] };
            let drain = ObservedDrain {
                routes_are_read_only: true,
                exclusive: ExclusiveMetadata { topics, ..ExclusiveMetadata::default() },
                remaining: self.unread.get(&index).copied().unwrap_or(0),
                ..ObservedDrain::default()
            };
            observed
                .drains
                .insert(index, if unresponsive { Observation::Unknown } else { Observation::Known(drain) });
            let missing = 5 - self.topics.get(&index).copied().unwrap_or(0).min(5);
            observed
                .copies
                .insert(index, if unresponsive { Observation::Unknown } else { Observation::Known(missing) });
        }
        observed
    }

    fn member_state(&self, name: &str, member: &Member) -> ObservedBroker {
        let ready = self.pods[name].ready;
        let setting =
            |key: &str| member.settings.get(key).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
        let master = name.ends_with("-0") && !self.follows(name);
        ObservedBroker {
            master,
            archive: self.archive_state(name),
            store_id: self.stores.get(&format!("data-{name}")).cloned(),
            store: self.store_state(name),
            ready,
            lag_bytes: Some(if master { 0 } else { member.lag }),
            in_sync: ready,
            registered_at: self.registrations(name, member),
            config_revision: setting("configRevision"),
            permission: u8::try_from(setting("brokerPermission")).unwrap(),
            disk_used_percent: self.disk_used_percent,
            ..ObservedBroker::default()
        }
    }

    fn registrations(&self, name: &str, member: &Member) -> Vec<String> {
        let listed = member.settings.get("namesrvAddr").into_iter().flat_map(|list| list.split(';'));
        let is_reached = |address: &&str| {
            let server = address.split('.').next().unwrap_or_default();
            self.pods.contains_key(server)
                && !self.unregistered.contains(&(name.to_owned(), server.to_owned()))
        };
        listed.filter(is_reached).map(str::to_owned).collect()
    }

    /// Returns the state that the API server holds.
    pub fn state(&self) -> Observed {
        let mut observed = Observed { operator: self.operator.clone(), ..self.kubernetes.observed() };
        let class = |is_default| ObservedStorageClass { can_expand: true, is_default };
        let node = |number| {
            let external_ip = Some(format!("198.51.100.{number}"));
            let internal_ip = Some(format!("192.168.0.{number}"));
            (
                format!("node-{number}"),
                ObservedNode {
                    external_ip,
                    internal_ip,
                    zone: Some("a".to_owned()),
                    ..ObservedNode::default()
                },
            )
        };
        observed.nodes = Observation::Known((1..=NODES).map(node).collect());
        observed.storage_classes = Observation::Known(BTreeMap::from([
            ("usual".to_owned(), class(true)),
            ("fast".to_owned(), class(false)),
        ]));
        observed
    }

    fn record_view(&mut self) {
        self.views.push((self.manifest.clone(), self.state()));
        if self.views.len() > MAX_STALE_VIEWS {
            self.views.remove(0);
        }
    }

    /// Returns whether the predicate holds for the current manifest or a recent one.
    pub fn any_recent_spec(&self, what: impl Fn(&ClusterSpec) -> bool) -> bool {
        let views = self.views.iter().map(|(manifest, _)| manifest);
        views.chain([&self.manifest]).any(|manifest| what(&manifest.cluster().spec))
    }

    /// Returns a child resource from a random earlier view, if it exists there.
    pub fn earlier(&self, reference: &ObjectRef, random: &mut Random) -> Option<Value> {
        let (_, view) = random.one_of(&self.views)?;
        Some(view.objects.get(reference)?.json.clone())
    }

    /// Simulates the operator's caches. Each kind is stale by an independent random amount.
    pub fn cached(&self, random: &mut Random) -> (Validated, Observed) {
        let (mut manifest, mut observed) = (self.manifest.clone(), self.observed(random, true));
        let mut old = || {
            let place = random.below(2 * self.views.len() as u64) as usize;
            self.views.get(place)
        };
        if let Some((old_manifest, view)) = old() {
            manifest = old_manifest.clone();
            observed.cluster = view.cluster.clone();
        }
        if let Some((_, view)) = old() {
            observed.objects = view.objects.clone();
        }
        if let Some((_, view)) = old() {
            observed.pods = view.pods.clone();
        }
        if let Some((_, view)) = old() {
            observed.claims = view.claims.clone();
        }
        (manifest, observed)
    }

    pub fn live_plan(&self) -> Plan {
        planner::plan(&self.manifest, &self.observed(&mut Random::with_state(1), false), self.now)
    }

    /// Returns whether every pod exists and is ready, or the cluster's deletion is complete.
    pub fn is_stable(&self) -> bool {
        let protected = self.manifest.cluster().spec.deletion.protection;
        if self.cluster.deleting && !protected {
            return self.is_deleted() && self.pods.is_empty() && self.objects.is_empty();
        }
        if self.objects.values().any(|object| object.deleting) {
            return false;
        }
        let sets = self.objects.iter().filter(|(reference, _)| reference.kind == Kind::StatefulSet);
        let mut pods = sets.flat_map(|(reference, set)| {
            let replicas = set.json["spec"]["replicas"].as_u64().unwrap();
            (0..replicas).map(|ordinal| format!("{}-{ordinal}", reference.name))
        });
        pods.all(|pod| self.pods.get(&pod).is_some_and(|pod| pod.ready && !pod.terminating))
    }

    /// Checks that the cluster matches the manifest.
    pub fn check_converged(&self) -> Result<(), String> {
        let spec = &self.manifest.cluster().spec;
        if self.is_deleted() {
            let is_owned =
                |claim: &&ObservedPvc| claim.annotations.get(CLUSTER_UID) == Some(&self.cluster.uid);
            let left: Vec<&ObservedPvc> = self.claims.values().filter(is_owned).collect();
            return if spec.deletion.policy == DeletionPolicy::Retain || left.is_empty() {
                Ok(())
            } else {
                Err(format!("volumes outlive their cluster: {left:?}"))
            };
        }
        let groups = self.groups();
        let plan = self.live_plan();
        let fail = |what: String| Err(format!("{what}; waiting: {:#?}", plan.waiting));
        if groups.len() != usize::try_from(spec.brokers.groups).unwrap() {
            return fail(format!("groups {groups:?}, wanted {}", spec.brokers.groups));
        }
        for foreign in &self.external_edits {
            let object = self.objects.get(&foreign.object).filter(|object| object.uid == foreign.uid);
            if object.is_some_and(|object| object.json.pointer(&foreign.pointer) != Some(&json!("theirs"))) {
                return fail(format!("{foreign:?} was removed"));
            }
        }
        let brokers = spec.brokers.groups * spec.brokers.replicas_per_group;
        if self.pods.len() != usize::try_from(brokers + spec.name_servers.replicas).unwrap() {
            return fail(format!("pods {:?}", self.pods.keys().collect::<Vec<_>>()));
        }
        for pod in self.pods.values() {
            if !pod.image.ends_with(&format!(":{}", manifest::resolve(&self.manifest).version)) {
                return fail(format!("{} runs {}", pod.name, pod.image));
            }
            let broker = self.group_of(&pod.name).is_some();
            if broker
                && self.members[&pod.name].settings.get("brokerPermission").map(String::as_str) != Some("6")
            {
                return fail(format!("{} is not writable", pod.name));
            }
            let size = spec.brokers.storage.size.as_ref();
            if broker
                && size.is_some()
                && self.claims.get(&format!("data-{}", pod.name)).map(|claim| &claim.requested) != size
            {
                return fail(format!("the volume of {} has not grown", pod.name));
            }
        }
        let ready = plan.status.conditions.iter().find(|condition| condition.kind == "Ready").unwrap();
        if ready.status != "True" {
            return fail(format!("not ready: {ready:?}"));
        }
        Ok(())
    }
}
