//! Leaves scheduled, half and in-flight POP messages on a Java master, and verifies that the broker replacing it
//! delivers each exactly once.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::names::HALF_TOPIC;
use protocol::requests::Fields;
use testkit::wait::until;

use crate::connection::{Connection, Response};
use crate::ledger::bound;
use crate::pending_messages::{
    StopOnDrop, end_transaction, is_committed, now_ms, physical, pop, put, read, serve_transaction_checks,
};

/// Settings of both brokers.
pub const CONFIG: &[(&str, &str)] = &[
    ("mappedFileSizeCommitLog", "16777216"),
    ("messageDelayLevel", "1s 2s 3s 4s 5s 6s 8s 10s 12s 14s 16s 18s 20s 22s 24s 26s 28s 30s"),
    ("transactionTimeOut", "1000"),
    ("transactionCheckInterval", "1000"),
    ("transactionCheckMax", "1000"),
];
/// Makes Java roll its timers after seconds instead of days, and write all POP checkpoints to one revive queue.
pub const JAVA_CONFIG: &[(&str, &str)] = &[("timerRollWindowSlot", "4"), ("reviveQueueNum", "1")];
const HALF: &str = "TRAN_MSG\x01true\x02PGROUP\x01Paying\x02";
const HOUR_MS: i64 = 3_600_000;

/// Pending messages on the Java master of group `broker-a`.
pub struct Pending {
    due: BTreeMap<u64, i64>,
    in_flight: Popped,
}

impl Pending {
    /// Sends and pops messages, calls `follow`, and returns while the master is still delivering.
    pub fn create_on(master: &str, follow: impl FnOnce()) -> Pending {
        let mut java = Connection::connect(master).expect("the master listens");
        let pending = Pending { due: send_pending_messages(&mut java), in_flight: pop_some(&mut java) };
        follow();
        until("Java to revive a message", || (retries(&mut java) > 0).then_some(()));
        until("Java to store its open half messages again", || {
            bound(&mut java, RequestCode::GET_MAX_OFFSET, HALF_TOPIC, 0).ok().filter(|halves| *halves > 20)
        });
        // Java records commits and rollbacks only seconds later.
        for id in 200..204 {
            let half = send(&mut java, "Late", id, HALF);
            end_transaction(&mut java, half.field("queueOffset"), &physical(&half), id)
                .expect("the master runs");
        }
        pending
    }

    /// Verifies that the new master delivers all pending messages. `read_metric` returns its metrics.
    pub fn verify(&self, addr: &str, read_metric: impl Fn(&str) -> Option<f64>) {
        let (Pending { due, in_flight }, stop) = (self, AtomicBool::new(false));
        let wait_for_metric = |metric: &str, wanted: f64| {
            until(metric, || {
                let found = read_metric(metric).unwrap_or(0.0);
                if found == wanted { Ok(()) } else { Err(format!("{found}, not {wanted}")) }
            });
        };
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(&stop);
            scope.spawn(|| serve_transaction_checks(addr, &stop));
            until("the last open transaction to be committed", || {
                read(&mut Connection::connect(addr).ok()?, "Late").ok()?.remove(&210)
            });
            wait_for_metric("gantry_broker_open_transactions", 0.0);
        });
        let mut connection = Connection::connect(addr).expect("the master listens");
        wait_for_metric("gantry_broker_timer_messages", 1.0);
        let delivered = until("all messages", || {
            let delivered = read(&mut connection, "Late").map_err(|e| e.to_string())?;
            due.keys()
                .find(|id| !delivered.contains_key(id))
                .map_or(Ok(delivered.clone()), |id| Err(format!("{id} is missing")))
        });
        for (id, times) in delivered {
            assert!(
                times.len() == 1 && due.get(&id).is_some_and(|due| times[0] >= *due),
                "{id} came at {times:?}"
            );
        }
        wait_for_metric("gantry_broker_pop_inflight_messages", 1.0);
        in_flight.ack(&mut connection);
        wait_for_metric("gantry_broker_pop_inflight_messages", 0.0);
        let mut popped: Vec<u64> = (0..3).flat_map(|_| pop_once(&mut connection, HOUR_MS).1).collect();
        popped.sort_unstable();
        assert_eq!(popped, [1, 2, 16]);
    }
}

/// Sends delayed, timer and half messages. Returns the earliest delivery time of each one that must be delivered.
fn send_pending_messages(java: &mut Connection) -> BTreeMap<u64, i64> {
    let mut due = BTreeMap::new();
    for (level, delay) in (1..).zip(CONFIG[1].1.split(' ')) {
        let delay_ms = 1_000 * delay.trim_end_matches('s').parse::<i64>().expect("seconds");
        due.insert(level, now_ms() + delay_ms);
        send(java, "Late", level, &format!("DELAY\x01{level}\x02"));
    }
    for id in 100..160 {
        let at = now_ms() + 1_000 + (id as i64 - 100) * 500;
        // Java rounds down to the second.
        due.insert(id, at - 1_000);
        send(java, "Late", id, &format!("TIMER_DELIVER_MS\x01{at}\x02"));
    }
    send(java, "Late", 199, &format!("TIMER_DELAY_MS\x01{HOUR_MS}\x02"));
    (204..212).for_each(|id| drop(send(java, "Late", id, HALF)));
    due.extend((200..212).filter(|id| is_committed(*id)).map(|id| (id, 0)));
    due
}

/// Pops four messages. The first is acknowledged, the second expires on Java and the third later. Returns the fourth,
/// which stays in flight. A fifth message is not popped.
fn pop_some(java: &mut Connection) -> Popped {
    let [first, _, _, in_flight] =
        [(0, HOUR_MS), (1, 2_000), (2, 25_000), (3, HOUR_MS)].map(|(id, invisible_ms)| {
            send(java, "Work", id, "");
            until("a message to pop", || {
                let (time, ids) = pop_once(java, invisible_ms);
                ids.contains(&id).then_some(Popped { offset: id, time, invisible_ms })
            })
        });
    first.ack(java);
    send(java, "Work", 16, "");
    in_flight
}

struct Popped {
    offset: u64,
    time: i64,
    invisible_ms: i64,
}

impl Popped {
    fn ack(&self, connection: &mut Connection) {
        let Popped { offset, time, invisible_ms } = self;
        let (handle, offset) =
            (format!("{offset} {time} {invisible_ms} 0 0 broker-a 0 {offset}"), offset.to_string());
        let fields = [
            ("topic", "Work"),
            ("consumerGroup", "G"),
            ("queueId", "0"),
            ("offset", &offset),
            ("extraInfo", &handle),
        ];
        let response = connection.call(RequestCode::ACK_MESSAGE, &Fields(&fields), b"").expect("a response");
        assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    }
}

/// Sends a message with a unique key.
pub fn send(connection: &mut Connection, topic: &str, id: u64, properties: &str) -> Response {
    let response =
        put(connection, topic, id, &format!("{properties}UNIQ_KEY\x01{id:032X}\x02")).expect("a response");
    assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
    response
}

/// Pops topic `Work` for group `G`. Returns the pop time and the ids.
pub fn pop_once(connection: &mut Connection, invisible_ms: i64) -> (i64, Vec<u64>) {
    let [invisible_ms, now] = [invisible_ms, now_ms()].map(|ms| ms.to_string());
    let fields =
        [&pop("Work", "G", &invisible_ms, "300")[..], &[("bornTime", &now), ("initMode", "0")]].concat();
    let response = connection.call(RequestCode::POP_MESSAGE, &Fields(&fields), b"").expect("a response");
    let (mut rest, mut ids) = (&response.body[..], Vec::new());
    while let Decoded::Record(record) = decode(rest, rest.len()) {
        ids.push(u64::from_be_bytes(record.body.try_into().expect("an id")));
        rest = &rest[record.total_size..];
    }
    (if ids.is_empty() { 0 } else { response.number("popTime") }, ids)
}

fn retries(connection: &mut Connection) -> i64 {
    bound(connection, RequestCode::GET_MAX_OFFSET, "%RETRY%G_Work", 0).expect("a response")
}
