//! State shared by all connections of a gateway, whatever their protocol. Each protocol keeps its own state on top of it.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use daemon::signals::Shutdown;
use daemon::tls::{Acceptor, Port};
use frontend::budget::Budget;
use frontend::cluster::Cluster;
use frontend::origin::LoadBalancers;
use frontend::run::Process;
use frontend::slots::Slots;
use frontend::users::Permissions;
use remoting::transfers::Transfers;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::counters::Counters;
use crate::outages::Outages;
use crate::{Config, Protocol};

pub struct Gateway {
    pub config: Config,
    pub cluster: Arc<Cluster>,
    pub outages: Arc<Outages>,
    pub permissions: Arc<Permissions>,
    pub acceptor: Acceptor,
    pub load_balancers: LoadBalancers,
    pub connections: Arc<Slots>,
    /// The part of `bytes` for connections that have not logged in.
    pub login_bytes: Arc<Budget>,
    pub bytes: Arc<Budget>,
    /// The third of `bytes` that large messages of publishers wait for.
    pub uploads: Arc<Transfers>,
    counters: [Counters; 2],
    /// Outcomes of popped messages that no broker has confirmed.
    pub unconfirmed: AtomicU64,
    /// Each task that a graceful shutdown waits for holds a receiver.
    tasks: watch::Sender<()>,
    /// Triggered when clients must disconnect for shutdown.
    pub stopping: Shutdown,
}

impl Gateway {
    pub fn new(config: Config, process: &Process) -> Arc<Gateway> {
        let (cluster, permissions) = process.clients(&config, None);
        let bytes = Budget::new("maxBufferedBytes", config.max_buffered_bytes);
        Arc::new(Gateway {
            outages: Outages::new(&cluster),
            cluster,
            permissions,
            acceptor: process.tls.acceptor(Port::Listener(settings::tls::GATEWAY_PORT.to_owned())),
            load_balancers: LoadBalancers::new(&config.proxy_protocol_from),
            connections: Slots::new(config.max_connections),
            login_bytes: bytes
                .child("a sixteenth of maxBufferedBytes for logins", config.max_buffered_bytes / 16),
            bytes,
            uploads: Transfers::new(config.max_buffered_bytes / 3, Arc::default()),
            counters: Default::default(),
            unconfirmed: AtomicU64::new(0),
            tasks: watch::Sender::default(),
            stopping: Shutdown::new(),
            config,
        })
    }

    pub fn counters(&self, protocol: Protocol) -> &Counters {
        &self.counters[protocol as usize]
    }

    /// Returns whether large messages for AMQP consumers must wait. All buffers count, because a message leaves the
    /// consumers' part when it is encoded for its connection.
    pub fn is_half_full(&self) -> bool {
        self.bytes.used() >= self.config.max_buffered_bytes / 2
    }

    /// Starts a task that a graceful shutdown waits for.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let running = self.tasks.subscribe();
        tokio::spawn(futures::FutureExt::map(task, move |()| drop(running)))
    }

    /// Resolves once the cleanup for all closed connections has been sent to the brokers.
    pub async fn finished(&self) {
        self.tasks.closed().await;
    }
}
