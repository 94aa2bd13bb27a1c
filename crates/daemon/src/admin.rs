//! The admin HTTP API of a process. `GET /admin/v1/status` returns its status, and `PUT /admin/v1/config` sets its live
//! settings. A controller also serves `GET /admin/v1/groups?after=N`, which long-polls for changes, and
//! `POST /admin/v1/orders`.
//!
//! Clients must present the admin token. This module only does the routing; the process provides the responses through
//! a trait.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, DefaultBodyLimit, RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, put};
use parking_lot::Mutex;
use remoting::LogRateLimiter;
use subtle::ConstantTimeEq;
use tls::{Port, Tls};
use tokio::net::TcpListener;
use tracing::info;

use crate::access::{Audit, Values};
use crate::files;
use crate::http::{CONNECTION_TIMEOUT, Connection, serve_bounded};

/// Maximum size of the live settings in bytes.
pub const MAX_CONFIG_SIZE: usize = 256 << 10;
/// Maximum size of a token in bytes.
const MAX_TOKEN_SIZE: usize = 4 << 10;

const PATHS: &str = "the routes are GET /admin/v1/status and PUT /admin/v1/config";
const PATHS_WITH_COMMANDS: &str = "the routes are GET /admin/v1/status, GET /admin/v1/groups?after=N, PUT /admin/v1/config and POST /admin/v1/orders";

/// How long a request may be suspended, so that its response is sent before the connection's time limit.
pub const RESPONSE_TIMEOUT: Duration = CONNECTION_TIMEOUT.saturating_sub(Duration::from_secs(2));

/// The admin API of a process. Both methods may block on disk I/O; they are called on a blocking thread.
pub trait AdminApi: Send + Sync + 'static {
    /// Returns the status of the process as JSON.
    fn status(&self) -> String;

    /// Applies live settings, unless the process already has newer ones. Returns JSON.
    ///
    /// # Errors
    /// A human-readable reason why the settings are invalid. Nothing was changed.
    fn put_config(&self, text: &str) -> Result<String, String>;
}

/// An admin API that also executes commands and can be watched. Both requests return the status.
pub trait CommandApi: AdminApi {
    /// Resolves when the revision of the status differs from `after`, or after [`RESPONSE_TIMEOUT`].
    fn changed(&self, after: u64) -> impl Future<Output = ()> + Send;

    /// Executes a command. The future is cancelled after [`RESPONSE_TIMEOUT`] or when the client disconnects.
    fn execute(self: Arc<Self>, body: &[u8]) -> impl Future<Output = Result<(), CommandError>> + Send;
}

/// A human-readable reason why a command was not executed.
#[derive(Debug)]
pub enum CommandError {
    /// The body is not a valid command (HTTP 400).
    Malformed(String),
    /// The command is not possible in the current state (HTTP 409).
    Rejected(String),
}

/// Serves the admin port until the future is dropped. Cancel safe. The token file is read for each request, so a new
/// token takes effect immediately.
///
/// # Errors
/// The listener failed. The process should stop.
pub async fn serve(
    listener: TcpListener,
    tls: &Tls,
    token: PathBuf,
    process: Arc<dyn AdminApi>,
) -> io::Result<()> {
    serve_bounded(listener, tls.acceptor(Port::Members), router(token, process)).await
}

/// Serves the routes of [`serve`] plus the watch and command routes. Without a token file, no authentication is
/// required.
///
/// # Errors
/// The listener failed. The process should stop.
pub async fn serve_with_commands<P: CommandApi>(
    listener: TcpListener,
    tls: &Tls,
    token: Option<PathBuf>,
    process: Arc<P>,
) -> io::Result<()> {
    let wrong_method = async || text_response(StatusCode::METHOD_NOT_ALLOWED, PATHS_WITH_COMMANDS);
    let routes = Router::new()
        .route("/admin/v1/groups", get(watch::<P>).fallback(wrong_method))
        .route("/admin/v1/orders", post(execute_command::<P>).fallback(wrong_method))
        .with_state(process.clone())
        .merge(routes(process, PATHS_WITH_COMMANDS));
    serve_bounded(listener, tls.acceptor(Port::Members), with_limit_and_auth(routes, token)).await
}

fn router(token: PathBuf, process: Arc<dyn AdminApi>) -> Router {
    with_limit_and_auth(routes(process, PATHS), Some(token))
}

fn routes(process: Arc<dyn AdminApi>, paths: &'static str) -> Router {
    let wrong_method = move || async move { text_response(StatusCode::METHOD_NOT_ALLOWED, paths) };
    Router::new()
        .route("/admin/v1/status", get(status).fallback(wrong_method))
        .route("/admin/v1/config", put(put_config).fallback(wrong_method))
        .fallback(move || async move { text_response(StatusCode::NOT_FOUND, paths) })
        .with_state(process)
}

fn with_limit_and_auth(routes: Router, token: Option<PathBuf>) -> Router {
    let routes = routes.layer(DefaultBodyLimit::max(MAX_CONFIG_SIZE));
    match token {
        Some(token) => routes.layer(middleware::from_fn_with_state(
            Arc::new(Guard { token, rejections: Mutex::default() }),
            check_token,
        )),
        None => routes,
    }
}

async fn watch<P: CommandApi>(State(process): State<Arc<P>>, RawQuery(query): RawQuery) -> Response {
    if let Some(query) = query {
        let Some(after) = query.strip_prefix("after=").and_then(|after| after.parse().ok()) else {
            return text_response(
                StatusCode::BAD_REQUEST,
                &format!("?{query}: allowed is after=N, the last revision seen"),
            );
        };
        process.changed(after).await;
    }
    status(State(process)).await
}

async fn execute_command<P: CommandApi>(
    State(process): State<Arc<P>>,
    ConnectInfo(Connection { peer, .. }): ConnectInfo<Connection>,
    body: Bytes,
) -> Response {
    // Logged first: a command can take effect although its client disconnects, which cancels this future.
    let values =
        protocol::json::parse(&body).map(access::audit::format).map_or(Values::Omitted, Values::Always);
    audit(peer, "POST /admin/v1/orders", values).finish("RECEIVED");
    let result = tokio::time::timeout(RESPONSE_TIMEOUT, process.clone().execute(&body)).await;
    audit(peer, "POST /admin/v1/orders", Values::Omitted).finish(match &result {
        Ok(Ok(())) => "SUCCESS",
        Ok(Err(_)) => "REJECTED",
        Err(_) => "TIMEOUT",
    });
    match result {
        Ok(Ok(())) => status(State(process)).await,
        Ok(Err(CommandError::Malformed(reason))) => {
            text_response(StatusCode::BAD_REQUEST, &format!("the body is not a valid command: {reason}"))
        }
        Ok(Err(CommandError::Rejected(reason))) => text_response(StatusCode::CONFLICT, &reason),
        Err(_) => text_response(
            StatusCode::CONFLICT,
            &format!("not done within {RESPONSE_TIMEOUT:?}; see the status, or try again"),
        ),
    }
}

async fn status(State(process): State<Arc<dyn AdminApi>>) -> Response {
    call_blocking(move || Ok(process.status())).await
}

async fn put_config(
    State(process): State<Arc<dyn AdminApi>>,
    ConnectInfo(Connection { peer, .. }): ConnectInfo<Connection>,
    body: Bytes,
) -> Response {
    const NOT_UTF8: &str = "the body is not valid UTF-8; settings are lines of key=value";
    call_blocking(move || {
        let result = process.put_config(str::from_utf8(&body).map_err(|_| NOT_UTF8)?);
        let outcome = if result.is_ok() { "SUCCESS" } else { "REJECTED" };
        audit(peer, "PUT /admin/v1/config", Values::of_settings(&body)).finish(outcome);
        result
    })
    .await
}

/// The token names no user, so only the address identifies the caller.
fn audit(peer: SocketAddr, request: &'static str, values: Values) -> Audit {
    Audit {
        user: "-".to_owned(),
        from: peer.ip().to_canonical(),
        request,
        resource: "Cluster:*".to_owned(),
        values,
    }
}

/// Runs `call` on a blocking thread. It returns JSON, or the reason why the request is invalid.
async fn call_blocking(call: impl FnOnce() -> Result<String, String> + Send + 'static) -> Response {
    match tokio::task::spawn_blocking(call).await {
        Ok(Ok(json)) => ([(header::CONTENT_TYPE, "application/json")], json).into_response(),
        Ok(Err(reason)) => text_response(StatusCode::BAD_REQUEST, &reason),
        Err(e) => text_response(StatusCode::INTERNAL_SERVER_ERROR, &format!("the handler failed: {e}")),
    }
}

/// The state of the token check.
struct Guard {
    token: PathBuf,
    /// With the address of the latest one.
    rejections: Mutex<(LogRateLimiter, Option<IpAddr>)>,
}

impl Guard {
    /// Logs rejections at most once a minute. Accepted requests call this too, which reports the end of a burst.
    fn audit(&self, rejected: Option<IpAddr>) {
        let (limiter, latest) = &mut *self.rejections.lock();
        *latest = rejected.or(*latest);
        if let Some((times, from)) = limiter.record(rejected.is_some().into(), Instant::now()).zip(*latest) {
            info!(target: "audit", %from, times, "refused: wrong or missing admin token");
        }
    }
}

async fn check_token(
    State(guard): State<Arc<Guard>>,
    ConnectInfo(Connection { peer, permit }): ConnectInfo<Connection>,
    request: Request,
    next: Next,
) -> Response {
    let token = &guard.token;
    match is_allowed(token, request.headers()).await {
        Ok(true) => {
            guard.audit(None);
            permit.set_user("admin token");
            next.run(request).await
        }
        Ok(false) => {
            guard.audit(Some(peer.ip().to_canonical()));
            let reason = "no `Authorization: Bearer TOKEN` with the token of adminTokenFile";
            let scheme = [(header::WWW_AUTHENTICATE, "Bearer")];
            (scheme, text_response(StatusCode::UNAUTHORIZED, reason)).into_response()
        }
        Err(e) => {
            let reason = format!("all requests are rejected: adminTokenFile={}: {e}", token.display());
            text_response(StatusCode::INTERNAL_SERVER_ERROR, &reason)
        }
    }
}

/// Reads a token from its file. Blocks on disk I/O.
///
/// # Errors
/// The file cannot be read, is too large, is not text, or is empty.
pub fn read_token(token: &Path) -> io::Result<String> {
    let content = files::read_text(token, MAX_TOKEN_SIZE)?;

    let expected = content.trim_ascii();
    if expected.is_empty() {
        return Err(io::Error::other("the file is empty"));
    }
    Ok(expected.to_owned())
}

/// Calls [`read_token`] on a thread that may block.
///
/// # Errors
/// Those of [`read_token`].
pub async fn load_token(token: &Path) -> io::Result<String> {
    let token = token.to_owned();
    tokio::task::spawn_blocking(move || read_token(&token)).await?
}

async fn is_allowed(token: &Path, headers: &HeaderMap) -> io::Result<bool> {
    let expected = load_token(token).await?;
    let given = headers.get(header::AUTHORIZATION).map(|value| value.as_bytes());
    let given = given.and_then(|value| value.strip_prefix(b"Bearer "));
    Ok(given.is_some_and(|given| constant_time_eq(expected.as_bytes(), given.trim_ascii())))
}

/// Compares tokens in constant time: the duration does not depend on the position of the first difference.
pub fn constant_time_eq(expected: &[u8], given: &[u8]) -> bool {
    expected.ct_eq(given).into()
}

fn text_response(status: StatusCode, reason: &str) -> Response {
    (status, format!("{reason}\n")).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::SocketAddr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    struct Process;

    impl AdminApi for Process {
        fn status(&self) -> String {
            "{}".to_owned()
        }

        fn put_config(&self, text: &str) -> Result<String, String> {
            if text.contains("bad") { Err(format!("{text}: not good")) } else { Ok(text.to_owned()) }
        }
    }

    struct Port {
        address: SocketAddr,
        token: PathBuf,
    }

    impl Port {
        async fn open(name: &str) -> Port {
            let token = std::env::temp_dir().join(format!("gantry-token-{name}-{}", std::process::id()));
            std::fs::write(&token, "secret\n").unwrap();
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            tokio::spawn(serve_bounded(
                listener,
                tls::Acceptor::default(),
                router(token.clone(), Arc::new(Process)),
            ));
            Port { address, token }
        }

        async fn send(&self, request: &str, token: &str, body: &[u8]) -> (u16, String) {
            let mut stream = TcpStream::connect(self.address).await.unwrap();
            let length = body.len();
            let head = format!(
                "{request} HTTP/1.1\r\nhost: test\r\nauthorization: {token}\r\ncontent-length: {length}\r\n\r\n"
            );
            stream.write_all(head.as_bytes()).await.unwrap();
            // The server does not read a body that it rejects as too long.
            let _ = stream.write_all(body).await;
            let mut response = Vec::new();
            let _ = stream.read_to_end(&mut response).await;
            let response = String::from_utf8(response).unwrap();
            let (head, body) = response.split_once("\r\n\r\n").unwrap();
            (head[9..12].parse().unwrap(), body.to_owned())
        }
    }

    impl Drop for Port {
        fn drop(&mut self) {
            let _ = std::fs::remove_file(&self.token);
        }
    }

    #[tokio::test]
    async fn requests_with_the_token_are_served() {
        let port = Port::open("known").await;
        let long = vec![b'a'; MAX_CONFIG_SIZE + 1];
        let send = async |request, body| port.send(request, "Bearer secret", body).await;
        assert_eq!(send("GET /admin/v1/status", b"").await, (200, "{}".to_owned()));
        assert_eq!(send("PUT /admin/v1/config", b"a=1").await, (200, "a=1".to_owned()));
        assert_eq!(send("PUT /admin/v1/config", b"bad").await, (400, "bad: not good\n".to_owned()));
        assert_eq!(send("PUT /admin/v1/config", b"\xff").await.0, 400);
        assert_eq!(send("PUT /admin/v1/config", &long).await.0, 413);
        assert_eq!(send("POST /admin/v1/status", b"").await, (405, format!("{PATHS}\n")));
        assert_eq!(send("GET /admin/v1/config", b"").await, (405, format!("{PATHS}\n")));
        assert_eq!(send("GET /metrics", b"").await, (404, format!("{PATHS}\n")));
    }

    #[tokio::test]
    async fn wrong_tokens_are_rejected_and_a_new_token_applies_immediately() {
        let port = Port::open("changes").await;
        for token in ["", "secret", "Bearer", "Bearer ", "Bearer secre", "Bearer secreT", "Bearer secret2"] {
            for request in ["GET /admin/v1/status", "PUT /admin/v1/config", "GET /else"] {
                let (code, reason) = port.send(request, token, b"").await;
                assert_eq!(code, 401, "{token}: {reason}");
                assert!(reason.contains("Bearer TOKEN"), "{reason}");
            }
        }
        std::fs::write(&port.token, "other").unwrap();
        assert_eq!(port.send("GET /admin/v1/status", "Bearer secret", b"").await.0, 401);
        assert_eq!(port.send("GET /admin/v1/status", "Bearer other", b"").await.0, 200);
        for (write, reason) in [(Some(""), "the file is empty"), (None, "No such file")] {
            match write {
                Some(text) => std::fs::write(&port.token, text).unwrap(),
                None => std::fs::remove_file(&port.token).unwrap(),
            }
            let (code, message) = port.send("GET /admin/v1/status", "Bearer ", b"").await;
            assert!(
                code == 500 && message.contains("all requests are rejected") && message.contains(reason),
                "{message}"
            );
        }
    }
}
