//! Tests two operators watching one namespace, as after a faulty installation: only one of them may manage a cluster.

use std::time::Duration;

use crate::cluster::{Cluster, LONG, Manifest};
use crate::install::{PREFIX, SYSTEM, helm};
use crate::kube::{Kube, during, until};
use crate::load::Options;

/// How long to check that a settled cluster stays unchanged.
const SETTLED: Duration = Duration::from_secs(20);
const SECOND: &str = "second-operator";

/// Installs a second operator, which must ignore the cluster and report that. Then transfers the cluster to it and
/// back.
pub fn two(kube: &Kube, namespace: &str) -> String {
    let manifest = Manifest::named("twice");
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    let second = Second::install(kube, namespace);
    let note = until("the second operator reports that it ignores the cluster", LONG, || {
        let events = kube.list(&format!("/apis/events.k8s.io/v1/namespaces/{namespace}/events"));
        let found = events.iter().find(|event| event["reason"] == "OtherOperator");
        found.map(|event| event["note"].to_string()).ok_or_else(|| format!("{} events", events.len()))
    });
    assert!(note.contains(&format!("operated by {SYSTEM}/gantry-operator")), "{note}");
    let logs = kube.ctl(&format!("logs -n {SYSTEM} -l app.kubernetes.io/instance={SECOND} --tail=-1"));
    assert!(logs.contains("leaves it alone"), "the log of the second operator: {logs}");
    let is_foreign =
        |line: &&str| line.contains("leaves it alone") && !line.contains(&format!("{namespace}/"));
    assert_eq!(logs.lines().find(is_foreign), None, "the second operator sees another scenario's cluster");
    cluster.scale(2);
    cluster.until_settled(LONG);
    load.until("the new group takes messages", LONG, |ledger| ledger.acknowledged_by("twice-broker-1") > 50);
    let before = cluster.uids("");
    during("a settled cluster is left alone", SETTLED, || {
        if cluster.uids("") == before {
            Ok(())
        } else {
            Err(format!("{before:?} are {:?}", cluster.uids("")))
        }
    });
    let owner = format!("{SYSTEM}/{SECOND}");
    kube.ctl(&format!("annotate rktmq -n {namespace} twice --overwrite gantry.rs/operator={owner}"));
    cluster.patch(r#"{"nameServers": {"replicas": 2}}"#);
    cluster.until_settled(LONG);
    // Otherwise the cluster waits five minutes for the uninstalled operator.
    kube.ctl(&format!(
        "annotate rktmq -n {namespace} twice --overwrite gantry.rs/operator={SYSTEM}/gantry-operator"
    ));
    drop(second);
    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "{:?}", ledger.failures);
    format!(
        "the second operator ignored the cluster, reported that, and managed it once annotated; {}",
        ledger.summary()
    )
}

/// The second Helm release, uninstalled on drop.
struct Second;

impl Second {
    /// It watches only `namespace`. Otherwise it could claim a new cluster of a concurrent scenario, which would then
    /// have no operator for five minutes after this one is uninstalled.
    fn install(kube: &Kube, namespace: &str) -> Second {
        helm(&format!(
            "upgrade --install {SECOND} charts/gantry-operator -n {SYSTEM} --set crds.enabled=false \
             --set image.prefix={PREFIX} --set watch.mode=List --set watch.namespaces[0]={namespace}"
        ));
        kube.ctl(&format!("rollout status -n {SYSTEM} deployment/{SECOND} --timeout=120s"));
        Second
    }
}

impl Drop for Second {
    fn drop(&mut self) {
        helm(&format!("uninstall {SECOND} -n {SYSTEM} --wait"));
    }
}
