//! QUERY_CONSUMER_OFFSET (14) and UPDATE_CONSUMER_OFFSET (15).

use std::time::Instant;

use protocol::bodies::heartbeat::ConsumeFromWhere;
use protocol::bodies::subscriptions::StartTime;
use protocol::codes::ResponseCode;
use protocol::names::RETRY_PREFIX;
use protocol::requests::{OffsetReply, QueryConsumerOffset, UpdateConsumerOffset};
use store::Queue;

use crate::base::caller::Caller;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::{Medium, ResponseError};
use crate::catalog::tables::topics::MAX_QUEUES;
use crate::log::writes::acks::AckCondition;
use crate::messaging::reads::cold;
use crate::messaging::subscriptions::{deleted_unread, new_group, read_history, start_time};
use crate::server::broker::Broker;

/// How far back Java's client starts with `CONSUME_FROM_TIMESTAMP`, unless the application sets a time.
const DEFAULT_LOOKBACK_MS: i64 = 30 * 60_000;
/// How long after its first heartbeat a pull consumer chooses its start itself. Java rebalances at least every 20 s.
const FIRST_REBALANCE_MS: i64 = 30_000;

/// Returns a group's committed offset. Without one, returns where its start time lies in the queue. Returns
/// QUERY_NOT_FOUND if only the client knows where it wants to start.
///
/// # Errors
/// In controller mode, a slave that is behind rejects the query if it has no offset. The master may have one, and a
/// consumer that is treated as new would skip messages.
pub fn query(
    broker: &Broker,
    connection: u64,
    r: &QueryConsumerOffset<'_>,
    may_block: bool,
) -> Result<OffsetReply, ResponseError> {
    if let Some(offset) = broker.offsets.get(&r.consumer_group, &r.topic, r.queue_id) {
        // The consumer's position will have come from this store.
        let queue = broker.store.queue(&r.topic, r.queue_id as u32);
        queue.inspect(|queue| _ = broker.readers.take_unasked(&r.consumer_group, queue));
        return Ok(OffsetReply { offset });
    }
    if !broker.role.is_master() && broker.failover.as_ref().is_some_and(|failover| !failover.was_in_sync()) {
        return Err(ResponseError::unavailable("this slave is not in sync, and the master is unreachable"));
    }
    if r.set_zero_if_not_found == Some(false) {
        return Err(not_found("Not found, do not set to zero, maybe this group boot first"));
    }

    let group = &*r.consumer_group;
    let is_new = start_time::find(broker, group, &r.topic).is_none();
    if is_new && is_starting_on_slave(broker, group) {
        commit_starts(broker, group, &r.topic, may_block)?;
    }

    let offset = match broker.offsets.get(group, &r.topic, r.queue_id) {
        Some(committed) => Some(committed),
        None => start_in(broker, group, &r.topic, r.queue_id, may_block)?.map(|offset| offset as i64),
    };
    if offset.is_none() {
        leave_start_open(broker, connection, r)?;
    }

    let not_started = || not_found("Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first");
    offset.map(|offset| OffsetReply { offset }).ok_or_else(not_started)
}

/// Moves a push consumer to its group's start if its position cannot have come from this store, as when it has outlived a
/// development cluster. Call it before the group's first pull of a queue from this master.
#[cold]
pub fn check_first_position(broker: &Broker, group: &str, queue: &Queue, offset: i64) {
    let id = queue.id.cast_signed();
    let is_foreign =
        broker.readers.take_unasked(group, queue) || broker.offsets.get(group, &queue.topic, id).is_none();
    if !is_foreign {
        return;
    }

    if let Ok(Some(start)) = blocking(|| start_offset(broker, group, queue, true))
        && offset > start.cast_signed()
    {
        read_history::on_rewind(broker, group, queue, start..start);
        broker.offsets.rewind(group, &queue.topic, id, start.cast_signed());
    }
}

/// Commits where a new group starts in every queue of a topic. A slave cannot record a start time, but it sends commits
/// to its master.
fn commit_starts(broker: &Broker, group: &str, topic: &str, may_block: bool) -> Result<(), ResponseError> {
    // All are found first, because a group with an offset is no longer new.
    let queues = 0..broker.topics.get(topic).map_or(0, |config| config.read_queue_nums);
    let starts: Vec<_> = queues
        .map(|id| Ok((id, start_in(broker, group, topic, id, may_block)?)))
        .collect::<Result<_, ResponseError>>()?;
    if starts.iter().all(|(_, offset)| offset.is_some()) {
        // If there is no room, the consumer's own commits report that.
        starts
            .into_iter()
            .for_each(|(id, offset)| _ = broker.commit_offset(group, topic, id, offset.unwrap_or(0) as i64));
    }
    Ok(())
}

fn start_in(
    broker: &Broker,
    group: &str,
    topic: &str,
    queue_id: i32,
    may_block: bool,
) -> Result<Option<u64>, ResponseError> {
    match u32::try_from(queue_id).ok().and_then(|id| broker.store.queue(topic, id)) {
        Some(queue) => start_offset(broker, group, &queue, may_block),
        // The queue has never held a message, so offset 0 skips nothing.
        None => Ok(broker.topics.get(topic).map(|_| 0)),
    }
}

/// Returns where a group starts in a queue in which it has no offset, or `None` if the client decides.
fn start_offset(
    broker: &Broker,
    group: &str,
    queue: &Queue,
    may_block: bool,
) -> Result<Option<u64>, ResponseError> {
    let (min, max) = queue.bounds();
    if max == 0 {
        return Ok(Some(0));
    }

    let is_own_retry_topic = queue.topic.strip_prefix(RETRY_PREFIX) == Some(group);
    let position = broker.clients.start_position(group);
    let wants_older = matches!(
        position,
        Some(ConsumeFromWhere::ConsumeFromFirstOffset | ConsumeFromWhere::ConsumeFromTimestamp)
    );
    let stored = start_time::find(broker, group, &queue.topic);
    let now = StartTime::at(now_ms());
    let start = match stored {
        _ if is_own_retry_topic => StartTime::FIRST,
        // The client's time may now lie after the start. Nobody knows the time that it had then.
        Some(start)
            if (start.reads_older || wants_older) && now.time_ms - start.time_ms > DEFAULT_LOOKBACK_MS =>
        {
            StartTime::FIRST
        }
        Some(start) => StartTime { reads_older: start.reads_older || wants_older, ..start },
        None if wants_older => return Ok(None),
        None => new_group::start(broker, group, &queue.topic, now),
    };

    if start.time_ms > 0 && !may_block {
        return Err(ResponseError::pending(Medium::Disk));
    }
    let offset = start_time::offset(broker, queue, start)?;
    // A queue that is empty here still has a history, in the archive or on the master.
    let starts_after_history = stored.is_none() && start == now && offset > 0;
    if offset > min || starts_after_history {
        let is_position_known = if broker.clients.has_pull_consumers(group) {
            stored.is_some_and(|stored| stored.joined_ms < Some(now.time_ms - FIRST_REBALANCE_MS))
        } else {
            stored.is_some() || position.is_some()
        };
        if is_position_known || start.reads_older {
            return Ok((!start.reads_older).then_some(offset));
        }

        // The consumer may want the first offset or the last. If the group was declared before some of the messages, only
        // the first is safe for both.
        let declared_ms = broker.groups.get(group).and_then(|config| config.declared_ms);
        let has_waiting_messages = declared_ms == Some(start.time_ms) && offset < max;
        return has_waiting_messages.then(|| start_time::offset(broker, queue, StartTime::FIRST)).transpose();
    }

    // The master may have earlier messages than a slave, and moves a consumer forward if it does not.
    let offset = if broker.role.is_master() { offset } else { 0 };
    blocking(|| deleted_unread::on_skipped(broker, group, queue, 0..offset));
    Ok(Some(offset))
}

/// Remembers where a queue ended when a group of pull consumers started. One that now asks for the end would otherwise skip
/// the messages in between.
fn leave_start_open(
    broker: &Broker,
    connection: u64,
    r: &QueryConsumerOffset<'_>,
) -> Result<(), ResponseError> {
    let group = &*r.consumer_group;
    let start =
        start_time::find(broker, group, &r.topic).filter(|_| broker.clients.has_pull_consumers(group));
    let queue = u32::try_from(r.queue_id).ok().and_then(|id| broker.store.queue(&r.topic, id));
    let Some((start, queue)) = start.zip(queue) else { return Ok(()) };

    let offset = start_time::offset_since(broker, &queue, start.time_ms)?;
    if broker.open_starts.insert(connection, &queue, offset, Instant::now()) {
        return Ok(());
    }
    Err(ResponseError::unavailable("too many new pull consumers are choosing their start; try again"))
}

fn is_starting_on_slave(broker: &Broker, group: &str) -> bool {
    !broker.role.is_master() && broker.clients.start_position(group).is_some()
}

fn not_found(remark: &str) -> ResponseError {
    ResponseError::new(ResponseCode::QUERY_NOT_FOUND, remark)
}

/// Returns the offset to store for a pull consumer. A lite pull consumer commits only the end of its last message, and the
/// unselected messages after it would hold the log and every drain.
fn extend_commit(broker: &Broker, group: &str, queue: &Queue, offset: i64) -> i64 {
    let reader = read_history::reader(broker, group, queue);
    let extended = reader.map(|reader| reader.filter.lock().skip_unselected(offset.cast_unsigned()));
    let extended = extended.map_or(offset, u64::cast_signed);

    // An earlier master may have extended it, and deleted those messages. They must not count as lost.
    let min = queue.bounds().0.cast_signed();
    let is_deleted = extended < min && !cold::covers(broker, &queue.topic);
    let stored = broker.offsets.get(group, &queue.topic, queue.id.cast_signed()).filter(|_| is_deleted);
    stored.map_or(extended, |stored| stored.clamp(extended, min))
}

/// Commits a group's offset. With synchronous flush, a two-way request is acknowledged only once it is on the disk. In
/// controller mode it also waits for replication, so that the next master has the offset.
/// `start_age_ms` is a Gantry extension: how long ago a group that is new here started.
pub fn update(
    broker: &Broker,
    caller: &Caller,
    r: &UpdateConsumerOffset<'_>,
    start_age_ms: Option<i64>,
) -> Result<Option<AckCondition>, ResponseError> {
    // Require an existing group and topic, so that clients cannot fill the table with arbitrary names.
    if broker.group_or_create(&r.consumer_group)?.is_none() {
        return Err(ResponseError::no_group(format!("Group {} not exist!", r.consumer_group)));
    }
    if broker.topics.get(&r.topic).is_none() {
        return Err(
            ResponseError::no_topic(format!("Topic {} not exist!", r.topic)).with_remedy_for(&r.topic)
        );
    }
    if !(0..MAX_QUEUES).contains(&r.queue_id) || r.commit_offset < 0 {
        let remark = format!("offset {} of queue {} is invalid", r.commit_offset, r.queue_id);
        return Err(ResponseError::invalid(remark));
    }

    if let Some(age_ms) = start_age_ms {
        let start = StartTime::at(now_ms().saturating_sub(age_ms.max(0)).max(0));
        start_time::record_if_new(broker, &r.consumer_group, &r.topic, start);
    }

    // Consumers commit one-way, and tools do not.
    let is_first = caller.oneway && broker.offsets.get(&r.consumer_group, &r.topic, r.queue_id).is_none();
    if is_first
        && broker.topics.get(&r.topic).is_some_and(|topic| r.queue_id < topic.read_queue_nums)
        && let Some(queue) = broker.store.queue_or_create(&r.topic, r.queue_id as u32)
        && read_history::reader(broker, &r.consumer_group, &queue).is_none()
    {
        broker.readers.on_unasked_commit(&r.consumer_group, &queue);
    }

    let mut offset = r.commit_offset;
    if let Some(queue) = broker.store.queue(&r.topic, r.queue_id as u32) {
        read_history::on_position(broker, &r.consumer_group, &queue, offset);
        if caller.oneway && broker.clients.has_pull_consumers(&r.consumer_group) {
            offset = extend_commit(broker, &r.consumer_group, &queue, offset);
        }
    }
    broker.commit_offset(&r.consumer_group, &r.topic, r.queue_id, offset)?;
    if caller.oneway {
        return Ok(None);
    }

    broker.replicate_offsets();
    broker.flush_offsets().map_err(ResponseError::failed)?;

    let is_elected = broker.failover.is_some() && broker.role.is_master();
    Ok(is_elected.then(|| broker.metadata.ack_condition(broker)).flatten())
}
