//! MQTT 3.1, 3.1.1 and 5. Sessions, retained messages and wills are stored by one broker group, the *home group*. See
//! `docs/develop/mqtt.md` for the manual and `docs/internals/mqtt.md` for the design.
//!
//! - Wire: `socket`, `upgrade`, `websocket`: transports; `decode`, `encode`, `fields`: packets; `reason`: reason codes;
//!   `mapping`: conversion between packets and stored messages
//! - One client: `connect`: from CONNECT to CONNACK; `session`: what they agreed; `connection`: the established
//!   connection; `inbound`: its packets that need the brokers; `subscriptions`; `outbox`, `backlog`: what waits for it;
//!   `deliveries`: what it is sent
//! - The home group: `home`: writes; `lease`; `elsewhere`: topics that it lacks
//! - Fan-out: `reader`: reads the logs; `hub`: subscribers and their cursors; `filters`, `topic_list`: what they want;
//!   `shared`, `popped`: shared subscriptions

mod backlog;
mod connect;
pub mod connection;
mod decode;
mod deliveries;
mod elsewhere;
mod encode;
mod fields;
mod filters;
mod home;
mod hub;
mod inbound;
mod lease;
mod mapping;
mod outbox;
mod popped;
mod reader;
mod reason;
mod session;
mod shared;
mod socket;
mod subscriptions;
mod topic_list;
mod upgrade;
mod websocket;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use daemon::tasks::Tasks;
use frontend::budget::Budget;
use parking_lot::Mutex;

use crate::state::Gateway;

/// State shared by all MQTT connections.
pub struct Mqtt {
    gateway: Arc<Gateway>,
    home: home::Home,
    hub: Mutex<hub::Hub>,
    elsewhere: elsewhere::Topics,
    filter_bytes: Arc<Budget>,
    /// Messages that wait for subscribers. They get half of `maxBufferedBytes`, so they cannot crowd out publishers.
    queued: Arc<Budget>,
    max_queued: usize,
    max_queued_per_subscriber: usize,
    /// Counts the reads in which a master has asked for the positions of sessions.
    position_requests: AtomicU64,
}

impl Mqtt {
    pub fn new(gateway: &Arc<Gateway>) -> Arc<Mqtt> {
        let Gateway { config, bytes, .. } = &**gateway;
        let max_queued = config.max_buffered_bytes / 2;
        Arc::new(Mqtt {
            gateway: gateway.clone(),
            home: home::Home::default(),
            hub: Mutex::new(hub::Hub::new(rand::random())),
            elsewhere: elsewhere::Topics::new(config),
            filter_bytes: Budget::new("mqttMaxFilterBytes", config.mqtt_max_filter_bytes),
            queued: bytes.child("half of maxBufferedBytes", max_queued),
            max_queued,
            max_queued_per_subscriber: config.mqtt_max_queued_bytes,
            position_requests: AtomicU64::new(0),
        })
    }

    /// Returns whether lagging subscribers must give up their backlog. This happens well before reading has to pause for
    /// all subscribers.
    fn is_memory_low(&self) -> bool {
        self.queued.used() > self.max_queued / 2
    }

    fn is_full(&self) -> bool {
        self.queued.used() > self.max_queued
    }

    /// Returns the current limit on a subscriber's backlog, in bytes.
    fn backlog_limit(&self) -> usize {
        if self.is_memory_low() { 0 } else { self.max_queued_per_subscriber }
    }
}

/// Starts the tasks that all MQTT connections need. Dropping the result stops them.
pub fn start(mqtt: &Arc<Mqtt>) -> Tasks {
    let mut tasks = Tasks::default();
    tasks.spawn("mqtt-writer", home::run_writer(mqtt.clone()));
    tasks.spawn("mqtt-lease", lease::run(mqtt.clone()));
    tasks.spawn("mqtt-readers", reader::run_all(mqtt.clone()));
    tasks
}
