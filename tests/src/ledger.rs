//! Records the outcome of every send and verifies it against the broker: acknowledged messages are readable at their
//! acknowledged position, queues have no gaps, and no unsent message appears. [`pops`] checks what consumers then pop.

pub mod pops;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use protocol::codes::{RequestCode, ResponseCode};
use protocol::header::FieldValue;
use protocol::message::{self, Decoded};
use protocol::reasons::{NotDurable, Rejection};
use protocol::requests::{Fields, SendMessage};
use testkit::wait::until;

use crate::connection::{Connection, Response};
use crate::sizes::Sizes;

/// Position in a topic: queue id and queue offset.
pub type Position = (i32, i64);

/// A message that the broker reported as stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Stored {
    id: u64,
    /// Physical offset, taken from the message id in the response.
    physical: u64,
}

/// What was sent to one topic of one broker.
#[derive(Debug, Default)]
pub struct Ledger {
    next: AtomicU64,
    acknowledged: Mutex<BTreeMap<Position, Stored>>,
    /// Stored, but the response reported a flush or replication failure.
    late: Mutex<BTreeMap<Position, (ResponseCode, Stored)>>,
    /// Rejected with an error code.
    rejected: Mutex<BTreeMap<u64, Response>>,
    timed_out: AtomicU64,
    slowest: AtomicU64,
    /// Messages delivered to consumers by any member.
    delivered: Mutex<BTreeSet<(Position, u64)>>,
    /// Whether the master can change, in which case unacknowledged records may be truncated.
    fails_over: bool,
}

/// Result of verifying a ledger against a broker.
#[derive(Debug, Default)]
pub struct Report {
    /// Messages acknowledged.
    pub acknowledged: usize,
    /// Messages stored with a flush or replication failure.
    pub late: usize,
    /// Messages found.
    pub stored: usize,
    /// Descriptions of violated guarantees; empty on success.
    pub violations: Vec<String>,
}

impl Ledger {
    /// Returns a ledger for a group with controllers. There, a send that got a flush or replication failure or
    /// `SERVICE_NOT_AVAILABLE` may or may not end up in the log.
    pub fn with_failover() -> Ledger {
        Ledger { fails_over: true, ..Ledger::default() }
    }

    /// Records that a consumer received a message, which must then stay at that position.
    pub fn record_delivery(&self, position: Position, id: u64) {
        self.delivered.lock().unwrap_or_else(|e| e.into_inner()).insert((position, id));
    }

    /// Returns how many different messages consumers were given.
    pub fn delivered(&self) -> usize {
        self.delivered.lock().unwrap_or_else(|e| e.into_inner()).len()
    }

    /// Returns the number of sends so far, regardless of outcome.
    pub fn sent(&self) -> u64 {
        self.next.load(Ordering::Relaxed)
    }

    /// Returns how many messages are acknowledged so far.
    pub fn acknowledged(&self) -> usize {
        self.acknowledged.lock().unwrap_or_else(|e| e.into_inner()).len()
    }

    fn acknowledged_ids(&self) -> Vec<u64> {
        self.acknowledged.lock().unwrap_or_else(|e| e.into_inner()).values().map(|stored| stored.id).collect()
    }

    /// Returns how many messages were stored with the given flush or replication failure code.
    pub fn late(&self, code: ResponseCode) -> usize {
        let late = self.late.lock().unwrap_or_else(|e| e.into_inner());
        late.values().filter(|(found, _)| *found == code).count()
    }

    /// Returns how many sends got no response within [`crate::talk::timeout`] although their connection was open.
    pub fn timed_out(&self) -> u64 {
        self.timed_out.load(Ordering::Relaxed)
    }

    /// Returns the highest send latency since the previous call.
    pub fn take_slowest(&self) -> Duration {
        Duration::from_micros(self.slowest.swap(0, Ordering::Relaxed))
    }

    /// Removes and returns the responses of rejected sends.
    pub fn take_rejected(&self) -> Vec<Response> {
        std::mem::take(&mut *self.rejected.lock().unwrap_or_else(|e| e.into_inner())).into_values().collect()
    }

    /// Sends one message, records the outcome, and returns whether it was acknowledged.
    ///
    /// # Errors
    /// The connection broke: the outcome is unknown and the caller must reconnect.
    ///
    /// # Panics
    /// When two messages are stored at one place.
    pub fn send(
        &self,
        connection: &mut Connection,
        topic: &str,
        queue: i32,
        sizes: impl Into<Sizes>,
    ) -> std::io::Result<bool> {
        Ok(self.send_for_code(connection, topic, queue, sizes)? == ResponseCode::SUCCESS)
    }

    /// Like [`Ledger::send`], but returns the response code.
    ///
    /// # Panics
    /// Also when the message is placed before one of its queue that was acknowledged before it was sent.
    pub fn send_for_code(
        &self,
        connection: &mut Connection,
        topic: &str,
        queue: i32,
        sizes: impl Into<Sizes>,
    ) -> std::io::Result<ResponseCode> {
        let earlier = self.last_acknowledged(queue);
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        let start = Instant::now();
        let response = send(connection, topic, queue, id, sizes.into().of(id)).inspect_err(|e| {
            let silent = matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
            self.timed_out.fetch_add(u64::from(silent), Ordering::Relaxed);
        })?;
        self.slowest.fetch_max(start.elapsed().as_micros() as u64, Ordering::Relaxed);
        let code = response.code;
        if code == ResponseCode::SUCCESS && response.number("queueId") == i64::from(queue) {
            let offset = response.number("queueOffset");
            assert!(
                Some(offset) > earlier,
                "queue {queue}: message {id} is at {offset}, an earlier one at {earlier:?}"
            );
        }
        self.record(id, response).map(|_| code)
    }

    fn last_acknowledged(&self, queue: i32) -> Option<i64> {
        let acknowledged = self.acknowledged.lock().unwrap_or_else(|e| e.into_inner());
        acknowledged.range((queue, 0)..=(queue, i64::MAX)).next_back().map(|((_, offset), _)| *offset)
    }

    fn record(&self, id: u64, response: Response) -> std::io::Result<bool> {
        let late_code = late_code(&response);
        let is_late = late_code.is_some();
        if self.fails_over && (is_late || response.code == ResponseCode::SERVICE_NOT_AVAILABLE) {
            return Ok(false);
        }
        if response.code != ResponseCode::SUCCESS && !is_late {
            self.rejected.lock().unwrap_or_else(|e| e.into_inner()).insert(id, response);
            return Ok(false);
        }
        let position = (response.number("queueId") as i32, response.number("queueOffset"));
        let stored = Stored { id, physical: physical(response.field("msgId")) };
        let mut acknowledged = self.acknowledged.lock().unwrap_or_else(|e| e.into_inner());
        let mut late = self.late.lock().unwrap_or_else(|e| e.into_inner());
        let other = acknowledged.get(&position).or_else(|| late.get(&position).map(|(_, stored)| stored));
        assert_eq!(other, None, "two messages were stored at {position:?}, the later is {id}");
        if let Some(code) = late_code {
            late.insert(position, (code, stored));
        } else {
            acknowledged.insert(position, stored);
        }
        Ok(!is_late)
    }

    /// Sends until `stop` is set, reconnecting after crashes.
    pub fn keep_sending(
        &self,
        addr: &str,
        topic: &str,
        queue: i32,
        sizes: impl Into<Sizes>,
        stop: &AtomicBool,
    ) {
        let sizes = sizes.into();
        while !stop.load(Ordering::Relaxed) {
            let Ok(mut connection) = Connection::connect(addr) else {
                std::thread::sleep(Duration::from_millis(5));
                continue;
            };
            while !stop.load(Ordering::Relaxed) && self.send(&mut connection, topic, queue, sizes).is_ok() {}
        }
    }

    /// Reads all messages back and verifies them.
    ///
    /// # Panics
    /// When the broker does not serve.
    pub fn judge(&self, addr: &str, topic: &str, queues: i32) -> Report {
        self.verify_before(addr, topic, queues, u64::MAX)
    }

    /// Verifies a member whose log reaches physical offset `end`. Later messages may be missing.
    ///
    /// # Panics
    /// When the broker does not serve.
    pub fn verify_before(&self, addr: &str, topic: &str, queues: i32, end: u64) -> Report {
        self.verify(addr, topic, queues, end, pull_once)
    }

    /// Like [`Ledger::judge`], for a slave of Apache's. It deletes its topics for a moment every ten seconds, when it
    /// copies those of its master.
    ///
    /// # Panics
    /// When the broker does not serve, or the topic does not return.
    pub fn judge_java_slave(&self, addr: &str, topic: &str, queues: i32) -> Report {
        self.verify(addr, topic, queues, u64::MAX, pull_when_topic_exists)
    }

    fn verify(&self, addr: &str, topic: &str, queues: i32, end: u64, pull: Pull) -> Report {
        let mut connection = Connection::connect(addr).expect("a broker that serves");
        let mut stored = BTreeMap::new();
        let mut report = Report::default();
        for queue in 0..queues {
            read_queue(&mut connection, topic, queue, pull, &mut stored, &mut report.violations);
        }
        self.compare(&stored, end, &mut report);
        report
    }

    fn compare(&self, found: &BTreeMap<Position, u64>, end: u64, report: &mut Report) {
        let acknowledged = self.acknowledged.lock().unwrap_or_else(|e| e.into_inner());
        let late = self.late.lock().unwrap_or_else(|e| e.into_inner());
        let rejected = self.rejected.lock().unwrap_or_else(|e| e.into_inner());
        let sent = self.next.load(Ordering::Relaxed);
        (report.acknowledged, report.late, report.stored) = (acknowledged.len(), late.len(), found.len());
        for (position, Stored { id, physical }) in acknowledged.iter().filter(|(_, s)| s.physical < end) {
            match found.get(position) {
                Some(found) if found == id => {}
                found => report.violations.push(format!(
                    "message {id} acknowledged at {position:?}, {physical} in the log, is lost: {found:?} there"
                )),
            }
        }
        let delivered = self.delivered.lock().unwrap_or_else(|e| e.into_inner());
        for (position, id) in delivered.iter().filter(|(position, id)| found.get(position) != Some(id)) {
            report.violations.push(format!(
                "message {id} delivered from {position:?} is gone: {:?} there",
                found.get(position)
            ));
        }
        let mut seen = BTreeSet::new();
        for (position, id) in found {
            if !seen.insert(id) {
                report.violations.push(format!("message {id} is stored twice, again at {position:?}"));
            }
            if *id >= sent {
                report.violations.push(format!("message {id} at {position:?} was never sent"));
            }
            if rejected.contains_key(id) {
                report.violations.push(format!("message {id} at {position:?} was rejected"));
            }
        }
    }
}

/// Returns Apache RocketMQ's code for a message that is stored but not flushed or replicated as required. Its brokers
/// and those of 0.3 respond with that code, and later ones name the cause of an error.
fn late_code(response: &Response) -> Option<ResponseCode> {
    match Rejection::read(response.field(Rejection::FIELD)) {
        Some(Rejection::NotDurable(cause)) => Some(cause.apache_code()),
        _ => NotDurable::of_code(response.code).map(|_| response.code),
    }
}

/// Extracts the physical offset, the last 16 hex digits, from a broker-assigned message id.
fn physical(id: &str) -> u64 {
    let digits = id.get(id.len().saturating_sub(16)..).unwrap_or_default();
    u64::from_str_radix(digits, 16).unwrap_or_else(|_| panic!("{id:?} is not the id of a stored message"))
}

/// Sends message `id` with a payload generated by [`body`] and waits for the response.
pub fn send(
    connection: &mut Connection,
    topic: &str,
    queue: i32,
    id: u64,
    size: usize,
) -> std::io::Result<Response> {
    let body = body(id, size);
    // If the body is too short for the id, the message key carries it.
    let properties = if body.len() < ID_LENGTH { format!("KEYS\u{1}{id}\u{2}") } else { String::new() };
    let header = SendMessage {
        producer_group: FieldValue::of("ledger"),
        topic: topic.into(),
        default_topic: FieldValue::of(protocol::names::AUTO_CREATE_TOPIC),
        default_topic_queue_nums: 4,
        queue_id: queue,
        sys_flag: 0,
        born_timestamp: 1_700_000_000_000,
        flag: 0,
        properties: properties.as_str().into(),
        reconsume_times: 0,
        unit_mode: false,
        max_reconsume_times: None,
        batch: false,
    };
    connection.call(RequestCode::SEND_MESSAGE_V2, &header, &body)
}

/// Pulls up to 32 messages from a queue; waits `suspend` milliseconds for the first when there is none.
pub fn pull(
    connection: &mut Connection,
    group: &str,
    topic: &str,
    queue: i32,
    offset: i64,
    suspend: u32,
) -> std::io::Result<Response> {
    let [queue, offset, suspend] = [queue.to_string(), offset.to_string(), suspend.to_string()];
    // Bit 1: may be suspended; bit 2: carries a subscription.
    let sys_flag = if suspend == "0" { "4" } else { "6" };
    let fields = [
        ("consumerGroup", group),
        ("topic", topic),
        ("queueId", &queue),
        ("queueOffset", &offset),
        ("maxMsgNums", "32"),
        ("sysFlag", sys_flag),
        ("commitOffset", "0"),
        ("suspendTimeoutMillis", &suspend),
        ("subscription", "*"),
        ("subVersion", "1"),
        ("expressionType", "TAG"),
    ];
    connection.call(RequestCode::PULL_MESSAGE, &Fields(&fields), b"")
}

/// Queries the minimum or maximum offset of a queue, depending on `code`.
pub fn bound(
    connection: &mut Connection,
    code: RequestCode,
    topic: &str,
    queue: i32,
) -> std::io::Result<i64> {
    let queue = queue.to_string();
    let response = connection.call(code, &Fields(&[("topic", topic), ("queueId", &queue)]), b"")?;
    assert_eq!(response.code, ResponseCode::SUCCESS, "{code:?} of {topic}: {}", response.remark);
    Ok(response.number("offset"))
}

/// Returns the messages in the body of a pull: offset in their queue, and id.
///
/// # Panics
/// When the bytes are no records of [`body`]s, or one is damaged.
pub fn messages(body: &[u8]) -> Vec<(i64, u64)> {
    let mut all = Vec::new();
    let mut rest = body;
    while !rest.is_empty() {
        let Decoded::Record(record) = message::decode(rest, rest.len()) else {
            panic!("{} bytes after {} messages are not a record", rest.len(), all.len());
        };
        assert!(record.intact(), "the body at queue offset {} is damaged", record.queue_offset);
        all.push((record.queue_offset, id(record.body, record.properties)));
        rest = &rest[record.total_size..];
    }
    all
}

/// Bytes of an id at the beginning of a body.
const ID_LENGTH: usize = 8;

/// Generates a message body: the id, if it fits, followed by bytes derived from it.
pub fn body(id: u64, size: usize) -> Vec<u8> {
    let cycle: Vec<u8> = (0..256).map(|i| (id as usize).wrapping_mul(31).wrapping_add(i) as u8).collect();
    let mut body = Vec::with_capacity(size + cycle.len());
    while body.len() < size {
        body.extend_from_slice(&cycle);
    }
    body.truncate(size);
    if size >= ID_LENGTH {
        body[..ID_LENGTH].copy_from_slice(&id.to_be_bytes());
    }
    body
}

fn id(bytes: &[u8], properties: &str) -> u64 {
    let id = match bytes.first_chunk() {
        Some(first) => u64::from_be_bytes(*first),
        None => properties
            .split('\u{2}')
            .find_map(|property| property.strip_prefix("KEYS\u{1}")?.parse().ok())
            .unwrap_or_else(|| panic!("no id among the properties {properties:?}")),
    };
    assert!(bytes == body(id, bytes.len()), "the body of message {id} is not what was sent");
    id
}

/// Reads the messages of a topic from a position on.
type Pull = fn(&mut Connection, &str, Position) -> Response;

fn pull_once(connection: &mut Connection, topic: &str, (queue, offset): Position) -> Response {
    pull(connection, "judge", topic, queue, offset, 0).expect("the broker serves")
}

fn pull_when_topic_exists(connection: &mut Connection, topic: &str, position: Position) -> Response {
    until("the topic to exist", || {
        Some(pull_once(connection, topic, position))
            .filter(|response| response.code != ResponseCode::TOPIC_NOT_EXIST)
    })
}

fn read_queue(
    connection: &mut Connection,
    topic: &str,
    queue: i32,
    pull: Pull,
    found_all: &mut BTreeMap<Position, u64>,
    violations: &mut Vec<String>,
) {
    let min = bound(connection, RequestCode::GET_MIN_OFFSET, topic, queue).expect("the broker serves");
    let max = bound(connection, RequestCode::GET_MAX_OFFSET, topic, queue).expect("the broker serves");
    let mut next = min;
    while next < max {
        let response = pull(connection, topic, (queue, next));
        let found =
            if response.code == ResponseCode::SUCCESS { messages(&response.body) } else { Vec::new() };
        if found.first().map(|(offset, _)| *offset) != Some(next) {
            violations.push(format!("queue {queue} has a hole at {next} of {min} to {max}: {response:?}"));
            return;
        }
        for (offset, id) in found {
            if offset != next {
                violations.push(format!("queue {queue}: {offset} follows {}", next - 1));
            }
            found_all.insert((queue, offset), id);
            next = offset + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(code: ResponseCode, offset: i64) -> Response {
        let msg_id = format!("7F00000100002A9F{:016X}", 100 * offset);
        let fields = [("queueId", "0".into()), ("queueOffset", offset.to_string()), ("msgId", msg_id)];
        let fields = fields.map(|(key, value)| (key.to_owned(), value)).to_vec();
        Response { code, remark: String::new(), fields, body: Vec::new() }
    }

    /// Messages 0 and 1 are acknowledged, 2 is rejected, 3 times out on replication, 4 gets no response.
    pub(super) fn ledger() -> Ledger {
        let ledger = Ledger::default();
        ledger.next.store(5, Ordering::Relaxed);
        for id in 0..2 {
            ledger.record(id, response(ResponseCode::SUCCESS, id as i64)).unwrap();
        }
        ledger.record(2, response(ResponseCode::SYSTEM_BUSY, 0)).unwrap();
        ledger.record(3, response(ResponseCode::FLUSH_SLAVE_TIMEOUT, 2)).unwrap();
        ledger
    }

    fn verify(found: &[(i64, u64)], end: u64) -> Vec<String> {
        let mut report = Report::default();
        let found = found.iter().map(|(offset, id)| ((0, *offset), *id)).collect();
        ledger().compare(&found, end, &mut report);
        report.violations
    }

    #[test]
    fn valid_history_may_contain_unacknowledged_messages() {
        assert_eq!(verify(&[(0, 0), (1, 1)], u64::MAX), Vec::<String>::new());
        assert_eq!(verify(&[(0, 0), (1, 1), (2, 3), (3, 4)], u64::MAX), Vec::<String>::new());
        assert_eq!(ledger().late(ResponseCode::FLUSH_SLAVE_TIMEOUT), 1);
    }

    #[test]
    fn detects_lost_moved_duplicated_rejected_and_unsent_messages() {
        let histories: [&[(i64, u64)]; 5] = [
            &[(0, 0)],
            &[(0, 1), (1, 0)],
            &[(0, 0), (1, 1), (2, 1)],
            &[(0, 0), (1, 1), (2, 2)],
            &[(0, 0), (1, 1), (2, 9)],
        ];
        for history in histories {
            assert!(!verify(history, u64::MAX).is_empty(), "{history:?}");
        }
    }

    #[test]
    fn lagging_member_is_verified_only_up_to_its_log_end() {
        assert_eq!(verify(&[(0, 0)], 100), Vec::<String>::new());
        assert!(!verify(&[(0, 0)], 101).is_empty());
        assert!(!verify(&[(0, 1)], 100).is_empty());
    }

    #[test]
    fn detects_two_messages_at_one_position_even_if_one_is_late() {
        for code in [ResponseCode::SUCCESS, ResponseCode::FLUSH_DISK_TIMEOUT] {
            let doubled = std::panic::catch_unwind(|| ledger().record(4, response(code, 2)));
            assert!(doubled.is_err());
        }
    }

    #[test]
    fn failover_may_truncate_a_late_message_unless_it_was_delivered() {
        let ledger = Ledger::with_failover();
        ledger.next.store(3, Ordering::Relaxed);
        ledger.record(0, response(ResponseCode::FLUSH_SLAVE_TIMEOUT, 0)).unwrap();
        ledger.record(1, response(ResponseCode::SUCCESS, 0)).unwrap();
        ledger.record(2, response(ResponseCode::SERVICE_NOT_AVAILABLE, 0)).unwrap();
        let violations = || {
            let mut report = Report::default();
            ledger.compare(&[((0, 0), 1), ((0, 1), 2)].into(), u64::MAX, &mut report);
            report.violations
        };
        assert_eq!(violations(), Vec::<String>::new());
        ledger.record_delivery((0, 0), 0);
        assert_eq!(violations(), ["message 0 delivered from (0, 0) is gone: Some(1) there"]);
    }

    #[test]
    fn a_message_holds_its_id_whatever_its_size() {
        for size in [0, 1, 7, 8, 9, 3000] {
            assert_eq!(id(&body(77, size), "KEYS\u{1}77\u{2}"), 77);
        }
    }
}
