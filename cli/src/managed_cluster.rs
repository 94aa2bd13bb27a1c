//! A cluster managed by the Kubernetes operator or by `gantry up`. Both report its status and accept requests as
//! annotations, so commands work the same with either.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::Context;
use local::control::{self, Annotation};
use manifest::cluster::status::Condition;
use planner::facts::ClusterFacts;

use crate::kubernetes::{Kubernetes, Place};
use crate::whom::{self, Whom};

/// Interval between status reads while a request is in progress.
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// Handle for reading and annotating a cluster.
pub enum Operated {
    Kubernetes {
        kubernetes: Box<Kubernetes>,
        name: String,
    },
    /// A cluster of `gantry up`, identified by the port of its first name server.
    Here(u16),
}

impl Operated {
    /// Finds the cluster that the arguments name, and reads it.
    ///
    /// # Errors
    /// Also fails if the cluster has no controllers.
    pub async fn find(arguments: &whom::Arguments) -> anyhow::Result<(Operated, ClusterFacts)> {
        let (operated, cluster) = Operated::reach(whom::whom(arguments, None)?).await?;
        anyhow::ensure!(
            cluster.status.controllers.is_some(),
            "{} has no controllers, and its masters are fixed; spec.brokers.replication.mode: Controller changes that",
            cluster.name
        );
        Ok((operated, cluster))
    }

    /// Finds and reads a cluster for a command that asks Kubernetes unless `-n` is an address.
    pub async fn at(place: &Place, name: Option<&str>) -> anyhow::Result<(Operated, ClusterFacts)> {
        let name = name.map(str::to_owned);
        let whom = match place.name_server() {
            Some(address) => Whom::NameServer { address: address.to_owned(), cluster: name },
            None => Whom::Kubernetes { name, place: place.clone() },
        };
        Operated::reach(whom).await
    }

    /// Returns a handle to the cluster of `gantry up` that has these name servers.
    pub fn here(addresses: &str) -> anyhow::Result<Operated> {
        local_port(addresses).map(Operated::Here)
    }

    /// Finds and reads a cluster.
    pub async fn reach(whom: Whom) -> anyhow::Result<(Operated, ClusterFacts)> {
        let (operated, named) = match whom {
            Whom::NameServer { address, cluster } => (Operated::here(&address)?, cluster),
            Whom::Kubernetes { name, place } => {
                let kubernetes = Box::new(place.kubernetes(None).await?);
                let name = match name {
                    Some(name) => name,
                    None => kubernetes.only_cluster().await?,
                };
                (Operated::Kubernetes { kubernetes, name }, None)
            }
        };
        let cluster = operated.read().await?;
        let name = &cluster.name;
        if let Some(other) = named.filter(|named| named != name) {
            anyhow::bail!(
                "gantry up runs cluster {name} there, not {other}; -n NAMESPACE names one in Kubernetes"
            );
        }
        Ok((operated, cluster))
    }

    /// Returns the cluster as it is now.
    pub async fn read(&self) -> anyhow::Result<ClusterFacts> {
        let json = match self {
            Operated::Kubernetes { kubernetes, name } => kubernetes.the_cluster(name).await?,
            Operated::Here(port) => ask(*port, None).await?,
        };
        ClusterFacts::read(&json)
            .context("read the cluster's status: another version wrote it, or somebody by hand")
    }

    /// Returns the cluster as it was last observed, without waiting for its members.
    pub async fn latest(&self) -> anyhow::Result<ClusterFacts> {
        let Operated::Here(port) = self else { return self.read().await };
        ClusterFacts::read(&control::latest(*port).await?).context("read the status of gantry up")
    }

    /// Sets an annotation; `None` removes it.
    pub async fn annotate(&self, key: &str, value: Option<&str>) -> anyhow::Result<()> {
        match self {
            Operated::Kubernetes { kubernetes, name } => kubernetes.annotate(name, key, value).await,
            Operated::Here(port) => {
                ask(*port, Some(Annotation { key: key.to_owned(), value: value.map(str::to_owned) }))
                    .await
                    .map(drop)
            }
        }
    }

    /// Polls the cluster until `is_done` holds or `limit` expires, and returns its last state.
    pub async fn wait(
        &self,
        limit: Duration,
        is_over: impl Fn(&ClusterFacts) -> bool,
    ) -> anyhow::Result<ClusterFacts> {
        let started = Instant::now();
        loop {
            let cluster = self.read().await?;
            if is_over(&cluster) || started.elapsed() >= limit {
                return Ok(cluster);
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}

/// Returns a condition with this reason.
pub fn condition<'a>(cluster: &'a ClusterFacts, reason: &str) -> Option<&'a Condition> {
    cluster.status.conditions.iter().find(|condition| condition.reason == reason)
}

async fn ask(port: u16, change: Option<Annotation>) -> anyhow::Result<serde_json::Value> {
    control::ask(port, change).await.map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => anyhow::anyhow!(
            "no gantry up of this user runs a cluster with its first name server at port {port}; -n \
             takes the address that gantry up printed, or a namespace in Kubernetes"
        ),
        _ => anyhow::Error::new(error).context("ask gantry up"),
    })
}

/// Returns the lowest port among name servers on this machine.
fn local_port(addresses: &str) -> anyhow::Result<u16> {
    let port = |address: &str| match address.trim().rsplit_once(':')? {
        ("127.0.0.1" | "localhost", port) => port.parse::<u16>().ok(),
        _ => None,
    };
    addresses.split(';').filter_map(port).min().with_context(|| {
        format!("{addresses} is no name server of gantry up on this machine; -n NAMESPACE names a cluster in Kubernetes")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_on_loopback_means_a_cluster_here() {
        assert_eq!(local_port("127.0.0.1:9877; localhost:9876;").unwrap(), 9876);
        assert!(local_port("mq.example:9876").is_err());
    }
}
