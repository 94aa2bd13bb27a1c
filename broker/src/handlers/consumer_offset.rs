//! QUERY_CONSUMER_OFFSET (14) and UPDATE_CONSUMER_OFFSET (15).

use protocol::codes::ResponseCode;
use protocol::requests::{OffsetReply, QueryConsumerOffset, UpdateConsumerOffset};

use crate::broker::Broker;
use crate::connection::caller::Caller;
use crate::connection::error::ResponseError;
use crate::reads::in_memory;
use crate::tables::topics::MAX_QUEUES;
use crate::writes::acks::AckCondition;

/// Returns a group's committed offset. Without one, returns 0 if the queue still starts at 0 and its first message is
/// in memory, regardless of the consumer's start position. Otherwise responds QUERY_NOT_FOUND, so that the client
/// decides.
pub fn query(broker: &Broker, r: &QueryConsumerOffset<'_>) -> Result<OffsetReply, ResponseError> {
    if let Some(offset) = broker.offsets.get(&r.consumer_group, &r.topic, r.queue_id) {
        return Ok(OffsetReply { offset });
    }

    if r.set_zero_if_not_found == Some(false) {
        return Err(not_found("Not found, do not set to zero, maybe this group boot first"));
    }
    if begins_in_memory(broker, r)? {
        return Ok(OffsetReply { offset: 0 });
    }
    Err(not_found("Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first"))
}

fn not_found(remark: &str) -> ResponseError {
    ResponseError::new(ResponseCode::QUERY_NOT_FOUND, remark)
}

fn begins_in_memory(broker: &Broker, r: &QueryConsumerOffset<'_>) -> Result<bool, ResponseError> {
    let Some(queue) = u32::try_from(r.queue_id).ok().and_then(|id| broker.store.queue(&r.topic, id)) else {
        // The queue has never held a message, so offset 0 skips nothing.
        return Ok(broker.topics.get(&r.topic).is_some());
    };

    let (min, max) = queue.bounds();
    if min > 0 || max == 0 {
        return Ok(max == 0);
    }
    in_memory::has_first_message(broker, &queue).map_err(ResponseError::failed)
}

/// Commits a group's offset. In controller mode, a two-way request is acknowledged only after replication, so that the
/// next master has the offset.
pub fn update(
    broker: &Broker,
    caller: &Caller,
    r: &UpdateConsumerOffset<'_>,
) -> Result<Option<AckCondition>, ResponseError> {
    // Require an existing group and topic, so that clients cannot fill the table with arbitrary names.
    if broker.group_or_create(&r.consumer_group)?.is_none() {
        return Err(ResponseError::no_group(format!("Group {} not exist!", r.consumer_group)));
    }
    if broker.topics.get(&r.topic).is_none() {
        return Err(ResponseError::no_topic(format!("Topic {} not exist!", r.topic)));
    }
    if !(0..MAX_QUEUES).contains(&r.queue_id) || r.commit_offset < 0 {
        let remark = format!("offset {} of queue {} is invalid", r.commit_offset, r.queue_id);
        return Err(ResponseError::invalid(remark));
    }

    broker.commit_offset(&r.consumer_group, &r.topic, r.queue_id, r.commit_offset)?;
    if caller.oneway {
        return Ok(None);
    }

    broker.replicate_offsets();
    let is_elected = broker.failover.is_some() && broker.role.is_master();
    Ok(is_elected.then(|| broker.metadata.ack_condition(broker)).flatten())
}
