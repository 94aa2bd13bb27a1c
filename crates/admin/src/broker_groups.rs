//! Lists the broker groups of a cluster and sends requests to their members.

use std::time::Duration;

use client::RequestError;
use client::read_endpoints::ReadEndpoints;
use client::routes::Routes;
use client::{Client, Connections};
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{BrokerData, MASTER_ID};
use tokio::time::Instant;

use crate::AdminError;
use crate::topics::Admin;

/// Time that brokers get to register with a name server that has just started, and the poll interval.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A broker group with at least one registered member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerGroup {
    /// Broker name.
    pub name: String,
    /// Address of the master. Updates require one.
    pub master: Option<String>,
    pub(crate) read_endpoints: ReadEndpoints,
}

impl BrokerGroup {
    /// Sends a request to the master, or to a slave if the master does not respond.
    ///
    /// # Errors
    /// If no member responds, the first error, with the operation and the group name.
    pub async fn call<T, F>(
        &self,
        connections: &Connections,
        operation: &str,
        call: impl Fn(Client) -> F,
    ) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        self.read_endpoints
            .clone()
            .call(connections, call)
            .await
            .map_err(|source| self.failed(operation, source))
    }

    /// Sends a request to the master only.
    ///
    /// # Errors
    /// Also fails if no master is registered.
    pub async fn call_master<T, F>(
        &self,
        connections: &Connections,
        operation: &str,
        call: impl FnOnce(Client) -> F,
    ) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let Some(master) = &self.master else {
            return Err(AdminError::MasterUnavailable {
                operation: operation.to_owned(),
                groups: self.name.clone(),
            });
        };
        connections.call(master, call).await.map_err(|source| self.failed(operation, source))
    }

    /// Returns this broker group without its slaves, for reads that must not lag. `None` if it has no master.
    pub fn master_only(&self) -> Option<BrokerGroup> {
        let read_endpoints = ReadEndpoints::of_members(&[(MASTER_ID, self.master.clone()?)].into());
        Some(BrokerGroup { read_endpoints, ..self.clone() })
    }

    fn failed(&self, operation: &str, source: RequestError) -> AdminError {
        AdminError::Server { operation: format!("{operation} on {}", self.name), source }
    }
}

/// Returns the broker groups, sorted by name. Waits briefly for brokers to register if the name server knows none.
///
/// # Errors
/// Also fails if there are no groups.
pub async fn broker_groups(routes: &Routes) -> Result<Vec<BrokerGroup>, AdminError> {
    let (admin, deadline) = (Admin::new(routes.clone()), Instant::now() + REGISTRATION_TIMEOUT);
    loop {
        let groups = groups(&admin.cluster_info().await?, routes.cluster());
        if !groups.is_empty() {
            return Ok(groups);
        }
        if Instant::now() >= deadline {
            let cluster = routes.cluster().unwrap_or("any name").to_owned();
            return Err(AdminError::NoCluster { cluster, known: "none".to_owned() });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the broker groups for a change that must reach every master.
///
/// # Errors
/// Also fails if a broker group has no master, because the brokers would end up with different settings.
pub async fn broker_groups_with_masters(
    routes: &Routes,
    operation: &str,
) -> Result<Vec<BrokerGroup>, AdminError> {
    let brokers = broker_groups(routes).await?;
    let groups = without_master(&brokers).join(", ");
    if !groups.is_empty() {
        return Err(AdminError::MasterUnavailable { operation: operation.to_owned(), groups });
    }
    Ok(brokers)
}

/// Returns the broker groups that a name server has listed, all or those of one cluster.
pub fn groups(info: &ClusterInfo, cluster: Option<&str>) -> Vec<BrokerGroup> {
    let in_cluster =
        info.broker_addr_table.values().filter(|broker| cluster.is_none_or(|name| broker.cluster == name));
    let group = |broker: &BrokerData| BrokerGroup {
        name: broker.broker_name.clone(),
        master: broker.broker_addrs.get(&MASTER_ID).cloned(),
        read_endpoints: ReadEndpoints::of_members(&broker.broker_addrs),
    };
    in_cluster.filter(|broker| !broker.broker_addrs.is_empty()).map(group).collect()
}

/// Returns the names of the groups that have no master.
pub fn without_master(groups: &[BrokerGroup]) -> Vec<&str> {
    groups.iter().filter(|group| group.master.is_none()).map(|group| group.name.as_str()).collect()
}
