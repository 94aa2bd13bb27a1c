//! Starts a relay, exports its metrics, and stops it without failing requests.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::addresses::{BindError, bind, bind_optional};
use daemon::health::Health;
use daemon::metrics::Metrics;
use daemon::signals::Shutdown;
use daemon::tasks::Tasks;
use futures_util::future::BoxFuture;
use settings::relay_ports::{Destination, destinations};
use tokio::time::{sleep, timeout};
use tracing::{error, info};

use crate::config::Config;
use crate::member::State;
use crate::shared::Relay;
use crate::{discovery, group, port};

/// How long a stopping relay waits for the brokers to release its connections. It then resets the rest.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
const DRAIN_POLL: Duration = Duration::from_millis(20);

/// Runs a relay until `shutdown`. It binds its own ports, because it closes and reopens them.
///
/// # Errors
/// A port cannot be bound.
#[inline(never)]
pub fn run(config: Config, shutdown: Shutdown) -> BoxFuture<'static, Result<(), BindError>> {
    Box::pin(run_until_shutdown(config, shutdown))
}

async fn run_until_shutdown(config: Config, shutdown: Shutdown) -> Result<(), BindError> {
    daemon::open_files::raise_limit();
    let relay = Arc::new(Relay::new(config));
    let config = &relay.config;
    let health = Health::new();
    let mut tasks = Tasks::default();

    tasks.spawn("discovery", discovery::run(relay.clone()));
    for index in 0..config.groups {
        tasks.spawn("checks", group::run(relay.clone(), index));
    }
    for destination in destinations(config.groups) {
        serve_port(&relay, destination, &mut tasks).await?;
    }
    if let Some(listener) = bind_optional(config.bind_address, config.health_port, "--health-port").await? {
        let serving = daemon::http::serve(listener, health.clone(), metrics(&relay));
        tasks.spawn("http-port", async move {
            if let Err(e) = serving.await {
                error!("the http server failed: {e}");
            }
        });
    }

    health.set_started();
    health.set_ready();
    tasks.spawn("liveness", health.clone().run_heartbeat(Shutdown::new()));
    info!(first_port = config.first_port, groups = config.groups, "relay started");

    shutdown.wait().await;
    health.set_not_ready("stopping");
    sleep(config.shutdown_delay).await;
    drain(&relay).await;
    tasks.shutdown().await;
    Ok(())
}

async fn serve_port(
    relay: &Arc<Relay>,
    destination: Destination,
    tasks: &mut Tasks,
) -> Result<(), BindError> {
    let address = SocketAddr::new(relay.config.bind_address, destination.port(relay.config.first_port));
    let listener = bind(address.ip(), address.port(), "--first-port").await?;

    let serving = port::run(relay.clone(), destination, address, listener);
    tasks.spawn_until("client-port", relay.draining.triggered(), serving);
    Ok(())
}

async fn drain(relay: &Relay) {
    relay.draining.trigger();

    let released = async {
        while connections(relay) > 0 {
            sleep(DRAIN_POLL).await;
        }
    };
    let _ = timeout(DRAIN_TIMEOUT, released).await;
    info!(reset = connections(relay), "relay stopped");
}

fn connections(relay: &Relay) -> usize {
    relay.groups.iter().map(|group| group.connections.load(Relaxed)).sum()
}

fn metrics(relay: &Arc<Relay>) -> Metrics {
    let metrics = Metrics::new();

    let shared = relay.clone();
    metrics
        .gauge("gantry_relay_connections", "Open client connections.", move || connections(&shared) as f64);

    let shared = relay.clone();
    let help = "Connections that were reset because their broker was down.";
    metrics.counter("gantry_relay_resets", help, move || shared.resets.load(Relaxed) as f64);

    let shared = relay.clone();
    let help = "Whether a broker answers the checks of this relay.";
    metrics.gauges("gantry_relay_broker_up", help, move |emit| {
        for (index, group) in shared.groups.iter().enumerate() {
            let view = *group.view.borrow();
            let known =
                view.iter().enumerate().filter(|(_, state)| !matches!(state, State::Pending | State::Absent));
            for (ordinal, state) in known {
                let labels = [("group", &*index.to_string()), ("ordinal", &*ordinal.to_string())];
                emit(&labels, f64::from(matches!(state, State::Up(..))));
            }
        }
    });

    metrics
}
