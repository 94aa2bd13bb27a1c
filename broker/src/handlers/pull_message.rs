//! Handles PULL_MESSAGE (11) and LITE_PULL_MESSAGE (361): validation, message selection and responses for empty
//! results. A suspended pull is retried here when it is woken or times out. See "Pulls" in docs/internals/protocol.md.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use access::{Meter, Rate};
use archive::pack::Records;
use protocol::bodies::heartbeat::{MessageModel, SubscriptionData};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::topic_config::perm;
use protocol::codes::ResponseCode;
use protocol::frame;
use protocol::message::{self, Decoded, Record};
use protocol::requests::{
    PULL_COMMIT_OFFSET, PULL_SUBSCRIPTION, PULL_SUSPEND, PullMessage, PullMessageReply,
};
use store::{Entry, Queue, ReadError};

use crate::archive::cold::{self, Miss};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::connection::caller::Caller;
use crate::connection::error::ResponseError;
use crate::consumption::deleted_unread;
use crate::pop::retry_owner;
use crate::reads::checks::{find_consumer_group, find_topic, illegal_queue, unknown_topic};
use crate::reads::cursor::count_fitting;
use crate::reads::in_memory;
use crate::reads::selector::{self, Selector};
use crate::reads::suggest::ServingRole;
use crate::reads::tags::TagFilter;
use crate::replica::Replica;
use crate::role::Role;

/// Maximum index entries scanned per pull, as in Java (`maxFilterMessageSize`).
const MAX_SCANNED: u64 = 16_000;
/// Maximum message bytes evaluated against a filter expression per pull.
const MAX_FILTERED_BYTES: usize = 4 << 20;
/// Maximum time spent on a filter expression per pull. The client then continues from the returned offset.
const MAX_FILTER_TIME: Duration = Duration::from_millis(2);
/// Messages read at once to evaluate a filter expression.
const EXPRESSION_BLOCK: usize = 32;
/// Index entries fetched at once.
const BLOCK: usize = 512;
/// Upper bound on the suspend time that a client requests.
const MAX_SUSPEND_MS: i64 = 600_000;
/// Maximum record bytes per response, leaving room for the header in a frame.
const MAX_RESPONSE_BYTES: usize = frame::MAX_FRAME - (64 << 10);

/// An invalid offset, which redirects the client to the start of the queue.
pub const INVALID_OFFSET: i64 = -1;

/// A validated pull request.
pub struct Pull {
    /// Queue to read.
    pub queue: Arc<Queue>,
    /// First queue offset to read.
    pub offset: i64,
    /// Tag or expression filter.
    pub selector: Selector,
    /// Maximum time to suspend the pull. Zero disables long polling.
    pub suspend: Duration,
    /// The consumer's group.
    pub group: Arc<SubscriptionGroupConfig>,
    /// Whether the POP retries of other groups are skipped.
    pub hides_pop_retries: bool,
    /// Set if the messages count against a user's quota.
    pub meter: Option<Arc<Meter>>,
    max_messages: usize,
    max_bytes: usize,
}

/// Result of one attempt to serve a pull.
pub enum Outcome {
    /// The response was encoded with this code.
    Responded(ResponseCode),
    /// The client was redirected to the master with this code.
    Redirected(ResponseCode),
    /// There are no new messages and the pull may be suspended.
    NoMessages,
    /// No message up to the end of the queue matches the filter. The pull is suspended from this offset.
    NoMatch(u64),
}

/// Alternatives to an empty response for a pull that finds no messages.
#[derive(Debug, Clone, Copy)]
pub struct Allowed {
    /// Suspend the pull.
    pub wait: bool,
    /// Redirect the client to the master. Only on slaves.
    pub redirect: bool,
}

/// Checks a pull and stores the offset it commits.
pub fn prepare(broker: &Broker, connection: u64, request: &PullMessage<'_>) -> Result<Pull, ResponseError> {
    if is_master_only(broker) {
        return Err(ResponseError::master_only());
    }
    let group_name = &*request.consumer_group;
    if broker.is_stopping() {
        return Err(ResponseError::shutting_down());
    }
    check_permission(broker)?;

    let group = find_consumer_group(broker, group_name, &request.topic)?;
    let queue = find_queue(broker, request)?;
    let selector = find_selector(broker, connection, request, group.consume_broadcast_enable)?;

    if request.sys_flag & PULL_COMMIT_OFFSET != 0 && request.commit_offset >= 0 {
        broker.commit_offset(group_name, &request.topic, request.queue_id, request.commit_offset)?;
    }

    let offset = start_offset(broker, request);
    let may_suspend = request.sys_flag & PULL_SUSPEND != 0 && broker.config.long_polling;
    let suspend_ms = if may_suspend { request.suspend_timeout_millis.clamp(0, MAX_SUSPEND_MS) } else { 0 };
    let mut suspend = Duration::from_millis(suspend_ms as u64);
    if suspend < cold::MIN_WAIT && offset < queue.bounds().0 as i64 && cold::covers(broker, &queue.topic) {
        suspend = cold::MIN_WAIT;
    }

    let wanted_bytes = request.max_msg_bytes.filter(|b| *b > 0).map_or(usize::MAX, |b| b as usize);
    Ok(Pull {
        queue,
        offset,
        selector,
        suspend,
        group,
        hides_pop_retries: false,
        meter: None,
        max_messages: (request.max_msg_nums.max(1) as usize).min(broker.config.max_pull_messages),
        max_bytes: wanted_bytes.min(broker.config.max_pull_bytes).min(MAX_RESPONSE_BYTES),
    })
}

/// An orderly push consumer of Java 4.x pulls at -1 after its offset query has timed out. Moving it to the start of the
/// queue would repeat every message. Consumers that choose their own offsets send a subscription with each pull.
fn start_offset(broker: &Broker, request: &PullMessage<'_>) -> i64 {
    if request.queue_offset != INVALID_OFFSET || request.sys_flag & PULL_SUBSCRIPTION != 0 {
        return request.queue_offset;
    }
    broker.offsets.get(&request.consumer_group, &request.topic, request.queue_id).unwrap_or(INVALID_OFFSET)
}

/// Returns whether this broker is a slave that leaves all pulls to its master.
pub fn is_master_only(broker: &Broker) -> bool {
    !broker.role.is_master()
        && !broker.live.load().slave_read
        && matches!(broker.role.current(), Role::Slave(_))
}

/// Rejects a pull if `brokerPermission` forbids reads. The remark is Java's.
fn check_permission(broker: &Broker) -> Result<(), ResponseError> {
    if broker.live.may_read() {
        return Ok(());
    }
    let remark = format!("the broker[{}] pulling message is forbidden", broker.address().ip());
    Err(ResponseError::no_permission(remark))
}

fn find_queue(broker: &Broker, request: &PullMessage<'_>) -> Result<Arc<Queue>, ResponseError> {
    if request.lite_topic.as_ref().is_some_and(|name| !name.is_empty()) {
        return Err(ResponseError::not_supported("pulling from a lite topic"));
    }

    let topic = find_topic(broker, &request.topic)?;
    if !perm::is_readable(topic.perm) {
        let remark = format!("the topic[{}] pulling message is forbidden", request.topic);
        return Err(ResponseError::no_permission(remark));
    }

    let queue = u32::try_from(request.queue_id).ok().filter(|id| (*id as i32) < topic.read_queue_nums);
    queue
        .and_then(|id| broker.store.queue_or_create(&request.topic, id))
        .ok_or_else(|| ResponseError::invalid(illegal_queue(&topic, request.queue_id)))
}

fn find_selector(
    broker: &Broker,
    connection: u64,
    request: &PullMessage<'_>,
    broadcast_allowed: bool,
) -> Result<Selector, ResponseError> {
    if request.sys_flag & PULL_SUBSCRIPTION != 0 {
        let expression = request.subscription.as_deref().unwrap_or("");
        return selector::read(&broker.expressions, request.expression_type.as_deref(), expression);
    }

    let group = &*request.consumer_group;
    let (subscription, is_broadcasting) = match registered_subscription(broker, request) {
        Ok(subscription) => (
            subscription,
            !broadcast_allowed && broker.clients.message_model(group) == Some(MessageModel::Broadcasting),
        ),
        Err(error) => reported_subscription(broker, connection, request).ok_or(error)?,
    };
    if is_broadcasting && !broadcast_allowed {
        let remark = format!("the consumer group[{group}] can not consume by broadcast way");
        return Err(ResponseError::no_permission(remark));
    }

    selector::read(&broker.expressions, Some(&subscription.expression_type), &subscription.sub_string)
}

/// Returns the subscription from the group's heartbeats, unless it is older than the pull's.
fn registered_subscription(
    broker: &Broker,
    request: &PullMessage<'_>,
) -> Result<SubscriptionData, ResponseError> {
    let group = &*request.consumer_group;
    let missing = |what: &str| {
        ResponseError::new(
            ResponseCode::SUBSCRIPTION_NOT_EXIST,
            format!("the consumer's {what} not exist, group: {group}"),
        )
    };

    let subscription =
        broker.clients.subscription(group, &request.topic).ok_or_else(|| missing("group info"))?;
    let subscription = subscription.ok_or_else(|| missing("subscription"))?;
    if subscription.sub_version < request.sub_version {
        return Err(ResponseError::new(
            ResponseCode::SUBSCRIPTION_NOT_LATEST,
            "the consumer's subscription not latest",
        ));
    }
    Ok(subscription)
}

/// Returns the subscription that the consumer reported on request, unless it is older than the pull's, and whether the
/// consumer broadcasts.
#[cold]
fn reported_subscription(
    broker: &Broker,
    connection: u64,
    request: &PullMessage<'_>,
) -> Option<(SubscriptionData, bool)> {
    let inquiry = broker.inquiries.answered(connection, &request.consumer_group)?;
    let report = inquiry.report()?;
    let is_current =
        |one: &&SubscriptionData| one.topic == request.topic && one.sub_version >= request.sub_version;
    Some((report.subscriptions.iter().find(is_current)?.clone(), report.is_broadcasting))
}

/// Tries to serve a pull, and encodes the response into `out` unless the pull is to be suspended.
pub fn respond(
    broker: &Broker,
    caller: &Caller,
    pull: &Pull,
    allowed: Allowed,
    entries: &mut Vec<Entry>,
    out: &mut Vec<u8>,
) -> Outcome {
    let (mut min, max) = pull.queue.bounds();
    let mut archived = None;
    if min > 0 && !(min as i64..=max as i64).contains(&pull.offset) {
        (min, archived) = look_in_archive(broker, pull, min);
    }

    let responder = responder_role(broker);
    let allowed = Allowed { redirect: allowed.redirect && responder.redirects(), ..allowed };
    Attempt { broker, caller, pull, allowed, responder, min, max }.respond(archived, entries, out)
}

/// One attempt to serve a pull. The role and the queue's bounds are read once, so that all steps agree on them.
struct Attempt<'a> {
    broker: &'a Broker,
    caller: &'a Caller,
    pull: &'a Pull,
    /// Allows a redirect only if the role does too.
    allowed: Allowed,
    responder: ServingRole,
    /// The minimum offset that the response reports, which may be in the archive.
    min: u64,
    /// The offset after the last readable message.
    max: u64,
}

impl Attempt<'_> {
    /// Chooses the kind of response. `archived` is the archive's result if the pull starts before the local log.
    fn respond(
        &self,
        archived: Option<Result<Records, Miss>>,
        entries: &mut Vec<Entry>,
        out: &mut Vec<u8>,
    ) -> Outcome {
        let Attempt { broker, caller, pull, allowed, responder, .. } = *self;

        if let Err(error) = check_permission(broker) {
            // The read permission was revoked while the pull was suspended.
            return reject(caller, &error, out);
        }
        if pull.queue.is_removed() {
            if responder.may_lack_messages() && broker.topics.get(&pull.queue.topic).is_some() {
                // The slave has reset its store. The next pull finds the recreated queue.
                return self.resume_at(pull.offset as u64, ResponseCode::PULL_NOT_FOUND, out);
            }
            return reject(caller, &unknown_topic(&pull.queue.topic), out);
        }

        let reset_offset = broker.offsets.reset_to(
            &pull.group.group_name,
            &pull.queue.topic,
            pull.queue.id as i32,
            pull.offset,
        );
        if let Some(next) = reset_offset {
            // While the master is available, it delivers offset resets, because a slave may learn of them late.
            if !responder.redirects() {
                return self.resume_at(next.max(0) as u64, ResponseCode::PULL_OFFSET_MOVED, out);
            }
            if allowed.redirect {
                return self.send_to_master(out);
            }
        }

        match archived {
            None => {}
            Some(Ok(records)) => {
                return respond_archived(broker, caller, pull, &records, |next| self.reply(true, next), out);
            }
            Some(Err(Miss::Pending)) if allowed.wait => return Outcome::NoMessages,
            Some(Err(_)) if allowed.redirect => return self.send_to_master(out),
            Some(Err(Miss::Pending)) => {
                return self.resume_at(pull.offset as u64, ResponseCode::PULL_NOT_FOUND, out);
            }
            Some(Err(failed)) => return fail(caller, pull, &failed.into(), out),
        }

        match self.position() {
            Position::Inside => self.respond_from_log(entries, out),
            _ if allowed.redirect => self.send_to_master(out),
            Position::End if allowed.wait => Outcome::NoMessages,
            Position::End => self.resume_at(pull.offset as u64, ResponseCode::PULL_NOT_FOUND, out),
            Position::Moved(next) => {
                self.count_skipped(next);
                self.resume_at(next, ResponseCode::PULL_OFFSET_MOVED, out)
            }
        }
    }

    /// Counts the deleted messages that the consumer skips if it continues at `next`.
    #[cold]
    fn count_skipped(&self, next: u64) {
        let Attempt { broker, pull, .. } = *self;
        if let Some(from) = u64::try_from(pull.offset).ok().filter(|from| *from < next) {
            blocking(|| deleted_unread::on_skipped(broker, &pull.group.group_name, &pull.queue, from..next));
        }
    }

    fn position(&self) -> Position {
        let Attempt { broker, pull, responder, min, max, .. } = *self;
        let may_exist_elsewhere = match u64::try_from(pull.offset) {
            Ok(offset) if offset > max => may_be_confirmed(broker, pull),
            Ok(offset) if offset < min => {
                responder.may_lack_messages() && !is_deleted_on_master(broker, pull, min)
            }
            _ => false,
        };
        if may_exist_elsewhere {
            return Position::End;
        }

        decide_position(pull.offset, min..max, responder, || broker.store.was_deleted(&pull.queue.topic))
    }

    /// Selects messages from the local log, and responds with those that match.
    fn respond_from_log(&self, entries: &mut Vec<Entry>, out: &mut Vec<u8>) -> Outcome {
        let Attempt { broker, caller, pull, allowed, max, .. } = *self;

        entries.clear();
        let selected = match select(broker, pull, max, entries) {
            Ok(selected) => selected,
            Err(e) => return fail(caller, pull, &ResponseError::failed(e), out),
        };
        if pull.queue.bounds().0 > pull.offset as u64 {
            // Retention ran during the selection, which may have skipped messages. The next pull finds them at the
            // master or in the archive, or counts them as deleted.
            return self.resume_at(pull.offset as u64, ResponseCode::PULL_RETRY_IMMEDIATELY, out);
        }

        let lag_bytes = selected.last.map_or(0, |at| broker.store.written().saturating_sub(at));
        let found = self.reply(lag_bytes > in_memory::bytes(broker), selected.next);
        if entries.is_empty() && allowed.wait && pull.selector.expression.is_some() && selected.next >= max {
            // Keep waiting. Tags are matched before a pull is woken, but expressions only here.
            return Outcome::NoMatch(selected.next);
        }
        if entries.is_empty() {
            // The filter matched nothing. Return the next offset to pull from.
            return respond_empty(broker, caller, ResponseCode::PULL_RETRY_IMMEDIATELY, &found, out);
        }

        self.respond_with_records(found, entries, out)
    }

    /// Reads the records of `entries` into a response, which ends before the first damaged one.
    fn respond_with_records(
        &self,
        found: PullMessageReply,
        entries: &mut Vec<Entry>,
        out: &mut Vec<u8>,
    ) -> Outcome {
        let Attempt { broker, caller, pull, allowed, .. } = *self;

        let head = caller.head(ResponseCode::SUCCESS, None);
        let begin = frame::begin(out, &head, &found);
        let body = out.len();
        let read = read_records(broker, entries, out).map(|count| {
            if let Some(damaged) = entries.get(count) {
                let records = out.split_off(body);
                out.truncate(begin);
                frame::begin(
                    out,
                    &head,
                    &PullMessageReply { next_begin_offset: damaged.queue_offset as i64, ..found },
                );
                out.extend(records);
                entries.truncate(count);
            }
        });

        if let Some(meter) = &pull.meter {
            meter.charge(Rate::ReceiveBytes, out.len().saturating_sub(body) as u64, Instant::now());
        }

        match read {
            Ok(()) if caller.oneway => out.truncate(begin),
            Ok(()) => {
                frame::end(out, begin);
                broker.rates.found.fetch_add(1, Ordering::Relaxed);
                broker.rates.got.fetch_add(entries.len() as u64, Ordering::Relaxed);
            }
            Err(ReadError::Outside { .. }) => {
                out.truncate(begin);
                if allowed.redirect {
                    return self.send_to_master(out);
                }
                // Retention deleted the messages in the meantime. Only a master without an archive lets the client skip them.
                let start = if self.may_be_elsewhere() { 0 } else { pull.queue.bounds().0 };
                let next = start.max(pull.offset as u64);
                self.count_skipped(next);
                return self.resume_at(next, ResponseCode::PULL_RETRY_IMMEDIATELY, out);
            }
            Err(e) => {
                out.truncate(begin);
                return fail(caller, pull, &ResponseError::failed(e), out);
            }
        }
        Outcome::Responded(ResponseCode::SUCCESS)
    }

    /// Returns whether the master or the archive may have messages that the local log lacks.
    fn may_be_elsewhere(&self) -> bool {
        self.responder.may_lack_messages() || cold::covers(self.broker, &self.pull.queue.topic)
    }

    #[inline]
    fn reply(&self, far_behind: bool, next: u64) -> PullMessageReply {
        PullMessageReply {
            suggest_which_broker_id: self.responder.suggest(&self.pull.group, far_behind),
            next_begin_offset: next as i64,
            min_offset: self.min as i64,
            max_offset: self.max as i64,
        }
    }

    fn resume_at(&self, next: u64, code: ResponseCode, out: &mut Vec<u8>) -> Outcome {
        respond_empty(self.broker, self.caller, code, &self.reply(false, next), out)
    }

    fn send_to_master(&self, out: &mut Vec<u8>) -> Outcome {
        let code = ResponseCode::PULL_RETRY_IMMEDIATELY;
        self.resume_at(self.pull.offset as u64, code, out);
        Outcome::Redirected(code)
    }
}

/// For a pull outside the queue's local bounds, returns the queue's minimum offset including the archive. Also returns the
/// records at the pull's offset, if the archive may have them. After a gap, the minimum is where the queue continues.
#[cold]
fn look_in_archive(broker: &Broker, pull: &Pull, min: u64) -> (u64, Option<Result<Records, Miss>>) {
    let first = || cold::first_offset_or_lower(broker, &pull.queue).min(min);
    let Some(offset) = u64::try_from(pull.offset).ok().filter(|offset| *offset < min) else {
        return (first(), None);
    };

    match cold::records(broker, &pull.queue, offset, min).transpose() {
        None => (min, None),
        Some(Ok(records)) if records.offsets.start > offset => (records.offsets.start, None),
        found => (first().min(offset), found),
    }
}

/// Encodes a response with the first of these archived records that match.
#[cold]
fn respond_archived(
    broker: &Broker,
    caller: &Caller,
    pull: &Pull,
    records: &Records,
    reply: impl Fn(u64) -> PullMessageReply,
    out: &mut Vec<u8>,
) -> Outcome {
    let accepts = |record: &Record<'_>| {
        (!pull.hides_pop_retries || retry_owner::is_visible_to(record, &pull.group.group_name))
            && pull.selector.matches(record)
    };

    let mut body = Vec::new();
    let limits = cold::Limits { messages: pull.max_messages, bytes: pull.max_bytes };
    let (count, next) = cold::select(records, accepts, limits, &mut body);
    cold::read_ahead(broker, &pull.queue, records);

    if count == 0 {
        return respond_empty(broker, caller, ResponseCode::PULL_RETRY_IMMEDIATELY, &reply(next), out);
    }

    if let Some(meter) = &pull.meter {
        meter.charge(Rate::ReceiveBytes, body.len() as u64, Instant::now());
    }
    if !caller.oneway {
        frame::encode(out, &caller.head(ResponseCode::SUCCESS, None), &reply(next), &body);
        broker.rates.found.fetch_add(1, Ordering::Relaxed);
        broker.rates.got.fetch_add(count as u64, Ordering::Relaxed);
    }
    Outcome::Responded(ResponseCode::SUCCESS)
}

/// Returns whether another master may have confirmed the queue up to the pull's offset, beyond what this broker has
/// confirmed.
fn may_be_confirmed(broker: &Broker, pull: &Pull) -> bool {
    broker
        .failover
        .as_ref()
        .is_some_and(|failover| !failover.is_open() || pull.offset as u64 <= pull.queue.next())
}

/// Returns whether a slave knows that its master has no messages before the queue offset `min` either. A slave's log
/// may begin later than the master's, for example after its disk was full.
fn is_deleted_on_master(broker: &Broker, pull: &Pull, min: u64) -> bool {
    // Compare `min` last: an older segment may have been copied back since it was read.
    broker.role.link().master_begin().is_some_and(|begin| begin >= broker.store.begin())
        && pull.queue.bounds().0 == min
}

/// Returns the role in which this broker serves a pull.
fn responder_role(broker: &Broker) -> ServingRole {
    if broker.role.is_master() {
        return ServingRole::Master { slave_read: broker.live.load().slave_read };
    }

    let master_is_alive = match broker.role.current() {
        Role::Slave(link) => link.master_is_alive(),
        Role::Master(_) | Role::Idle => false,
    };
    ServingRole::Slave { id: broker.role.id(), master_is_alive }
}

/// Encodes a response without messages, which gives the client the next offset.
fn respond_empty(
    broker: &Broker,
    caller: &Caller,
    code: ResponseCode,
    reply: &PullMessageReply,
    out: &mut Vec<u8>,
) -> Outcome {
    broker.rates.missed.fetch_add(1, Ordering::Relaxed);
    if !caller.oneway {
        frame::encode(out, &caller.head(code, Some(remark(code))), reply, b"");
    }
    Outcome::Responded(code)
}

fn fail(caller: &Caller, pull: &Pull, error: &ResponseError, out: &mut Vec<u8>) -> Outcome {
    tracing::warn!(topic = %pull.queue.topic, queue = pull.queue.id, offset = pull.offset, "pull: {}", error.remark);
    reject(caller, error, out)
}

fn reject(caller: &Caller, error: &ResponseError, out: &mut Vec<u8>) -> Outcome {
    if !caller.oneway {
        frame::encode(out, &caller.head(error.code, Some(&error.remark)), &protocol::requests::NoFields, b"");
    }
    Outcome::Responded(error.code)
}

/// Position of a pull's offset relative to the queue's bounds.
#[derive(Debug, PartialEq, Eq)]
enum Position {
    /// At an existing message.
    Inside,
    /// Directly after the last message, or at 0 in an empty queue. On a slave, also any offset that only its master
    /// may have.
    End,
    /// Out of range. The client must continue at this offset.
    Moved(u64),
}

/// Classifies an offset against a queue's bounds. If the topic was recreated, an offset past the end belongs to the old
/// queue and is moved to the start.
fn decide_position(
    offset: i64,
    bounds: Range<u64>,
    role: ServingRole,
    was_recreated: impl FnOnce() -> bool,
) -> Position {
    let Range { start: min, end: max } = bounds;
    match u64::try_from(offset) {
        Err(_) => Position::Moved(min),
        Ok(offset) if offset == max => Position::End,
        Ok(offset) if offset > max && role.may_lack_messages() => Position::End,
        Ok(offset) if offset > max => Position::Moved(if was_recreated() { min } else { max }),
        Ok(offset) if offset < min => Position::Moved(min),
        Ok(_) => Position::Inside,
    }
}

/// Scan progress of a message selection.
struct Selected {
    /// Queue offset at which the next pull continues.
    next: u64,
    /// Physical offset of the last scanned message.
    last: Option<u64>,
}

impl Pull {
    fn matches(&self, entry: &Entry, record: &Record<'_>) -> bool {
        let Selector { tags, expression } = &self.selector;
        (!self.hides_pop_retries || retry_owner::is_visible_to(record, &self.group.group_name))
            && tags.matches(entry.tags_code)
            && expression.as_ref().is_none_or(|expression| expression.matches(record.properties))
    }

    /// Adds an entry to `chosen` and its size to `bytes`. Returns false if the response is full. The first message
    /// always fits.
    fn try_add(&self, entry: &Entry, bytes: &mut usize, chosen: &mut Vec<Entry>) -> bool {
        let is_full = chosen.len() >= self.max_messages || *bytes + entry.size as usize > self.max_bytes;
        if is_full && !chosen.is_empty() {
            return false;
        }
        *bytes += entry.size as usize;
        chosen.push(*entry);
        true
    }
}

/// Selects up to `max_messages` in a range of offsets, as a pull would. Returns them and the next offset to scan.
pub(crate) fn choose(
    replica: &Replica,
    group: &Arc<SubscriptionGroupConfig>,
    queue: &Arc<Queue>,
    selector: &Selector,
    offsets: Range<u64>,
    max_messages: usize,
) -> std::io::Result<(Vec<Entry>, u64)> {
    let pull = Pull {
        meter: None,
        queue: queue.clone(),
        offset: offsets.start as i64,
        selector: selector.clone(),
        suspend: Duration::ZERO,
        group: group.clone(),
        hides_pop_retries: false,
        max_messages,
        max_bytes: usize::MAX,
    };

    let mut chosen = Vec::new();
    let selected = select(replica, &pull, offsets.end, &mut chosen)?;
    Ok((chosen, selected.next))
}

/// Selects messages by tag or by expression, up to the offset `end`.
fn select(replica: &Replica, pull: &Pull, end: u64, chosen: &mut Vec<Entry>) -> std::io::Result<Selected> {
    if pull.selector.expression.is_some() || pull.hides_pop_retries {
        return select_by_properties(replica, pull, end, chosen);
    }

    let mut next = pull.offset as u64;
    let mut last = None;
    let mut bytes = 0;
    let limit = next + MAX_SCANNED;
    let mut block = Vec::new();

    loop {
        let want = match &pull.selector.tags {
            TagFilter::All => pull.max_messages - chosen.len(),
            TagFilter::Codes(_) => BLOCK,
        };
        block.clear();
        fetch(&pull.queue, next..end, want, &mut block)?;
        stop_at_hole(replica, pull, next, &mut block)?;
        if block.is_empty() {
            return Ok(Selected { next, last });
        }

        for entry in &block {
            if pull.selector.tags.matches(entry.tags_code) && !pull.try_add(entry, &mut bytes, chosen) {
                return Ok(Selected { next, last });
            }
            next = entry.queue_offset + 1;
            last = Some(entry.physical);
        }

        if chosen.len() >= pull.max_messages || next >= limit {
            return Ok(Selected { next, last });
        }
    }
}

/// Selects the messages that [`Pull::matches`], which needs their records.
fn select_by_properties(
    replica: &Replica,
    pull: &Pull,
    end: u64,
    chosen: &mut Vec<Entry>,
) -> std::io::Result<Selected> {
    let started_at = Instant::now();
    let mut filtered_bytes = 0;
    let mut next = pull.offset as u64;
    let mut last = None;
    let mut bytes = 0;
    let mut block = Vec::new();
    let mut records = Vec::new();
    let limit = next + MAX_SCANNED;

    loop {
        block.clear();
        records.clear();
        fetch(&pull.queue, next..end, EXPRESSION_BLOCK, &mut block)?;
        block.truncate(count_fitting(block.iter().map(|entry| entry.size), 0, MAX_FILTERED_BYTES));
        stop_at_hole(replica, pull, next, &mut block)?;
        match read_records(replica, &block, &mut records) {
            Err(ReadError::Damaged { .. }) if last.is_some() => return Ok(Selected { next, last }),
            read => block.truncate(read.map_err(std::io::Error::other)?),
        }

        let mut rest = &records[..];
        for entry in &block {
            let (record, remaining) = rest.split_at(entry.size as usize);
            rest = remaining;
            let Decoded::Record(record) = message::decode(record, record.len()) else { continue };
            if pull.matches(entry, &record) && !pull.try_add(entry, &mut bytes, chosen) {
                return Ok(Selected { next, last });
            }
            next = entry.queue_offset + 1;
            last = Some(entry.physical);
        }

        filtered_bytes += records.len();
        let is_enough =
            filtered_bytes >= MAX_FILTERED_BYTES || started_at.elapsed() >= MAX_FILTER_TIME || next >= limit;
        if block.is_empty() || chosen.len() >= pull.max_messages || is_enough {
            return Ok(Selected { next, last });
        }
    }
}

/// Truncates `block` at an index gap caused by log damage, so that a consumer cannot skip messages silently. It
/// receives the messages before the gap, then an error.
fn stop_at_hole(replica: &Replica, pull: &Pull, next: u64, block: &mut Vec<Entry>) -> std::io::Result<()> {
    if block.last().is_none_or(|last| last.queue_offset < next + block.len() as u64) {
        return Ok(());
    }

    let dense = block.iter().zip(next..).take_while(|(entry, offset)| entry.queue_offset == *offset).count();
    let missing = next + dense as u64;
    let next_intact = block[dense].queue_offset;
    if !replica.store.is_in_hole(&pull.queue, missing) {
        return Ok(());
    }

    if missing == pull.offset as u64 {
        return Err(std::io::Error::other(format!(
            "the messages from offset {missing} to {} of {:?} are damaged, and no other replica has supplied a copy; to skip them, reset the group's offset to {next_intact}",
            next_intact - 1,
            pull.queue
        )));
    }

    block.truncate(dense);
    Ok(())
}

/// Appends the records of entries to `out`, and returns how many: a consumer gets those before a damaged one, and an
/// error only when that is the first.
pub(crate) fn read_records(
    replica: &Replica,
    entries: &[Entry],
    out: &mut Vec<u8>,
) -> Result<usize, ReadError> {
    match replica.store.read_entries(entries, false, out) {
        Err(ReadError::WouldBlock | ReadError::Damaged { .. }) => {
            blocking(|| replica.store.read_until_damage(entries, out))
        }
        read => read.map(|()| entries.len()),
    }
}

/// Reads up to `max` index entries. Blocks on disk I/O only if they are not in memory.
pub(crate) fn fetch(
    queue: &Queue,
    offsets: Range<u64>,
    max: usize,
    out: &mut Vec<Entry>,
) -> std::io::Result<()> {
    let from = offsets.start;
    let max = max.min(offsets.end.saturating_sub(offsets.start) as usize);
    match queue.entries(from, max, false, out) {
        Err(e) if e.kind() == std::io::ErrorKind::WouldBlock => {
            let from = out.last().map_or(from, |e| e.queue_offset + 1);
            let left = max - out.len();
            blocking(|| queue.entries(from, left, true, out))
        }
        other => other,
    }
}

fn remark(code: ResponseCode) -> &'static str {
    match code {
        ResponseCode::PULL_NOT_FOUND => "OFFSET_OVERFLOW_ONE",
        ResponseCode::PULL_OFFSET_MOVED => "OFFSET_ILLEGAL",
        _ => "NO_MATCHED_MESSAGE",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_outside_a_queue_are_corrected() {
        let master = ServingRole::Master { slave_read: true };
        for (offset, min, max, want) in [
            (0, 0, 0, Position::End),
            (5, 0, 0, Position::Moved(0)),
            (25, 0, 25, Position::End),
            (1000, 0, 25, Position::Moved(25)),
            (3, 10, 25, Position::Moved(10)),
            (-1, 10, 25, Position::Moved(10)),
            (10, 10, 25, Position::Inside),
            (24, 10, 25, Position::Inside),
            (25, 25, 25, Position::End),
        ] {
            assert_eq!(decide_position(offset, min..max, master, || false), want, "{offset} in {min}..{max}");
        }
        assert_eq!(
            decide_position(12, 0..3, master, || true),
            Position::Moved(0),
            "offset of a deleted topic"
        );
    }

    #[test]
    fn slave_does_not_correct_offsets_that_its_master_may_have() {
        let slave = ServingRole::Slave { id: 1, master_is_alive: false };
        for (offset, min, max, want) in [
            (5, 0, 0, Position::End),
            (25, 0, 25, Position::End),
            (1000, 0, 25, Position::End),
            (24, 10, 25, Position::Inside),
            (3, 10, 25, Position::Moved(10)),
            (-1, 10, 25, Position::Moved(10)),
        ] {
            assert_eq!(decide_position(offset, min..max, slave, || true), want, "{offset} in {min}..{max}");
        }
    }
}
