//! Tests large numbers of retries, open transactions and delayed messages. Each test prints its measurements; recorded
//! figures are in `docs/internals/benchmarks.md`.

use std::collections::BTreeSet;
use std::io::{Error, ErrorKind, Result};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::names::retry_topic;
use protocol::requests::Fields;
use testkit::campaign::size;
use testkit::wait::{until, until_within};
use tests::connection::{Connection, Response};
use tests::group::{Group, Setup};
use tests::ledger::{bound, pull};
use tests::pending_messages::{end_transaction, is_committed, message, now_ms};

/// Maximum number of pipelined requests on a connection.
const WINDOW: u64 = 256;
/// Timeout for large volumes.
pub const BULK_TIMEOUT: Duration = Duration::from_secs(600);

fn start(config: &[(&str, &str)]) -> Group {
    Group::start(&Setup { config, ..Setup::single() })
}

/// Sends pipelined messages to queue 0 and asserts that all succeed. Returns the physical offset of the last one.
pub fn send_pipelined(addr: &str, topic: &str, count: u64, properties: impl Fn(u64) -> String) -> u64 {
    let mut talk = Connection::connect(addr).expect("the broker serves");
    let (mut answered, mut last) = (0, String::new());
    for id in 0..count {
        let (properties, born) = (properties(id), now_ms().to_string());
        let fields = message(topic, "0", &born, &properties);
        talk.send(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), &id.to_be_bytes())
            .expect("the broker serves");
        let in_flight = if id + 1 == count { 0 } else { WINDOW };
        while answered + in_flight <= id {
            let (_, response) = talk.receive().expect("the broker answers");
            assert_eq!(response.code, ResponseCode::SUCCESS, "{id}: {}", response.remark);
            (answered, last) = (answered + 1, response.field("msgId").to_owned());
        }
    }
    u64::from_str_radix(&last[last.len() - 16..], 16).expect("an offset id")
}

/// Delayed messages in a campaign. The published figures are from an optimised build.
const LONG_DELAYED_MESSAGES: u64 = if cfg!(debug_assertions) { 50_000 } else { 1_000_000 };

#[test]
fn plain_sends_continue_while_all_consumer_groups_fail_and_get_retries() {
    let groups = size(50, 1_000);
    let time = Duration::from_secs(size(2, 10));
    let group = start(&[("messageDelayLevel", "1s 1s 1s 1s")]);
    let addr = group.master().addr();
    let offset = send_pipelined(&addr, "Hard", 1, |_| String::new()).to_string();
    let fail = |talk: &mut Connection, number: u64| {
        let group = format!("Failing{number}");
        let fields = [("offset", &*offset), ("group", &*group), ("delayLevel", "0")];
        talk.call(RequestCode::CONSUMER_SEND_MSG_BACK, &Fields(&fields), b"")
    };
    let send = |talk: &mut Connection, _: u64| {
        let fields = message("Other", "0", "1", "");
        talk.call(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), &[7; 1000])
    };
    let mut talk = Connection::connect(&addr).expect("the broker serves");
    // Creates the consumer groups and their retry topics.
    (0..groups).for_each(|number| {
        assert_eq!(fail(&mut talk, number).expect("an answer").code, ResponseCode::SUCCESS)
    });
    let alone = latency(&addr, time, |_| ());
    let beside_sends = latency(&addr, time, |stop| _ = once_a_second(&addr, groups, stop, send));
    let rounds = AtomicU64::new(1);
    let beside_failures = latency(&addr, time, |stop| {
        rounds.fetch_add(once_a_second(&addr, groups, stop, fail), Ordering::Relaxed);
    });
    let rounds = rounds.into_inner() as i64;
    println!(
        "a plain send takes {alone}; beside {groups} other sends a second {beside_sends}; beside {groups} failing groups, each \
         with a message a second, {beside_failures}"
    );
    until("every group to get its message again, each time", || {
        let mut delivered = |number| {
            bound(&mut talk, RequestCode::GET_MAX_OFFSET, &retry_topic(&format!("Failing{number}")), 0)
        };
        let counts: Result<Vec<i64>> = (0..groups).map(&mut delivered).collect();
        let counts = counts.map_err(|e| e.to_string())?;
        assert!(counts.iter().all(|count| *count <= rounds), "{counts:?} of {rounds}");
        if counts.iter().all(|count| *count == rounds) {
            Ok(())
        } else {
            Err(format!("{counts:?} of {rounds}"))
        }
    });
}

/// Calls `each` for every number once a second, evenly spaced, until `stop` is set. Returns the number of complete
/// rounds.
fn once_a_second(
    addr: &str,
    count: u64,
    stop: &AtomicBool,
    mut each: impl FnMut(&mut Connection, u64) -> Result<Response>,
) -> u64 {
    let (mut talk, begun) = (Connection::connect(addr).expect("the broker serves"), Instant::now());
    for round in 0.. {
        for number in 0..count {
            let due = Duration::from_secs(round) + Duration::from_secs(1) / count as u32 * number as u32;
            std::thread::sleep(due.saturating_sub(begun.elapsed()));
            let response = each(&mut talk, number).expect("the broker answers");
            assert_eq!(response.code, ResponseCode::SUCCESS, "{}", response.remark);
        }
        if stop.load(Ordering::Relaxed) {
            return round + 1;
        }
    }
    unreachable!("rounds do not end by themselves")
}

/// Response times, sorted.
struct Latency(Vec<Duration>);

impl std::fmt::Display for Latency {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let at = |percent: usize| self.0[(self.0.len() - 1) * percent / 100].as_micros();
        write!(f, "{} us, p99 {} us", at(50), at(99))
    }
}

/// Measures the latency of sequential 1,000-byte sends while `beside` runs.
fn latency(addr: &str, time: Duration, beside: impl FnOnce(&AtomicBool) + Send) -> Latency {
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| beside(&stop));
        let (mut talk, mut times) = (Connection::connect(addr).expect("the broker serves"), Vec::new());
        let begun = Instant::now();
        while begun.elapsed() < time {
            let (sent, fields) = (Instant::now(), message("Plain", "0", "1", ""));
            let response = talk.call(RequestCode::SEND_MESSAGE_V2, &Fields(&fields), &[7; 1000]);
            assert_eq!(response.expect("the broker answers").code, ResponseCode::SUCCESS);
            times.push(sent.elapsed());
            std::thread::sleep(Duration::from_micros(500));
        }
        stop.store(true, Ordering::Relaxed);
        times.sort();
        Latency(times)
    })
}

#[test]
fn after_a_restart_every_open_transaction_is_checked_once_per_round() {
    let count: u64 = size(2_000, 100_000);
    let group = start(&[
        ("transactionTimeOut", "100"),
        ("transactionCheckInterval", "3000"),
        ("transactionCheckRate", "100000"),
    ]);
    let addr = group.master().addr();
    let half = |id| format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}UNIQ_KEY\u{1}{id:032X}\u{2}");
    send_pipelined(&addr, "Transactions", count, half);
    let before = group.master().process().expect("it runs").anonymous();
    group.master().kill();
    group.master().start_and_wait();
    let (begun, checked) = (Instant::now(), Mutex::new(BTreeSet::new()));
    let checked_ids = || checked.lock().unwrap_or_else(|e| e.into_inner());
    let run_producer = |number: u32| -> Result<()> {
        let mut talk = Connection::connect(&addr)?;
        let beat = format!(
            r#"{{"clientID":"{number}","producerDataSet":[{{"groupName":"Paying"}}],"consumerDataSet":[]}}"#
        );
        talk.call(RequestCode::HEART_BEAT, &Fields(&[]), beat.as_bytes())?;
        let mut own = Vec::new();
        while checked_ids().len() < count as usize {
            let (code, fields) = match talk.receive_request() {
                Ok(check) => check,
                // The other producer gets the remaining checks.
                Err(e) if e.kind() == ErrorKind::WouldBlock && begun.elapsed() < BULK_TIMEOUT => continue,
                Err(e) => return Err(e),
            };
            let field = |name: &str| {
                fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str())
            };
            if code == RequestCode::CHECK_TRANSACTION_STATE {
                let id = u64::from_str_radix(field("msgId"), 16).map_err(Error::other)?;
                let mut checked = checked_ids();
                if !checked.insert(id) {
                    // The other producer has received the last check of the round.
                    assert_eq!(checked.len(), count as usize, "asked about {id} again before all others");
                    break;
                }
                own.push((field("tranStateTableOffset").to_owned(), field("commitLogOffset").to_owned(), id));
            }
        }
        println!("producer {number} was asked about {} of {count} within {:.1?}", own.len(), begun.elapsed());
        for some in own.chunks(WINDOW as usize) {
            some.iter()
                .try_for_each(|(offset, physical, id)| end_transaction(&mut talk, offset, physical, *id))?;
            // Drains the next round's checks: a broker stops reading from a client that does not read.
            talk.call(RequestCode::HEART_BEAT, &Fields(&[]), beat.as_bytes())?;
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let producers = [1, 2].map(|number| {
            scope.spawn({
                let run_producer = &run_producer;
                move || run_producer(number)
            })
        });
        for producer in producers {
            producer.join().expect("no question comes twice").expect("the broker serves");
        }
    });
    let after = group.master().process().expect("it runs").anonymous();
    println!("memory {} MiB before the restart, {} MiB with all of them asked", before >> 20, after >> 20);
    let committed = (0..count).filter(|id| is_committed(*id)).count() as i64;
    let mut talk = Connection::connect(&addr).expect("the broker serves");
    until_within("all that was committed to come", BULK_TIMEOUT, || {
        let delivered =
            bound(&mut talk, RequestCode::GET_MAX_OFFSET, "Transactions", 0).map_err(|e| e.to_string())?;
        assert!(delivered <= committed, "{delivered} of {committed}");
        if delivered == committed { Ok(()) } else { Err(format!("{delivered} of {committed}")) }
    });
}

#[test]
fn many_delayed_messages_are_all_delivered_and_none_early() {
    let count: u64 = size(5_000, LONG_DELAYED_MESSAGES);
    // Long enough that all messages are pending at the same time.
    let delay = Duration::from_secs(2 + count / 20_000);
    let level = format!("{}s", delay.as_secs());
    let group = start(&[("messageDelayLevel", &level)]);
    let (addr, process) = (group.master().addr(), group.master().process().expect("it runs"));
    let begun = Instant::now();
    send_pipelined(&addr, "Plain", count, |_| String::new());
    let (plain, plain_memory) = (begun.elapsed(), process.anonymous());
    let begun = Instant::now();
    send_pipelined(&addr, "Delayed", count, |_| "DELAY\u{1}1\u{2}".to_owned());
    let (parked, parked_memory) = (begun.elapsed(), process.anonymous());
    let late = until_within("all of them to come", BULK_TIMEOUT, || {
        lateness(&addr, count, delay).map_err(|e| e.to_string())
    });
    let at = |percent: usize| late[(late.len() - 1) * percent / 100];
    println!(
        "{count} delayed messages sent in {parked:.1?}, plain ones in {plain:.1?}; late by {} ms, p99 {} ms, {} ms at most; memory \
         {} MiB with the plain ones, {} MiB with all waiting, {} MiB with all there",
        at(50),
        at(99),
        at(100),
        plain_memory >> 20,
        parked_memory >> 20,
        process.anonymous() >> 20
    );
    assert!(late[0] >= 0, "{} ms early", -late[0]);
}

/// Returns by how many ms each message came late, sorted.
fn lateness(addr: &str, count: u64, delay: Duration) -> Result<Vec<i64>> {
    let mut talk = Connection::connect(addr)?;
    let end = bound(&mut talk, RequestCode::GET_MAX_OFFSET, "Delayed", 0)?;
    if end < count as i64 {
        std::thread::sleep(Duration::from_millis(200));
        return Err(Error::other(format!("{end} of {count} are there")));
    }
    assert_eq!(end as u64, count);
    let (mut late, mut next) = (Vec::new(), 0);
    while next < end {
        let response = pull(&mut talk, "judge", "Delayed", 0, next, 0)?;
        let mut rest = &response.body[..];
        while let Decoded::Record(record) = decode(rest, rest.len()) {
            late.push(record.store_timestamp - record.born_timestamp - delay.as_millis() as i64);
            next = record.queue_offset + 1;
            rest = &rest[record.total_size..];
        }
    }
    late.sort_unstable();
    Ok(late)
}
