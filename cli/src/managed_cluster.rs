//! A cluster managed by the Kubernetes operator or by `gantry up`. Both report its status and accept requests as
//! annotations, so commands work the same with either.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::Context;
use local::control::{self, Annotation};
use manifest::cluster::status::Condition;
use planner::observed::ObservedCluster;

use crate::kubernetes::{KubeOptions, Kubernetes};
use crate::target::{self, Target};

/// Interval between status reads while a request is in progress.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Handle for reading and annotating a cluster.
pub enum ManagedCluster {
    Kubernetes {
        kubernetes: Box<Kubernetes>,
        name: String,
    },
    /// A cluster of `gantry up`, identified by the port of its first name server.
    Local(u16),
}

impl ManagedCluster {
    /// Finds the cluster that the arguments name, and reads it.
    ///
    /// # Errors
    /// Also fails if the cluster has no controllers.
    pub async fn find(arguments: &target::Arguments) -> anyhow::Result<(ManagedCluster, ObservedCluster)> {
        let (managed, cluster) = ManagedCluster::connect(target::resolve(arguments, None)?).await?;
        anyhow::ensure!(
            cluster.status.controllers.is_some(),
            "{} has no controllers, and its masters are fixed; spec.brokers.replication.mode: Controller changes that",
            cluster.name
        );
        Ok((managed, cluster))
    }

    /// Finds and reads a cluster: in Kubernetes, unless `-n` is an address.
    pub async fn at(
        kube_options: &KubeOptions,
        name: Option<&str>,
    ) -> anyhow::Result<(ManagedCluster, ObservedCluster)> {
        let name = name.map(str::to_owned);
        let target = match kube_options.name_server() {
            Some(address) => Target::NameServer { address: address.to_owned(), cluster: name },
            None => Target::Kubernetes { name, kube_options: kube_options.clone() },
        };
        ManagedCluster::connect(target).await
    }

    /// Returns a handle to the cluster of `gantry up` that has these name servers.
    pub fn local(addresses: &str) -> anyhow::Result<ManagedCluster> {
        local_port(addresses).map(ManagedCluster::Local)
    }

    /// Finds and reads a cluster.
    pub async fn connect(target: Target) -> anyhow::Result<(ManagedCluster, ObservedCluster)> {
        let (managed, named) = match target {
            Target::NameServer { address, cluster } => (ManagedCluster::local(&address)?, cluster),
            Target::Kubernetes { name, kube_options } => {
                let (kubernetes, name) = kube_options.select_cluster(name).await?;
                (ManagedCluster::Kubernetes { kubernetes: Box::new(kubernetes), name }, None)
            }
        };
        let cluster = managed.read().await?;
        let name = &cluster.name;
        if let Some(other) = named.filter(|named| named != name) {
            anyhow::bail!(
                "gantry up runs cluster {name} there, not {other}; -n NAMESPACE names one in Kubernetes"
            );
        }
        Ok((managed, cluster))
    }

    /// Returns the cluster as it is now.
    pub async fn read(&self) -> anyhow::Result<ObservedCluster> {
        ObservedCluster::read(&self.json().await?)
            .context("read the cluster's status: another version wrote it, or it was edited manually")
    }

    /// Returns the custom resource as it is now.
    pub async fn json(&self) -> anyhow::Result<serde_json::Value> {
        match self {
            ManagedCluster::Kubernetes { kubernetes, name } => kubernetes.require_cluster(name).await,
            ManagedCluster::Local(port) => call_local(*port, None).await,
        }
    }

    /// Returns the custom resource as `gantry up` last observed it, or `None` if no `gantry up` runs these name servers.
    ///
    /// # Errors
    /// `gantry up` does not respond within `limit`.
    pub async fn latest_local(addresses: &str, limit: Duration) -> anyhow::Result<Option<serde_json::Value>> {
        let Ok(port) = local_port(addresses) else { return Ok(None) };
        match tokio::time::timeout(limit, control::latest(port)).await.context("query gantry up")? {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {
                Ok(None)
            }
            latest => latest.map(Some).context("query gantry up"),
        }
    }

    /// Sets an annotation; `None` removes it.
    pub async fn annotate(&self, key: &str, value: Option<&str>) -> anyhow::Result<()> {
        match self {
            ManagedCluster::Kubernetes { kubernetes, name } => kubernetes.annotate(name, key, value).await,
            ManagedCluster::Local(port) => {
                call_local(*port, Some(Annotation { key: key.to_owned(), value: value.map(str::to_owned) }))
                    .await
                    .map(drop)
            }
        }
    }

    /// Polls the cluster until `is_done` holds or `limit` expires, and returns its last state.
    pub async fn wait(
        &self,
        limit: Duration,
        is_done: impl Fn(&ObservedCluster) -> bool,
    ) -> anyhow::Result<ObservedCluster> {
        let started = Instant::now();
        loop {
            let cluster = self.read().await?;
            if is_done(&cluster) || started.elapsed() >= limit {
                return Ok(cluster);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns a condition with this reason.
pub fn condition<'a>(cluster: &'a ObservedCluster, reason: &str) -> Option<&'a Condition> {
    cluster.status.conditions.iter().find(|condition| condition.reason == reason)
}

async fn call_local(port: u16, change: Option<Annotation>) -> anyhow::Result<serde_json::Value> {
    control::query(port, change).await.map_err(|error| local_error(port, error))
}

/// Explains a failed call to the control socket of `gantry up`.
pub fn local_error(port: u16, error: std::io::Error) -> anyhow::Error {
    match error.kind() {
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => anyhow::anyhow!(
            "no gantry up of this user runs a cluster with its first name server at port {port}; -n \
             takes the address that gantry up printed, or a namespace in Kubernetes"
        ),
        _ => anyhow::Error::new(error).context("query gantry up"),
    }
}

/// Returns the lowest port among name servers on this machine.
pub fn local_port(addresses: &str) -> anyhow::Result<u16> {
    let port = |address: &str| match address.trim().rsplit_once(':')? {
        (host, port) if host == "localhost" || is_own_address(host) => port.parse::<u16>().ok(),
        _ => None,
    };
    addresses.split(';').filter_map(port).min().with_context(|| {
        format!("{addresses} is not a name server of gantry up on this machine; give the HOST:PORT that it printed, or a namespace for a cluster in Kubernetes")
    })
}

/// Returns whether the text is an IP address of this machine, because only those can be bound.
fn is_own_address(host: &str) -> bool {
    local::exposure::parse_ip(host).is_some_and(|ip| std::net::UdpSocket::bind((ip, 0)).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_this_machine_are_local() {
        assert_eq!(local_port("127.0.0.1:9877; localhost:9876;").unwrap(), 9876);
        assert_eq!(local_port("127.0.0.2:9856").unwrap(), 9856);
        assert!(local_port("mq.example:9876;192.0.2.1:9876").is_err());
    }
}
