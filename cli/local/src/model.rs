//! The planner's view of a local cluster: an in-memory model of Kubernetes, whose pods the caller runs as processes.
//! Does no I/O, apart from generating secrets. `state.rs` defines the part that is persisted.

use std::collections::{BTreeMap, BTreeSet};

use manifest::cluster::ClusterStatus;
use manifest::versions::CURRENT;
use manifest::{BrokerRole, Existing, Problems, Role, Validated};
use members::issue::{IssueError, fill};
use members::{ProbeResults, Secret};
use planner::access::{Record, sources};
use planner::in_memory::{MemberCall, StepResult};
use planner::labels::{COMPONENT, GROUP};
use planner::names::{Names, ordinal_of};
use planner::object::{Kind, ObjectRef};
use planner::observed::{Observation, Observed, ObservedPod, ObservedStorageClass, OperatorSettings};
use planner::step::{Action, Plan, WaitReason, Waiting};
use planner::{Timestamp, plan};
use serde_json::{Value, json};

use crate::control::Annotation;
use crate::token;

pub(crate) use state::PersistedState;

mod state;
#[cfg(test)]
mod tests;

/// The UID of every local cluster. The data directory is what distinguishes them.
const UID: &str = "local";
/// The only storage class. Its volumes are directories, which can always grow.
const STORAGE_CLASS: &str = "folder";
const NAMESPACE: &str = "default";
/// The address of every pod and Service.
const LOOPBACK: &str = "127.0.0.1";
/// Limit on planning rounds per reconcile. Reaching it indicates a bug.
const MAX_ROUNDS: usize = 100;

/// The complete in-memory state of a cluster.
pub(crate) struct ClusterModel {
    manifest: Validated,
    pub(crate) persisted: PersistedState,
    /// User-provided Secrets by name. They are not persisted.
    pub(crate) secrets: BTreeMap<String, Secret>,
    /// Annotations set by commands, which override the manifest's. They are not persisted.
    requests: BTreeMap<String, String>,
    /// Makes the archive's owner ID unique, since all local clusters have the same UID. The status then keeps the ID.
    entropy: String,
}

/// The result of planning until nothing changes.
#[derive(Debug, Default)]
pub(crate) struct Converged {
    /// The last plan, which cannot progress until members act.
    pub(crate) plan: Plan,
    /// The completed steps, as event reason and message.
    pub(crate) done: Vec<(&'static str, String)>,
    pub(crate) member_calls: Vec<MemberCall>,
    /// Members whose stores must be deleted.
    pub(crate) deleted_stores: Vec<String>,
    /// Whether anything was written.
    pub(crate) wrote: bool,
}

/// Returns the status fields that change without a step and that later plans read, so a crash must not lose them. The
/// other fields, such as a slave's lag, change too often to be saved each time.
fn durable_fields(status: &ClusterStatus) -> impl PartialEq {
    (
        (&status.version, &status.brokers.durability, &status.brokers.mqtt_home_group),
        (&status.last_failover, &status.lossy_failover),
    )
}

/// The user-facing reasons why a manifest is rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rejected(pub(crate) Vec<String>);

impl From<Problems> for Rejected {
    fn from(problems: Problems) -> Rejected {
        Rejected(problems.0.iter().map(ToString::to_string).collect())
    }
}

impl ClusterModel {
    /// Creates the model from persisted state, without any pods. `manifest` may differ from the persisted one.
    ///
    /// # Errors
    /// The change from the persisted manifest is not allowed.
    pub(crate) fn new(
        manifest: Validated,
        mut persisted: PersistedState,
        now: Timestamp,
    ) -> Result<ClusterModel, Rejected> {
        // All members start with this build, so the limit on the steps of a rolling upgrade does not apply.
        persisted
            .kubernetes
            .cluster
            .status
            .version
            .iter_mut()
            .for_each(|version| *version = CURRENT.to_owned());
        persisted.kubernetes.cluster.name = manifest.name().to_owned();
        let before = persisted.manifest.clone().map(manifest::validate).and_then(Result::ok);
        let mut model = ClusterModel {
            manifest: before.unwrap_or_else(|| manifest.clone()).with_current_version(),
            persisted,
            secrets: BTreeMap::new(),
            requests: BTreeMap::new(),
            entropy: token::generate(),
        };
        model.apply_manifest(manifest, &ProbeResults::default(), now)?;
        Ok(model)
    }

    /// Applies an edited manifest. A rejected one changes nothing.
    ///
    /// # Errors
    /// The change is not allowed. The messages include the remedy.
    pub(crate) fn apply_manifest(
        &mut self,
        manifest: Validated,
        responses: &ProbeResults,
        now: Timestamp,
    ) -> Result<(), Rejected> {
        let has_controllers = self.manifest.cluster().spec.controllers_in_effect().is_some();
        let manifest = manifest.for_existing(&Existing { version: None, has_controllers })?;
        let manifest = manifest.with_current_version();
        manifest::check_change(&self.manifest, &manifest)?;
        let plan = plan(&manifest, &self.observed(&manifest, responses), now);
        if plan.rejected {
            let why = plan.status.conditions.into_iter().filter(|condition| condition.kind == "SpecAccepted");
            return Err(Rejected(why.map(|condition| condition.message).collect()));
        }
        if self.persisted.manifest.as_ref() != Some(manifest.cluster()) {
            self.persisted.kubernetes.cluster.generation += 1;
            self.persisted.manifest = Some(manifest.cluster().clone());
        }
        self.manifest = manifest;
        Ok(())
    }

    /// Plans and applies steps until nothing changes. Afterwards pods are created or marked as terminating; the caller
    /// starts and stops their processes.
    pub(crate) fn converge(&mut self, responses: &ProbeResults, now: Timestamp) -> Converged {
        let mut converged = Converged::default();
        for _ in 0..MAX_ROUNDS {
            let mut plan = plan(&self.manifest, &self.observed(&self.manifest, responses), now);
            let mut wrote = false;
            for step in &plan.steps {
                let result = self.execute(&step.action, now).unwrap_or_else(|error| {
                    plan.waiting.push(Waiting::blocked(WaitReason::SecretUnusable, error.to_string()));
                    StepResult::Conflict
                });
                let is_written = match result {
                    StepResult::Done => true,
                    StepResult::PvcDeleted(claim) => {
                        converged.deleted_stores.push(claim.trim_start_matches("data-").to_owned());
                        true
                    }
                    // No push is needed: the member rereads its live settings file every second.
                    StepResult::Conflict | StepResult::Call(MemberCall::Push { .. }) => false,
                    StepResult::Call(call) => {
                        if !converged.member_calls.contains(&call) {
                            converged.member_calls.push(call);
                        }
                        false
                    }
                };
                wrote |= is_written;
                if let Some(event) = step.event.filter(|_| is_written) {
                    converged.done.push((event, step.reason.clone()));
                }
            }
            let before =
                std::mem::replace(&mut self.persisted.kubernetes.cluster.status, plan.status.clone());
            converged.wrote |= durable_fields(&before) != durable_fields(&plan.status);
            converged.plan = plan;
            // Create and delete pods only once nothing else changes, so that a new pod gets the final settings.
            let wrote = wrote || self.run_workload_controllers();
            converged.wrote |= wrote;
            if !wrote {
                break;
            }
        }
        converged
    }

    fn execute(&mut self, action: &Action, now: Timestamp) -> Result<StepResult, IssueError> {
        let Action::WriteSecret(write) = action else {
            return Ok(self.persisted.kubernetes.execute(action, now));
        };
        let own =
            self.persisted.kubernetes.objects.iter().filter(|(reference, _)| reference.kind == Kind::Secret);
        let mut secrets = self.secrets.clone();
        secrets
            .extend(own.map(|(reference, secret)| (reference.name.clone(), Secret::from_json(&secret.json))));
        Ok(self.persisted.kubernetes.execute(&fill(write, &secrets, now)?, now))
    }

    /// Returns the contents of the Secret that members read.
    pub(crate) fn access(&self) -> Secret {
        self.access_json().map(Secret::from_json).unwrap_or_default()
    }

    /// Returns the client ConfigMap's data, which has Kubernetes addresses.
    pub(crate) fn client_config(&self) -> BTreeMap<String, String> {
        let object = self.object(Kind::ConfigMap, &self.names().client_config());
        object.and_then(|object| serde_json::from_value(object["data"].clone()).ok()).unwrap_or_default()
    }

    /// Returns whether some member may not have loaded the current access Secret yet.
    pub(crate) fn is_secret_delivery_pending(&self) -> bool {
        self.access_json().and_then(Record::read).is_some_and(|record| record.delivered.is_none())
    }

    fn access_json(&self) -> Option<&Value> {
        self.object(Kind::Secret, &self.names().access_secret())
    }

    fn object(&self, kind: Kind, name: &str) -> Option<&Value> {
        self.persisted.kubernetes.objects.get(&ObjectRef::new(kind, name)).map(|object| &object.json)
    }

    /// Creates and deletes pods as the StatefulSet controller would, and assigns port slots to new brokers. Returns
    /// whether anything changed.
    fn run_workload_controllers(&mut self) -> bool {
        let ran = self.persisted.kubernetes.run_workload_controllers();
        let created: BTreeSet<String> = ran.pods.into_iter().collect();
        // Assign in order, so that the first broker gets the first ports.
        let new =
            self.pods_in_order().into_iter().filter(|pod| is_broker(pod) && created.contains(&pod.name));
        let new: Vec<String> = new.map(|pod| pod.name.clone()).collect();
        new.into_iter().for_each(|pod| self.assign_port_slot(pod));
        let kubernetes = &self.persisted.kubernetes;
        // A member keeps its ports for as long as its group exists, even while it is stopped.
        self.persisted.port_slots.retain(|pod, _| {
            let set = pod.rsplit_once('-').map_or("", |(set, _)| set);
            kubernetes.pods.contains_key(pod)
                || kubernetes.objects.contains_key(&ObjectRef::new(Kind::StatefulSet, set))
        });
        ran.changed
    }

    /// Assigns the lowest free port slot, unless the pod already has one.
    fn assign_port_slot(&mut self, pod: String) {
        let used: BTreeSet<u32> = self.persisted.port_slots.values().copied().collect();
        let free = (0..).find(|slot| !used.contains(slot)).unwrap_or(u32::MAX);
        self.persisted.port_slots.entry(pod).or_insert(free);
    }

    /// Returns the manifest in effect.
    pub(crate) fn manifest(&self) -> &Validated {
        &self.manifest
    }

    pub(crate) fn names(&self) -> Names {
        Names::of(&self.manifest, NAMESPACE)
    }

    fn observed(&self, manifest: &Validated, responses: &ProbeResults) -> Observed {
        let class = ObservedStorageClass { can_expand: true, is_default: true };
        let mut observed = self.persisted.kubernetes.observed();
        observed.operator = OperatorSettings { version: CURRENT.to_owned(), ..OperatorSettings::default() };
        observed.cluster.name = manifest.name().to_owned();
        observed.cluster.annotations = self.annotations(manifest);
        observed.is_local = true;
        observed.entropy = self.entropy.clone();
        observed.controllers = responses.controllers.clone();
        observed.members = responses.members.clone();
        observed.storage_classes = Observation::Known(BTreeMap::from([(STORAGE_CLASS.to_owned(), class)]));
        observed.drains = responses.drains.clone();
        observed.copies = responses.copies.clone();
        observed.topics = responses.topics.clone();
        observed.mounted = responses.mounted.clone();
        for name in sources(&self.names(), &json!(manifest.cluster().spec)) {
            observed.secrets.insert(name.clone(), self.secrets.get(&name).map(Secret::facts));
        }
        observed
    }

    /// Sets or removes an annotation on behalf of a command.
    pub(crate) fn annotate(&mut self, Annotation { key, value }: Annotation) {
        match value {
            Some(value) => self.requests.insert(key, value),
            None => self.requests.remove(&key),
        };
    }

    fn annotations(&self, manifest: &Validated) -> BTreeMap<String, String> {
        let mut annotations = manifest.cluster().metadata.annotations.clone().unwrap_or_default();
        annotations.extend(self.requests.clone());
        annotations
    }

    /// Returns the cluster's metadata and status, and the part of its spec that commands read, as an API server would.
    pub(crate) fn cluster(&self) -> Value {
        let cluster = &self.persisted.kubernetes.cluster;
        let metadata = json!({
            "name": self.manifest.name(), "generation": cluster.generation, "annotations": self.annotations(&self.manifest),
        });
        let spec = &self.manifest.cluster().spec;
        let spec = json!({ "archive": spec.archive, "restore": spec.restore, "paused": spec.paused, "stopped": spec.stopped });
        json!({ "metadata": metadata, "spec": spec, "status": cluster.status })
    }

    /// Returns all pods by name.
    pub(crate) fn pods(&self) -> &BTreeMap<String, ObservedPod> {
        &self.persisted.kubernetes.pods
    }

    /// Returns all pods by name, for updating their status.
    pub(crate) fn pods_mut(&mut self) -> &mut BTreeMap<String, ObservedPod> {
        &mut self.persisted.kubernetes.pods
    }

    /// Returns all pods, name servers first, then controllers, then brokers by group, then proxies and gateways.
    pub(crate) fn pods_in_order(&self) -> Vec<&ObservedPod> {
        let mut pods: Vec<&ObservedPod> = self.pods().values().collect();
        pods.sort_by_key(|pod| (role(pod), group_of(pod), ordinal(pod)));
        pods
    }

    /// Returns the pod of a group's master, if it exists.
    pub(crate) fn master(&self, group: u32) -> Option<&ObservedPod> {
        let master = self.persisted.kubernetes.cluster.master(group).ordinal()?;
        self.pods().get(&self.names().broker(group, master))
    }

    /// Returns a broker's role in its group, if known.
    pub(crate) fn role_of(&self, pod: &ObservedPod) -> Option<BrokerRole> {
        self.persisted.kubernetes.cluster.master(group_of(pod)?).role_of(ordinal(pod))
    }

    /// Records that a terminating pod's process has exited.
    pub(crate) fn on_pod_exit(&mut self, name: &str) {
        self.persisted.kubernetes.remove_pod(name);
    }

    /// Returns the pod's startup settings, from the ConfigMap that its template refers to.
    pub(crate) fn static_settings(&self, pod: &ObservedPod) -> Option<String> {
        let live = self.live_config(pod);
        let name = pod.config_maps.iter().find(|name| Some(*name) != live.as_ref())?;
        self.file_of(name, pod)
    }

    /// Returns the pod's live settings. Name servers have none.
    pub(crate) fn live_settings(&self, pod: &ObservedPod) -> Option<String> {
        self.file_of(&self.live_config(pod)?, pod)
    }

    fn live_config(&self, pod: &ObservedPod) -> Option<String> {
        match role(pod) {
            Role::Controller => Some(self.names().controllers_live_config()),
            _ => group_of(pod).map(|group| self.names().live_config(group)),
        }
    }

    fn file_of(&self, config_map: &str, pod: &ObservedPod) -> Option<String> {
        let object = self.object(Kind::ConfigMap, config_map)?;
        let file_stem = if role(pod).is_frontend() { role(pod).as_str() } else { &pod.name };
        object["data"][format!("{file_stem}.properties")].as_str().map(str::to_owned)
    }
}

/// Returns the number of a broker's group; other members have none.
pub(crate) fn group_of(pod: &ObservedPod) -> Option<u32> {
    pod.labels.get(GROUP)?.parse().ok()
}

/// Returns whether the pod is a broker.
pub(crate) fn is_broker(pod: &ObservedPod) -> bool {
    role(pod) == Role::Broker
}

/// Returns the kind of server that the pod runs.
pub(crate) fn role(pod: &ObservedPod) -> Role {
    match pod.labels.get(COMPONENT).map(String::as_str) {
        Some("broker") => Role::Broker,
        Some("controller") => Role::Controller,
        Some("proxy") => Role::Proxy,
        Some("gateway") => Role::Gateway,
        _ => Role::NameServer,
    }
}

pub(crate) fn ordinal(pod: &ObservedPod) -> u32 {
    ordinal_of(&pod.name).unwrap_or(0)
}
