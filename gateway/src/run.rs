//! Startup and shutdown of a gateway. The caller provides the sockets and the shutdown signal.

use daemon::addresses::bind_optional;
use daemon::signals::Shutdown;
use frontend::run::Process;
use futures::future::BoxFuture;
use tokio::net::TcpListener;
use tracing::info;

use crate::amqp::{self, Amqp};
use crate::mqtt::Mqtt;
use crate::port::{Listener, Protocol};
use crate::server::{self, Server};
use crate::state::Gateway;
use crate::{Config, metrics};

pub use frontend::run::RunError;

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
#[inline(never)]
pub fn run(
    config: Config,
    listeners: Listeners,
    shutdown: Shutdown,
) -> BoxFuture<'static, Result<(), RunError>> {
    Box::pin(run_until_shutdown(config, listeners, shutdown))
}

async fn run_until_shutdown(
    config: Config,
    listeners: Listeners,
    shutdown: Shutdown,
) -> Result<(), RunError> {
    daemon::config::log_unknown(&config.unknown);
    let process = Process::start(&config, |state| info!("gateway {state}"))?;
    let gateway = Gateway::new(config, &process);
    let amqp = Amqp::new(&gateway);
    let mqtt = Mqtt::new(&gateway);
    amqp::register(&process.metrics, &amqp);
    metrics::register(&process.metrics, &gateway);

    let serve = server::serve(listeners.clients, Server { gateway: gateway.clone(), mqtt, amqp });
    process.run(gateway.cluster.clone(), listeners.http, shutdown, gateway.stopping.clone(), serve).await
}
