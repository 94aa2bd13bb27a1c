//! Accepts HTTP/2 connections and manages them until GOAWAY. Independent of specific RPCs.

use std::convert::Infallible;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::signals::Shutdown;
use futures::FutureExt;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::budget::{Budget, Permit};
use crate::handshake::{Accepted, Handshake};
use crate::state::Proxy;
use crate::{Config, router};

/// Between GOAWAY and the end of streams that wait, so that clients open the next ones elsewhere.
const NOTICE: Duration = Duration::from_millis(500);
/// A connection without a call for so long is closed; clients send a heartbeat every 10 s.
const IDLE: Duration = Duration::from_secs(120);

pub struct Connection {
    pub proxy: Arc<Proxy>,
    pub addr: SocketAddr,
    /// The address that rights go by.
    pub source: IpAddr,
    pub bytes: Arc<Budget>,
    /// Set off when it has ended, or is about to.
    pub closing: Shutdown,
    /// Its client may not reopen a telemetry stream that has ended, so it is not closed for its age.
    pub is_pinned: AtomicBool,
    was_used: AtomicBool,
}

/// Serves until the proxy stops and its calls have ended.
pub async fn serve(listener: TcpListener, proxy: Arc<Proxy>, handshake: Arc<Handshake>) {
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
            () = proxy.stopping.wait() => break,
        };
        match (accepted, proxy.connections.take(1)) {
            (Ok((socket, _)), Ok(permit)) => {
                _ = connections.spawn(admit(socket, permit, proxy.clone(), handshake.clone()))
            }
            (Ok(_), Err(refusal)) => {
                if (proxy.counters.refused.fetch_add(1, Relaxed) + 1).is_power_of_two() {
                    warn!("connections are refused: {}", refusal.message);
                }
            }
            (Err(error), _) => {
                warn!("accept a connection: {error}");
                sleep(Duration::from_secs(1)).await;
            }
        }
    }
    drop(listener);
    let closed = async { while connections.join_next().await.is_some() {} };
    let _ = timeout(proxy.config.shutdown_timeout, closed).await;
    if proxy.receives.used() > 0 {
        // Allow time to release messages that arrive for receives that have already ended.
        sleep(GOAWAY_GRACE_PERIOD).await;
    }
}

async fn handle_connection(socket: TcpStream, _permit: Permit, proxy: Arc<Proxy>, handshake: Arc<Handshake>) {
    let accepted = tokio::select! {
        accepted = Box::pin(timeout(proxy.config.keep_alive, handshake.accept(socket))) => accepted,
        () = proxy.stopping.wait() => return,
    };
    match accepted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(accepted) => drive(accepted, &proxy, &handshake).await,
        Err(error) => debug!("connection not admitted: {error}"),
    }
}

async fn drive(Accepted { stream, kind, addr, source }: Accepted, proxy: &Arc<Proxy>, handshake: &Handshake) {
    let config = &proxy.config;
    let connection = Arc::new(Connection {
        proxy: proxy.clone(),
        addr,
        source,
        bytes: proxy
            .bytes
            .share("a quarter of maxBufferedBytes per connection", config.max_buffered_bytes / 4),
        closing: Shutdown::new(),
        is_pinned: AtomicBool::new(false),
        was_used: AtomicBool::new(false),
    });
    let service = service_fn(|request| {
        connection.was_used.store(true, Relaxed);
        router::dispatch(connection.clone(), request).map(Ok::<_, Infallible>)
    });
    let mut serving = pin!(http2_settings(config).serve_connection(TokioIo::new(stream), service));
    // A separate task, so that these futures are not polled on every frame.
    let mut close_trigger = JoinSet::new();
    let (own, acceptor) = (connection.clone(), handshake.acceptor.clone());
    close_trigger.spawn(async move {
        tokio::select! {
            () = own.proxy.stopping.wait() => {}
            () = acceptor.until_disallowed(kind) => {}
            () = own.max_age_reached() => {}
            () = own.idle_timeout_reached() => {}
        }
    });
    tokio::select! {
        _ = &mut serving => {}
        _ = close_trigger.join_next() => {
            serving.as_mut().graceful_shutdown();
            if timeout(GOAWAY_GRACE_PERIOD, &mut serving).await.is_err() {
                connection.closing.trigger();
                let _ = timeout(config.max_polling + config.shutdown_timeout, serving).await;
            }
        }
    }
    connection.closing.trigger();
}

fn http2_settings(config: &Config) -> http2::Builder<TokioExecutor> {
    let mut settings = http2::Builder::new(TokioExecutor::new());
    settings
        .timer(TokioTimer::new())
        .auto_date_header(false)
        .max_concurrent_streams(config.max_calls_per_connection)
        // A client whose calls time out together cancels many at once.
        .max_pending_accept_reset_streams(1024)
        .keep_alive_interval(config.keep_alive)
        .keep_alive_timeout(config.keep_alive);
    settings
}

impl Connection {
    /// Clients reconnect now and then, so that new proxies get their share.
    async fn grown_old(&self) {
        let age = self.proxy.config.max_connection_age;
        if age.is_zero() {
            return std::future::pending().await;
        }
        sleep(age + age / 5000 * (RandomState::new().hash_one(self.addr) % 1000) as u32).await;
        while self.is_pinned.load(Relaxed) || self.proxy.renewals.depend_on(self) {
            sleep(self.proxy.config.push_invisible).await;
        }
    }

    async fn fallen_idle(&self) {
        sleep(IDLE).await;
        while self.was_used.swap(false, Relaxed) {
            sleep(IDLE).await;
        }
    }
}
