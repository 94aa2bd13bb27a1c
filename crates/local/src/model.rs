//! The planner's view of a local cluster: an in-memory model of Kubernetes, whose pods the caller runs as processes.
//! Does no I/O, apart from generating secrets. `state.rs` defines the part that is persisted.

use std::collections::{BTreeMap, BTreeSet};

use manifest::{BrokerRole, Problems, Role, Validated};
use members::issue::{IssueError, fill};
use members::{Answers, Secret};
use planner::access::{Record, sources};
use planner::facts::{Answer, Facts, OperatorSettings, PodFacts, StorageClassFacts};
use planner::labels::{COMPONENT, GROUP};
use planner::names::{Names, ordinal_of};
use planner::object::{Kind, ObjectRef};
use planner::step::{Action, Plan, Waiting};
use planner::world::{Errand, Taken};
use planner::{Timestamp, plan};
use serde_json::{Value, json};

use crate::control::Annotation;

pub(crate) use kept::Kept;

mod kept;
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
const MOST_ROUNDS: usize = 100;

/// The complete in-memory state of a cluster.
pub(crate) struct World {
    manifest: Validated,
    pub(crate) kept: Kept,
    /// User-provided Secrets by name. They are not persisted.
    pub(crate) secrets: BTreeMap<String, Secret>,
    /// Annotations set by commands, which override the manifest's. They are not persisted.
    requests: BTreeMap<String, String>,
}

/// The result of planning until nothing changes.
#[derive(Debug, Default)]
pub(crate) struct Settled {
    /// The last plan, which cannot progress until members act.
    pub(crate) plan: Plan,
    /// The completed steps, as event reason and message.
    pub(crate) done: Vec<(&'static str, String)>,
    pub(crate) errands: Vec<Errand>,
    /// Members whose stores must be deleted.
    pub(crate) freed: Vec<String>,
    /// Whether anything was written.
    pub(crate) wrote: bool,
}

/// The user-facing reasons why a manifest is rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refused(pub(crate) Vec<String>);

impl From<Problems> for Refused {
    fn from(problems: Problems) -> Refused {
        Refused(problems.0.iter().map(ToString::to_string).collect())
    }
}

impl World {
    /// Returns a cluster of what is kept, without any pods. The manifest may differ from the one that is kept.
    ///
    /// # Errors
    /// The manifest cannot follow the one that is kept; the user changes it.
    pub(crate) fn new(manifest: Validated, kept: Kept, now: Timestamp) -> Result<World, Refused> {
        let before = kept.manifest.clone().map(manifest::validate).and_then(Result::ok);
        let mut world = World {
            manifest: before.unwrap_or_else(|| manifest.clone()),
            kept,
            secrets: BTreeMap::new(),
            requests: BTreeMap::new(),
        };
        world.follow(manifest, &Answers::default(), now)?;
        Ok(world)
    }

    /// Applies an edited manifest. A rejected one changes nothing.
    ///
    /// # Errors
    /// The change is not allowed. The messages include the remedy.
    pub(crate) fn follow(
        &mut self,
        manifest: Validated,
        answers: &Answers,
        now: Timestamp,
    ) -> Result<(), Refused> {
        manifest::check_change(&self.manifest, &manifest)?;
        let plan = plan(&manifest, &self.facts_for(&manifest, answers), now);
        if plan.refused {
            let why = plan.status.conditions.into_iter().filter(|condition| condition.kind == "SpecAccepted");
            return Err(Refused(why.map(|condition| condition.message).collect()));
        }
        if self.kept.manifest.as_ref() != Some(manifest.cluster()) {
            self.kept.world.cluster.generation += 1;
            self.kept.manifest = Some(manifest.cluster().clone());
        }
        self.manifest = manifest;
        Ok(())
    }

    /// Follows plans until nothing comes of them. Pods that are to be or to go are so afterwards; starting and stopping
    /// them is the caller's.
    pub(crate) fn settle(&mut self, answers: &Answers, now: Timestamp) -> Settled {
        let mut settled = Settled::default();
        for _ in 0..MOST_ROUNDS {
            let mut plan = plan(&self.manifest, &self.facts(answers), now);
            let mut wrote = false;
            for step in &plan.steps {
                let taken = self.take(&step.action, now).unwrap_or_else(|error| {
                    plan.waiting.push(Waiting {
                        reason: "SecretUnusable",
                        message: error.to_string(),
                        blocked: true,
                    });
                    Taken::TooLate
                });
                let is_written = match taken {
                    Taken::Done => true,
                    Taken::Freed(claim) => {
                        settled.freed.push(claim.trim_start_matches("data-").to_owned());
                        true
                    }
                    // The member reads its file every second; it says already what is to be taken over.
                    Taken::TooLate | Taken::Asks(Errand::Push { .. }) => false,
                    Taken::Asks(errand) => {
                        settled
                            .errands
                            .extend(Some(errand).filter(|errand| !settled.errands.contains(errand)));
                        false
                    }
                };
                wrote |= is_written;
                if let Some(event) = step.event.filter(|_| is_written) {
                    settled.done.push((event, step.reason.clone()));
                }
            }
            self.kept.world.cluster.status = plan.status.clone();
            settled.plan = plan;
            // Create and delete pods only once nothing else changes, so that a new pod gets the final settings.
            let wrote = wrote || self.run_sets();
            settled.wrote |= wrote;
            if !wrote {
                break;
            }
        }
        settled
    }

    fn take(&mut self, action: &Action, now: Timestamp) -> Result<Taken, IssueError> {
        let Action::Issue(issue) = action else { return Ok(self.kept.world.take(action, now)) };
        let own = self.kept.world.objects.iter().filter(|(reference, _)| reference.kind == Kind::Secret);
        let mut secrets = self.secrets.clone();
        secrets
            .extend(own.map(|(reference, secret)| (reference.name.clone(), Secret::of_json(&secret.json))));
        Ok(self.kept.world.take(&fill(issue, &secrets, now)?, now))
    }

    /// Returns the contents of the Secret that members read.
    pub(crate) fn access(&self) -> Secret {
        self.access_json().map(Secret::of_json).unwrap_or_default()
    }

    /// Returns the client ConfigMap's data, which has Kubernetes addresses.
    pub(crate) fn client_config(&self) -> BTreeMap<String, String> {
        let object =
            self.kept.world.objects.get(&ObjectRef::new(Kind::ConfigMap, self.names().client_config()));
        object.and_then(|object| serde_json::from_value(object.json["data"].clone()).ok()).unwrap_or_default()
    }

    /// Returns whether some member may not have loaded the current access Secret yet.
    pub(crate) fn delivers(&self) -> bool {
        self.access_json().and_then(Record::read).is_some_and(|record| record.delivered.is_none())
    }

    fn access_json(&self) -> Option<&Value> {
        Some(&self.kept.world.objects.get(&ObjectRef::new(Kind::Secret, self.names().access_secret()))?.json)
    }

    /// Makes pods and gives them up, each with a place for its ports. Returns whether anything changed.
    fn run_sets(&mut self) -> bool {
        let ran = self.kept.world.run_sets();
        let made: BTreeSet<String> = ran.pods.into_iter().collect();
        // By number: the first broker has the first ports.
        let new = self.pods_in_order().into_iter().filter(|pod| is_broker(pod) && made.contains(&pod.name));
        let new: Vec<String> = new.map(|pod| pod.name.clone()).collect();
        new.into_iter().for_each(|pod| self.give_place(pod));
        let world = &self.kept.world;
        // A member keeps its ports for as long as its group exists, even while it is stopped.
        self.kept.places.retain(|pod, _| {
            let set = pod.rsplit_once('-').map_or("", |(set, _)| set);
            world.pods.contains_key(pod)
                || world.objects.contains_key(&ObjectRef::new(Kind::StatefulSet, set))
        });
        ran.changed
    }

    /// Assigns the lowest free port slot, unless the pod already has one.
    fn give_place(&mut self, pod: String) {
        let taken: BTreeSet<u32> = self.kept.places.values().copied().collect();
        let free = (0..).find(|place| !taken.contains(place)).unwrap_or(u32::MAX);
        self.kept.places.entry(pod).or_insert(free);
    }

    /// Returns the manifest in effect.
    pub(crate) fn manifest(&self) -> &Validated {
        &self.manifest
    }

    pub(crate) fn names(&self) -> Names {
        Names::of(&self.manifest, NAMESPACE)
    }

    pub(crate) fn facts(&self, answers: &Answers) -> Facts {
        self.facts_for(&self.manifest, answers)
    }

    fn facts_for(&self, manifest: &Validated, answers: &Answers) -> Facts {
        let class = StorageClassFacts { can_expand: true, is_default: true };
        let mut facts = self.kept.world.facts();
        facts.operator =
            OperatorSettings { version: env!("CARGO_PKG_VERSION").to_owned(), ..OperatorSettings::default() };
        facts.cluster.name = manifest.name().to_owned();
        facts.cluster.annotations = self.annotations(manifest);
        facts.controllers = answers.controllers.clone();
        facts.members = answers.members.clone();
        facts.storage_classes = Answer::Known(BTreeMap::from([(STORAGE_CLASS.to_owned(), class)]));
        facts.drains = answers.drains.clone();
        facts.copies = answers.copies.clone();
        facts.mounted = answers.mounted.clone();
        for name in sources(&self.names(), &json!(manifest.cluster().spec)) {
            facts.secrets.insert(name.clone(), self.secrets.get(&name).map(Secret::facts));
        }
        facts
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

    /// Returns the cluster's metadata and status, as an API server would.
    pub(crate) fn cluster(&self) -> Value {
        let cluster = &self.kept.world.cluster;
        let metadata = json!({
            "name": self.manifest.name(), "generation": cluster.generation, "annotations": self.annotations(&self.manifest),
        });
        json!({ "metadata": metadata, "status": cluster.status })
    }

    /// Returns all pods by name.
    pub(crate) fn pods(&self) -> &BTreeMap<String, PodFacts> {
        &self.kept.world.pods
    }

    /// Returns all pods by name, for updating their status.
    pub(crate) fn pods_mut(&mut self) -> &mut BTreeMap<String, PodFacts> {
        &mut self.kept.world.pods
    }

    /// Returns all pods, name servers first, then controllers, then brokers by group, then proxies and gateways.
    pub(crate) fn pods_in_order(&self) -> Vec<&PodFacts> {
        let mut pods: Vec<&PodFacts> = self.pods().values().collect();
        pods.sort_by_key(|pod| (role(pod), group_of(pod), ordinal(pod)));
        pods
    }

    /// Returns the pod of a group's master, if it exists.
    pub(crate) fn master(&self, group: u32) -> Option<&PodFacts> {
        let master = self.kept.world.cluster.leader(group).ordinal()?;
        self.pods().get(&self.names().broker(group, master))
    }

    /// Returns a broker's role in its group, if known.
    pub(crate) fn role_of(&self, pod: &PodFacts) -> Option<BrokerRole> {
        self.kept.world.cluster.leader(group_of(pod)?).role_of(ordinal(pod))
    }

    /// Records that a terminating pod's process has exited.
    pub(crate) fn pod_has_gone(&mut self, name: &str) {
        self.kept.world.pod_has_gone(name);
    }

    /// Returns the pod's startup settings, from the ConfigMap that its template refers to.
    pub(crate) fn static_settings(&self, pod: &PodFacts) -> Option<String> {
        let live = self.live_config(pod);
        let name = pod.config_maps.iter().find(|name| Some(*name) != live.as_ref())?;
        self.file_of(name, pod)
    }

    /// Returns the pod's live settings. Name servers have none.
    pub(crate) fn live_settings(&self, pod: &PodFacts) -> Option<String> {
        self.file_of(&self.live_config(pod)?, pod)
    }

    fn live_config(&self, pod: &PodFacts) -> Option<String> {
        match role(pod) {
            Role::Controller => Some(self.names().controllers_live_config()),
            _ => group_of(pod).map(|group| self.names().live_config(group)),
        }
    }

    fn file_of(&self, config_map: &str, pod: &PodFacts) -> Option<String> {
        let object = self.kept.world.objects.get(&ObjectRef::new(Kind::ConfigMap, config_map))?;
        let whose = if role(pod).is_frontend() { role(pod).as_str() } else { &pod.name };
        let text = object.json.get("data")?.get(format!("{whose}.properties")).and_then(Value::as_str);
        text.map(str::to_owned)
    }
}

/// Returns the number of a broker's group; other members have none.
pub(crate) fn group_of(pod: &PodFacts) -> Option<u32> {
    pod.labels.get(GROUP)?.parse().ok()
}

/// Returns whether the pod is a broker.
pub(crate) fn is_broker(pod: &PodFacts) -> bool {
    role(pod) == Role::Broker
}

/// Returns the kind of server that the pod runs.
pub(crate) fn role(pod: &PodFacts) -> Role {
    match pod.labels.get(COMPONENT).map(String::as_str) {
        Some("broker") => Role::Broker,
        Some("controller") => Role::Controller,
        Some("proxy") => Role::Proxy,
        Some("gateway") => Role::Gateway,
        _ => Role::NameServer,
    }
}

pub(crate) fn ordinal(pod: &PodFacts) -> u32 {
    ordinal_of(&pod.name).unwrap_or(0)
}
