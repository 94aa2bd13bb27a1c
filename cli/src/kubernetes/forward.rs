//! Connects to a cluster's members from outside Kubernetes through the API server, like `kubectl port-forward`. No port
//! has to be exposed, and Kubernetes RBAC controls access.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context;
use client::connections::{Tunnel, TunnelFuture};
use client::routes::Routes;
use client::tls::Connector;
use client::{Client, ClientOptions, Connections, namesrv};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use manifest::cluster::status::GroupStatus;
use planner::access::SERVER;
use planner::names::{INTERNAL, Names};
use planner::object::Kind;
use planner::observed::ObservedCluster;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::MASTER_ID;
use tokio::io::copy_bidirectional;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::{Kubernetes, administrator, cluster_selector};
use crate::output;

/// Timeout for this process to connect to the local port opened for it.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Name of the brokers' container port for clients.
const REMOTING: &str = "remoting";

/// Returns the routes of a cluster. Ports are forwarded on demand.
///
/// # Errors
/// There is no such cluster, or none of its name servers has an address yet.
pub async fn routes(
    kubernetes: Kubernetes,
    name: &str,
    mut options: ClientOptions,
) -> anyhow::Result<Routes> {
    let json = kubernetes.require_cluster(name).await?;
    let cluster = ObservedCluster::read(&json)?;
    administrator::log_in(&kubernetes, name, &json, &mut options).await;

    let mut listeners = json["spec"]["listeners"].as_array().into_iter().flatten();
    let names_tls =
        listeners.any(|listener| listener["name"] == INTERNAL && listener["tls"]["mode"] == "Required");
    // The spec lacks a mode that is the default, and the operator of 0.3 reports none.
    let requires_tls = names_tls || json["status"]["effective"]["listenerTls"][INTERNAL] == "Required";
    if requires_tls && options.tls == Connector::default() {
        options.tls = published_authority(&kubernetes, name).await?;
    }
    let name_servers = cluster.status.endpoints.name_servers.filter(|addresses| !addresses.is_empty());
    let name_servers = name_servers.with_context(|| {
        format!("cluster {name} has no name server yet: gantry explain {name} says what it waits for")
    })?;
    let forward = Forward {
        pods: kubernetes.pods()?,
        kubernetes,
        cluster: name.to_owned(),
        name_servers: name_servers.split(';').map(str::to_owned).collect(),
        options: options.clone(),
        brokers: Mutex::default(),
    };
    Ok(Routes::new(Connections::with_tunnel(Arc::new(forward), options), &name_servers))
}

/// Builds a TLS connector that trusts the CA published by the operator for the cluster's clients.
async fn published_authority(kubernetes: &Kubernetes, cluster: &str) -> anyhow::Result<Connector> {
    let name = Names { cluster: cluster.to_owned(), namespace: String::new(), domain: String::new() }
        .client_config();
    let configs = kubernetes.owned_objects(Kind::ConfigMap, cluster).await?.unwrap_or_default();
    let config = configs.iter().find(|config| config["metadata"]["name"] == name);
    let pem = config.and_then(|config| config["data"][SERVER.authorities].as_str());
    let pem = pem.with_context(|| {
        format!("cluster {cluster} requires TLS, and ConfigMap {name} has no ca.crt; add --ca")
    })?;
    Connector::client(pem.as_bytes(), None, None).with_context(|| format!("read ca.crt of ConfigMap {name}"))
}

struct Forward {
    kubernetes: Kubernetes,
    pods: Api<Pod>,
    cluster: String,
    name_servers: Vec<String>,
    options: ClientOptions,
    /// Pod ports, by the broker addresses that name servers advertise.
    brokers: Mutex<BTreeMap<String, Port>>,
}

/// A port of a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Port {
    pod: String,
    number: u16,
}

impl Tunnel for Forward {
    fn open<'a>(&'a self, addr: &'a str) -> TunnelFuture<'a> {
        Box::pin(async move {
            let port = self.find(addr).await.map_err(|error| io::Error::other(format!("{error:#}")))?;
            self.forward(&port).await
        })
    }
}

impl Forward {
    async fn find(&self, addr: &str) -> anyhow::Result<Port> {
        if self.name_servers.iter().any(|known| known == addr) || is_controller(&self.cluster, addr) {
            return named_port(addr);
        }
        let known = || self.brokers.lock().unwrap_or_else(PoisonError::into_inner).get(addr).cloned();
        if let Some(port) = known() {
            return Ok(port);
        }
        let found = self.resolve_brokers().await?;
        *self.brokers.lock().unwrap_or_else(PoisonError::into_inner) = found;
        known().with_context(|| format!("no broker of cluster {} is at {addr} now", self.cluster))
    }

    /// Maps the brokers' advertised addresses to pod ports, by querying a name server and Kubernetes.
    async fn resolve_brokers(&self) -> anyhow::Result<BTreeMap<String, Port>> {
        let cluster = ObservedCluster::read(&self.kubernetes.require_cluster(&self.cluster).await?)?;
        let pods: Vec<Pod> = self.kubernetes.list("pods", &cluster_selector(&self.cluster)).await?;
        let mut failed = anyhow::anyhow!("there is no name server");
        for addr in &self.name_servers {
            let request = async {
                let local_address = self.forward(&named_port(addr)?).await?;
                let client = Client::connect(&local_address, self.options.clone()).await?;
                anyhow::Ok(namesrv::cluster_info(&client).await?)
            };
            match request.await {
                Ok(info) => return Ok(brokers(&info, &cluster.status.brokers.group_statuses, &pods)),
                Err(error) => failed = error,
            }
        }
        Err(failed.context("query a name server for the brokers"))
    }

    /// Opens a local port that forwards one connection to a pod's port, and returns its address.
    async fn forward(&self, port: &Port) -> io::Result<String> {
        let Port { pod, number } = port.clone();
        let opened = self.pods.portforward(&pod, &[number]).await;
        let mut forwarder = opened.map_err(|error| io::Error::other(describe_error(&pod, &error)))?;
        let (stream, forward_error) = (forwarder.take_stream(number), forwarder.take_error(number));
        let (Some(mut stream), Some(forward_error)) = (stream, forward_error) else {
            return Err(io::Error::other(format!("port {number} of pod {pod} is not forwarded")));
        };
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let local_address = listener.local_addr()?.to_string();
        tokio::spawn(async move {
            let Ok(Ok((mut socket, _))) = timeout(ACCEPT_TIMEOUT, listener.accept()).await else { return };
            drop(listener);
            let _ = socket.set_nodelay(true);
            let copied = copy_bidirectional(&mut socket, &mut stream);
            // The client only sees a lost connection. The reason comes from Kubernetes.
            tokio::select! {
                _ = copied => {}
                Some(why) = forward_error => output::note(&format!("gantry: pod {pod}: {}", why.trim())),
            }
        });
        Ok(local_address)
    }
}

/// Returns whether an address is that of one of the cluster's controller pods.
fn is_controller(cluster: &str, addr: &str) -> bool {
    let names = Names { cluster: cluster.to_owned(), namespace: String::new(), domain: String::new() };
    let pod = addr.split_once('.').and_then(|(pod, _)| pod.rsplit_once('-'));
    pod.is_some_and(|(set, ordinal)| set == names.controllers() && ordinal.parse::<u32>().is_ok())
}

/// Returns the pod port of a name server or controller. Its address begins with the name of its pod; its port is the pod's.
fn named_port(addr: &str) -> anyhow::Result<Port> {
    let (host, port) = addr.rsplit_once(':').with_context(|| format!("{addr} has no port"))?;
    let pod = host.split('.').next().unwrap_or(host).to_owned();
    Ok(Port { pod, number: port.parse().with_context(|| format!("{addr} has no port"))? })
}

/// Maps the brokers' addresses to pod ports.
fn brokers(info: &ClusterInfo, groups: &[GroupStatus], pods: &[Pod]) -> BTreeMap<String, Port> {
    let pod = |group: &str, id: i64| {
        let group = groups.iter().find(|known| known.name == group)?;
        let ordinal = match (group.epoch, id) {
            (None, id) => id,
            // If the status is stale and names a former master, that member forwards the requests.
            (Some(_), MASTER_ID) => return group.master.clone(),
            (Some(_), id) => id - 1,
        };
        let member = group.members.iter().find(|member| i64::from(member.ordinal) == ordinal)?;
        Some(member.pod.clone())
    };
    let port = |pod: &str| {
        let pod = pods.iter().find(|known| known.metadata.name.as_deref() == Some(pod))?;
        let containers = &pod.spec.as_ref()?.containers;
        let mut ports = containers.iter().flat_map(|container| container.ports.iter().flatten());
        let port = ports.find(|port| port.name.as_deref() == Some(REMOTING))?;
        u16::try_from(port.container_port).ok()
    };
    let members = info.broker_addr_table.values().flat_map(|broker| {
        broker.broker_addrs.iter().map(move |(id, addr)| (broker.broker_name.as_str(), *id, addr))
    });
    let found = members.filter_map(|(group, id, addr)| {
        let pod = pod(group, id)?;
        let number = port(&pod)?;
        Some((addr.clone(), Port { pod, number }))
    });
    found.collect()
}

/// Describes why port forwarding to a pod failed.
pub fn describe_error(pod: &str, error: &kube::Error) -> String {
    let operation = format!("reach pod {pod} through the API server");
    match error {
        kube::Error::Api(status) if [401, 403].contains(&status.code) => format!(
            "{operation}: the user of this kubeconfig needs permission to create pods/portforward: {}",
            status.message
        ),
        kube::Error::Api(status) => format!("{operation}: {}", status.message),
        error => format!("{operation}: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use protocol::bodies::route::BrokerData;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_controllers_of_the_cluster_are_forwarded() {
        let addresses =
            ["mq-controller-2.mq-controller-hl.ns.svc:9878", "other-controller-0.x:9878", "10.0.0.1:9878"];
        assert_eq!(addresses.map(|addr| is_controller("mq", addr)), [true, false, false]);
        assert_eq!(named_port(addresses[0]).unwrap(), Port { pod: "mq-controller-2".into(), number: 9878 });
    }

    #[test]
    fn advertised_addresses_map_to_pods() {
        let port = |pod: &str, number| Port { pod: pod.to_owned(), number };
        assert_eq!(named_port("mq-namesrv-0.messaging.svc:9876").unwrap(), port("mq-namesrv-0", 9876));
        let groups = json!([{ "index": 3, "name": "mq-broker-3", "members": [
            { "ordinal": 0, "pod": "mq-broker-3-0" }, { "ordinal": 1, "pod": "mq-broker-3-1" },
        ] }]);
        let mut groups: Vec<GroupStatus> = serde_json::from_value(groups).unwrap();
        let pod = |name: &str| -> Pod {
            let ports = json!([{ "name": "ha", "containerPort": 10_912 }, { "name": "remoting", "containerPort": 10_911 }]);
            let containers = json!([{ "name": "side" }, { "name": "broker", "ports": ports }]);
            let pod = json!({ "metadata": { "name": name }, "spec": { "containers": containers } });
            serde_json::from_value(pod).unwrap()
        };
        let mut info = ClusterInfo::default();
        let addresses = [(0, "10.96.0.7:30911"), (1, "10.96.0.8:30911")];
        let broker = BrokerData {
            broker_addrs: addresses.map(|(id, addr)| (id, addr.to_owned())).into(),
            broker_name: "mq-broker-3".to_owned(),
            ..BrokerData::default()
        };
        info.broker_addr_table.insert("mq-broker-3".to_owned(), broker);
        let found = brokers(&info, &groups, &[pod("mq-broker-3-0"), pod("mq-broker-3-1")]);
        let expected = [("10.96.0.7:30911", "mq-broker-3-0"), ("10.96.0.8:30911", "mq-broker-3-1")];
        assert_eq!(found, expected.map(|(addr, pod)| (addr.to_owned(), port(pod, 10_911))).into());
        // With controllers, id 0 is the current master and id 1 is the first pod.
        (groups[0].epoch, groups[0].master) = (Some(2), Some("mq-broker-3-1".to_owned()));
        let found = brokers(&info, &groups, &[pod("mq-broker-3-0"), pod("mq-broker-3-1")]);
        assert_eq!(
            found.values().map(|port| &port.pod).collect::<Vec<_>>(),
            ["mq-broker-3-1", "mq-broker-3-0"]
        );
    }
}
