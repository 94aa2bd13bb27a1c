//! Starts restore jobs on masters, and follows them through failovers.

use std::time::{Duration, Instant};

use admin::AdminError;
use admin::broker_groups::{BrokerGroup, broker_groups};
use admin::format::count;
use anyhow::{Context, ensure};
use client::routes::Routes;
use protocol::bodies::topic_restore::{RestoreState, RestoreTask, TopicRestore};
use protocol::codes::ResponseCode;
use protocol::requests::RestoreTopic;
use serde_json::json;

use super::OPERATION;
use crate::storage;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a broker group may be without a master.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

/// A request, and the broker groups that work on it.
pub struct Restore<'a> {
    pub routes: Routes,
    /// In the order of their names.
    pub groups: Vec<BrokerGroup>,
    pub request: RestoreTopic<'a>,
}

/// The job of one master.
pub struct Job {
    /// The broker group whose archive it reads.
    pub name: String,
    pub task: Option<RestoreTask>,
    pub progress: TopicRestore,
    group: BrokerGroup,
    answered_at: Instant,
}

impl Restore<'_> {
    pub fn running(&self, name: &str) -> Option<&BrokerGroup> {
        self.groups.iter().find(|group| group.name == name)
    }

    /// Returns the broker groups of the archive that do not run.
    pub async fn removed_groups(&self) -> anyhow::Result<Vec<String>> {
        let first = self.groups.first().context("no broker group is registered; see gantry status")?;
        let progress = self.run(first, Some(RestoreTask::Groups)).await?.progress;

        ensure!(progress.state != RestoreState::Failed, "{}", progress.error);
        Ok(progress.archived_groups.into_iter().filter(|name| self.running(name).is_none()).collect())
    }

    /// Runs one job to its end.
    pub async fn run(&self, group: &BrokerGroup, task: Option<RestoreTask>) -> anyhow::Result<Job> {
        let mut job = Job::new(group, task);
        self.follow(std::slice::from_mut(&mut job)).await?;
        Ok(job)
    }

    /// Returns once every job has ended. A new master knows no job, and resumes it when it is started again.
    pub async fn follow(&self, jobs: &mut [Job]) -> anyhow::Result<()> {
        use RestoreState::{Copied, Done, Exists, Failed, Running, Unknown};
        let bar = storage::byte_progress();
        let mut is_opening = false;

        loop {
            for job in jobs.iter_mut() {
                let step = match job.progress.state {
                    Unknown if job.task.is_some() => "run",
                    Unknown => "start",
                    Running => "poll",
                    Copied if is_opening => "open",
                    _ => continue,
                };
                let before = job.progress.clone();
                let task = job.task.as_ref().map(|task| json!(task).to_string().into());
                job.ask(&self.routes, &RestoreTopic { step: step.into(), task, ..self.request.clone() })
                    .await?;
                // The response to an earlier `open` was lost.
                if is_opening && job.progress.state == Exists {
                    job.progress = TopicRestore { state: Done, ..before };
                }
            }

            let sum = |of: fn(&TopicRestore) -> u64| jobs.iter().map(|job| of(&job.progress)).sum::<u64>();
            bar.set_message(format!("{},", count(sum(|job| job.messages) as i64, "message")));
            storage::advance(&bar, sum(|job| job.read_bytes), sum(|job| job.total_bytes));

            let has = |state| jobs.iter().any(|job| job.progress.state == state);
            if !has(Unknown) && !has(Running) {
                if has(Failed) || !has(Copied) {
                    return Ok(());
                }
                is_opening = true;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Job {
    pub fn new(group: &BrokerGroup, task: Option<RestoreTask>) -> Job {
        let name = match &task {
            Some(RestoreTask::Inspect { source } | RestoreTask::Stranded { source, .. }) => source.clone(),
            _ => group.name.clone(),
        };
        Job {
            name,
            task,
            progress: TopicRestore::default(),
            group: group.clone(),
            answered_at: Instant::now(),
        }
    }

    /// Returns the removed broker groups whose messages it copies too.
    pub fn removed(&self) -> &[String] {
        if let Some(RestoreTask::Copy { removed, .. }) = &self.task { removed } else { &[] }
    }

    /// Returns its error, if it has failed.
    pub fn failure(&self) -> Option<String> {
        (self.progress.state == RestoreState::Failed)
            .then(|| format!("{}: {}", self.name, self.progress.error))
    }

    /// Updates the progress. Leaves it unchanged while the broker group has no master.
    async fn ask(&mut self, routes: &Routes, request: &RestoreTopic<'_>) -> anyhow::Result<()> {
        let ask = async |client| client::archive::restore_topic(&client, request).await;
        let error = match self.group.call_master(routes.connections(), OPERATION, ask).await {
            Ok(progress) => {
                self.progress = progress;
                self.answered_at = Instant::now();
                return Ok(());
            }
            Err(error) => error,
        };

        let is_temporary = response_code(&error).is_none_or(|code| {
            [ResponseCode::SERVICE_NOT_AVAILABLE, ResponseCode::SYSTEM_BUSY].contains(&code)
        });
        if !is_temporary {
            return Err(error.into());
        }
        if self.answered_at.elapsed() >= FAILOVER_TIMEOUT {
            return Err(error).context("the restore is unfinished; run the command again to continue it");
        }

        let groups = broker_groups(routes).await.unwrap_or_default();
        if let Some(group) = groups.into_iter().find(|group| group.name == self.group.name) {
            self.group = group;
        }
        Ok(())
    }
}

pub fn response_code(error: &AdminError) -> Option<ResponseCode> {
    if let AdminError::Server { source, .. } = error { source.response_code() } else { None }
}
