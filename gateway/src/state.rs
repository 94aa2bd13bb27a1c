//! State shared by all connections of a gateway.

use std::sync::Arc;

use daemon::access::Access;
use daemon::signals::Shutdown;
use daemon::tls::{Acceptor, Port, Tls};
use frontend::budget::Budget;
use frontend::cluster::Cluster;
use frontend::cluster::cache::Caching;
use frontend::origin::Balancers;
use frontend::users::Rights;
use remoting::ClientOptions;

use crate::counters::Counters;
use crate::{Config, Protocol};

pub struct Gateway {
    pub config: Config,
    pub amqp: crate::amqp::Shared,
    pub cluster: Arc<Cluster>,
    pub rights: Rights,
    pub mqtt: crate::mqtt::Shared,
    pub acceptor: Acceptor,
    pub load_balancers: LoadBalancers,
    pub connections: Arc<Budget>,
    pub bytes: Arc<Budget>,
    counters: [Counters; 2],
    /// Triggered when clients must disconnect for shutdown.
    pub stopping: Shutdown,
}

impl Gateway {
    pub fn new(config: Config, tls: &Tls, access: Arc<Access>) -> Arc<Gateway> {
        let options =
            ClientOptions { tls: tls.connector(), signer: access.signer(), ..ClientOptions::default() };
        let caching = Caching { refresh: config.metadata_refresh, capacity: config.max_cached_names };
        let bytes = Budget::new("maxBufferedBytes", config.max_buffered_bytes);
        Arc::new(Gateway {
            amqp: crate::amqp::Shared::new(&bytes, config.max_buffered_bytes),
            cluster: Arc::new(Cluster::new(&config.name_servers, caching, options)),
            rights: Rights::new(caching, access),
            acceptor: tls.acceptor(Port::Main),
            balancers: Balancers::new(&config.proxy_protocol_from),
            connections: Budget::new("maxConnections", config.max_connections),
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
