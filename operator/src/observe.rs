//! Builds the observed state that the planner works on, from the caches (or the API server, where stale data is unsafe)
//! and from the members' responses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use k8s_openapi::ByteString;
use kube::Client;
use kube::api::{ApiResource, DynamicObject, ListParams};
use planner::accepted;
use planner::access::{Record, is_server, sources};
use planner::facts::{
    Answer, ClaimFacts, ClusterFacts, Facts, NodeFacts, Observed, OperatorSettings, StorageClassFacts,
};
use planner::labels::{CLUSTER, COMPONENT, Part};
use planner::names::Names;
use planner::object::{Kind, ObjectRef};
use serde_json::Value;

use crate::api::{self, REQUEST_TIMEOUT};
use crate::caches::{self, Caches, ClusterKey, Entry, Json, PodEntry};
use crate::failure::Failure;
use crate::members::{AdminPort, Answers, Caller, Groups, Members, Questions, Secret, Token};

/// Container port names.
const ADMIN: &str = "admin";
const HEALTH: &str = "health";
const REMOTING: &str = "remoting";
const NAME_SERVER: &str = "mq-internal";

/// Reads the state of clusters.
pub struct Observer {
    pub client: Client,
    pub caches: Arc<Caches>,
    pub members: Arc<dyn Members>,
    pub settings: OperatorSettings,
    pub nodes: bool,
    pub storage: bool,
}

pub struct Addresses {
    pub cluster: ClusterFacts,
    token: Option<Token>,
    caller: Caller,
    /// Whether a new revision of the mounted access Secret is still propagating to the members.
    delivers: bool,
    /// Whether new groups start without topics.
    only_users: bool,
    pods: BTreeMap<String, Arc<Entry<PodEntry>>>,
}

/// Everything the API server says of a cluster.
pub struct View {
    /// The `RocketMQCluster` object.
    pub json: Value,
    pub addresses: Addresses,
    /// Moved out by [`Observer::observed_state`].
    pub objects: BTreeMap<ObjectRef, Observed>,
    /// The ConfigMap that stores the last accepted manifest.
    pub kept: Option<Observed>,
    /// The contents of the cluster's own Secrets and of those that its manifest references.
    pub secrets: BTreeMap<String, Secret>,
    /// The names of the referenced Secrets, including missing ones.
    sources: BTreeSet<String>,
    claims: Vec<ClaimFacts>,
    nodes: Answer<BTreeMap<String, NodeFacts>>,
    storage_classes: Answer<BTreeMap<String, StorageClassFacts>>,
}

impl Observer {
    /// Returns the members' addresses from the caches, or `None` if the cluster is not cached. Much smaller than the
    /// result of [`Observer::cached`], so it can be held while members are slow to respond.
    ///
    /// # Errors
    /// The cluster's status cannot be parsed.
    pub fn addresses(&self, key: &ClusterKey) -> Result<Option<Addresses>, Failure> {
        let Some(entry) = self.caches.clusters.get(key, &key.name) else { return Ok(None) };
        let mut addresses =
            Addresses { pods: self.caches.pods.of(key), ..Addresses::of(&entry.facts.tree())? };
        for name in [addresses.names().internal_secret(), addresses.names().access_secret()] {
            if let Some(secret) = self.caches.children_of(Kind::Secret).get(key, &name) {
                addresses.learn(&name, &Observed::read(secret.facts.tree(), &addresses.cluster.uid));
            }
        }
        Ok(Some(addresses))
    }

    /// Returns the cluster's state from the caches, or `None` if it is not cached.
    ///
    /// # Errors
    /// The cluster's status cannot be parsed, or a newer operator version has managed the cluster.
    pub fn cached(&self, key: &ClusterKey) -> Result<Option<View>, Failure> {
        let Some(entry) = self.caches.clusters.get(key, &key.name) else { return Ok(None) };
        let mut view = self.view(entry.facts.tree())?;
        view.addresses.pods = self.caches.pods.of(key);
        for kind in Kind::ALL {
            for (name, child) in self.caches.children_of(kind).of(key) {
                view.add_child(kind, name, child.facts.tree());
            }
        }
        view.claims = self.caches.claims.of(key).into_values().map(|claim| claim.facts.clone()).collect();
        view.known().map(Some)
    }

    /// Reads the cluster's state from the API server, bypassing the caches.
    ///
    /// # Errors
    /// A request failed, the cluster's status cannot be parsed, or a newer operator version has managed the cluster.
    pub async fn live(&self, key: &ClusterKey) -> Result<Option<View>, Failure> {
        let clusters = api::objects(&self.client, &api::clusters(), Some(&key.namespace));
        let found = Failure::within(REQUEST_TIMEOUT, "read the cluster", clusters.get_opt(&key.name)).await?;
        let Some(cluster) = found else { return Ok(None) };
        let read =
            |object| Entry::<Json>::read(object).map(|entry| entry.facts.tree()).map_err(Failure::Unreadable);
        let mut view = self.view(read(cluster)?)?;
        for kind in api::kinds(self.settings.monitoring_kinds, self.settings.certificate_kind) {
            let resource = api::resource(kind);
            for object in self.list(key, &resource).await? {
                let name = object.metadata.name.clone().unwrap_or_default();
                view.add_child(kind, name, read(api::typed(object, &resource))?);
            }
        }
        for object in self.list(key, &api::pods()).await? {
            let name = object.metadata.name.clone().unwrap_or_default();
            view.addresses.pods.insert(name, Arc::new(Entry::read(object).map_err(Failure::Unreadable)?));
        }
        for object in self.list(key, &api::claims()).await? {
            let claim = <ClaimFacts as caches::Facts>::read(object).map_err(Failure::Unreadable)?;
            view.claims.push(claim);
        }
        view.known().map(Some)
    }

    async fn list(&self, key: &ClusterKey, resource: &ApiResource) -> Result<Vec<DynamicObject>, Failure> {
        let objects = api::objects(&self.client, resource, Some(&key.namespace));
        let params = ListParams::default().labels(&format!("{CLUSTER}={}", key.name));
        let what = format!("list {}", resource.plural);
        Ok(Failure::within(REQUEST_TIMEOUT, &what, objects.list(&params)).await?.items)
    }

    /// Reads an object by name from the API server, regardless of its owner.
    ///
    /// # Errors
    /// The request failed.
    pub async fn child(&self, namespace: &str, reference: &ObjectRef) -> Result<Option<Value>, Failure> {
        let resource = api::resource(reference.kind);
        let objects = api::objects(&self.client, &resource, Some(namespace));
        let what = format!("read {reference}");
        let found = Failure::within(REQUEST_TIMEOUT, &what, objects.get_opt(&reference.name)).await?;
        let Some(object) = found else { return Ok(None) };
        let read = Entry::<Json>::read(api::typed(object, &resource)).map_err(Failure::Unreadable)?;
        Ok(Some(read.facts.tree()))
    }

    /// Adds the Secrets that the current and the last accepted manifest reference. Each reconcile fetches them by name,
    /// because they have no operator label and a watch would return every Secret in the namespace.
    ///
    /// # Errors
    /// A request failed.
    pub async fn add_sources(&self, view: &mut View) -> Result<(), Failure> {
        let (names, accepted) = (view.addresses.names(), view.accepted().unwrap_or_default());
        view.sources =
            [&view.json["spec"], &accepted].into_iter().flat_map(|spec| sources(&names, spec)).collect();
        // Validate the name, because it becomes part of a URL path.
        let is_name = |name: &str| {
            name.starts_with(|first: char| first.is_ascii_alphanumeric())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte))
        };
        for name in &view.sources {
            if is_name(name)
                && let Some(json) = self.child(&names.namespace, &ObjectRef::new(Kind::Secret, name)).await?
            {
                view.secrets.insert(name.clone(), Secret::of_json(&json));
            }
        }
        Ok(())
    }

    fn view(&self, json: Value) -> Result<View, Failure> {
        let nobody = ClusterKey::nobody();
        let nodes =
            || self.caches.nodes.of(&nobody).into_iter().map(|(name, node)| (name, node.facts.clone()));
        let classes =
            || self.caches.storage_classes.of(&nobody).into_iter().map(|(name, class)| (name, class.facts));
        Ok(View {
            addresses: Addresses::of(&json)?,
            json,
            objects: BTreeMap::new(),
            kept: None,
            secrets: BTreeMap::new(),
            sources: BTreeSet::new(),
            claims: Vec::new(),
            nodes: if self.nodes { Answer::Known(nodes().collect()) } else { Answer::Unknown },
            storage_classes: if self.storage { Answer::Known(classes().collect()) } else { Answer::Unknown },
        })
    }

    /// Returns everything a plan is made from; the children are moved out of the view.
    pub fn facts(&self, view: &mut View, answers: Answers, others_first: Vec<String>) -> Facts {
        let Addresses { cluster, pods, .. } = &view.addresses;
        Facts {
            operator: OperatorSettings { others_first, ..self.settings.clone() },
            cluster: cluster.clone(),
            objects: std::mem::take(&mut view.objects),
            pods: pods.values().map(|pod| pod.facts.facts.clone()).collect(),
            claims: std::mem::take(&mut view.claims),
            members: answers.members,
            controllers: answers.controllers,
            storage_classes: std::mem::take(&mut view.storage_classes),
            nodes: std::mem::take(&mut view.nodes),
            drains: answers.drains,
            copies: answers.copies,
            mounted: answers.mounted,
            secrets: view
                .sources
                .iter()
                .map(|name| (name.clone(), view.secrets.get(name).map(Secret::facts)))
                .collect(),
        }
    }
}

impl View {
    /// Refuses a cluster that a later operator has kept: whatever this one wrote could lose what it does not know.
    fn known(self) -> Result<View, Failure> {
        let kept = self.kept.as_ref().filter(|kept| !kept.foreign);
        match kept.and_then(|kept| accepted::later(&kept.json)) {
            Some(why) => Err(Failure::Unreadable(why)),
            None => Ok(self),
        }
    }

    /// Adds a child resource to the view.
    pub fn add_child(&mut self, kind: Kind, name: String, json: Value) {
        let observed = Observed::read(json, &self.addresses.cluster.uid);
        let reference = ObjectRef { kind, name };
        if reference == accepted::reference(&self.addresses.cluster.name) {
            self.kept = Some(observed);
            return;
        }
        if kind == Kind::Secret {
            self.addresses.learn(&reference.name, &observed);
            self.secrets.insert(reference.name.clone(), Secret::of_json(&observed.json));
        }
        self.objects.insert(reference, observed);
    }

    /// Returns whether the view contains this child resource.
    pub fn has(&self, reference: &ObjectRef) -> bool {
        self.objects.contains_key(reference)
            || (self.kept.is_some() && *reference == accepted::reference(&self.addresses.cluster.name))
    }

    /// Returns the last accepted spec, if there is one.
    pub fn accepted(&self) -> Option<Value> {
        accepted::spec(&self.kept.as_ref().filter(|kept| !kept.foreign)?.json)
    }
}

impl Addresses {
    fn of(cluster: &Value) -> Result<Addresses, Failure> {
        Ok(Addresses {
            cluster: cluster_facts(cluster)?,
            token: None,
            caller: Caller::default(),
            delivers: false,
            only_users: cluster["spec"]["brokers"]["topicInheritance"] == "None",
            pods: BTreeMap::new(),
        })
    }

    fn learn(&mut self, name: &str, secret: &Observed) {
        if name == self.names().internal_secret() {
            self.token = if secret.foreign { None } else { token(&secret.json) };
        } else if name == self.names().access_secret() && !secret.foreign {
            self.caller = Caller::of(&Secret::of_json(&secret.json));
            self.delivers = Record::read(&secret.json).is_some_and(|record| record.delivered.is_none());
        }
    }

    /// Returns the queries to send to the members.
    pub fn questions(&self) -> Questions {
        let ports = |part| self.pods_of(part).map(|pod| (pod.clone(), self.admin_port(pod))).collect();
        let servers = self.pods.iter().filter(|(_, pod)| self.delivers && is_server(&pod.facts.facts));
        Questions {
            mounted: servers.map(|(pod, _)| (pod.clone(), self.address(pod, HEALTH))).collect(),
            controllers: ports(Part::Controllers),
            ..Questions::of(ports(Part::Brokers), &self.groups())
        }
    }

    /// Returns the addresses of the broker groups.
    pub fn groups(&self) -> Groups {
        let names = self.names();
        let master = |group: u32| {
            let pod = names.broker(group, self.cluster.leader(group).ordinal()?);
            Some((&self.pods.get(&pod)?.facts.facts, self.address(&pod, REMOTING)))
        };
        let name_servers = self.pods_of(Part::NameServers).filter_map(|pod| self.address(pod, NAME_SERVER));
        let cluster = format!("{}/{}", self.cluster.namespace, self.cluster.name);
        Groups {
            caller: self.caller.clone(),
            only_users: self.only_users,
            ..Groups::of(cluster, &self.cluster.status.brokers.group_statuses, master, name_servers)
        }
    }

    /// Returns a pod's UID, if the pod exists.
    pub fn pod_uid(&self, pod: &str) -> Option<String> {
        Some(self.pods.get(pod)?.uid.clone())
    }

    /// Returns the admin port of a broker or controller, if its address and the token are known.
    pub fn admin_port(&self, pod: &str) -> Option<AdminPort> {
        Some(AdminPort {
            address: self.address(pod, ADMIN)?,
            token: self.token.clone()?,
            caller: self.caller.clone(),
        })
    }

    pub fn names(&self) -> Names {
        Names {
            cluster: self.cluster.name.clone(),
            namespace: self.cluster.namespace.clone(),
            // Members are reached by pod IP, so no DNS name is resolved.
            domain: String::new(),
        }
    }

    fn pods_of(&self, part: Part) -> impl Iterator<Item = &String> {
        let is_of = move |pod: &PodEntry| {
            pod.facts.labels.get(COMPONENT).is_some_and(|component| component == part.component())
        };
        self.pods.iter().filter(move |(_, pod)| is_of(&pod.facts)).map(|(name, _)| name)
    }

    fn address(&self, pod: &str, port: &str) -> Option<SocketAddr> {
        let pod = &self.pods.get(pod)?.facts;
        let ip: IpAddr = pod.ip?;
        Some(SocketAddr::new(ip, *pod.ports.get(port)?))
    }
}

fn token(secret: &Value) -> Option<Token> {
    let text: ByteString = serde_json::from_value(secret.pointer("/data/token")?.clone()).ok()?;
    String::from_utf8(text.0).ok().map(Token)
}

fn cluster_facts(json: &Value) -> Result<ClusterFacts, Failure> {
    ClusterFacts::read(json).map_err(|error| {
        let name = json.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        Failure::Unreadable(format!(
            "status of {name}: {error}; was it written by a newer operator, or by hand?"
        ))
    })
}
