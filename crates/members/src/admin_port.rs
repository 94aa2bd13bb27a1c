//! HTTP client for the admin ports of members: status, settings and controller commands.
//!
//! Each call opens its own connection. An idle connection takes 28 KiB, which for the 900 brokers of 100 clusters would
//! exceed the rest of the operator's memory, and a stable cluster is polled only every ten seconds.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use client::admin_status::{self, AdminStatus};
use client::tls::Connector;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use planner::facts::{Answer, ControllerFacts, MemberFacts, StoreState};
use planner::step::Order;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::debug;

use crate::{AdminPort, TellError, controllers};

/// How long a pod may take to accept a connection, its handshake included.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout of a status request, which a broker serves from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for applying settings, which the member also writes to disk.
const PUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// A controller suspends a long poll, or works on a command, for at most 8 s.
const HELD_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a response. A broker's status has about 1 KB, and a controller's about 1 KB per group.
const LONGEST_ANSWER: usize = 256 * 1024;
/// The maximum size of a metrics page, which grows with the number of topics and consumer groups.
const LONGEST_METRICS: usize = 32 << 20;
/// The gauge that reports the revision of the security settings in effect.
const REVISION: &str = "gantry_tls_revision ";
/// The maximum number of characters of an error response that are passed on.
const LONGEST_REFUSAL: usize = 500;

/// A client for all admin ports. Clones share the concurrency limit.
#[derive(Clone)]
pub(super) struct AdminPorts {
    calls: Arc<Semaphore>,
}

impl AdminPorts {
    pub(super) fn new(calls_at_once: usize) -> Self {
        Self { calls: Arc::new(Semaphore::new(calls_at_once)) }
    }

    pub(super) async fn status(&self, at: AdminPort) -> Answer<MemberFacts> {
        self.ask(&at, "status", STATUS_TIMEOUT, |body| serde_json::from_slice(body).map(facts)).await
    }

    pub(super) async fn controller(&self, at: AdminPort, after: Option<u64>) -> Answer<ControllerFacts> {
        let (path, time) = match after {
            Some(revision) => (format!("groups?after={revision}"), HELD_TIMEOUT),
            None => ("status".to_owned(), STATUS_TIMEOUT),
        };
        self.ask(&at, &path, time, |body| serde_json::from_slice(body).map(controllers::facts)).await
    }

    /// Reads the revision from the health port, which name servers also have and which responds regardless of the state
    /// of certificates.
    pub(super) async fn mounted(&self, at: SocketAddr) -> Answer<i64> {
        let request = Request::get("/metrics");
        let exchange = self.exchange(at, Connector::default(), request, Bytes::new(), LONGEST_METRICS);
        let Ok(Ok((StatusCode::OK, body))) = timeout(STATUS_TIMEOUT, exchange).await else {
            return Answer::Unknown;
        };
        let text = String::from_utf8_lossy(&body);
        let revision = text.lines().find_map(|line| line.strip_prefix(REVISION)?.parse::<f64>().ok());
        revision.map_or(Answer::Unknown, |revision| Answer::Known(revision as i64))
    }

    pub(super) async fn push(&self, at: AdminPort, text: String) -> Result<(), TellError> {
        let answer = self.call(&at, Method::PUT, "config", Bytes::from(text), PUSH_TIMEOUT).await;
        Self::told(format!("push settings to {}", at.address), answer)
    }

    pub(super) async fn order(&self, at: AdminPort, order: Order) -> Result<(), TellError> {
        let text = serde_json::json!(controllers::on_the_wire(order)).to_string();
        let what = format!("send {text} to {}", at.address);
        Self::told(what, self.call(&at, Method::POST, "orders", Bytes::from(text), HELD_TIMEOUT).await)
    }

    async fn ask<T>(
        &self,
        at: &AdminPort,
        path: &str,
        time: Duration,
        read: fn(&[u8]) -> serde_json::Result<T>,
    ) -> Answer<T> {
        let answer = self.call(at, Method::GET, path, Bytes::new(), time).await;
        let status = answer.and_then(|(code, body)| match code {
            StatusCode::OK => read(&body).map_err(|error| error.to_string()),
            _ => Err(format!("{code}: {}", words(&body))),
        });
        match status {
            Ok(status) => Answer::Known(status),
            Err(why) => {
                debug!(address = %at.address, "no status: {why}");
                Answer::Unknown
            }
        }
    }

    fn told(what: String, answer: Result<(StatusCode, Bytes), String>) -> Result<(), TellError> {
        match answer {
            Ok((StatusCode::OK, _)) => Ok(()),
            Ok((code, body)) => Err(TellError::Refused { what, why: format!("{code}: {}", words(&body)) }),
            Err(why) => Err(TellError::NoAnswer { what, why }),
        }
    }

    /// Sends a request and returns the response, whatever its status code. The timeout includes waiting for a permit.
    async fn call(
        &self,
        at: &AdminPort,
        method: Method,
        what: &str,
        body: Bytes,
        time: Duration,
    ) -> Result<(StatusCode, Bytes), String> {
        let request = Request::builder()
            .method(method)
            .uri(format!("/admin/v1/{what}"))
            .header("authorization", format!("Bearer {}", at.token.0));
        let exchange = self.exchange(at.address, at.caller.connector(), request, body, LONGEST_ANSWER);
        timeout(time, exchange).await.map_err(|_| format!("no answer within {}s", time.as_secs()))?
    }

    async fn exchange(
        &self,
        address: SocketAddr,
        connector: Connector,
        request: hyper::http::request::Builder,
        body: Bytes,
        longest: usize,
    ) -> Result<(StatusCode, Bytes), String> {
        let address = address.to_string();
        // The member closes the connection, so that TIME_WAIT is on its side.
        let request = request.header("host", &address).header("connection", "close").body(Full::new(body));
        let request = request.map_err(|error| error.to_string())?;
        let _turn = self.calls.acquire().await.map_err(|error| error.to_string())?;
        let socket = timeout(CONNECT_TIMEOUT, connector.connect(&address)).await;
        let socket =
            socket.unwrap_or_else(|late| Err(late.into())).map_err(|error| format!("connect: {error}"))?;
        let opened = hyper::client::conn::http1::handshake(TokioIo::new(socket)).await;
        let (mut sender, connection) = opened.map_err(|error| causes(&error))?;
        let answer = async move {
            let response = sender.send_request(request).await.map_err(|error| causes(&error))?;
            let code = response.status();
            let body = Limited::new(response.into_body(), longest).collect().await;
            Ok((code, body.map_err(|error| error.to_string())?.to_bytes()))
        };
        // Connection errors also surface in the response future.
        futures::future::join(answer, connection).await.0
    }
}

fn facts(status: AdminStatus) -> MemberFacts {
    MemberFacts {
        version: status.version,
        broker_id: status.broker_id,
        master: status.role == admin_status::Role::Master,
        epoch: status.epoch.unwrap_or(0),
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
            admin_status::Role::Master => Some(0),
            admin_status::Role::Slave => status.lag_bytes,
        },
        in_sync: status.in_sync,
        config_revision: status.config_revision,
        config_hash: status.config_hash,
        permission: status.permission,
        disk_used_percent: status.disk_used_percent,
        attention: status.attention,
    }
}

fn words(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim().chars().take(LONGEST_REFUSAL).collect()
}

/// Returns an error with everything behind it: "connection error" alone helps nobody.
fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::sync::mpsc;

    use super::*;
    use crate::Token;

    const STATUS: &str = r#"{"version":"0.1.0","role":"Slave","brokerName":"g","brokerId":1,"storeId":"ab",
        "state":"VolumeLost","ready":false,"reason":"empty","logBegin":null,"logEnd":null,"masterEnd":null,
        "lagBytes":null,"lagMillis":null,"inSync":false,"configRevision":7,"configHash":"h","permission":4,
        "diskUsedPercent":12}"#;

    /// Starts a server that responds to every request with the same text, which need not be HTTP. Returns its address
    /// and the requests that it receives.
    async fn server(answer: String) -> (SocketAddr, mpsc::UnboundedReceiver<(usize, String)>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (asked, requests) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            for connection in 0.. {
                let (mut stream, _) = listener.accept().await.unwrap();
                let (answer, asked) = (answer.clone(), asked.clone());
                tokio::spawn(async move {
                    let mut request = String::new();
                    let mut buffer = [0; 4096];
                    while let Ok(read @ 1..) = stream.read(&mut buffer).await {
                        request.push_str(&String::from_utf8_lossy(&buffer[..read]));
                        if is_whole(&request) {
                            asked.send((connection, std::mem::take(&mut request))).unwrap();
                            stream.write_all(answer.as_bytes()).await.unwrap();
                        }
                    }
                });
            }
        });
        (address, requests)
    }

    fn is_whole(request: &str) -> bool {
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

    /// The list is duplicated because the two crates share no dependency that could hold it.
    #[test]
    fn the_operator_and_gantry_status_agree_on_what_is_a_fault() {
        assert_eq!(planner::faults::ADVISORY, client::health::ADVISORY);
    }

    #[tokio::test]
    async fn a_status_is_asked_with_the_token_over_a_connection_that_is_not_kept() {
        let (address, mut requests) = server(http("200 OK", STATUS)).await;
        let ports = AdminPorts::new(128);
        let expected = MemberFacts {
            version: "0.1.0".to_owned(),
            broker_id: 1,
            epoch: 0,
            store_id: Some("ab".to_owned()),
            store: StoreState::VolumeLost,
            reason: "empty".to_owned(),
            config_revision: 7,
            config_hash: "h".to_owned(),
            permission: 4,
            disk_used_percent: Some(12),
            ..MemberFacts::default()
        };
        for expected_connection in 0..2 {
            // Null fields stay unknown and do not become zero.
            assert_eq!(ports.status(at(address)).await, Answer::Known(expected.clone()));
            let (connection, request) = requests.recv().await.unwrap();
            assert_eq!(connection, expected_connection);
            assert!(request.contains("connection: close\r\n"), "{request}");
            assert!(request.starts_with("GET /admin/v1/status HTTP/1.1\r\n"), "{request}");
            assert!(request.contains("authorization: Bearer secret\r\n"), "{request}");
        }
    }

    #[tokio::test]
    async fn whoever_does_not_answer_as_agreed_is_unknown() {
        let too_long = http("200 OK", &STATUS.replace("empty", &"x".repeat(LONGEST_ANSWER)));
        let answers = [
            ("words", http("200 OK", "hello")),
            ("a wrong token", http("401 Unauthorized", STATUS)),
            ("no HTTP", "\u{1}\u{2}".to_owned()),
            ("more than is read", too_long),
        ];
        let ports = AdminPorts::new(128);
        for (name, answer) in answers {
            let (address, _requests) = server(answer).await;
            assert_eq!(ports.status(at(address)).await, Answer::Unknown, "{name}");
        }
        let nobody = testkit::ports::reserve();
        assert_eq!(ports.status(at(nobody)).await, Answer::Unknown, "nobody listens");
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_accepts_and_says_nothing_is_unknown_in_time() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let ports = AdminPorts::new(128);
        let started = tokio::time::Instant::now();
        assert_eq!(ports.status(at(silent.local_addr().unwrap())).await, Answer::Unknown);
        assert_eq!(started.elapsed(), STATUS_TIMEOUT);
    }

    #[tokio::test]
    async fn settings_are_put_as_a_file_and_a_refusal_comes_back_in_the_brokers_words() {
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
        let refused = ports.push(at(bad), String::new()).await.unwrap_err().to_string();
        assert_eq!(
            refused,
            format!("push settings to {bad}: refused: 400 Bad Request: brokerPermission is 5, not 6, 4 or 0")
        );
        let nobody = testkit::ports::reserve();
        let error = ports.push(at(nobody), String::new()).await.unwrap_err();
        assert!(matches!(error, TellError::NoAnswer { .. }), "{error}");
    }
}
