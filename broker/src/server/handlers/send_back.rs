//! CONSUMER_SEND_MSG_BACK (36): a retry or a dead letter for a message that a consumer failed to process. See "Retry and
//! dead letters" in docs/internals/protocol.md.

use std::time::Instant;

use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::ResponseCode;
use protocol::message::{self, Decoded, NewRecord, Record, SYS_TRANSACTION};
use protocol::names::SCHEDULE_TOPIC;
use protocol::requests::SendMessageBack;
use store::{Batch, Purpose};

use super::send_checks::check_properties;
use crate::base::error::{ResponseError, append_error};
use crate::base::quotas;
use crate::catalog::tables::topics::{dlq_topic_config, retry_topic_config};
use crate::log::writes::append::{self, Appended};
use crate::log::writes::checks::check_limits;
use crate::log::writes::copy::copy_to;
use crate::messaging::reads::{by_offset, retry_owner};
use crate::messaging::response::HandlerResult;
use crate::messaging::schedule::pending;
use crate::messaging::schedule::retry::{self, Failure, RetryDecision};
use crate::server::broker::Broker;
use crate::server::handlers::retry_topics::{find_group, topic_of_group};

/// Stores a failed message as a retry or a dead letter. It is acknowledged with the same durability as a send.
pub fn send_back(
    broker: &Broker,
    r: &SendMessageBack<'_>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let received_at = Instant::now();
    let mut batch = Batch::new(Purpose::Retry);
    batch.set_role_generation(broker.store.role_generation());

    // A read-only broker still takes dead letters. An orderly consumer could otherwise never pass a message that fails,
    // and a drain would not end.
    let writable = match check_limits(broker) {
        Err(error) if error.code == ResponseCode::NO_PERMISSION => Err(error),
        limits => Ok(limits?),
    };
    let group = find_group(broker, &r.group)?;
    let missing = || ResponseError::failed(format!("look message by offset failed, {}", r.offset));
    let bytes =
        by_offset::message(broker, r.offset, may_block).map_err(|error| error.unless_pending(missing))?;
    let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { return Err(missing()) };
    if !record.matches_ids(&[r.origin_msg_id.as_deref()]) {
        // The message was lost in a failover. On this error, Java clients send it to the retry topic themselves.
        return Err(missing());
    }
    if !retry_owner::may_send_back(&record, &r.group) {
        return Err(missing());
    }

    quotas::charge_copy(bytes.len())?;
    let max_retries = r.max_reconsume_times.unwrap_or(group.retry_max_times);
    let failure = Failure { reconsumed: record.reconsume_times, max_retries, requested_level: r.delay_level };
    match retry::decide(failure) {
        RetryDecision::Retry(level) if group.retry_queue_nums > 0 => {
            // The client then sends the retry to another broker group.
            writable?;
            push_retry(broker, &group, &record, level, &mut batch)?
        }
        // A group without retry queues gets no retries. Java drops the message then.
        RetryDecision::Retry(_) | RetryDecision::DeadLetter => {
            push_dead_letter(broker, &r.group, &record, &mut batch)?
        }
    }

    let Appended { ack_condition, failure, stored } = append::append(broker, &mut batch, received_at);
    if stored < batch.len() {
        return Err(append_error(failure.as_ref()));
    }

    broker.stats.on_failed(&r.group);
    broker.stats.on_sent_back(retry::original_topic(&record, &r.group), &r.group);
    Ok(HandlerResult::success().defer_until(ack_condition))
}

fn push_retry(
    broker: &Broker,
    group: &SubscriptionGroupConfig,
    record: &Record<'_>,
    level: u32,
    batch: &mut Batch,
) -> Result<(), ResponseError> {
    let topic = topic_of_group(broker, retry_topic_config(&group.group_name, group.retry_queue_nums))?;
    // Derive the queue from the physical offset, which spreads retries without any state.
    let queue_id = (record.physical_offset as u64 / 64 % group.retry_queue_nums as u64) as u32;

    let name = &group.group_name;
    let levels = &broker.config.delay_levels;
    let retry_properties = retry_owner::mark_pull_retry(retry::retry_properties(record, name), name);
    let scheduled = pending::by_level(&topic.topic_name, queue_id, &retry_properties, level, levels);

    broker.delays.ensure_checkpoint(broker, batch.role_generation()).map_err(ResponseError::failed)?;
    push(broker, record, SCHEDULE_TOPIC, scheduled.queue_id, &scheduled.properties, batch)
}

fn push_dead_letter(
    broker: &Broker,
    group: &str,
    record: &Record<'_>,
    batch: &mut Batch,
) -> Result<(), ResponseError> {
    let topic = topic_of_group(broker, dlq_topic_config(group))?;
    let dead = retry::dead_letter_properties(&retry::retry_properties(record, group));
    push(broker, record, &topic.topic_name, 0, &dead, batch)
}

fn push(
    broker: &Broker,
    record: &Record<'_>,
    topic: &str,
    queue_id: u32,
    properties: &str,
    batch: &mut Batch,
) -> Result<(), ResponseError> {
    check_properties(properties.len())?;
    let queue = broker.store.queue_or_create(topic, queue_id);
    let queue = queue.ok_or_else(|| ResponseError::failed(format!("{topic} has no queue {queue_id}")))?;

    let copy = NewRecord {
        sys_flag: record.sys_flag & !SYS_TRANSACTION,
        store_host: broker.address(),
        reconsume_times: record.reconsume_times.saturating_add(1),
        properties,
        ..copy_to(record, topic, queue_id as i32)
    };
    append::push(batch, queue, &copy);
    Ok(())
}
