//! State shared by all connections of a gateway.

use std::sync::Arc;

use daemon::signals::Shutdown;
use daemon::tls::{Acceptor, Port};
use frontend::budget::Budget;
use frontend::cluster::Cluster;
use frontend::origin::LoadBalancers;
use frontend::run::Process;
use frontend::slots::Slots;
use frontend::users::Permissions;

use crate::counters::Counters;
use crate::outages::Outages;
use crate::{Config, Protocol};

pub struct Gateway {
    pub config: Config,
    pub amqp: crate::amqp::Shared,
    pub cluster: Arc<Cluster>,
    pub outages: Arc<Outages>,
    pub permissions: Arc<Permissions>,
    pub mqtt: crate::mqtt::Shared,
    pub acceptor: Acceptor,
    pub load_balancers: LoadBalancers,
    pub connections: Arc<Slots>,
    /// The part of `bytes` for connections that have not logged in.
    pub login_bytes: Arc<Budget>,
    pub bytes: Arc<Budget>,
    counters: [Counters; 2],
    /// Triggered when clients must disconnect for shutdown.
    pub stopping: Shutdown,
}

impl Gateway {
    pub fn new(config: Config, process: &Process) -> Arc<Gateway> {
        let (cluster, permissions) = process.clients(&config, None);
        let bytes = Budget::new("maxBufferedBytes", config.max_buffered_bytes);
        Arc::new(Gateway {
            amqp: crate::amqp::Shared::new(&bytes, config.max_buffered_bytes),
            outages: Outages::new(&cluster, config.send_timeout),
            cluster,
            permissions,
            acceptor: process.tls.acceptor(Port::Main),
            load_balancers: LoadBalancers::new(&config.proxy_protocol_from),
            connections: Slots::new(config.max_connections),
            login_bytes: bytes
                .child("a sixteenth of maxBufferedBytes for logins", config.max_buffered_bytes / 16),
            mqtt: crate::mqtt::Shared::new(&config, &bytes),
            bytes,
            counters: Default::default(),
            stopping: Shutdown::new(),
            config,
        })
    }

    pub fn counters(&self, protocol: Protocol) -> &Counters {
        &self.counters[protocol as usize]
    }
}
