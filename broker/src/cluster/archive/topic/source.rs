//! The archive that a job reads: that of the master's own broker group, or that of a removed one.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

use archive::state::Timeline;
use archive::{Group, Journal, State, chunk, reader};
use protocol::message::Record;

use super::{Failure, Job, view};
use crate::cluster::archive::ArchiveContext;
use crate::log::archive::View;

/// More than the longest interval between uploads.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(360);
const ROLE_POLL: Duration = Duration::from_secs(1);

/// Receives records, those of each queue in order.
pub type Each<'a> = dyn FnMut(&Record<'_>) -> Result<(), Failure> + Send + 'a;

/// One broker group's archive.
pub struct Source<'a> {
    pub context: &'a ArchiveContext,
    pub job: &'a Job,
    /// No one writes to it any more, so its journal is read once.
    removed: Option<(Group, Arc<State>)>,
}

impl<'a> Source<'a> {
    pub fn own(context: &'a ArchiveContext, job: &'a Job) -> Source<'a> {
        Source { context, job, removed: None }
    }

    pub async fn named(context: &'a ArchiveContext, job: &'a Job, name: &str) -> Result<Source<'a>, Failure> {
        if name == context.config.name {
            return Ok(Source::own(context, job));
        }

        let group = job.group(context, name)?;
        let journal = Journal::load_intact(group.clone()).await?;
        journal.check_reaches(job.order.time_ms)?;
        let state = journal.state().clone();
        Ok(Source { context, job, removed: Some((group, state)) })
    }

    pub fn is_own(&self) -> bool {
        self.removed.is_none()
    }

    /// Returns its latest state.
    pub fn view(&self) -> Result<(Group, Arc<State>), Failure> {
        self.removed.clone().map_or_else(|| view(self.context), Ok)
    }

    /// Returns its state once this master has archived its log up to `end`.
    pub async fn await_upload(&self, end: u64) -> Result<Arc<State>, Failure> {
        let context = self.context;
        let epoch = context.role.grant().epoch;
        // Before this master's fence, the archive may have another master's records at the same offsets.
        let has_it = |view: &View| {
            matches!(view, View::Known { state, .. }
                if state.timeline.end >= end && state.term().is_some_and(|term| term.epoch == epoch))
        };

        let mut views = context.archive.views();
        let began = tokio::time::Instant::now();
        while self.is_own() && tokio::time::timeout(ROLE_POLL, views.wait_for(has_it)).await.is_err() {
            self.job.await_durable(context, 0)?;
            if began.elapsed() >= UPLOAD_TIMEOUT {
                let why = "the archive lacks the newest messages; see gantry archive status, and repeat the command";
                return Err(Failure(why.to_owned()));
            }
        }

        self.job.await_durable(context, 0)?;
        Ok(self.view()?.1)
    }

    /// Passes the records in a range of a timeline to `each`, and counts the range as the job's progress.
    pub async fn scan(&self, timeline: u64, range: Range<u64>, each: &mut Each<'_>) -> Result<(), Failure> {
        let job = self.job;
        job.progress.lock().total_bytes += range.end.saturating_sub(range.start);

        let mut at = range.start;
        while at < range.end {
            // For each extent again, because packs replace chunks while a long job runs.
            let (group, state) = self.view()?;
            let timeline = find_timeline(&state, timeline)?;
            let extent = timeline.extents.get(timeline.extents.partition_point(|extent| extent.to <= at));
            let to = extent.map_or(range.end, |extent| extent.to.min(range.end));

            let mut failure = None;
            let mut sink = |_, bytes: &[u8]| {
                job.progress.lock().read_bytes += bytes.len() as u64;
                failure = records(bytes).try_for_each(|record| each(&record)).err();
                Ok(if failure.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            };
            reader::read_log(&group, timeline, at..to, &mut sink).await?;
            failure.map_or(Ok(()), Err)?;

            job.await_durable(self.context, 0)?;
            at = to;
        }
        Ok(())
    }
}

/// Returns the records in a part of a log.
pub fn records(bytes: &[u8]) -> impl Iterator<Item = Record<'_>> {
    chunk::items(bytes).filter_map(|(_, record)| record)
}

pub fn expired() -> Failure {
    Failure("that time has left the archive's window".to_owned())
}

/// Returns the timeline that a job reads. Retention may remove it while the job runs.
pub(super) fn find_timeline(state: &State, id: u64) -> Result<&Timeline, Failure> {
    state.timelines().find(|known| known.id == id).ok_or_else(expired)
}
