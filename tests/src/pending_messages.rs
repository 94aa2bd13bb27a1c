//! Generates delayed, timer, retry and transactional messages concurrently. Verifies that each acknowledged one is
//! delivered exactly once and not early, and that none is delivered after a rollback or recall.

use std::collections::BTreeMap;
use std::io::Result;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::requests::Fields;
use protocol::timer::RecallHandle;
use testkit::wait::until;

use crate::connection::{Connection, Response, tester};
use crate::ledger::{bound, pull};

/// Broker settings for this load: delays of one or two seconds, and frequent transaction checks.
pub const CONFIG: &[(&str, &str)] = &[
    ("messageDelayLevel", "1s 2s 1s 1s"),
    ("timerEntriesInMemory", "256"),
    ("transactionTimeOut", "500"),
    ("transactionCheckInterval", "500"),
    ("transactionCheckMax", "1000"),
];

/// The heartbeat of the producer of the transactions.
pub const HEARTBEAT: &[u8] =
    br#"{"clientID":"p","producerDataSet":[{"groupName":"Paying"}],"consumerDataSet":[]}"#;

/// Each kind of message and the topic it is finally delivered to.
const KINDS: [(Kind, &str); 4] = [
    (Kind::Delay, "Delayed"),
    (Kind::Retry, "%RETRY%Failing"),
    (Kind::Transaction, "Transactions"),
    (Kind::Timer, "Timers"),
];
/// Minimum delay of delayed, timer and retry messages.
const DELAY_MS: i64 = 1_000;
const QUEUES: i32 = 2;

/// Reason why a message is not delivered immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Delay,
    Retry,
    Transaction,
    Timer,
}

/// Record of a sent message.
#[derive(Clone, Copy, Debug)]
struct Sent {
    /// Time just before the send, in ms since the Unix epoch.
    at: i64,
    /// Time just after the broker acknowledged the send.
    acknowledged: Option<i64>,
}

/// All messages of one test by id. Ids are unique across kinds.
#[derive(Debug, Default)]
pub struct PendingMessages {
    next: AtomicU64,
    sent: [Mutex<BTreeMap<u64, Sent>>; KINDS.len()],
    /// Timers whose recall succeeded, with the time just after it.
    recalled: Mutex<BTreeMap<u64, i64>>,
}

impl PendingMessages {
    /// Returns the lowest number of acknowledged messages among the kinds.
    pub fn acknowledged(&self) -> usize {
        let count =
            |sent: &Mutex<BTreeMap<u64, Sent>>| lock(sent).values().filter_map(|s| s.acknowledged).count();
        self.sent.iter().map(count).min().unwrap_or(0)
    }

    /// Sends every kind of message until `stop` is set, reconnecting after crashes.
    pub fn keep_sending(&self, addr: &str, stop: &AtomicBool) {
        std::thread::scope(|scope| {
            for kind in 0..KINDS.len() {
                scope.spawn(move || {
                    repeat_with_reconnect(addr, stop, |connection| self.send(connection, kind))
                });
            }
        });
    }

    /// Reads the delivered messages and returns the violations found.
    ///
    /// # Errors
    /// The broker is unavailable, or an acknowledged message has not been delivered yet.
    pub fn verify(&self, addr: &str) -> Result<Vec<String>> {
        self.verify_until(addr, i64::MAX)
    }

    /// Responds to transaction checks until all that was pending at a time is delivered.
    ///
    /// # Panics
    /// When a guarantee is violated, or the broker has a message that was sent later.
    pub fn assert_delivered(&self, addr: &str, time_ms: i64) {
        let stop = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(&stop);
            scope.spawn(|| serve_transaction_checks(addr, &stop));
            let verify = || self.verify_until(addr, time_ms).map_err(|e| e.to_string());
            assert_eq!(until("pending messages to be delivered", verify), [""; 0]);
        });
    }

    fn verify_until(&self, addr: &str, time_ms: i64) -> Result<Vec<String>> {
        let is_known = |at: Option<i64>| at.is_some_and(|at| at <= time_ms);
        let mut connection = Connection::connect(addr)?;
        let mut violations = Vec::new();
        for (kind, topic) in KINDS {
            let delivered = read(&mut connection, topic)?;
            let sent = lock(&self.sent[kind as usize]);
            let is_wanted = |id: &u64| {
                (kind != Kind::Transaction || is_committed(*id))
                    && !is_known(lock(&self.recalled).get(id).copied())
            };
            let missing = sent
                .iter()
                .filter(|(id, s)| is_known(s.acknowledged) && is_wanted(id) && !delivered.contains_key(*id));
            if let Some((id, _)) = missing.clone().next() {
                let why = format!("{} of {kind:?} have not come yet, the first is {id}", missing.count());
                return Err(std::io::Error::other(why));
            }
            for (id, times) in &delivered {
                let Some(sent) = sent.get(id).filter(|sent| sent.at <= time_ms && is_wanted(id)) else {
                    violations.push(format!("{id} of {kind:?} must not be there"));
                    continue;
                };
                if times.len() > 1 {
                    violations.push(format!("{id} of {kind:?} came {} times", times.len()));
                }
                if kind != Kind::Transaction && times[0] < sent.at + DELAY_MS {
                    violations.push(format!("{id} of {kind:?} came after {} ms", times[0] - sent.at));
                }
            }
        }
        Ok(violations)
    }

    fn send(&self, connection: &mut Connection, kind: usize) -> Result<()> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let record = || lock(&self.sent[kind]).insert(id, Sent { at: now_ms(), acknowledged: None });
        let key = format!("UNIQ_KEY\u{1}{id:032X}\u{2}");
        let is_done = match KINDS[kind].0 {
            Kind::Delay => {
                record();
                put(connection, "Delayed", id, &format!("DELAY\u{1}{}\u{2}{key}", 1 + id % 2))?.code
                    == ResponseCode::SUCCESS
            }
            Kind::Timer => {
                record();
                let delay_ms = DELAY_MS as u64 + id * 7_919 % 1_000;
                let response =
                    put(connection, "Timers", id, &format!("TIMER_DELAY_MS\u{1}{delay_ms}\u{2}{key}"))?;
                if response.code == ResponseCode::SUCCESS && id.is_multiple_of(5) {
                    if recall(connection, id, response.field("recallHandle"))?.code == ResponseCode::SUCCESS {
                        lock(&self.recalled).insert(id, now_ms());
                    }
                    // After a failed recall the message may or may not be delivered.
                    return Ok(());
                }
                response.code == ResponseCode::SUCCESS
            }
            Kind::Retry => {
                // Acts as a consumer that fails and sends the message back.
                let response = put(connection, "Hard", id, &key)?;
                if response.code != ResponseCode::SUCCESS {
                    return Ok(());
                }
                record();
                let offset = physical(&response);
                let fields = [("offset", &*offset), ("group", "Failing"), ("delayLevel", "0")];
                let response = connection.call(RequestCode::CONSUMER_SEND_MSG_BACK, &Fields(&fields), b"")?;
                response.code == ResponseCode::SUCCESS
            }
            Kind::Transaction => {
                record();
                let half = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}{key}");
                let response = put(connection, "Transactions", id, &half)?;
                // Half of the transactions are left to the broker's transaction check.
                if response.code == ResponseCode::SUCCESS && id % 4 < 2 {
                    end_transaction(connection, response.field("queueOffset"), &physical(&response), id)?;
                }
                response.code == ResponseCode::SUCCESS
            }
        };
        if is_done {
            lock(&self.sent[kind]).entry(id).and_modify(|sent| sent.acknowledged = Some(now_ms()));
        }
        // A few hundred messages per second are enough to coincide with faults.
        std::thread::sleep(Duration::from_millis(1));
        Ok(())
    }
}

/// Returns whether the transaction with this id commits. The others roll back.
pub fn is_committed(id: u64) -> bool {
    id.is_multiple_of(2)
}

fn repeat_with_reconnect(addr: &str, stop: &AtomicBool, mut next: impl FnMut(&mut Connection) -> Result<()>) {
    while !stop.load(Ordering::Relaxed) {
        if let Ok(mut connection) = Connection::connect(addr) {
            // Connection errors are expected: the test kills the broker.
            while !stop.load(Ordering::Relaxed) && next(&mut connection).is_ok() {}
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Responds to transaction checks until `stop` is set, reconnecting after crashes.
pub fn serve_transaction_checks(addr: &str, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let serve = || -> Result<()> {
            let mut connection = Connection::connect(addr)?;
            connection.call(RequestCode::HEART_BEAT, &Fields(&[]), HEARTBEAT)?;
            // Short, so that `stop` is seen soon.
            let mut connection = connection.with_timeout(Duration::from_millis(200))?;
            while !stop.load(Ordering::Relaxed) {
                let (code, fields) = match connection.receive_request() {
                    Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => continue,
                    request => request?,
                };
                let field = |name: &str| {
                    fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str())
                };
                if code == RequestCode::CHECK_TRANSACTION_STATE {
                    let id = u64::from_str_radix(field("msgId"), 16).expect("the id of a message of ours");
                    end_transaction(
                        &mut connection,
                        field("tranStateTableOffset"),
                        field("commitLogOffset"),
                        id,
                    )?;
                }
            }
            Ok(())
        };
        if serve().is_err() {
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

/// Sends a half message with an even id, commits it on the transaction check, and waits until `master` has the message.
pub fn commit_on_check(producer: &mut Connection, master: &str, id: u64) {
    let half = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}UNIQ_KEY\u{1}{id:032X}\u{2}");
    let sent = until("a half message to be stored", || {
        put(producer, "Transactions", id, &half).ok().filter(|sent| sent.code == ResponseCode::SUCCESS)
    });
    let wanted = ("commitLogOffset".to_owned(), physical(&sent));
    until("a transaction check", || {
        producer.receive_request().ok().filter(|(code, fields)| {
            *code == RequestCode::CHECK_TRANSACTION_STATE && fields.contains(&wanted)
        })
    });
    end_transaction(producer, sent.field("queueOffset"), &wanted.1, id).expect("a connection");
    until("the transaction to be committed", || {
        read(&mut Connection::connect(master).ok()?.signing(Some(tester())), "Transactions").ok()?.remove(&id)
    });
}

/// Commits or rolls back a half message with a one-way request, as official clients do.
pub fn end_transaction(connection: &mut Connection, offset: &str, physical: &str, id: u64) -> Result<()> {
    let id_text = format!("{id:032X}");
    let fields = [
        ("producerGroup", "Paying"),
        ("tranStateTableOffset", offset),
        ("commitLogOffset", physical),
        ("commitOrRollback", if is_committed(id) { "8" } else { "12" }),
        ("msgId", &id_text),
        ("transactionId", &id_text),
    ];
    connection.send_oneway(RequestCode::END_TRANSACTION, &Fields(&fields), b"")
}

/// Sends a message whose body is its id.
pub fn put(connection: &mut Connection, topic: &str, id: u64, properties: &str) -> Result<Response> {
    let queue = (id / 4 % QUEUES as u64).to_string();
    connection.call(
        RequestCode::SEND_MESSAGE_V2,
        &Fields(&message(topic, &queue, &now_ms().to_string(), properties)),
        &id.to_be_bytes(),
    )
}

/// Recalls a timer: with its handle, or for every second one with a message that names it.
fn recall(connection: &mut Connection, id: u64, handle: &str) -> Result<Response> {
    if id.is_multiple_of(2) {
        let fields = [("topic", "Timers"), ("recallHandle", handle)];
        return connection.call(RequestCode::RECALL_MESSAGE, &Fields(&fields), b"");
    }

    let RecallHandle { due_ms, id: key, .. } =
        RecallHandle::decode(handle).expect("a timer has a recall handle");
    let properties = format!("TIMER_DELIVER_MS\u{1}{due_ms}\u{2}TIMER_DEL_UNIQKEY\u{1}{key}\u{2}");
    let response = put(connection, "Timers", id, &properties)?;

    // The caller tolerates any failure, but the timer was acknowledged, so it must be found unless it is due.
    let is_invalid = response.code == ResponseCode::MESSAGE_ILLEGAL && !response.remark.contains("too late");
    assert!(!is_invalid && !response.remark.starts_with("no timer"), "{}", response.remark);
    Ok(response)
}

/// Returns the single-letter header fields of a `SEND_MESSAGE_V2` request.
pub fn message<'a>(
    topic: &'a str,
    queue: &'a str,
    born: &'a str,
    properties: &'a str,
) -> [(&'a str, &'a str); 12] {
    [
        ("a", "Paying"),
        ("b", topic),
        ("c", protocol::names::AUTO_CREATE_TOPIC),
        ("d", "4"),
        ("e", queue),
        ("f", "0"),
        ("g", born),
        ("h", "0"),
        ("i", properties),
        ("j", "0"),
        ("k", "false"),
        ("m", "false"),
    ]
}

/// Returns the physical offset encoded in the message id of a send response.
pub fn physical(response: &Response) -> String {
    let id = response.field("msgId");
    let digits = &id[id.len().saturating_sub(16)..];
    u64::from_str_radix(digits, 16).unwrap_or_else(|_| panic!("{id:?} is no offset id")).to_string()
}

/// Reads a topic and returns, for each message id, the store timestamp of every copy.
pub fn read(connection: &mut Connection, topic: &str) -> Result<BTreeMap<u64, Vec<i64>>> {
    let mut delivered: BTreeMap<u64, Vec<i64>> = BTreeMap::new();
    for queue in 0..QUEUES {
        let (mut next, end) = (0, bound(connection, RequestCode::GET_MAX_OFFSET, topic, queue)?);
        while next < end {
            let response = pull(connection, "judge", topic, queue, next, 0)?;
            let mut rest = &response.body[..];
            while let Decoded::Record(record) = decode(rest, rest.len()) {
                let id = u64::from_be_bytes(record.body.try_into().expect("a body of ours"));
                delivered.entry(id).or_default().push(record.store_timestamp);
                next = record.queue_offset + 1;
                rest = &rest[record.total_size..];
            }
            assert!(!response.body.is_empty(), "{topic} has nothing at {next} of {end}: {response:?}");
        }
    }
    Ok(delivered)
}

/// The wall clock, ms since 1970.
pub fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|e| e.into_inner())
}

/// Returns the fields of a pop.
pub fn pop<'a>(
    topic: &'a str,
    group: &'a str,
    invisible_ms: &'a str,
    poll_ms: &'a str,
) -> [(&'a str, &'a str); 6] {
    [
        ("topic", topic),
        ("consumerGroup", group),
        ("queueId", "-1"),
        ("maxMsgNums", "16"),
        ("invisibleTime", invisible_ms),
        ("pollTime", poll_ms),
    ]
}

/// Sets a stop flag when dropped, so that threads also stop when a test panics.
pub struct StopOnDrop<'a>(pub &'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
