//! Describes the persisted state of a cluster in `Controller` mode: controller identities, failovers and log epochs.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use protocol::bodies::kv_table::KvTable;
use protocol::bodies::replicas_info::BrokerReplicasInfo;
use protocol::codes::{RequestCode, ResponseCode};
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use serde_json::Value;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::command::gantry;
use tests::connection::Connection;

/// Makes member 0 of each group master, waits until its whole log is confirmed, and returns the state as lines of text.
pub fn snapshot(cluster: &Cluster) -> BTreeSet<String> {
    let shown = run_until_success(cluster, &["controllers"]);
    // Controllers that had forgotten the group would elect a master too.
    assert_ne!(shown["lastFailover"]["cause"], "Rebuilt");
    let (groups, replicas) = cluster.topology();
    for group in 0..groups {
        run_until_success(cluster, &["switchover", &group.to_string(), "--to", "0"]);
    }
    // A write acknowledged in this epoch confirms all earlier records.
    run_until_success(cluster, &["topic", "create", "Today"]);
    let mut lines = BTreeSet::from([format!("controllers {}", shown["controllers"]["identity"])]);
    let controllers = shown["controllers"]["members"].as_array().unwrap().iter();
    lines.extend(controllers.map(|member| format!("controller {} {}", member["pod"], member["nodeId"])));
    lines.extend(failovers(cluster));
    for member in
        (0..groups).flat_map(|group| (0..replicas).map(move |ordinal| cluster.member(group, ordinal)))
    {
        // The broker rewrites this file in each epoch, so it shows what was read from the archive.
        let file = fs::read(cluster.data().join(&member).join("store/epochs.json")).unwrap();
        let persisted: Value = serde_json::from_slice(&file).unwrap();
        let epochs = persisted["epochs"].as_array().unwrap().windows(2);
        lines.extend(epochs.map(|pair| {
            format!("epoch {member} {}: {} to {}", pair[0]["epoch"], pair[0]["begin"], pair[1]["begin"])
        }));
    }
    lines
}

/// Lists the changes of master that the leader of the controllers has recorded.
fn failovers(cluster: &Cluster) -> Vec<String> {
    let call = |address: &str, code, body: &[u8]| {
        Connection::connect(address)?.signing(Some(cluster.inner_user())).call(code, &NoFields, body)
    };
    let info = call(&cluster.broker(0), RequestCode::GET_BROKER_RUNTIME_INFO, b"").unwrap();
    let controllers = KvTable::decode(&info.body).unwrap().table.remove("controllerAddr").unwrap();
    let response = until("a response from the leader", || {
        let request = |address| call(address, RequestCode::CONTROLLER_GET_SYNC_STATE_DATA, b"[]").ok();
        let mut responses = controllers.split(';').filter_map(request);
        responses.find(|response| response.code == ResponseCode::SUCCESS)
    });
    let mut lines = Vec::new();
    for (group, info) in BrokerReplicasInfo::decode(&response.body).unwrap().replicas_info_table {
        let failovers = info.failovers.iter().map(|failover| serde_json::to_string(failover).unwrap());
        lines.extend(failovers.map(|failover| format!("failover {group} {failover}")));
    }
    lines
}

/// Repeats a command until it succeeds.
fn run_until_success(cluster: &Cluster, args: &[&str]) -> Value {
    until(&args.join(" "), || {
        let mut command = Command::new(gantry());
        let output =
            command.args(args).args(["--output", "json", "-n", &cluster.name_server(0)]).output().unwrap();
        if output.status.success() {
            Ok(serde_json::from_slice(&output.stdout).unwrap())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    })
}
