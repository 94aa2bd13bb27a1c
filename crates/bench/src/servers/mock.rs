//! Starts the mock broker through hidden subcommands of the current executable.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use clap::ValueEnum;

use super::{Directory, Environment, Process, Server};
use crate::mock::{Ack, Source};

/// Starts the mock, and its replica if `ack` requires one.
pub fn start(ack: Ack, env: &Environment) -> Result<Server> {
    start_with(env, &["mock", "--ack", &name_of(&ack)])
}

/// Starts a mock that serves pulls from a segment of Gantry's log.
pub fn start_on_segment(segment: &Path, source: Source, env: &Environment) -> Result<Server> {
    let segment = segment.to_string_lossy();
    start_with(env, &["mock", "--ack", "written", "--segment", &segment, "--source", &name_of(&source)])
}

fn name_of(value: &impl ValueEnum) -> String {
    value.to_possible_value().expect("every variant has a command-line name").get_name().to_owned()
}

fn start_with(env: &Environment, arguments: &[&str]) -> Result<Server> {
    let directory = Directory(env.fresh_directory("mock")?);
    let (mock, ports) = start_one(env, &directory, arguments)?;
    let mut members = vec![mock];
    if let Some(port) = ports.get(1) {
        let master = format!("{}:{port}", Ipv4Addr::LOCALHOST);
        let (replica, _) = start_one(env, &directory, &["mock-replica", "--leader", &master])?;
        members.push(replica);
    }
    let port = ports.first().context("the mock did not print its port")?;
    let address = std::net::SocketAddr::from((Ipv4Addr::LOCALHOST, *port));
    Ok(Server { target: address.into(), replica: None, members, name_server: None, directory })
}

// Returns the process and the ports that it printed.
fn start_one(env: &Environment, directory: &Directory, arguments: &[&str]) -> Result<(Process, Vec<u16>)> {
    let mut command = Command::new(&env.program);
    command.arg("bench").args(arguments).arg("--data").arg(&directory.0).stdout(Stdio::piped());
    let mut process = env.spawn(command)?;
    let line = process.first_line()?;
    let Some(ports) = line.trim().strip_prefix("ready") else {
        bail!("the {} did not start, it printed {line:?}", arguments[0]);
    };
    let ports = ports.split_whitespace().map(str::parse).collect::<Result<_, _>>();
    Ok((process, ports.with_context(|| format!("read the ports of {line:?}"))?))
}
