//! Generates delayed, timer, retry and transactional messages concurrently. Verifies that each acknowledged one is
//! delivered exactly once and not early, and that none is delivered after a rollback or recall.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Result;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::message::{Decoded, decode};
use protocol::requests::Fields;
use testkit::wait::until;

use crate::ledger::{bound, pull};
use crate::talk::{Answer, Talk, tester};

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
const WAYS: [(Way, &str); 4] = [
    (Way::Delay, "Delayed"),
    (Way::Retry, "%RETRY%Failing"),
    (Way::Transaction, "Transactions"),
    (Way::Timer, "Timers"),
];
/// Minimum delay of delayed, timer and retry messages.
const DELAY_MS: i64 = 1_000;
const QUEUES: i32 = 2;

/// Reason why a message is not delivered immediately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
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
    /// Whether the broker acknowledged the send.
    acknowledged: bool,
}

/// All messages of one test by id. Ids are unique across kinds.
#[derive(Debug, Default)]
pub struct Waiting {
    next: AtomicU64,
    sent: [Mutex<BTreeMap<u64, Sent>>; WAYS.len()],
    /// Timers whose recall succeeded.
    recalled: Mutex<BTreeSet<u64>>,
}

impl Waiting {
    /// Returns the lowest number of acknowledged messages among the kinds.
    pub fn acknowledged(&self) -> usize {
        let count =
            |sent: &Mutex<BTreeMap<u64, Sent>>| lock(sent).values().filter(|s| s.acknowledged).count();
        self.sent.iter().map(count).min().unwrap_or(0)
    }

    /// Sends every kind of message until `stop` is set, reconnecting after crashes.
    pub fn keep_sending(&self, addr: &str, stop: &AtomicBool) {
        std::thread::scope(|scope| {
            for way in 0..WAYS.len() {
                scope.spawn(move || through_crashes(addr, stop, |talk| self.send(talk, way)));
            }
        });
    }

    /// Reads the delivered messages and returns the violations found.
    ///
    /// # Errors
    /// The broker is unavailable, or an acknowledged message has not been delivered yet.
    pub fn judge(&self, addr: &str) -> Result<Vec<String>> {
        let mut talk = Talk::connect(addr)?;
        let mut broken = Vec::new();
        for (way, topic) in WAYS {
            let came = read(&mut talk, topic)?;
            let sent = lock(&self.sent[way as usize]);
            let is_wanted = |id: &u64| {
                (way != Way::Transaction || is_committed(*id)) && !lock(&self.recalled).contains(id)
            };
            let missing =
                sent.iter().filter(|(id, s)| s.acknowledged && is_wanted(id) && !came.contains_key(*id));
            if let Some((id, _)) = missing.clone().next() {
                let why = format!("{} of {way:?} have not come yet, the first is {id}", missing.count());
                return Err(std::io::Error::other(why));
            }
            for (id, times) in &came {
                let Some(sent) = sent.get(id).filter(|_| is_wanted(id)) else {
                    broken.push(format!("{id} of {way:?} must not be there"));
                    continue;
                };
                if times.len() > 1 {
                    broken.push(format!("{id} of {way:?} came {} times", times.len()));
                }
                if way != Way::Transaction && times[0] < sent.at + DELAY_MS {
                    broken.push(format!("{id} of {way:?} came after {} ms", times[0] - sent.at));
                }
            }
        }
        Ok(broken)
    }

    fn send(&self, talk: &mut Talk, way: usize) -> Result<()> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let note = |acknowledged| lock(&self.sent[way]).insert(id, Sent { at: now_ms(), acknowledged });
        let key = format!("UNIQ_KEY\u{1}{id:032X}\u{2}");
        let is_done = match WAYS[way].0 {
            Way::Delay => {
                note(false);
                put(talk, "Delayed", id, &format!("DELAY\u{1}{}\u{2}{key}", 1 + id % 2))?.code
                    == ResponseCode::SUCCESS
            }
            Way::Timer => {
                note(false);
                let delay_ms = DELAY_MS as u64 + id * 7_919 % 1_000;
                let answer = put(talk, "Timers", id, &format!("TIMER_DELAY_MS\u{1}{delay_ms}\u{2}{key}"))?;
                if answer.code == ResponseCode::SUCCESS && id.is_multiple_of(5) {
                    let fields = [("topic", "Timers"), ("recallHandle", answer.field("recallHandle"))];
                    if talk.call(RequestCode::RECALL_MESSAGE, &Fields(&fields), b"")?.code
                        == ResponseCode::SUCCESS
                    {
                        lock(&self.recalled).insert(id);
                    }
                    // After a failed recall the message may or may not be delivered.
                    return Ok(());
                }
                answer.code == ResponseCode::SUCCESS
            }
            Way::Retry => {
                // Acts as a consumer that fails and sends the message back.
                let answer = put(talk, "Hard", id, &key)?;
                if answer.code != ResponseCode::SUCCESS {
                    return Ok(());
                }
                note(false);
                let offset = physical(&answer);
                let fields = [("offset", &*offset), ("group", "Failing"), ("delayLevel", "0")];
                let answer = talk.call(RequestCode::CONSUMER_SEND_MSG_BACK, &Fields(&fields), b"")?;
                answer.code == ResponseCode::SUCCESS
            }
            Way::Transaction => {
                note(false);
                let half = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}{key}");
                let answer = put(talk, "Transactions", id, &half)?;
                // Half of the transactions are left to the broker's transaction check.
                if answer.code == ResponseCode::SUCCESS && id % 4 < 2 {
                    end(talk, answer.field("queueOffset"), &physical(&answer), id)?;
                }
                answer.code == ResponseCode::SUCCESS
            }
        };
        if is_done {
            lock(&self.sent[way]).entry(id).and_modify(|sent| sent.acknowledged = true);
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

fn through_crashes(addr: &str, stop: &AtomicBool, mut next: impl FnMut(&mut Talk) -> Result<()>) {
    while !stop.load(Ordering::Relaxed) {
        let Ok(mut talk) = Talk::connect(addr) else {
            std::thread::sleep(Duration::from_millis(5));
            continue;
        };
        // Connection errors are expected: the test kills the broker.
        while !stop.load(Ordering::Relaxed) && next(&mut talk).is_ok() {}
    }
}

/// Responds to transaction checks until `stop` is set, reconnecting after crashes.
pub fn keep_answering(addr: &str, stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        let serve = || -> Result<()> {
            let mut talk = Talk::connect(addr)?;
            talk.call(RequestCode::HEART_BEAT, &Fields(&[]), HEARTBEAT)?;
            // Short, so that `stop` is seen soon.
            let mut talk = talk.waiting(Duration::from_millis(200))?;
            while !stop.load(Ordering::Relaxed) {
                let (code, fields) = match talk.asked() {
                    Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => continue,
                    request => request?,
                };
                let field = |name: &str| {
                    fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.as_str())
                };
                if code == RequestCode::CHECK_TRANSACTION_STATE {
                    let id = u64::from_str_radix(field("msgId"), 16).expect("the id of a message of ours");
                    end(&mut talk, field("tranStateTableOffset"), field("commitLogOffset"), id)?;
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
pub fn commit_when_asked(producer: &mut Talk, master: &str, id: u64) {
    let half = format!("TRAN_MSG\u{1}true\u{2}PGROUP\u{1}Paying\u{2}UNIQ_KEY\u{1}{id:032X}\u{2}");
    let sent = until("a half message to be stored", || {
        put(producer, "Transactions", id, &half).ok().filter(|sent| sent.code == ResponseCode::SUCCESS)
    });
    let wanted = ("commitLogOffset".to_owned(), physical(&sent));
    until("the producer to be asked", || {
        producer.asked().ok().filter(|(code, fields)| {
            *code == RequestCode::CHECK_TRANSACTION_STATE && fields.contains(&wanted)
        })
    });
    end(producer, sent.field("queueOffset"), &wanted.1, id).expect("a connection");
    until("the transaction to be committed", || {
        read(&mut Talk::connect(master).ok()?.signing(Some(tester())), "Transactions").ok()?.remove(&id)
    });
}

/// Commits or rolls back a half message with a one-way request, as official clients do.
pub fn end(talk: &mut Talk, offset: &str, physical: &str, id: u64) -> Result<()> {
    let id_text = format!("{id:032X}");
    let fields = [
        ("producerGroup", "Paying"),
        ("tranStateTableOffset", offset),
        ("commitLogOffset", physical),
        ("commitOrRollback", if is_committed(id) { "8" } else { "12" }),
        ("msgId", &id_text),
        ("transactionId", &id_text),
    ];
    talk.tell(RequestCode::END_TRANSACTION, &Fields(&fields), b"")
}

/// Sends a message whose body is its id.
pub fn put(talk: &mut Talk, topic: &str, id: u64, properties: &str) -> Result<Answer> {
    let queue = (id / 4 % QUEUES as u64).to_string();
    talk.call(
        RequestCode::SEND_MESSAGE_V2,
        &Fields(&message(topic, &queue, &now_ms().to_string(), properties)),
        &id.to_be_bytes(),
    )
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
pub fn physical(answer: &Answer) -> String {
    let id = answer.field("msgId");
    let digits = &id[id.len().saturating_sub(16)..];
    u64::from_str_radix(digits, 16).unwrap_or_else(|_| panic!("{id:?} is no offset id")).to_string()
}

/// Reads a topic and returns, for each message id, the store timestamp of every copy.
pub fn read(talk: &mut Talk, topic: &str) -> Result<BTreeMap<u64, Vec<i64>>> {
    let mut came: BTreeMap<u64, Vec<i64>> = BTreeMap::new();
    for queue in 0..QUEUES {
        let (mut next, end) = (0, bound(talk, RequestCode::GET_MAX_OFFSET, topic, queue)?);
        while next < end {
            let answer = pull(talk, "judge", topic, queue, next, 0)?;
            let mut rest = &answer.body[..];
            while let Decoded::Record(record) = decode(rest, rest.len()) {
                let id = u64::from_be_bytes(record.body.try_into().expect("a body of ours"));
                came.entry(id).or_default().push(record.store_timestamp);
                next = record.queue_offset + 1;
                rest = &rest[record.total_size..];
            }
            assert!(!answer.body.is_empty(), "{topic} has nothing at {next} of {end}: {answer:?}");
        }
    }
    Ok(came)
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
pub struct StopAtEnd<'a>(pub &'a AtomicBool);

impl Drop for StopAtEnd<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
