//! An administrator's requests about one transaction: restart its checks (RESUME_CHECK_HALF_MESSAGE), or commit it or
//! roll it back (DECIDE_TRANSACTION). A discarded transaction is first reopened, by storing its half message again.

use std::time::Instant;

use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC};
use protocol::requests::{DecideTransaction, ResumeCheckHalfMessage, physical_offset};
use store::{Batch, Purpose};

use super::origin::Origin;
use super::resolve::{Resolution, is_orphan, not_open};
use super::{TransactionContext, checks, half, superseded};
use crate::base::clock::now_ms;
use crate::base::error::{ResponseError, append_error};
use crate::base::quotas;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::append::{self, Appended, append};
use crate::log::writes::copy::copy_to;
use crate::messaging::reads::by_offset;
use crate::messaging::schedule::pending;

/// Restarts the checks and sends one immediately. Blocks on disk I/O.
///
/// # Errors
/// The id is not that of a half message, or the transaction is already resolved.
pub fn resume(
    context: &TransactionContext,
    r: &ResumeCheckHalfMessage<'_>,
    may_block: bool,
) -> Result<Option<AckCondition>, ResponseError> {
    let (physical, ack_condition) = find_or_reopen(context, &r.msg_id, None, may_block)?;
    if !context.transactions.with_open(context, |open| open.restart_checks(physical, now_ms()))? {
        return Err(not_open(physical));
    }

    checks::send_check(context, physical, now_ms());
    Ok(ack_condition)
}

/// Commits a transaction or rolls it back, in place of its producer. Blocks on disk I/O.
///
/// # Errors
/// The id is not that of a half message, the transaction is already resolved, or a commit would deliver nothing.
pub fn decide(
    context: &TransactionContext,
    r: &DecideTransaction<'_>,
    may_block: bool,
) -> Result<Option<AckCondition>, ResponseError> {
    let (physical, _) = find_or_reopen(context, &r.msg_id, r.transaction_id.as_deref(), may_block)?;
    // The producer's decision about another copy of the half message comes first.
    superseded::end_resolved_here(context, &[physical]);
    if r.commit {
        check_deliverable(context, physical)?;
    }

    let resolution = if r.commit { Resolution::Commit } else { Resolution::RollBack };
    context.transactions.resolve_or_reject(context, physical, resolution)
}

/// Rejects a half message whose topic was deleted after it was sent, even if that name exists again.
fn check_deliverable(context: &TransactionContext, physical: u64) -> Result<(), ResponseError> {
    let bytes = context.store.read_record(physical).map_err(ResponseError::failed)?;
    let Decoded::Record(half) = message::decode(&bytes, bytes.len()) else { return Err(not_open(physical)) };
    if !is_orphan(&context.store, &half) {
        return Ok(());
    }

    let topic = pending::target(&half).map_or("", |(topic, _)| topic);
    let remark =
        format!("topic {topic} was deleted with its messages, including this one: roll the transaction back");
    Err(ResponseError::no_topic(remark))
}

/// Returns the current physical offset of the half message with an offset message id.
fn find_or_reopen(
    context: &TransactionContext,
    id: &str,
    transaction_id: Option<&str>,
    may_block: bool,
) -> Result<(u64, Option<AckCondition>), ResponseError> {
    let no_id = || {
        ResponseError::invalid(format!("msgId {id} is no offset id, which has 32 or 56 hexadecimal digits"))
    };
    let physical = physical_offset(id).ok_or_else(no_id)?;

    let bytes = by_offset::message(context, physical, may_block)?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else {
        return Err(by_offset::missing(physical));
    };
    // If a failover lost the end of the log, another half message may be at this offset.
    if !record.matches_ids(&[transaction_id]) {
        return Err(ResponseError::failed(format!("message {id} belongs to another transaction")));
    }
    quotas::charge_copy(bytes.len())?;

    let (physical, ack_condition) = match record.topic {
        HALF_TOPIC => (Origin::of(&record).physical, None),
        CHECK_MAX_TIME_TOPIC => reopen(context, &record)?,
        topic => {
            return Err(ResponseError::failed(format!("message {id} of topic {topic} is no half message")));
        }
    };
    Ok((context.transactions.locate(context, physical)?, ack_condition))
}

/// Stores the half message of a discarded transaction again. Returns its physical offset.
fn reopen(
    context: &TransactionContext,
    discarded: &Record<'_>,
) -> Result<(u64, Option<AckCondition>), ResponseError> {
    let topic = pending::target(discarded).map_or("", |(topic, _)| topic);
    if context.topics.get(topic).is_none() {
        let remark = format!("the message is for topic {topic}, which does not exist: create it first");
        return Err(ResponseError::no_topic(remark));
    }

    let mut batch = Batch::new(Purpose::Retry);
    let generation = context.store.role_generation();
    batch.set_role_generation(generation);
    context.transactions.admit_half(context, topic, None, generation)?;

    let queue = context.system_queue(HALF_TOPIC, 0);
    let properties = half::without_check_count(discarded.properties);
    let record = NewRecord {
        store_host: context.address(),
        properties: &properties,
        ..copy_to(discarded, HALF_TOPIC, 0)
    };
    append::push(&mut batch, queue, &record);

    let Appended { ack_condition, failure, .. } = append(context, &mut batch, Instant::now());
    match (batch.stored(0), failure) {
        (Some(stored), _) => Ok((stored.physical, ack_condition)),
        (None, failure) => Err(append_error(failure.as_ref())),
    }
}
