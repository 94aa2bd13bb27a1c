//! The HTTP server of a process, and its unauthenticated port: `/startupz`, `/livez` and `/readyz` for probes,
//! `/metrics` for Prometheus. [`crate::admin`] uses the same server for the admin port.
//!
//! Each connection serves one request, and both the number and the duration of connections are limited, so a client
//! cannot tie up many resources. A new connection is never refused or queued, because a failed probe gets the process
//! killed.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::Router;
use axum::extract::connect_info::Connected;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::IncomingStream;
use futures_util::future::BoxFuture;
use remoting::containment::{contain, contain_blocking};
use remoting::port_limit::{Permit, PortLimit};
use tls::{Acceptor, Socket};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use crate::health::Health;
use crate::metrics::Metrics;

/// Maximum number of concurrent connections. A further one evicts the oldest of the address that has the most.
pub const MAX_CONNECTIONS: usize = 64;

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
#[inline(never)]
pub(crate) fn serve_bounded(
    listener: TcpListener,
    acceptor: Acceptor,
    routes: Router,
) -> BoxFuture<'static, io::Result<()>> {
    let listener = BoundedListener { listener, acceptor, limit: PortLimit::new("HTTP", MAX_CONNECTIONS) };
    let routes = routes.layer(middleware::from_fn(respond_and_close));
    Box::pin(axum::serve(listener, routes.into_make_service_with_connect_info::<Connection>()).into_future())
}

/// The connection of a request, available as [`ConnectInfo`].
#[derive(Clone)]
pub(crate) struct Connection {
    pub permit: Arc<Permit>,
    pub peer: SocketAddr,
}

impl Connected<IncomingStream<'_, BoundedListener>> for Connection {
    fn connect_info(stream: IncomingStream<'_, BoundedListener>) -> Self {
        Connection { permit: stream.io().permit.clone(), peer: *stream.remote_addr() }
    }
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
    match tokio::task::spawn_blocking(move || contain_blocking(|| metrics.encode())).await {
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

async fn respond_and_close(
    ConnectInfo(connection): ConnectInfo<Connection>,
    request: Request,
    next: Next,
) -> Response {
    // The socket is not always polled while a handler waits, so it cannot report the eviction.
    let mut response = tokio::select! {
        biased;
        response = contain(next.run(request)) => response,
        () = connection.permit.evicted() => probe_response(Err("too many connections".to_owned())),
    };
    response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
    response
}

struct BoundedListener {
    listener: TcpListener,
    acceptor: Acceptor,
    limit: PortLimit,
}

impl axum::serve::Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let permit = Arc::new(self.limit.admit(peer.ip()).await);
                    let watched = permit.clone();
                    let evicted =
                        tokio::time::timeout(CONNECTION_TIMEOUT, async move { watched.evicted().await });
                    let deadline = Box::pin(async move { _ = evicted.await });
                    let acceptor = self.acceptor.clone();
                    let stream =
                        Stream::Opening(Box::pin(contain(async move { acceptor.accept(stream).await })));
                    return (BoundedStream { stream, deadline: Some(deadline), permit }, peer);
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
    /// Resolves at the timeout or an eviction, and is `None` afterwards.
    deadline: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    permit: Arc<Permit>,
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
        if let Some(deadline) = &mut self.deadline {
            ready!(deadline.as_mut().poll(cx));
        }
        self.deadline = None;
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
            silent.push(connect_from(2 + number as u8, address).await);
        }
        for mut stream in silent {
            assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
        }
        assert_eq!(get(address, "/startupz").await.0, 200);
    }

    #[tokio::test]
    async fn a_probe_is_served_beside_silent_connections_from_its_own_address_or_from_many() {
        for addresses in [1, 100] {
            let (address, _) = start().await;
            let mut silent = Vec::new();
            for number in 0..100 {
                silent.push(connect_from(1 + number % addresses, address).await);
            }
            let served =
                async { (get(address, "/livez").await.0, silent[0].read(&mut [0]).await.unwrap_or(0)) };
            assert_eq!(tokio::time::timeout(CONNECTION_TIMEOUT / 2, served).await, Ok((200, 0)));
        }
    }
}
