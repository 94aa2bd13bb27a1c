//! Test fixture for a single server process with custom settings. The test starts, suspends, kills and stops it; it is
//! never restarted automatically.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use testkit::http;
use testkit::light;
use testkit::wait::DEADLINE;
use testkit::wait::{until, until_within};

use crate::cgroup::{self, Cgroup};
use crate::command::Environment;
use crate::connection::Connection;
use crate::process::Process;
use crate::replica::{Replica, bounds};
use crate::{command, java};

/// Generous, because a debug build starts slowly on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(180);

/// Kind of server to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// Our name server.
    NameServer,
    /// Our broker.
    Broker,
    /// A broker for benchmarks, which `make timed` optimises.
    MeasuredBroker,
    /// Our controller.
    Controller,
    /// Our proxy.
    Proxy,
    /// Our gateway.
    Gateway,
    /// Apache's broker.
    JavaBroker,
}

impl Program {
    fn binary(self) -> &'static str {
        match self {
            Program::NameServer => "gantry-namesrv",
            Program::Broker | Program::MeasuredBroker => "gantry-broker",
            Program::Controller => "gantry-controller",
            Program::Proxy => "gantry-proxy",
            Program::Gateway => "gantry-gateway",
            Program::JavaBroker => panic!("Apache's broker is not one of our programs"),
        }
    }
}

/// A configured server, running or not. Dropping it stops the process.
#[derive(Debug)]
pub struct Server {
    /// Name of the server and of its directory.
    pub name: String,
    program: Program,
    dir: PathBuf,
    port: u16,
    health: u16,
    /// Size in MiB of a private tmpfs for the store. It is empty at every start.
    small_disk: Option<u32>,
    soft_limit: Option<u32>,
    running: Mutex<Running>,
}

#[derive(Debug, Default)]
struct Running {
    child: Option<Child>,
    starts: usize,
    release: Option<PathBuf>,
    cgroup: Option<PathBuf>,
}

impl Server {
    /// Configures a server in its own directory under `parent` without starting it. A broker is light unless `settings`
    /// say otherwise.
    pub fn new(
        parent: &Path,
        name: &str,
        program: Program,
        [port, health]: [u16; 2],
        small_disk: Option<u32>,
        settings: &[(String, String)],
    ) -> Server {
        let dir = parent.join(name);
        fs::create_dir_all(dir.join("store")).expect("the test directory is writable");
        let is_broker = matches!(program, Program::Broker | Program::MeasuredBroker);
        let light = if is_broker { light::broker([]) } else { Vec::new() };
        let lines: Vec<String> =
            light.iter().chain(settings).map(|(key, value)| format!("{key}={value}\n")).collect();
        fs::write(dir.join("settings.properties"), lines.concat()).expect("the test directory is writable");
        let running = Mutex::default();
        Server { name: name.to_owned(), program, dir, port, health, small_disk, soft_limit: None, running }
    }

    /// Sets the soft limit on open files for the process.
    pub fn with_file_limit(mut self, files: u32) -> Server {
        self.soft_limit = Some(files);
        self
    }

    /// Adds or overrides a setting, for its next start.
    pub fn set(&self, key: &str, value: &str) {
        let path = self.dir.join("settings.properties");
        let settings = fs::read_to_string(&path).expect("the settings file is readable");
        fs::write(path, format!("{settings}{key}={value}\n")).expect("the test directory is writable");
    }

    /// Selects the `gantry` binary of another release for later starts. `None` selects this build.
    pub fn set_release(&self, program: Option<&Path>) {
        self.lock().release = program.map(Path::to_owned);
    }

    /// Restarts it under a memory limit, as the program of its image.
    pub fn restart_with_memory(&self, bytes: u64) -> Cgroup {
        let cgroup = Cgroup::with_limit(bytes);
        self.kill();
        self.lock().cgroup = Some(cgroup.dir().to_owned());
        self.start_and_wait();
        cgroup
    }

    /// Starts it without waiting for anything.
    ///
    /// # Panics
    /// When it runs already.
    pub fn start(&self) {
        let (config, log) = (self.dir.join("settings.properties"), self.dir.join("log"));
        let (store, clock) = (self.dir.join("store"), self.dir.join("clock"));
        let release = self.lock().release.clone();
        let environment = match (self.small_disk, self.soft_limit) {
            (Some(size), _) => Environment::SmallDisk(&store, size),
            (None, Some(files)) => Environment::FileLimit(files),
            (None, None) if clock.exists() => Environment::FakeClock(&clock),
            (None, None) => release.as_deref().map_or(Environment::Inherited, Environment::Release),
        };
        let mut running = self.lock();
        assert!(running.child.is_none(), "{} runs already", self.name);
        running.starts += 1;
        if let Some(dir) = &running.cgroup {
            let mut command = cgroup::command(dir, &command::program(self.program.binary()));
            running.child = Some(command::spawn_with_log(command.arg("--config").arg(&config), &log));
            return;
        }
        running.child = Some(match self.program {
            Program::NameServer => command::member("namesrv", &config, environment, &log),
            Program::Broker => command::member("broker", &config, environment, &log),
            Program::Controller => command::member("controller", &config, environment, &log),
            Program::Proxy => command::member("proxy", &config, environment, &log),
            Program::Gateway => command::measured("gateway", &config, &log),
            Program::MeasuredBroker => command::measured("broker", &config, &log),
            Program::JavaBroker => java::broker(&self.dir, &config, &log),
        });
    }

    /// Starts it and waits until it is ready.
    pub fn start_and_wait(&self) {
        self.start();
        self.wait_ready();
    }

    /// Waits until it reports readiness and accepts connections.
    ///
    /// # Panics
    /// When it ends, or takes too long.
    pub fn wait_ready(&self) {
        until_within(&format!("{} to be ready", self.name), START_TIMEOUT, || {
            assert!(
                self.process().is_some_and(Process::is_running),
                "{} ended:\n{}",
                self.name,
                self.log_tails()
            );
            let ready = match self.program {
                Program::JavaBroker => self.log().matches(java::READY_MARKER).count() == self.lock().starts,
                _ => http::is_ready(self.health),
            };
            (ready && Connection::connect(&self.addr()).is_ok()).then_some(())
        });
    }

    /// Returns whether its readiness probe succeeds.
    pub fn is_ready(&self) -> bool {
        http::is_ready(self.health)
    }

    /// Kills it as a crash would.
    pub fn kill(&self) {
        let child = self.lock().child.take();
        if let Some(mut child) = child {
            // The process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Sends SIGTERM and returns whether it exited successfully.
    pub fn stop(&self) -> bool {
        let Some(mut child) = self.lock().child.take() else { return false };
        Process(child.id()).signal(Signal::TERM);
        until(&format!("{} to stop", self.name), || child.try_wait().ok().flatten()).success()
    }

    /// Sends SIGSTOP to simulate a hung machine. Returns once no thread is in a system call.
    pub fn suspend(&self) {
        if let Some(process) = self.process() {
            process.signal(Signal::STOP);
            until("every thread to stop", || process.is_stopped());
        }
    }

    /// Sends SIGCONT to a suspended server.
    pub fn resume(&self) {
        self.process().into_iter().for_each(|process| process.signal(Signal::CONT));
    }

    /// Sets its wall clock ahead of ours, or behind. The first call must come before its start.
    pub fn set_clock(&self, ahead_s: i64) {
        let next = self.dir.join("clock.next");
        fs::write(&next, format!("{ahead_s:+}\n")).expect("the test directory is writable");
        fs::rename(next, self.dir.join("clock")).expect("the test directory is writable");
    }

    /// Returns its process, if it was started and neither killed nor stopped.
    pub fn process(&self) -> Option<Process> {
        self.lock().child.as_ref().map(|child| Process(child.id()))
    }

    /// Returns its address on loopback, `ip:port`.
    pub fn addr(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns its main port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the port of its probes and metrics.
    pub fn health(&self) -> u16 {
        self.health
    }

    /// Returns the store directory. A private tmpfs is accessed through `/proc/<pid>/root`.
    pub fn store(&self) -> PathBuf {
        let store = self.dir.join("store");
        match (self.small_disk, self.process()) {
            (Some(_), Some(Process(id))) => {
                let root = PathBuf::from(format!("/proc/{id}/root"));
                root.join(store.strip_prefix("/").unwrap_or(&store))
            }
            _ => store,
        }
    }

    /// Returns it as a member of a group.
    pub fn replica(&self) -> Replica {
        Replica { name: self.name.clone(), addr: self.addr(), dir: self.store().join("commitlog") }
    }

    /// Returns the commit log end offset that it reports.
    ///
    /// # Panics
    /// When it does not serve.
    pub fn end(&self) -> u64 {
        bounds(&self.addr()).unwrap_or_else(|e| panic!("{} does not serve: {e}", self.name)).1
    }

    /// Returns the sum of a metric over all labels that contain `labels`; `None` when it does not serve or has none.
    pub fn metric(&self, name: &str, labels: &str) -> Option<f64> {
        http::metric(self.health, name, labels)
    }

    /// Returns its output so far.
    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// Returns the warnings and errors it logged. Always empty for a Java broker.
    pub fn logged_warnings(&self) -> Vec<String> {
        if self.program == Program::JavaBroker {
            return Vec::new();
        }
        let log = self.log();
        let lines = log.lines().filter(|line| is_warning_or_error(line));
        lines.map(|line| format!("{}: {line}", self.name)).collect()
    }

    fn log_tails(&self) -> String {
        let java =
            ["broker.log", "store.log", "storeerror.log"].map(|name| format!("logs/rocketmqlogs/{name}"));
        let texts = std::iter::once("log".to_owned()).chain(java).filter_map(|name| {
            let text = fs::read_to_string(self.dir.join(&name)).ok()?;
            let lines: Vec<&str> = text.lines().collect();
            Some(format!(
                "--- {}/{name}\n{}\n",
                self.name,
                lines[lines.len().saturating_sub(30)..].join("\n")
            ))
        });
        texts.collect()
    }

    fn lock(&self) -> MutexGuard<'_, Running> {
        self.running.lock().unwrap_or_else(|e| e.into_inner())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log_tails());
        } else if let (Some(process), false) = (self.process(), self.program == Program::JavaBroker) {
            self.resume();
            process.signal(Signal::TERM);
            let end = Instant::now() + DEADLINE;
            while process.is_running() && Instant::now() < end {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        self.kill();
    }
}

/// Returns whether a log line is a warning or an error. Codes such as `SYSTEM_ERROR` in audit lines are not log levels.
pub(crate) fn is_warning_or_error(line: &str) -> bool {
    line.contains("WARN") || line.replace("_ERROR", "").contains("ERROR")
}
