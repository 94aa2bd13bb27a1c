//! `Application.java` as a process: producers and consumers of one client version, and their record.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use serde_json::Value;
use testkit::wait::poll;

use super::old_cluster::APPLICATION_USER;
use super::{OldCluster, TIMEOUT};
use crate::application_ledger::checker::check_running;
use crate::application_ledger::record::Record;
use crate::application_ledger::report::{Finding, Repeats};
use crate::java;
use crate::process::KillOnDrop;

/// Each check reads the whole record.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub struct Application {
    process: KillOnDrop,
    lines: Receiver<String>,
    /// The lines up to the latest response, without the responses.
    record: String,
}

impl Application {
    /// Creates its topics and groups and starts it with client 4 or 5.
    pub fn start(old: &OldCluster, client: u8, rate: u64, route_seconds: u64) -> Application {
        for topic in ["plain", "ordered", "batch", "jobs", "audit"] {
            old.create_topic(&format!("{topic}-{client}"));
        }
        old.create_topic_with_one_queue(&format!("ledger-{client}"));
        let groups = [
            ("push", "plain"),
            ("nightly", "plain"),
            ("orderly", "ordered"),
            ("ledger", "ledger"),
            ("batch", "batch"),
            ("assigned", "jobs"),
        ];
        for (group, topic) in groups {
            old.create_group(&format!("{group}-{client}"), &format!("{topic}-{client}"));
        }
        let are_both_5 = client == 5 && old.has_pop();
        if are_both_5 {
            old.create_group("pop-5", "plain-5");
            old.enable_pop("plain-5", "pop-5");
        }
        let home = old.dir().join(format!("client-{client}"));
        let flags = [
            format!("-Duser.home={}", home.display()),
            "-Drocketmq.client.logLevel=WARN".to_owned(),
            "-Drocketmq.log.level=WARN".to_owned(),
            // With one processor, client 5.x cannot report its running info; see docs/deploy/migration.md.
            "-XX:ActiveProcessorCount=2".to_owned(),
        ];
        let mut command =
            java::program_with("Application", if client == 4 { "lib-4.9" } else { "lib" }, &flags);
        command
            .arg(old.name_server())
            .args([u64::from(client), rate, route_seconds * 1_000].map(|number| number.to_string()));
        let mut process = command
            .arg(are_both_5.to_string())
            .args(old.profile().map(|_| APPLICATION_USER).into_iter().flatten())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("java starts");
        let output = BufReader::new(process.stdout.take().expect("a pipe"));
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Application { process: KillOnDrop(process), lines, record: String::new() }
    }

    /// Sends a command to the application and returns its counts.
    ///
    /// # Panics
    /// When it has reported a violation, such as a failed send or a repeat without a reason.
    pub fn send_command(&mut self, command: &str) -> Value {
        writeln!(self.process.stdin.as_ref().expect("a pipe"), "{command}").expect("the application runs");
        loop {
            let line = self.lines.recv_timeout(TIMEOUT).expect("the application answers");
            if let Some((_, counts)) = line.split_once(" note counts ") {
                return serde_json::from_str(counts).expect("the counts are JSON");
            }

            assert_ne!(line.split(' ').nth(1), Some("violation"), "{line}");
            self.record.extend([&line, "\n"]);
        }
    }

    /// Waits until every group has received the messages that were acknowledged before the latest command.
    ///
    /// # Panics
    /// When one is lost, or the checker finds another fault.
    pub fn wait_all_consumed(&mut self) {
        let due_lines = self.record.lines().count();
        let failures = poll("every group to get every message", TIMEOUT, CHECK_INTERVAL, || {
            self.send_command("report");
            let record = Record::parse(&self.record).expect("the application writes valid lines");
            let report = check_running(&record, due_lines);

            let failures = report.failures(&record, Repeats::Allowed).join("\n");
            let has_caught_up = report.count(Finding::Undelivered) == 0 && report.defects.is_empty();
            if has_caught_up { Ok(failures) } else { Err(failures) }
        });
        assert!(failures.is_empty(), "{failures}");
    }
}
