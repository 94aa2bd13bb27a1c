//! AMQP 1.0 as JMS clients use it. The manual is `docs/jms.md`, the reasons are in `docs/decisions/0034-jms.md`.
//!
//! - Pure: `value`, `encode`, `frame`, `error`: the wire; `endpoint`: sessions, links and credit; `terminus`: what a link
//!   asks for; `message`: to and from stored messages; `selector`
//! - `handshake`: SASL and open; `connection`: the socket's loop; `links`: what the endpoint's events cause
//! - Sending: `sender`, `transaction`
//! - Receiving: each subscription has an `owner`, which keeps its `group` on the brokers and starts its `reader`s. They fill
//!   its `feed`, from which each `consumer` takes. A `hold` keeps a popped message invisible until it is settled.

mod config;
mod connection;
mod consumer;
mod encode;
mod endpoint;
mod error;
mod feed;
mod frame;
mod group;
mod handshake;
mod hold;
mod links;
mod message;
mod owner;
mod reader;
mod selector;
mod sender;
mod terminus;
mod transaction;
mod value;

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use daemon::metrics::Metrics;
use frontend::budget::Budget;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::state::Gateway;
pub use config::Config;
pub use connection::serve;

/// What all AMQP connections of a gateway share.
pub struct Shared {
    /// Our container id, and our client id at the brokers.
    id: String,
    client_ids: Mutex<HashSet<String>>,
    owners: owner::Owners,
    /// What consumers hold; the rest stays for producers.
    bytes: Arc<Budget>,
    /// Each task that a clean stop waits for has a receiver.
    tasks: watch::Sender<()>,
    /// By [`endpoint::Outcome`].
    settled: [AtomicU64; 4],
    expired: AtomicU64,
    unconfirmed: AtomicU64,
}

impl Shared {
    pub fn new(bytes: &Arc<Budget>, limit: usize) -> Shared {
        let (client_ids, owners, tasks, settled, expired, unconfirmed) = Default::default();
        let id = format!("gantry-gateway@{}", client::message::unique_key());
        let bytes = bytes.share("half of maxBufferedBytes for consumers", limit / 2);
        Shared { id, client_ids, owners, bytes, tasks, settled, expired, unconfirmed }
    }

    /// Resolves once the brokers have been told of all that closed connections left behind.
    pub async fn finished(&self) {
        self.tasks.closed().await;
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let running = self.tasks.subscribe();
        tokio::spawn(futures::FutureExt::map(task, move |()| drop(running)))
    }
}

pub fn register(metrics: &Metrics, gateway: &Arc<Gateway>) {
    let gateway = gateway.clone();
    metrics.counters("gantry_gateway_amqp_settled", "What became of consumers' messages.", move |emit| {
        let Shared { settled, expired, unconfirmed, .. } = &gateway.amqp;
        let outcomes = ["accepted", "released", "failed", "rejected", "expired", "unconfirmed"];
        for (outcome, count) in outcomes.into_iter().zip(settled.iter().chain([expired, unconfirmed])) {
            emit(&[("outcome", outcome)], count.load(Relaxed) as f64);
        }
    });
}
