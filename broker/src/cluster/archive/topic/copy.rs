//! Creates a topic again from its archived records. Until it is opened, it can be neither written nor read, and it has the
//! attribute [`RESTORING`]. So its queues hold a prefix of the copies, and their ends are the progress.
//!
//! Each queue of a removed broker group is merged into one queue of this one, by store time. That order is the same on
//! every run.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::sync::Arc;

use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::{RESTORING, RestoreState};
use protocol::message::Record;
use queue_list::{LayoutState, Phase};
use store::{Batch, Queue};

use super::offsets::Offsets;
use super::past::{self, Past};
use super::source::{Source, records};
use super::spool::{Origin, Spool};
use super::{Failure, Job, is_same, rejected, restored};
use crate::base::clock::blocking;
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::topics::with_queue_list;
use crate::cluster::archive::ArchiveContext;
use crate::log::cursor::with_record;
use crate::log::writes::append::push;
use crate::messaging::consumption::cascade;

const BATCH_BYTES: usize = 256 << 10;
/// The position of this broker group among a job's sources. The removed ones follow.
const OWN: usize = 0;

/// A queue of the target.
struct Copied {
    queue: Arc<Queue>,
    /// Records that an earlier job stored.
    existing: u64,
    /// Records of the sources so far.
    count: u64,
}

/// Appends the messages that the target lacks, as long as its configuration is `closed`.
struct Target<'a> {
    context: &'a ArchiveContext,
    job: &'a Job,
    closed: &'a TopicConfig,
    queues: BTreeMap<i32, Copied>,
    offsets: Offsets<'a>,
    batch: Batch,
}

/// Stores the messages and the consumer offsets, and leaves the topic closed.
pub async fn copy(
    context: &ArchiveContext,
    job: &Job,
    removed: &[String],
    layout: Option<&str>,
) -> Result<RestoreState, Failure> {
    let topic = &job.order.topic;
    let mut sources = vec![Source::own(context, job)];
    let mut pasts = vec![past::find(&sources[OWN]).await?];
    for name in removed {
        let source = Source::named(context, job, name).await?;
        pasts.push(past::find(&source).await?);
        sources.push(source);
    }

    let Some(opened) = settings(context, job, &pasts, layout)? else { return Ok(RestoreState::Absent) };
    job.progress.lock().time_ms = pasts.iter().map(|past| past.time_ms).max();
    let state = match job.order.time_ms {
        Some(time_ms) => format!("{topic}@{time_ms}"),
        None => format!("{topic}@deletion-{}", pasts[OWN].log.end),
    };
    let mut closed = TopicConfig { perm: 0, ..opened.clone() };
    closed.attributes.insert(RESTORING.to_owned(), [&[state], removed].concat().join("@"));
    if !context.put_topic_if_absent(closed.clone())?.attributes.contains_key(RESTORING) {
        return Ok(RestoreState::Exists);
    }
    check_unchanged(context, &closed)?;

    let offsets = Offsets::new(pasts.iter().map(|past| &past.offsets).collect());
    let mut target =
        Target { context, job, closed: &closed, queues: BTreeMap::new(), offsets, batch: Batch::default() };
    target.copy_messages(&sources, &pasts).await?;
    for (group, offsets) in target.offsets.finish(|origin| target.queue_of(origin), |id| target.count(id)) {
        cascade::reset_offsets(&context.consumption_context, &group, &job.order.target, &offsets)?;
        job.progress.lock().consumer_groups += 1;
    }

    job.await_durable(context, context.store.written())?;
    *job.copied.lock() = Some((closed, opened));
    Ok(RestoreState::Copied)
}

/// Returns the settings of the restored topic, or `None` if no source had it.
fn settings(
    context: &ArchiveContext,
    job: &Job,
    pasts: &[Past],
    layout: Option<&str>,
) -> Result<Option<TopicConfig>, Failure> {
    let topic = &job.order.topic;
    let configs = || pasts.iter().filter_map(|past| past.config.as_ref());
    if configs().any(|config| config.attributes.contains_key(RESTORING)) {
        return Err(Failure(format!("topic {topic} was being restored at that time; choose another --time")));
    }
    if configs().any(TopicConfig::is_lite) {
        return Err(Failure(format!(
            "{topic} is a parent of lite topics; restore a copy of the cluster instead"
        )));
    }

    let Some(first) = configs().min_by_key(|config| config.read_queue_nums == 0) else { return Ok(None) };
    let config = TopicConfig { topic_name: job.order.target.clone(), ..first.clone() };
    let Some(layout) = layout else { return Ok(Some(config)) };

    let own = pasts[OWN].config.as_ref().and_then(|config| LayoutState::read(&config.attributes).ok()?);
    let state = LayoutState {
        group: own.map_or_else(|| context.config.name.clone(), |own| own.group),
        current: layout.parse().map_err(|e| Failure(format!("the queue list is invalid: {e}")))?,
        phase: Phase::Stable,
    };
    Ok(Some(with_queue_list(config, Some(&state.attributes()))))
}

impl Target<'_> {
    /// The read queues include all of a queue list, so each listed queue keeps its number.
    fn queue_of(&self, origin: Origin) -> i32 {
        if origin.source == OWN {
            origin.queue_id
        } else {
            origin.queue_id % self.closed.read_queue_nums.max(1)
        }
    }

    fn count(&self, queue_id: i32) -> u64 {
        self.queues.get(&queue_id).map_or(0, |copied| copied.count)
    }

    async fn copy_messages(&mut self, sources: &[Source<'_>], pasts: &[Past]) -> Result<(), Failure> {
        let store = &self.context.store;
        let mut spool = Spool::new(self.context.config.store_dir.clone());
        for (source, past) in pasts.iter().enumerate().skip(OWN + 1) {
            let mut on_record = |record: &Record<'_>| {
                if store.is_full() {
                    return Err(spool_failed(io::ErrorKind::StorageFull.into()));
                }
                let origin = Origin { source, queue_id: record.queue_id };
                spool.push(self.queue_of(origin), origin, record).map_err(spool_failed)
            };
            past.messages(&sources[source], &mut on_record).await?;
        }

        let mut on_record = |record: &Record<'_>| {
            self.append_spooled(&mut spool, record.queue_id, record.store_timestamp)?;
            self.append(Origin { source: OWN, queue_id: record.queue_id }, record)
        };
        pasts[OWN].messages(&sources[OWN], &mut on_record).await?;
        blocking(|| {
            spool.queue_ids().into_iter().try_for_each(|id| self.append_spooled(&mut spool, id, i64::MAX))
        })?;
        self.flush()?;

        let name = &self.closed.topic_name;
        if store.queues_of(name).iter().any(|queue| queue.next() != self.count(queue.id as i32)) {
            return Err(changed(name).into());
        }
        Ok(())
    }

    fn append_spooled(&mut self, spool: &mut Spool, queue_id: i32, until_ms: i64) -> Result<(), Failure> {
        while let Some((origin, bytes)) = spool.pop(queue_id, until_ms).map_err(spool_failed)? {
            records(&bytes).try_for_each(|record| self.append(origin, &record))?;
        }
        Ok(())
    }

    fn append(&mut self, origin: Origin, record: &Record<'_>) -> Result<(), Failure> {
        let context = self.context;
        let name = &self.closed.topic_name;
        let id = self.queue_of(origin);
        let copied = match self.queues.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            vacant => {
                let queue =
                    context.store.queue_or_create(name, id as u32).ok_or_else(|| append_error(None))?;
                vacant.or_insert(Copied { existing: queue.next(), queue, count: 0 })
            }
        };

        self.offsets.on_record(origin, record.queue_offset, id, copied.count);
        copied.count += 1;
        self.job.progress.lock().messages += 1;
        if copied.count > copied.existing {
            push(&mut self.batch, copied.queue.clone(), &restored(context, record, name, id as u32));
        } else if copied.count == copied.existing {
            let compare = |last: &Record<'_>| Ok(is_same(last, record));
            let is_same = blocking(|| with_record(&context.store, &copied.queue, copied.count - 1, compare));
            if is_same.map_err(ResponseError::failed)? == Some(false) {
                return Err(changed(name).into());
            }
        }

        if self.batch.bytes() >= BATCH_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), Failure> {
        check_unchanged(self.context, self.closed)?;
        self.job.store(self.context, &mut self.batch)
    }
}

fn spool_failed(e: io::Error) -> Failure {
    Failure(format!(
        "buffer the messages of a removed broker group: {e}; the volume needs room for them twice"
    ))
}

/// Gives the topic its archived settings, if the job has copied it.
pub fn open(context: &ArchiveContext, job: &Job) -> Result<(), ResponseError> {
    let mut copied = job.copied.lock();
    let Some((closed, opened)) = &*copied else { return Ok(()) };
    check_unchanged(context, closed)?;
    context.put_topic(opened.clone()).map_err(|e| ResponseError::unavailable(e.remark))?;
    *copied = None;
    job.progress.lock().state = RestoreState::Done;
    Ok(())
}

fn check_unchanged(context: &ArchiveContext, closed: &TopicConfig) -> Result<(), ResponseError> {
    let name = &closed.topic_name;
    if context.topics.get(name).as_deref() == Some(closed) { Ok(()) } else { Err(changed(name)) }
}

fn changed(target: &str) -> ResponseError {
    rejected(format!(
        "topic {target} or its source changed during the restore; delete the topic and restore it again, or use --as NEW"
    ))
}
