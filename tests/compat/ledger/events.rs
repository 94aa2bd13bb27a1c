//! What can happen to the cluster and to the consumer groups. Each event is printed and recorded.
//!
//! No event loses a disk or its cache, so every mode is documented to survive all of them, in any combination.

use std::thread::sleep;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use testkit::random::Random;
use tests::application_ledger::ordered::broker_name;
use tests::application_ledger::record::now;
use tests::application_ledger::workload::{SWITCHING_GROUPS, Workload};
use tests::cluster::Cluster;

use super::SMALL_MEMORY;
use super::shape::{Replication, Shape};

/// A drain waits for default clients, which can need two refreshes of their routes and a rebalance to find a queue.
const TIMEOUT: Duration = Duration::from_secs(240);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
pub enum Fault {
    Kill,
    Freeze(Duration),
}

pub struct Events<'a> {
    cluster: Cluster,
    shape: Shape,
    workload: &'a mut Workload,
    started: Instant,
}

impl<'a> Events<'a> {
    pub fn new(cluster: Cluster, shape: Shape, workload: &'a mut Workload) -> Events<'a> {
        workload.record_replication(shape.replication != Replication::Async);
        Events { cluster, shape, workload, started: Instant::now() }
    }

    pub fn into_cluster(self) -> Cluster {
        self.cluster
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Returns the shape from which the next edit starts.
    pub fn shape(&self) -> Shape {
        let mut shape = self.shape;
        shape.remove = None;
        shape
    }

    pub fn groups(&self) -> Vec<u32> {
        self.cluster.groups()
    }

    pub fn fail_master(&mut self, group: u32, fault: Fault) {
        self.fail(&self.cluster.master(group), fault);
    }

    /// Kills a master and waits for the election. Returns whether another replica has won it.
    pub fn replace_master(&mut self, group: u32) -> Result<bool, String> {
        let killed = self.cluster.master(group);
        let elections = self.cluster.elections();
        self.fail(&killed, Fault::Kill);

        if !self.wait(|events| events.cluster.elections() > elections) {
            return Err(format!("no master was elected after {killed}"));
        }
        Ok(self.cluster.master(group) != killed)
    }

    /// Injects a fault into a broker, the name server, the controller or the proxy.
    pub fn fail_any_member(&mut self, random: &mut Random, fault: Fault) {
        if let Some(member) = random.one_of(&Vec::from_iter(self.cluster.members().into_keys())) {
            self.fail(&member, fault);
        }
    }

    /// Restarts everything. No edit may be pending, because a new `gantry up` may not report its end.
    pub fn restart(&mut self, is_clean: bool) {
        self.announce(if is_clean { "stop and start everything" } else { "kill and start everything" });
        self.cluster.restart_all(is_clean, SMALL_MEMORY);
        self.announce("the cluster is ready");
    }

    pub fn begin_edit(&mut self, shape: Shape) {
        self.announce(&format!("edit to {shape:?}"));
        if shape.replication == Replication::Async {
            self.workload.record_replication(false);
        }

        self.shape = shape;
        self.cluster.edit(&shape.manifest());
    }

    pub fn is_editing(&self) -> bool {
        self.cluster.pending_edit().is_some()
    }

    pub fn await_edit(&mut self) -> Result<(), String> {
        if !self.wait(|events| !events.is_editing()) {
            return Err(format!(
                "the edit did not finish: {}",
                self.cluster.pending_edit().unwrap_or_default()
            ));
        }

        self.announce("the edit is applied");
        self.workload.record_replication(self.shape.replication != Replication::Async);
        Ok(())
    }

    /// Waits until the newest broker group has delivered a message.
    pub fn await_newest_group(&mut self) -> Result<(), String> {
        let name = broker_name(self.groups().pop().ok_or("no broker runs")?);
        if !self.wait(|events| events.workload.has_received_from(&name)) {
            return Err(format!("no message came from the new broker group {name}"));
        }

        self.announce(&format!("{name} delivers messages"));
        Ok(())
    }

    /// Waits until the record has a line of a kind, such as `sent`, that is written after this call.
    pub fn await_line(&mut self, kind: &str) -> Result<(), String> {
        let since = now();
        let word = format!(" {kind} ");
        let is_of_kind = |line: &str| line.trim_start_matches(char::is_numeric).starts_with(&word);
        self.await_that(&format!("the record has a new line `{kind}`"), |events| {
            events.workload.record_since(since).lines().any(is_of_kind)
        })
    }

    /// Waits for a condition, and announces it.
    pub fn await_that(&mut self, what: &str, condition: impl Fn(&Self) -> bool) -> Result<(), String> {
        if !self.wait(condition) {
            return Err(format!("timed out waiting until {what}"));
        }

        self.announce(what);
        Ok(())
    }

    pub fn go_offline(&mut self, groups: &[&str]) {
        self.announce(&format!("offline: {}", groups.join(", ")));
        groups.iter().for_each(|group| self.workload.go_offline(group));
    }

    pub fn go_online(&mut self, groups: &[&str]) {
        self.announce(&format!("online: {}", groups.join(", ")));
        groups.iter().for_each(|group| self.workload.go_online(group));
    }

    pub fn switch_sdks(&mut self) {
        self.announce("switch SDKs");
        SWITCHING_GROUPS.iter().for_each(|group| self.workload.switch_sdk(group));
    }

    pub fn fail(&mut self, member: &str, fault: Fault) {
        // An edit may be restarting the member.
        let Some(process) = self.cluster.members().remove(member) else { return };
        self.announce(&format!("{fault:?} {member}"));

        match fault {
            Fault::Kill => process.signal(Signal::KILL),
            Fault::Freeze(duration) => {
                process.signal(Signal::STOP);
                sleep(duration);
                process.signal(Signal::CONT);
            }
        }
    }

    /// Returns whether the condition held in time. A panic would lose the report, which often explains the timeout.
    fn wait(&self, condition: impl Fn(&Self) -> bool) -> bool {
        let start = Instant::now();
        while !condition(self) {
            if start.elapsed() > TIMEOUT {
                return false;
            }
            sleep(POLL_INTERVAL);
        }
        true
    }

    pub fn announce(&mut self, text: &str) {
        println!("{:4} s: {text}", self.elapsed().as_secs());
        self.workload.record_event(text);
    }
}
