//! Accepts HTTP/2 connections and manages them until GOAWAY. Independent of specific RPCs.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::accept::accept_until;
use frontend::slots::Slot;
use futures::FutureExt;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::debug;

use crate::cluster::CALL_TIMEOUT;
use crate::connection::{Connection, End};
use crate::executor::{Calls, Executor};
use crate::handshake::{Accepted, Handshake};
use crate::state::Proxy;
use crate::{Config, router};

/// Delay between GOAWAY and ending the waiting streams, so that clients open their next streams elsewhere.
const GOAWAY_GRACE_PERIOD: Duration = Duration::from_millis(500);
/// Time for the handshake and the first authenticated call, while ACLs are enforced.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves until the proxy stops and its calls have ended.
pub async fn serve(listener: TcpListener, proxy: Arc<Proxy>, handshake: Arc<Handshake>) {
    let admit = |socket, slot| handle_connection(socket, slot, proxy.clone(), handshake.clone());
    let (rejected_connections, drain) = (&proxy.counters.rejected_connections, proxy.config.shutdown_timeout);
    accept_until(listener, &proxy.connections, rejected_connections, &proxy.stopping, drain, admit).await;
    if proxy.receives.used() > 0 {
        // Allow time to release messages that arrive for receives that have already ended.
        sleep(GOAWAY_GRACE_PERIOD).await;
    }
}

async fn handle_connection(socket: TcpStream, slot: Arc<Slot>, proxy: Arc<Proxy>, handshake: Arc<Handshake>) {
    let keep_alive = proxy.config.keep_alive;
    let deadline = Instant::now()
        + if proxy.permissions.are_enforced() { keep_alive.min(LOGIN_TIMEOUT) } else { keep_alive };
    let accepted = tokio::select! {
        accepted = Box::pin(timeout_at(deadline, handshake.accept(socket, &slot))) => accepted,
        () = proxy.stopping.wait() => return,
    };
    match accepted.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(accepted) => drive(accepted, slot, deadline, &proxy, &handshake).await,
        Err(error) => debug!("connection not admitted: {error}"),
    }
}

async fn drive(
    Accepted { stream, kind, origin, has_stalled }: Accepted,
    slot: Arc<Slot>,
    login_deadline: Instant,
    proxy: &Arc<Proxy>,
    handshake: &Handshake,
) {
    let config = &proxy.config;
    let connection = Arc::new(Connection::new(proxy.clone(), origin, slot, has_stalled));
    let calls = &connection.calls;
    let service = service_fn(|request| {
        calls.fetch_add(1, Relaxed);
        router::dispatch(connection.clone(), request).map(Ok::<_, Infallible>)
    });
    let mut open_calls = Calls::default();
    let settings = http2_settings(config, open_calls.executor());
    let mut serving = pin!(settings.serve_connection(TokioIo::new(stream), service));
    // A separate task, so that these futures are not polled on every frame.
    let mut close_trigger = JoinSet::new();
    let (own, acceptor) = (connection.clone(), handshake.acceptor.clone());
    close_trigger.spawn(async move {
        tokio::select! {
            () = own.proxy.stopping.wait() => {}
            () = acceptor.until_disallowed(kind) => {}
            () = own.login_timeout_reached(login_deadline) => {}
            () = own.overflowed.wait() => {}
            () = own.max_age_reached() => {}
            () = own.idle_timeout_reached() => {}
        }
    });
    let end = tokio::select! {
        served = open_calls.drive(serving.as_mut()) => match served {
            Err(error) if error.is_timeout() => End::TimedOut,
            // A load balancer that opens a connection per call may reset it after the response.
            Err(_) if calls.load(Relaxed) > 1 => End::Failed(proxy.clients.now_ms()),
            _ => End::Closed,
        },
        _ = close_trigger.join_next() => {
            let drain = async {
                connection.is_draining.store(true, Relaxed);
                serving.as_mut().graceful_shutdown();
                if timeout(GOAWAY_GRACE_PERIOD, open_calls.drive(serving.as_mut())).await.is_err() {
                    connection.closing.trigger();
                    let longest_call = if connection.slot.is_logged_in() {
                        config.max_polling + config.shutdown_timeout
                    } else {
                        CALL_TIMEOUT
                    };
                    let _ = timeout(longest_call, open_calls.drive(serving)).await;
                }
            };
            tokio::select! {
                biased;
                () = connection.overflowed.wait() => End::TimedOut,
                () = drain => End::Closed,
            }
        }
    };
    connection.end.get_or_init(|| end);
    connection.closing.trigger();
}

fn http2_settings(config: &Config, executor: Executor) -> http2::Builder<Executor> {
    let mut settings = http2::Builder::new(executor);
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
