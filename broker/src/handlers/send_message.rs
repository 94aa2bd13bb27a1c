//! SEND_MESSAGE (10), V2 (310) and batch (320): every check a client sees, then the record joins the batch that is
//! appended when the frames of this read are through. The first one to a topic goes another way, [`super::first_send`]. P§2.2, P§3.1, P§4.6, P§8.2.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;

use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{ExtWriter, FrameView};
use protocol::message::{self, NewRecord};
use protocol::names;
use protocol::properties::{self, MAX_PROPERTIES, Reserved};
use protocol::requests::{EncodeExt, MissingField, SendMessage};
use protocol::timer::RecallHandle;
use remoting::Peer;
use store::index::keys;
use store::{AppendError, Batch, Queue, Term};

use crate::broker::Broker;
use crate::caller::Caller;
use crate::clock::now_ms;
use crate::handlers::{send_back, send_reply};
use crate::later::{park, timers};
use crate::pop::priority;
use crate::refusal::Refusal;
use crate::role::Role;
use crate::settings::live::FlushMode;
use crate::tables::topics::MAX_QUEUES;
use crate::transactions::half;
use crate::writes::sendable::Recent;

/// Messages in one batch: the answer lists their ids in a header of 1 MiB at most.
const MAX_BATCH: usize = 30_000;
/// `sysFlag`: the body is a batch that stays one record (`queue.type=BatchCQ`).
const INNER_BATCH: i32 = 1 << 7;

/// Says whether a request is a send: those of one read are appended together.
pub fn is_send(code: RequestCode) -> bool {
    matches!(code, RequestCode::SEND_MESSAGE | RequestCode::SEND_MESSAGE_V2 | RequestCode::SEND_BATCH_MESSAGE)
}

/// A send whose records are in the batch.
#[derive(Debug)]
pub struct PendingSend {
    /// What its answer needs of the request.
    pub caller: Caller,
    /// Its records in the batch.
    pub records: Range<usize>,
    /// The queue they go to.
    pub queue_id: u32,
    /// Unique key of the first, as the answer repeats it.
    pub uniq_key: UniqKey,
    /// Whether the answer waits for the flush and the copies the broker is set to.
    pub waits: bool,
    /// Whether it names a client that waits for a reply.
    names_requester: bool,
}

/// A unique key, without memory of its own when it has the usual length.
#[derive(Debug, Clone)]
pub enum UniqKey {
    /// 32 digits, an IPv4 client's.
    Usual([u8; 32]),
    /// Any other.
    Other(Box<str>),
    /// That of a timer message, inside its handle: so other sends carry nothing for it.
    Timer(Box<RecallHandle>),
}

impl UniqKey {
    #[inline]
    fn new(text: &str) -> UniqKey {
        text.as_bytes().try_into().map_or_else(|_| UniqKey::Other(text.into()), UniqKey::Usual)
    }

    /// Returns the bytes of the text.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            UniqKey::Usual(bytes) => bytes,
            UniqKey::Other(text) => text.as_bytes(),
            UniqKey::Timer(handle) => handle.id.as_bytes(),
        }
    }
}

/// What the last send of a connection looked up: the next one mostly goes to the same topic.
#[derive(Default)]
pub struct LastTopic {
    recent: Recent,
    admits_lite: bool,
}

impl LastTopic {
    /// Makes one that never gives [`Hindrance::Lite`].
    pub(crate) fn admitting_lite() -> LastTopic {
        LastTopic { admits_lite: true, ..LastTopic::default() }
    }
}

/// Why a send does not join the batch.
#[derive(Debug)]
pub enum Hindrance {
    /// It is refused.
    Refused(Refusal),
    /// Its topic does not exist; [`super::first_send`] may make it.
    NoTopic,
    /// Its topic is a parent of lite topics; [`crate::lite::send`] stores it.
    Lite,
}

impl From<Refusal> for Hindrance {
    fn from(refusal: Refusal) -> Hindrance {
        Hindrance::Refused(refusal)
    }
}

impl From<MissingField> for Hindrance {
    fn from(e: MissingField) -> Hindrance {
        Hindrance::Refused(e.into())
    }
}

/// Checks a send and puts its records into the batch; `address` is the broker's.
#[inline]
pub fn prepare(
    broker: &Broker,
    address: SocketAddr,
    peer: &Peer,
    frame: &FrameView<'_>,
    last: &mut LastTopic,
    batch: &mut Batch,
) -> Result<PendingSend, Hindrance> {
    let caller = Caller::of(frame);
    check_role(broker)?;
    // Once for all that are written together.
    if batch.is_empty() {
        check_unflushed(broker)?;
    }
    let mut request = SendMessage::decode(caller.code, &frame.header.ext)?;
    if request.topic.starts_with(names::RETRY_PREFIX) {
        send_back::divert(broker, &mut request)?;
    }
    check_message(broker, &request, frame.body)?;
    let (queue_id, queue) = find_queue(broker, &request, last)?;
    let record = NewRecord {
        topic: &request.topic,
        queue_id: queue_id as i32,
        flag: request.flag,
        sys_flag: request.sys_flag,
        born_timestamp: request.born_timestamp,
        born_host: peer.addr,
        store_host: address,
        reconsume_times: request.reconsume_times,
        prepared_transaction_offset: 0,
        body: frame.body,
        properties: &request.properties,
        more_properties: &broker.more_properties,
    };
    let first = batch.len();
    let mut pending = PendingSend {
        caller,
        records: first..first,
        queue_id,
        uniq_key: UniqKey::Other("".into()),
        waits: true,
        names_requester: false,
    };
    if request.batch {
        let record = NewRecord { more_properties: &broker.batch_properties, ..record };
        push_batch(queue, record, batch, &mut pending)?
    } else {
        push_one(broker, queue, record, batch, &mut pending)?
    }
    if pending.names_requester {
        send_reply::note_requester(broker, peer, frame, &request);
    }
    pending.records.end = batch.len();
    Ok(pending)
}

/// Finds the queue a send goes to.
fn find_queue(
    broker: &Broker,
    request: &SendMessage<'_>,
    last: &mut LastTopic,
) -> Result<(u32, Arc<Queue>), Hindrance> {
    let Broker { sendable, topics, .. } = broker;
    if let Ok(id) = u32::try_from(request.queue_id)
        && let Some(queue) = sendable.get(&mut last.recent, topics.generation(), &request.topic, id)
    {
        return Ok((id, queue));
    }
    admit(broker, request, last.admits_lite)
}

/// Checks the topic of a send and chooses its queue.
#[inline(never)]
fn admit(
    broker: &Broker,
    request: &SendMessage<'_>,
    admits_lite: bool,
) -> Result<(u32, Arc<Queue>), Hindrance> {
    loop {
        let generation = broker.topics.generation();
        let topic = broker.topics.get(&request.topic).ok_or(Hindrance::NoTopic)?;
        let is_lite = topic.is_lite();
        if is_lite && !admits_lite {
            return Err(Hindrance::Lite);
        }
        check_topic(&topic)?;
        let id = choose_queue(&topic, request)?;
        let illegal =
            || Refusal::new(ResponseCode::INVALID_PARAMETER, format!("request queueId[{id}] is illegal"));
        let queue = (id < MAX_QUEUES as u32).then(|| broker.store.queue_or_create(&request.topic, id));
        let queue = queue.flatten().ok_or_else(illegal)?;
        // Had the topic been deleted in between, this queue would hold messages of a topic that does not exist.
        if generation != broker.topics.generation() {
            continue;
        }
        if !is_lite && request.queue_id >= 0 {
            broker.sendable.admit(generation, &queue);
        }
        return Ok((id, queue));
    }
}

pub(super) fn check_limits(broker: &Broker) -> Result<(), Refusal> {
    check_role(broker).and_then(|()| check_unflushed(broker))
}

#[inline(always)]
fn check_role(broker: &Broker) -> Result<(), Refusal> {
    if !broker.terms.leads() {
        // The term ends a moment after it takes nothing more.
        let has_led =
            broker.store.term() > Term::default() || matches!(broker.terms.role(), Role::Leading(_));
        return Err(if has_led { Refusal::master_no_more() } else { Refusal::not_by_a_slave() });
    }
    if broker.is_stopping() {
        return Err(Refusal::new(ResponseCode::SERVICE_NOT_AVAILABLE, "the broker is shutting down"));
    }
    if !broker.live.may_write(now_ms) {
        let remark = format!("the broker[{}] sending message is forbidden", broker.address().ip());
        return Err(Refusal::new(ResponseCode::NO_PERMISSION, remark));
    }
    Ok(())
}

fn check_unflushed(broker: &Broker) -> Result<(), Refusal> {
    let unflushed = broker.store.written().saturating_sub(broker.store.flushed_offset());
    if unflushed > broker.config.max_unflushed_bytes && broker.live.load().flush == FlushMode::Sync {
        let remark = format!(
            "[PCBUSY_CLEAN_QUEUE]broker busy, start flow control for a while, {unflushed} bytes not flushed"
        );
        return Err(Refusal::new(ResponseCode::SYSTEM_BUSY, remark));
    }
    Ok(())
}

fn check_message(broker: &Broker, request: &SendMessage<'_>, body: &[u8]) -> Result<(), Refusal> {
    let illegal = |remark: String| Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
    let max_body = broker.config.max_message_size;
    if body.len() > max_body {
        return illegal(format!(
            "message body length {} is more than the limit of {max_body} bytes (maxMessageSize)",
            body.len()
        ));
    }
    if request.sys_flag & INNER_BATCH != 0 {
        return illegal("batches that are stored as one message are not supported yet".to_owned());
    }
    Ok(())
}

pub(super) fn check_topic(topic: &TopicConfig) -> Result<(), Refusal> {
    if !perm::is_writeable(topic.perm) {
        let remark = format!("the topic[{}] sending message is forbidden", topic.topic_name);
        return Err(Refusal::new(ResponseCode::NO_PERMISSION, remark));
    }
    if names::NOT_SENDABLE.contains(&topic.topic_name.as_str()) {
        let remark = format!("Sending message to topic[{}] is forbidden.", topic.topic_name);
        return Err(Refusal::new(ResponseCode::NO_PERMISSION, remark));
    }
    Ok(())
}

fn choose_queue(topic: &TopicConfig, request: &SendMessage<'_>) -> Result<u32, Refusal> {
    let queues = topic.write_queue_nums.max(topic.read_queue_nums).max(0) as u32;
    if request.queue_id < 0 && topic.write_queue_nums > 0 {
        // Any will do; the clock spreads senders well enough and needs no state.
        let random = request.born_timestamp as u64 ^ (now_ms() as u64).rotate_left(17);
        return Ok((random % topic.write_queue_nums as u64) as u32);
    }
    let id = request.queue_id as u32;
    if id >= queues {
        let remark = format!(
            "request queueId[{}] is illegal, {} has {queues} queues",
            request.queue_id, topic.topic_name
        );
        return Err(Refusal::new(ResponseCode::INVALID_PARAMETER, remark));
    }
    Ok(id)
}

fn check_properties(len: usize) -> Result<(), Refusal> {
    if len > MAX_PROPERTIES {
        let remark = format!("message properties length {len} is more than {MAX_PROPERTIES}");
        return Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
    }
    Ok(())
}

/// Checks a batch, or a message in one: all of it is stored at once, in one queue.
fn check_batched(reserved: &Reserved<'_>, len: usize) -> Result<(), Refusal> {
    check_properties(len)?;
    if reserved.transaction {
        return Err(no_half());
    }
    if let Some(delay) = reserved.delay.filter(|d| *d != "0") {
        let remark = format!("delayed messages cannot be sent in a batch (delay {delay})");
        return Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
    }
    Ok(())
}

fn no_half() -> Refusal {
    Refusal::new(ResponseCode::MESSAGE_ILLEGAL, "a batch cannot be half of a transaction")
}

fn push_one(
    broker: &Broker,
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let reserved = properties::reserved(record.properties);
    if reserved.pop_handle {
        // Of a message that was popped and is sent on: consumers would acknowledge the old one with it.
        let properties = properties::without(record.properties, properties::names::POP_HANDLE);
        return push_one(broker, queue, NewRecord { properties: &properties, ..record }, batch, pending);
    }
    check_properties(record.properties_len())?;
    pending.names_requester = reserved.names_requester;
    pending.waits = !reserved.no_wait;
    if reserved.priority {
        return push_by_priority(broker, queue, record, &reserved, batch, pending);
    }
    if reserved.transaction || record.sys_flag & message::SYS_TRANSACTION != 0 {
        return push_half(broker, queue, record, &reserved, batch, pending);
    }
    if reserved.delay.is_some() {
        return push_delayed(broker, queue, record, &reserved, batch, pending);
    }
    push_with_id(queue, record, &reserved, batch, pending);
    Ok(())
}

/// Stores a message that names a delay where it waits for its time, unless it need not.
#[cold]
fn push_delayed(
    broker: &Broker,
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let illegal = |remark| Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark);
    let Some(level) = park::wanted_level(record.properties).map_err(illegal)? else {
        let due_ms = timers::record::wanted_time(record.properties, now_ms(), broker.config.timers.max_delay);
        if let Some(due_ms) = due_ms.map_err(illegal)? {
            return push_timer(broker, record, reserved, due_ms, batch, pending);
        }
        push_with_id(queue, record, reserved, batch, pending);
        return Ok(());
    };
    let parked =
        park::by_level(record.topic, queue.id, record.properties, level, &broker.config.delay_levels);
    let topic = names::SCHEDULE_TOPIC;
    let record =
        NewRecord { topic, queue_id: parked.queue_id as i32, properties: &parked.properties, ..record };
    check_properties(record.properties_len())?;
    broker.delays.before_parking(broker, batch.term()).map_err(Refusal::failed)?;
    let queue = broker.store.queue_or_create(topic, parked.queue_id);
    let queue = queue.ok_or_else(|| Refusal::failed(format!("{topic} has no queue {}", parked.queue_id)))?;
    push_with_id(queue, record, reserved, batch, pending);
    Ok(())
}

fn push_timer(
    broker: &Broker,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    due_ms: i64,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let id = reserved.uniq_key.map_or_else(|| format!("{:032X}", unique_number()), str::to_owned);
    let properties = properties::with(record.properties, properties::names::UNIQ_KEY, &id);
    broker.timers.park(broker, batch, &NewRecord { properties: &properties, ..record }, due_ms)?;
    let (topic, broker_name) = (record.topic.to_owned(), broker.config.name.clone());
    pending.uniq_key = UniqKey::Timer(Box::new(RecallHandle { topic, broker_name, due_ms, id }));
    Ok(())
}

/// Stores a message in the queue of its priority, or without one if it cannot have any.
#[cold]
fn push_by_priority(
    broker: &Broker,
    named: Arc<Queue>,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let write_queues = broker.topics.get(record.topic).map_or(0, |topic| topic.write_queue_nums);
    let Some(id) = priority::decide_queue(&record, reserved, write_queues) else {
        let properties = properties::without(record.properties, properties::names::PRIORITY);
        return push_one(broker, named, NewRecord { properties: &properties, ..record }, batch, pending);
    };
    // A topic that was deleted in between would have a queue again.
    let queue = broker.store.queue_or_create(record.topic, id).filter(|_| !named.is_removed());
    let queue = queue.ok_or_else(|| refusal_of(None))?;
    pending.queue_id = id;
    push_with_id(queue, NewRecord { queue_id: id as i32, ..record }, reserved, batch, pending);
    Ok(())
}

/// Stores half of a transaction where it waits for its verdict.
#[cold]
fn push_half(
    broker: &Broker,
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let illegal = |remark| Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
    if !reserved.transaction {
        return illegal("sysFlag says half of a transaction, the properties do not (TRAN_MSG)");
    }
    if properties::get(record.properties, properties::names::PRODUCER_GROUP).is_none_or(str::is_empty) {
        return illegal(
            "half of a transaction needs its producer group (PGROUP), which is asked for the verdict",
        );
    }
    broker.transactions.before_half(broker, batch.term())?;
    let (topic, properties) =
        (names::HALF_TOPIC, half::properties(record.topic, queue.id, record.properties));
    let sys_flag = record.sys_flag & !message::SYS_TRANSACTION;
    let record = NewRecord { topic, queue_id: 0, sys_flag, properties: &properties, ..record };
    check_properties(record.properties_len())?;
    let queue = broker.store.queue_or_create(topic, 0);
    let queue = queue.ok_or_else(|| Refusal::failed(format!("{topic} has no queue")))?;
    push_with_id(queue, record, reserved, batch, pending);
    Ok(())
}

#[inline(always)]
fn push_with_id(
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) {
    let Some(key) = reserved.uniq_key else {
        return push_with_new_id(queue, record, reserved, batch, pending);
    };
    pending.uniq_key = UniqKey::new(key);
    push(queue, &record, reserved, Some(key), batch);
}

/// A client of another language may leave the id to us.
#[inline(never)]
fn push_with_new_id(
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    reserved: &Reserved<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) {
    let key = format!("{:032X}", unique_number());
    let more = format!("{}{}\u{1}{key}\u{2}", record.more_properties, properties::names::UNIQ_KEY);
    pending.uniq_key = UniqKey::new(&key);
    push(queue, &NewRecord { more_properties: &more, ..record }, reserved, Some(&key), batch);
}

#[inline(never)]
fn push_batch(
    queue: Arc<Queue>,
    record: NewRecord<'_>,
    batch: &mut Batch,
    pending: &mut PendingSend,
) -> Result<(), Refusal> {
    let malformed =
        || Refusal::new(ResponseCode::MESSAGE_ILLEGAL, "the batch body does not hold whole messages");
    if record.sys_flag & message::SYS_TRANSACTION != 0 {
        return Err(no_half());
    }
    let outer = properties::reserved(record.properties);
    check_batched(&outer, record.properties_len())?;
    pending.waits = !outer.no_wait;
    // All are checked before any joins: a batch is stored as a whole or refused as a whole.
    let mut rest = record.body;
    let mut items = 0;
    while !rest.is_empty() {
        items += 1;
        if items > MAX_BATCH {
            let remark =
                format!("a batch of more than {MAX_BATCH} messages cannot be answered with their ids");
            return Err(Refusal::new(ResponseCode::MESSAGE_ILLEGAL, remark));
        }
        let (item, behind) = message::next_batch_item(rest).ok_or_else(malformed)?;
        let single = NewRecord { properties: item.properties, ..record };
        check_batched(&properties::reserved(item.properties), single.properties_len())?;
        rest = behind;
    }
    let mut rest = record.body;
    while let Some((item, behind)) = message::next_batch_item(rest) {
        let single = NewRecord { body: item.body, flag: item.flag, properties: item.properties, ..record };
        let reserved = properties::reserved(item.properties);
        if pending.records.start == batch.len() {
            pending.uniq_key = UniqKey::new(outer.uniq_key.or(reserved.uniq_key).unwrap_or(""));
        }
        push(queue.clone(), &single, &reserved, reserved.uniq_key, batch);
        rest = behind;
    }
    if pending.records.start == batch.len() { Err(malformed()) } else { Ok(()) }
}

fn push(
    queue: Arc<Queue>,
    record: &NewRecord<'_>,
    reserved: &Reserved<'_>,
    uniq_key: Option<&str>,
    batch: &mut Batch,
) {
    let hashes = keys::of_record(uniq_key, reserved.keys).map(|key| keys::hash(record.topic, key));
    batch.push(queue, record, properties::tags_code(reserved.tags), hashes);
}

fn unique_number() -> u128 {
    use std::sync::atomic::{AtomicU64, Ordering};
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let high = (now_ms() as u128) << 64 | (std::process::id() as u128) << 32;
    high | NEXT.fetch_add(1, Ordering::Relaxed) as u128
}

/// Returns what a sender is told about a failed append (P§6.2).
pub fn refusal_of(failure: Option<&AppendError>) -> Refusal {
    match failure {
        None => Refusal::new(ResponseCode::TOPIC_NOT_EXIST, "the topic was deleted"),
        Some(e @ AppendError::Full(_)) => Refusal::new(
            ResponseCode::SERVICE_NOT_AVAILABLE,
            format!(
                "service not available now. It may be caused by one of the following reasons: the broker's disk is full: {e}"
            ),
        ),
        Some(AppendError::TermOver) => Refusal::master_no_more(),
        Some(e @ AppendError::Stopped(_)) => Refusal::new(ResponseCode::SERVICE_NOT_AVAILABLE, e.to_string()),
        Some(e @ AppendError::TooLarge(_)) => Refusal::new(ResponseCode::MESSAGE_ILLEGAL, e.to_string()),
        Some(e @ AppendError::Io { .. }) => Refusal::failed(e),
    }
}

/// The fields of the answer to a send, written without memory of their own.
pub struct SendReply<'a> {
    /// Who answers.
    pub broker: &'a Broker,
    /// Its address, part of the offset ids.
    pub address: SocketAddr,
    /// The send.
    pub send: &'a PendingSend,
    /// Where its records went.
    pub stored: &'a [store::Stored],
}

impl SendReply<'_> {
    /// The offset ids of a batch, separated by commas.
    fn offset_ids(&self, stored: &[store::Stored]) -> String {
        let mut ids = String::with_capacity(stored.len() * 57);
        for s in stored {
            if !ids.is_empty() {
                ids.push(',');
            }
            message::push_offset_msg_id(&mut ids, self.address, s.physical as i64);
        }
        ids
    }
}

impl EncodeExt for SendReply<'_> {
    fn encode(&self, w: &mut ExtWriter<'_>) {
        w.prepared(&self.broker.send_reply);
        match self.stored {
            [one] => {
                let (digits, len) = message::offset_msg_id_digits(self.address, one.physical as i64);
                w.utf8("msgId", &digits[..len]);
            }
            many => w.text("msgId", &self.offset_ids(many)),
        }
        w.int("queueId", self.send.queue_id as i64);
        w.int("queueOffset", self.stored.first().map_or(0, |s| s.queue_offset as i64));
        let uniq_key = self.send.uniq_key.as_bytes();
        if !uniq_key.is_empty() {
            w.utf8("transactionId", uniq_key);
        }
        if let UniqKey::Timer(handle) = &self.send.uniq_key {
            w.text("recallHandle", &handle.encode());
        }
    }

    fn always_present(&self) -> bool {
        true
    }
}
