//! Runs `deploy/production.yaml` on three nodes under load: each node is drained with the manual's commands, then one is
//! tainted by an autoscaler, and one is lost.

use serde_json::Value;

use crate::access::{PASSWORD, create_admin};
use crate::cluster::{Cluster, LONG, pod_name};
use crate::examples::example;
use crate::kube::{Kube, until};
use crate::load::{Login, Options};
use crate::say;
use crate::tools::{combined_output, gantry};

pub fn production(kube: &Kube, namespace: &str) -> String {
    create_admin(kube, namespace, "orders-admin");
    let manifest =
        example("production").replace("size: 100Gi\n", "size: 100Gi\n      storageClassName: movable\n");
    let manifest =
        manifest.replace("  controllers:\n", "  controllers:\n    storage: { storageClassName: movable }\n");
    let cluster = Cluster::apply_unchanged(kube, namespace, &manifest);
    cluster.wait_ready(LONG);
    let login = Login { client_config: "orders-client", user: "admin", password: PASSWORD };
    let load = cluster.load(&Options { login: Some(login), ..Options::light() });

    for node in ["node1", "node2", "node3"] {
        for command in drain_commands() {
            let mut command = command.replace("NODE", node).replace("NAME", "orders");
            // The load stays where it is.
            command.push_str(if command.starts_with("drain") {
                " --pod-selector=app!=load --timeout=300s"
            } else {
                ""
            });
            kube.ctl(&format!("{command} -n {namespace}"));
        }
        say!("production", "{node} is drained: {}", load.status().summary());
    }
    let drained = load.status();
    assert_eq!(drained.failed, 0, "sends failed: {:?}", drained.failures);

    // The host reaches Services through node 1, and the load runs on node 3.
    let taint = |node: &str, suffix: &str| {
        kube.ctl(&format!("taint node {node} karpenter.sh/disrupted:NoSchedule{suffix}"))
    };
    for node in ["node1", "node3"] {
        taint(node, "");
    }
    until("all masters have left the tainted nodes", LONG, || {
        let is_master = |pod: &&Value| pod["metadata"]["labels"]["gantry.rs/role"] == "master";
        let pods = cluster.pods("orders-broker");
        let moved = pods.iter().filter(is_master).filter(|pod| pod["spec"]["nodeName"] == "node2");
        let moved = Vec::from_iter(moved.map(pod_name));
        (moved.len() == 3).then_some(()).ok_or_else(|| format!("only {moved:?}"))
    });
    for node in ["node1", "node3"] {
        taint(node, "-");
    }
    cluster.until_settled(LONG);

    let outage = kube.without_node(2);
    until("explain names the lost node", LONG, || {
        let printed = combined_output(&gantry(namespace, &["explain", "orders"]));
        printed.contains("node2 is NotReady, with 6 pods").then_some(()).ok_or(printed)
    });
    until("a warning has the cause of the failover", LONG, || {
        let events =
            kube.ctl(&format!("get events -n {namespace} --field-selector type=Warning,reason=Failover"));
        events.contains("MasterSilent").then_some(()).ok_or(events)
    });
    assert_eq!(cluster.status()["lastFailover"]["cause"], "MasterSilent");
    drop(outage);
    cluster.until_settled(LONG);
    let ledger = load.verify();
    cluster.patch(r#"{"deletion": {"protection": false}}"#);
    format!(
        "3 nodes drained without a failed send; masters left tainted nodes; a lost node named; {}",
        ledger.summary()
    )
}

/// Returns the arguments of the manual's commands for one node.
fn drain_commands() -> Vec<&'static str> {
    let page = include_str!("../../docs/operate/maintenance.md");
    let (_, section) = page.split_once("\n## Drain a node\n").expect("the manual's section");
    let block = section.split("```").nth(1).expect("its commands");
    let commands = Vec::from_iter(block.lines().filter_map(|line| line.strip_prefix("kubectl ")));
    assert!(commands.iter().any(|command| command.starts_with("drain NODE")), "{block}");
    commands
}
