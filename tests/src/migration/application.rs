//! `Application.java` as a process: producers and consumers of one client version, and their ledger.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver};

use serde_json::Value;

use super::old_cluster::APPLICATION_USER;
use super::{OldCluster, TIMEOUT};
use crate::java;
use crate::process::KillOnDrop;

pub struct Application {
    process: KillOnDrop,
    ledgers: Receiver<Value>,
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
        let lines = BufReader::new(process.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
        let (sender, ledgers) = mpsc::channel();
        std::thread::spawn(move || {
            lines
                .filter_map(|line| serde_json::from_str(&line).ok())
                .try_for_each(|ledger| sender.send(ledger))
        });
        Application { process: KillOnDrop(process), ledgers }
    }

    /// Sends a command to the application and returns its ledger.
    ///
    /// # Panics
    /// When a send has failed, or a message has come out of order, or twice without a reason.
    pub fn send_command(&mut self, command: &str) -> Value {
        writeln!(self.process.stdin.as_ref().expect("a pipe"), "{command}").expect("the application runs");
        let ledger = self.ledgers.recv_timeout(TIMEOUT).expect("the application answers");
        assert_eq!(ledger["faults"], "", "{ledger}");
        ledger
    }
}
