//! Reads a topic as it was at a time. Its settings and offsets are those of the newest snapshot before that time, with the
//! changes that the log has in between.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use archive::census::Census;
use archive::membership::{Doubt, Presence};
use archive::pack::{Cache, Reader, Scope, retained_from};
use archive::snapshot::Tables;
use archive::state::Timeline;
use archive::target::{self, Target};
use archive::{Error, Group, State};
use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::{ArchiveGap, InspectedTopic, RESTORING, RestoreState};
use protocol::message::Record;
use protocol::names::METADATA_TOPIC;
use tracing::warn;

use super::gaps::Gaps;
use super::source::{Each, Source, find_timeline, records};
use super::{Failure, Job, view};
use crate::base::clock::now_ms;
use crate::base::offsets::Queues;
use crate::catalog::metadata::{self, Change};
use crate::cluster::archive::ArchiveContext;

/// Blocks of a pack that are downloaded at once, and the memory for them and for indexes.
const READ_AHEAD: usize = 8;
const CACHE_BYTES: usize = 32 << 20;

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
    /// By queue, at the snapshot.
    next_offsets: BTreeMap<u32, u64>,
    retention_hours: u32,
}

/// Reports the broker groups that may have had messages at the job's time, including those that the archive lacks.
pub async fn list_groups(context: &ArchiveContext, job: &Job) -> Result<RestoreState, Failure> {
    if let Some(time_ms) = job.order.time_ms {
        let mut groups = presence(context, Some(time_ms)).await?;
        groups.retain(|_, presence| !presence.is_absent());
        job.progress.lock().archived_groups = groups.into_keys().collect();
    }
    Ok(RestoreState::Done)
}

/// Reports the topic as a broker group had it.
pub async fn inspect(context: &ArchiveContext, job: &Job, name: &str) -> Result<RestoreState, Failure> {
    let source = Source::named(context, job, name).await?;
    let past = find(&source).await?;
    let Some(config) = past.config else { return Ok(RestoreState::Absent) };

    let mut deleted_ms = None;
    if job.order.time_ms.is_none() {
        // The deletion is logged right after the topic's end.
        let from = past.log.end;
        let state = source.await_upload(context.store.written().min(from + 1)).await?;
        let to = state.timeline.extents.iter().map(|extent| extent.to).find(|to| *to > from);
        let mut on_record = |record: &Record<'_>| {
            deleted_ms.get_or_insert(record.store_timestamp);
            Ok(())
        };
        source.scan(past.timeline, from..to.unwrap_or(from), &mut on_record).await?;
        deleted_ms.get_or_insert(past.time_ms);
    }

    let archived_until_ms = source.view()?.1.timeline.until_ms;
    job.progress.lock().inspected = Some(InspectedTopic { config, deleted_ms, archived_until_ms });
    Ok(RestoreState::Done)
}

/// Returns the topic at the job's time, or else before its last deletion.
pub async fn find(source: &Source<'_>) -> Result<Past, Failure> {
    let past = match source.job.order.time_ms {
        None => before_deletion(source).await?,
        Some(time_ms) if source.is_own() => Past { time_ms, ..own_at(source, time_ms).await? },
        Some(time_ms) => Past { time_ms, ..removed_at(source, time_ms).await? },
    };

    if past.config.is_some() {
        past.check_packed(&source.view()?.1)?;
    }
    Ok(past)
}

async fn presence(
    context: &ArchiveContext,
    time_ms: Option<i64>,
) -> Result<BTreeMap<String, Presence>, Failure> {
    Ok(Census::take(view(context)?.0.archive()).await?.presence(time_ms))
}

async fn own_at(source: &Source<'_>, time_ms: i64) -> Result<Past, Failure> {
    let (group, mut state) = source.view()?;
    // The archive learns only once a minute that nothing was stored.
    if time_ms > state.timeline.until_ms && time_ms <= now_ms() {
        state = source.await_upload(source.context.store.written()).await?;
        let timeline = &mut Arc::make_mut(&mut state).timeline;
        timeline.until_ms = timeline.until_ms.max(time_ms);
    }

    let target = target::find(&group, &state, Some(time_ms)).await;
    if matches!(target, Err(Error::NotRestorable(_))) {
        let groups = presence(source.context, Some(time_ms)).await?;
        let has_cluster = groups.values().any(|presence| !presence.is_absent());
        if has_cluster && groups.get(group.name()).is_some_and(|own| own.is_absent()) {
            return Ok(Past::default());
        }
    }
    read(source, &group, target?).await
}

async fn removed_at(source: &Source<'_>, time_ms: i64) -> Result<Past, Failure> {
    let (group, state) = source.view()?;
    let presence = presence(source.context, Some(time_ms)).await?.remove(group.name());
    let read_ms = match presence.unwrap_or(Presence::Unknown(Doubt::Unreadable)) {
        Presence::NotJoined | Presence::Left => return Ok(Past::default()),
        Presence::Ended { until_ms } | Presence::Unknown(Doubt::Interrupted { until_ms }) => until_ms,
        _ => target::restorable(&state).map_or(time_ms, |times| time_ms.min(*times.end())),
    };

    let past = read(source, &group, target::find(&group, &state, Some(read_ms)).await?).await?;
    let is_exact = read_ms == time_ms || matches!(presence, Some(Presence::Ended { .. }));
    if past.config.is_some() && !is_exact {
        return Err(not_known_as_removed(read_ms));
    }
    Ok(past)
}

async fn last_deletion_on_removed(source: &Source<'_>) -> Result<Option<u64>, Failure> {
    let (group, state) = source.view()?;
    let last = read(source, &group, target::find(&group, &state, None).await?).await?;

    // One that is only down has missed the deletion, and its messages belong to the topic.
    let has_left = presence(source.context, None).await?.get(group.name()).is_some_and(|it| it.is_absent());
    if last.config.is_some() && !has_left {
        return Err(not_known_as_removed(state.timeline.until_ms));
    }
    Ok(last.dropped_at)
}

fn not_known_as_removed(until_ms: i64) -> Failure {
    Failure(format!(
        "its archive ends at {}, and does not record that it was removed; start it, or choose a --time up to then",
        target::format_time(until_ms)
    ))
}

async fn before_deletion(source: &Source<'_>) -> Result<Past, Failure> {
    let topic = &source.job.order.topic;
    let (group, state) = source.view()?;
    let mut deleted_at = if source.is_own() {
        source.context.store.dropped().get(topic).copied()
    } else {
        last_deletion_on_removed(source).await?
    };
    // The store keeps a limited number of deletions that precede its log.
    for snapshot in state.timeline.snapshots.iter().rev() {
        if deleted_at.is_some() {
            break;
        }
        deleted_at = Tables::read(&group, snapshot).await?.dropped.remove(topic);
    }

    while let Some(end) = deleted_at {
        let state = source.await_upload(end).await?;
        let too_old =
            |_| Failure(format!("topic {topic} was deleted before the earliest time that can be restored"));
        let target = target::at(&group, &state, &state.timeline, end, None).map_err(too_old)?;
        let past = read(source, &group, target).await?;
        // An unfinished restore that was deleted is not the topic that the user wants back.
        if past.config.as_ref().is_some_and(|config| !config.attributes.contains_key(RESTORING)) {
            return Ok(past);
        }
        deleted_at = past.dropped_at.filter(|earlier| *earlier < end);
    }
    Ok(Past::default())
}

async fn read(source: &Source<'_>, group: &Group, target: Target<'_>) -> Result<Past, Failure> {
    let Target { timeline, end, snapshot } = target;
    let topic = &source.job.order.topic;
    let mut tables = Tables::read(group, snapshot).await?;
    let used = tables.next_offsets.iter().filter(|(name, ..)| name == topic);
    let next_offsets = BTreeMap::from_iter(used.map(|(_, id, next)| (*id, *next)));
    let mut past = Past {
        queues: next_offsets.keys().max().map_or(0, |id| id + 1),
        next_offsets,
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
    source.scan(timeline.id, snapshot.position..end, &mut on_record).await?;
    Ok(past)
}

impl Past {
    /// Passes the messages that consumers could read then to `each`, and reports the gaps that may have had more.
    pub async fn messages(&self, source: &Source<'_>, each: &mut Each<'_>) -> Result<(), Failure> {
        if self.config.is_none() {
            return Ok(());
        }

        let (group, state) = source.view()?;
        let timeline = find_timeline(&state, self.timeline)?;
        let mut gaps = Gaps::new(timeline, self.dropped_at.unwrap_or(0)..self.log.end, self.retained_ms());
        let mut on_record = |record: &Record<'_>| {
            gaps.on_message(
                record.queue_id as u32,
                record.queue_offset as u64,
                record.physical_offset as u64,
            );
            each(record)
        };
        self.read_messages(source, group.clone(), timeline.clone(), &mut on_record).await?;

        for times in gaps.finish(&self.next_offsets) {
            let gap = ArchiveGap { group: group.name().to_owned(), from_ms: times.start, to_ms: times.end };
            warn!(
                topic = source.job.order.topic,
                ?gap,
                "the restored topic lacks any messages in a gap of the archive"
            );
            source.job.progress.lock().gaps.push(gap);
        }
        Ok(())
    }

    /// Messages that the master no longer had on disk are read from packs. Before a gap, they may still be in chunks.
    fn check_packed(&self, state: &State) -> Result<(), Failure> {
        let deleted_at = self.dropped_at.unwrap_or(0);
        let mut chunks =
            find_timeline(state, self.timeline)?.extents.iter().filter(|extent| extent.pack.is_none());
        let last = chunks.rfind(|chunk| chunk.from < self.log.start);
        let Some(last) = last.filter(|last| last.to > deleted_at) else { return Ok(()) };

        Err(Failure(format!(
            "the messages up to {} precede a gap in the archive and are not in packs yet; see gantry archive status and repeat the command, or choose an earlier --time",
            target::format_time(last.last_ms)
        )))
    }

    fn retained_ms(&self) -> i64 {
        retained_from(self.time_ms, self.retention_hours)
    }

    /// From packs, it downloads only the topic's own messages.
    async fn read_messages(
        &self,
        source: &Source<'_>,
        group: Group,
        mut timeline: Timeline,
        each: &mut Each<'_>,
    ) -> Result<(), Failure> {
        let job = source.job;
        let topic = &job.order.topic;
        let on_disk = timeline.extents.iter().find(|extent| extent.to > self.log.start);
        let retained_ms = self.retained_ms();
        let from_ms = on_disk.map_or(retained_ms, |first| first.first_ms.min(retained_ms));

        // The reader takes the queues as they are at the end of its last pack.
        timeline.extents.retain(|extent| extent.pack.is_some() && extent.to <= self.log.end);
        let first = timeline.begin();
        let packed = timeline.extents.last().map_or(0, |last| last.to);
        let deleted_at = self.dropped_at.unwrap_or(0);

        if packed > deleted_at {
            let state = State { timeline, ..State::default() };
            let cache = Cache::new(CACHE_BYTES, READ_AHEAD);
            let reader = Reader { group, state: Arc::new(state), cache: Arc::new(cache), may_fetch: true };
            let scope = Scope { topic: topic.as_str().into(), from_ms, deleted_at };
            if packed >= self.log.start || !self.was_deleted_in_gap(source, &reader, &scope).await? {
                self.read_packs(job, &reader, &scope, first..packed, each).await?;
            }
        }

        let mut of_topic = |record: &Record<'_>| if record.topic == topic { each(record) } else { Ok(()) };
        let rest = self.log.start.max(deleted_at).max(packed)..self.log.end;
        source.scan(self.timeline, rest, &mut of_topic).await
    }

    /// Returns whether the packs before a gap are of an earlier topic with this name. The record of its deletion may be
    /// lost in the gap, but offsets go back only if a topic was created again.
    async fn was_deleted_in_gap(
        &self,
        source: &Source<'_>,
        reader: &Reader,
        scope: &Scope,
    ) -> Result<bool, Failure> {
        let mut first_offsets = BTreeMap::new();
        let mut note = |record: &Record<'_>| {
            if record.topic == &*scope.topic {
                first_offsets.entry(record.queue_id as u32).or_insert(record.queue_offset as u64);
            }
            Ok(())
        };
        source.scan(self.timeline, self.log.clone(), &mut note).await?;

        for queue in 0..self.queues {
            let first = first_offsets.get(&queue).or(self.next_offsets.get(&queue));
            if reader.records(scope, queue, first.copied().unwrap_or(0)).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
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
            while let Some(block) = reader.records(scope, queue, offset).await? {
                let mut done = u64::from(queue) * (range.end - range.start);
                let mut reached = range.start;
                for record in records(&block.bytes) {
                    reached = record.physical_offset as u64;
                    each(&record)?;
                }

                done += reached.saturating_sub(range.start);
                job.progress.lock().read_bytes = before + done / queues;
                if blocks % READ_AHEAD == 0 {
                    reader.read_ahead(scope, queue, block.offsets.end).await?;
                }
                offset = block.offsets.end;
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
