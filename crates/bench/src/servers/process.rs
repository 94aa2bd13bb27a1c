//! A server's child process: waits for readiness, stops it, and ensures that it exits with its parent.

use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process, set_parent_process_death_signal};

/// How long a server may take to start; under callgrind it takes long.
pub const START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long it may take to stop, before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);
/// Poll interval while a server starts or stops.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Replaces this process with `program`, which is killed when the parent thread ends. A server's own binary does not
/// watch its standard input, and would outlive a killed benchmark.
pub fn exec(program: &OsString, arguments: &[OsString]) -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL)).context("tie the server to the benchmark")?;
    Err(Command::new(program).args(arguments).exec()).with_context(|| format!("start {}", program.display()))
}

/// A server's metrics at one time, in the text format of Prometheus.
#[derive(Default)]
pub struct Metrics(String);

impl Metrics {
    /// Returns how much a counter has grown, or `None` if the server does not export it.
    pub fn increase(&self, earlier: &Metrics, name: &str) -> Option<f64> {
        Some(self.value(name)? - earlier.value(name)?)
    }

    /// Returns the value of a metric's first series, or `None` if the server does not export it.
    pub fn value(&self, name: &str) -> Option<f64> {
        let line = self.0.lines().find(|line| line.split([' ', '{']).next() == Some(name))?;
        line.rsplit(' ').next()?.parse().ok()
    }
}

/// A child that ends with this process, and is killed when it is dropped.
pub struct Process {
    child: Child,
    health: Option<Health>,
}

/// The readiness probe's port, and the log to show if startup fails.
struct Health {
    port: u16,
    log: PathBuf,
}

impl Process {
    /// Wraps a child process whose standard input is piped.
    pub fn new(child: Child) -> Self {
        Self { child, health: None }
    }

    /// Sets the health port, and the log file to show if the process never becomes ready.
    pub fn with_health(mut self, port: u16, log: PathBuf) -> Self {
        self.health = Some(Health { port, log });
        self
    }

    /// Returns its process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the first line of its output, which must be piped.
    pub fn first_line(&mut self) -> Result<String> {
        let stdout = self.child.stdout.take().context("read the server's output: not piped")?;
        let mut line = String::new();
        BufReader::new(stdout).read_line(&mut line)?;
        Ok(line)
    }

    /// Returns its log, if it has one.
    pub fn read_log(&self) -> String {
        self.health.as_ref().and_then(|health| fs::read_to_string(&health.log).ok()).unwrap_or_default()
    }

    /// Waits until the readiness probe succeeds.
    pub fn wait_until_ready(&mut self) -> Result<()> {
        self.wait_for_probe("/readyz")
    }

    /// Waits until it has opened its health port.
    pub fn wait_until_listening(&mut self) -> Result<()> {
        self.wait_for_probe("/livez")
    }

    fn wait_for_probe(&mut self, path: &str) -> Result<()> {
        let port = self.health.as_ref().context("wait for a server without a health port")?.port;
        self.wait_until(|| get(port, path))
    }

    /// Repeats a request to the starting server until it succeeds.
    pub(super) fn wait_until(&mut self, request: impl Fn() -> Result<String>) -> Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        while let Err(reason) = request() {
            if let Some(status) = self.child.try_wait()? {
                bail!("a server ended while it started, {status}:\n{}", self.read_log());
            }
            if Instant::now() > deadline {
                let limit = START_TIMEOUT.as_secs();
                bail!("a server was not ready within {limit} s: {reason}\n{}", self.read_log());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Returns its metrics. A process without a health port has none.
    pub fn metrics(&self) -> Result<Metrics> {
        let Some(health) = &self.health else { return Ok(Metrics::default()) };
        get(health.port, "/metrics").map(Metrics).context("read the server's metrics")
    }

    /// Sends SIGKILL, and does not wait for the process to exit.
    pub fn kill(&mut self) -> Result<()> {
        self.child.kill().context("kill a server")
    }

    /// Waits for the process to exit.
    pub fn wait(&mut self) -> Result<()> {
        self.child.wait().map(drop).context("wait for a server to exit")
    }

    /// Sends SIGTERM and waits for the process to exit.
    pub fn stop(&mut self) -> Result<()> {
        if self.child.try_wait()?.is_none() {
            kill_process(Pid::from_child(&self.child), Signal::TERM).context("stop a server")?;
        }

        let deadline = Instant::now() + STOP_TIMEOUT;
        while Instant::now() < deadline {
            if self.child.try_wait()?.is_some() {
                return Ok(());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        bail!("process {} did not stop within {} s", self.child.id(), STOP_TIMEOUT.as_secs())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail only when it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn get(health_port: u16, path: &str) -> Result<String> {
    request(health_port, &format!("GET {path}"), "\r\n")
}

pub(super) fn post(admin_port: u16, path: &str, token: &str, json: &str) -> Result<String> {
    let headers = format!("authorization: Bearer {token}\r\ncontent-type: application/json");
    let rest = format!("{headers}\r\ncontent-length: {}\r\n\r\n{json}", json.len());
    request(admin_port, &format!("POST {path}"), &rest)
}

// `rest` has further headers and the body. On failure, the last line of the response gives the reason.
fn request(port: u16, method_and_path: &str, rest: &str) -> Result<String> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(START_TIMEOUT))?;
    let text = format!("{method_and_path} HTTP/1.1\r\nhost: bench\r\nconnection: close\r\n{rest}");
    stream.write_all(text.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    ensure!(response.starts_with("HTTP/1.1 200"), "{}", response.lines().last().unwrap_or_default());
    Ok(response)
}
