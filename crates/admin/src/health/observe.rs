//! Collects the runtime state of all registered brokers.

use client::RequestError;
use client::broker;
use client::routes::Routes;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::codes::ResponseCode;
use tokio::task::JoinSet;

use super::{BrokerReport, Observed};
use crate::AdminError;
use crate::format::error_chain;
use crate::topics::Admin;

/// Queries all brokers concurrently, or those of one cluster. The entry of a broker that fails holds its error.
///
/// # Errors
/// No name server responds, or the cluster is unknown.
pub async fn observe(routes: &Routes, cluster: Option<&str>) -> Result<Vec<Observed>, AdminError> {
    let admin = Admin::new(routes.clone());
    let info = match cluster {
        Some(cluster) => admin.cluster_info_with(cluster).await?,
        None => admin.cluster_info().await?,
    };
    let wanted = |broker: &Observed| cluster.is_none_or(|name| name == broker.cluster);
    let mut tasks = JoinSet::new();
    for broker in brokers(info).filter(wanted) {
        let routes = routes.clone();
        tasks.spawn(async move {
            let report = fetch_report(&routes, &broker.address).await;
            let denied = report
                .as_ref()
                .is_err_and(|error| error.response_code() == Some(ResponseCode::NO_PERMISSION));
            Observed { report: report.map_err(|error| error_chain(&error)), denied, ..broker }
        });
    }
    Ok(tasks.join_all().await)
}

fn brokers(info: ClusterInfo) -> impl Iterator<Item = Observed> {
    info.broker_addr_table.into_values().flat_map(|group| {
        group.broker_addrs.into_iter().map(move |(id, address)| Observed {
            cluster: group.cluster.clone(),
            group: group.broker_name.clone(),
            id,
            address,
            report: Err("not asked yet".to_owned()),
            denied: false,
        })
    })
}

async fn fetch_report(routes: &Routes, address: &str) -> Result<BrokerReport, RequestError> {
    let client = routes.connections().to(address).await?;
    // Query both concurrently, so that the log end and the slave offsets are from the same moment.
    let (stats, ha_status) = tokio::join!(broker::runtime_info(&client), broker::ha_status(&client));
    let stats = stats?;
    let replication = match ha_status {
        Ok(replication) => Some(replication),
        // Brokers before 5.0 do not support the request.
        Err(error) if error.response_code().is_some() => None,
        Err(error) => return Err(error),
    };
    Ok(BrokerReport::read(&stats, replication))
}
