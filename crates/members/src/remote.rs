//! The [`Members`] implementation for real clusters: HTTP to admin ports and the remoting protocol for everything else,
//! with timeouts and concurrency limits.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::{Connections, namesrv};
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use planner::observed::{
    ExclusiveMetadata, GroupState, IdleGroup, LateReader, Observation, ObservedBroker, ObservedController,
    ObservedDrain, ObservedTopics, ReaderId,
};
use planner::queue_lists::ListChange;
use planner::step::ControllerCommand;
use protocol::bodies::route::MASTER_ID;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use tracing::debug;

use crate::admin_port::AdminPorts;
use crate::copying::{self, CopyError};
use crate::drain::remaining::{Idle, Outstanding, Reader, outstanding};
use crate::drain::{self, Inspection, ProducerRoutes, QueryError};
use crate::idle::IdleTimes;
use crate::queue_lists::change::{self, ChangeError};
use crate::queue_lists::retries::Retries;
use crate::queue_lists::{observe, readers};
use crate::{AdminPort, Caller, DrainTarget, Group, Groups, Members, MetadataCopy, NameServer, UpdateError};

/// The timeout of a drain check or a metadata comparison, including the wait for a permit.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for a name server's list of brokers. A lost name server delays each reconcile by this time.
const LIST_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for creating topics and groups. The next reconcile creates the rest.
const COPY_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of concurrent calls to admin ports. After the loss of a node, each of a hundred clusters has a few
/// that wait for their timeout.
const MAX_CONCURRENT_CALLS: usize = 512;
/// The maximum number of concurrent long polls. Each controller has one.
const MAX_LONG_POLLS: usize = 2_560;
/// The maximum number of concurrent drain checks, comparisons and copies.
const MAX_CONCURRENT_CHECKS: usize = 4;
/// How many times a broker that seems empty is checked, until its commit log is unchanged during a check.
const MAX_EMPTY_CHECKS: usize = 3;

/// A client for the members of real clusters. Clones share the concurrency limits and the idle times.
#[derive(Clone)]
pub struct RemoteMembers {
    ports: AdminPorts,
    /// A separate limit, so that long polls do not block other calls.
    long_polls: AdminPorts,
    checks: Arc<Semaphore>,
    idle: Arc<Mutex<IdleTimes>>,
    retries: Arc<Mutex<Retries>>,
}

impl RemoteMembers {
    /// Creates a client. One per process is enough.
    pub fn new() -> Self {
        Self {
            ports: AdminPorts::new(MAX_CONCURRENT_CALLS),
            long_polls: AdminPorts::new(MAX_LONG_POLLS),
            checks: Arc::new(Semaphore::new(MAX_CONCURRENT_CHECKS)),
            idle: Arc::default(),
            retries: Arc::default(),
        }
    }

    /// Runs `work` under the concurrency limit and a timeout, with new connections. They are not reused, because they
    /// are needed only about every 30 s, and the address may belong to another pod by then.
    async fn bounded<T>(
        &self,
        caller: &Caller,
        time_limit: Duration,
        work: impl AsyncFnOnce(Connections) -> T,
    ) -> Result<T, String> {
        let task = async {
            let _permit = self.checks.acquire().await.map_err(|error| error.to_string())?;
            Ok(work(caller.connections()).await)
        };
        timeout(time_limit, task).await.map_err(|_| format!("not done within {}s", time_limit.as_secs()))?
    }

    async fn observe_masters(&self, at: NameServer) -> Observation<BTreeSet<String>> {
        let query = async {
            let client = at.caller.connections().to(&at.address.to_string()).await;
            let client = client.map_err(|error| error.to_string())?;
            namesrv::cluster_info(&client).await.map_err(|error| error.to_string())
        };

        match self.ports.bounded(LIST_TIMEOUT, query).await {
            Ok(info) => {
                let groups = info.broker_addr_table.into_values();
                let with_master = groups.filter(|group| group.broker_addrs.contains_key(&MASTER_ID));
                Observation::Known(with_master.map(|group| group.broker_name).collect())
            }
            Err(why) => {
                debug!(address = %at.address, "no list of brokers: {why}");
                Observation::Unknown
            }
        }
    }

    async fn observe_topics(&self, groups: Groups) -> ObservedTopics {
        let mut topics = observe::topics(&groups.caller.connections(), &groups).await;
        let closing = readers::closing_queues(&topics);
        let is_known = |group: &Group| {
            group.state == GroupState::Joining
                || topics.masters.get(&group.index).is_some_and(|master| master.known().is_some())
        };
        if closing.is_empty() || !groups.running().all(is_known) {
            return topics;
        }

        let checked = self.bounded(&groups.caller, CHECK_TIMEOUT, async |connections| {
            let sources =
                readers::sources(&connections, &groups, closing).await.map_err(|error| error.to_string())?;
            readers::late(&sources).await.map_err(|error| error.to_string())
        });
        let cluster = &groups.cluster;
        let late = checked
            .await
            .flatten()
            .inspect_err(|why| debug!(cluster, "cannot check the readers of moving keys: {why}"));

        for (topic, readers) in late.unwrap_or_default() {
            if let Some(readers) = self.late_readers(cluster, &topic, readers) {
                topics.late_readers.insert(topic, readers);
            }
        }
        topics
    }

    /// Adds what earlier checks and attempts have found. Returns `None` while a failed move must not be repeated.
    fn late_readers(
        &self,
        cluster: &str,
        topic: &str,
        readers: BTreeMap<ReaderId, Reader>,
    ) -> Option<Vec<LateReader>> {
        let now = Instant::now();
        let offline = readers.iter().filter(|(_, reader)| !reader.is_connected);
        let offline =
            offline.map(|(name, at)| (name.clone(), Idle { remaining: at.unread, consumed: at.consumed }));
        // The space keeps the key apart from the broker names of drains.
        let times = self.idle.lock().record((cluster, &format!("topic {topic}")), &offline.collect(), now);

        let mut names = BTreeSet::from_iter(readers.into_keys());
        match self.retries.lock().delay_of(cluster, topic, now) {
            Some(slow) if slow.is_empty() => return None,
            slow => names.extend(slow.into_iter().flatten().cloned()),
        }
        Some(
            names
                .into_iter()
                .map(|reader| LateReader { offline_for: times.get(&reader).copied(), reader })
                .collect(),
        )
    }

    async fn apply_list_changes(&self, groups: Groups, changes: Vec<ListChange>) -> BTreeMap<String, String> {
        let applied = self.bounded(&groups.caller, COPY_TIMEOUT, async |connections| {
            change::apply(&connections, &groups, &changes).await.map_err(|error| error.to_string())
        });
        let failures = applied.await.flatten().unwrap_or_else(|why| {
            changes.iter().map(|change| (change.topic.clone(), ChangeError::Request(why.clone()))).collect()
        });

        for change in changes.iter().filter(|change| change.closing_queues().next().is_some()) {
            if let Some(error) = failures.get(&change.topic) {
                self.retries.lock().on_failure(&groups.cluster, &change.topic, error, Instant::now());
            }
        }
        let describe =
            |topic: &str, error| format!("change the queue list of topic {topic}: {error}; retrying");
        failures.into_iter().map(|(topic, error)| (topic.clone(), describe(&topic, error))).collect()
    }

    async fn observe_drain(&self, draining: DrainTarget) -> Observation<ObservedDrain> {
        let checked = self.bounded(&draining.caller, CHECK_TIMEOUT, async |connections| {
            let outstanding = stable_count(|| drain::inspect(&connections, &draining));
            let outstanding = outstanding.await.map_err(|error| error.to_string())?;
            let exclusive = copying::exclusive_metadata(&connections, &draining).await;
            let exclusive = exclusive.map_err(|error| error.to_string())?;
            let routes = drain::producer_routes(&connections, &draining).await;
            let unmoved = drain::losses::unmoved(&connections, &draining, &outstanding).await;
            let unmoved = unmoved.map_err(|error| error.to_string())?;
            // Last, so that the archive has everything that was counted above.
            let archived = drain::archived::inspect(&connections, &draining.master).await;
            let archived = archived.map_err(|error| error.to_string())?;

            let exclusive = ExclusiveMetadata {
                topics: exclusive.topics.into_iter().map(|topic| topic.topic_name).collect(),
                groups: exclusive.groups.into_iter().map(|group| group.group_name).collect(),
                dead_letters: outstanding.dead_letters,
                has_loss_counts: unmoved.is_some(),
            };
            Ok::<_, String>((outstanding, routes, exclusive, archived))
        });
        let (group, cluster) = (&draining.master.name, &draining.cluster);
        let (outstanding, routes, exclusive, archived) = match checked.await.flatten() {
            Ok(checked) => checked,
            Err(why) => {
                debug!(cluster, group, "cannot count the remaining messages: {why}");
                return Observation::Unknown;
            }
        };
        let routes = routes.unwrap_or_else(|why| {
            debug!(cluster, group, "cannot read the routes: {why}");
            // An unreachable name server may still route producers to the group.
            ProducerRoutes { writable: true, ..ProducerRoutes::default() }
        });
        let times = self.idle.lock().record((cluster, group), &outstanding.idle, Instant::now());
        let idle = outstanding.idle.into_iter().map(|(reader, idle)| {
            let idle_for = times.get(&reader).copied().map_or(Observation::Unknown, Observation::Known);
            IdleGroup { reader, remaining: idle.remaining, idle_for }
        });
        Observation::Known(ObservedDrain {
            routes_are_read_only: !routes.writable,
            remaining: outstanding.remaining,
            idle: idle.collect(),
            has_open_transactions: outstanding.has_open_transactions,
            unread_ordered: outstanding.unread_ordered,
            order_configured: routes.order_configured.into_iter().collect(),
            exclusive,
            top_lags: outstanding.top_lags,
            retained: archived.retained,
            unarchived: archived.unarchived,
        })
    }
}

impl Default for RemoteMembers {
    fn default() -> Self {
        Self::new()
    }
}

/// Counts the outstanding messages. A count of zero is accepted only if the commit log did not grow during the check.
async fn stable_count<F>(mut inspect: impl FnMut() -> F) -> Result<Outstanding, QueryError>
where
    F: Future<Output = Result<Inspection, QueryError>>,
{
    for _ in 0..MAX_EMPTY_CHECKS {
        let inspection = inspect().await?;
        let counts = outstanding(&inspection.snapshot);
        if counts.remaining > 0 || !inspection.log_grew {
            return Ok(counts);
        }
    }
    Err(QueryError::LogKeptGrowing { checks: MAX_EMPTY_CHECKS })
}

impl Members for RemoteMembers {
    fn status(&self, at: &AdminPort) -> BoxFuture<'_, Observation<ObservedBroker>> {
        self.ports.status(at.clone()).boxed()
    }

    fn listed_masters(&self, at: &NameServer) -> BoxFuture<'_, Observation<BTreeSet<String>>> {
        self.observe_masters(at.clone()).boxed()
    }

    fn secret_revision(&self, at: SocketAddr) -> BoxFuture<'_, Observation<i64>> {
        self.ports.secret_revision(at).boxed()
    }

    fn controller(
        &self,
        at: &AdminPort,
        after: Option<u64>,
    ) -> BoxFuture<'_, Observation<ObservedController>> {
        let ports = if after.is_some() { &self.long_polls } else { &self.ports };
        ports.controller(at.clone(), after).boxed()
    }

    fn order(&self, at: &AdminPort, command: &ControllerCommand) -> BoxFuture<'_, Result<(), UpdateError>> {
        self.ports.order(at.clone(), command.clone()).boxed()
    }

    fn push(
        &self,
        at: &AdminPort,
        properties: &BTreeMap<String, String>,
    ) -> BoxFuture<'_, Result<(), UpdateError>> {
        self.ports.push(at.clone(), planner::properties::text(properties)).boxed()
    }

    fn drain(&self, draining: &DrainTarget) -> BoxFuture<'_, Observation<ObservedDrain>> {
        self.observe_drain(draining.clone()).boxed()
    }

    fn topics(&self, groups: &Groups) -> BoxFuture<'_, ObservedTopics> {
        self.observe_topics(groups.clone()).boxed()
    }

    fn change_queue_lists(
        &self,
        groups: &Groups,
        changes: &[ListChange],
    ) -> BoxFuture<'_, BTreeMap<String, String>> {
        self.apply_list_changes(groups.clone(), changes.to_vec()).boxed()
    }

    fn count_missing_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Observation<u32>> {
        let copying = copying.clone();
        async move {
            let compared = self.bounded(&copying.caller, CHECK_TIMEOUT, async |connections| {
                copying::missing(&connections, &copying).await.map_err(|error| error.to_string())
            });
            match compared.await.flatten() {
                Ok(missing) => Observation::Known(missing.count()),
                Err(why) => {
                    debug!(to = copying.to.name, "cannot compare metadata: {why}");
                    Observation::Unknown
                }
            }
        }
        .boxed()
    }

    fn copy_metadata(&self, copying: &MetadataCopy) -> BoxFuture<'_, Result<u32, UpdateError>> {
        let copying = copying.clone();
        async move {
            let from = copying.from.iter().map(|master| master.name.as_str()).collect::<Vec<_>>().join(", ");
            let what = format!("copy topics and groups from {from} to {}", copying.to.name);
            let copied = self.bounded(&copying.caller, COPY_TIMEOUT, async |connections| {
                copying::copy(&connections, &copying).await
            });
            update_result(what, copied.await)
        }
        .boxed()
    }

    fn copy_exclusive_metadata(
        &self,
        draining: &DrainTarget,
        what: &ExclusiveMetadata,
    ) -> BoxFuture<'_, Result<u32, UpdateError>> {
        let (draining, what) = (draining.clone(), what.clone());
        async move {
            let copied = self.bounded(&draining.caller, COPY_TIMEOUT, async |connections| {
                let mut entries = copying::copy_exclusive_metadata(&connections, &draining, &what).await?;
                if what.dead_letters > 0 {
                    entries =
                        entries.saturating_add(drain::dead_letters::move_all(&connections, &draining).await?);
                }
                if what.has_loss_counts {
                    let outstanding = stable_count(|| drain::inspect(&connections, &draining)).await?;
                    entries = entries.saturating_add(
                        drain::losses::move_all(&connections, &draining, &outstanding).await?,
                    );
                }
                Ok(entries)
            });
            update_result(
                format!(
                    "copy the metadata and dead letters that only {} has to other groups",
                    draining.master.name
                ),
                copied.await,
            )
        }
        .boxed()
    }
}

fn update_result(what: String, done: Result<Result<u32, CopyError>, String>) -> Result<u32, UpdateError> {
    match done {
        Ok(Ok(count)) => Ok(count),
        Ok(Err(error)) if is_rejection(&error) => Err(UpdateError::Rejected { what, why: error.to_string() }),
        Ok(Err(error)) => Err(UpdateError::NoResponse { what, why: error.to_string() }),
        Err(why) => Err(UpdateError::NoResponse { what, why }),
    }
}

fn is_rejection(error: &CopyError) -> bool {
    match error {
        CopyError::Query(QueryError::Request(error)) => error.response_code().is_some(),
        CopyError::Query(_) => false,
        CopyError::NotApplied(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drain::remaining::{Bounds, Snapshot, Topic};

    /// Uses delayed messages, which count regardless of consumers.
    fn inspection(delayed: i64, log_grew: bool) -> Inspection {
        let queues = [(0, Bounds { min: 0, max: delayed })].into();
        let topic = Topic { ordered: false, queues };
        let topics = [("SCHEDULE_TOPIC_XXXX".to_owned(), topic)].into();
        Inspection { snapshot: Snapshot { topics, ..Snapshot::default() }, log_grew }
    }

    #[tokio::test]
    async fn broker_is_empty_only_if_its_log_did_not_grow_during_the_check() {
        type Case = (&'static str, &'static [(i64, bool)], Option<u64>, usize);
        let cases: [Case; 5] = [
            ("empty and stable", &[(0, false)], Some(0), 1),
            ("not empty, stable or not", &[(3, true)], Some(3), 1),
            ("it seemed empty, and then was not", &[(0, true), (2, true)], Some(2), 2),
            ("stable on the last check", &[(0, true), (0, true), (0, false)], Some(0), 3),
            ("never stable", &[(0, true), (0, true), (0, true), (0, false)], None, 3),
        ];
        for (name, checks, expected, expected_checks) in cases {
            let mut count = 0;
            let counts = stable_count(|| {
                count += 1;
                let (delayed, log_grew) = checks[count - 1];
                std::future::ready(Ok(inspection(delayed, log_grew)))
            });
            let remaining = counts.await.ok().map(|counts| counts.remaining);
            assert_eq!((remaining, count), (expected, expected_checks), "{name}");
        }
    }
}
