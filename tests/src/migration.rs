//! Replaces a Java cluster under load with `gantry migrate`. The caller provides the new cluster.

mod application;
mod old_cluster;

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use application::Application;
pub use old_cluster::{OldCluster, SETTINGS};
use testkit::wait::until_within;

/// How long anything may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(400);
const ORDERED: &str = "--ordered ordered-4,ordered-5";

/// Builds a `gantry` command from arguments, adding those that select the new cluster.
pub type Gantry<'a> = &'a dyn Fn(&[&str]) -> Command;

/// The load of the applications, and how quickly they follow routes.
#[derive(Clone, Copy)]
pub struct Load {
    /// Messages per second of all applications together.
    rate: u64,
    /// The value of `--route-time`. The clients' timers are in proportion to it: at 60 they are the defaults.
    route_seconds: u64,
}

impl Load {
    pub const LIGHT: Load = Load { rate: 50, route_seconds: 2 };
    pub const HEAVY: Load = Load { rate: 2_000, route_seconds: 6 };
}

/// A migration with an application of each client version.
pub struct Migration<'a> {
    old: &'a OldCluster,
    gantry: Gantry<'a>,
    applications: Vec<Application>,
    route_seconds: u64,
    start: Instant,
}

impl<'a> Migration<'a> {
    /// Starts the applications on the old cluster.
    pub fn start(old: &'a OldCluster, gantry: Gantry<'a>, load: Load) -> Migration<'a> {
        let Load { rate, route_seconds } = load;
        let applications =
            [4, 5].map(|client| Application::start(old, client, rate / 2, route_seconds)).into();
        let mut migration = Migration { old, gantry, applications, route_seconds, start: Instant::now() };
        migration.wait_for_growth("old");
        migration
    }

    /// Migrates until the old brokers are read-only, then rolls back. Every stage is killed once.
    pub fn migrate_and_roll_back(&mut self) {
        self.assert_rejected("drain", "run gantry migrate join first");
        self.run_and_kill("check", "");
        self.run_and_kill("copy", "set topic");
        self.run_and_kill("join", "ReadOnly");
        self.run_and_kill("join", "ReadWrite");
        self.join();
        self.assert_rejected("drain", "drain --ordered ordered-4");
        self.move_ordered("drain", true);
        self.run_and_kill("drain", "brokerPermission");
        self.assert_rejected("join --undo", "drain --undo first");
        self.run_and_kill("drain --undo", "brokerPermission");
        self.run_ok("drain --undo");
        self.wait_for_growth("old");
        self.move_ordered("drain --undo", true);
        self.run_and_kill("join --undo", "ReadOnly");
        self.run_ok("join --undo");
        assert_eq!(self.old.brokers().len(), 4, "only the old brokers are registered");
        // Messages left on the new brokers would be unreadable after the rollback.
        self.wait_all_consumed();
    }

    /// Replaces the old brokers, shuts them down, and returns a summary. One consumer group is offline meanwhile and
    /// one is stalled.
    pub fn replace(&mut self) -> String {
        self.wait_all_consumed();
        self.send_command("stop nightly");
        self.send_command("stall broadcast");
        assert!(self.run_ok("check").contains("topic ordered-5 counts as ordered"));
        assert!(self.run_ok("copy").contains("ordered-4, ordered-5"));
        self.join();
        self.move_ordered("drain", false);
        self.run_and_kill("drain", "no consumers");
        self.assert_rejected("finish", "keep the old brokers running");
        self.send_command("start nightly");
        self.run_and_kill("drain", "has not read topic");
        self.send_command("resume broadcast");
        self.run_ok("drain");
        self.run_and_kill("finish", "waiting");
        assert!(self.run_ok("status").contains("Stage: drained"));
        self.run_ok("finish");
        self.old.kill_brokers();
        self.wait_for_growth("new");
        self.wait_all_consumed();
        let [old, new, repeats] = ["old", "new", "repeats"].map(|key| self.counts(key).iter().sum::<u64>());
        let seconds = self.start.elapsed().as_secs();
        format!(
            "{old} messages to the old brokers and {new} to the new in {seconds} s; none failed, lost or out of order; {repeats} repeats"
        )
    }

    fn join(&mut self) {
        self.run_ok("join");
        self.wait_for_growth("new");
    }

    fn move_ordered(&mut self, stage: &str, kill: bool) {
        let line = format!("{stage} {ORDERED}");
        self.send_command("pause ordered");
        if kill {
            self.run_and_kill(&line, "no message arrives");
        }
        self.run_ok(&line);
        self.send_command("resume ordered");
        self.wait_for_growth("ordered");
    }

    /// Waits until every group has received all messages acknowledged so far.
    fn wait_all_consumed(&mut self) {
        self.send_command("mark");
        for application in &mut self.applications {
            until_within("every group to get every message", TIMEOUT, || {
                match &application.send_command("report")["missing"] {
                    missing if missing == "" => Ok(()),
                    missing => Err(format!("missing: {missing}")),
                }
            });
        }
    }

    fn wait_for_growth(&mut self, key: &str) {
        let before = self.counts(key);
        until_within(&format!("more messages of `{key}`"), TIMEOUT, || {
            let now = self.counts(key);
            now.iter()
                .zip(&before)
                .all(|(now, before)| *now > before + 3)
                .then_some(())
                .ok_or(format!("{now:?}"))
        });
    }

    fn counts(&mut self, key: &str) -> Vec<u64> {
        self.applications
            .iter_mut()
            .map(|one| one.send_command("report")[key].as_u64().expect("a count"))
            .collect()
    }

    fn send_command(&mut self, command: &str) {
        self.applications.iter_mut().for_each(|one| _ = one.send_command(command));
    }

    fn command(&self, line: &str) -> Command {
        println!("[{:5.1}] gantry migrate {line}", self.start.elapsed().as_secs_f64());
        let (from, route, timeout) = (self.old.name_server(), self.route_seconds, TIMEOUT.as_secs());
        let line = format!("migrate {line} --from {from} --route-time {route}s --timeout {timeout}s");
        (self.gantry)(&line.split(' ').collect::<Vec<_>>())
    }

    fn run_expecting_status(&self, line: &str, status: i32) -> String {
        let output = self.command(line).output().expect("gantry starts");
        let printed = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
        print!("{printed}");
        assert_eq!(output.status.code(), Some(status), "{line}: {printed}");
        printed
    }

    fn run_ok(&self, line: &str) -> String {
        self.run_expecting_status(line, 0)
    }

    fn assert_rejected(&self, line: &str, why: &str) {
        assert!(self.run_expecting_status(line, 1).contains(why), "{line} says: {why}");
    }

    /// Kills a stage as soon as it reports these words; without words, a moment after its start.
    fn run_and_kill(&self, line: &str, words: &str) {
        let mut child =
            self.command(line).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("gantry starts");
        let lines = BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
        if words.is_empty() {
            std::thread::sleep(Duration::from_millis(50));
        }
        let came =
            words.is_empty() || lines.inspect(|line| println!("{line}")).any(|line| line.contains(words));
        let _ = child.kill();
        let _ = child.wait();
        assert!(came, "{line} ended without reporting: {words}");
    }
}
