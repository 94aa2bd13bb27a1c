//! The HTTP server of a process, and its unauthenticated port: `/startupz`, `/livez` and `/readyz` for probes,
//! `/metrics` for Prometheus. [`crate::admin`] uses the same server for the admin port.
//!
//! Each connection serves one request, and both the number and the duration of connections are limited, so a client
//! cannot tie up many resources.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tls::{Acceptor, Socket};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use tokio::time::Sleep;

use crate::health::Health;
use crate::metrics::Metrics;

/// Maximum number of concurrent connections. Further ones wait in the listener's backlog.
pub const MAX_CONNECTIONS: usize = 64;

/// Maximum number of connections from one address; further ones are closed. Otherwise one client could use up all
/// connections and block the probes, which would get the process killed.
pub const MAX_FROM_ONE_ADDRESS: usize = 16;

/// Maximum duration of a connection, from accept to the last byte of the response.
pub const CONNECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to wait after a failed accept, which nearly always means that the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Serves the probes and metrics until the future is dropped. Cancel safe. Start it before recovery: `/startupz`
/// succeeds as soon as the port responds.
///
/// # Errors
/// The listener failed. The process should stop.
pub async fn serve(listener: TcpListener, health: Health, metrics: Metrics) -> io::Result<()> {
    serve_bounded(listener, Acceptor::default(), router(health, metrics)).await
}

/// Serves `routes` with the connection limits of this module.
pub(crate) async fn serve_bounded(
    listener: TcpListener,
    acceptor: Acceptor,
    routes: Router,
) -> io::Result<()> {
    let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let listener = BoundedListener { listener, acceptor, permits, permits_by_address: BTreeMap::new() };
    axum::serve(listener, routes.layer(axum::middleware::map_response(close_after))).await
}

fn router(health: Health, metrics: Metrics) -> Router {
    let metrics = Arc::new(Mutex::new(metrics));
    Router::new()
        .route("/startupz", get(async || probe_response(Ok(()))))
        .route("/livez", get(async |State(health): State<Health>| probe_response(health.live())))
        .route("/readyz", get(async |State(health): State<Health>| probe_response(health.ready())))
        .with_state(health)
        .route("/metrics", get(move || scrape(metrics.clone())))
}

/// Encodes the metrics outside the runtime, because thousands of series would delay its requests. Scrapes run one at a
/// time, so that this unauthenticated port cannot occupy more than one core.
async fn scrape(metrics: Arc<Mutex<Metrics>>) -> Response {
    let metrics = metrics.lock_owned().await;
    match tokio::task::spawn_blocking(move || metrics.encode()).await {
        Ok(text) => ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response(),
        Err(error) => probe_response(Err(format!("encode the metrics: {error}"))),
    }
}

fn probe_response(state: Result<(), String>) -> Response {
    match state {
        Ok(()) => (StatusCode::OK, "ok\n").into_response(),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")).into_response(),
    }
}

async fn close_after(mut response: Response) -> Response {
    response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
    response
}

struct BoundedListener {
    listener: TcpListener,
    acceptor: Acceptor,
    permits: Arc<Semaphore>,
    permits_by_address: BTreeMap<IpAddr, Arc<Semaphore>>,
}

impl BoundedListener {
    /// Returns a permit for one connection from `address`, or `None` if the address is at its limit.
    fn acquire_for(&mut self, address: IpAddr) -> Option<OwnedSemaphorePermit> {
        // Removing the addresses that have no open connection bounds the map by `MAX_CONNECTIONS`.
        self.permits_by_address.retain(|_, permits| permits.available_permits() < MAX_FROM_ONE_ADDRESS);
        let new = || Arc::new(Semaphore::new(MAX_FROM_ONE_ADDRESS));
        self.permits_by_address.entry(address).or_insert_with(new).clone().try_acquire_owned().ok()
    }
}

impl axum::serve::Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        // The semaphore is never closed, so this cannot fail.
        let permit = self.permits.clone().acquire_owned().await.ok();
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let Some(slot) = self.acquire_for(peer.ip()) else { continue };
                    let deadline = Box::pin(tokio::time::sleep(CONNECTION_TIMEOUT));
                    let acceptor = self.acceptor.clone();
                    let stream = Stream::Opening(Box::pin(async move { acceptor.accept(stream).await }));
                    return (BoundedStream { stream, deadline, _slot: slot, _permit: permit }, peer);
                }
                Err(error) => {
                    tracing::debug!("accept on the http port: {error}");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        self.listener.local_addr()
    }
}

/// A connection before or after its TLS handshake. The handshake runs as part of the first read, so a slow one does not
/// block the listener.
enum Stream {
    Opening(Pin<Box<dyn Future<Output = io::Result<Socket>> + Send>>),
    Open(Socket),
    Rejected,
}

impl Stream {
    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<&mut Socket>> {
        if let Stream::Opening(opening) = self {
            *self = ready!(opening.as_mut().poll(cx)).map_or(Stream::Rejected, Stream::Open);
        }
        Poll::Ready(match self {
            Stream::Open(socket) => Ok(socket),
            _ => Err(io::ErrorKind::PermissionDenied.into()),
        })
    }
}

/// A connection that times out at its deadline and releases its slot when dropped.
struct BoundedStream {
    stream: Stream,
    deadline: Pin<Box<Sleep>>,
    _slot: OwnedSemaphorePermit,
    _permit: Option<OwnedSemaphorePermit>,
}

impl BoundedStream {
    // Polls the socket. If it is pending, fails once the deadline has passed, and otherwise registers a wakeup for the
    // deadline.
    fn poll_with_deadline<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: impl FnOnce(Pin<&mut Socket>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Poll::Ready(socket) = self.stream.poll_open(cx)
            && let Poll::Ready(result) = poll(Pin::new(socket?), cx)
        {
            return Poll::Ready(result);
        }
        ready!(self.deadline.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for BoundedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll_with_deadline(cx, |stream, cx| stream.poll_read(cx, buf))
    }
}

impl AsyncWrite for BoundedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_with_deadline(cx, |stream, cx| stream.poll_write(cx, buf))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_deadline(cx, |stream, cx| stream.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_deadline(cx, |stream, cx| stream.poll_shutdown(cx))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpSocket;
    use tokio::net::TcpStream;

    async fn start() -> (SocketAddr, Health) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, health, metrics) = (listener.local_addr().unwrap(), Health::new(), Metrics::new());
        metrics.gauge("gantry_test", "A gauge.", || 4.5);
        tokio::spawn(serve(listener, health.clone(), metrics));
        (address, health)
    }

    async fn get(address: SocketAddr, path: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("GET {path} HTTP/1.1\r\nhost: test\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        // Terminates because the server closes the connection after one response.
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head[9..12].parse().unwrap(), body.to_owned())
    }

    #[tokio::test]
    async fn probes_distinguish_startup_liveness_and_readiness() {
        let (address, health) = start().await;
        assert_eq!(get(address, "/startupz").await, (200, "ok\n".to_owned()));
        assert_eq!(get(address, "/livez").await, (200, "ok\n".to_owned()));
        assert_eq!(get(address, "/readyz").await, (503, "starting\n".to_owned()));
        health.set_ready();
        assert_eq!(get(address, "/readyz").await, (200, "ok\n".to_owned()));
        assert_eq!(get(address, "/else").await.0, 404);
    }

    #[tokio::test]
    async fn metrics_are_served_as_open_metrics_text() {
        let (address, _) = start().await;
        let (status, text) = get(address, "/metrics").await;
        assert_eq!(status, 200);
        assert!(text.contains("# TYPE gantry_test gauge\ngantry_test 4.5\n"), "{text}");
        assert!(text.ends_with("# EOF\n"), "{text}");
    }

    /// Connects from 127.0.0.`from`.
    async fn connect_from(from: u8, address: SocketAddr) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::from(([127, 0, 0, from], 0))).unwrap();
        socket.connect(address).await.unwrap()
    }

    #[tokio::test]
    async fn one_address_cannot_block_probes_from_another() {
        let (address, _) = start().await;
        let mut many = Vec::new();
        for _ in 0..2 * MAX_CONNECTIONS {
            many.push(connect_from(2, address).await);
        }
        let response = tokio::time::timeout(CONNECTION_TIMEOUT / 2, get(address, "/livez")).await;
        assert_eq!(response.map(|(code, _)| code), Ok(200));
        // Closing the connections releases their slots.
        drop(many);
        let free = async {
            loop {
                let mut stream = connect_from(2, address).await;
                let _ = stream.write_all(b"GET /livez HTTP/1.1\r\nhost: test\r\n\r\n").await;
                if matches!(stream.read(&mut [0]).await, Ok(1)) {
                    return;
                }
            }
        };
        tokio::time::timeout(CONNECTION_TIMEOUT / 2, free).await.expect("the address is served again");
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_is_closed_and_releases_its_slot() {
        let (address, _) = start().await;
        let mut silent = Vec::new();
        for number in 0..MAX_CONNECTIONS {
            silent.push(connect_from(2 + (number / MAX_FROM_ONE_ADDRESS) as u8, address).await);
        }
        // Waits in the backlog until the idle connections time out.
        assert_eq!(get(address, "/startupz").await.0, 200);
        for mut stream in silent {
            assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
        }
    }
}
