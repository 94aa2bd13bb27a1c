//! Tests the steps of docs/deploy/takeover.md: a pod replicates from a Java master outside Kubernetes, then a new cluster
//! takes over its volume.

use tests::migration::OldCluster;
use tests::takeover::{CONFIG, JAVA_CONFIG, Pending};

use crate::cluster::{Cluster, LONG, Manifest, is_ready};
use crate::install::PREFIX;
use crate::kube::{Kube, until};
use crate::migrate::HOST;

pub fn takeover(kube: &Kube, namespace: &str) -> String {
    let settings = |line: fn(&str, &str) -> String, of: &[(&str, &str)]| {
        of.iter().map(|(key, value)| line(key, value)).collect::<String>()
    };
    // Spaces separate the settings of a Java cluster.
    let word = |key: &str, value: &str| format!("{key}={} ", value.replace(' ', "\\u0020"));
    let old = OldCluster::single_at(HOST, &settings(word, &[CONFIG, JAVA_CONFIG].concat()));
    let (java, names) = (old.brokers().remove(0), old.name_server());
    let slave = include_str!("../../deploy/takeover/slave.yaml")
        .replace(
            "old-namesrv:9876",
            &(names.clone() + &settings(|key, value| format!("\n    {key}={value}"), CONFIG)),
        )
        .replace("image: ", &format!("image: {PREFIX}"));
    kube.apply(namespace, &slave);
    let pods = format!("/api/v1/namespaces/{namespace}/pods");
    until("the slave is ready", LONG, || {
        kube.get(&format!("{pods}/takeover-0")).filter(is_ready).ok_or(String::new())
    });
    let metric = |pod: &str, name: &str| {
        testkit::http::sum(&kube.ctl(&format!("get --raw {pods}/{pod}:5557/proxy/metrics")), name, "")
    };
    // The manual requires this pause between creating the last topic and stopping the master.
    let pending = Pending::create_on(&java, || std::thread::sleep(std::time::Duration::from_secs(11)));
    old.kill("broker0");
    kube.ctl(&format!("-n {namespace} delete pod takeover-0"));

    let more = "    groupNameTemplate: broker-{letter}
  clusterName: DefaultCluster
  listeners:
  - { name: internal, type: PodService, port: 10911 }
  - { name: node, type: NodePort, port: 20911, nodePort: { addressType: InternalIP } }
";
    let external = format!(
        "nameServers: {{ external: [\"{names}\"], externalAccess: ReadWrite, externalListener: node, "
    );
    let manifest = Manifest { groups: 1, storage: "size: 10Gi", more, ..Manifest::named("shop") }
        .text()
        .replace(
            "mappedFileSizeCommitLog: 64MiB",
            &settings(|key, value| format!("{key}: \"{value}\", "), CONFIG),
        )
        .replace("nameServers: { ", &external);
    let cluster = Cluster::apply(kube, namespace, &manifest);
    cluster.wait_ready(LONG);
    let master = until("the old name server knows both new members", LONG, || match &old.brokers()[..] {
        [master, _] if *master != java => Ok(master.clone()),
        others => Err(format!("{others:?}")),
    });
    pending.verify(&master, |name| metric(&cluster.broker(0, 0), name));
    "delayed, timer, half and popped messages were delivered once".to_owned()
}
