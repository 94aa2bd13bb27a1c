//! Startup and shutdown of a gateway. The caller provides the sockets and the shutdown signal.

use std::io;
use std::sync::Arc;

use daemon::access::Access;
use daemon::addresses::{BindError, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tracing::{info, warn};

use crate::port::{Listener, Protocol};
use crate::state::Gateway;
use crate::{Config, metrics, server};

/// Why a gateway could not start or go on.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A port cannot be used.
    #[error(transparent)]
    Bind(#[from] BindError),
    /// The settings of TLS cannot be used.
    #[error(transparent)]
    Tls(#[from] daemon::tls::StartError),
    /// The settings of access control cannot be used.
    #[error("{0}")]
    Access(String),
    /// The HTTP port broke.
    #[error("serve the http port: {0}")]
    Http(io::Error),
}

/// The sockets of a gateway.
pub struct Listeners {
    /// The MQTT and AMQP listeners.
    pub clients: Vec<Listener>,
    /// The listener for probes and metrics.
    pub http: Option<TcpListener>,
}

impl Listeners {
    /// Binds the configured ports.
    ///
    /// # Errors
    /// [`RunError::Bind`] with address and setting.
    pub async fn bind(config: &Config) -> Result<Self, RunError> {
        let http = bind_optional(config.bind_address, config.health_port, "healthPort").await?;
        let mut clients = Vec::new();
        for (key, port, protocol, requires_tls) in [
            ("mqttPort", config.mqtt_port, Protocol::Mqtt, false),
            ("mqttTlsPort", config.mqtt_tls_port, Protocol::Mqtt, true),
            ("amqpPort", config.amqp_port, Protocol::Amqp, false),
            ("amqpTlsPort", config.amqp_tls_port, Protocol::Amqp, true),
        ] {
            let socket = bind_optional(config.bind_address, port, key).await?;
            clients.extend(socket.map(|socket| Listener { socket, protocol, requires_tls }));
        }
        Ok(Self { clients, http })
    }
}

/// Runs a gateway until `shutdown`, then lets its connections finish their pending work.
///
/// # Errors
/// [`RunError`]; all tasks have stopped by then.
pub async fn run(config: Config, listeners: Listeners, shutdown: Shutdown) -> Result<(), RunError> {
    for unknown in &config.unknown {
        warn!("{unknown}");
    }
    daemon::open_files::raise_limit();
    let (health, metrics) = (Health::new(), Metrics::new());
    let tls = daemon::tls::start(&config.tls, &metrics)?;
    // No client needs a right on the cluster, so its name does not matter.
    let access = Access::open(&config.access, access::Server::Broker { cluster: String::new() })
        .map_err(RunError::Access)?;
    access.register(&metrics);
    let gateway = Gateway::new(config, &tls, access.clone());
    crate::amqp::register(&metrics, &gateway);
    metrics::register(&metrics, &gateway);

    // Dropped, and with it aborted, when this function returns.
    let mut tasks = JoinSet::new();
    tasks.spawn(access.watch());
    tasks.spawn(gateway.cluster.clone().watch());
    tasks.spawn(health.clone().keep_beating(gateway.stopping.clone()));
    tasks.spawn(readiness(gateway.clone(), health.clone(), shutdown));
    health.set_started();

    let http = async {
        match listeners.http {
            Some(listener) => daemon::http::serve(listener, health, metrics).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        () = server::serve(listeners.clients, gateway) => {}
        broken = http => return broken.map_err(RunError::Http),
    }
    info!("gateway stopped");
    Ok(())
}

/// A gateway stays ready without name servers: it has its routes, and no other gateway would do better.
async fn readiness(gateway: Arc<Gateway>, health: Health, shutdown: Shutdown) {
    health.set_not_ready("no name server has answered yet (namesrvAddr)");
    let become_ready = async {
        let _ = gateway.cluster.changes.subscribe().wait_for(|answered| *answered).await;
        health.set_ready();
        info!("gateway ready");
        std::future::pending().await
    };
    tokio::select! {
        () = become_ready => {}
        () = shutdown.wait() => {}
    }
    health.set_not_ready("stopping");
    tokio::time::sleep(gateway.config.shutdown_delay).await;
    gateway.stopping.trigger();
}
