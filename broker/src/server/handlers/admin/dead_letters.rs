//! DELETE_DEAD_LETTERS (19031) and MARK_DEAD_LETTER_RESENT (19032): the two ways in which a dead letter ends.

use client::message::read_records;
use client::resend::copy_id;
use protocol::codes::ResponseCode;
use protocol::names::dlq_topic;
use protocol::requests::{DeleteDeadLetters, ResendDeadLetter};

use crate::base::error::ResponseError;
use crate::messaging::dead_letters;
use crate::messaging::reads::by_offset;
use crate::messaging::reads::carried::Letter;
use crate::server::broker::Broker;

/// Deletes the dead letters of a queue before an offset. Durable on return. Blocks on disk I/O.
pub fn delete(broker: &Broker, r: &DeleteDeadLetters<'_>) -> Result<(), ResponseError> {
    let DeleteDeadLetters { group, queue_id, offset } = r;
    let topic = dlq_topic(group);
    let queue = u32::try_from(*queue_id).ok().and_then(|id| broker.store.queue(&topic, id));
    let found = queue.zip(u64::try_from(*offset).ok()).filter(|(queue, end)| *end <= queue.bounds().1);
    let Some((queue, end)) = found else {
        let remark =
            format!("queue {queue_id} of topic {topic} does not reach offset {offset}; repeat the command");
        return Err(ResponseError::new(ResponseCode::ILLEGAL_OPERATION, remark));
    };

    dead_letters::delete(broker, &queue, end);
    broker.replicate_offsets();
    broker.persist_offsets().map_err(ResponseError::failed)
}

/// Records that a dead letter was resent. With `dry_run`, only checks that this is recorded. Blocks on disk I/O.
pub fn mark_resent(broker: &Broker, r: &ResendDeadLetter<'_>) -> Result<(), ResponseError> {
    let bytes = by_offset::message(broker, r.offset, true)?;
    let has_id = read_records(&bytes, "").messages.first().is_some_and(|stored| copy_id(stored) == r.new_id);
    // Access control has only checked the permissions for this group's dead letters.
    let letter = Letter::decode(&bytes).filter(|letter| has_id && letter.topic == dlq_topic(&r.group));
    let letter = letter.ok_or_else(|| by_offset::missing(r.offset))?;

    if !r.dry_run {
        dead_letters::mark_resent(broker, &letter);
    } else if !dead_letters::is_resent(broker, &letter) {
        return Err(ResponseError::new(
            ResponseCode::QUERY_NOT_FOUND,
            "the dead letter is not marked as resent",
        ));
    }
    Ok(())
}
