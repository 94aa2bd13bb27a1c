//! Shares the presence of clients with the other proxies, through every master (CLIENT_PRESENCE). With brokers that lack
//! the request, each proxy knows only the calls that it has served.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use protocol::bodies::presence::{ClientPresence, Presence};
use protocol::codes::RequestCode;
use protocol::json::JsonBody;
use protocol::requests::NoFields;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::debug;

use crate::clients::{Client, Clients};
use crate::cluster::server::{Request, Server};
use crate::cluster::{CALL_TIMEOUT, Cluster};
use crate::error::{Code, ResponseError, Result, success};

/// Minimum interval between rounds, so that the heartbeats of many clients share a request.
const MIN_INTERVAL: Duration = Duration::from_millis(20);
/// How long a call waits for a round. Below the SDKs' request timeout of 3 s.
const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// Every nth periodic round names all clients, because a new master knows none of them.
const FULL_ROUND_EVERY: u64 = 10;
/// Number of clients that fit in one frame even with the longest ids.
const CLIENTS_PER_REQUEST: usize = 2048;
/// How long a master is skipped after it has rejected the request. Apache's broker may have been replaced by then.
const RETRY_AFTER_REJECTION: Duration = Duration::from_secs(30);

pub struct Exchange {
    cluster: Arc<Cluster>,
    clients: Arc<Clients>,
    next: Mutex<Round>,
    requested: Notify,
    /// The time of the last rejection, by the master's address.
    rejections: Mutex<HashMap<String, Instant>>,
}

#[derive(Default)]
struct Round {
    clients: HashMap<String, Arc<Client>>,
    /// Dropped when the healthy masters have responded.
    running: watch::Sender<()>,
}

/// The requests of one round.
struct Report {
    clients: HashMap<String, Arc<Client>>,
    bodies: Vec<Vec<u8>>,
    sent_ms: i64,
}

impl Exchange {
    pub fn new(cluster: Arc<Cluster>, clients: Arc<Clients>) -> Exchange {
        Exchange {
            cluster,
            clients,
            next: Mutex::default(),
            requested: Notify::new(),
            rejections: Mutex::default(),
        }
    }

    /// Exchanges a client's presence now and returns it. If no master responds in time, returns what is known here.
    pub async fn sync(&self, client: &Arc<Client>, deadline: Instant) -> Presence {
        let mut running = {
            let mut next = self.next.lock();
            next.clients.insert(client.key.clone(), client.clone());
            next.running.subscribe()
        };
        self.requested.notify_one();
        let _ = timeout_at(deadline.min(Instant::now() + SYNC_TIMEOUT), running.changed()).await;
        client.presence()
    }

    /// Returns whether a broker group's master supports clients whose calls reach several proxies.
    pub async fn is_supported_by(&self, broker: &str, deadline: Instant) -> Result<bool> {
        match self.cluster.call_with_retry(broker, request(b"{}"), deadline).await {
            Err(error) if matches!(error.code, Code::NotImplemented | Code::Forbidden) => Ok(false),
            response => response.map(|_| true),
        }
    }

    /// Returns whether a broker group's master has rejected the last exchange.
    pub fn is_rejected_by(&self, broker: &str) -> bool {
        self.cluster.master(broker).is_some_and(|master| self.rejections.lock().contains_key(&master.addr))
    }

    /// Starts a round every `interval`, and whenever [`Exchange::sync`] waits for one.
    pub async fn run(self: Arc<Self>, interval: Duration) {
        for period in 1_u64.. {
            let end = Instant::now() + interval;
            while Instant::now() < end && timeout_at(end, self.requested.notified()).await.is_ok() {
                self.start_round(Vec::new());
                sleep(MIN_INTERVAL).await;
            }
            self.start_round(self.clients.sweep(period.is_multiple_of(FULL_ROUND_EVERY)));
        }
    }

    fn start_round(self: &Arc<Self>, due: Vec<Arc<Client>>) {
        let Round { mut clients, running } = std::mem::take(&mut *self.next.lock());
        clients.extend(due.into_iter().map(|client| (client.key.clone(), client)));
        let sent_ms = self.clients.now_ms();
        let entry = |client: &&Arc<Client>| (client.key.clone(), client.take_report().shifted(-sent_ms));
        let bodies = Vec::from_iter(clients.values())
            .chunks(CLIENTS_PER_REQUEST)
            .map(|chunk| ClientPresence { clients: chunk.iter().map(entry).collect() }.encode())
            .collect();
        let report = Arc::new(Report { clients, bodies, sent_ms });
        let mut masters = self.cluster.masters();
        let mut rejections = self.rejections.lock();
        rejections.retain(|addr, _| masters.iter().any(|(_, master)| master.addr == *addr));
        masters.retain(|(_, master)| {
            rejections.get(&master.addr).is_none_or(|at| at.elapsed() > RETRY_AFTER_REJECTION)
        });
        drop(rejections);
        let has_healthy_master = masters.iter().any(|(_, master)| !master.is_avoided());
        for (_, master) in masters {
            let running = (!master.is_avoided() || !has_healthy_master).then(|| running.clone());
            let (exchange, report) = (self.clone(), report.clone());
            tokio::spawn(async move {
                join_all(report.bodies.iter().map(|body| exchange.send(&master, &report, body))).await;
                drop(running);
            });
        }
    }

    async fn send(&self, master: &Server, report: &Report, body: &[u8]) {
        // There is no retry: the other masters get the same report, and later reports repeat what matters.
        let Ok(response) = master.call(request(body), Instant::now() + CALL_TIMEOUT).await else { return };
        let merged = success(response)
            .and_then(|response| ClientPresence::decode(&response.body).map_err(ResponseError::internal));
        match merged {
            Ok(merged) => {
                self.rejections.lock().remove(&master.addr);
                for (key, presence) in merged.clients {
                    if let Some(client) = report.clients.get(&key) {
                        client.merge(presence.shifted(report.sent_ms));
                    }
                }
            }
            Err(error) if error.code == Code::TooManyRequests => {}
            Err(error) => {
                debug!(addr = master.addr, "client presence not shared: {}", error.message);
                self.rejections.lock().insert(master.addr.clone(), Instant::now());
            }
        }
    }
}

fn request(body: &[u8]) -> Request<'_> {
    Request { body, ..Request::new(RequestCode::CLIENT_PRESENCE, &NoFields) }
}
