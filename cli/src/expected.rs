//! The brokers that a cluster should have, according to the operator or `gantry up`. For commands that otherwise only
//! query name servers.

use std::time::Duration;

use admin::health::{Expected, missing_groups};
use client::routes::Routes;
use manifest::cluster::ClusterStatus;
use manifest::cluster::status::{ArchiveRole, GroupState};
use planner::observed::ObservedCluster;
use tokio::time::timeout;

use crate::managed_cluster::ManagedCluster;
use crate::output;
use crate::target::{self, Target};

/// Timeout for a fresh status from `gantry up`, which first queries its members. Some of them may hang.
const FRESH_STATUS_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for the cached status from `gantry up`.
const LATEST_STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the cluster behind these routes with its present status, if `gantry up` runs it.
pub async fn local_cluster(routes: &Routes) -> Option<ObservedCluster> {
    let runner = ManagedCluster::local(&routes.name_servers().join(";")).ok()?;
    timeout(FRESH_STATUS_TIMEOUT, runner.read()).await.ok()?.ok()
}

/// Extracts the expected broker groups and the known problems from a status.
pub fn from_status(status: &ClusterStatus) -> Expected {
    // Groups that join or leave are not registered all the time.
    let groups = status.brokers.group_statuses.iter();
    let groups = groups.filter(|group| matches!(group.state, GroupState::Active | GroupState::Draining));
    // Neither are those that read an archive.
    let follows = |index: i32| {
        let archive = status.archive.as_ref().and_then(|archive| archive.group(index.unsigned_abs()));
        archive.is_some_and(|archive| archive.role != ArchiveRole::Primary)
    };
    let groups = groups.filter(|group| !follows(group.index));
    Expected {
        groups: groups.map(|group| (group.name.clone(), group.members.len())).collect(),
        problems: planner::faults::of_status(status),
    }
}

/// Returns the broker groups that the cluster should have, and of which no broker is registered.
pub async fn unregistered_groups(arguments: &target::Arguments, routes: &Routes) -> Vec<String> {
    missing_groups(routes, latest(arguments).await.as_ref().map(from_status)).await
}

/// Warns if a whole broker group is missing, so that a command sees only a part of the cluster.
pub async fn warn_if_partial(arguments: &target::Arguments, routes: &Routes) {
    let missing = unregistered_groups(arguments, routes).await;
    if !missing.is_empty() {
        output::note(&format!(
            "gantry: the result covers only a part of the cluster: no broker of {} is registered; see gantry status",
            missing.join(", ")
        ));
    }
}

/// Returns the cluster of a command about a whole cluster, as the operator or `gantry up` last observed it.
pub async fn latest_cluster(arguments: &target::Arguments) -> Option<ObservedCluster> {
    latest_at(target::resolve(arguments, None).ok()?).await
}

/// Returns whether no `gantry up` on this machine runs these name servers.
pub async fn is_standalone(addresses: &str) -> bool {
    matches!(ManagedCluster::latest_local(addresses, LATEST_STATUS_TIMEOUT).await, Ok(None))
}

async fn latest(arguments: &target::Arguments) -> Option<ClusterStatus> {
    Some(latest_at(arguments.topics_target().ok()?).await?.status)
}

async fn latest_at(target: Target) -> Option<ObservedCluster> {
    let cluster = match target {
        Target::NameServer { address, .. } => {
            ObservedCluster::read(&ManagedCluster::latest_local(&address, LATEST_STATUS_TIMEOUT).await.ok()??)
                .ok()?
        }
        kubernetes => ManagedCluster::connect(kubernetes).await.ok()?.1,
    };
    Some(cluster)
}
