//! A server's child process: waits for readiness, stops it, and ensures that it exits with its parent.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

/// How long a server may take to start; under callgrind it takes long.
pub const START_TIMEOUT: Duration = Duration::from_secs(120);
/// How long it may take to stop, before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);
/// Poll interval while a server starts or stops.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A child that ends when its standard input does, and is killed when it is dropped.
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
        let port = self.health.as_ref().context("wait for a server without a health port")?.port;
        let deadline = Instant::now() + START_TIMEOUT;
        while let Err(reason) = probe_ready(port) {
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

    /// Closes the process's standard input and waits for it to exit.
    pub fn stop(&mut self) -> Result<()> {
        self.child.stdin.take();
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

// On failure, the last line of the response gives the reason.
fn probe_ready(health_port: u16) -> Result<()> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, health_port))?;
    stream.set_read_timeout(Some(START_TIMEOUT))?;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nhost: bench\r\nconnection: close\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    ensure!(response.starts_with("HTTP/1.1 200"), "{}", response.lines().last().unwrap_or_default());
    Ok(())
}
