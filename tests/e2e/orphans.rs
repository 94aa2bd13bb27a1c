//! Deletes a cluster and applies it again: with `--cascade=orphan` under load, and then with only its volumes retained.

use std::time::Duration;

use testkit::light;

use crate::access::authority;
use crate::cluster::{Cluster, LONG, Manifest};
use crate::kube::{Kube, during, until};
use crate::load::Options;

pub fn orphans(kube: &Kube, namespace: &str) -> String {
    // Workload identity needs a service account of the user's own, which often has the cluster's name.
    kube.ctl(&format!("create serviceaccount kept -n {namespace}"));
    let manifest = Manifest { groups: 2, more: "  serviceAccountName: kept\n", ..Manifest::named("kept") };
    let (cluster, load) = Cluster::under_load(kube, namespace, &manifest, &Options::light());
    let (pods, trusted) = (cluster.identities(""), authority(&cluster));
    let same_pods = || {
        (cluster.identities("") == pods).then_some(()).ok_or_else(|| format!("{:?}", cluster.identities("")))
    };

    kube.ctl(&format!("delete rktmq kept -n {namespace} --cascade=orphan --timeout=120s"));
    during("no pod restarts without the cluster", Duration::from_secs(10), same_pods);
    kube.apply(namespace, &light::manifest(&manifest.text()));
    cluster.until_settled(LONG);
    during("no pod restarts for the adoption", Duration::from_secs(3), same_pods);
    let ledger = load.verify();
    assert_eq!(ledger.failed, 0, "sends failed: {:?}", ledger.failures);

    let delete = |expected: &str| {
        kube.ctl(&format!("delete rktmq kept -n {namespace} --cascade=foreground --timeout=180s"));
        until_left(&cluster, expected);
    };
    delete("secret/kept-ca");
    kube.apply(namespace, &light::manifest(&manifest.text()));
    cluster.until_settled(LONG);
    assert_eq!(authority(&cluster), trusted, "the CA lasts as long as the volumes");
    delete("secret/kept-ca");
    kube.ctl(&format!("delete pvc -n {namespace} -l gantry.rs/cluster=kept"));
    until_left(&cluster, "");
    format!("orphaned and adopted without a restart; the same CA after a deletion; {}", ledger.summary())
}

/// Waits until only these objects of the cluster are left, besides its volumes.
fn until_left(cluster: &Cluster<'_>, expected: &str) {
    let kinds = "statefulsets,pods,services,configmaps,secrets,pdb,networkpolicies";
    until(&format!("only [{expected}] is left"), LONG, || {
        let left =
            cluster.kube.ctl(&format!("get {kinds} -n {} -l gantry.rs/cluster -o name", cluster.namespace));
        if left.trim() == expected { Ok(()) } else { Err(left) }
    });
}
