//! Black-box tests of master-slave replication. After kills, suspensions, partitions and full disks, slaves have every
//! message that the mode guarantees, catch up on their own, and end with the same bytes as the master. This also holds
//! when one side is Apache RocketMQ.

mod catch_up;
mod damage;
mod examples;
mod faults;
mod identity;
mod java;
mod kills;
mod modes;
mod reads;
mod retention;

use std::sync::Arc;
use std::time::Duration;

use testkit::wait::until;
use tests::group::Group;
use tests::ledger::{Ledger, Report};
use tests::load::{Load, Plan};
use tests::sizes::Sizes;

const TOPIC: &str = "Ledger";
const QUEUES: u32 = 4;
/// SIGKILL can end a write between two pages. Recovery then warns about the incomplete record.
const TORN_WRITE: &[&str] = &["setting aside what follows the last intact record"];

/// Small segments, so that faults also hit a segment rollover. The timeouts are too long for a slow machine to reach; a
/// test that needs one shortens it.
const CONFIG: &[(&str, &str)] = &[
    ("mappedFileSizeCommitLog", "4194304"),
    ("maxMessageSize", "1048576"),
    ("tailCacheBytes", "4194304"),
    ("slaveTimeout", "60000"),
    ("haSendHeartbeatInterval", "200"),
    ("haHousekeepingInterval", "60000"),
];
const SHORT_SLAVE_TIMEOUT: (&str, &str) = ("slaveTimeout", "1000");
const SHORT_HOUSEKEEPING: (&str, &str) = ("haHousekeepingInterval", "2000");
/// The value of [`SHORT_SLAVE_TIMEOUT`].
const SLAVE_TIMEOUT: Duration = Duration::from_secs(1);
/// Extra response time allowed for a debug build on a busy machine.
const LATENCY_MARGIN: Duration = Duration::from_secs(2);

/// The master's log line for a slave that hangs or is unreachable.
const SLAVE_IS_SILENT: &[&str] =
    &["closing slave connection: it reported nothing for 2s (haHousekeepingInterval)"];

/// Returns a load of eight senders that send 1,000-byte messages to the master, with no pause or limit.
fn plan(group: &Group) -> Plan {
    Plan {
        addr: group.master().addr(),
        topic: TOPIC,
        queues: QUEUES,
        senders: 8,
        sizes: Sizes::Each(1_000),
        pause: Duration::ZERO,
        count: None,
    }
}

/// Sends a number of messages to a group's master.
fn send(group: &Group, ledger: &Arc<Ledger>, count: u64) {
    let load = Load::start(ledger, &Plan { count: Some(ledger.sent() + count), ..plan(group) });
    until("everything to be sent", || load.is_finished().then_some(()));
    load.stop();
}

/// Asserts that a member has all messages, including those whose response reported a timeout.
fn assert_has_everything(ledger: &Arc<Ledger>, addr: &str) {
    assert_is_complete(&ledger.judge(addr, TOPIC, QUEUES as i32), addr);
}

fn assert_is_complete(report: &Report, addr: &str) {
    assert!(report.violations.is_empty(), "{addr}: {report:#?}");
    assert!(report.stored >= report.acknowledged + report.late, "{addr} has fewer: {report:#?}");
}
