//! Kills the master while consumers pop. No message may be lost. With failover, no message is redelivered after its
//! acknowledgement has succeeded. Without replication, that may happen only if the kill followed within 5 s.

use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, Record, decode};
use protocol::properties;
use protocol::requests::Fields;
use rustix::process::Signal;
use testkit::campaign::{seed, size};
use testkit::random::Random;
use testkit::wait::until;
use tests::cluster::Cluster;
use tests::connection::Connection;
use tests::options::Options;
use tests::pending_messages::{StopOnDrop, message, now_ms, pop};

const MAY_REPEAT_MS: i64 = 5_000;

#[test]
fn popped_messages_survive_kills_of_their_broker() {
    kill_while_popping(&Options::default());
}

#[test]
fn popped_messages_survive_failovers() {
    kill_while_popping(&Options { replicas: 3, replication: "mode: Controller", ..Options::default() });
}

fn kill_while_popping(options: &Options<'_>) {
    let cluster = Cluster::start("pop", options);
    let is_replicated = options.replicas > 1;
    let (ledger, mut kills) = (Ledger::default(), Vec::new());
    let (stop_sending, stop_popping) = (AtomicBool::new(false), AtomicBool::new(false));
    // Every member forwards to the master.
    let members: Vec<String> = (0..options.replicas).map(|ordinal| cluster.member_addr(0, ordinal)).collect();
    let pinned = until("the first pop", || pin(&members[0]).map_err(|e| e.to_string()));
    std::thread::scope(|scope| {
        let _stop = (StopOnDrop(&stop_sending), StopOnDrop(&stop_popping));
        let sending = scope.spawn(|| repeat(&members[0], &stop_sending, |talk| ledger.send(talk)));
        for member in members.iter().cycle().take(3) {
            scope.spawn(|| repeat(member, &stop_popping, |talk| ledger.consume(talk)));
        }
        for kill in 0..if is_replicated { size(3, 50) } else { size(1, 20) } {
            ledger.wait_for_traffic();
            // Long enough that some acknowledgements are too old to be forgotten.
            let least = if is_replicated { 1_000 } else { MAY_REPEAT_MS as usize + 1_000 };
            let pause = least + Random::nth(seed(), kill).below(1_000);
            std::thread::sleep(Duration::from_millis(pause as u64));
            ledger.wait_for_traffic();
            let (master, before) = (until("a master", || cluster.routed_master(0)), now_ms());
            master.signal(Signal::KILL);
            until("the master to end", || (!master.is_running()).then_some(()));
            kills.push((before, now_ms()));
        }
        ledger.wait_for_traffic();
        stop_sending.store(true, Relaxed);
        sending.join().expect("the sender lives through crashes");
        until("every message to be acknowledged", || {
            let is_open = |(_, history): &(&u64, &History)| history.is_sent && history.acks.is_empty();
            ledger.histories().iter().find(is_open).map_or(Ok(()), |open| Err(format!("{open:?}")))
        });
        // A message whose acknowledgement was lost in a kill is redelivered after its invisible time.
        until("only the pinned message to be in flight", || {
            let port = |ordinal| cluster.health_port(&cluster.member(0, ordinal));
            let in_flight =
                |ordinal| testkit::http::metric(port(ordinal), "gantry_broker_pop_inflight_messages", "");
            (0..options.replicas).find_map(in_flight).filter(|messages| *messages <= pinned as f64)
        });
    });
    if is_replicated { ledger.verify_final(kills.len()) } else { ledger.verify(&kills) }
}

/// The delivery history of a message. All times are Unix milliseconds.
#[derive(Debug, Default)]
struct History {
    is_sent: bool,
    last_pop: i64,
    /// The pop time, send time and response time of each accepted acknowledgement.
    acks: Vec<(i64, i64, i64)>,
    /// Store times of the retry copies. A kill right after one causes a second copy.
    copies: Vec<i64>,
}

#[derive(Default)]
struct Ledger {
    histories: Mutex<BTreeMap<u64, History>>,
    last_id: AtomicU64,
    acked: AtomicU64,
}

impl Ledger {
    fn histories(&self) -> MutexGuard<'_, BTreeMap<u64, History>> {
        self.histories.lock().expect("no client panics")
    }

    fn wait_for_traffic(&self) {
        let before = self.acked.load(Relaxed);
        until("acknowledgements", || (self.acked.load(Relaxed) > before + 50).then_some(()));
    }

    fn send(&self, talk: &mut Connection) -> Result<()> {
        let id = self.last_id.fetch_add(1, Relaxed) + 1;
        send(talk, id)?;
        self.histories().entry(id).or_default().is_sent = true;
        std::thread::sleep(Duration::from_millis(3));
        Ok(())
    }

    /// Pops and acknowledges messages. Every tenth message is acknowledged only when it is redelivered.
    fn consume(&self, talk: &mut Connection) -> Result<()> {
        let response = talk.call(RequestCode::POP_MESSAGE, &Fields(&pop("Work", "G", "2000", "500")), b"")?;
        if ![ResponseCode::SUCCESS, ResponseCode::POLLING_TIMEOUT].contains(&response.code) {
            return Err(Error::other(response.remark));
        }
        let (mut rest, popped) = (&response.body[..], response.number("popTime"));
        while let Decoded::Record(record) = decode(rest, rest.len()) {
            rest = &rest[record.total_size..];
            let (id, is_retry) =
                (u64::from_be_bytes(record.body.try_into().expect("an id")), record.reconsume_times > 0);
            let sent = now_ms();
            let acked =
                if is_retry || !id.is_multiple_of(10) { ack(talk, &record, popped) } else { Ok(false) };
            let mut histories = self.histories();
            let history = histories.entry(id).or_default();
            history.last_pop = history.last_pop.max(popped);
            history.copies.extend(is_retry.then_some(record.store_timestamp));
            match acked {
                Ok(true) => history.acks.push((popped, sent, now_ms())),
                Ok(false) => continue,
                // The outcome is unknown: the message may or may not be redelivered.
                Err(_) => history.acks.push((i64::MAX, sent, sent)),
            }
            acked?;
            self.acked.fetch_add(1, Relaxed);
        }
        Ok(())
    }

    /// Checks that no message was popped after a successful acknowledgement.
    fn verify_final(&self, kills: usize) {
        let histories = self.histories();
        for (id, history) in histories.iter() {
            let mut succeeded = history.acks.iter().filter(|(popped, ..)| *popped != i64::MAX);
            assert!(
                succeeded.all(|(_, _, answered)| history.last_pop <= *answered),
                "{id} came again: {history:?}"
            );
        }
        println!(
            "{kills} failovers, {} messages, none missing, none repeated after its acknowledgement",
            histories.len()
        );
    }

    fn verify(&self, kills: &[(i64, i64)]) {
        let to_kill =
            |from: i64, to: i64| kills.iter().find(|(_, dead)| from <= *dead).map(|(alive, _)| alive - to);
        let (histories, mut ages) = (self.histories(), Vec::new());
        for (id, history) in histories.iter() {
            for (_, sent, answered) in history.acks.iter().filter(|(popped, ..)| *popped < history.last_pop) {
                let copies = history.copies.iter().filter_map(|at| to_kill(*at, *at));
                let age = copies.chain(to_kill(*sent, *answered)).min();
                assert!(
                    age.is_some_and(|age| age <= MAY_REPEAT_MS),
                    "{id} came again: {history:?}, kills {kills:?}"
                );
                ages.extend(age);
            }
        }
        println!(
            "{} kills, {} messages, none missing; {} came again, acknowledged at most {} ms before a kill",
            kills.len(),
            histories.len(),
            ages.len(),
            ages.iter().max().unwrap_or(&0)
        );
    }
}

/// Keeps the first message in flight permanently, so that recovery from the consumer offset alone would redeliver
/// everything after it. Returns the number of pinned messages: a failed attempt may have stored one too.
fn pin(addr: &str) -> Result<i64> {
    let mut talk = Connection::connect(addr)?;
    let pinned = send(&mut talk, 0)? + 1;
    let response = talk.call(RequestCode::POP_MESSAGE, &Fields(&pop("Work", "G", "86400000", "500")), b"")?;
    if response.code == ResponseCode::SUCCESS { Ok(pinned) } else { Err(Error::other(response.remark)) }
}

/// Returns the queue offset.
fn send(talk: &mut Connection, id: u64) -> Result<i64> {
    let queue = (id % 4).to_string();
    let response = talk.call(
        RequestCode::SEND_MESSAGE_V2,
        &Fields(&message("Work", &queue, "1", "")),
        &id.to_be_bytes(),
    )?;
    if response.code == ResponseCode::SUCCESS {
        Ok(response.number("queueOffset"))
    } else {
        Err(Error::other(response.remark))
    }
}

/// Acknowledges a message and returns whether the broker accepted it.
fn ack(talk: &mut Connection, record: &Record<'_>, popped: i64) -> Result<bool> {
    let (queue, offset) = (record.queue_id.to_string(), record.queue_offset.to_string());
    let built_handle = format!("{offset} {popped} 2000 0 0 b {queue} {offset}");
    let handle = properties::get(record.properties, "POP_CK").unwrap_or(&built_handle);
    let fields = [
        ("topic", "Work"),
        ("consumerGroup", "G"),
        ("queueId", &queue),
        ("offset", &offset),
        ("extraInfo", handle),
    ];
    let response = talk.call(RequestCode::ACK_MESSAGE, &Fields(&fields), b"")?;
    match response.code {
        ResponseCode::SUCCESS => Ok(true),
        ResponseCode::NO_MESSAGE => Ok(false),
        _ => Err(Error::other(response.remark)),
    }
}

/// Repeats `step` until `stop` is set, reconnecting after every failure.
fn repeat(addr: &str, stop: &AtomicBool, step: impl Fn(&mut Connection) -> Result<()>) {
    while !stop.load(Relaxed) {
        if let Ok(mut talk) = Connection::connect(addr) {
            while !stop.load(Relaxed) && step(&mut talk).is_ok() {}
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}
