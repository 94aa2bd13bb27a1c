//! Runs a broker group under load, injects faults in sequence, measures the write pause of each, and verifies the
//! result.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use testkit::campaign::size;
use testkit::timed::is_timed;
use testkit::wait::until;
use tests::group::{Group, Setup};
use tests::replica::assert_identical;
use tests::server::Server;

use crate::failover::fault::Fault;
use crate::failover::traffic::{Load, SendStats, Traffic};
use crate::failover::{QUEUES, TOPIC};

pub struct Run {
    pub traffic: Traffic,
    pub group: Group,
    load: Load,
    seen: BTreeMap<Fault, Vec<SendStats>>,
    started: Instant,
}

/// Injects each fault into a new group, repeatedly in a campaign, and verifies that nothing is lost.
pub fn survives(setup: &Setup<'_>, faults: &[Fault]) {
    let mut run = Run::start(setup);
    for _ in 0..size(1, 5) {
        for fault in faults {
            run.inject(*fault);
        }
    }
    run.verify();
}

impl Run {
    pub fn start(setup: &Setup<'_>) -> Run {
        Run::with_load(setup, Load::scaled())
    }

    pub fn with_load(setup: &Setup<'_>, load: Load) -> Run {
        let group = Group::start(setup);
        let traffic = Traffic::with_load(&group.brokers().map(Server::addr).collect::<Vec<_>>(), load);
        let run = Run { traffic, group, load, seen: BTreeMap::new(), started: Instant::now() };
        run.settle();
        run
    }

    /// Waits until the group is healthy and sends succeed at every member. Returns the master.
    pub fn settle(&self) -> usize {
        self.group.wait_healthy();
        self.traffic.wait_served_by(0..self.group.members.len());
        self.traffic.wait_for_more(self.load.between_faults);
        self.group.wait_healthy()
    }

    /// Injects a fault, repairs it, and returns what producers observed until the group was healthy again.
    pub fn inject(&mut self, fault: Fault) -> &SendStats {
        let master = self.group.wait_healthy();
        println!("{:6.1} s: {fault:?}, member {master} is the master", self.started.elapsed().as_secs_f64());
        self.traffic.take_stats();
        fault.inject(&self.group, &self.traffic, master);
        self.settle();
        let all = self.seen.entry(fault).or_default();
        all.push(self.traffic.take_stats());
        &all[all.len() - 1]
    }

    /// Stops the load, reads everything back from every member and compares their logs.
    pub fn verify(mut self) {
        self.settle();
        self.traffic.stop();
        let (ledger, took) = (self.traffic.ledger(), self.started.elapsed());
        let bytes = assert_identical(&self.group.replicas());
        for broker in self.group.brokers() {
            // A slave serves the last messages only once it has received the confirm offset.
            until(&format!("{} to have everything", broker.name), || {
                let broken = ledger.judge(&broker.addr(), TOPIC, QUEUES).violations;
                let first = &broken[..broken.len().min(10)];
                if broken.is_empty() {
                    Ok(())
                } else {
                    Err(format!("{} violations: {first:#?}", broken.len()))
                }
            });
        }
        for server in self.group.brokers().chain(&self.group.quorum.servers) {
            assert_eq!(server.log().lines().find(|line| line.contains("panicked")), None, "{}", server.name);
        }
        println!(
            "{} messages acknowledged in {took:.1?}, {} delivered, none lost; {bytes} bytes identical",
            ledger.acknowledged(),
            ledger.delivered()
        );
        let slow: Vec<_> =
            self.seen.iter().filter(|(fault, seen)| !report(**fault, seen)).map(|(fault, _)| fault).collect();
        assert!(slow.is_empty() || !is_timed(), "pauses miss their targets: {slow:?}");
    }
}

/// Prints the pauses of a fault and returns whether they meet its target.
fn report(fault: Fault, seen: &[SendStats]) -> bool {
    let mut pauses: Vec<Duration> = seen.iter().map(|seen| seen.pause).collect();
    pauses.sort();
    let percentile = |percent: usize| pauses[(pauses.len() * percent).div_ceil(100) - 1];
    let [p50, p99, longest] = [50, 99, 100].map(|percent| percentile(percent).as_millis());
    let failed: u64 = seen.iter().flat_map(|seen| seen.failed.values()).sum();
    println!(
        "{fault:?} x {}: pause p50 {p50} ms, p99 {p99} ms, longest {longest} ms; {failed} failed sends",
        seen.len()
    );
    fault.target().is_none_or(|target| percentile(99) <= target)
}
