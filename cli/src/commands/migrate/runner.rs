//! The loop of every stage: poll, decide and act, until the stage completes, fails or times out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::broker::{self, Queue};
use client::{RequestError, users};
use manifest::units::format_duration;

use super::declare::Manifest;
use super::facts::{Choices, Facts, Membership, PERMISSION, Side};
use super::observe::Observer;
use super::step::{Action, Change, Step, Stopwatch, some_of};
use crate::{exit, output};

/// The poll interval is a fifth of the route time, within these bounds.
const SHORTEST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// Attempts for the first poll. Once both clusters have responded, failed polls are retried until the timeout.
const FIRST_LOOKS: u32 = 5;

/// Runs one stage.
pub struct Runner {
    pub observer: Observer,
    pub manifest: Manifest,
    /// Registration that the manifest must declare when the stage completes.
    pub ends_with: Option<Membership>,
    choices: Choices,
    timeout: Duration,
    declared: Option<Membership>,
}

impl Runner {
    pub fn new(observer: Observer, choices: Choices, timeout: Duration) -> Runner {
        Runner { observer, manifest: Manifest::Printed, ends_with: None, choices, timeout, declared: None }
    }

    /// Runs a stage that needs the backlog of the sides in `counted`.
    pub async fn run(
        &mut self,
        counted: &[Side],
        decide: impl Fn(&Facts, &Choices) -> Step,
    ) -> anyhow::Result<()> {
        let pause = (self.choices.route_time / 5).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        let (mut stopwatch, mut said, start) = (Stopwatch::default(), String::new(), Instant::now());
        let mut facts = Ok(self.first_look(counted).await?);
        let mut began = start;
        loop {
            let step = facts.map_or_else(
                |error| Step::Wait(exit::in_words(&error)),
                |facts| decide(&facts, &self.choices),
            );
            let step = stopwatch.on_step(step, began, Instant::now());
            let pause = if matches!(step, Step::Apply(_)) { SHORTEST_PAUSE } else { pause };
            let line = match step {
                Step::Done(text) => return self.finish(&text).await,
                Step::Refuse(why) => anyhow::bail!(why),
                Step::Wait(why) => format!("waiting: {why}"),
                Step::After(condition, _) => {
                    format!("waiting {} while {}", format_duration(condition.time), condition.what)
                }
                Step::Apply(actions) => self.apply(&actions).await?,
                Step::Declare(membership) => {
                    self.declare(membership).await?;
                    "waiting: the new brokers have not taken over the edit of the manifest yet".to_owned()
                }
            };
            if start.elapsed() >= self.timeout {
                let timeout = format_duration(self.timeout);
                anyhow::bail!(
                    "not done within --timeout {timeout}; repeat the command to go on. Last: {line}"
                );
            }
            if line != said {
                output::note(&line);
                said = line;
            }
            tokio::time::sleep(pause).await;
            began = Instant::now();
            facts = self.observer.look(counted, &self.choices).await;
        }
    }

    async fn first_look(&mut self, counted: &[Side]) -> anyhow::Result<Facts> {
        for _ in 1..FIRST_LOOKS {
            if let Ok(facts) = self.observer.look(counted, &self.choices).await {
                return Ok(facts);
            }
            tokio::time::sleep(SHORTEST_PAUSE).await;
        }
        self.observer.look(counted, &self.choices).await
    }

    async fn finish(&mut self, text: &str) -> anyhow::Result<()> {
        if let Some(membership) = self.ends_with.filter(|_| !matches!(self.manifest, Manifest::Printed)) {
            self.declare(membership).await?;
        }
        Ok(output::line(text)?)
    }

    async fn declare(&mut self, membership: Membership) -> anyhow::Result<()> {
        if self.declared.replace(membership) == Some(membership) {
            return Ok(());
        }
        self.manifest.declare(&self.observer.old.name_servers, membership).await
    }

    /// Sends the requests and returns a summary of them. A request without a response is decided again after the next
    /// poll.
    async fn apply(&self, actions: &[Action]) -> anyhow::Result<String> {
        let mut done: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
        for action in actions {
            let (kind, name) = action.change.subject();
            match self.send(action).await {
                Ok(()) => _ = done.entry((action.side.word(), kind)).or_default().insert(name),
                Err(RequestError::Call(error)) => return Ok(format!("waiting: set {kind} {name}: {error}")),
                Err(error) => anyhow::bail!("set {kind} {name}: {error}"),
            }
        }
        let lines =
            done.iter().map(|((side, kind), names)| format!("{side} brokers: set {kind} {}", some_of(names)));
        Ok(lines.collect::<Vec<_>>().join("\n"))
    }

    async fn send(&self, action: &Action) -> Result<(), RequestError> {
        let client = &self.observer.connections(action.side).to(&action.address).await?;
        match &action.change {
            Change::Topic(topic) => broker::create_topic(client, topic).await,
            Change::Group(group) => broker::create_group(client, group).await,
            Change::Mode(mode) => broker::set_request_mode(client, mode).await,
            Change::Offset { group, topic, queue } => {
                broker::commit_offset(client, group, Queue { topic, id: *queue }, 0).await
            }
            Change::User(user) => users::create_user(client, user, broker::TIMEOUT).await,
            Change::Acl(acl) => users::put_acl(client, acl, broker::TIMEOUT).await,
            Change::Close => broker::set_config(client, PERMISSION, "4").await,
        }
    }
}
