//! A Java cluster outside of Kubernetes is replaced by one inside. Its clients stay outside, and come in by node ports.

use tests::migration::{Load, Migration, OldCluster, SETTINGS};

use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::Kube;
use crate::tools;

/// This host, as nodes and pods reach it (tests/kube/control.sh).
pub const HOST: &str = "10.197.0.254";

/// Runs every migration stage and its rollback, killing each once. No pod may restart.
pub fn migrate(kube: &Kube, namespace: &str) -> String {
    let more = "    autoCreateTopics: true
  listeners:
  - { name: internal, type: PodService, port: 10911 }
  - { name: node, type: NodePort, port: 20911, nodePort: { addressType: InternalIP } }
";
    let settings = SETTINGS.map(|(key, value)| format!("{key}: \"{value}\", ")).concat();
    let manifest = Manifest { groups: 2, more, ..Manifest::named("new") }
        .text()
        .replace("config: { ", &format!("config: {{ {settings}"))
        .replace("nameServers: { ", "nameServers: { externalListener: node, ");
    let cluster = Cluster::apply(kube, namespace, &manifest);
    let old = OldCluster::start("5.3", HOST);
    cluster.wait_ready(LONG);
    let pods = cluster.identities("");

    let command = |words: &[&str]| tools::command(namespace, words);
    let mut migration = Migration::start(&old, &command, Load::LIGHT);
    migration.migrate_and_roll_back();
    let figures = migration.replace();

    let registered = old.brokers();
    let on_nodes = registered.iter().filter(|address| address.starts_with("10.197.0.1"));
    assert_eq!(on_nodes.count(), 4, "the old name server gives the listener's addresses: {registered:?}");
    assert_eq!(cluster.identities(""), pods, "nothing has restarted");
    figures
}
