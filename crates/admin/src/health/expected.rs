//! Compares the registered brokers with the expected ones. Name servers unregister a dead broker, so a cluster that has
//! lost a whole group looks complete to them.

use std::collections::{BTreeMap, BTreeSet};

use client::routes::Routes;
use client::{Connections, broker, controllers, namesrv};
use protocol::bodies::replicas_info::ReplicasInfo;
use tokio::time::timeout;

use super::{Observed, Problem, Status, evaluate};
use crate::format::error_chain;
use crate::parallel::spawn_all;
use crate::topics::Admin;

/// The expected state of a cluster, from the operator or `gantry up`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expected {
    /// The broker groups that should be registered, each with its number of members.
    pub groups: BTreeMap<String, usize>,
    /// Problems that the operator or `gantry up` has found.
    pub problems: Vec<String>,
}

/// Returns the health of a cluster. Runs [`evaluate`], checks every name server, and compares with `expected` or, without
/// it, with the controllers' state.
pub async fn assess(routes: &Routes, observed: Vec<Observed>, expected: Option<Expected>) -> Status {
    let of_controllers = async {
        let reports = observed.iter().filter_map(|broker| broker.report.as_ref().ok());
        let lists = reports
            .filter_map(|report| report.stats.get(controllers::ADDRESSES))
            .filter(|_| expected.is_none());
        query_controllers(routes.connections(), lists.map(String::as_str).collect()).await
    };
    let (name_servers, elections) = tokio::join!(check_name_servers(routes), of_controllers);
    let mut status = evaluate(observed);
    let differences = match expected {
        Some(expected) => compare(&status, expected),
        None => compare_elections(&status, &elections),
    };
    status.problems.extend(differences.into_iter().chain(name_servers));
    status
}

/// Returns the broker groups that should exist and have no registered broker, as far as that can be found out.
pub async fn missing_groups(routes: &Routes, expected: Option<Expected>) -> Vec<String> {
    let Ok(info) = Admin::new(routes.clone()).cluster_info().await else { return Vec::new() };
    let mut registered = info.broker_addr_table;
    registered.retain(|_, group| !group.broker_addrs.is_empty());
    let mut groups: Vec<String> = match expected {
        Some(expected) => expected.groups.into_keys().collect(),
        None => {
            let first_group =
                registered.values().find(|group| routes.cluster().is_none_or(|name| name == group.cluster));
            let stats = async {
                let client =
                    routes.connections().to(first_group?.broker_addrs.values().next()?).await.ok()?;
                broker::runtime_info(&client).await.ok()?.remove(controllers::ADDRESSES)
            };
            let list = timeout(controllers::TIMEOUT, stats).await.ok().flatten();
            let elections =
                query_controllers(routes.connections(), list.as_deref().into_iter().collect()).await;
            elections.into_iter().filter(|(_, group)| is_down(group)).map(|(name, _)| name).collect()
        }
    };
    groups.retain(|group| !registered.contains_key(group));
    groups
}

fn compare(status: &Status, expected: Expected) -> Vec<Problem> {
    let fewer = expected.groups.iter().filter_map(|(name, wanted)| {
        let is_reported =
            || status.problems.iter().any(|problem| problem.incomplete_group() == Some(name.as_str()));
        match status.rows.iter().filter(|row| row.group == *name).count() {
            0 => Some(Problem::MissingGroup { group: name.clone() }),
            count if count < *wanted && !is_reported() => {
                Some(Problem::MissingReplicas { group: name.clone(), count, wanted: *wanted })
            }
            _ => None,
        }
    });
    fewer.chain(expected.problems.into_iter().map(Problem::Condition)).collect()
}

fn compare_elections(status: &Status, elections: &BTreeMap<String, ReplicasInfo>) -> Vec<Problem> {
    let differences = elections.iter().filter_map(|(name, group)| {
        let mut rows = status.rows.iter().filter(|row| row.group == *name).peekable();
        if rows.peek().is_none() {
            return is_down(group).then(|| Problem::MissingGroup { group: name.clone() });
        }
        let seen = rows.filter_map(|row| Some(row.election.as_ref()?.epoch)).max()?;
        // 0 is before the first election; the response caps an epoch at the largest value of 32 bits.
        let known = group.master_epoch;
        (known > 0 && known < i32::MAX && seen > u64::from(known.unsigned_abs()))
            .then(|| Problem::StateLost { group: name.clone(), seen, known })
    });
    differences.collect()
}

/// A group with live members that is not registered here may belong to other name servers.
fn is_down(group: &ReplicasInfo) -> bool {
    !group.in_sync_replicas.iter().chain(&group.not_in_sync_replicas).any(|replica| replica.alive)
}

async fn check_name_servers(routes: &Routes) -> Vec<Problem> {
    let check = |address: &String| {
        let (connections, address) = (routes.connections().clone(), address.clone());
        async move {
            let call = async { namesrv::cluster_info(&connections.to(&address).await?).await };
            let error = call.await.err().filter(|error| error.response_code().is_none())?;
            Some(Problem::NameServerUnreachable { address, error: error_chain(&error) })
        }
    };
    spawn_all(routes.name_servers().iter().map(check)).await.into_iter().flatten().collect()
}

/// Returns the groups that the leader of each list of controllers knows; none if it cannot be reached.
async fn query_controllers(
    connections: &Connections,
    lists: BTreeSet<&str>,
) -> BTreeMap<String, ReplicasInfo> {
    let mut groups = BTreeMap::new();
    for list in lists {
        groups.extend(controllers::state(connections, list).await.unwrap_or_default());
    }
    groups
}

#[cfg(test)]
mod tests {
    use protocol::bodies::replicas_info::Replica;

    use super::super::BrokerReport;
    use super::super::tests::texts;
    use super::*;

    /// Group `a` with its master alone, in epoch 3.
    fn status() -> Status {
        let stats = [("memberId", "0"), ("masterEpoch", "3"), ("syncStateSet", "0")];
        let report = Ok(BrokerReport::read(
            &stats.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
            None,
        ));
        let [cluster, group, address] = ["C", "a", "h:1"].map(str::to_owned);
        evaluate(vec![Observed { cluster, group, id: 0, address, report, denied: false }])
    }

    #[test]
    fn missing_groups_and_members_are_reported() {
        let groups = [("a".to_owned(), 2), ("b".to_owned(), 2)].into();
        assert_eq!(
            texts(&compare(&status(), Expected { groups, problems: vec!["more".to_owned()] })),
            ["a has 1 of its 2 replicas", "b is missing: none of its brokers is registered", "more"]
        );
    }

    #[test]
    fn controllers_reveal_a_group_that_is_down_and_their_own_outdated_state() {
        let problems = |name: &str, master_epoch, alive| {
            let in_sync_replicas = vec![Replica { alive, ..Replica::default() }];
            let group = ReplicasInfo { master_epoch, in_sync_replicas, ..ReplicasInfo::default() };
            texts(&compare_elections(&status(), &[(name.to_owned(), group)].into())).concat()
        };
        assert_eq!(problems("b", 1, false), "b is missing: none of its brokers is registered");
        assert!(
            problems("a", 2, true).starts_with("StateLost: a is in epoch 3 and the controllers know only 2")
        );
        assert_eq!([problems("b", 1, true), problems("a", 3, true), problems("a", 0, true)], [""; 3]);
    }
}
