//! The gateway's writes to the home group. All connections share one write at a time, which is repeated until a master
//! responds. So their entries are applied in order and exactly once, and clients with one message in flight are batched.

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use frontend::cluster::server::{Failure, Request};
use frontend::cluster::{CALL_TIMEOUT, Cluster};
use frontend::error::{Code, ResponseError, Result, success};
use futures::future::join_all;
use parking_lot::Mutex;
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::{Action, Entry, Limits, MAX_ENTRIES, Status, Verdict, WriteHeader};
use protocol::requests::NoFields;
use remoting::Response;
use tokio::sync::{Notify, RwLock, RwLockReadGuard, oneshot, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use super::Mqtt;
use super::reason::{Reason, Rejection};
use crate::state::Gateway;

/// Maximum size of a write, unless a single round is larger.
const WRITE_BYTES: usize = 1 << 20;
/// Maximum number of entries in a round.
pub const ROUND_ENTRIES: usize = 1024;
/// Longer than a master waits for its disk and its slaves.
const WRITE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a write waits for the subscriptions that are starting.
const SUBSCRIBE_WAIT: Duration = Duration::from_millis(100);
const SEARCH_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct Home {
    name: OnceLock<Arc<str>>,
    /// The number under which this gateway holds a lease.
    pub registration: watch::Sender<Option<u64>>,
    waiting: Mutex<VecDeque<Submission>>,
    has_work: Notify,
    /// See [`Home::delay_writes`].
    subscribing: RwLock<()>,
    connections: Mutex<HashMap<u64, Arc<Link>>>,
    last_number: AtomicU64,
    /// Why the current write has not succeeded yet.
    problem: Mutex<String>,
}

/// Encoded entries of one connection, which are submitted together.
#[derive(Default)]
pub struct Round {
    bytes: Vec<u8>,
    count: usize,
}

struct Submission {
    round: Round,
    /// `None` if the round must be written even though nobody waits for it.
    link: Option<Arc<Link>>,
    verdicts: oneshot::Sender<Vec<Verdict>>,
}

/// What the writer knows of a connection.
#[derive(Default)]
struct Link {
    /// Both flags change under the lock of [`Home::waiting`].
    was_written: AtomicBool,
    is_closed: AtomicBool,
    is_attached: AtomicBool,
    eviction: OnceLock<Reason>,
    evicted: Notify,
}

/// A client's connection as the home group knows it. Dropping it ends the connection there, without a will.
pub struct Attachment<'a> {
    mqtt: &'a Mqtt,
    number: u64,
    link: Arc<Link>,
}

impl Round {
    pub fn len(&self) -> usize {
        self.count
    }
}

impl<'a> Attachment<'a> {
    pub fn new(mqtt: &'a Mqtt) -> Attachment<'a> {
        let (home, link) = (&mqtt.home, Arc::<Link>::default());
        let number = home.last_number.fetch_add(1, Relaxed) + 1;
        home.connections.lock().insert(number, link.clone());
        Attachment { mqtt, number, link }
    }

    pub fn push(&self, round: &mut Round, action: Action) {
        Entry { connection: self.number, action }.put(&mut round.bytes);
        round.count += 1;
    }

    /// Returns the verdicts of a round once it is durable. After a timeout, it may still be applied.
    pub async fn write(&self, round: Round) -> Result<Vec<Verdict>, Rejection> {
        if round.count == 0 {
            return Ok(Vec::new());
        }
        self.wait(self.mqtt.home.submit(round, Some(self.link.clone()))).await
    }

    /// Writes a round whose entries have no other verdict than success and the end of the connection.
    pub async fn write_all(&self, round: Round) -> Result<(), Rejection> {
        self.write(round)
            .await?
            .into_iter()
            .try_for_each(|verdict| Rejection::check_progress(verdict).map(drop))
    }

    /// Ends the connection after the entries of `round`. They are written even if this times out.
    pub async fn close(
        &self,
        mut round: Round,
        publish_will: bool,
        expiry_s: Option<u32>,
    ) -> Result<(), Rejection> {
        self.push(&mut round, Action::Disconnect { publish_will, expiry_s });
        let verdicts = self.mqtt.home.submit(round, None);
        self.link.is_closed.store(true, Relaxed);
        self.wait(verdicts).await.map(drop)
    }

    /// Resolves when the connection must end, because its session is no longer its own.
    pub async fn evicted(&self) -> Rejection {
        self.link.evicted.notified().await;
        match self.link.eviction.get() {
            Some(&Reason::LEASE_EXPIRED) => Rejection::lease_expired(),
            _ => Rejection::taken_over(),
        }
    }

    async fn wait(&self, verdicts: oneshot::Receiver<Vec<Verdict>>) -> Result<Vec<Verdict>, Rejection> {
        let result = timeout(self.mqtt.gateway.config.send_timeout, verdicts).await;
        result.ok().and_then(Result::ok).ok_or_else(|| {
            let problem = self.mqtt.home.problem.lock();
            Reason::UNAVAILABLE.error(format_args!("the home group has not confirmed a write: {problem}"))
        })
    }
}

impl Drop for Attachment<'_> {
    fn drop(&mut self) {
        let home = &self.mqtt.home;
        home.connections.lock().remove(&self.number);
        let is_open = {
            let _no_write_begins = home.waiting.lock();
            !self.link.is_closed.swap(true, Relaxed) && self.link.was_written.load(Relaxed)
        };
        if is_open {
            let mut round = Round::default();
            self.push(&mut round, Action::Disconnect { publish_will: false, expiry_s: None });
            home.submit(round, None);
        }
    }
}

impl Home {
    /// Returns the broker name of the home group. It is known once a connection is attached.
    pub fn name(&self) -> &Arc<str> {
        self.name.get().expect("the first write has found the home group")
    }

    /// Writes an entry that belongs to no connection.
    pub fn write_unattached(&self, action: Action) {
        self.submit(Round { bytes: Entry { connection: 0, action }.to_bytes(), count: 1 }, None);
    }

    /// Delays later writes, by at most [`SUBSCRIBE_WAIT`] each, until the guard is dropped. MQTT guarantees nothing before
    /// the SUBACK, but clients rely on a SUBSCRIBE taking effect before a PUBLISH that follows it on another connection.
    pub async fn delay_writes(&self) -> RwLockReadGuard<'_, ()> {
        self.subscribing.read().await
    }

    pub fn evict(&self, numbers: &[u64]) {
        let connections = self.connections.lock();
        numbers
            .iter()
            .filter_map(|number| connections.get(number))
            .for_each(|link| link.evict(Reason::TAKEN_OVER));
    }

    /// Makes the writer close all connections and register again.
    pub fn on_lease_expired(&self, registration: u64) {
        self.registration
            .send_if_modified(|current| current.take_if(|current| *current == registration).is_some());
        self.has_work.notify_one();
    }

    fn submit(&self, round: Round, link: Option<Arc<Link>>) -> oneshot::Receiver<Vec<Verdict>> {
        let (verdicts, receiver) = oneshot::channel();
        self.waiting.lock().push_back(Submission { round, link, verdicts });
        self.has_work.notify_one();
        receiver
    }

    /// Removes the rounds that nobody waits for any more, so that an outage does not make the queue grow.
    fn drop_abandoned(&self) -> bool {
        let mut waiting = self.waiting.lock();
        waiting.retain(|submission| !submission.is_abandoned());
        waiting.is_empty()
    }

    fn take_batch(&self) -> Vec<Submission> {
        let (mut waiting, mut batch, mut bytes, mut count) = (self.waiting.lock(), Vec::new(), 0, 0);
        let fits = |next: &Round, bytes, count| {
            count == 0 || (bytes + next.bytes.len() <= WRITE_BYTES && count + next.count <= MAX_ENTRIES)
        };
        while let Some(next) = waiting.pop_front_if(|next| fits(&next.round, bytes, count)) {
            if !next.is_abandoned() {
                next.link.iter().for_each(|link| link.was_written.store(true, Relaxed));
                (bytes, count) = (bytes + next.round.bytes.len(), count + next.round.count);
                batch.push(next);
            }
        }
        batch
    }

    /// Records why writes wait, and logs it if it is new.
    fn set_problem(&self, problem: String) {
        let mut known = self.problem.lock();
        match (known.is_empty(), problem.is_empty()) {
            (true, false) => warn!("MQTT clients wait for the home group: {problem}"),
            (false, true) => info!("the home group serves MQTT clients"),
            _ => {}
        }
        *known = problem;
    }
}

impl Submission {
    fn is_abandoned(&self) -> bool {
        self.link.as_ref().is_some_and(|link| link.is_closed.load(Relaxed) || self.verdicts.is_closed())
    }
}

impl Link {
    fn evict(&self, reason: Reason) {
        let _ = self.eviction.set(reason);
        self.evicted.notify_one();
    }
}

/// Writes what connections submit. Runs until the gateway has stopped.
pub async fn run_writer(mqtt: Arc<Mqtt>) {
    let (home, config) = (&mqtt.home, &mqtt.gateway.config);
    let limits = Limits {
        sessions: config.mqtt_max_sessions,
        session_bytes: config.mqtt_max_session_bytes,
        retained_bytes: config.mqtt_max_retained_bytes,
    };
    loop {
        // A gateway without MQTT clients leaves no trace in the cluster.
        while home.drop_abandoned() {
            home.has_work.notified().await;
        }
        if home.name.get().is_none() {
            match find(&mqtt.gateway).await {
                Ok(name) => info!(broker = &**home.name.get_or_init(|| name.into()), "MQTT home group"),
                Err(error) => {
                    home.set_problem(error.message);
                    sleep(SEARCH_INTERVAL).await;
                    continue;
                }
            }
        }
        let lease_ms = config.mqtt_lease.as_millis() as u32;
        let mut header = WriteHeader { gateway: rand::random(), number: 1, lease_ms, limits };
        // The first write has no entries, so it can be repeated even after the lease has expired.
        write(&mqtt, header, &[]).await;
        header.number += 1;
        home.registration.send_replace(Some(header.gateway));
        while home.registration.borrow().is_some() {
            let batch = home.take_batch();
            if batch.is_empty() {
                home.has_work.notified().await;
                // Packets that arrived together are all handled first.
                yield_now().await;
                continue;
            }
            drop(timeout(SUBSCRIBE_WAIT, home.subscribing.write()).await);
            if let Some(verdicts) = write(&mqtt, header, &batch).await {
                header.number += 1;
                if verdicts.first() == Some(&Verdict::LeaseExpired) {
                    home.on_lease_expired(header.gateway);
                }
                distribute(batch, verdicts);
            }
        }
        warn!(
            "the home group has ended this gateway's lease (mqttLeaseMillis); closing all MQTT connections"
        );
        let connections = home.connections.lock();
        connections
            .values()
            .filter(|link| link.is_attached.load(Relaxed))
            .for_each(|link| link.evict(Reason::LEASE_EXPIRED));
    }
}

fn distribute(batch: Vec<Submission>, verdicts: Vec<Verdict>) {
    let mut verdicts = verdicts.into_iter();
    for Submission { round, link, verdicts: sender } in batch {
        let own: Vec<_> = verdicts.by_ref().take(round.count).collect();
        if let (Some(link), [Verdict::Connected { .. }]) = (link, &own[..]) {
            link.is_attached.store(true, Relaxed);
        }
        let _ = sender.send(own);
    }
}

/// Repeats a write until it succeeds. Returns `None` if it is too large to be sent.
async fn write(mqtt: &Mqtt, header: WriteHeader, batch: &[Submission]) -> Option<Vec<Verdict>> {
    let (home, cluster) = (&mqtt.home, &mqtt.gateway.cluster);
    let count: usize = batch.iter().map(|submission| submission.round.count).sum();
    let mut body = (header, count as u32).to_bytes();
    batch.iter().for_each(|submission| body.extend_from_slice(&submission.round.bytes));
    let request = Request { body: &body, ..Request::new(RequestCode::MQTT_WRITE, &NoFields) };
    let (mut backoff, mut may_be_applied) =
        (cluster.backoff(Instant::now() + Duration::from_secs(1 << 30)), false);
    loop {
        let error = match cluster.attempt(home.name(), request, Instant::now() + WRITE_TIMEOUT).await {
            Ok(response) => {
                match success(response).and_then(|response| decode::<Vec<Verdict>>(&response.body)) {
                    Ok(verdicts) if verdicts.len() == count => {
                        home.set_problem(String::new());
                        return Some(verdicts);
                    }
                    Ok(_) => ResponseError::internal("the response has a wrong number of verdicts"),
                    Err(error) => error,
                }
            }
            Err(Failure::Full(reason)) if !may_be_applied && count > 0 => {
                home.set_problem(reason);
                return None;
            }
            Err(failure) => failure.into(),
        };
        may_be_applied = true;
        home.set_problem(format!("{}: {}", home.name(), error.message));
        home.drop_abandoned();
        cluster.retries.fetch_add(1, Relaxed);
        backoff.pause().await;
    }
}

/// Returns `mqttHomeGroup`, or else the first broker group that has MQTT state, or else the first that can have it.
async fn find(gateway: &Gateway) -> Result<String> {
    if !gateway.config.mqtt_home_group.is_empty() {
        return Ok(gateway.config.mqtt_home_group.clone());
    }
    let names: Vec<_> = gateway.cluster.all_masters().await.into_iter().map(|(name, _)| name).collect();
    let queries =
        names.iter().map(|name| call::<Status>(&gateway.cluster, name, RequestCode::MQTT_STATUS, &[]));
    let statuses: Vec<_> = join_all(queries).await.into_iter().zip(&names).collect();
    if let Some((_, name)) =
        statuses.iter().find(|(status, _)| status.as_ref().is_ok_and(|status| status.is_home))
    {
        return Ok((*name).clone());
    }
    // A broker group that does not respond could be the home.
    let unknown = statuses
        .iter()
        .find_map(|(status, _)| status.as_ref().err().filter(|error| error.code == Code::ProxyTimeout));
    match (unknown, statuses.iter().find(|(status, _)| status.is_ok())) {
        (Some(error), _) => Err(error.clone()),
        (None, Some((_, name))) => Ok((*name).clone()),
        (None, None) => Err(ResponseError::internal("no master supports MQTT; gateways need Gantry brokers")),
    }
}

/// Sends one of the queries of [`protocol::mqtt`], and retries it for up to [`CALL_TIMEOUT`].
pub async fn call<T: Binary>(cluster: &Cluster, broker: &str, code: RequestCode, body: &[u8]) -> Result<T> {
    call_for(cluster, broker, code, body, CALL_TIMEOUT).await
}

/// Like [`call`], with another timeout. A master that is replaced ends the wait for its response.
pub async fn call_for<T: Binary>(
    cluster: &Cluster,
    broker: &str,
    code: RequestCode,
    body: &[u8],
    time: Duration,
) -> Result<T> {
    decode(&query(cluster, broker, code, body, time).await?.body)
}

/// Like [`call_for`], but returns the whole response.
pub async fn query(
    cluster: &Cluster,
    broker: &str,
    code: RequestCode,
    body: &[u8],
    time: Duration,
) -> Result<Response> {
    let request = Request { body, ..Request::new(code, &NoFields) };
    cluster.call_with_retry(broker, request, Instant::now() + time).await
}

pub fn decode<T: Binary>(body: &[u8]) -> Result<T> {
    T::from_bytes(body).map_err(ResponseError::internal)
}
