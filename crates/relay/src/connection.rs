//! One client connection: connects it to a replica, and ends it when that replica is gone or no longer the right one.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::addresses::bind_udp;
use daemon::tasks::contain;
use remoting::canonical;
use remoting::tls::Socket;
use settings::relay_ports::Destination;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::check::Request;
use crate::copy;
use crate::group::send;
use crate::routing::{Route, Target, Verdict, View, decide_route, decide_verdict};
use crate::shared::Relay;

/// How long the relay tries to find a replica. A Java client gives a send 3 s, and retries it only if time is left.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2_500);
/// How often a release is requested. Its datagram may be lost.
const RELEASE_INTERVAL: Duration = Duration::from_secs(2);

/// A client connection, which counts for its broker group until it is dropped.
pub(crate) struct Connection {
    relay: Arc<Relay>,
    destination: Destination,
    from: SocketAddr,
    view: watch::Receiver<View>,
}

/// A connection to a replica.
struct Upstream {
    stream: TcpStream,
    target: Target,
    /// The address that the broker has for the connection.
    seen_as: SocketAddr,
}

impl Connection {
    pub(crate) fn new(relay: Arc<Relay>, destination: Destination, from: SocketAddr) -> Connection {
        let group = relay.group(destination.group);
        group.connections.fetch_add(1, Relaxed);
        group.keep_checking();

        let view = group.view.subscribe();
        Connection { relay, destination, from: canonical(from), view }
    }

    /// Relays the connection until it ends. Unless both sides have closed it, both get a reset.
    pub(crate) async fn serve(mut self, client: TcpStream) {
        if let Err(e) = self.relay_bytes(client).await {
            debug!(from = %self.from, destination = ?self.destination, "connection reset: {e}");
        }
    }

    async fn relay_bytes(&mut self, client: TcpStream) -> io::Result<()> {
        prepare(&client)?;
        let permit = self.relay.limit.lock().await.admit(self.from.ip()).await;
        let local = canonical(client.local_addr()?);
        let Upstream { stream, target, seen_as } = timeout(CONNECT_TIMEOUT, self.connect(local)).await??;

        // The supervision has a task of its own, so that a message does not pay for polling it.
        let mut copying = JoinSet::new();
        let mut client = Socket::from(client);
        let mut broker = Socket::from(stream);
        client.bound_client();
        broker.bound_buffers();
        copying.spawn(contain(async move { copy::both_ways(&mut client, &mut broker).await }));

        tokio::select! {
            Some(copied) = copying.join_next() => copied?,
            () = self.supervise(&target, seen_as) => {
                self.relay.resets.fetch_add(1, Relaxed);
                Err(io::Error::other(format!("the broker at {} is down", target.address)))
            }
            () = permit.evicted() => Err(io::Error::other("the connection limit is reached")),
        }
    }

    async fn connect(&mut self, local: SocketAddr) -> io::Result<Upstream> {
        let wanted = self.destination.ordinal as usize;
        let mut failed = Vec::new();

        loop {
            let route = decide_route(&self.view.borrow_and_update(), wanted, &failed);
            let target = match route {
                Route::Connect(target) => target,
                Route::Refuse => return Err(io::Error::other("no replica can serve it")),
                Route::Wait => {
                    self.view.changed().await.map_err(io::Error::other)?;
                    continue;
                }
            };

            // A connect to a lost node hangs, so it lasts only as long as the route does.
            let mut view = self.view.clone();
            let has_changed = |view: &View| decide_route(view, wanted, &failed) != route;
            let opened = tokio::select! {
                opened = self.open(target, local) => opened,
                () = async { drop(view.wait_for(has_changed).await) } => continue,
            };
            match opened {
                Ok(upstream) => return Ok(upstream),
                Err(e) => debug!("connect to {}: {e}", target.address),
            }
            failed.push(target.ordinal);
        }
    }

    async fn open(&self, target: Target, local: SocketAddr) -> io::Result<Upstream> {
        let port = target.address.port().saturating_sub(u16::from(self.destination.is_tls_only));
        let mut stream = TcpStream::connect((target.address.ip(), port)).await?;
        prepare(&stream)?;

        if !target.accepts_proxy_header {
            return Ok(Upstream { seen_as: stream.local_addr()?, stream, target });
        }
        stream.write_all(proxy_header(self.from, local).as_bytes()).await?;
        Ok(Upstream { stream, target, seen_as: self.from })
    }

    /// Returns when the connection must be reset. Until then, requests its release whenever it should move.
    async fn supervise(&mut self, target: &Target, seen_as: SocketAddr) {
        loop {
            let verdict =
                decide_verdict(&self.view.borrow_and_update(), self.destination.ordinal as usize, target);
            if verdict == Verdict::Reset {
                return;
            }

            let must_move = verdict == Verdict::Release || self.relay.draining.is_triggered();
            if must_move && let Err(e) = release(seen_as, target.address).await {
                debug!("ask {} to release {seen_as}: {e}", target.address);
            }

            tokio::select! {
                _ = self.view.changed() => {}
                () = sleep(RELEASE_INTERVAL), if must_move => {}
                () = self.relay.draining.wait(), if !must_move => {}
            }
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.relay.group(self.destination.group).connections.fetch_sub(1, Relaxed);
    }
}

/// Sets the options of either socket. Closing it then resets it, also if the process is killed: Java 4.x clients fail
/// their pending requests only on a reset, and a frozen broker must not get requests that the client has given up.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    stream.set_zero_linger()
}

async fn release(client: SocketAddr, broker: SocketAddr) -> io::Result<()> {
    let socket = bind_udp(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), 0))?;
    send(&socket, Request::Release { client }, broker).await
}

/// Returns a PROXY protocol header of version 1.
fn proxy_header(from: SocketAddr, to: SocketAddr) -> String {
    let family = if from.is_ipv4() { "TCP4" } else { "TCP6" };
    format!("PROXY {family} {} {} {} {}\r\n", from.ip(), to.ip(), from.port(), to.port())
}
