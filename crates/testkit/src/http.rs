//! Plain HTTP requests to a server on loopback: probes, metrics and the admin API.

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::wait::DEADLINE;

/// Returns the whole response, with status line and headers; `None` when there is none.
pub fn get(port: u16, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(DEADLINE)).ok()?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    Some(response)
}

/// Runs [`get`] on a blocking thread, for a test whose server shares its Tokio runtime.
pub async fn get_async(port: u16, path: &str) -> Option<String> {
    let path = path.to_owned();
    tokio::task::spawn_blocking(move || get(port, &path)).await.ok()?
}

/// Calls an admin port, with `request` such as `GET /admin/v1/status`, and returns the body of a success.
///
/// # Errors
/// Any other response, or why there was none.
pub fn admin(port: u16, token: &str, request: &str, body: &str) -> Result<String, String> {
    let exchange = || {
        let mut stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_read_timeout(Some(DEADLINE))?;
        let text = format!(
            "{request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer {token}\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(text.as_bytes())?;
        std::io::read_to_string(stream)
    };
    let response = exchange().map_err(|e| format!("{request} at port {port}: {e}"))?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    if head.starts_with("HTTP/1.1 200 ") {
        Ok(body.to_owned())
    } else {
        Err(format!("{}: {body}", head.lines().next().unwrap_or_default()))
    }
}

/// Returns whether the readiness probe succeeds.
pub fn is_ready(port: u16) -> bool {
    get(port, "/readyz").is_some_and(|response| response.contains(" 200 "))
}

/// Returns the sum of a metric over all labels that contain `labels`; `None` without a response or such a metric.
pub fn metric(port: u16, name: &str, labels: &str) -> Option<f64> {
    sum(&get(port, "/metrics")?, name, labels)
}

/// Sums the metric `name` in the Prometheus text `text`, over all series that contain `labels`.
pub fn sum(text: &str, name: &str, labels: &str) -> Option<f64> {
    let lines = text.lines().filter(|line| line.starts_with(name) && line.contains(labels));
    let matching = lines.filter(|line| matches!(line.as_bytes().get(name.len()), Some(b'{' | b' ')));
    let values: Vec<f64> = matching.filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect();
    (!values.is_empty()).then(|| values.iter().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metric_is_summed_over_labels_and_not_confused_with_a_longer_name() {
        let text = "# HELP x y\nlag{a=\"1\"} 3\nlag{a=\"2\"} 4.5\nlag_bytes 7\nup 1\n";
        assert_eq!(sum(text, "lag", ""), Some(7.5));
        assert_eq!(sum(text, "lag", "a=\"2\""), Some(4.5));
        assert_eq!(sum(text, "lag_bytes", ""), Some(7.0));
        assert_eq!(sum(text, "gone", ""), None);
    }
}
