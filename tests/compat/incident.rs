//! What the CLI and the console say about faults that Apache's clients cause. The applications are in `incident/src`.

mod on_call;
mod outcomes;

use std::fs;
use std::io::Write;

use tempfile::TempDir;
use testkit::wait::until;
use tests::cli::Cli;
use tests::cluster::Cluster;
use tests::command::{built_suite, spawn_with_log};
use tests::java;
use tests::options::Options;
use tests::process::KillOnDrop;

/// Starts two broker groups with elected masters.
fn start_cluster() -> Cluster {
    let config = [("recallMessageEnable", "true"), ("enablePropertyFilter", "true")];
    let options = Options {
        groups: 2,
        replicas: 2,
        replication: "mode: Controller",
        config: &config,
        ..Options::default()
    };
    let cluster = Cluster::from_manifest(
        &(options.manifest("shop")
            + "  controllers: { replicas: 1 }\n  proxy: { enabled: true, replicas: 1 }\n"),
    );
    cluster.wait_until_healthy();
    cluster
}

struct Application {
    process: KillOnDrop,
    home: TempDir,
}

impl Application {
    fn start(cluster: &Cluster) -> Application {
        let home = TempDir::new().unwrap();
        let mut command = java::application(&built_suite("ledger"), "incident.Main", home.path());
        command.args([cluster.name_server(0), cluster.proxy()]);
        Application { process: KillOnDrop(spawn_with_log(&mut command, &home.path().join("log"))), home }
    }

    fn run(&mut self, step: &str) {
        writeln!(self.process.stdin.as_mut().unwrap(), "{step}").unwrap();
        until(step, || {
            assert!(self.process.try_wait().unwrap().is_none(), "{}", self.log());
            self.log().contains(&format!("done {step}\n"))
        });
    }

    /// Returns how often a group's listener has ended with a result, `ok` or `failed`.
    fn attempts(&self, group: &str, key: &str, result: &str) -> usize {
        let line = format!("{group} {key} {result}");
        self.log().lines().filter(|logged| *logged == line).count()
    }

    fn log(&self) -> String {
        fs::read_to_string(self.home.path().join("log")).unwrap()
    }
}
