//! Admin requests that read queue indexes: QUERY_CONSUME_TIME_SPAN (303) and QUERY_CONSUME_QUEUE (321). Both block
//! on disk I/O.

use protocol::bodies::consume_queue::{QueueEntries, QueueEntry};
use protocol::bodies::time_span::{ConsumeTimeSpans, QueueTimeSpan};
use protocol::requests::{GroupOnTopic, QueryConsumeQueue};
use store::{Entry, Queue};

use super::topics;
use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::messaging::reads::{cold, selector};
use crate::server::broker::Broker;
use crate::server::handlers::queue_offset;

/// Maximum entries per response.
const MAX_ENTRIES: i32 = 10_000;
/// Java's store time of a message that does not exist.
const NO_TIME: i64 = -1;

/// Returns for each queue when its first, its last and the group's last consumed message were stored.
pub fn time_spans(broker: &Broker, r: &GroupOnTopic<'_>) -> Result<ConsumeTimeSpans, ResponseError> {
    let ids = 0..topics::find(broker, &r.topic)?.write_queue_nums;
    // Ask for all queues before failing, so that the archive is searched for them at once.
    let spans: Vec<_> = ids.map(|id| time_span(broker, r, id)).collect();
    Ok(ConsumeTimeSpans { consume_time_span_set: spans.into_iter().collect::<Result<_, _>>()? })
}

/// Returns entries of a queue from an offset on; none if the offset is outside the queue.
pub fn entries(broker: &Broker, r: &QueryConsumeQueue<'_>) -> Result<QueueEntries, ResponseError> {
    let topic = topics::find(broker, &r.topic)?;
    if !(0..topic.read_queue_nums.max(topic.write_queue_nums)).contains(&r.queue_id) {
        return Err(ResponseError::failed(format!("{}@{} is not exist!", r.queue_id, r.topic)));
    }

    let mut response = QueueEntries::default();
    if let Some(group) = &r.consumer_group {
        response.subscription_data = broker.clients.subscription(group, &r.topic).flatten();
        response.filter_data =
            response.subscription_data.is_none().then(|| format!("{group}@{} is not online!", r.topic));
    }

    let Some(queue) = broker.store.queue(&r.topic, r.queue_id as u32) else { return Ok(response) };
    let subscription = response.subscription_data.as_ref();
    let selector = subscription
        .and_then(|s| selector::read(&broker.expressions, Some(&s.expression_type), &s.sub_string).ok());

    let entries = read(&queue, r.index, r.count.clamp(0, MAX_ENTRIES) as u64)?;
    response.queue_data.extend(entries.iter().map(|entry| QueueEntry {
        eval: selector.as_ref().is_some_and(|selector| selector.tags.matches(entry.tags_code)),
        physic_offset: entry.physical as i64,
        physic_size: entry.size as i32,
        tags_code: entry.tags_code,
    }));

    let (min, max) = queue.bounds();
    Ok(QueueEntries { min_queue_index: min as i64, max_queue_index: max as i64, ..response })
}

fn time_span(broker: &Broker, r: &GroupOnTopic<'_>, queue_id: i32) -> Result<QueueTimeSpan, ResponseError> {
    let queue = broker.store.queue(&r.topic, queue_id as u32);
    let min = queue.as_ref().map_or(Ok(0), |queue| cold::first_offset(broker, queue))? as i64;
    let max = queue.as_ref().map_or(0, |queue| queue.bounds().1) as i64;

    let stored = |offset: i64| -> Result<Option<i64>, ResponseError> {
        let Some(queue) = &queue else { return Ok(None) };
        if (min..queue.bounds().0 as i64).contains(&offset) {
            return queue_offset::store_time(broker, queue, offset as u64);
        }
        Ok(read(queue, offset, 1)?.first().map_or(Ok(None), |entry| broker.store.intact_store_time(entry))?)
    };

    let next = broker.offsets.get(&r.group, &r.topic, queue_id).unwrap_or(min).max(min);
    Ok(QueueTimeSpan {
        consume_time_stamp: stored((next - 1).max(min))?.unwrap_or(NO_TIME),
        delay_time: stored(next)?.map_or(0, |time| (now_ms() - time).max(0)),
        max_time_stamp: stored(max - 1)?.unwrap_or(NO_TIME),
        message_queue: broker.message_queue(&r.topic, queue_id),
        min_time_stamp: stored(min)?.unwrap_or(NO_TIME),
    })
}

/// Reads confirmed entries only. Blocks on disk I/O.
fn read(queue: &Queue, from: i64, count: u64) -> Result<Vec<Entry>, ResponseError> {
    let (min, max) = queue.bounds();
    let mut entries = Vec::new();
    if let Some(from) = u64::try_from(from).ok().filter(|from| (min..max).contains(from)) {
        queue
            .entries(from, count.min(max - from) as usize, true, &mut entries)
            .map_err(ResponseError::failed)?;
    }
    Ok(entries)
}
