//! Accepts the connections for one port of one broker.
//!
//! While no replica can serve them, the port is closed. Every client library reports a refused connection at once, but
//! some wait for their timeout if a connection is accepted and then reset.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use daemon::addresses::listen;
use daemon::tasks::contain;
use remoting::LogRateLimiter;
use settings::relay_ports::Destination;
use tokio::net::TcpListener;
use tokio::time::sleep;
use tracing::warn;

use crate::connection::Connection;
use crate::routing::{Route, View, decide_route};
use crate::shared::Relay;

/// How long to wait after a failed accept or bind, which nearly always means that the process is out of files.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Serves the port until the relay drains. `listener` is bound to `address`.
pub(crate) async fn run(
    relay: Arc<Relay>,
    destination: Destination,
    address: SocketAddr,
    listener: TcpListener,
) {
    let mut port = Port { relay: relay.clone(), destination, address, log: LogRateLimiter::default() };
    tokio::select! {
        () = port.serve(listener) => {}
        () = relay.draining.wait() => {}
    }
}

struct Port {
    relay: Arc<Relay>,
    destination: Destination,
    address: SocketAddr,
    log: LogRateLimiter,
}

impl Port {
    async fn serve(&mut self, mut listener: TcpListener) {
        let mut view = self.relay.group(self.destination.group).view.subscribe();
        let wanted = self.destination.ordinal as usize;
        let is_refused = move |view: &View| decide_route(view, wanted, &[]) == Route::Refuse;

        // The relay owns the sender, so a wait ends only when its condition holds.
        loop {
            tokio::select! {
                () = self.accept_all(&listener) => {}
                () = async { drop(view.wait_for(is_refused).await) } => {}
            }
            drop(listener);

            drop(view.wait_for(|view| !is_refused(view)).await);
            listener = self.reopen().await;
        }
    }

    async fn accept_all(&mut self, listener: &TcpListener) {
        loop {
            match listener.accept().await {
                Ok((client, from)) => {
                    let connection = Connection::new(self.relay.clone(), self.destination, from);
                    tokio::spawn(contain(connection.serve(client)));
                }
                Err(e) => self.pause("accept a connection", &e).await,
            }
        }
    }

    async fn reopen(&mut self) -> TcpListener {
        loop {
            match listen(self.address).await {
                Ok(listener) => return listener,
                Err(e) => self.pause("listen again", &e).await,
            }
        }
    }

    async fn pause(&mut self, operation: &str, error: &std::io::Error) {
        if let Some(times) = self.log.record(1, Instant::now()) {
            warn!(times, "{operation} on {}: {error}; retrying", self.address);
        }
        sleep(RETRY_PAUSE).await;
    }
}
