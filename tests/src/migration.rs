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
const ORDERED: &str = "--ordered batch-4,batch-5,ledger-4,ledger-5,ordered-4,ordered-5";
/// The lite pull consumer of client 4.9 does not report its queues. It gets them again when that of client 5 does.
const ACCEPTED: &str = "--accept assigned-4";
/// The topics that are not copied without a decision, and the reasons.
const HELD_BACK: [&str; 5] = [
    "ordered-{}: consumer group orderly-{} consumes it in order",
    "ledger-{}: consumer group ledger-{} consumes it in order",
    "batch-{}: consumer group batch-{} is not connected",
    "jobs-{}: consumer group assigned-{} pulls",
    "audit-{}: no consumer group is known to read it",
];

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
    pub const LIGHT: Load = Load { rate: 40, route_seconds: 4 };
    pub const HEAVY: Load = Load { rate: 2_000, route_seconds: 6 };
    pub const DEFAULT_TIMERS: Load = Load { rate: 200, route_seconds: 60 };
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
        self.run_and_kill("copy", "create consumer group");
        self.copy_all_but_held_topics();
        self.run_ok("copy --unordered audit-4,audit-5,jobs-4,jobs-5");
        self.run_and_kill("join", "ReadOnly");
        self.assign_new_queues();
        self.run_and_kill("join", "ReadWrite");
        self.join();
        self.assert_rejected("drain", "batch-4: consumer group batch-4 is not connected");
        self.start_batch_when_awaited();
        self.await_delayed_keys();
        self.move_ordered("drain", true);
        self.run_and_kill("drain", "brokerPermission");
        self.assert_rejected("join --undo", "first run gantry migrate drain --undo");
        self.run_and_kill("drain --undo", "brokerPermission");
        self.run_ok("drain --undo");
        self.wait_for_growth("old");
        let moved_back = self.move_ordered("drain --undo", true);
        let is_route_whole = moved_back.contains("add all queues to the route of");
        assert_eq!(
            is_route_whole,
            self.old.version != "4.9",
            "RocketMQ 5 takes a topic's whole route at once"
        );
        self.run_and_kill("join --undo", "ReadOnly");
        self.run_ok("join --undo");
        assert_eq!(self.old.brokers().len(), 4, "only the old brokers are registered");
        // Messages left on the new brokers would be unreadable after the rollback.
        self.wait_all_consumed();
        self.send_command("assign");
    }

    /// Replaces the old brokers, shuts them down, and returns a summary. Two consumer groups are offline meanwhile,
    /// one is stalled, and one does not exist yet.
    pub fn replace(&mut self) -> String {
        self.wait_all_consumed();
        self.send_command("stop nightly");
        self.send_command("stop batch");
        self.send_command("stall broadcast");
        assert!(self.run_ok("check").contains("batch-5: its settings say so"));
        self.run_ok("copy");
        self.assign_new_queues();
        self.join();
        self.start_batch_when_awaited();
        self.move_ordered("drain", false);
        self.run_and_kill("drain", "no consumers");
        self.assert_rejected("finish", "keep the old brokers running");
        self.send_command("start nightly");
        self.run_and_kill("drain", "no consumer group");
        self.send_command("start audit");
        self.run_and_kill("drain", "has not read topic");
        self.send_command("resume broadcast");
        self.run_ok("drain");
        self.run_and_kill("finish", "waiting");
        assert!(self.run_ok("status").contains("Stage: drained"));
        assert!(self.run_ok("finish").contains("hold nothing unread"));
        self.old.kill_brokers();
        self.wait_for_growth("new");
        self.wait_all_consumed();
        let [old, new, repeats] = ["old", "new", "repeats"].map(|key| self.counts(key).iter().sum::<u64>());
        let seconds = self.start.elapsed().as_secs();
        format!(
            "{old} messages to the old brokers and {new} to the new in {seconds} s; none failed, lost or out of order; {repeats} repeats"
        )
    }

    /// A consumer that has only just started may not respond yet.
    fn copy_all_but_held_topics(&self) {
        until_within("the copy to name each topic", TIMEOUT, || {
            let printed = self.run_ok("copy");
            let mut lines =
                ["4", "5"].iter().flat_map(|client| HELD_BACK.map(|line| line.replace("{}", client)));
            let is_complete = lines.all(|line| printed.contains(&line)) && !printed.contains("does not say");
            is_complete.then_some(()).ok_or(printed)
        });
    }

    fn assign_new_queues(&mut self) {
        self.run_and_kill("join", "consumer group assigned-5 assigns its own queues");
        self.send_command("assign");
    }

    fn join(&mut self) {
        let printed = self.run_ok("join");
        assert!(printed.contains("ledger-4,ledger-5,ordered-4,ordered-5\n"), "the next command moves them");
        self.wait_for_growth("new");
    }

    /// The producers go on sending, and none of their sends may fail.
    fn start_batch_when_awaited(&mut self) {
        self.run_and_kill(&format!("drain {ORDERED}"), "which has no consumers");
        self.send_command("start batch");
    }

    /// Lets a move wait for delayed messages. Their producers stay paused until they are due, so they are in order.
    fn await_delayed_keys(&mut self) {
        let line = format!("drain {ORDERED} --prepare");
        self.run_ok(&line);
        self.send_command("pause ordered");
        self.send_command("delay ordered");

        assert!(self.run_ok(&line).contains("delayed messages of ordered-4, ordered-5"));
        self.send_command("resume ordered");
    }

    /// With `kill`, a transaction is open when the producers pause, and the stage is killed while it waits for that. Returns
    /// what the stage has printed.
    fn move_ordered(&mut self, stage: &str, kill: bool) -> String {
        let line = format!("{stage} {ORDERED}");
        self.run_ok(&format!("{line} --prepare"));
        self.send_command("pause ordered");
        if kill {
            self.send_command("begin transaction");
            self.run_and_kill(&line, "open transaction of topic ledger");
            self.send_command("commit transaction");
        }
        let printed = self.run_ok(&line);
        self.send_command("resume ordered");
        self.wait_for_growth("ordered");
        printed
    }

    /// Waits until every group has received all messages acknowledged so far.
    fn wait_all_consumed(&mut self) {
        self.send_command("report");
        self.applications.iter_mut().for_each(Application::wait_all_consumed);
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
        let times = format!("--route-time {}s --timeout {}s", self.route_seconds, TIMEOUT.as_secs());
        let line = format!("migrate {line} {ACCEPTED} {times}");
        let mut command = (self.gantry)(&line.split(' ').collect::<Vec<_>>());
        command.args(self.old.options());
        command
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
