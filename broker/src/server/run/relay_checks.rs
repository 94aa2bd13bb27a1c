//! Answers the checks of relays, for as long as the broker serves clients. [`relay::check`] has the datagrams.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use daemon::addresses::bind_udp;
use daemon::signals::Shutdown;
use daemon::tasks::Tasks;
use relay::check::{Answer, MAX_DATAGRAM, Request};
use tokio::net::{TcpListener, UdpSocket};
use tracing::{debug, warn};

use crate::server::broker::Broker;
use crate::server::connection::moves;

/// Starts answering on the UDP port that has the number of `clients`, if the broker is in a pod.
pub(super) fn start(broker: &Arc<Broker>, clients: &TcpListener, shutdown: &Shutdown) -> Tasks {
    let mut tasks = Tasks::default();
    if broker.config.pod_name.is_none() {
        return tasks;
    }

    // Without answers, relays still connect to this broker. So a broker that has none must not fail to start.
    let port = clients.local_addr().map(|address| address.port());
    match port.and_then(|port| bind_udp(SocketAddr::new(broker.config.bind_address, port))) {
        Ok(socket) => tasks.spawn("relay-checks", serve(broker.clone(), socket, shutdown.clone())),
        Err(e) => warn!(
            "bind the UDP port of listenPort={}: {e}; relays cannot notice the loss of this broker until the port is \
             free and the broker restarts",
            broker.config.listen_port
        ),
    }
    tasks
}

async fn serve(broker: Arc<Broker>, socket: UdpSocket, shutdown: Shutdown) {
    let mut datagram = [0; MAX_DATAGRAM];
    loop {
        let (length, from) = match socket.recv_from(&mut datagram).await {
            Ok(received) => received,
            Err(e) => {
                debug!("receive a check: {e}");
                continue;
            }
        };
        let relay = from.ip().to_canonical();

        match Request::decode(&datagram[..length]) {
            Some(Request::Check { token, pod }) => {
                let answer = answer(&broker, pod, relay, shutdown.is_triggered());
                if let Err(e) = socket.send_to(&answer.encode(token), from).await {
                    debug!("answer the check of {from}: {e}");
                }
            }
            Some(Request::Release { client }) => moves::release(&broker, relay, client),
            None => {}
        }
    }
}

fn answer(broker: &Broker, pod: &str, relay: IpAddr, is_stopping: bool) -> Answer {
    Answer {
        is_expected_pod: broker.config.pod_name.as_deref() == Some(pod),
        is_stopping,
        is_master: broker.role.is_master(),
        forwards: broker.failover.is_some(),
        accepts_proxy_header: broker.config.limits.proxy_protocol_from.contains(relay),
    }
}
