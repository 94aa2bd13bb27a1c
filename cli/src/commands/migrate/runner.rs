//! The loop of every stage: poll, decide and act, until the stage completes, fails or times out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::Context;
use client::broker::{self, Queue};
use client::{RequestError, namesrv, queue_layouts, users};
use manifest::units::format_duration;
use protocol::bodies::route::QueueData;

use super::declare::Manifest;
use super::observe::Observer;
use super::snapshot::{PERMISSION, Registration, Side, Snapshot, StageOptions};
use super::step::{Action, Change, Step, Stopwatch, abbreviate_list};
use crate::{exit, output};

/// The poll interval is a fifth of the route time, within these bounds.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(200);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Attempts for the first poll. Once both clusters have responded, failed polls are retried until the timeout.
const FIRST_POLL_ATTEMPTS: u32 = 5;

/// Runs one stage.
pub struct Runner {
    pub observer: Observer,
    pub manifest: Manifest,
    /// Registration that the manifest must declare when the stage completes.
    pub ends_with: Option<Registration>,
    options: StageOptions,
    timeout: Duration,
    declared: Option<Registration>,
}

impl Runner {
    pub fn new(observer: Observer, options: StageOptions, timeout: Duration) -> Runner {
        Runner { observer, manifest: Manifest::Printed, ends_with: None, options, timeout, declared: None }
    }

    /// Runs a stage that needs the backlog of the sides in `counted`.
    pub async fn run(
        &mut self,
        counted: &[Side],
        mut decide: impl FnMut(&Snapshot, &StageOptions) -> Step,
    ) -> anyhow::Result<()> {
        let pause = (self.options.route_time / 5).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        let (mut stopwatch, mut last_line, start) = (Stopwatch::default(), String::new(), Instant::now());
        let mut snapshot = Ok(self.first_poll(counted).await?);
        let mut began = start;
        loop {
            let step = snapshot.map_or_else(
                |error| Step::Wait(exit::format_error(&error)),
                |snapshot| decide(&snapshot, &self.options),
            );
            let step = stopwatch.on_step(step, began, Instant::now());
            let pause =
                if matches!(step, Step::Apply(_) | Step::Remember(_)) { MIN_POLL_INTERVAL } else { pause };
            let line = match step {
                Step::Done(text) => return self.finish(&text).await,
                Step::Fail(why) => return Err(crate::exit::Failure::with_status(1, why)),
                Step::Wait(why) => output::joined([format!("waiting: {why}")]),
                Step::After(condition, _) => {
                    let waiting =
                        format!("waiting {} while {}", format_duration(condition.time), condition.what);
                    output::joined(condition.request.into_iter().chain([waiting]))
                }
                Step::Remember(changes) => {
                    changes.write(&self.observer.new).await.context("store the record for later stages")?;
                    last_line.clone()
                }
                Step::Apply(actions) => self.apply(&actions).await?,
                Step::SetRegistration(registration) => {
                    self.declare(registration).await?;
                    "waiting: the new brokers have not applied the manifest edit yet".to_owned()
                }
            };
            if start.elapsed() >= self.timeout {
                let timeout = format_duration(self.timeout);
                anyhow::bail!(
                    "not done within --timeout {timeout}; repeat the command to continue. Last: {line}"
                );
            }
            if line != last_line {
                output::notes(&line);
                last_line = line;
            }
            tokio::time::sleep(pause).await;
            began = Instant::now();
            snapshot = self.observer.poll(counted, &self.options).await;
        }
    }

    async fn first_poll(&mut self, counted: &[Side]) -> anyhow::Result<Snapshot> {
        for _ in 1..FIRST_POLL_ATTEMPTS {
            if let Ok(snapshot) = self.observer.poll(counted, &self.options).await {
                return Ok(snapshot);
            }
            tokio::time::sleep(MIN_POLL_INTERVAL).await;
        }
        self.observer.poll(counted, &self.options).await
    }

    async fn finish(&mut self, text: &str) -> anyhow::Result<()> {
        if let Some(registration) = self.ends_with.filter(|_| !matches!(self.manifest, Manifest::Printed)) {
            self.declare(registration).await?;
        }
        Ok(output::lines(text)?)
    }

    async fn declare(&mut self, registration: Registration) -> anyhow::Result<()> {
        if self.declared.replace(registration) == Some(registration) {
            return Ok(());
        }
        self.manifest.declare(&self.observer.old.name_servers, registration).await
    }

    /// Sends the requests and returns a summary of them. A request without a response is decided again after the next
    /// poll.
    async fn apply(&mut self, actions: &[Action]) -> anyhow::Result<String> {
        let mut done: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
        for action in actions {
            let (kind, name) = action.change.subject();
            if let Change::Route { topic, queues } = &action.change {
                // A name server of RocketMQ 4 does not respond, and each timeout would prolong the pause.
                let is_whole = self.options.partly_routed.is_empty()
                    && self.send(action).await.is_ok()
                    && self.has_queues(action, topic, queues).await;
                if is_whole {
                    done.entry((action.side.as_str(), kind)).or_default().insert(name);
                } else {
                    self.options.partly_routed.insert(topic.clone());
                }
                continue;
            }

            match self.send(action).await {
                Ok(()) => _ = done.entry((action.side.as_str(), kind)).or_default().insert(name),
                Err(RequestError::Call(error)) => return Ok(format!("waiting: {kind} {name}: {error}")),
                // The operator also writes queue lists, and may have been first.
                Err(error) if matches!(action.change, Change::List(_)) => {
                    return Ok(format!("waiting: {kind} {name}: {error}"));
                }
                Err(error) => anyhow::bail!("{kind} {name}: {error}"),
            }
        }
        let lines = done
            .iter()
            .map(|((side, kind), names)| format!("{side} brokers: {kind} {}", abbreviate_list(names)));
        Ok(output::joined(lines))
    }

    /// Returns whether the name server of an action responds, and has these queues in a topic's route.
    async fn has_queues(&self, action: &Action, topic: &str, queues: &[QueueData]) -> bool {
        let connections = self.observer.connections(action.side);
        let route = async { namesrv::topic_route(&connections.to(&action.address).await?, topic).await };
        route.await.is_ok_and(|route| queues.iter().all(|wanted| route.queue_datas.contains(wanted)))
    }

    async fn send(&self, action: &Action) -> Result<(), RequestError> {
        let client = &self.observer.connections(action.side).to(&action.address).await?;
        match &action.change {
            Change::Topic(topic) | Change::Queues(topic) | Change::Permission(topic) => {
                broker::create_topic(client, topic).await
            }
            Change::Group(group) => broker::create_group(client, group).await,
            Change::Mode(mode) => broker::set_request_mode(client, mode).await,
            Change::Offset { group, topic, queue } => {
                broker::commit_offset(client, group, Queue { topic, id: *queue }, 0).await
            }
            Change::User(user) => users::create_user(client, user, broker::TIMEOUT).await,
            // Unlike an added entry, a replaced ACL may name topics that cannot exist, as Java brokers allow.
            Change::Acl(acl) => users::set_acl(client, acl, broker::TIMEOUT).await,
            Change::List(request) => queue_layouts::set(client, request).await,
            Change::Route { topic, queues } => namesrv::register_topic(client, topic, queues).await,
            Change::MakeReadOnly => broker::set_config(client, PERMISSION, "4").await,
        }
    }
}
