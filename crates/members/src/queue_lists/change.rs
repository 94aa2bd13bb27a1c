//! Makes the writes of planned changes. Before those of a move, it pauses the queues that keys leave, until they are
//! consumed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Client, Connections, broker, queue_layouts};
use futures::future::join_all;
use planner::observed::ReaderId;
use planner::queue_lists::{ChangeKind, ListChange, ListWrite};
use protocol::bodies::queue_layout::SetQueueLayout;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::codes::ResponseCode;
use queue_list::{LayoutState, is_state_attribute};
use tokio::time::{Instant, sleep};

use super::readers::{self, ClosingQueues, Pause, PauseStep, Source};
use crate::Groups;
use crate::drain::{MAX_CONCURRENT_REQUESTS, QueryError, try_join_limited};

/// How long producers pause at most for consumers that seemed nearly current.
const MAX_PAUSE: Duration = Duration::from_secs(10);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a tool may take to create a topic on the next master.
const CREATION_TIME: Duration = Duration::from_secs(1);

/// Why the change of one topic was not completed. The next plan continues or withdraws it.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ChangeError {
    #[error("{0}")]
    Request(String),
    #[error("its settings are still changing")]
    Changing,
    #[error("its producers continue, because these did not catch up within {MAX_PAUSE:?}: {}", Vec::from_iter(.0.iter().map(ReaderId::to_string)).join(", "))]
    SlowReaders(BTreeSet<ReaderId>),
}

impl From<QueryError> for ChangeError {
    fn from(error: QueryError) -> Self {
        ChangeError::Request(error.to_string())
    }
}

/// The topics whose change was not completed.
pub(crate) type Failures = BTreeMap<String, ChangeError>;

/// The ends of a topic's consumed queues, by index of the broker group and by queue.
type ConsumedEnds = BTreeMap<u32, BTreeMap<i32, i64>>;

/// Makes the changes. Safe to cancel: a pause ends by itself.
pub(crate) async fn apply(
    connections: &Connections,
    groups: &Groups,
    changes: &[ListChange],
) -> Result<Failures, QueryError> {
    let indexes =
        BTreeSet::from_iter(changes.iter().flat_map(|change| &change.writes).map(|write| write.group));
    let masters = Masters(super::connect(connections, groups, indexes).await?);

    if changes.iter().any(is_first_list_on_some_groups) {
        sleep(CREATION_TIME).await;
    }

    let mut failures = Failures::new();
    for batch in changes.chunks(MAX_CONCURRENT_REQUESTS) {
        let mut closing = ClosingQueues::new();
        for change in batch {
            for (index, queues) in change.closing_queues() {
                closing.entry(index).or_default().insert(change.topic.clone(), queues);
            }
        }

        let mut sources = readers::sources(connections, groups, closing).await?;
        let late = await_mqtt_sessions(&sources, batch).await?;
        sources.iter_mut().for_each(|source| source.queues.retain(|topic, _| !late.contains(topic)));

        let ready = batch.iter().filter(|change| !late.contains(&change.topic)).collect();
        failures.extend(masters.write_when_consumed(&mut sources, ready).await?);
        let slow = ChangeError::SlowReaders([ReaderId::MqttSessions].into());
        failures.extend(late.into_iter().map(|topic| (topic, slow.clone())));
    }
    Ok(failures)
}

/// Returns the topics whose MQTT sessions do not catch up in time. A session may only seem late, because it stores its
/// position rarely. Producers continue while that is found out.
async fn await_mqtt_sessions(
    sources: &[Source],
    changes: &[ListChange],
) -> Result<BTreeSet<String>, QueryError> {
    let deadline = Instant::now() + MAX_PAUSE;
    let ignoring = changes.iter().filter(|change| change.ignored_readers.contains(&ReaderId::MqttSessions));
    let ignored = BTreeSet::from_iter(ignoring.map(|change| &change.topic));

    loop {
        let late = try_join_limited(sources.iter().map(Source::late_for_mqtt)).await?.into_iter().flatten();
        let late = BTreeSet::from_iter(late.filter(|topic| !ignored.contains(topic)));
        if late.is_empty() || Instant::now() >= deadline {
            return Ok(late);
        }
        sleep(RENEWAL_INTERVAL).await;
    }
}

fn pauses_of(sources: &[Source], is_wanted: impl Fn(&String) -> bool) -> Vec<Pause> {
    let mut pauses = Vec::new();
    for source in sources {
        pauses.extend(
            source.queues.keys().filter(|topic| is_wanted(topic)).map(|topic| source.pause_of(topic)),
        );
    }
    pauses
}

/// Sends every request, also if one fails: a master ends its pause with the seal, while others still need theirs.
async fn request_all(pauses: &[Pause], step: PauseStep) -> Result<(), QueryError> {
    join_all(pauses.iter().map(|pause| pause.request(step))).await.into_iter().collect()
}

/// Keeps the queues paused while `work` runs. If a renewal fails, the master refuses the seal.
async fn while_paused<T>(pauses: &[Pause], work: impl Future<Output = T>) -> T {
    let renew = async {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            let _ = request_all(pauses, PauseStep::Renew).await;
        }
    };
    tokio::select! {
        result = work => result,
        result = renew => result,
    }
}

/// Such a topic may be in the middle of its creation. A list without its other queues would have to be rebuilt.
fn is_first_list_on_some_groups(change: &ListChange) -> bool {
    let mut states = change.writes.iter().filter_map(|write| write.state.as_ref());
    change.kind == ChangeKind::Fix && states.any(is_declared_without_queues)
}

fn is_declared_without_queues(state: &LayoutState) -> bool {
    state.current.declared.get(&state.group) == Some(&0)
}

/// Connections by index of the broker group.
struct Masters(BTreeMap<u32, Client>);

impl Masters {
    /// Makes the writes of each change as soon as its closing queues are consumed. After an error, the pauses end
    /// with their lease.
    async fn write_when_consumed(
        &self,
        sources: &mut [Source],
        mut pending: Vec<&ListChange>,
    ) -> Result<Failures, QueryError> {
        let deadline = Instant::now() + MAX_PAUSE;
        let mut failures = Failures::new();
        let mut step = PauseStep::Start;

        while !pending.is_empty() {
            let pauses = pauses_of(sources, |_| true);
            request_all(&pauses, step).await?;
            step = PauseStep::Renew;
            let backlogs =
                while_paused(&pauses, try_join_limited(sources.iter_mut().map(Source::backlogs))).await?;

            let mut ready = Vec::new();
            for change in std::mem::take(&mut pending) {
                let mut ends = ConsumedEnds::new();
                let mut awaited = BTreeSet::new();
                for (source, backlogs) in sources.iter().zip(&backlogs) {
                    let Some(backlog) = backlogs.get(&change.topic) else { continue };
                    ends.insert(source.index, backlog.ends.clone());
                    awaited.extend(
                        backlog
                            .readers
                            .keys()
                            .filter(|name| !change.ignored_readers.contains(*name))
                            .cloned(),
                    );
                }

                if awaited.is_empty() {
                    ready.push((change, ends));
                } else if Instant::now() < deadline {
                    pending.push(change);
                } else {
                    failures.insert(change.topic.clone(), ChangeError::SlowReaders(awaited));
                }
            }

            let writes = join_all(ready.iter().map(|(change, ends)| self.write_all(change, ends)));
            let results = while_paused(&pauses, writes).await;
            for ((change, _), result) in ready.iter().zip(results) {
                failures.extend(result.err().map(|error| (change.topic.clone(), error)));
            }

            let is_pending = |topic: &String| pending.iter().any(|change| change.topic == *topic);
            let ended = pauses_of(sources, |topic| !is_pending(topic));
            sources.iter_mut().for_each(|source| source.queues.retain(|topic, _| is_pending(topic)));
            let _ = request_all(&ended, PauseStep::End).await;
            if !pending.is_empty() {
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(failures)
    }

    async fn write_all(&self, change: &ListChange, ends: &ConsumedEnds) -> Result<(), ChangeError> {
        if change.kind == ChangeKind::Fix {
            for write in &change.writes {
                if write.state.as_ref().is_some_and(is_declared_without_queues)
                    && self.has_write_queues(change, write).await?
                {
                    return Err(ChangeError::Changing);
                }
            }
        }

        for write in &change.writes {
            let is_seal = write.state.as_ref().is_some_and(LayoutState::is_sealed);
            let request = SetQueueLayout {
                topic: change.topic.clone(),
                expected: write.expected.as_ref().map(LayoutState::attributes).unwrap_or_default(),
                state: write.state.as_ref().map(LayoutState::attributes).unwrap_or_default(),
                consumed_ends: ends.get(&write.group).filter(|_| is_seal).cloned().unwrap_or_default(),
                create: if write.creates { self.template(&change.topic).await? } else { None },
            };

            queue_layouts::set(&self.0[&write.group], &request).await.map_err(QueryError::from)?;
        }
        Ok(())
    }

    async fn has_write_queues(&self, change: &ListChange, write: &ListWrite) -> Result<bool, QueryError> {
        let config = topic(&self.0[&write.group], &change.topic).await?;
        Ok(config.is_some_and(|config| config.write_queue_nums > 0 && perm::is_writeable(config.perm)))
    }

    /// Returns the topic's settings without queues, or `None` if it was deleted meanwhile.
    async fn template(&self, name: &str) -> Result<Option<TopicConfig>, QueryError> {
        for master in self.0.values() {
            if let Some(mut config) = topic(master, name).await? {
                config.attributes.retain(|key, _| !is_state_attribute(key));
                return Ok(Some(TopicConfig { read_queue_nums: 0, write_queue_nums: 0, ..config }));
            }
        }
        Ok(None)
    }
}

async fn topic(master: &Client, name: &str) -> Result<Option<TopicConfig>, QueryError> {
    match broker::topic_config(master, name).await {
        Err(error) if error.response_code() == Some(ResponseCode::TOPIC_NOT_EXIST) => Ok(None),
        result => Ok(Some(result?)),
    }
}
