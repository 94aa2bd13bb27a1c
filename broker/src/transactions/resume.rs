//! Restarts the checks of a half message (RESUME_CHECK_HALF_MESSAGE). A discarded transaction is reopened by storing
//! its half message again.

use std::time::Instant;

use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, NewRecord, Record};
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC};
use protocol::requests::ResumeCheckHalfMessage;
use store::Batch;

use super::verdicts::not_open;
use super::{checks, half};
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::handlers::send_message::refusal_of;
use crate::later::park;
use crate::refusal::Refusal;
use crate::writes::acks::Promise;
use crate::writes::append::{self, Appended, append};

/// Does it now, whenever the next round is. Waits for the device.
///
/// # Errors
/// The id names no half message, or one that has a verdict.
pub fn resume(broker: &Broker, r: &ResumeCheckHalfMessage<'_>) -> Result<Option<Promise>, Refusal> {
    let id = &*r.msg_id;
    let no_id = || {
        let remark = format!("msgId {id} is no offset id, which has 32 or 56 hexadecimal digits");
        Refusal::new(ResponseCode::INVALID_PARAMETER, remark)
    };
    let physical = r.physical_offset().and_then(|at| u64::try_from(at).ok()).ok_or_else(no_id)?;
    let missing = || ResponseError::failed(format!("can not find message by the offset, {physical}"));
    let bytes = context.store.read_record(physical).map_err(|_| missing())?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Err(missing()) };
    let (physical, ack_condition) = match record.topic {
        HALF_TOPIC => (physical, None),
        CHECK_MAX_TIME_TOPIC => put_back(broker, &record)?,
        topic => return Err(Refusal::failed(format!("message {id} of topic {topic} is no half message"))),
    };
    if !context.transactions.with_open(context, |open| open.restart_checks(physical, now_ms()))? {
        return Err(not_open(physical));
    }
    if let Some(group) = context.transactions.group_of(physical) {
        checks::send_check(context, &group, physical, 0);
    }
    Ok(ack_condition)
}

/// Stores the half message of a transaction that was given up once more. Returns where it is.
fn put_back(broker: &Broker, given_up: &Record<'_>) -> Result<(u64, Option<Promise>), Refusal> {
    let topic = park::target(given_up).map_or("", |(topic, _)| topic);
    if broker.topics.get(topic).is_none() {
        let remark = format!("the message is for topic {topic}, which does not exist: create it first");
        return Err(Refusal::new(ResponseCode::TOPIC_NOT_EXIST, remark));
    }
    let mut batch = Batch::default();
    let term = broker.store.term();
    batch.prepare_in(term);
    broker.transactions.before_half(broker, term)?;
    let queue = broker.store.queue_or_create(HALF_TOPIC, 0);
    let queue = queue.ok_or_else(|| Refusal::failed("no queue for half messages"))?;
    let properties = half::unasked(given_up.properties);
    let record = NewRecord {
        flag: given_up.flag,
        sys_flag: given_up.sys_flag,
        born_timestamp: given_up.born_timestamp,
        born_host: given_up.born_host,
        store_host: broker.address(),
        reconsume_times: given_up.reconsume_times,
        properties: &properties,
        ..NewRecord::of(HALF_TOPIC, 0, given_up.body)
    };
    append::push(&mut batch, queue, &record);
    let Appended { ack_condition, failure, .. } = append(context, &mut batch, Instant::now());
    match (batch.stored(0), failure) {
        (Some(stored), _) => Ok((stored.physical, ack_condition)),
        (None, failure) => Err(append_error(failure.as_ref())),
    }
}
