//! A frontend's view of the cluster: tracks the masters and retries calls to them across a failover.
//!
//! - `server`: the connections to one address; `cache`: cached responses; `metadata`: topics and groups
//! - `liveness`: when a master counts as silent or lost; `topic`: the queue of each key

pub mod cache;
mod liveness;
pub mod metadata;
pub mod server;
#[cfg(test)]
mod tests_with_servers;
mod topic;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::RwLock;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{BrokerData, MASTER_ID};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use remoting::{ClientOptions, Response};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};
use tracing::{info, warn};

use crate::error::{Code, ResponseError, Result, success};
use cache::{Cache, CacheConfig};
use liveness::CHECK_INTERVAL;
pub use liveness::Health;
use metadata::{BrokerSettings, Topic};
use server::{Failure, Request, Server};

/// Timeout of calls that have no client deadline.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Intervals for polling the name servers for masters: normally, and while calls fail.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long the fast polls last while a master is silent. An election takes seconds, but not every group has one.
const MAX_FAST_POLL_TIME: Duration = Duration::from_secs(30);
/// How long to wait for a server before also querying the next one.
pub const HEDGE_DELAY: Duration = Duration::from_millis(300);
/// How long a broker group is retained after the name servers stop listing it.
const MASTER_RETENTION: Duration = Duration::from_secs(600);

pub struct Cluster {
    options: ClientOptions,
    name_servers: Vec<Server>,
    /// The name server that responded last. It is asked first, so that a lost one delays only one query.
    preferred_name_server: AtomicUsize,
    /// By broker name. A group without a master keeps its last one, which may return or forward requests.
    masters: RwLock<BTreeMap<String, Master>>,
    /// Notifies when a master changes. True once a name server has returned its broker list.
    pub changes: watch::Sender<bool>,
    call_failed: Notify,
    pub topics: Cache<Topic>,
    groups: Cache<SubscriptionGroupConfig>,
    settings: Cache<BrokerSettings>,
    pub retries: AtomicU64,
}

struct Master {
    server: Arc<Server>,
    last_listed: Instant,
}

impl Cluster {
    pub fn new(name_servers: &[String], caching: CacheConfig, options: ClientOptions) -> Cluster {
        Cluster {
            name_servers: name_servers.iter().map(|addr| Server::new(addr, &options)).collect(),
            preferred_name_server: AtomicUsize::new(0),
            options,
            masters: RwLock::default(),
            changes: watch::Sender::new(false),
            call_failed: Notify::new(),
            topics: Cache::new(caching, |_| true),
            groups: Cache::new(caching, |group: &SubscriptionGroupConfig| !group.group_name.is_empty()),
            settings: Cache::new(caching, |_| true),
            retries: AtomicU64::new(0),
        }
    }

    pub fn master(&self, broker: &str) -> Option<Arc<Server>> {
        self.masters.read().get(broker).map(|master| master.server.clone())
    }

    pub fn masters(&self) -> Vec<(String, Arc<Server>)> {
        self.masters.read().iter().map(|(name, master)| (name.clone(), master.server.clone())).collect()
    }

    /// Returns whether more than one broker group is known.
    pub fn has_several_groups(&self) -> bool {
        self.masters.read().len() > 1
    }

    /// Returns the masters for a request that needs all of them. At startup it waits for the first list.
    pub async fn all_masters(&self) -> Vec<(String, Arc<Server>)> {
        let _ = timeout(CALL_TIMEOUT, self.changes.subscribe().wait_for(|is_listed| *is_listed)).await;
        self.masters()
    }

    /// Returns whether a broker group has a master that has not failed recently.
    pub fn is_healthy(&self, broker: &str) -> bool {
        self.masters.read().get(broker).is_some_and(|master| !master.server.is_avoided())
    }

    /// Returns the settings for a connection that the caller opens itself.
    pub fn client_options(&self) -> &ClientOptions {
        &self.options
    }

    /// Reports that such a connection has failed, so that the name servers are asked for the masters at once.
    pub fn on_connection_failed(&self) {
        self.call_failed.notify_one();
    }

    /// Sends a request to a group's master, once.
    pub async fn attempt(
        &self,
        broker: &str,
        request: Request<'_>,
        deadline: Instant,
    ) -> Result<Response, Failure> {
        let response = match self.master(broker) {
            Some(master) => master.call(request, deadline).await,
            None => Err(Failure::Unavailable(format!("{broker} has no master"))),
        };
        response.inspect_err(|_| self.call_failed.notify_one())
    }

    /// Sends an idempotent request, retrying until a master responds. Only a success response is `Ok`.
    pub async fn call_with_retry(
        &self,
        broker: &str,
        request: Request<'_>,
        deadline: Instant,
    ) -> Result<Response> {
        let mut backoff = self.backoff(deadline);
        loop {
            match self.attempt(broker, request, deadline).await {
                Ok(response) => return success(response),
                Err(failure) => backoff.after(failure).await?,
            }
        }
    }

    pub fn backoff(&self, deadline: Instant) -> Backoff<'_> {
        Backoff { cluster: self, changes: None, pause: Duration::from_millis(20), deadline }
    }

    /// Keeps the masters up to date.
    pub async fn watch(self: Arc<Self>) {
        tokio::join!(self.poll_name_servers(), self.check_masters());
    }

    /// Runs one check at a time for each master.
    async fn check_masters(&self) {
        let mut ticks = interval(CHECK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut checks = FuturesUnordered::new();
        let mut running = HashSet::new();

        loop {
            tokio::select! {
                Some(addr) = checks.next() => {
                    running.remove::<String>(&addr);
                }
                _ = ticks.tick() => {
                    for (_, server) in self.masters() {
                        if running.insert(server.addr.clone()) {
                            checks.push(async move {
                                server.check(|| self.call_failed.notify_one()).await;
                                server.addr.clone()
                            });
                        }
                    }
                }
            }
        }
    }

    async fn poll_name_servers(&self) {
        let mut is_failing = false;
        loop {
            // The others are first contacted when the first one fails.
            self.name_servers.iter().for_each(|server| remoting::resolver::keep(&server.addr));

            let response =
                self.query_name_servers(Request::new(RequestCode::GET_BROKER_CLUSTER_INFO, &NoFields)).await;
            match (&response, is_failing) {
                (Err(error), false) => {
                    warn!("no name server responds, keeping the known routes: {}", error.message)
                }
                (Ok(_), true) => info!("a name server responds again"),
                _ => {}
            }
            is_failing = response.is_err();
            if let Ok(ClusterInfo { broker_addr_table, .. }) = response {
                broker_addr_table.values().for_each(|group| self.on_listed(group));
                for (name, server) in self.masters() {
                    let listed =
                        broker_addr_table.get(&name).and_then(|group| group.broker_addrs.get(&MASTER_ID));
                    server.set_listed(listed == Some(&server.addr));
                }
                self.masters.write().retain(|_, master| master.last_listed.elapsed() < MASTER_RETENTION);
                self.changes.send_if_modified(|is_listed| !std::mem::replace(is_listed, true));
            }
            sleep(FAST_POLL_INTERVAL).await;
            if !self.expects_election() {
                let _ = timeout(POLL_INTERVAL - FAST_POLL_INTERVAL, self.call_failed.notified()).await;
            }
        }
    }

    fn expects_election(&self) -> bool {
        let masters = self.masters.read();
        masters
            .values()
            .filter_map(|master| master.server.silent_since())
            .any(|at| at.elapsed() < MAX_FAST_POLL_TIME)
    }

    fn on_listed(&self, group: &BrokerData) {
        // Any of them may be the next master.
        group.broker_addrs.values().for_each(|addr| remoting::resolver::keep(addr));

        let Some(addr) = group.broker_addrs.get(&MASTER_ID) else { return };
        let mut masters = self.masters.write();
        if let Some(same) = masters.get_mut(&group.broker_name).filter(|known| known.server.addr == *addr) {
            same.last_listed = Instant::now();
            return;
        }
        let master =
            Master { server: Arc::new(Server::new(addr, &self.options)), last_listed: Instant::now() };
        if let Some(old) = masters.insert(group.broker_name.clone(), master) {
            tokio::spawn(old.server.retire());
        }
        drop(masters);
        info!(broker = group.broker_name, addr, "master found");
        self.changes.send_modify(|_| ());
    }

    async fn query_name_servers<T: JsonBody>(&self, request: Request<'_>) -> Result<T> {
        let deadline = Instant::now() + CALL_TIMEOUT;
        let count = self.name_servers.len();
        let first = self.preferred_name_server.load(Relaxed);
        let attempts = (first..first + count).map(|turn| async move {
            let response = success(self.name_servers[turn % count].call(request, deadline).await?)?;
            self.preferred_name_server.store(turn % count, Relaxed);
            Ok(response)
        });
        T::decode(&first_success(attempts.collect()).await?.body).map_err(ResponseError::internal)
    }
}

/// The pauses between the attempts of one call.
pub struct Backoff<'a> {
    cluster: &'a Cluster,
    changes: Option<watch::Receiver<bool>>,
    pause: Duration,
    deadline: Instant,
}

impl Backoff<'_> {
    /// Waits until the next attempt is due. Returns the failure if it is not retryable or the deadline has passed.
    pub async fn after(&mut self, failure: Failure) -> Result<()> {
        if matches!(failure, Failure::Full(_)) || !self.pause().await {
            return Err(failure.into());
        }
        self.cluster.retries.fetch_add(1, Relaxed);
        Ok(())
    }

    /// Waits for an exponentially growing delay or a new master. Returns whether the deadline is still ahead.
    pub async fn pause(&mut self) -> bool {
        let changes = self.changes.get_or_insert_with(|| self.cluster.changes.subscribe());
        let _ =
            tokio::time::timeout_at(self.deadline.min(Instant::now() + self.pause), changes.changed()).await;
        self.pause = POLL_INTERVAL.min(self.pause * 2);
        Instant::now() < self.deadline
    }
}

/// Returns the first success, starting each attempt when the previous one has failed or is slow. If all fail, an error
/// response takes precedence over a timeout.
pub async fn first_success<T>(attempts: Vec<impl Future<Output = Result<T>>>) -> Result<T> {
    let (mut waiting, mut running) = (attempts.into_iter(), FuturesUnordered::new());
    let mut failed = ResponseError::new(Code::ProxyTimeout, "no master is registered");
    loop {
        running.extend(waiting.next());
        match timeout(HEDGE_DELAY, running.next()).await {
            Ok(Some(Ok(response))) => return Ok(response),
            Ok(Some(Err(error))) if failed.code == Code::ProxyTimeout => failed = error,
            Ok(Some(Err(_))) => {}
            Err(_) if waiting.len() > 0 || failed.code == Code::ProxyTimeout => {}
            Ok(None) | Err(_) => return Err(failed),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn cluster() -> Cluster {
        Cluster::new(&[], CacheConfig { refresh: POLL_INTERVAL, capacity: 1 }, ClientOptions::default())
    }

    fn group(name: &str) -> BrokerData {
        let broker_addrs = [(MASTER_ID, "127.0.0.1:1".to_owned())].into();
        BrokerData { broker_name: name.to_owned(), broker_addrs, ..BrokerData::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_for_all_masters_waits_for_the_first_complete_list() {
        let cluster = cluster();
        let mut names = std::pin::pin!(cluster.broker_names());
        // The route of one topic names only some of the masters.
        cluster.on_listed(&group("a"));
        assert_eq!(names.as_mut().now_or_never(), None);
        cluster.on_listed(&group("b"));
        cluster.changes.send_replace(true);
        assert_eq!(names.await, ["a", "b"]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_for_the_first_list_is_bounded() {
        let started = Instant::now();
        assert!(cluster().all_masters().await.is_empty());
        assert_eq!(started.elapsed(), CALL_TIMEOUT);
    }
}
