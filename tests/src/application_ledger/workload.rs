//! Runs the Java application of `tests/compat/ledger/src`, and sends it commands. It needs only standard input and
//! output, so the process can also be a command that runs it on another machine, or another program with its commands.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use testkit::wait::{DEADLINE, poll};

use super::checker::check;
use super::progress::Progress;
use super::record::{self, Record};
use super::report::{Finding, Repeats, Report};
use crate::command::built_suite;
use crate::process::KillOnDrop;

/// The consumer groups that exist in order to go offline. Any other can too.
pub const OFFLINE_GROUPS: [&str; 2] = ["offline-push", "offline-grpc-simple"];
/// The consumer groups that have two SDKs.
pub const SWITCHING_GROUPS: [&str; 2] = ["switch-from-push", "switch-from-grpc"];
/// The other consumer groups.
pub const OTHER_GROUPS: [&str; 7] =
    ["push", "orderly", "lite-pull", "grpc-simple", "grpc-push", "grpc-fifo-simple", "grpc-fifo-push"];

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const AUDIT_INTERVAL: Duration = Duration::from_secs(3);
/// A JVM may start on a busy machine, and wait for a cluster that has only just become ready.
const START_TIMEOUT: Duration = Duration::from_secs(180);
const ECHO_INTERVAL: Duration = Duration::from_millis(5);

/// Where the clients connect.
#[derive(Debug, Clone)]
pub struct Addresses {
    pub name_servers: String,
    pub proxy: String,
}

/// A running application.
pub struct Workload {
    process: KillOnDrop,
    second: Option<KillOnDrop>,
    dir: PathBuf,
    /// The record, at the first byte that [`Workload::progress`] has not read.
    unread: File,
    /// What it has read after the last line feed.
    partial_line: Vec<u8>,
    progress: Progress,
}

/// Returns the command that runs the application on this machine. Each producer sends one message per `interval` on
/// average. The clients write their logs into `dir`.
pub fn local_command(addresses: &Addresses, interval: Duration, dir: &Path) -> Command {
    let mut command = crate::java::application(&built_suite("ledger"), "ledger.Main", &dir.join("clients"));
    command.args([&addresses.name_servers, &addresses.proxy, &interval.as_millis().to_string()]);
    command
}

impl Workload {
    /// Starts the application on a cluster that it has not run on, and waits until its producers send. The record and
    /// the report go into `dir`.
    pub fn start(command: Command, dir: &Path) -> Workload {
        let process = spawn(command, &dir.join("record"), &dir.join("workload.log"));

        let mut workload = Workload {
            process,
            second: None,
            dir: dir.to_owned(),
            unread: File::open(dir.join("record")).expect("the record exists"),
            partial_line: Vec::new(),
            progress: Progress::default(),
        };
        let has_started = |text: &str| text.contains(" start\n");
        workload.wait_for_record("every consumer group to read every queue", START_TIMEOUT, has_started);
        workload
    }

    /// Starts a second process that has only consumers. Its deliveries count as part of the record.
    pub fn start_second(&mut self, command: Command) {
        self.second = Some(spawn(command, &self.dir.join("second-record"), &self.dir.join("second.log")));
    }

    /// Returns the text of the record from a time since 1970 on.
    pub fn record_since(&self, time: Duration) -> String {
        let first = self.first_record_since(time);
        if self.second.is_none() {
            return first;
        }
        record::merge(&first, record::since(&self.read("second-record"), time))
    }

    /// Returns the same without the deliveries of the second process.
    pub fn first_record_since(&self, time: Duration) -> String {
        record::since(&self.read("record"), time).to_owned()
    }

    /// Begins to close the consumer of a group.
    pub fn go_offline(&mut self, group: &str) {
        self.send(&format!("offline {group}"));
    }

    /// Begins to start the consumer of a group, unless it runs.
    pub fn go_online(&mut self, group: &str) {
        self.send(&format!("online {group}"));
    }

    /// Begins to replace the consumer of one of the [`SWITCHING_GROUPS`] with one of its other SDK.
    pub fn switch_sdk(&mut self, group: &str) {
        self.send(&format!("switch {group}"));
    }

    /// Keeps a remoting push consumer some seconds behind on these broker groups, and on no other.
    pub fn lag(&mut self, group: &str, broker_names: &[String]) {
        self.send(&format!("lag {group} {}", broker_names.join(" ")));
    }

    /// Stops the pulls of the load's consumer, which stays connected.
    pub fn suspend_consumer(&mut self) {
        self.send("suspend");
    }

    /// Continues the pulls of the load's consumer.
    pub fn resume_consumer(&mut self) {
        self.send("resume");
    }

    /// Makes the default clients send 1 MiB to a broker group, and returns the lines that were recorded meanwhile.
    pub fn send_large(&mut self, broker_name: &str) -> String {
        self.execute(&format!("large {broker_name}"))
    }

    /// Makes the default clients try to send and to pull without credentials, and returns the lines that were recorded
    /// meanwhile.
    pub fn try_without_credentials(&mut self, broker_name: &str) -> String {
        self.execute(&format!("anonymous {broker_name}"))
    }

    /// Returns the progress of the load, with all that happened before this call.
    pub fn progress(&mut self) -> &mut Progress {
        self.follow();
        &mut self.progress
    }

    /// Adds what the test does to the record.
    pub fn record_event(&mut self, text: &str) {
        self.send(&format!("event {text}"));
    }

    /// Records whether every broker group replicates synchronously from now on.
    pub fn record_replication(&mut self, is_sync: bool) {
        self.send(if is_sync { "acks sync" } else { "acks async" });
    }

    /// Returns whether a remoting consumer has received a message from a broker group.
    pub fn has_received_from(&self, broker_name: &str) -> bool {
        self.read_record().contains(&format!(" {broker_name}/"))
    }

    /// Stops the producers, lets all consumer groups catch up, and checks the record. Prints the table, writes
    /// `report.json`, and returns why the run fails.
    #[must_use]
    pub fn finish(&mut self, repeats: Repeats) -> Vec<String> {
        self.stop_producers();
        self.catch_up();

        let (report, failures) = self.end(repeats);
        println!("{report}");
        fs::write(self.dir.join("report.json"), format!("{}\n", report.json()))
            .expect("the test directory is writable");
        failures
    }

    /// Stops the producers. The workload executes the next command once every send has its result.
    pub fn stop_producers(&mut self) {
        self.send("stop");
    }

    /// Checks the record of stopped producers without waiting for the consumers, and returns why the run fails.
    #[must_use]
    pub fn finish_now(&mut self, repeats: Repeats) -> Vec<String> {
        self.send("audit");
        self.end(repeats).1
    }

    fn end(&mut self, repeats: Repeats) -> (Report, Vec<String>) {
        drop(self.process.stdin.take());
        poll("the workload to end", DEADLINE, POLL_INTERVAL, || self.has_ended());

        let text = self.read_record();
        let record = Record::parse(&text).expect("the workload writes valid lines");
        let report = check(&record);
        let failures = report.failures(&record, repeats);
        (report, failures)
    }

    /// Returns when nothing is undelivered, or when nothing more has been delivered for [`DEADLINE`].
    fn catch_up(&mut self) {
        let mut fewest = usize::MAX;
        let mut progressed = Instant::now();

        for audits in 1.. {
            self.send("audit");
            let text = self
                .wait_for_record("the audit", DEADLINE, |text| text.matches(" audited\n").count() == audits);
            let record = Record::parse(&text).expect("the workload writes valid lines");
            let undelivered = check(&record).count(Finding::Undelivered);

            if undelivered < fewest {
                fewest = undelivered;
                progressed = Instant::now();
            }
            if undelivered == 0 || progressed.elapsed() > DEADLINE {
                return;
            }
            std::thread::sleep(AUDIT_INTERVAL);
        }
    }

    /// Executes a command of `Main.java`, and returns the lines that were recorded meanwhile.
    pub fn execute(&mut self, command: &str) -> String {
        self.follow();
        self.send(command);
        self.follow()
    }

    /// Waits until all commands are executed. Adds the new lines to the progress, and returns them.
    fn follow(&mut self) -> String {
        let mut lines = String::new();
        self.send("note poll");
        poll("the workload to respond", DEADLINE, ECHO_INTERVAL, || {
            self.assert_running();
            lines.push_str(&self.read_new_lines());
            lines.contains(" note poll\n")
        });

        self.progress.add(&Record::parse(&lines).expect("the workload writes valid lines"));
        lines
    }

    fn send(&mut self, command: &str) {
        let input = self.process.stdin.as_mut().expect("the input is open until the end");
        writeln!(input, "{command}").expect("the workload runs; otherwise see workload.log");
    }

    fn wait_for_record(&mut self, what: &str, limit: Duration, is_there: impl Fn(&str) -> bool) -> String {
        poll(what, limit, POLL_INTERVAL, || {
            self.assert_running();
            let text = self.read_record();
            if is_there(&text) {
                Ok(text)
            } else {
                Err(format!("the last line is {:?}", text.lines().last()))
            }
        })
    }

    fn assert_running(&mut self) {
        assert!(
            !self.has_ended(),
            "the workload in {} has ended:\n{}",
            self.dir.display(),
            self.read("workload.log")
        );
    }

    fn read_new_lines(&mut self) -> String {
        self.unread.read_to_end(&mut self.partial_line).expect("the record is readable");
        let end = self.partial_line.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        String::from_utf8_lossy(self.partial_line.drain(..end).as_slice()).into_owned()
    }

    fn has_ended(&mut self) -> bool {
        self.process.try_wait().expect("the workload is a child of this process").is_some()
    }

    fn read_record(&self) -> String {
        self.record_since(Duration::ZERO)
    }

    fn read(&self, file: &str) -> String {
        // The last line may end within a character.
        String::from_utf8_lossy(&fs::read(self.dir.join(file)).expect("the record exists")).into_owned()
    }
}

fn spawn(mut command: Command, record: &Path, log: &Path) -> KillOnDrop {
    let create = |path| File::create(path).expect("the test directory is writable");
    command.stdin(Stdio::piped()).stdout(create(record)).stderr(create(log));
    KillOnDrop(command.spawn().expect("the workload starts"))
}
