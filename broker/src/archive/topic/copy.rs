//! Creates a topic again from its archived records. Until it is opened, it can be neither written nor read, and it has the
//! attribute [`RESTORING`]. So its queues hold a prefix of the copies, and their ends are the progress.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::{RESTORING, RestoreState};
use protocol::message::Record;
use store::{Batch, Queue};

use super::{Failure, Job, is_same, past, rejected, restored};
use crate::broker::Broker;
use crate::clock::blocking;
use crate::connection::error::{ResponseError, append_error};
use crate::reads::cursor::with_record;
use crate::writes::append::push;

const BATCH_BYTES: usize = 256 << 10;

/// A queue of the target.
struct Copied {
    queue: Arc<Queue>,
    /// Records that an earlier job stored.
    existing: u64,
    /// Records of the source so far, and the source's offset after them.
    count: u64,
    source_end: i64,
}

impl Copied {
    /// Converts a consumer offset. It counts from the end, so a hole in the source causes redelivery and never a skip.
    fn shift(&self, offset: i64) -> i64 {
        let count = self.count as i64;
        count.saturating_sub(self.source_end.saturating_sub(offset)).clamp(0, count)
    }
}

/// Stores the messages and the consumer offsets, and leaves the topic closed.
pub async fn copy(broker: &Broker, job: &Job) -> Result<RestoreState, Failure> {
    let topic = &job.order.topic;
    let target = &job.order.target;
    let is_finished = |config: &TopicConfig| !config.attributes.contains_key(RESTORING);
    let past = past::find(broker, job).await?;
    let Some(config) = past.config.clone() else { return Ok(RestoreState::Absent) };
    if !is_finished(&config) {
        return Err(Failure(format!("topic {topic} was being restored at that time; choose another --time")));
    }
    if config.is_lite() {
        return Err(Failure(format!(
            "{topic} is a parent of lite topics; restore a copy of the cluster instead"
        )));
    }

    job.progress.lock().time_ms = Some(past.time_ms);
    let opened = TopicConfig { topic_name: target.clone(), ..config };
    let mut closed = TopicConfig { perm: 0, ..opened.clone() };
    let source = match job.order.time_ms {
        Some(time_ms) => format!("{topic}@{time_ms}"),
        None => format!("{topic}@deletion-{}", past.log.end),
    };
    closed.attributes.insert(RESTORING.to_owned(), source);
    if is_finished(&*broker.put_topic_if_absent(closed.clone())?) {
        return Ok(RestoreState::Exists);
    }
    check_unchanged(broker, &closed)?;

    let queues = copy_messages(broker, job, &past, &closed).await?;
    for (group, offsets) in &past.offsets {
        let shift =
            |(id, offset): (&i32, &i64)| (*id, queues.get(id).map_or(0, |queue| queue.shift(*offset)));
        broker.reset_offsets(group, target, &offsets.iter().map(shift).collect())?;
        job.progress.lock().consumer_groups += 1;
    }

    job.await_durable(broker, broker.store.written())?;
    *job.copied.lock() = Some((closed, opened));
    Ok(RestoreState::Copied)
}

/// Appends the messages that the target lacks, as long as its configuration is `closed`. Returns its queues by id.
async fn copy_messages(
    broker: &Broker,
    job: &Job,
    past: &past::Past,
    closed: &TopicConfig,
) -> Result<BTreeMap<i32, Copied>, Failure> {
    let target = &job.order.target;
    let mut queues = BTreeMap::<i32, Copied>::new();
    let mut batch = Batch::default();
    let mut on_record = |record: &Record<'_>| {
        let id = record.queue_id as u32;
        let copied = match queues.entry(record.queue_id) {
            Entry::Occupied(known) => known.into_mut(),
            vacant => {
                let queue = broker.store.queue_or_create(target, id).ok_or_else(|| append_error(None))?;
                vacant.or_insert(Copied { existing: queue.next(), queue, count: 0, source_end: 0 })
            }
        };

        copied.count += 1;
        copied.source_end = record.queue_offset + 1;
        job.progress.lock().messages += 1;
        if copied.count > copied.existing {
            push(&mut batch, copied.queue.clone(), &restored(broker, record, target, id));
        } else if copied.count == copied.existing {
            let compare = |last: &Record<'_>| Ok(is_same(last, record));
            let is_same = blocking(|| with_record(&broker.store, &copied.queue, copied.count - 1, compare));
            if is_same.map_err(ResponseError::failed)? == Some(false) {
                return Err(changed(target).into());
            }
        }

        if batch.bytes() >= BATCH_BYTES {
            check_unchanged(broker, closed)?;
            job.store(broker, &mut batch)?;
        }
        Ok(())
    };

    past.messages(broker, job, &mut on_record).await?;
    check_unchanged(broker, closed)?;
    job.store(broker, &mut batch)?;

    let count = |id: u32| queues.get(&(id as i32)).map_or(0, |copied| copied.count);
    if broker.store.queues_of(target).iter().any(|queue| queue.next() != count(queue.id)) {
        return Err(changed(target).into());
    }
    Ok(queues)
}

/// Gives the topic its archived settings, if the job has copied it.
pub fn open(broker: &Broker, job: &Job) -> Result<(), ResponseError> {
    let mut copied = job.copied.lock();
    let Some((closed, opened)) = &*copied else { return Ok(()) };
    check_unchanged(broker, closed)?;
    broker.put_topic(opened.clone()).map_err(|e| ResponseError::unavailable(e.remark))?;
    *copied = None;
    job.progress.lock().state = RestoreState::Done;
    Ok(())
}

fn check_unchanged(broker: &Broker, closed: &TopicConfig) -> Result<(), ResponseError> {
    let name = &closed.topic_name;
    if broker.topics.get(name).as_deref() == Some(closed) { Ok(()) } else { Err(changed(name)) }
}

fn changed(target: &str) -> ResponseError {
    rejected(format!(
        "topic {target} or its source changed during the restore; delete the topic and restore it again, or use --as NEW"
    ))
}
