//! Tests the chart `gantry-cluster`: without values, and with `helm --wait`. Helm 4 judges custom resources by their status;
//! Helm 3 does not.

use std::process::Output;

use testkit::light;

use crate::cluster::{Cluster, LONG};
use crate::defaults;
use crate::install::root;
use crate::kube::{Kube, script};
use crate::tools::combined_output;

const VALUES: &str = r#"{"nameServers":{"replicas":1},"brokers":{"groups":1,"replicasPerGroup":1,"storage":{"size":"1Gi"},
    "config":{"mappedFileSizeCommitLog":"64MiB"},"rollout":{"window":[{"schedule":"0 2 29 2 *","duration":"1m"}]}}}"#;

/// The cluster without values starts while the others are tested.
pub fn helm(kube: &Kube, namespace: &str) -> String {
    let without_values = defaults::install(kube, namespace);
    let waited = wait(kube, namespace);
    format!("{waited}; {}", defaults::check(without_values))
}

fn wait(kube: &Kube, namespace: &str) -> String {
    let mut spec = serde_json::from_str(VALUES).expect("valid JSON");
    light::complete(&mut spec);

    let helm = |program: &str, args: &str| -> Output {
        let mut command = script();
        command.env("HELM", program).current_dir(root()).arg("helm").args(args.split_whitespace());
        command.args([
            "charts/gantry-cluster",
            "--wait",
            "-n",
            namespace,
            "--set-json",
            &format!("spec={spec}"),
        ]);
        command.output().expect("helm starts")
    };
    let cluster = |name: &str| Cluster::existing(kube, namespace, name);

    let no_class = "--timeout 15s --set spec.brokers.storage.storageClassName=none";
    let failed = helm("helm4", &format!("install bad {no_class}"));
    let printed = combined_output(&failed);
    assert!(
        !failed.status.success() && printed.contains("not ready"),
        "a cluster that cannot start: {printed}"
    );
    // The manual's command for Helm 3.
    let waited =
        kube.ctl_with(&format!("wait --for=condition=Ready rktmq/bad -n {namespace} --timeout=2s"), "");
    assert!(!waited.status.success());

    for (program, name) in [("helm4", "four"), ("helm", "three")] {
        let installed = helm(program, &format!("install {name} --timeout 180s"));
        assert!(installed.status.success(), "{}", combined_output(&installed));
        let cluster = cluster(name);
        if program == "helm4" {
            assert_eq!(cluster.condition("Ready").map(|(status, ..)| status).as_deref(), Some("True"));
        }
        cluster.wait_ready(LONG);
        let pods = cluster.identities("");
        let upgraded = helm(
            program,
            &format!("upgrade {name} --timeout 180s --set spec.brokers.resources.requests.cpu=5m"),
        );
        assert!(
            upgraded.status.success(),
            "an edit that waits for its window: {}",
            combined_output(&upgraded)
        );
        cluster.until_condition("Ready", "True", "WindowClosed", LONG);
        cluster.until_condition("ChangePending", "True", "WindowClosed", LONG);
        assert_eq!(cluster.identities(""), pods);
    }

    for (field, reason) in [("paused", "Paused"), ("stopped", "Stopped")] {
        let upgraded = helm(
            "helm4",
            &format!("upgrade four --timeout 120s --rollback-on-failure --set spec.{field}=true"),
        );
        assert!(upgraded.status.success(), "{field}: {}", combined_output(&upgraded));

        let (status, found, _) = cluster("four").condition("Ready").expect("Helm has waited for it");
        assert_eq!((status.as_str(), found.as_str()), ("True", reason));
    }
    assert_eq!(cluster("four").pods("four").len(), 0);
    "Helm 4 fails for a cluster that cannot start, and accepts a pause and a stop; Helm 3 and 4 upgrade while the window is closed"
        .to_owned()
}
