//! Lists the broker groups of a cluster and sends requests to their members.

use std::time::Duration;

use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{BrokerData, MASTER_ID};
use tokio::time::Instant;

use crate::admin::{Admin, AdminError};
use crate::error::RequestError;
use crate::readers::Readers;
use crate::routes::Routes;
use crate::{Client, Connections};

/// Time that brokers get to register with a name server that has just started, and the poll interval.
const REGISTERED_WITHIN: Duration = Duration::from_secs(3);
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// A broker group with at least one registered member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerGroup {
    /// Broker name.
    pub name: String,
    /// Address of the master. Updates require one.
    pub master: Option<String>,
    readers: Readers,
}

impl BrokerGroup {
    /// Sends a request to the master, or to a slave if the master does not respond.
    ///
    /// # Errors
    /// If no member responds, the first error, with the operation and the group name.
    pub async fn ask<T, F>(
        &self,
        connections: &Connections,
        doing: &str,
        ask: impl Fn(Client) -> F,
    ) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        self.readers.clone().ask(connections, ask).await.map_err(|source| self.failed(doing, source))
    }

    /// Sends a request to the master only.
    ///
    /// # Errors
    /// Also fails if no master is registered.
    pub async fn ask_master<T, F>(
        &self,
        connections: &Connections,
        doing: &str,
        ask: impl FnOnce(Client) -> F,
    ) -> Result<T, AdminError>
    where
        F: Future<Output = Result<T, RequestError>>,
    {
        let Some(master) = &self.master else {
            return Err(AdminError::MasterAway { doing: doing.to_owned(), groups: self.name.clone() });
        };
        let asked = match connections.to(master).await {
            Ok(client) => ask(client).await,
            Err(error) => Err(error.into()),
        };
        asked.map_err(|source| self.failed(doing, source))
    }

    fn failed(&self, doing: &str, source: RequestError) -> AdminError {
        AdminError::Server { doing: format!("{doing} on {}", self.name), source }
    }
}

/// Returns the broker groups, sorted by name. Waits briefly for brokers to register if the name server knows none.
///
/// # Errors
/// Also fails if there are no groups.
pub async fn broker_groups(routes: &Routes) -> Result<Vec<BrokerGroup>, AdminError> {
    let (admin, give_up) = (Admin::new(routes.clone()), Instant::now() + REGISTERED_WITHIN);
    loop {
        let groups = groups(&admin.cluster_info().await?, routes.cluster());
        if !groups.is_empty() {
            return Ok(groups);
        }
        if Instant::now() >= give_up {
            let cluster = routes.cluster().unwrap_or("any name").to_owned();
            return Err(AdminError::NoCluster { cluster, known: "none".to_owned() });
        }
        tokio::time::sleep(ASK_AGAIN).await;
    }
}

/// Returns the broker groups that a name server has listed, all or those of one cluster.
pub fn groups(info: &ClusterInfo, cluster: Option<&str>) -> Vec<BrokerGroup> {
    let ours =
        info.broker_addr_table.values().filter(|broker| cluster.is_none_or(|name| broker.cluster == name));
    let group = |broker: &BrokerData| BrokerGroup {
        name: broker.broker_name.clone(),
        master: broker.broker_addrs.get(&MASTER_ID).cloned(),
        readers: Readers::of_members(&broker.broker_addrs),
    };
    ours.filter(|broker| !broker.broker_addrs.is_empty()).map(group).collect()
}

/// Returns the names of the groups that have no master.
pub fn without_master(groups: &[BrokerGroup]) -> Vec<&str> {
    groups.iter().filter(|group| group.master.is_none()).map(|group| group.name.as_str()).collect()
}
