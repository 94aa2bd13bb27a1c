//! MQTT 3.1.1 and 5. A session lasts as long as its connection. See `docs/develop/mqtt.md` for the manual.
//!
//! - `connect`: from CONNECT to CONNACK; `clients`: client id registry; `connection`: the established connection
//! - `socket`: socket buffers; `decode`, `encode`: packets; `reason`: MQTT reason codes
//! - `publishing`: from PUBLISH to PUBACK; `mapping`: conversion between packets and stored messages
//! - `subscriptions`: a client's subscriptions; `feed`: a topic's subscribers; `filters`: filter matching; `reader`:
//!   reads one queue; `outbox`: a subscriber's pending deliveries

mod clients;
mod connect;
pub mod connection;
mod decode;
mod encode;
mod feed;
mod filters;
mod mapping;
mod outbox;
mod publishing;
mod reader;
mod reason;
mod socket;
mod subscriptions;

use std::sync::Arc;

use frontend::budget::Budget;

use crate::Config;

/// State shared by all MQTT connections.
pub struct Shared {
    clients: clients::Clients,
    feeds: feed::Feeds,
    filter_bytes: Arc<Budget>,
    /// Messages that wait for subscribers. They get half of `maxBufferedBytes`, so they cannot crowd out publishers.
    queued: Arc<Budget>,
    max_queued: usize,
}

impl Shared {
    pub fn new(config: &Config, bytes: &Arc<Budget>) -> Shared {
        let max_queued = config.max_buffered_bytes / 2;
        Shared {
            clients: clients::Clients::default(),
            feeds: feed::Feeds::default(),
            filter_bytes: Budget::new("mqttMaxFilterBytes", config.mqtt_max_filter_bytes),
            queued: bytes.child("half of maxBufferedBytes", max_queued),
            max_queued,
        }
    }

    /// Returns whether lagging subscribers must be disconnected. This happens well before reading has to pause for all
    /// subscribers.
    fn is_memory_low(&self) -> bool {
        self.queued.used() > self.max_queued / 2
    }

    fn is_full(&self) -> bool {
        self.queued.used() > self.max_queued
    }
}
