//! Takes a cluster with default settings through events, under clients with default settings (`DefaultClients.java`). The
//! record is checked after each event, so that a failure names its event.
//!
//! The events here work on any [`Platform`]. The caller supplies what only its platform can do.

use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use testkit::campaign::size;
use testkit::wait::DEADLINE;

use super::checker::check_running;
use super::ordered::{CLUSTER, Platform, ROUTE_TIME, broker_name, is_settled, items, parse};
use super::record::{Entry, now};
use super::report::{Finding, Repeats};
use super::workload::Workload;
use crate::command::output;

/// The mean time between two messages of a producer.
pub const INTERVAL: Duration = Duration::from_millis(100);

const PLAIN_TOPIC: &str = "LedgerPlain";
const ORDERED_TOPIC: &str = "LedgerOrdered";
const ORDERLY_GROUP: &str = "orderly";
/// They are offline during each fault. A running consumer would have received a message before the fault could lose it.
const OFFLINE_GROUPS: [&str; 2] = ["offline-push", "offline-orderly"];
const STEADY_PRODUCERS: [&str; 3] = ["sync", "async", "with-key"];
const DEFAULT_GROUPS: usize = 2;

/// A drain waits for default clients, which can need two refreshes of their routes and a rebalance to find a queue.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The application on a cluster. Faults hit the first broker group. A wait returns an error instead of panicking, so that
/// the error gets the name of the event.
pub struct Run<'a, P> {
    pub platform: &'a mut P,
    workload: Workload,
    groups: usize,
    started: Instant,
}

impl<'a, P: Platform> Run<'a, P> {
    /// Creates the topics and starts the application, whose command must end with the interval. The record goes into `dir`.
    pub fn start(platform: &'a mut P, mut command: Command, dir: &Path) -> Run<'a, P> {
        for topic in [PLAIN_TOPIC, ORDERED_TOPIC] {
            output(&mut platform.gantry(&["topic", "create", topic]));
        }

        command.arg("defaults");
        Run {
            platform,
            workload: Workload::start(command, dir),
            groups: DEFAULT_GROUPS,
            started: Instant::now(),
        }
    }

    /// Runs a schedule of [events](Run::event), and returns why the run fails.
    #[must_use]
    pub fn execute(mut self, schedule: impl FnOnce(&mut Self) -> Result<(), String>) -> Vec<String> {
        // The checker fails a producer that has sent nothing.
        let started = self.event("start", |run| run.store_mib(1));
        match started.and_then(|()| schedule(&mut self)) {
            Ok(()) => self.workload.finish(Repeats::Allowed),
            Err(failure) => vec![failure],
        }
    }

    /// Runs an event. Then all consumers start, the cluster must recover, and every acknowledged message must arrive in order.
    pub fn event(
        &mut self,
        name: &str,
        event: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        self.announce(name);
        event(self).and_then(|()| self.recover()).map_err(|failure| format!("event `{name}`: {failure}"))
    }

    /// Creates a further topic with the defaults.
    pub fn create_topic(&self, topic: &str) {
        output(&mut self.platform.gantry(&["topic", "create", topic]));
    }

    /// Lets the application execute a command of `Main.java`.
    pub fn command(&mut self, command: &str) {
        self.workload.execute(command);
    }

    /// Takes two consumer groups offline, and waits until the first broker group has new messages for them.
    pub fn build_backlog(&mut self) -> Result<(), String> {
        OFFLINE_GROUPS.iter().for_each(|group| self.workload.go_offline(group));
        self.wait("the offline consumer groups are behind", |run| {
            let text = run.workload.record_since(Duration::ZERO);
            let report = check_running(&parse(&text), usize::MAX);
            let offline =
                report.consumers.iter().filter(|consumer| OFFLINE_GROUPS.contains(&&*consumer.name));
            offline.map(|consumer| consumer.count(Finding::Undelivered)).all(|unread| unread >= 8)
        })?;
        self.await_send_to(0)
    }

    /// Sends 1 MiB to the first broker group, and returns the client's error if that fails.
    pub fn send_large(&mut self) -> Result<(), String> {
        let lines = self.workload.send_large(&broker_name(0));
        match lines.lines().find(|line| line.contains(" note large ")) {
            Some(error) => Err(error.to_owned()),
            None => Ok(()),
        }
    }

    /// Sends large messages until the first broker group has acknowledged this many.
    pub fn store_mib(&mut self, count: u64) -> Result<(), String> {
        let mut stored = 0;
        self.wait(&format!("{count} MiB are stored"), |run| {
            while stored < count && run.send_large().is_ok() {
                stored += 1;
            }
            stored == count
        })
    }

    /// Checks that the status calls the cluster safe, and that a client without credentials can neither send nor pull. Its
    /// errors must contain `location`.
    pub fn try_without_credentials(&mut self, location: &str) -> Result<(), String> {
        let lines = self.workload.try_without_credentials(&broker_name(0));
        for action in ["send", "pull"] {
            let prefix = format!(" note anonymous {action} ");
            let (_, result) =
                lines.lines().find_map(|line| line.split_once(&prefix)).expect("both are recorded");
            if !result.starts_with("failed") || !result.contains(location) {
                return Err(format!(
                    "a {action} without credentials must fail and name {location}, but it {result}"
                ));
            }
        }

        self.wait("the cluster is durable and secured", |run| {
            ["Durable", "Secured"].iter().all(|kind| run.condition(kind)["status"] == "True")
        })
    }

    /// Lets `erase` kill the master and empty its disk, and follows the remedy in the status.
    pub fn lose_masters_disk(&mut self, erase: impl FnOnce(&mut P, &str)) -> Result<(), String> {
        self.build_backlog()?;
        let master = self.master().ok_or("a settled cluster has no master")?;
        erase(self.platform, &master);

        self.wait(&format!("the status names the lost volume of {master}, and the remedy"), |run| {
            let degraded = run.condition("Degraded");
            let message = degraded["message"].as_str().unwrap_or_default();
            degraded["reason"] == "VolumeLost"
                && message.contains(&master)
                && message.contains("gantry replace-store")
        })?;

        let replaced = self.platform.gantry(&["replace-store", CLUSTER, &master, "--yes"]).output();
        let replaced = replaced.expect("gantry starts");
        replaced.status.success().then_some(()).ok_or_else(|| format!("gantry replace-store: {replaced:?}"))
    }

    /// Lets `cut` separate the master from the other servers, but not from its clients, until it is replaced. Dropping the
    /// result of `cut` must end the partition.
    pub fn partition_master<T>(&mut self, cut: impl FnOnce(&mut P, &str) -> T) -> Result<(), String> {
        self.build_backlog()?;
        let master = self.master().ok_or("a settled cluster has no master")?;
        let _partition = cut(self.platform, &master);

        self.wait(&format!("{master} is replaced"), |run| run.master().is_some_and(|other| other != master))?;
        // Clients may need a new route to find the new master.
        if size(false, true) { self.await_send_to(0) } else { Ok(()) }
    }

    /// Adds a broker group. The orderly consumer lags on the others, so a key that moves to it is reordered.
    pub fn scale_out(&mut self) -> Result<(), String> {
        self.build_backlog()?;
        self.workload.lag(ORDERLY_GROUP, &[broker_name(0), broker_name(1)]);
        self.scale(DEFAULT_GROUPS + 1)?;
        self.await_send_to(2)?;

        // Each topic has its own route.
        sleep(ROUTE_TIME);
        Ok(())
    }

    /// Removes that broker group again. The orderly consumer lags on it, so a key that leaves it early is reordered.
    pub fn scale_in(&mut self) -> Result<(), String> {
        self.workload.lag(ORDERLY_GROUP, &[broker_name(2)]);
        self.scale(DEFAULT_GROUPS)
    }

    /// Returns the name of the first broker group's master.
    pub fn master(&self) -> Option<String> {
        self.platform.cluster()["status"]["brokers"]["groupStatuses"][0]["master"].as_str().map(str::to_owned)
    }

    /// Waits for a condition, and then records `what`.
    pub fn wait(&mut self, what: &str, mut condition: impl FnMut(&mut Self) -> bool) -> Result<(), String> {
        let start = Instant::now();
        while !condition(self) {
            if start.elapsed() > TIMEOUT {
                let conditions = self.platform.cluster()["status"]["conditions"].take();
                return Err(format!("timeout before {what}; conditions: {conditions}"));
            }
            sleep(POLL_INTERVAL);
        }

        self.announce(what);
        Ok(())
    }

    fn scale(&mut self, groups: usize) -> Result<(), String> {
        self.groups = groups;
        self.platform.scale(groups as u32);
        self.await_settled()
    }

    /// A full disk recovers only through its consumers, so they start first.
    fn recover(&mut self) -> Result<(), String> {
        OFFLINE_GROUPS.iter().for_each(|group| self.workload.go_online(group));
        self.await_settled()?;
        self.await_send_to(0)?;

        let since = now();
        self.wait("every producer sends", |run| {
            let text = run.workload.record_since(since);
            STEADY_PRODUCERS.iter().all(|producer| text.contains(&format!(" sent {producer} ")))
        })?;
        self.check_record()
    }

    /// Waits until all that is acknowledged by now has arrived, or nothing more has for [`DEADLINE`].
    fn check_record(&mut self) -> Result<(), String> {
        let due_lines = self.workload.record_since(Duration::ZERO).lines().count();
        let mut fewest = usize::MAX;
        let mut progressed = Instant::now();

        loop {
            let text = self.workload.record_since(Duration::ZERO);
            let record = parse(&text);
            let report = check_running(&record, due_lines);
            let undelivered = report.count(Finding::Undelivered);
            if undelivered < fewest {
                fewest = undelivered;
                progressed = Instant::now();
            }

            if undelivered == 0 || progressed.elapsed() > DEADLINE {
                let failures = report.failures(&record, Repeats::Allowed);
                if !failures.is_empty() {
                    return Err(format!("{}\n{report}", failures.join("\n")));
                }
                self.announce("all messages have arrived");
                return Ok(());
            }
            sleep(POLL_INTERVAL);
        }
    }

    fn await_settled(&mut self) -> Result<(), String> {
        self.wait("the cluster is settled", |run| is_settled(&run.platform.cluster(), run.groups))
    }

    fn await_send_to(&mut self, group: u32) -> Result<(), String> {
        let name = broker_name(group);
        let is_from_group = |entry: Entry<'_>| matches!(entry, Entry::Sent { place: Some(place), .. } if place.broker_name() == name);
        let since = now();

        self.wait(&format!("{name} acknowledges a message"), |run| {
            let text = run.workload.record_since(since);
            parse(&text).lines.iter().any(|line| is_from_group(line.entry))
        })
    }

    fn condition(&self, kind: &str) -> Value {
        let cluster = self.platform.cluster();
        let found =
            items(&cluster["status"]["conditions"]).iter().find(|condition| condition["type"] == kind);
        found.cloned().unwrap_or_default()
    }

    fn announce(&mut self, text: &str) {
        println!("{:4} s: {text}", self.started.elapsed().as_secs());
        self.workload.record_event(text);
    }
}
