//! Prints diagnostics after a failed scenario, removes leftover namespaces, and collects errors from the operator's
//! log.

use std::path::Path;
use std::time::Duration;

use crate::install::SYSTEM;
use crate::kube::{Kube, script, until};

/// Prints what helps to understand a failed scenario.
pub fn describe(kube: &Kube, namespace: &str) {
    for args in [
        format!("get rocketmqclusters,statefulsets,pods,pvc,services -o wide -n {namespace}"),
        format!("get rocketmqclusters -o yaml -n {namespace}"),
        format!("get events -n {namespace} --sort-by=.lastTimestamp"),
        format!("describe pods -n {namespace}"),
        format!("logs -n {SYSTEM} -l app.kubernetes.io/name=gantry-operator --prefix --tail=200"),
    ] {
        let output = kube.kubectl().args(args.split_whitespace()).output();
        let text =
            output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
        println!("--- kubectl {args}\n{text}");
    }
    let pods = kube.list(&format!("/api/v1/namespaces/{namespace}/pods"));
    for pod in pods.iter().map(crate::cluster::pod_name) {
        let log = kube.kubectl().args(["logs", "-n", namespace, pod, "--tail=40"]).output();
        let text = log.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
        println!("--- end of the log of {pod}\n{text}");
    }
}

/// Saves a namespace's objects and events, and the whole logs of its pods and of the operator, in `dir`.
pub fn save(kube: &Kube, namespace: &str, dir: &Path) {
    let kinds = "rocketmqclusters,pods,services,endpointslices,events";
    let output = kube.kubectl().args(["get", kinds, "-o", "yaml", "-n", namespace]).output();
    let objects = output.map(|output| output.stdout).unwrap_or_default();
    std::fs::write(dir.join("objects.yaml"), objects).expect("the directory is writable");

    copy_logs(namespace, dir);
    copy_logs(SYSTEM, dir);
}

/// Copies the logs of a namespace's pods into `dir`. Those of a pod that is deleted meanwhile are left out.
pub fn copy_logs(namespace: &str, dir: &Path) {
    let _ = script().args(["logs", namespace]).arg(dir.join("pods")).output();
}

/// Removes what an earlier run left.
pub fn remove(kube: &Kube, namespace: &str) {
    let path = format!("/api/v1/namespaces/{namespace}");
    if kube.get(&path).is_none() {
        return;
    }
    kube.ctl(&format!("delete namespace {namespace} --wait=false --ignore-not-found"));
    until(&format!("namespace {namespace} is gone"), Duration::from_secs(120), || {
        kube.get(&path).map_or(Ok(()), |left| Err(left["status"].to_string()))
    });
}

/// Returns the ERROR lines in the logs of the operator's pods; each would need an administrator's action. Errors of the
/// Kubernetes client are excluded: requests fail while the API server is down, and the operator retries them.
pub fn operator_errors(kube: &Kube) -> Vec<String> {
    let pods = kube.list(&format!("/api/v1/namespaces/{SYSTEM}/pods"));
    let mut lines = Vec::new();
    for pod in pods.iter().map(crate::cluster::pod_name) {
        for previous in ["--previous=false", "--previous=true"] {
            let output = kube.kubectl().args(["logs", "-n", SYSTEM, pod, previous]).output();
            let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
            let is_operator_error = |line: &&str| line.contains("ERROR") && !line.contains(" kube_client");
            lines.extend(text.unwrap_or_default().lines().filter(is_operator_error).map(str::to_owned));
        }
    }
    lines
}
