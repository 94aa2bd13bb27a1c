//! Reads a topic as it was at a time. Its settings and offsets are those of the newest snapshot before that time, with the
//! changes that the log has in between.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

use archive::pack::{Cache, Reader, Scope, retained_from};
use archive::snapshot::Tables;
use archive::target::{self, Target};
use archive::{Group, State, chunk, reader};
use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::RESTORING;
use protocol::message::Record;
use protocol::names::METADATA_TOPIC;

use super::{Failure, Job, view};
use crate::archive::View;
use crate::broker::Broker;
use crate::clock::now_ms;
use crate::metadata::{self, Change};
use crate::tables::offsets::Queues;

/// More than the longest interval between uploads.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(360);
/// Blocks of a pack that are downloaded at once, and the memory for them and for indexes.
const READ_AHEAD: usize = 8;
const CACHE_BYTES: usize = 32 << 20;

/// Receives records, those of each queue in order.
type Each<'a> = dyn FnMut(&Record<'_>) -> Result<(), Failure> + Send + 'a;

/// One incarnation of a topic, at a time.
#[derive(Debug, Default, PartialEq)]
pub struct Past {
    pub config: Option<TopicConfig>,
    /// By consumer group.
    pub offsets: BTreeMap<String, Queues>,
    /// Where its last deletion before that time was, if that is known.
    pub dropped_at: Option<u64>,
    pub timeline: u64,
    /// The log that the master had then.
    pub log: Range<u64>,
    pub time_ms: i64,
    /// The most queues that it is known to have had.
    queues: u32,
    retention_hours: u32,
}

/// Returns the topic at the job's time, or else before its last deletion.
pub async fn find(broker: &Broker, job: &Job) -> Result<Past, Failure> {
    let topic = &job.order.topic;
    if let Some(time_ms) = job.order.time_ms {
        let (group, known) = view(broker)?;
        let mut state = State::clone(&known);
        // The archive learns only once a minute that nothing was stored.
        if time_ms > state.timeline.until_ms && time_ms <= now_ms() {
            state = await_upload(broker, broker.store.written()).await?;
            state.timeline.until_ms = state.timeline.until_ms.max(time_ms);
        }
        let past = read(broker, job, &group, target::find(&group, &state, Some(time_ms)).await?).await?;
        return Ok(Past { time_ms, ..past });
    }

    let (group, state) = view(broker)?;
    let mut deleted_at = broker.store.dropped().get(topic).copied();
    // The store forgets a deletion with its segment.
    for snapshot in state.timeline.snapshots.iter().rev() {
        if deleted_at.is_some() {
            break;
        }
        deleted_at = Tables::read(&group, snapshot).await?.dropped.remove(topic);
    }

    while let Some(end) = deleted_at {
        let state = await_upload(broker, end).await?;
        let too_old =
            |_| Failure(format!("topic {topic} was deleted before the earliest time that can be restored"));
        let target = target::at(&group, &state, &state.timeline, end, None).map_err(too_old)?;
        let past = read(broker, job, &group, target).await?;
        // An unfinished restore that was deleted is not the topic that the user wants back.
        if past.config.as_ref().is_some_and(|config| !config.attributes.contains_key(RESTORING)) {
            return Ok(past);
        }
        deleted_at = past.dropped_at.filter(|earlier| *earlier < end);
    }
    Ok(Past::default())
}

async fn await_upload(broker: &Broker, end: u64) -> Result<State, Failure> {
    let mut views = broker.archive.views();
    let has_it = |view: &View| matches!(view, View::Known { state, .. } if state.timeline.end >= end);
    if tokio::time::timeout(UPLOAD_TIMEOUT, views.wait_for(has_it)).await.is_err() {
        return Err(Failure(
            "the archive does not reach that time yet; see gantry archive status".to_owned(),
        ));
    }
    Ok(State::clone(&view(broker)?.1))
}

async fn read(broker: &Broker, job: &Job, group: &Group, target: Target<'_>) -> Result<Past, Failure> {
    let Target { timeline, end, snapshot } = target;
    let topic = &job.order.topic;
    let mut tables = Tables::read(group, snapshot).await?;
    let used = tables.next_offsets.iter().filter(|(name, ..)| name == topic).map(|(_, id, _)| id + 1);
    let mut past = Past {
        queues: used.max().unwrap_or(0),
        retention_hours: tables.retention.of(topic),
        dropped_at: tables.dropped.remove(topic),
        timeline: timeline.id,
        log: snapshot.begin..end,
        time_ms: snapshot.time_ms,
        ..Past::default()
    };

    tables.topics.into_iter().for_each(|config| past.apply(topic, Change::PutTopic(config)));
    for (key, queues) in tables.offsets {
        past.apply(topic, Change::Offsets { key, queues: Some(queues) });
    }

    let mut on_record = |record: &Record<'_>| {
        past.time_ms = past.time_ms.max(record.store_timestamp);
        if record.topic == METADATA_TOPIC {
            metadata::decode(record.body).changes.into_iter().for_each(|change| past.apply(topic, change));
        }
        Ok(())
    };
    scan(broker, job, timeline.id, snapshot.position..end, &mut on_record).await?;
    Ok(past)
}

impl Past {
    /// Passes the messages that consumers could read then to `each`. From packs, it downloads only the topic's own.
    pub async fn messages(&self, broker: &Broker, job: &Job, each: &mut Each<'_>) -> Result<(), Failure> {
        let topic = &job.order.topic;
        let (group, state) = view(broker)?;
        let mut timeline =
            state.timelines().find(|known| known.id == self.timeline).ok_or_else(expired)?.clone();
        let on_disk = timeline.extents.iter().find(|extent| extent.to > self.log.start);
        let retained_ms = retained_from(self.time_ms, self.retention_hours);
        let from_ms = on_disk.map_or(retained_ms, |first| first.first_ms.min(retained_ms));

        // The reader takes the queues as they are at the end of its last pack.
        timeline.extents.retain(|extent| extent.pack.is_some() && extent.to <= self.log.end);
        let first = timeline.begin();
        let packed = timeline.extents.last().map_or(0, |last| last.to);
        let deleted_at = self.dropped_at.unwrap_or(0);

        // After a gap, the packs may be of a topic that was deleted since.
        if packed >= self.log.start && packed > deleted_at {
            let state = State { timeline, ..State::default() };
            let cache = Cache::new(CACHE_BYTES, READ_AHEAD);
            let reader = Reader { group, state: Arc::new(state), cache: Arc::new(cache), may_fetch: true };
            let scope = Scope { topic: topic.as_str().into(), from_ms, deleted_at };
            self.read_packs(job, &reader, &scope, first..packed, each).await?;
        }

        let mut of_topic = |record: &Record<'_>| if record.topic == topic { each(record) } else { Ok(()) };
        let rest = self.log.start.max(deleted_at).max(packed)..self.log.end;
        scan(broker, job, self.timeline, rest, &mut of_topic).await
    }

    /// Counts an equal share of the packs' range as progress for each queue.
    async fn read_packs(
        &self,
        job: &Job,
        reader: &Reader,
        scope: &Scope,
        range: Range<u64>,
        each: &mut Each<'_>,
    ) -> Result<(), Failure> {
        let before = job.progress.lock().read_bytes;
        let queues = u64::from(self.queues);
        job.progress.lock().total_bytes = before + range.end - range.start;

        for queue in 0..self.queues {
            let mut offset = 0;
            let mut blocks = 0;
            while let Some(records) = reader.records(scope, queue, offset).await? {
                let mut done = u64::from(queue) * (range.end - range.start);
                let mut reached = range.start;
                for record in chunk::items(&records.bytes).filter_map(|(_, record)| record) {
                    reached = record.physical_offset as u64;
                    each(&record)?;
                }

                done += reached.saturating_sub(range.start);
                job.progress.lock().read_bytes = before + done / queues;
                if blocks % READ_AHEAD == 0 {
                    reader.read_ahead(scope, queue, records.offsets.end).await?;
                }
                offset = records.offsets.end;
                blocks += 1;
            }
        }

        job.progress.lock().read_bytes = before + range.end - range.start;
        Ok(())
    }

    fn apply(&mut self, topic: &str, change: Change) {
        let (key, queues) = match change {
            Change::PutTopic(config) if config.topic_name == topic => {
                self.queues = self.queues.max(config.read_queue_nums.max(config.write_queue_nums) as u32);
                return self.config = Some(config);
            }
            Change::DeleteTopic { topic: deleted, end } if deleted == topic => {
                self.config = None;
                self.dropped_at = Some(end);
                return self.offsets.clear();
            }
            Change::DeleteGroup { group, clean_offset: true } => return drop(self.offsets.remove(&group)),
            Change::Offsets { key, queues } => (key, queues),
            Change::ResetOffsets { key, queues } => (key, Some(queues)),
            _ => return,
        };

        let Some(group) = key.strip_prefix(topic).and_then(|rest| rest.strip_prefix('@')) else { return };
        match queues {
            Some(queues) => self.offsets.entry(group.to_owned()).or_default().extend(queues),
            None => _ = self.offsets.remove(group),
        }
    }
}

fn expired() -> Failure {
    Failure("that time has left the archive's window".to_owned())
}

/// Passes the records in a range of a timeline to `each`, and counts the range as the job's progress.
async fn scan(
    broker: &Broker,
    job: &Job,
    timeline: u64,
    range: Range<u64>,
    each: &mut Each<'_>,
) -> Result<(), Failure> {
    job.progress.lock().total_bytes += range.end.saturating_sub(range.start);
    let mut at = range.start;
    while at < range.end {
        // For each extent again, because packs replace chunks while a long job runs.
        let (group, state) = view(broker)?;
        let timeline = state.timelines().find(|known| known.id == timeline).ok_or_else(expired)?;
        let extent = timeline.extents.get(timeline.extents.partition_point(|extent| extent.to <= at));
        let to = extent.map_or(range.end, |extent| extent.to.min(range.end));

        let mut failure = None;
        let mut sink = |_, bytes: &[u8]| {
            job.progress.lock().read_bytes += bytes.len() as u64;
            failure = chunk::items(bytes).filter_map(|(_, record)| record).try_for_each(|r| each(&r)).err();
            Ok(if failure.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        };
        reader::read_log(&group, timeline, at..to, &mut sink).await?;
        failure.map_or(Ok(()), Err)?;

        job.await_durable(broker, 0)?;
        at = to;
    }
    Ok(())
}
