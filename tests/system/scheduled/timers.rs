//! Measures memory, startup time and delivery delay with many pending timers, compared with as many plain messages of
//! the same size. The figures are printed; `make timed` enforces their targets.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead};
use protocol::header::Serialization;
use protocol::message::{Decoded, decode};
use protocol::properties::{self, names};
use protocol::requests::Fields;
use testkit::campaign::size;
use testkit::timed::is_timed;
use testkit::wait::until_within;
use tests::connection::Connection;
use tests::group::{Group, Setup};
use tests::ledger::{bound, pull};
use tests::pending_messages::{message, now_ms};
use tests::server::Server;

use crate::scheduled::many::{BULK_TIMEOUT, send_pipelined};

/// Number of sends that are encoded once and written repeatedly.
const ROUND: u64 = 1_000;

/// Pending timers in a campaign. The published figures are from an optimised build.
const LONG_TIMERS: u64 = if cfg!(debug_assertions) { 100_000 } else { 10_000_000 };

#[test]
fn many_pending_timers_are_cheap_and_due_ones_are_delivered() {
    let rounds = size(5_000, LONG_TIMERS).div_ceil(ROUND);
    let (count, in_memory) = (rounds * ROUND, (rounds * ROUND / 8).clamp(256, 32_768).to_string());
    let start =
        || Group::start(&Setup { config: &[("timerEntriesInMemory", &in_memory)], ..Setup::single() });

    let group = start();
    // The padding is as long as the properties that the broker adds to a timer.
    flood(group.master(), rounds, |_| format!("PAD\u{1}{:105}\u{2}", ""), |_| Vec::new(), ("Far", 1 + count));
    let plain = Costs::measure(group.master(), "");
    drop(group);

    let group = start();
    let (master, addr) = (group.master(), group.master().addr());
    send_pipelined(&addr, "Near", 1, |_| String::new());
    // One in a thousand is due after the restarts, so that deliveries come out of every run; the others over 39 days.
    let near_ms = now_ms() + 1_000 + rounds as i64 * 9;
    let near = |round: u64| {
        format!("TIMER_DELAY_MS\u{1}{}\u{2}", (near_ms - now_ms()).max(1) as u64 + round * 7_919 % rounds)
    };
    let far =
        |number: u64| format!("TIMER_DELAY_SEC\u{1}{:07}\u{2}", 86_400 + number * 7_919 % ROUND * 3_369);
    flood(
        master,
        rounds,
        far,
        |round| frames("Near", [near(round)]),
        (protocol::names::TIMER_TOPIC, count + rounds),
    );
    let timers = Costs::measure(master, "TIMER_DELAY_MS\u{1}1\u{2}");
    let is_undisturbed = now_ms() < near_ms;
    let late = lateness(&addr, rounds);
    until_within("the others to be counted as pending", BULK_TIMEOUT, || {
        (master.metric("gantry_broker_timer_messages", "") == Some(count as f64)).then_some(())
    });
    let at = |percent: usize| late[(late.len() - 1) * percent / 100];
    println!("{count} plain messages: {plain:?}\n{count} pending timers: {timers:?}");
    println!("{rounds} more were late by {} ms, p99 {} ms, {} ms at most", at(50), at(99), at(100));
    assert!(late[0] >= 0, "{} ms early", -late[0]);
    if is_timed() {
        assert!(is_undisturbed, "timers were due during the restarts: this machine is too slow to judge");
        assert!(
            timers.loaded_mib <= plain.loaded_mib + 30 && timers.restarted_mib <= plain.restarted_mib + 30
        );
        let second = Duration::from_secs(1);
        assert!(
            timers.after_kill <= plain.after_kill + second && timers.after_stop <= plain.after_stop + second
        );
        assert!(at(99) <= 100);
    }
}

/// Anonymous memory, and how long a start takes until a new message can be consumed.
#[derive(Debug)]
struct Costs {
    loaded_mib: u64,
    after_kill: Duration,
    after_stop: Duration,
    restarted_mib: u64,
}

impl Costs {
    fn measure(master: &Server, probe: &str) -> Costs {
        let memory = || master.process().expect("it runs").anonymous() >> 20;
        let start = |probes| {
            let begun = Instant::now();
            master.start_and_wait();
            send_pipelined(&master.addr(), "Probe", 1, |_| probe.to_owned());
            wait_for(&master.addr(), "Probe", probes);
            begun.elapsed()
        };
        send_pipelined(&master.addr(), "Probe", 1, |_| probe.to_owned());
        wait_for(&master.addr(), "Probe", 1);
        let loaded_mib = memory();
        master.kill();
        let after_kill = start(2);
        assert!(master.stop());
        Costs { loaded_mib, after_kill, after_stop: start(3), restarted_mib: memory() }
    }
}

fn frames(topic: &str, properties: impl IntoIterator<Item = String>) -> Vec<u8> {
    let (mut bytes, head) =
        (Vec::new(), CommandHead::request(Serialization::Json, RequestCode::SEND_MESSAGE_V2.0, 1));
    for properties in properties {
        frame::encode(&mut bytes, &head, &Fields(&message(topic, "0", "1", &properties)), &[7; 8]);
    }
    bytes
}

/// Sends rounds to the topic `Far` as fast as the broker accepts them, each followed by `more`, and waits until the
/// topic in `stored` has the given count. Responses are not decoded, because this process is a debug build.
fn flood(
    master: &Server,
    rounds: u64,
    properties: impl Fn(u64) -> String,
    more: impl Fn(u64) -> Vec<u8>,
    stored: (&str, u64),
) {
    send_pipelined(&master.addr(), "Far", 1, |_| String::new());
    let round = frames("Far", (0..ROUND).map(properties));
    let mut stream = TcpStream::connect(master.addr()).expect("the broker serves");
    let mut responses = stream.try_clone().expect("a second handle");
    // Ends with the broker.
    std::thread::spawn(move || std::io::copy(&mut responses, &mut std::io::sink()));
    for number in 0..rounds {
        stream.write_all(&round).and_then(|()| stream.write_all(&more(number))).expect("the broker reads");
    }
    wait_for(&master.addr(), stored.0, stored.1);
}

fn wait_for(addr: &str, topic: &str, count: u64) {
    let mut talk = Connection::connect(addr).expect("the broker serves");
    until_within(&format!("{count} messages in {topic}"), BULK_TIMEOUT, || {
        let end = bound(&mut talk, RequestCode::GET_MAX_OFFSET, topic, 0).expect("an answer") as u64;
        assert!(end <= count, "{end} of {count} in {topic}");
        (end == count).then_some(())
    });
}

/// Returns by how many ms each timer of the topic `Near` came late, sorted.
fn lateness(addr: &str, count: u64) -> Vec<i64> {
    wait_for(addr, "Near", 1 + count);
    let (mut talk, mut late) = (Connection::connect(addr).expect("the broker serves"), Vec::new());
    while (late.len() as u64) < count {
        let response = pull(&mut talk, "judge", "Near", 0, 1 + late.len() as i64, 0).expect("an answer");
        assert!(!response.body.is_empty(), "{response:?}");
        let mut rest = &response.body[..];
        while let Decoded::Record(record) = decode(rest, rest.len()) {
            let due =
                properties::get(record.properties, names::TIMER_OUT_MS).and_then(|ms| ms.parse::<i64>().ok());
            late.push(record.store_timestamp - due.expect("a timer"));
            rest = &rest[record.total_size..];
        }
    }
    late.sort_unstable();
    late
}
