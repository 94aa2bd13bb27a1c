//! Runs `gantry` commands against a cluster.

use std::process::{Command, Stdio};

use serde_json::Value;
use testkit::wait::until;

use crate::cluster::Cluster;
use crate::command::gantry;

/// A cluster as the CLI reaches it. The words of a command line are separated by single spaces.
pub trait Cli {
    fn name_servers(&self) -> String;

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(gantry());
        command.args(line.split(' ')).env("NAMESRV_ADDR", self.name_servers()).stdin(Stdio::null());
        command
    }

    /// Returns the exit status and what was written to standard output and standard error.
    fn run(&self, line: &str) -> (i32, String, String) {
        let output = self.command(line).output().expect("gantry runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr))
    }

    fn run_ok(&self, line: &str) -> String {
        let (status, stdout, stderr) = self.run(line);
        assert_eq!(status, 0, "gantry {line}: {stdout}{stderr}");
        stdout
    }

    fn json(&self, line: &str) -> Vec<Value> {
        let stdout = self.run_ok(&format!("{line} --output json"));
        stdout.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
    }

    /// Runs a command that must fail and returns its standard error.
    fn run_failing(&self, line: &str) -> String {
        let (status, _, stderr) = self.run(line);
        assert_eq!(status, 1, "gantry {line}: {stderr}");
        stderr
    }

    fn wait_until_healthy(&self) {
        until("all brokers to be there and in sync", || (self.run("status").0 == 0).then_some(()));
    }
}

impl Cli for Cluster {
    fn name_servers(&self) -> String {
        self.name_server(0)
    }
}
