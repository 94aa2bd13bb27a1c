//! Ordered producers in every language, while the broker groups change and while the cluster is upgraded.

use std::process::Command;

use serde_json::{Value, json};
use testkit::campaign::seed;
use tests::application_ledger::ordered::steps::{Expected, Pauses};
use tests::application_ledger::ordered::{
    INTERVAL, Platform, Run, Topic, manifest, results_dir, scaling, spec,
};

use crate::cluster::{Cluster, LONG};
use crate::install::VERSION;
use crate::kube::{Kube, script};
use crate::lost_node::application::{create_pod, ledger_command, until_running};
use crate::upgrade::{self, RELEASE, for_release, install_release};
use crate::{diagnostics, kills, tools};

const POD: &str = "application";
const CLIENTS_NODE: u32 = 3;

/// Scales out and in, and kills a master and the operator during each step.
pub fn kills(kube: &Kube, namespace: &str) -> String {
    run(kube, namespace, scaling::quick_spec(), |run| scaling::with_kills(run, seed()))
}

/// Upgrades the operator and then the cluster, rolls both back, and upgrades them again. It replaces the installation
/// that the other scenarios share.
pub fn upgrade(kube: &Kube, namespace: &str) -> String {
    install_release(kube);
    let mut spec = spec("Controller");
    spec["version"] = json!(RELEASE);
    spec["brokers"]["scaleOut"] = json!({ "readOnlyTime": "3s" });
    // The worker threads follow from the request, and both operators must choose the same number.
    spec["brokers"]["resources"] = json!({ "requests": { "cpu": "50m" } });

    run(kube, namespace, spec, |run| {
        run.lag_on(&[0]);
        replace_operator(run, "upgrade the operator", VERSION)?;
        set_version(run, "upgrade the cluster", VERSION)?;
        set_version(run, "roll back the cluster", RELEASE)?;
        replace_operator(run, "roll back the operator", RELEASE)?;
        replace_operator(run, "operator again", VERSION)?;
        set_version(run, "cluster again", VERSION)?;

        // This would move keys if the topic had lost its list on the way.
        run.begin("scale 2 to 3", Expected::NO_MOVE);
        run.platform.scale(3);
        run.await_settled(3)?;
        run.await_routes()
    })
}

fn replace_operator(run: &mut Run<'_, Cluster<'_>>, step: &'static str, version: &str) -> Result<(), String> {
    run.begin(step, Expected::NO_MOVE.pausing(Pauses::WithoutFailures));
    upgrade::replace_operator(run.platform, version);
    run.await_routes()?;
    run.await_settled(2)
}

fn set_version(run: &mut Run<'_, Cluster<'_>>, step: &'static str, version: &str) -> Result<(), String> {
    run.begin(step, Expected::NO_MOVE.pausing(Pauses::WithoutFailures));
    upgrade::set_version(run.platform, version);
    run.await_routes()
}

fn run(
    kube: &Kube,
    namespace: &str,
    mut spec: Value,
    schedule: impl FnOnce(&mut Run<'_, Cluster<'_>>) -> Result<(), String>,
) -> String {
    spec["controllers"]["replicas"] = json!(3);
    let text = if spec["version"] == RELEASE { for_release(&manifest(&spec)) } else { manifest(&spec) };
    let mut cluster = Cluster::apply(kube, namespace, &text);
    create_pod(&cluster, POD, CLIENTS_NODE);
    cluster.until_settled(LONG);
    until_running(&cluster, POD);

    let dir = results_dir(namespace);
    let command = ledger_command(&cluster, POD, INTERVAL);
    let failures = Run::start(&mut cluster, command, Topic::Fifo, &dir).execute(&dir, schedule);
    diagnostics::save(kube, namespace, &dir);

    assert!(failures.is_empty(), "{}\nthe record and the logs are in {}", failures.join("\n"), dir.display());
    format!("nothing lost or reordered; see {}", dir.display())
}

impl Platform for Cluster<'_> {
    fn cluster(&self) -> Value {
        self.get().unwrap_or_default()
    }

    fn scale(&mut self, groups: u32) {
        Cluster::scale(self, groups);
    }

    fn gantry(&self, arguments: &[&str]) -> Command {
        // The namespace may have other clusters. Commands about the whole cluster take its name as an argument.
        let is_named = arguments.contains(&self.name.as_str());
        let cluster: &[&str] = if is_named { &[] } else { &["--cluster", &self.name] };
        tools::command(&self.namespace, &[arguments, cluster].concat())
    }

    fn kill_member(&self, member: &str) -> bool {
        let output = script().args(["kill", "-n", &self.namespace, member]).output();
        output.is_ok_and(|output| output.status.success())
    }

    fn kill_operator(&mut self) {
        kills::kill_operator(self.kube);
    }
}
