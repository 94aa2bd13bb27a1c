//! The faults of the ledger. Each returns when its process serves again.

use std::collections::BTreeMap;
use std::thread::{self, sleep};
use std::time::Duration;

use rustix::process::Signal;
use testkit::random::Random;
use testkit::wait::{DEADLINE, poll, until};
use tests::cluster::Cluster;
use tests::gateway::Gateway;
use tests::process::Process;

use super::client::will;
use super::record::{Kind, Ledger};
use crate::mqtt::client::{Client, connect_packet};
use crate::mqtt::fixture::Pair;

const FAULTS: [Fault; 3] = [Fault::Kill, Fault::LongFreeze, Fault::ShortFreeze];
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    HomeMaster,
    Gateway,
    OtherMaster,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Kill,
    /// Until another master is elected, or until the gateway's lease has expired.
    LongFreeze,
    /// Shorter than any lease.
    ShortFreeze,
}

/// Injects a fault into the home group's master, one into a gateway, and sometimes one into the other master. They
/// start at random times, so some overlap. The first rounds have every kind of fault.
pub fn inject_round(
    fixture: &Pair,
    ledger: &Ledger,
    round: usize,
    random: &mut Random,
) -> Vec<(Target, Fault)> {
    let mut choose =
        |shift| if round < FAULTS.len() { FAULTS[(round + shift) % 3] } else { *random.pick(&FAULTS) };
    let mut faults = vec![(Target::HomeMaster, choose(0)), (Target::Gateway, choose(1))];
    let other = (Target::OtherMaster, choose(0));
    faults.extend((round == 0 || random.one_in(4)).then_some(other));
    let gateway = *random.pick(&[&fixture.gateway, &fixture.other]);
    thread::scope(|scope| {
        for &(target, fault) in &faults {
            let [delay, pause] =
                [2_000, 800].map(|longest_ms| Duration::from_millis(random.below(longest_ms)));
            scope.spawn(move || {
                sleep(delay);
                let begun = ledger.elapsed();
                match target {
                    Target::HomeMaster => fail_master(&fixture.cluster, 0, fault, pause),
                    Target::OtherMaster => fail_master(&fixture.cluster, 1, fault, pause),
                    Target::Gateway => fail_gateway(gateway, ledger, round, fault, pause),
                }
                println!("round {round}, {begun:.1?} to {:.1?}: {target:?} {fault:?}", ledger.elapsed());
            });
        }
    });
    faults
}

pub fn summary(faults: &[(Target, Fault)]) -> String {
    let mut counts = BTreeMap::<Target, BTreeMap<Fault, usize>>::new();
    faults
        .iter()
        .for_each(|(target, fault)| *counts.entry(*target).or_default().entry(*fault).or_default() += 1);
    format!("{counts:?}")
}

/// Waits until all replicas of a broker group are in sync, and returns the master.
pub fn wait_for_healthy_group(cluster: &Cluster, group: u32) -> Process {
    poll("three replicas in sync", DEADLINE, POLL_INTERVAL, || {
        let master = cluster.routed_master(group)?;
        let mut members = (0..3).map(|n| cluster.member(group, n));
        let member = members.find(|member| cluster.process(member) == Some(master))?;
        ["sync_set_members", "follower_in_sync"]
            .map(|name| cluster.metric(&member, &format!("gantry_broker_{name}"), ""))
            .eq(&[3.0, 2.0])
            .then_some(master)
    })
}

fn fail_master(cluster: &Cluster, group: u32, fault: Fault, pause: Duration) {
    let master = wait_for_healthy_group(cluster, group);
    master.signal(if fault == Fault::Kill { Signal::KILL } else { Signal::STOP });
    if fault != Fault::ShortFreeze {
        poll("another master", DEADLINE, POLL_INTERVAL, || {
            cluster.routed_master(group).is_some_and(|new| new != master)
        });
    }
    if fault != Fault::Kill {
        sleep(pause);
        master.signal(Signal::CONT);
    }
    wait_for_healthy_group(cluster, group);
}

fn fail_gateway(gateway: &Gateway, ledger: &Ledger, round: usize, fault: Fault, pause: Duration) {
    if fault == Fault::ShortFreeze {
        gateway.suspend();
        sleep(pause);
        return gateway.resume();
    }
    // This client never returns, so only the end of the lease can publish its will.
    let mut idle = until("a connection", || {
        let mut client = Client::open(gateway.mqtt);
        (client.request(connect_packet(|c| c.last_will = Some(will("idle", round)))) == ("CONNACK", 0))
            .then_some(client)
    });
    let seen = Vec::from_iter(ledger.records().map(|record| record.received.len()));
    let wait_for_will = || {
        poll("the will of an idle client", DEADLINE, POLL_INTERVAL, || {
            ledger.records().zip(&seen).any(|(record, seen)| {
                let mut wills = record.received[*seen..].iter().filter(|arrival| arrival.kind == Kind::Will);
                wills.any(|will| will.from == "idle" && will.connection == round)
            })
        })
    };
    if fault == Fault::Kill {
        gateway.kill();
        gateway.start_and_wait();
        wait_for_will();
    } else {
        gateway.suspend();
        wait_for_will();
        gateway.resume();
        // The gateway must close a connection whose will was published.
        idle.rest();
    }
}
