//! Builds the observed state that the planner works on, from the caches (or the API server, where stale data is unsafe)
//! and from the members' responses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client};
use planner::access::{Record, is_server, sources};
use planner::labels::{CLUSTER, COMPONENT, Part};
use planner::last_accepted;
use planner::names::Names;
use planner::object::{Kind, ObjectRef};
use planner::observed::{
    Observation, Observed, ObservedCluster, ObservedNode, ObservedObject, ObservedPvc, ObservedStorageClass,
    ObservedVolume, OperatorSettings, volumes_to_read,
};
use serde_json::Value;
use tokio::time::Instant;

use crate::api;
use crate::caches::{Cache, Cacheable, Caches, ClusterKey, Entry, Json, PodEntry};
use crate::failure::Failure;
use crate::members::{AdminPort, Caller, Groups, Members, NameServer, ProbeResults, Probes, Secret, Token};
use crate::state::ClusterState;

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

/// A cluster's members, with the addresses and credentials needed to reach them.
#[derive(Default)]
pub struct Addresses {
    pub cluster: ObservedCluster,
    token: Option<Token>,
    caller: Caller,
    /// Whether a new revision of the mounted access Secret is still propagating to the members.
    is_secret_propagating: bool,
    /// Whether new groups start without topics.
    only_users: bool,
    /// See [`Groups::is_upgraded`].
    is_upgraded: bool,
    pods: BTreeMap<String, Arc<Entry<PodEntry>>>,
}

/// The Kubernetes state of one cluster.
pub struct ClusterView {
    /// When the operator began to read this state.
    pub read_at: Instant,
    /// The `RocketMQCluster` object.
    pub json: Value,
    pub addresses: Addresses,
    /// Moved out by [`Observer::observed_state`].
    pub objects: BTreeMap<ObjectRef, ObservedObject>,
    /// The ConfigMap that stores the last accepted manifest.
    pub accepted_config_map: Option<ObservedObject>,
    /// The contents of the cluster's own Secrets and of those that its manifest references.
    pub secrets: BTreeMap<String, Secret>,
    /// The names of the referenced Secrets, including missing ones.
    sources: BTreeSet<String>,
    claims: Vec<ObservedPvc>,
    nodes: Observation<BTreeMap<String, ObservedNode>>,
    storage_classes: Observation<BTreeMap<String, ObservedStorageClass>>,
    volumes: BTreeMap<String, Observation<ObservedVolume>>,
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
            Addresses { pods: self.caches.pods.list(key), ..Addresses::of(&entry.value.to_value())? };
        for name in [addresses.names().internal_secret(), addresses.names().access_secret()] {
            if let Some(secret) = self.caches.children_of(Kind::Secret).get(key, &name) {
                addresses.load_credentials(
                    &name,
                    &ObservedObject::read(secret.value.to_value(), &addresses.cluster),
                );
            }
        }

        Ok(Some(addresses))
    }

    /// Returns the cluster's state from the caches, or `None` if it is not cached.
    ///
    /// # Errors
    /// The cluster's status cannot be parsed, or a newer operator version has managed the cluster.
    pub fn cached(&self, key: &ClusterKey) -> Result<Option<ClusterView>, Failure> {
        let Some(entry) = self.caches.clusters.get(key, &key.name) else { return Ok(None) };
        let mut view = self.view(entry.value.to_value())?;
        view.addresses.pods = self.caches.pods.list(key);

        for kind in Kind::ALL {
            for (name, child) in self.caches.children_of(kind).list(key) {
                view.add_child(kind, name, child.value.to_value());
            }
        }
        view.claims = self.caches.claims.list(key).into_values().map(|claim| claim.value.clone()).collect();

        view.check_format_version().map(Some)
    }

    /// Reads the cluster's state from the API server, bypassing the caches.
    ///
    /// # Errors
    /// A request failed, the cluster's status cannot be parsed, or a newer operator version has managed the cluster.
    pub async fn live(&self, key: &ClusterKey) -> Result<Option<ClusterView>, Failure> {
        let clusters = api::objects(&self.client, &api::clusters(), Some(&key.namespace));
        let found = Failure::read("read the cluster", clusters.get_opt(&key.name)).await?;
        let Some(cluster) = found else { return Ok(None) };
        let mut view = self.view(to_json(cluster)?)?;

        for kind in api::kinds(self.settings.monitoring_kinds, self.settings.certificate_kind) {
            let resource = api::resource(kind);
            for object in self.list(key, &resource).await? {
                let name = object.metadata.name.clone().unwrap_or_default();
                view.add_child(kind, name, to_json(api::typed(object, &resource))?);
            }
        }

        for object in self.list(key, &api::pods()).await? {
            let name = object.metadata.name.clone().unwrap_or_default();
            view.addresses.pods.insert(name, Arc::new(Entry::read(object).map_err(Failure::Unreadable)?));
        }
        for object in self.list(key, &api::claims()).await? {
            let claim = <ObservedPvc as Cacheable>::read(object).map_err(Failure::Unreadable)?;
            view.claims.push(claim);
        }

        view.check_format_version().map(Some)
    }

    async fn list(&self, key: &ClusterKey, resource: &ApiResource) -> Result<Vec<DynamicObject>, Failure> {
        let objects = api::objects(&self.client, resource, Some(&key.namespace));
        let params = ListParams::default().labels(&format!("{CLUSTER}={}", key.name));
        let what = format!("list {}", resource.plural);
        Ok(Failure::read(&what, objects.list(&params)).await?.items)
    }

    /// Reads an object by name from the API server, regardless of its owner.
    ///
    /// # Errors
    /// The request failed.
    pub async fn child(&self, namespace: &str, reference: &ObjectRef) -> Result<Option<Value>, Failure> {
        let resource = api::resource(reference.kind);
        let objects = api::objects(&self.client, &resource, Some(namespace));
        let what = format!("read {reference}");
        let found = Failure::read(&what, objects.get_opt(&reference.name)).await?;
        found.map(|object| to_json(api::typed(object, &resource))).transpose()
    }

    /// Adds the Secrets that the current and the last accepted manifest reference. Each reconcile fetches them by name,
    /// because they have no operator label and a watch would return every Secret in the namespace.
    ///
    /// # Errors
    /// A request failed.
    pub async fn add_referenced_secrets(&self, view: &mut ClusterView) -> Result<(), Failure> {
        let names = view.addresses.names();
        let accepted = view.accepted().unwrap_or_default();
        view.sources =
            [&view.json["spec"], &accepted].into_iter().flat_map(|spec| sources(&names, spec)).collect();

        // Validate the name, because it becomes part of a URL path.
        let is_valid_name = |name: &str| {
            name.starts_with(|first: char| first.is_ascii_alphanumeric())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte))
        };
        for name in &view.sources {
            if is_valid_name(name)
                && let Some(json) = self.child(&names.namespace, &ObjectRef::new(Kind::Secret, name)).await?
            {
                view.secrets.insert(name.clone(), Secret::from_json(&json));
            }
        }

        Ok(())
    }

    /// Adds the volumes of the pods that cannot be scheduled. They are fetched by name, because a watch would return
    /// every volume of the Kubernetes cluster, and would keep an operator whose role lacks them from starting.
    pub async fn add_volumes(&self, view: &mut ClusterView) {
        let pods = view.addresses.pods.values().map(|pod| &pod.value.observed);
        for name in volumes_to_read(pods, &view.claims) {
            let volume = if self.storage { self.volume(&name).await } else { Observation::Unknown };
            view.volumes.insert(name, volume);
        }
    }

    async fn volume(&self, name: &str) -> Observation<ObservedVolume> {
        let volumes: Api<PersistentVolume> = Api::all(self.client.clone());
        match Failure::read(&format!("read volume {name}"), volumes.get(name)).await {
            Ok(volume) => Observation::Known(ObservedVolume::read(&volume)),
            Err(failure) => {
                tracing::debug!("{failure}");
                Observation::Unknown
            }
        }
    }

    fn view(&self, json: Value) -> Result<ClusterView, Failure> {
        Ok(ClusterView {
            read_at: Instant::now(),
            addresses: Addresses::of(&json)?,
            json,
            objects: BTreeMap::new(),
            accepted_config_map: None,
            secrets: BTreeMap::new(),
            sources: BTreeSet::new(),
            claims: Vec::new(),
            volumes: BTreeMap::new(),
            nodes: cluster_scoped(&self.caches.nodes, self.nodes),
            storage_classes: cluster_scoped(&self.caches.storage_classes, self.storage),
        })
    }

    /// Builds the planner's input. Moves the child resources out of `view`.
    pub fn observed_state(
        &self,
        view: &mut ClusterView,
        responses: ProbeResults,
        blocking_clusters: Vec<String>,
        state: &ClusterState,
    ) -> Observed {
        let Addresses { cluster, pods, .. } = &view.addresses;
        Observed {
            operator: OperatorSettings { blocking_clusters, ..self.settings.clone() },
            cluster: cluster.clone(),
            objects: std::mem::take(&mut view.objects),
            pods: pods.values().map(|pod| pod.value.observed.clone()).collect(),
            claims: std::mem::take(&mut view.claims),
            members: responses.members,
            controllers: responses.controllers,
            listed_masters: responses.listed_masters,
            storage_classes: std::mem::take(&mut view.storage_classes),
            nodes: std::mem::take(&mut view.nodes),
            volumes: std::mem::take(&mut view.volumes),
            is_local: false,
            drains: responses.drains,
            copies: responses.copies,
            topics: responses.topics,
            mounted: responses.mounted,
            secrets: view
                .sources
                .iter()
                .map(|name| (name.clone(), view.secrets.get(name).map(Secret::facts)))
                .collect(),
            inherits_manifest: view.accepted_config_map.as_ref().is_some_and(|object| object.orphan),
            admitted: state.admitted.clone(),
            write_failure: state.write_failure(),
            // The API server gives every cluster a random uid.
            entropy: String::new(),
        }
    }
}

impl ClusterView {
    /// Rejects a cluster that a newer operator version has managed, because a write by this version could drop data
    /// that it does not know.
    fn check_format_version(self) -> Result<ClusterView, Failure> {
        match self.own_accepted_config_map().and_then(last_accepted::newer_format_error) {
            Some(error) => Err(Failure::Unreadable(error)),
            None => Ok(self),
        }
    }

    /// Adds a child resource to the view.
    pub fn add_child(&mut self, kind: Kind, name: String, json: Value) {
        let observed = ObservedObject::read(json, &self.addresses.cluster);
        let reference = ObjectRef { kind, name };
        if reference == last_accepted::reference(&self.addresses.cluster.name) {
            self.accepted_config_map = Some(observed);
            return;
        }

        if kind == Kind::Secret {
            self.addresses.load_credentials(&reference.name, &observed);
            self.secrets.insert(reference.name.clone(), Secret::from_json(&observed.json));
        }
        self.objects.insert(reference, observed);
    }

    /// Returns whether the view contains this child resource.
    pub fn has(&self, reference: &ObjectRef) -> bool {
        self.objects.contains_key(reference)
            || (self.accepted_config_map.is_some()
                && *reference == last_accepted::reference(&self.addresses.cluster.name))
    }

    /// Returns the last accepted spec, if there is one.
    pub fn accepted(&self) -> Option<Value> {
        last_accepted::spec(self.own_accepted_config_map()?)
    }

    fn own_accepted_config_map(&self) -> Option<&Value> {
        self.accepted_config_map.as_ref().filter(|object| !object.foreign).map(|object| &object.json)
    }
}

impl Addresses {
    fn of(cluster: &Value) -> Result<Addresses, Failure> {
        Ok(Addresses {
            cluster: parse_cluster(cluster)?,
            only_users: cluster["spec"]["brokers"]["topicInheritance"] == "None",
            is_upgraded: cluster["spec"]["version"]
                .as_str()
                .is_some_and(|version| !manifest::versions::is_before_1(version)),
            ..Addresses::default()
        })
    }

    fn load_credentials(&mut self, name: &str, secret: &ObservedObject) {
        if name == self.names().internal_secret() {
            self.token = if secret.foreign { None } else { token(&secret.json) };
        } else if name == self.names().access_secret() && !secret.foreign {
            self.caller = Caller::from_secret(&Secret::from_json(&secret.json));
            self.is_secret_propagating =
                Record::read(&secret.json).is_some_and(|record| record.delivered.is_none());
        }
    }

    /// Returns the queries to send to the members.
    pub fn queries(&self) -> Probes {
        let ports = |part| self.pods_of(part).map(|pod| (pod.clone(), self.admin_port(pod))).collect();
        let servers =
            self.pods.iter().filter(|(_, pod)| self.is_secret_propagating && is_server(&pod.value.observed));
        Probes {
            mounted: servers.map(|(pod, _)| (pod.clone(), self.address(pod, HEALTH))).collect(),
            controllers: ports(Part::Controllers),
            name_servers: self.name_servers_to_query(),
            ..Probes::of(ports(Part::Brokers), &self.groups())
        }
    }

    /// With controllers, they know which masters are lost.
    fn name_servers_to_query(&self) -> Vec<(String, Option<NameServer>)> {
        if self.pods_of(Part::Controllers).next().is_some() {
            return Vec::new();
        }

        let with_caller = |address| NameServer { address, caller: self.caller.clone() };
        let pods = self.pods_of(Part::NameServers);
        pods.map(|pod| (pod.clone(), self.address(pod, NAME_SERVER).map(with_caller))).collect()
    }

    /// Returns the admin port of each controller that has one, by pod.
    pub fn controllers(&self) -> BTreeMap<String, AdminPort> {
        self.pods_of(Part::Controllers).filter_map(|pod| Some((pod.clone(), self.admin_port(pod)?))).collect()
    }

    /// Returns the addresses of the broker groups.
    pub fn groups(&self) -> Groups {
        let names = self.names();
        let master = |group: u32| {
            let pod = names.broker(group, self.cluster.master(group).ordinal()?);
            Some((&self.pods.get(&pod)?.value.observed, self.address(&pod, REMOTING)))
        };

        let name_servers = self.pods_of(Part::NameServers).filter_map(|pod| self.address(pod, NAME_SERVER));
        let cluster = format!("{}/{}", self.cluster.namespace, self.cluster.name);
        Groups {
            caller: self.caller.clone(),
            only_users: self.only_users,
            is_upgraded: self.is_upgraded,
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
        let is_component = move |pod: &PodEntry| {
            pod.observed.labels.get(COMPONENT).is_some_and(|component| component == part.component())
        };
        self.pods.iter().filter(move |(_, pod)| is_component(&pod.value)).map(|(name, _)| name)
    }

    fn address(&self, pod: &str, port: &str) -> Option<SocketAddr> {
        let pod = &self.pods.get(pod)?.value;
        let ip: IpAddr = pod.ip?;
        Some(SocketAddr::new(ip, *pod.ports.get(port)?))
    }
}

/// Returns the cached objects of a kind that has no namespace. They are unknown if the kind is not watched.
fn cluster_scoped<T: Cacheable + Clone>(
    cache: &Cache<T>,
    is_watched: bool,
) -> Observation<BTreeMap<String, T>> {
    let all = cache.list(&ClusterKey::unowned()).into_iter().map(|(name, entry)| (name, entry.value.clone()));
    if is_watched { Observation::Known(all.collect()) } else { Observation::Unknown }
}

/// Converts an object that was read from the API server to the form that a cache would return.
pub fn to_json(object: DynamicObject) -> Result<Value, Failure> {
    Ok(Json::read(object).map_err(Failure::Unreadable)?.to_value())
}

fn token(secret: &Value) -> Option<Token> {
    let text: ByteString = serde_json::from_value(secret.pointer("/data/token")?.clone()).ok()?;
    String::from_utf8(text.0).ok().map(Token)
}

fn parse_cluster(json: &Value) -> Result<ObservedCluster, Failure> {
    ObservedCluster::read(json).map_err(|error| {
        let name = json.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
        Failure::Unreadable(format!(
            "status of {name}: {error}; was it written by a newer operator, or by hand?"
        ))
    })
}
