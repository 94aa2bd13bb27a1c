//! HTTP client for the admin ports of members: status, settings and controller commands.
//!
//! Each call opens its own connection. An idle connection takes 28 KiB, which for the 900 brokers of 100 clusters would
//! exceed the rest of the operator's memory, and a stable cluster is polled only every ten seconds.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admin::format::error_chain;
use client::admin_status::{self, AdminStatus};
use client::tls::Connector;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use planner::observed::{ArchiveRole, Observation, ObservedBroker, ObservedController, StoreState};
use planner::step::ControllerCommand;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::debug;

use crate::{AdminPort, UpdateError, archive, controllers};

/// How long a pod may take to accept a connection, its handshake included.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout of a status request, which a broker serves from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for applying settings, which the member also writes to disk.
const PUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// A controller suspends a long poll, or works on a command, for at most 8 s.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a response. A broker's status has about 1 KB, and a controller's about 1 KB per group.
const MAX_RESPONSE_BYTES: usize = 256 * 1024;
/// The maximum size of a metrics page, which grows with the number of topics and consumer groups.
const MAX_METRICS_BYTES: usize = 32 << 20;
/// The gauge that reports the revision of the security settings in effect.
const REVISION: &str = "gantry_tls_revision ";
/// The maximum number of characters of an error response that are passed on.
const MAX_ERROR_CHARS: usize = 500;

/// A client for all admin ports. Clones share the concurrency limit.
#[derive(Clone)]
pub(super) struct AdminPorts {
    calls: Arc<Semaphore>,
}

impl AdminPorts {
    pub(super) fn new(max_concurrent_calls: usize) -> Self {
        Self { calls: Arc::new(Semaphore::new(max_concurrent_calls)) }
    }

    pub(super) async fn status(&self, at: AdminPort) -> Observation<ObservedBroker> {
        self.get(&at, "status", STATUS_TIMEOUT, |body| serde_json::from_slice(body).map(convert_status)).await
    }

    pub(super) async fn controller(
        &self,
        at: AdminPort,
        after: Option<u64>,
    ) -> Observation<ObservedController> {
        let (path, time_limit) = match after {
            Some(revision) => (format!("groups?after={revision}"), LONG_POLL_TIMEOUT),
            None => ("status".to_owned(), STATUS_TIMEOUT),
        };
        self.get(&at, &path, time_limit, |body| serde_json::from_slice(body).map(controllers::convert_status))
            .await
    }

    /// Reads the revision from the health port, which name servers also have and which responds regardless of the state
    /// of certificates.
    pub(super) async fn secret_revision(&self, at: SocketAddr) -> Observation<i64> {
        let request = Request::get("/metrics");
        let exchange = self.exchange(at, Connector::default(), request, Bytes::new(), MAX_METRICS_BYTES);
        let Ok((StatusCode::OK, body)) = self.bounded(STATUS_TIMEOUT, exchange).await else {
            return Observation::Unknown;
        };
        let text = String::from_utf8_lossy(&body);
        let revision = text.lines().find_map(|line| line.strip_prefix(REVISION)?.parse::<f64>().ok());
        revision.map_or(Observation::Unknown, |revision| Observation::Known(revision as i64))
    }

    pub(super) async fn push(&self, at: AdminPort, text: String) -> Result<(), UpdateError> {
        let response = self.call(&at, Method::PUT, "config", Bytes::from(text), PUSH_TIMEOUT).await;
        Self::update_result(format!("push settings to {}", at.address), response)
    }

    pub(super) async fn order(&self, at: AdminPort, command: ControllerCommand) -> Result<(), UpdateError> {
        let text = serde_json::json!(command).to_string();
        let what = format!("send {text} to {}", at.address);
        Self::update_result(
            what,
            self.call(&at, Method::POST, "orders", Bytes::from(text), LONG_POLL_TIMEOUT).await,
        )
    }

    async fn get<T>(
        &self,
        at: &AdminPort,
        path: &str,
        time_limit: Duration,
        read: fn(&[u8]) -> serde_json::Result<T>,
    ) -> Observation<T> {
        let response = self.call(at, Method::GET, path, Bytes::new(), time_limit).await;
        let status = response.and_then(|(code, body)| match code {
            StatusCode::OK => read(&body).map_err(|error| error.to_string()),
            _ => Err(format!("{code}: {}", error_text(&body))),
        });
        match status {
            Ok(status) => Observation::Known(status),
            Err(why) => {
                debug!(address = %at.address, "no status: {why}");
                Observation::Unknown
            }
        }
    }

    fn update_result(what: String, response: Result<(StatusCode, Bytes), String>) -> Result<(), UpdateError> {
        match response {
            Ok((StatusCode::OK, _)) => Ok(()),
            Ok((code, body)) => {
                Err(UpdateError::Rejected { what, why: format!("{code}: {}", error_text(&body)) })
            }
            Err(why) => Err(UpdateError::NoResponse { what, why }),
        }
    }

    /// Sends a request and returns the response, whatever its status code.
    async fn call(
        &self,
        at: &AdminPort,
        method: Method,
        what: &str,
        body: Bytes,
        time_limit: Duration,
    ) -> Result<(StatusCode, Bytes), String> {
        let request = Request::builder()
            .method(method)
            .uri(format!("/admin/v1/{what}"))
            .header("authorization", format!("Bearer {}", at.token.0));
        let exchange = self.exchange(at.address, at.caller.connector(), request, body, MAX_RESPONSE_BYTES);
        self.bounded(time_limit, exchange).await
    }

    /// Runs an exchange under the concurrency limit. Its time starts with its permit, so that calls to unreachable
    /// members do not make the others look unreachable too.
    pub(super) async fn bounded<T>(
        &self,
        time_limit: Duration,
        exchange: impl Future<Output = Result<T, String>>,
    ) -> Result<T, String> {
        let _permit = self.calls.acquire().await.map_err(|error| error.to_string())?;
        timeout(time_limit, exchange)
            .await
            .map_err(|_| format!("no response within {}s", time_limit.as_secs()))?
    }

    async fn exchange(
        &self,
        address: SocketAddr,
        connector: Connector,
        request: hyper::http::request::Builder,
        body: Bytes,
        max_bytes: usize,
    ) -> Result<(StatusCode, Bytes), String> {
        let address = address.to_string();
        // The member closes the connection, so that TIME_WAIT is on its side.
        let request = request.header("host", &address).header("connection", "close").body(Full::new(body));
        let request = request.map_err(|error| error.to_string())?;
        let socket = timeout(CONNECT_TIMEOUT, connector.connect(&client::resolver::watch(&address))).await;
        let socket =
            socket.unwrap_or_else(|late| Err(late.into())).map_err(|error| format!("connect: {error}"))?;
        let opened = hyper::client::conn::http1::handshake(TokioIo::new(socket)).await;
        let (mut sender, connection) = opened.map_err(|error| error_chain(&error))?;
        let response = async move {
            let response = sender.send_request(request).await.map_err(|error| error_chain(&error))?;
            let code = response.status();
            let body = Limited::new(response.into_body(), max_bytes).collect().await;
            Ok((code, body.map_err(|error| error.to_string())?.to_bytes()))
        };
        // Connection errors also surface in the response future.
        futures::future::join(response, connection).await.0
    }
}

fn convert_status(status: AdminStatus) -> ObservedBroker {
    let archive = status.archive.map(|archive| archive::convert_status(archive, status.ready));
    // The role of a broker that follows an archive has no meaning.
    let follows = archive.as_ref().is_some_and(|archive| archive.role != ArchiveRole::Primary);
    ObservedBroker {
        version: status.version,
        broker_id: status.broker_id,
        master: status.role == admin_status::Role::Master && !follows,
        epoch: status.epoch.unwrap_or(0),
        promised_epoch: status.promised_epoch,
        store_id: status.store_id,
        store: match status.state {
            admin_status::StoreState::Ok => StoreState::Ok,
            admin_status::StoreState::Recovering => StoreState::Recovering,
            admin_status::StoreState::StoreIdentityMismatch => StoreState::StoreIdentityMismatch,
            admin_status::StoreState::VolumeLost => StoreState::VolumeLost,
        },
        ready: status.ready,
        reason: status.reason,
        lag_bytes: match status.role {
            _ if follows => None,
            admin_status::Role::Master => Some(0),
            admin_status::Role::Slave => status.lag_bytes,
        },
        in_sync: status.in_sync,
        registered_at: status.registered_at,
        config_revision: status.config_revision,
        config_hash: status.config_hash,
        permission: status.permission,
        disk_used_percent: status.disk_used_percent,
        warnings: status.warnings,
        archive,
        has_mqtt_journal: status.has_mqtt_journal,
        may_have_ordered_topics: status.has_ordered_topics != Some(false),
        features: status.features,
    }
}

fn error_text(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim().chars().take(MAX_ERROR_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::sync::mpsc;

    use super::*;
    use crate::Token;

    const STATUS: &str = r#"{"version":"0.3.0","role":"Slave","brokerName":"g","brokerId":1,"storeId":"ab",
        "state":"VolumeLost","ready":false,"reason":"empty","logBegin":null,"logEnd":null,"masterEnd":null,
        "lagBytes":null,"lagMillis":null,"inSync":false,"configRevision":7,"configHash":"h","permission":4,
        "diskUsedPercent":12}"#;

    /// Starts a server that responds to every request with the same text, which need not be HTTP. Returns its address
    /// and the requests that it receives.
    async fn server(response: String) -> (SocketAddr, mpsc::UnboundedReceiver<(usize, String)>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, requests) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            for connection in 0.. {
                let (mut stream, _) = listener.accept().await.unwrap();
                let (response, sender) = (response.clone(), sender.clone());
                tokio::spawn(async move {
                    let mut request = String::new();
                    let mut buffer = [0; 4096];
                    while let Ok(read @ 1..) = stream.read(&mut buffer).await {
                        request.push_str(&String::from_utf8_lossy(&buffer[..read]));
                        if is_complete(&request) {
                            sender.send((connection, std::mem::take(&mut request))).unwrap();
                            stream.write_all(response.as_bytes()).await.unwrap();
                        }
                    }
                });
            }
        });
        (address, requests)
    }

    fn is_complete(request: &str) -> bool {
        let Some((head, body)) = request.split_once("\r\n\r\n") else { return false };
        let length = head.split("content-length: ").nth(1).and_then(|rest| rest.lines().next());
        length.map_or(0, |length| length.parse().unwrap()) == body.len()
    }

    fn http(code: &str, body: &str) -> String {
        format!("HTTP/1.1 {code}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
    }

    fn at(address: SocketAddr) -> AdminPort {
        AdminPort { address, token: Token("secret".to_owned()), caller: Default::default() }
    }

    #[tokio::test]
    async fn status_request_sends_the_token_on_a_new_connection() {
        let (address, mut requests) = server(http("200 OK", STATUS)).await;
        let ports = AdminPorts::new(128);
        let expected = ObservedBroker {
            version: "0.3.0".to_owned(),
            broker_id: 1,
            epoch: 0,
            store_id: Some("ab".to_owned()),
            store: StoreState::VolumeLost,
            reason: "empty".to_owned(),
            config_revision: 7,
            config_hash: "h".to_owned(),
            permission: 4,
            disk_used_percent: Some(12),
            may_have_ordered_topics: true,
            ..ObservedBroker::default()
        };
        for expected_connection in 0..2 {
            // Null fields stay unknown and do not become zero.
            assert_eq!(ports.status(at(address)).await, Observation::Known(expected.clone()));
            let (connection, request) = requests.recv().await.unwrap();
            assert_eq!(connection, expected_connection);
            assert!(request.contains("connection: close\r\n"), "{request}");
            assert!(request.starts_with("GET /admin/v1/status HTTP/1.1\r\n"), "{request}");
            assert!(request.contains("authorization: Bearer secret\r\n"), "{request}");
        }
    }

    #[tokio::test]
    async fn invalid_response_gives_unknown_status() {
        let too_long = http("200 OK", &STATUS.replace("empty", &"x".repeat(MAX_RESPONSE_BYTES)));
        let responses = [
            ("not JSON", http("200 OK", "hello")),
            ("a wrong token", http("401 Unauthorized", STATUS)),
            ("no HTTP", "\u{1}\u{2}".to_owned()),
            ("too large", too_long),
        ];
        let ports = AdminPorts::new(128);
        for (name, response) in responses {
            let (address, _requests) = server(response).await;
            assert_eq!(ports.status(at(address)).await, Observation::Unknown, "{name}");
        }
        let unused_port = testkit::ports::reserve();
        assert_eq!(ports.status(at(unused_port)).await, Observation::Unknown, "connection refused");
    }

    #[tokio::test(start_paused = true)]
    async fn silent_server_gives_unknown_status_after_the_timeout() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ports = AdminPorts::new(128);
        let started = tokio::time::Instant::now();
        assert_eq!(ports.status(at(silent.local_addr().unwrap())).await, Observation::Unknown);
        assert_eq!(started.elapsed(), STATUS_TIMEOUT);
    }

    #[tokio::test]
    async fn push_sends_a_properties_file_and_returns_the_brokers_error() {
        let (good, mut requests) = server(http("200 OK", "")).await;
        let (bad, _requests) =
            server(http("400 Bad Request", "brokerPermission is 5, not 6, 4 or 0\n")).await;
        let ports = AdminPorts::new(128);
        let properties = [("configRevision", "3"), ("brokerPermission", "4")];
        let properties = properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        assert_eq!(ports.push(at(good), planner::properties::text(&properties)).await, Ok(()));
        let (_, request) = requests.recv().await.unwrap();
        assert!(request.starts_with("PUT /admin/v1/config HTTP/1.1\r\n"), "{request}");
        assert!(request.ends_with("\r\n\r\nbrokerPermission=4\nconfigRevision=3\n"), "{request}");
        let message = ports.push(at(bad), String::new()).await.unwrap_err().to_string();
        assert_eq!(
            message,
            format!(
                "push settings to {bad}: rejected: 400 Bad Request: brokerPermission is 5, not 6, 4 or 0"
            )
        );
        let unused_port = testkit::ports::reserve();
        let error = ports.push(at(unused_port), String::new()).await.unwrap_err();
        assert!(matches!(error, UpdateError::NoResponse { .. }), "{error}");
    }
}
