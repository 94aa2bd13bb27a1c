//! The console's HTTP server: accepts connections and enforces their limits.

use std::cell::RefCell;
use std::convert::Infallible;
use std::net::IpAddr;
use std::pin::pin;
use std::rc::Rc;
use std::time::{Duration, Instant};

use daemon::tasks;
use futures::future::LocalBoxFuture;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use remoting::containment::contain;
use remoting::port_limit::{Permit, PortLimit};
use remoting::shares::Shares;
use remoting::tls::Socket;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{sleep, timeout};

use crate::context::Session;
use crate::reading::Reader;
use crate::sessions::{Attempts, Sessions};
use crate::{Options, Shutdown, router};

const MAX_CONNECTIONS: usize = 256;
const MAX_HEAD_BYTES: usize = 32 << 10;
/// How long a connection may take to send the head of its next request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(15);
/// After this time a connection shuts down gracefully, with the same time again to finish its response. This removes
/// peers that never read.
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(120);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// How long shutdown waits for a change to the cluster that a user has confirmed.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// State shared by all requests.
pub struct Console {
    pub options: Options,
    /// Queries with the console's own credentials.
    pub reader: Rc<Reader>,
    pub sessions: RefCell<Sessions<Rc<Session>>>,
    pub attempts: RefCell<Attempts>,
    /// Serializes changes to the cluster, so that each sees the result of the previous one.
    pub change_lock: Mutex<()>,
    /// The confirmed changes that have not finished, by [`Session::owner`].
    pub queued_changes: RefCell<Shares<String>>,
    /// The running exports, by [`Session::owner`].
    pub exports: RefCell<Shares<String>>,
}

/// Serves the console until shutdown. The cluster does not need to be running.
///
/// The caller decides whether the login method is secure enough for the listener; see [`crate::Login::check`].
#[inline(never)]
pub fn run(options: Options, listener: TcpListener, shutdown: Shutdown) -> LocalBoxFuture<'static, ()> {
    Box::pin(run_until_shutdown(options, listener, shutdown))
}

async fn run_until_shutdown(options: Options, listener: TcpListener, shutdown: Shutdown) {
    let console = Rc::new(Console {
        reader: Rc::new(Reader::new(
            options.routes.clone(),
            options.find_local,
            options.kubernetes.is_some(),
        )),
        options,
        sessions: RefCell::new(Sessions::new()),
        attempts: RefCell::default(),
        change_lock: Mutex::default(),
        queued_changes: RefCell::default(),
        exports: RefCell::default(),
    });

    let serve = async {
        tokio::select! {
            () = tasks::endless("client-port", accept(&console, listener)) => {}
            () = tasks::endless("sessions", tick(&console)) => {}
            () = shutdown.wait() => {}
        }
        if timeout(SHUTDOWN_TIMEOUT, console.change_lock.lock()).await.is_err() {
            tracing::warn!("stopping in the middle of a change");
        }
    };
    LocalSet::new().run_until(serve).await;
}

async fn accept(console: &Rc<Console>, listener: TcpListener) {
    let mut limit = PortLimit::new("console", MAX_CONNECTIONS);
    loop {
        let Ok((stream, peer)) = listener.accept().await else {
            sleep(ACCEPT_BACKOFF).await;
            continue;
        };

        let permit = limit.admit(peer.ip()).await;
        let console = console.clone();
        spawn_local(contain(async move {
            tokio::select! {
                () = serve(&console, stream, peer.ip(), &permit) => {}
                () = permit.evicted() => {}
            }
        }));
    }
}

/// Serves one connection. Errors are ignored, because browsers drop connections routinely.
async fn serve(console: &Rc<Console>, stream: TcpStream, from: IpAddr, permit: &Permit) {
    let _ = stream.set_nodelay(true);
    let service = service_fn(|request| {
        Box::pin(async move { Ok::<_, Infallible>(router::handle(console, from, permit, request).await) })
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).max_buf_size(MAX_HEAD_BYTES);

    let mut connection = pin!(http.serve_connection(TokioIo::new(Socket::from(stream)), service));
    if timeout(MAX_CONNECTION_AGE, connection.as_mut()).await.is_err() {
        connection.as_mut().graceful_shutdown();
        let _ = timeout(MAX_CONNECTION_AGE, connection).await;
    }
}

async fn tick(console: &Console) {
    loop {
        console.sessions.borrow_mut().expire(Instant::now());
        console.sessions.borrow().iter().for_each(|session| session.reader.expire());
        if console.options.sample {
            // A sample that fails is a gap in the chart.
            let _ = console.reader.health().await;
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}
