//! Test fixtures: a directory with a manifest, and the `gantry up` process that runs it.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;
use tempfile::TempDir;
use testkit::ports::Slot;
use testkit::wait::{DEADLINE, until};

/// The notes of `gantry up` for the light configuration: one about durability, and one about security.
pub const LIGHT_NOTES: usize = 2;

pub fn gantry() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_gantry"));
    command.env_remove("NAMESRV_ADDR").stdin(Stdio::null());
    command
}

pub fn manifest(name_servers: u32) -> String {
    format!(
        "apiVersion: gantry.rs/v1\nkind: RocketMQCluster\nmetadata: {{ name: dev }}\n\
         spec: {{ version: {}, nameServers: {{ replicas: {name_servers} }}, \
         brokers: {{ groups: 0, storage: {{ size: 1Gi }} }} }}\n",
        env!("CARGO_PKG_VERSION")
    )
}

/// A temporary directory with a manifest, and a reserved port range.
pub struct ClusterDir {
    dir: TempDir,
    pub offset: u16,
    /// Whether omitted fields get the light configuration instead of their defaults.
    is_light: bool,
    _slot: Slot,
}

impl ClusterDir {
    pub fn new(text: &str) -> ClusterDir {
        ClusterDir::create(text, true)
    }

    pub fn with_defaults(text: &str) -> ClusterDir {
        ClusterDir::create(text, false)
    }

    fn create(text: &str, is_light: bool) -> ClusterDir {
        let slot = Slot::take();
        let place =
            ClusterDir { dir: tempfile::tempdir().unwrap(), offset: slot.offset, is_light, _slot: slot };
        place.edit(text);
        place
    }

    /// Replaces the manifest atomically, as an editor does.
    pub fn edit(&self, text: &str) {
        let text = if self.is_light { testkit::light::manifest(text) } else { text.to_owned() };
        let new = self.dir.path().join("cluster.yaml.new");
        std::fs::write(&new, text).unwrap();
        std::fs::rename(new, self.file()).unwrap();
    }

    pub fn name_server(&self) -> String {
        format!("127.0.0.1:{}", 9876 + self.offset)
    }

    pub fn file(&self) -> PathBuf {
        self.dir.path().join("cluster.yaml")
    }

    pub fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    pub fn command(&self) -> Command {
        let mut command = gantry();
        command.arg("up").arg(self.file()).arg("--data").arg(self.data());
        command.args(["--port-offset", &self.offset.to_string()]);
        command
    }

    pub fn run_to_exit(&self) -> (Option<i32>, String) {
        outcome(self.command().output().unwrap())
    }
}

/// Runs a binary's built-in quickstart, and checks that a message can be produced and consumed and that the directory
/// stays empty.
pub fn assert_serves_in_empty_dir(program: &Path) {
    let slot = Slot::take();
    let offset = slot.offset;
    let dir = tempfile::tempdir().unwrap();
    let command = |arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(dir.path()).stdin(Stdio::null());
        command.env("NAMESRV_ADDR", format!("127.0.0.1:{}", 9876 + offset));
        command
    };
    let mut up = Up::start(command(&["up", "--port-offset", &offset.to_string()]));
    let note = up.event("note")["text"].as_str().unwrap().to_owned();
    assert!(note.starts_with("no manifest was given: this is the quickstart"), "{note}");
    up.event("cluster_ready");
    assert!(command(&["produce", "orders", "--body", "hello"]).output().unwrap().status.success());
    let read = command(&["consume", "orders"]).output().unwrap();
    assert!(read.stdout.ends_with(b" hello\n"), "{read:?}");
    assert_eq!(up.stop(Signal::TERM).0.code(), Some(0));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

pub fn outcome(output: Output) -> (Option<i32>, String) {
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// A running `gantry up --output json`; killed when a test fails.
pub struct Up {
    pub process: Child,
    lines: Receiver<String>,
}

impl Up {
    pub fn start(mut command: Command) -> Up {
        let mut process = command.args(["--output", "json"]).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let (to, lines) = channel();
        std::thread::spawn(move || output.lines().try_for_each(|line| to.send(line.unwrap())));
        Up { process, lines }
    }

    /// Reads events up to the first of this kind and returns that one.
    pub fn event(&mut self, kind: &str) -> Value {
        self.events_until(kind).pop().unwrap()
    }

    /// Reads the notes about the weaker values of the light configuration, which come first, and returns the next one.
    pub fn next_note(&mut self) -> String {
        let mut notes = std::iter::repeat_with(|| self.event("note")["text"].as_str().unwrap().to_owned());
        notes.nth(LIGHT_NOTES).unwrap()
    }

    /// Reads events up to the first of this kind and returns all of them.
    pub fn events_until(&mut self, kind: &str) -> Vec<Value> {
        let mut events: Vec<Value> = Vec::new();
        while events.last().is_none_or(|event| event["event"] != kind) {
            let Ok(line) = self.lines.recv_timeout(DEADLINE) else {
                panic!("no event {kind}; gantry up exited or printed only: {events:#?}");
            };
            events.push(serde_json::from_str(&line).unwrap());
        }
        events
    }

    pub fn pid(&self) -> Pid {
        pid(u64::from(self.process.id()))
    }

    pub fn stop(mut self, signal: Signal) -> (ExitStatus, Vec<Value>) {
        kill_process(self.pid(), signal).unwrap();
        let events = self.lines.iter().map(|line| serde_json::from_str(&line).unwrap()).collect();
        (self.process.wait().unwrap(), events)
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

pub fn pid(raw: u64) -> Pid {
    Pid::from_raw(i32::try_from(raw).unwrap()).unwrap()
}

pub fn wait_for_exit(pid: Pid) {
    until(&format!("process {pid:?} to end"), || test_kill_process(pid).is_err());
}
