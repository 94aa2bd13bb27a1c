//! Runs the benchmarked servers as processes pinned to one CPU: Gantry's broker with a name server, or the mock. Each
//! starts with new files, which are removed when it stops.

mod admin;
mod cluster;
mod gantry;
mod mock;
mod ports;
mod process;
mod security;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::cpu;
use crate::load::Target;
use crate::mock::Ack;
pub use admin::{create_topic, create_topic_with, exchange, log_end, max_offset, put};
pub use cluster::Cluster;
pub use gantry::{Group, start as start_gantry};
pub use mock::start_on_segment as start_mock_on_segment;
pub use process::{Metrics, Process, exec};
pub use security::{Security, USER, add_user, set_acl};

/// The executable, data directory, CPUs and security settings used to run servers.
#[derive(Clone, Debug)]
pub struct Environment {
    /// Path of the `gantry` executable.
    pub program: PathBuf,
    /// Path of `gantry-broker`, or `None` for the broker within `program`.
    pub broker: Option<PathBuf>,
    /// Additional environment variables of the brokers.
    pub variables: Vec<(&'static str, String)>,
    /// Parent directory of the servers' data directories.
    pub data: PathBuf,
    /// The servers' CPU.
    pub server_cpu: usize,
    /// The load's CPU, the same one if there is no other.
    pub load_cpu: usize,
    /// All CPUs that the benchmarks may use.
    pub cpus: Vec<usize>,
    /// Whether the servers are limited to their CPU.
    pub is_pinned: bool,
    /// Whether Gantry's servers use TLS and ACLs.
    pub security: Security,
}

impl Environment {
    /// Creates the directory `data`. Brokers will be started from the directory `servers` if there is one, and everything
    /// else from the current executable.
    pub fn new(data: &Path, servers: Option<&Path>) -> Result<Self> {
        let broker = servers.map(|directory| directory.join("gantry-broker"));
        if let Some(path) = &broker {
            ensure!(
                path.is_file(),
                "--servers: {} does not exist; build it with `cargo build --release --package broker`",
                path.display()
            );
        }

        let cpus = cpu::allowed()?;
        fs::create_dir_all(data).with_context(|| format!("create the directory {}", data.display()))?;
        Ok(Self {
            program: std::env::current_exe().context("find this program")?,
            data: data.canonicalize().with_context(|| format!("find the directory {}", data.display()))?,
            broker,
            variables: Vec::new(),
            server_cpu: cpus[0],
            load_cpu: cpus[cpus.len() - 1],
            cpus,
            is_pinned: true,
            security: Security::default(),
        })
    }

    /// Returns a copy whose brokers have one more environment variable.
    pub fn with_variable(&self, name: &'static str, value: impl ToString) -> Self {
        let mut env = self.clone();
        env.variables.push((name, value.to_string()));
        env
    }

    /// Returns a copy whose brokers have `count` worker threads.
    pub fn with_workers(&self, count: usize) -> Self {
        self.with_variable("GANTRY_WORKER_THREADS", count)
    }

    /// Returns the command that starts a broker, without its settings file.
    pub fn broker_command(&self) -> Command {
        self.broker_command_under(&[])
    }

    /// Returns the command that starts a broker under another program, given with its arguments.
    pub fn broker_command_under(&self, tool: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.envs(self.variables.iter().cloned());
        if self.broker.is_none() && tool.is_empty() {
            command.args(["member", "broker"]);
            return command;
        }

        command.args(["bench", "exec", "--"]).args(tool);
        match &self.broker {
            Some(broker) => command.arg(broker),
            None => command.arg(&self.program).args(["member", "broker"]),
        };
        command
    }

    /// Creates an empty directory, removing any leftovers of an earlier run.
    pub fn fresh_directory(&self, name: &str) -> Result<PathBuf> {
        let path = self.data.join(name);
        if path.exists() {
            fs::remove_dir_all(&path).with_context(|| format!("remove {}", path.display()))?;
        }
        fs::create_dir(&path).with_context(|| format!("create {}", path.display()))?;
        Ok(path)
    }

    fn spawn(&self, mut command: Command) -> Result<Process> {
        command.stdin(Stdio::piped());
        let cpus = if self.is_pinned { &[self.server_cpu][..] } else { &self.cpus };
        let child = cpu::pinned_to(cpus, || {
            command.spawn().with_context(|| format!("start {}", command.get_program().display()))
        })?;
        Ok(Process::new(child))
    }
}

/// One side of a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Side {
    /// Gantry's broker.
    Gantry,
    /// The mock broker.
    Mock,
}

/// A running server with an empty topic and an optional replica.
pub struct Server {
    /// Connection settings for a load.
    pub target: Target,
    /// Where Gantry's replica serves clients.
    pub replica: Option<SocketAddr>,
    // The server that serves clients comes first. They are stopped in this order.
    members: Vec<Process>,
    name_server: Option<Process>,
    directory: Directory,
}

impl Server {
    /// Starts one side and creates the topic.
    pub fn start(side: Side, ack: Ack, env: &Environment) -> Result<Self> {
        match side {
            Side::Gantry => start_gantry(ack, env, env.broker_command()),
            Side::Mock => mock::start(ack, env),
        }
    }

    /// Returns the processes that are measured: the one that serves clients, then its replica if it has one.
    pub fn pids(&self) -> Vec<u32> {
        self.members.iter().map(Process::pid).collect()
    }

    /// Returns the metrics of the process that serves clients.
    pub fn metrics(&self) -> Result<Metrics> {
        self.members[0].metrics()
    }

    /// Returns the directory of all its files.
    pub fn directory(&self) -> &Path {
        &self.directory.0
    }

    /// Replaces the certificate files. Returns a target that trusts only the new certificate.
    pub fn replace_certificate(&self) -> Result<Target> {
        Ok(Target { tls: Some(security::replace_certificate(&self.directory.0)?), ..self.target.clone() })
    }

    /// Stops the server cleanly and removes its files. Returns the broker's log.
    pub fn stop(mut self) -> Result<String> {
        for process in self.members.iter_mut().chain(&mut self.name_server) {
            process.stop()?;
        }
        Ok(self.members[0].read_log())
    }
}

/// A server's data directory, removed on drop.
struct Directory(PathBuf);

impl Drop for Directory {
    fn drop(&mut self) {
        // If this fails, the next server that uses the directory removes it or reports the error.
        let _ = fs::remove_dir_all(&self.0);
    }
}
