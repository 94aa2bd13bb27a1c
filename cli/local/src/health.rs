//! Readiness probes against a member's health port, using a minimal HTTP client.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Initial interval between probes. It doubles up to `MAX_PROBE_INTERVAL`.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(5);
const MAX_PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout of each probe while waiting for a member to start.
const STARTUP_PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a probe of a running member. Equals the timeout of a broker's status request.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of response bytes to read. The body is a single line.
const MAX_RESPONSE_BYTES: u64 = 4_096;

/// Why a member is not ready.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct NotReady {
    pub(crate) reason: String,
    /// Whether the member itself gave the reason, which shows that it is running.
    pub(crate) responded: bool,
}

/// Probes until the member is ready, so the caller must apply a timeout. Stores the latest failure in `last`.
pub(crate) async fn wait_until_ready(health: SocketAddr, last: &mut NotReady) {
    let mut interval = MIN_PROBE_INTERVAL;
    loop {
        let no_response = |what: String| NotReady {
            reason: format!("health port {}: {what}", health.port()),
            responded: false,
        };
        *last = match timeout(STARTUP_PROBE_TIMEOUT, probe(health)).await {
            Ok(Ok(None)) => return,
            Ok(Ok(Some(reason))) => NotReady { reason, responded: true },
            Ok(Err(error)) => no_response(error.to_string()),
            Err(_) => no_response("no response".to_owned()),
        };
        sleep(interval).await;
        interval = (interval * 2).min(MAX_PROBE_INTERVAL);
    }
}

/// Probes once. Detects a suspended or hung process, which its supervisor does not notice because it has not exited.
pub(crate) async fn is_ready(health: SocketAddr) -> bool {
    matches!(timeout(PROBE_TIMEOUT, probe(health)).await, Ok(Ok(None)))
}

/// Returns `None` if the member is ready, or else the reason why it is not.
async fn probe(health: SocketAddr) -> std::io::Result<Option<String>> {
    let mut stream = TcpStream::connect(health).await?;
    let request = format!("GET /readyz HTTP/1.1\r\nHost: {health}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut response).await?;
    Ok(not_ready(&String::from_utf8_lossy(&response)))
}

fn not_ready(response: &str) -> Option<String> {
    if response.starts_with("HTTP/1.1 200 ") {
        return None;
    }
    let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body.trim());
    Some(if body.is_empty() { "not ready".to_owned() } else { body.to_owned() })
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn only_200_means_ready_and_anything_else_is_the_reason() {
        let cases = [
            ("HTTP/1.1 200 OK\r\n\r\nok\n", None),
            (
                "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 10\r\n\r\nrecovering\n",
                Some("recovering"),
            ),
            ("HTTP/1.1 404 Not Found\r\n\r\n", Some("not ready")),
            ("", Some("not ready")),
        ];
        for (response, expected) in cases {
            assert_eq!(not_ready(response).as_deref(), expected, "{response:?}");
        }
    }

    #[tokio::test]
    async fn probe_is_repeated_until_the_member_is_ready() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            for response in ["HTTP/1.1 503 x\r\n\r\nrecovering", "HTTP/1.1 200 OK\r\n\r\nok"] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = [0; 128];
                let read = stream.read(&mut request).await.unwrap();
                assert!(request[..read].starts_with(b"GET /readyz HTTP/1.1\r\n"));
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        let mut last = NotReady::default();
        wait_until_ready(address, &mut last).await;
        assert_eq!(last, NotReady { reason: "recovering".to_owned(), responded: true });
    }
}
