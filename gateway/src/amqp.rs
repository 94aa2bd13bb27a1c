//! AMQP 1.0 as JMS clients use it. See `docs/develop/jms.md` for the manual and `docs/internals/decisions/0034-jms.md` for the rationale.
//!
//! - No I/O: `code`, `value`, `encode`, `frame`, `error`: the wire format; `endpoint`: sessions, links and credit;
//!   `terminus`: link sources and targets; `message`: conversion to and from stored messages; `selector`
//! - `handshake`: SASL and open; `connection`: the socket loop; `links`: handling of endpoint events
//! - `destination`: finding and creating topics
//! - Sending: `pending_send`, `sender`, `transaction`
//! - Receiving: each subscription has an `owner` task, which maintains its `group` on the brokers and starts its
//!   `reader`s. They fill its `feed`, from which each `consumer` takes messages.
//! - Across gateways: `temporary` destinations, and the uniqueness of a `client_id`

mod client_id;
mod code;
pub mod connection;
mod consumer;
mod destination;
mod encode;
mod endpoint;
mod error;
mod feed;
mod frame;
mod group;
mod handshake;
mod links;
mod message;
mod owner;
mod pending_send;
mod reader;
mod selector;
mod sender;
mod temporary;
mod terminus;
mod transaction;
mod value;

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use daemon::memory;
use daemon::metrics::Metrics;
use frontend::budget::Budget;
use parking_lot::Mutex;

use crate::state::Gateway;

/// State shared by all AMQP connections of a gateway.
pub struct Amqp {
    gateway: Arc<Gateway>,
    /// The gateway's AMQP container id, also used as its client id at the brokers.
    id: String,
    client_ids: Mutex<HashSet<String>>,
    owners: owner::Owners,
    /// The consumers' part of the buffer budget; the rest is reserved for producers.
    bytes: Arc<Budget>,
    link_bytes: Arc<Budget>,
    /// By [`crate::in_flight::Outcome`].
    settled: [AtomicU64; 4],
    expired: AtomicU64,
}

impl Amqp {
    pub fn new(gateway: &Arc<Gateway>) -> Arc<Amqp> {
        let limit = gateway.config.max_buffered_bytes;
        Arc::new(Amqp {
            gateway: gateway.clone(),
            id: format!("gantry-gateway@{}", client::message::unique_key()),
            client_ids: Mutex::default(),
            owners: owner::Owners::default(),
            bytes: gateway.bytes.child("half of maxBufferedBytes for consumers", limit / 2),
            link_bytes: Budget::new(
                "maxBufferedBytes, for AMQP sessions and links",
                limit.max(memory::bytes(&memory::AMQP_LINKS)),
            ),
            settled: Default::default(),
            expired: AtomicU64::new(0),
        })
    }
}

pub fn register(metrics: &Metrics, amqp: &Arc<Amqp>) {
    let amqp = amqp.clone();
    metrics.counters(
        "gantry_gateway_amqp_settled",
        "Messages delivered to consumers, by outcome.",
        move |emit| {
            let Amqp { gateway, settled, expired, .. } = &*amqp;
            let outcomes = ["accepted", "released", "failed", "rejected", "expired", "unconfirmed"];
            for (outcome, count) in
                outcomes.into_iter().zip(settled.iter().chain([expired, &gateway.unconfirmed]))
            {
                emit(&[("outcome", outcome)], count.load(Relaxed) as f64);
            }
        },
    );
}
