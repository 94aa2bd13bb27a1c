//! GET_MAX_OFFSET (30), GET_MIN_OFFSET (31), SEARCH_OFFSET_BY_TIMESTAMP (29), GET_EARLIEST_MSG_STORETIME (32).

use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::requests::{OffsetReply, QueueBound, SearchOffset, TimestampReply};
use store::Queue;

use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::log::cursor::first_entry;
use crate::messaging::reads::cold;
use crate::messaging::subscriptions::start_time;
use crate::server::broker::Broker;

/// Covers a refresh of the route and a rebalance, twice.
const DISCOVERY_TIME: Duration = Duration::from_secs(120);

fn find(broker: &Broker, topic: &str, queue_id: i32) -> Option<Arc<Queue>> {
    broker.store.queue(topic, u32::try_from(queue_id).ok()?)
}

/// Returns the offset the next message of a queue will have.
pub fn max(broker: &Broker, r: &QueueBound<'_>) -> OffsetReply {
    let offset = find(broker, &r.topic, r.queue_id).map_or(0, |q| q.bounds().1) as i64;
    OffsetReply { offset }
}

/// Like [`max`], except for a consumer that is choosing its start: a new pull consumer (see
/// [`crate::catalog::tables::open_starts`]), or a broadcasting one.
pub fn max_for(broker: &Broker, connection: u64, r: &QueueBound<'_>) -> Result<OffsetReply, ResponseError> {
    let Some(queue) = find(broker, &r.topic, r.queue_id) else { return Ok(max(broker, r)) };
    if let Some(start) = broker.open_starts.take(connection, &queue, Instant::now()) {
        return Ok(OffsetReply { offset: start as i64 });
    }

    let mut start = queue.bounds().1;
    for (group, joined) in broker.clients.broadcasters(connection, &queue.topic) {
        let earlier = broadcast_start(broker, &group, joined.elapsed(), &queue)?;
        start = start.min(earlier.unwrap_or(start));
    }
    Ok(OffsetReply { offset: start as i64 })
}

/// Returns where a broadcasting consumer must start, if that is not the end of the queue.
fn broadcast_start(
    broker: &Broker,
    group: &str,
    connected_for: Duration,
    queue: &Arc<Queue>,
) -> Result<Option<u64>, ResponseError> {
    // Producers may find a new queue up to a minute before consumers do.
    let recent_ms = broker.store.now_ms() - connected_for.min(DISCOVERY_TIME).as_millis() as i64;
    if blocking(|| broker.store.offset_at_or_after(queue, recent_ms)).is_ok_and(|offset| offset == 0) {
        return Ok(Some(0));
    }
    if connected_for >= DISCOVERY_TIME {
        return Ok(None);
    }

    // After a change from clustering, the group's position never moves again. Later instances must not start there for ever.
    let joined_ms = now_ms() - connected_for.as_millis() as i64;
    let is_recent = |time_ms: i64| joined_ms - time_ms <= broker.config.new_topic_time.as_millis() as i64;
    let changed_ms = broker.offsets.subscriptions.broadcasting_since_ms(group, &queue.topic);
    if changed_ms.is_some_and(|time_ms| !is_recent(time_ms)) {
        return Ok(None);
    }

    // Without a record, as after a migration, the change may be as old as the first unread message.
    let Some(unread) = first_unread(broker, group, queue)? else { return Ok(None) };
    let has_just_changed = changed_ms.is_some() || store_time(broker, queue, unread)?.is_some_and(is_recent);
    Ok(has_just_changed.then_some(unread))
}

/// Returns where the clustering consumers of a group would continue, if it has had any.
fn first_unread(broker: &Broker, group: &str, queue: &Queue) -> Result<Option<u64>, ResponseError> {
    if let Some(committed) = broker.offsets.get(group, &queue.topic, queue.id.cast_signed()) {
        return Ok(Some(committed.max(0).cast_unsigned().max(cold::first_offset_or_lower(broker, queue))));
    }

    let start = start_time::find(broker, group, &queue.topic);
    start.map(|start| start_time::offset(broker, queue, start)).transpose()
}

/// Returns the offset of the first message of a queue.
pub fn min(broker: &Broker, r: &QueueBound<'_>) -> Result<OffsetReply, ResponseError> {
    let offset = find(broker, &r.topic, r.queue_id).map_or(Ok(0), |q| cold::first_offset(broker, &q))? as i64;
    Ok(OffsetReply { offset })
}

/// Returns the first offset stored at a time or later; with `UPPER` the last one stored then or earlier.
pub fn search(broker: &Broker, r: &SearchOffset<'_>) -> Result<OffsetReply, ResponseError> {
    daemon::tasks::injection_point("offset-search");

    let upper = r.boundary_type.as_deref().is_some_and(|b| b.eq_ignore_ascii_case("UPPER"));
    let offset = match find(broker, &r.topic, r.queue_id) {
        None => 0,
        Some(queue) => blocking(|| -> Result<u64, ResponseError> {
            if !upper {
                let offset = cold::offset_at_or_after(broker, &queue, r.timestamp)?;
                // The master may have earlier messages, and moves a consumer forward if it does not.
                let may_be_earlier =
                    !broker.role.is_master() && offset == queue.bounds().0 && broker.lacks_segments();
                return Ok(if may_be_earlier { 0 } else { offset });
            }
            let later = cold::offset_at_or_after(broker, &queue, r.timestamp.saturating_add(1))?;
            // As in Java, a time before the first message yields the minimum offset.
            Ok(later.saturating_sub(1).max(cold::first_offset_or_lower(broker, &queue)))
        })?,
    };
    Ok(OffsetReply { offset: offset as i64 })
}

/// Returns when the first message of a queue was stored.
pub fn earliest(broker: &Broker, r: &QueueBound<'_>) -> Result<TimestampReply, ResponseError> {
    let queue = find(broker, &r.topic, r.queue_id);
    let timestamp = queue.map_or(Ok(None), |queue| store_time(broker, &queue, 0))?;
    Ok(TimestampReply { timestamp: timestamp.unwrap_or(-1) })
}

/// Returns the store time of the first message at or after an offset, if there is one and it is intact.
pub(crate) fn store_time(
    broker: &Broker,
    queue: &Arc<Queue>,
    offset: u64,
) -> Result<Option<i64>, ResponseError> {
    if let Some(time_ms) = cold::store_time(broker, queue, offset)? {
        return Ok(Some(time_ms));
    }

    blocking(|| {
        let entry = first_entry(queue, offset).map_err(ResponseError::failed)?;
        Ok(entry.map_or(Ok(None), |entry| broker.store.intact_store_time(&entry))?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::NewRecord;
    use store::Batch;
    use store::disk::memory::MemoryDisk;

    use crate::testing::broker;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn search_boundaries_match_java_with_equal_timestamps() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        let find = |timestamp, boundary: Option<&'static str>| {
            let boundary_type = boundary.map(Into::into);
            let request = SearchOffset { topic: "T".into(), queue_id: 0, timestamp, boundary_type };
            search(&broker, &request).unwrap().offset
        };
        assert_eq!((find(100, None), find(100, Some("UPPER"))), (0, 0), "nothing was ever stored");
        for time in [100, 100, 200, 200, 200, 300] {
            let mut batch = Batch::default();
            let queue = broker.store.queue_or_create("T", 0).unwrap();
            batch.push(queue, &NewRecord::of("T", 0, b"x"), 0, std::iter::empty());
            broker.store.append(&mut batch, time).unwrap();
        }
        for (time, lower, upper) in
            [(99, 0, 0), (100, 0, 1), (150, 2, 1), (200, 2, 4), (299, 5, 4), (300, 5, 5), (301, 6, 5)]
        {
            let found = (find(time, None), find(time, Some("lower")), find(time, Some("upper")));
            assert_eq!(found, (lower, lower, upper), "{time}");
        }
    }
}
