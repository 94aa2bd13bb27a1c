//! Spawns, signals and waits for a member's process, and reads the end of its log.
//!
//! A child has one end of a socket pair as its standard input. When the runner exits for any reason, the other end
//! closes and the child stops by itself (see `member.rs`).

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::ExitStatus;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use crate::kept_ports;
use crate::options::variables;
use crate::placement::Placement;

/// A log of at least this size is rotated to `log.1` before the next start.
const MAX_LOG_BYTES: u64 = 64 << 20;
/// How much of a log's end is read to find its last line.
const LOG_TAIL_BYTES: u64 = 4_096;

/// A running process of a member.
pub(crate) struct Child {
    process: tokio::process::Child,
    pid: u32,
    stdin: UnixStream,
}

impl Child {
    /// Starts a member's process, its output appended to its log. It inherits `ports`.
    pub(crate) fn spawn(gantry_bin: &Path, placement: &Placement, ports: Vec<OwnedFd>) -> io::Result<Child> {
        let (stdin, child_end) = UnixStream::pair()?;
        if placement.forwards() {
            kept_ports::send(&stdin, &ports)?;
        }
        let mut command = command(gantry_bin, child_end, &placement.log_file())?;
        command.arg("member").arg(placement.role.as_str()).arg("--config").arg(placement.properties_file());
        if let Some(store) = &placement.store {
            command.arg("--live").arg(placement.live_file()).arg("--store").arg(store);
        }
        let process = command.spawn()?;
        let pid = process.id().ok_or_else(|| io::Error::other("the process has no id"))?;
        Ok(Child { process, pid, stdin })
    }

    /// Returns the process id.
    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// Waits for the process to exit. Cancel-safe.
    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        self.process.wait().await
    }

    /// Returns the listening sockets that the process has passed to the runner.
    pub(crate) fn take_ports(&self) -> Vec<OwnedFd> {
        kept_ports::receive(&self.stdin).unwrap_or_default()
    }

    /// Sends SIGTERM. Drops the runner's copies of the listening sockets first, so that the ports close when the
    /// process closes them.
    pub(crate) fn terminate(&self) {
        drop(self.take_ports());
        self.signal(Signal::TERM);
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(&self) {
        self.signal(Signal::KILL);
    }

    fn signal(&self, signal: Signal) {
        // `id()` is `None` once the child has been reaped, so a reused pid is never signalled.
        if let Some(pid) = self.process.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw) {
            // This can only fail if the process has just exited.
            let _ = kill_process(pid, signal);
        }
    }
}

/// Returns the last non-empty line of a log.
pub(crate) fn last_log_line(log: &Path) -> Option<String> {
    let mut file = File::open(log).ok()?;
    let length = file.metadata().ok()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(LOG_TAIL_BYTES))).ok()?;
    let mut end = Vec::new();
    file.take(LOG_TAIL_BYTES).read_to_end(&mut end).ok()?;
    let end = String::from_utf8_lossy(&end);
    end.lines().map(str::trim).rfind(|line| !line.is_empty()).map(str::to_owned)
}

/// Returns a command whose output is appended to the log at `path`. Rotates a large log first.
pub(crate) fn command(gantry_bin: &Path, stdin: UnixStream, path: &Path) -> io::Result<Command> {
    if path.metadata().is_ok_and(|file| file.len() >= MAX_LOG_BYTES) {
        std::fs::rename(path, path.with_extension("1"))?;
    }
    let log = OpenOptions::new().create(true).append(true).open(path)?;
    let mut command = Command::new(gantry_bin);
    // Use a separate process group, so that Ctrl-C reaches only the runner, which stops the members in order.
    command.stdin(OwnedFd::from(stdin)).stdout(log.try_clone()?).stderr(log).process_group(0);
    // Servers would take these for unknown settings, because they have the same prefix.
    for name in variables::ALL {
        command.env_remove(name);
    }
    Ok(command)
}
