//! SKIP_MESSAGE (19116) and DELETE_CONSUMER_OFFSETS (19113). Both check that the group is still in the state that the
//! administrator has seen.

use protocol::bodies::heartbeat::MessageModel;
use protocol::codes::ResponseCode;
use protocol::names::RETRY_PREFIX;
use protocol::requests::{DeleteConsumerOffsets, SkipMessage};

use crate::base::error::ResponseError;
use crate::catalog::tables::topics::queues_in_use;
use crate::messaging::consumption::{backlog, cascade, lag, skipped};
use crate::messaging::subscriptions::read_history;
use crate::server::broker::Broker;

/// Moves a group past one message. Blocks on disk I/O.
pub fn skip_message(broker: &Broker, r: &SkipMessage<'_>) -> Result<(), ResponseError> {
    let SkipMessage { group, topic, queue_id, offset } = r;
    let config = super::topics::find(broker, topic)?;
    if broker.groups.get(group).is_none() {
        return Err(ResponseError::no_group(format!("Group {group} does not exist")));
    }

    let queues = lag::progress(broker, &broker.pop, group, topic, queues_in_use(&config));
    let at = usize::try_from(*queue_id).ok().and_then(|id| queues.get(id));
    let waiting = at.filter(|at| at.lag() > 0 && at.oldest.max(at.min) as i64 == *offset);
    let Some(queue) = waiting.and_then(|at| at.queue.as_ref()) else {
        let remark = format!(
            "consumer group {group} does not wait at offset {offset} of queue {queue_id} of topic {topic}; nothing is skipped"
        );
        return Err(ResponseError::new(ResponseCode::ILLEGAL_OPERATION, remark));
    };

    // Its consumer is still at an earlier message, and has not even tried this one.
    let is_pulling =
        broker.clients.subscribers(group, topic) > 0 && read_history::reader(broker, group, queue).is_some();
    if is_pulling && broker.offsets.pending_reset(group, topic, *queue_id).is_some() {
        let remark = format!(
            "the consumer of group {group} has not picked up the last skip; wait a minute, or restart it"
        );
        return Err(ResponseError::new(ResponseCode::ILLEGAL_OPERATION, remark));
    }
    skipped::skip_one(&broker.consumption_context, group, queue, *offset as u64)
}

/// Deletes a group's offsets in one topic. Blocks on disk I/O.
pub fn delete_offsets(broker: &Broker, r: &DeleteConsumerOffsets<'_>) -> Result<(), ResponseError> {
    let DeleteConsumerOffsets { group, topic, dry_run } = r;
    if topic.starts_with(RETRY_PREFIX) {
        let remark = format!(
            "without its offsets in {topic}, group {group} would get all retries again; skip them instead"
        );
        return Err(ResponseError::invalid(remark));
    }

    let may_be_read = match broker.clients.consumer_connection(group) {
        // They keep their offsets themselves.
        Some(connected) if connected.message_model == MessageModel::Broadcasting => false,
        Some(connected) => !backlog::is_abandoned(&broker.consumption_context, group, topic, &connected),
        None => broker.pop.has_consumers(topic, group),
    };

    // Without offsets, the next consumer of a queue could skip its backlog.
    if may_be_read {
        let remark =
            format!("consumers of group {group} still read topic {topic}; unsubscribe or stop them first");
        return Err(ResponseError::new(ResponseCode::ILLEGAL_OPERATION, remark));
    }
    if *dry_run { Ok(()) } else { cascade::delete_offsets(&broker.consumption_context, group, topic) }
}
