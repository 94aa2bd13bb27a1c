//! Puts every kind of state into a cluster while its masters are killed, and remembers when each part was written. That
//! determines what a restore to any time must have.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::Duration;

use protocol::codes::{RequestCode as Code, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::requests::Fields;
use serde_json::{Value, json};
use testkit::wait::until;
use tests::connection::{Connection, Response};
use tests::consumer::committed;
use tests::ledger::{self, bound, pull};
use tests::pending_messages::{PendingMessages, StopOnDrop, now_ms, pop, serve_transaction_checks};
use tests::server::Server;

use crate::archive::site::Site;
use crate::failover::fault::switch_over;
use crate::failover::state::succeed;
use crate::failover::traffic::Traffic;
use crate::failover::{QUEUES, TOPIC};

/// Messages that are popped before the recorded period. Those at even offsets are acknowledged.
const POPPED: i64 = 10;
const MASTER_ONLY: (&str, &str) = (protocol::bodies::acl::MASTER_ONLY, "true");
const DAY_MS: &str = "86400000";
/// Longer than the shortest delay, so that messages fall due at any moment.
const KILL_INTERVAL: Duration = Duration::from_millis(1_200);
const STEP_INTERVAL: Duration = Duration::from_millis(100);

pub struct History {
    /// The times at which every kind of state existed and the archive was complete.
    pub period_ms: Range<i64>,
    /// The records of each queue of [`TOPIC`] with their store times. They were checked against the ledger.
    queues: Vec<Vec<(i64, Vec<u8>)>>,
    pending: PendingMessages,
    /// When each call of [`change_tables`] began and ended.
    steps: Vec<Range<i64>>,
    pop_time: i64,
}

impl History {
    /// Runs the load on a site, and kills its master `kills` times.
    pub fn record(site: &Site, kills: u64) -> History {
        let (group, pending, stop) = (&site.group, PendingMessages::default(), AtomicBool::new(false));
        let pop_time = pop_some(site.wait_primary());
        // A master that retires logs the state of its pops at once.
        switch_over(group, group.next(group.wait_healthy()));
        site.wait_archived();
        // Senders of pending messages use one address, which is in turn a master, down, and a slave.
        let (addr, inner) = (group.broker(0).addr(), site.inner_user());
        let (addresses, attempts) = (site.addresses(), AtomicUsize::new(0));
        // Only the master changes users, so each attempt goes to the next broker.
        let connect = || {
            let addr = &addresses[attempts.fetch_add(1, Relaxed) % addresses.len()];
            Ok(Connection::connect(addr)?.signing(Some(inner.clone())))
        };
        let change = |step| {
            let began = now_ms();
            change_tables(&connect, step);
            began..now_ms()
        };
        let mut traffic = Traffic::start(&addresses);
        let mut steps = vec![change(0)];
        let period_ms = scope(|scope| {
            let _stop = StopOnDrop(&stop);
            scope.spawn(|| pending.keep_sending(&addr, &stop));
            scope.spawn(|| serve_transaction_checks(&addr, &stop));
            scope.spawn(|| {
                while !stop.load(Relaxed) {
                    steps.push(change(steps.len()));
                    sleep(STEP_INTERVAL);
                }
            });
            let run_load = || {
                let enough = pending.acknowledged() + 10;
                sleep(KILL_INTERVAL);
                until("messages of every kind", || pending.acknowledged() >= enough);
                traffic.wait_for_more(30);
            };
            run_load();
            let began = now_ms();
            run_load();
            for _ in 0..kills {
                let master = group.wait_healthy();
                group.broker(master).kill();
                group.wait_for_successor(master);
                group.broker(master).start();
                run_load();
            }
            let ended = now_ms();
            traffic.wait_for_more(30);
            began..ended
        });
        traffic.stop();
        site.wait_archived();
        site.verify(traffic.ledger());
        let queues = read_queues(site.wait_primary());
        println!(
            "{kills} kills in {} s: {} messages, {} of each pending kind, {} table changes",
            (period_ms.end - period_ms.start) / 1000,
            traffic.ledger().acknowledged(),
            pending.acknowledged(),
            steps.len()
        );
        History { period_ms, queues, pending, steps, pop_time }
    }

    /// Asserts that a site has the state of a time, and delivers what was pending then.
    pub fn assert_restored(&self, site: &Site, time_ms: i64) {
        println!("checking the state {} ms after the start", time_ms - self.period_ms.start);
        let master = site.wait_primary();
        let addr = master.addr();
        for (queue, (restored, all)) in read_queues(master).iter().zip(&self.queues).enumerate() {
            let expected = &all[..all.partition_point(|(stored_ms, _)| *stored_ms <= time_ms)];
            assert_eq!(restored.len(), expected.len(), "messages in queue {queue}");
            assert!(restored == expected, "queue {queue} has other records");
        }
        self.assert_tables(
            &mut Connection::connect(&addr).unwrap().signing(Some(site.inner_user())),
            time_ms,
        );
        self.assert_pops(site);
        self.pending.assert_delivered(&addr, time_ms);
    }

    fn assert_tables(&self, talk: &mut Connection, time_ms: i64) {
        let last =
            |edge: fn(&Range<i64>) -> i64| self.steps.partition_point(|step| edge(step) <= time_ms) - 1;
        let possible = last(|step| step.end)..=last(|step| step.start);
        let mut table = |code| {
            serde_json::from_slice::<Value>(&talk.call(code, &Fields(&[]), b"").unwrap().body).unwrap()
        };
        let number = |name: &str| name.strip_prefix("Step")?.parse::<usize>().ok();
        let topics = table(Code::GET_ALL_TOPIC_CONFIG);
        let topics: BTreeSet<_> =
            topics["topicConfigTable"].as_object().unwrap().keys().filter_map(|it| number(it)).collect();
        let mut users = BTreeSet::new();
        for user in table(Code::LIST_USER).as_array().unwrap() {
            let Some(step) = number(user["username"].as_str().unwrap()) else { continue };
            assert_eq!(user["password"], password(step), "{user}");
            users.insert(step);
        }
        let offset = committed(talk, "Counting", "Counted", 0).unwrap().map(|offset| offset as usize - 1);
        for (what, found) in
            [("topics", &topics), ("users", &users), ("offsets", &offset.into_iter().collect())]
        {
            let is_right = !found.is_empty() && found.iter().all(|step| possible.contains(step));
            assert!(is_right, "{what} of the steps {found:?}, not of {possible:?}");
        }
        // Unless its deletion has begun, a topic has its message.
        if possible.start() == possible.end() {
            let response = pull(talk, "judge", &format!("Step{}", possible.start()), 0, 0, 0).unwrap();
            assert_eq!(ledger::messages(&response.body).first(), Some(&(0, *possible.start() as u64)));
        }
    }

    fn assert_pops(&self, site: &Site) {
        let master = site.wait_primary();
        let wait_in_flight = |expected: i64| {
            until(&format!("{expected} popped messages to be in flight"), || {
                let found = master.metric("gantry_broker_pop_inflight_messages", "").unwrap_or(0.0);
                if found == expected as f64 { Ok(()) } else { Err(found.to_string()) }
            })
        };
        wait_in_flight(POPPED / 2);
        let mut talk = Connection::connect(&master.addr()).unwrap();
        let again = talk.call(Code::POP_MESSAGE, &Fields(&pop("Work", "Working", DAY_MS, "0")), b"").unwrap();
        assert!(again.body.is_empty(), "{again:?}");
        (1..POPPED).step_by(2).for_each(|offset| acknowledge(&master.addr(), offset, self.pop_time));
        wait_in_flight(0);
    }
}

/// Pops [`POPPED`] messages for a day and acknowledges half of them. Returns the pop time.
fn pop_some(master: &Server) -> i64 {
    let addr = master.addr();
    (0..POPPED).for_each(|id| _ = succeed(&addr, |talk| ledger::send(talk, "Work", 0, id as u64, 100)));
    let fields = [&pop("Work", "Working", DAY_MS, "0")[..], &[("initMode", "0")]].concat();
    let popped = succeed(&addr, |talk| talk.call(Code::POP_MESSAGE, &Fields(&fields), b""));
    assert_eq!(ledger::messages(&popped.body).len(), POPPED as usize);
    (0..POPPED).step_by(2).for_each(|offset| acknowledge(&addr, offset, popped.number("popTime")));
    popped.number("popTime")
}

fn acknowledge(addr: &str, offset: i64, pop_time: i64) {
    let (handle, offset) = (format!("0 {pop_time} {DAY_MS} 0 0 b 0 {offset}"), offset.to_string());
    let fields = [
        ("topic", "Work"),
        ("consumerGroup", "Working"),
        ("queueId", "0"),
        ("offset", &offset),
        ("extraInfo", &handle),
    ];
    succeed(addr, |talk| talk.call(Code::ACK_MESSAGE, &Fields(&fields), b""));
}

/// Creates the topic and the user of a step, commits the next offset, and deletes the topic and the user of the step before.
fn change_tables(connect: &impl Fn() -> std::io::Result<Connection>, step: usize) {
    let repeat = |request: &dyn Fn(&mut Connection) -> std::io::Result<Response>| {
        until("a change of the tables", || match connect().and_then(|mut talk| request(&mut talk)) {
            Ok(response) if response.code == ResponseCode::SUCCESS => Ok(()),
            other => Err(format!("{other:?}")),
        })
    };
    let call = |code, fields: &[(&str, &str)]| repeat(&|talk| talk.call(code, &Fields(fields), b""));
    let (name, offset) = (format!("Step{step}"), (step + 1).to_string());
    for topic in [&name, "Counted"] {
        repeat(&|talk| ledger::send(talk, topic, 0, step as u64, 100));
    }
    let (user, body) =
        (Fields(&[("username", &name), MASTER_ONLY]), json!({ "password": password(step) }).to_string());
    repeat(&|talk| match talk.call(Code::CREATE_USER, &user, body.as_bytes())? {
        // The earlier attempt may not be replicated yet.
        response if response.remark == "The user is existed" => {
            talk.call(Code::UPDATE_USER, &user, body.as_bytes())
        }
        response => Ok(response),
    });
    repeat(&|talk| pull(talk, "Counting", "Counted", 0, 0, 0));
    let commit =
        [("consumerGroup", "Counting"), ("topic", "Counted"), ("queueId", "0"), ("commitOffset", &offset)];
    call(Code::UPDATE_CONSUMER_OFFSET, &commit);
    if let Some(previous) = step.checked_sub(1).map(|step| format!("Step{step}")) {
        call(Code::DELETE_USER, &[("username", &previous), MASTER_ONLY]);
        call(Code::DELETE_TOPIC_IN_BROKER, &[("topic", &previous)]);
    }
}

fn password(step: usize) -> String {
    format!("the-password-of-{step}")
}

/// Returns the records of each queue of [`TOPIC`] with their store times.
fn read_queues(broker: &Server) -> Vec<Vec<(i64, Vec<u8>)>> {
    let mut talk = Connection::connect(&broker.addr()).unwrap();
    let read = |queue| {
        let (mut records, end) = (Vec::new(), bound(&mut talk, Code::GET_MAX_OFFSET, TOPIC, queue).unwrap());
        while (records.len() as i64) < end {
            let body =
                until("a pull", || match pull(&mut talk, "judge", TOPIC, queue, records.len() as i64, 0) {
                    Ok(response) if response.code == ResponseCode::SUCCESS => Ok(response.body),
                    other => Err(format!("{other:?}")),
                });
            let mut rest = &body[..];
            while let Decoded::Record(record) = decode(rest, rest.len()) {
                records.push((record.store_timestamp, rest[..record.total_size].to_vec()));
                rest = &rest[record.total_size..];
            }
        }
        records
    };
    (0..QUEUES).map(read).collect()
}
