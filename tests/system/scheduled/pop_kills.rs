//! Kills the master while consumers pop. No message may be lost. With failover, no message is redelivered after its
//! acknowledgement has succeeded. Without replication, that may happen only if the kill followed within 5 s.

use std::io::{Error, Result};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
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
use tests::connection::{Connection, Response};
use tests::ledger::pops::{Ack, Delivery, Kill, MAY_REPEAT_MS, Pops};
use tests::ledger::{self, Ledger};
use tests::options::Options;
use tests::pending_messages::{StopOnDrop, now_ms, pop};

/// A body holds only its id.
const BODY_BYTES: usize = 8;
/// The ledger never uses this id.
const PINNED_ID: u64 = u64::MAX;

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
    let ledger = if is_replicated { Ledger::with_failover() } else { Ledger::default() };
    let clients = Clients { ledger, pops: Mutex::default() };
    let mut kills = Vec::new();
    let (stop_sending, stop_popping) = (AtomicBool::new(false), AtomicBool::new(false));
    // Every member forwards to the master.
    let members: Vec<String> = (0..options.replicas).map(|ordinal| cluster.member_addr(0, ordinal)).collect();
    let pinned = until("the first pop", || pin(&members[0]).map_err(|e| e.to_string()));
    std::thread::scope(|scope| {
        let _stop = (StopOnDrop(&stop_sending), StopOnDrop(&stop_popping));
        let sending = scope.spawn(|| repeat(&members[0], &stop_sending, |talk| clients.send(talk)));
        for member in members.iter().cycle().take(3) {
            scope.spawn(|| repeat(member, &stop_popping, |talk| clients.consume(talk)));
        }
        for kill in 0..if is_replicated { size(3, 50) } else { size(1, 20) } {
            clients.wait_for_traffic();
            // Long enough that some acknowledgements are too old to be forgotten.
            let least = if is_replicated { 1_000 } else { MAY_REPEAT_MS as usize + 1_000 };
            let pause = least + Random::nth(seed(), kill).below(1_000);
            std::thread::sleep(Duration::from_millis(pause as u64));
            clients.wait_for_traffic();
            let master = until("a master", || cluster.routed_master(0));
            let alive_ms = now_ms();
            master.signal(Signal::KILL);
            until("the master to end", || (!master.is_running()).then_some(()));
            kills.push(Kill { alive_ms, dead_ms: now_ms() });
        }
        clients.wait_for_traffic();
        stop_sending.store(true, Relaxed);
        sending.join().expect("the sender lives through crashes");
        until("every message to be acknowledged", || {
            let unconsumed = clients.pops().unconsumed(&clients.ledger);
            unconsumed.first().map_or(Ok(()), |id| Err(format!("{} are not, such as {id}", unconsumed.len())))
        });
        // A message whose acknowledgement was lost in a kill is redelivered after its invisible time.
        until("only the pinned message to be in flight", || {
            let port = |ordinal| cluster.health_port(&cluster.member(0, ordinal));
            let in_flight =
                |ordinal| testkit::http::metric(port(ordinal), "gantry_broker_pop_inflight_messages", "");
            (0..options.replicas).find_map(in_flight).filter(|messages| *messages <= pinned as f64)
        });
    });

    let pops = clients.pops();
    let repeats = if is_replicated { pops.repeats_after_ack() } else { pops.repeats_without_kill(&kills) };
    assert_eq!(repeats, [""; 0], "{kills:?}");
    println!(
        "{} kills, {} messages, none missing; {} came again after their acknowledgement",
        kills.len(),
        clients.ledger.acknowledged(),
        pops.repeats_after_ack().len()
    );
}

/// What the sender and the consumers share.
struct Clients {
    ledger: Ledger,
    pops: Mutex<Pops>,
}

impl Clients {
    fn pops(&self) -> MutexGuard<'_, Pops> {
        self.pops.lock().expect("no client panics")
    }

    fn wait_for_traffic(&self) {
        let before = self.pops().accepted();
        until("acknowledgements", || self.pops().accepted() > before + 50);
    }

    fn send(&self, talk: &mut Connection) -> Result<()> {
        let queue = (self.ledger.sent() % 4) as i32;
        if !self.ledger.send(talk, "Work", queue, BODY_BYTES)? {
            return Err(Error::other("the send was not acknowledged"));
        }
        std::thread::sleep(Duration::from_millis(3));
        Ok(())
    }

    /// Pops and acknowledges messages. Every tenth message is acknowledged only when it is redelivered.
    fn consume(&self, talk: &mut Connection) -> Result<()> {
        let response = talk.call(RequestCode::POP_MESSAGE, &Fields(&pop("Work", "G", "2000", "500")), b"")?;
        if ![ResponseCode::SUCCESS, ResponseCode::POLLING_TIMEOUT].contains(&response.code) {
            return Err(Error::other(response.remark));
        }

        let popped_ms = response.number("popTime");
        let mut rest = &response.body[..];
        while let Decoded::Record(record) = decode(rest, rest.len()) {
            rest = &rest[record.total_size..];
            let id = u64::from_be_bytes(record.body.try_into().expect("an id"));
            let is_retry = record.reconsume_times > 0;

            let sent_ms = now_ms();
            let result =
                if is_retry || !id.is_multiple_of(10) { ack(talk, &record, popped_ms) } else { Ok(false) };
            let ack = match result {
                Ok(true) => Some(Ack { sent_ms, accepted_ms: Some(now_ms()) }),
                Ok(false) => None,
                Err(_) => Some(Ack { sent_ms, accepted_ms: None }),
            };

            let copied_ms = is_retry.then_some(record.store_timestamp);
            self.pops().record(id, Delivery { popped_ms, copied_ms, ack });
            result?;
        }
        Ok(())
    }
}

/// Keeps the first message in flight permanently, so that recovery from the consumer offset alone would redeliver
/// everything after it. Returns the number of pinned messages: a failed attempt may have stored one too.
fn pin(addr: &str) -> Result<i64> {
    let succeeded = |response: Response| {
        if response.code == ResponseCode::SUCCESS { Ok(response) } else { Err(Error::other(response.remark)) }
    };

    let mut talk = Connection::connect(addr)?;
    let sent = succeeded(ledger::send(&mut talk, "Work", 0, PINNED_ID, BODY_BYTES)?)?;
    succeeded(talk.call(RequestCode::POP_MESSAGE, &Fields(&pop("Work", "G", "86400000", "500")), b"")?)?;
    Ok(sent.number("queueOffset") + 1)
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
