//! `gantry controllers` for servers that neither an operator nor `gantry up` reports on. It asks the controllers that
//! the brokers name, and has addresses where a status has pods.

use admin::failovers::{controller_lists, elections};
use anyhow::anyhow;
use client::controllers::{self, Role};
use client::routes::Routes;
use planner::observed::ObservedCluster;
use protocol::bodies::replicas_info::{Replica, ReplicasInfo};
use serde_json::{Value, json};

/// Returns the part of a cluster's status that describes controllers and masters.
pub async fn observe(routes: &Routes) -> anyhow::Result<ObservedCluster> {
    let failed = |gap| anyhow!("read the controllers: {gap}; gantry status shows the masters");
    let lists = controller_lists(routes).await?.map_err(failed)?;

    let mut members = Vec::new();
    for address in lists.iter().flat_map(|list| controllers::addresses(list)) {
        let role = match controllers::role(routes.connections(), address).await {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Denied | Role::Unreachable => "unknown",
        };
        members.push(json!({ "pod": address, "role": role, "ready": role != "unknown" }));
    }
    let ready = members.iter().filter(|member| member["ready"] == true).count();
    let leader = members.iter().find(|member| member["role"] == "leader").map(|member| &member["pod"]);

    // If none responds, a firewall is as likely as an outage.
    let (groups, gap) = elections(routes.connections(), &lists).await;
    if let Some(gap) = gap.filter(|_| ready == 0 || leader.is_some()) {
        return Err(failed(gap));
    }

    let groups = groups.iter().enumerate().map(|(index, (name, info))| group_status(index, name, info));
    let status = json!({
        "controllers": { "replicas": members.len(), "ready": ready, "leader": leader, "initialized": leader.is_some(), "members": members },
        "brokers": { "groupStatuses": Value::from_iter(groups) },
    });
    let name = routes.cluster().unwrap_or_default().to_owned();
    Ok(ObservedCluster { name, status: serde_json::from_value(status)?, ..ObservedCluster::default() })
}

fn group_status(index: usize, name: &str, info: &ReplicasInfo) -> Value {
    // Controllers number the replicas from 1.
    let number = |replica: &Replica| replica.broker_id.saturating_sub(1);
    let member = |replica| json!({ "ordinal": number(replica), "pod": replica.broker_address, "ready": replica.alive });
    json!({
        "index": index, "name": name, "master": info.master_address, "epoch": info.master_epoch,
        "inSync": Value::from_iter(info.in_sync_replicas.iter().map(number)),
        "members": Value::from_iter(info.in_sync_replicas.iter().chain(&info.not_in_sync_replicas).map(member)),
    })
}
