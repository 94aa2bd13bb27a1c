//! RESTORE_TOPIC (19051): the jobs of a master that bring a topic's messages back from the archive. A job lasts for one
//! role generation, and only the topic records its progress, so any master can resume it.
//!
//! - `source`: the archive of this or a removed broker group; `past`: the topic as it was there at a time
//! - `gaps`: which of its messages that archive may lack
//! - `copy`: creates it again, with `spool` to merge the sources and `offsets` for its consumer groups
//! - `stranded`: sends what a displaced site had

mod copy;
mod gaps;
mod offsets;
mod past;
mod source;
mod spool;
mod stranded;

use std::sync::Arc;
use std::time::{Duration, Instant};

use archive::{Group, State};
use daemon::tasks::named;
use parking_lot::Mutex;
use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::{
    ALL_TOPICS, RESTORING, RestoreState, RestoreTask, StrandedAction, TopicRestore,
};
use protocol::codes::ResponseCode;
use protocol::message::{NewRecord, Record, SYS_TRANSACTION};
use protocol::mqtt::names::DEFAULT_TOPIC;
use protocol::names::HIDDEN_TOPICS;
use protocol::requests::RestoreTopic;
use store::Batch;
use tokio::task::JoinSet;
use tracing::{info, warn};

use super::ArchiveContext;
use super::restores::{Job, Order};
use crate::base::clock::blocking;
use crate::base::error::{ResponseError, append_error};
use crate::catalog::tables::topics::check_name;
use crate::log::archive::View;
use crate::log::writes::append::append;
use crate::log::writes::checks;
use crate::log::writes::copy::copy_to;
use crate::messaging::mqtt;

/// Maximum jobs that run at once.
const MAX_RUNNING: usize = 4;
/// With more jobs than this, the results of those that have ended are dropped.
const MAX_JOBS: usize = 64;
/// A job waits while this much of the log is not durable, so that the sends behind it do not time out.
const MAX_UNCONFIRMED_BYTES: u64 = 4 << 20;
const DURABLE_TIMEOUT: Duration = Duration::from_secs(60);
const DURABLE_POLL: Duration = Duration::from_millis(2);

/// Why a job failed, with the remedy.
struct Failure(String);

impl From<archive::Error> for Failure {
    fn from(e: archive::Error) -> Failure {
        Failure(e.to_string())
    }
}

impl From<ResponseError> for Failure {
    fn from(e: ResponseError) -> Failure {
        Failure(e.remark)
    }
}

/// Performs a step of a restore, and returns its progress. A job that this master does not have is started.
pub fn on_request(context: &ArchiveContext, r: &RestoreTopic<'_>) -> Result<TopicRestore, ResponseError> {
    let task = r.task.as_deref().map(serde_json::from_str).transpose();
    let order = Order {
        task: task.map_err(|e| ResponseError::invalid(format!("the task is invalid: {e}")))?,
        topic: r.topic.to_string(),
        target: r.target.to_string(),
        time_ms: r.time_ms,
        is_stranded: r.stranded,
        is_forced: r.force,
        generation: context.store.role_generation(),
    };
    check(context, &order, &r.step)?;

    let restores = &context.archive_work.restores;
    let mut jobs = restores.jobs.lock();
    jobs.retain(|_, job| job.order.generation == order.generation);
    if jobs.values().any(|job| job.is_running() && job.order.overlaps(&order)) {
        return Err(ResponseError::busy("stranded messages are being sent; wait for that"));
    }

    let is_start = r.step == "start" || r.step == "run";
    if let Some(job) = jobs.get(&order.key()).cloned() {
        if job.order == order && (!is_start || job.is_running()) {
            drop(jobs);
            if r.step == "open" {
                copy::open(context, &job)?;
            }
            return Ok(job.progress.lock().clone());
        }
        if job.is_running() {
            return Err(rejected(format!("another restore into topic {} is running; wait for it", r.target)));
        }
    }

    // Polls are not audited, so they must not start anything.
    if r.step == "poll" {
        return Ok(TopicRestore::default());
    }
    let is_open = |config: Arc<TopicConfig>| !config.attributes.contains_key(RESTORING);
    if !r.stranded && !order.only_reads() && context.topics.get(&r.target).is_some_and(is_open) {
        return Ok(TopicRestore { state: RestoreState::Exists, ..TopicRestore::default() });
    }
    if jobs.values().filter(|job| job.is_running()).count() >= MAX_RUNNING {
        return Err(rejected(format!("{MAX_RUNNING} restores are running; wait for one of them")));
    }

    if jobs.len() >= MAX_JOBS {
        jobs.retain(|_, job| job.is_running());
    }
    let progress = TopicRestore { state: RestoreState::Running, ..TopicRestore::default() };
    let job = Arc::new(Job { order, progress: Mutex::new(progress.clone()), copied: Mutex::default() });
    jobs.insert(job.order.key(), job.clone());
    restores.queued.lock().push(job);
    restores.wake.notify_one();
    Ok(progress)
}

fn rejected(why: String) -> ResponseError {
    ResponseError::new(ResponseCode::ILLEGAL_OPERATION, why)
}

fn check(context: &ArchiveContext, order: &Order, step: &str) -> Result<(), ResponseError> {
    if !["start", "run", "poll", "open"].contains(&step) {
        return Err(ResponseError::invalid(format!("step {step} is not start, run, poll or open")));
    }
    let fits_task = match order.task {
        Some(RestoreTask::Stranded { action: StrandedAction::Discard { .. }, .. }) => {
            order.topic == ALL_TOPICS
        }
        Some(RestoreTask::Stranded { .. }) => order.is_stranded,
        Some(RestoreTask::Inspect { .. } | RestoreTask::Copy { .. }) => !order.is_stranded,
        Some(RestoreTask::Groups) | None => true,
    };
    if !fits_task {
        return Err(ResponseError::invalid("the task does not fit the fields topic and stranded"));
    }

    let names = [&order.topic, &order.target];
    let is_for_all = order.is_stranded && order.task.is_some() && names == [ALL_TOPICS; 2];
    for name in names.into_iter().filter(|_| !is_for_all) {
        check_name(name).map_err(ResponseError::invalid)?;
        if context.topics.is_system(name) || HIDDEN_TOPICS.contains(&name.as_str()) {
            return Err(rejected(format!("{name} is a system topic, which cannot be restored")));
        }
    }
    // A topic is unreadable while it is restored, so subscribers would skip what MQTT clients publish meanwhile.
    if order.target == DEFAULT_TOPIC && !order.is_stranded && mqtt::journal::exists(&context.store) {
        return Err(rejected(format!(
            "topic {DEFAULT_TOPIC} stores new MQTT messages, so it cannot be replaced; restore with --as NEW"
        )));
    }

    if !context.is_master_in(order.generation) || context.is_stopping() {
        return Err(ResponseError::no_longer_master());
    }
    match context.archive.view() {
        View::Off => Err(rejected("the cluster has no archive; add spec.archive to its manifest".to_owned())),
        View::Unknown => {
            Err(ResponseError::unavailable("the archive is not readable; see gantry archive status"))
        }
        View::Known { .. } => Ok(()),
    }
}

/// Runs the jobs on the archive's threads. They end when this future is dropped.
pub async fn run(context: Arc<ArchiveContext>) {
    let restores = &context.archive_work.restores;
    let mut tasks = JoinSet::new();
    loop {
        restores.wake.notified().await;
        while tasks.try_join_next().is_some() {}
        for job in std::mem::take(&mut *restores.queued.lock()) {
            tasks.spawn_on(named("topic-restore", job.run(context.clone())), context.archive.runtime());
        }
    }
}

/// Returns the latest state of the archive.
fn view(context: &ArchiveContext) -> Result<(Group, Arc<State>), Failure> {
    match context.archive.view() {
        View::Known { group, state } => Ok((group, state)),
        _ => Err(Failure("the archive is no longer readable; see gantry archive status".to_owned())),
    }
}

/// Returns a record for another queue, with the same keys and born time.
fn restored<'a>(
    context: &ArchiveContext,
    record: &Record<'a>,
    topic: &'a str,
    queue_id: u32,
) -> NewRecord<'a> {
    let sys_flag = record.sys_flag & !SYS_TRANSACTION;
    NewRecord { sys_flag, store_host: context.address(), ..copy_to(record, topic, queue_id as i32) }
}

/// Returns whether one record is a copy of the other.
fn is_same(one: &Record<'_>, other: &Record<'_>) -> bool {
    (one.born_timestamp, one.body) == (other.born_timestamp, other.body)
}

impl Job {
    fn is_running(&self) -> bool {
        self.progress.lock().state == RestoreState::Running
    }

    async fn run(self: Arc<Job>, context: Arc<ArchiveContext>) {
        let Order { topic, target, generation, .. } = &self.order;
        let result = self.perform(&context).await;

        let mut progress = self.progress.lock();
        progress.state = match result {
            Ok(state) if self.order.only_reads() => state,
            Ok(state) => {
                info!(topic, target, ?state, messages = progress.messages, "restore from the archive");
                state
            }
            // The next master resumes it.
            Err(_) if !context.is_master_in(*generation) || context.is_stopping() => RestoreState::Unknown,
            Err(Failure(error)) => {
                warn!(topic, target, "the restore from the archive failed: {error}");
                progress.error = error;
                RestoreState::Failed
            }
        };
    }

    async fn perform(&self, context: &ArchiveContext) -> Result<RestoreState, Failure> {
        let groups = view(context)?.0.archive().groups().await?;
        self.progress.lock().archived_groups = groups;

        match &self.order.task {
            Some(RestoreTask::Groups) => past::list_groups(context, self).await,
            Some(RestoreTask::Inspect { source }) => past::inspect(context, self, source).await,
            Some(RestoreTask::Copy { removed, layout }) => {
                copy::copy(context, self, removed, layout.as_deref()).await
            }
            Some(RestoreTask::Stranded { source, action }) => {
                stranded::run(context, self, source, action).await
            }
            None if self.order.is_stranded => {
                stranded::run(context, self, &context.config.name, &StrandedAction::Send).await
            }
            None => copy::copy(context, self, &[], None).await,
        }
    }

    /// Returns the objects of a broker group. The name comes from the request, so it must be one of the archive's.
    fn group(&self, context: &ArchiveContext, name: &str) -> Result<Group, Failure> {
        if name != context.config.name
            && !self.progress.lock().archived_groups.iter().any(|known| known == name)
        {
            return Err(Failure(format!("the archive has no objects of {name}; put them back from a copy")));
        }
        Ok(view(context)?.0.archive().group(name))
    }

    /// Appends a batch and clears it.
    fn store(&self, context: &ArchiveContext, batch: &mut Batch) -> Result<(), Failure> {
        batch.set_role_generation(self.order.generation);
        if !batch.is_empty() {
            checks::check_role(context)?;
            let appended = blocking(|| append(context, batch, Instant::now()));
            if appended.stored < batch.len() {
                return Err(append_error(appended.failure.as_ref()).into());
            }
        }

        batch.clear();
        self.await_durable(context, context.store.written().saturating_sub(MAX_UNCONFIRMED_BYTES))
    }

    /// Blocks until the log up to `end` is flushed, and on as many replicas as a send needs.
    fn await_durable(&self, context: &ArchiveContext, end: u64) -> Result<(), Failure> {
        let store = &context.store;
        let master = context.role.master();
        let began = Instant::now();
        store.request_flush(end);

        loop {
            let replicated = match context.live.load().required_acks() {
                members if members > 1 && master.confirmer().is_none() => master.confirmed_by(members),
                _ => store.confirmed(),
            };
            if !context.is_master_in(self.order.generation) || context.is_stopping() {
                return Err(ResponseError::no_longer_master().into());
            }
            if replicated.min(store.flushed_offset()) >= end {
                return Ok(());
            }
            if began.elapsed() >= DURABLE_TIMEOUT {
                return Err(Failure(
                    "the messages are not flushed and replicated; see gantry status".to_owned(),
                ));
            }
            blocking(|| std::thread::sleep(DURABLE_POLL));
        }
    }
}
