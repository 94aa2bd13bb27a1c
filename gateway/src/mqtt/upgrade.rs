//! Decides whether an HTTP request on an MQTT port is upgraded to WebSocket. No I/O.

use std::fmt::Display;
use std::net::IpAddr;

use tungstenite::error::{Error, ProtocolError};
use tungstenite::handshake::machine::TryParse;
use tungstenite::handshake::server::{Request, create_response, write_response};
use tungstenite::http::header::{HOST, ORIGIN, SEC_WEBSOCKET_PROTOCOL, USER_AGENT};
use tungstenite::http::{HeaderValue, StatusCode, Uri};

/// Maximum size of a request, with room for a browser's cookies.
const MAX_REQUEST: usize = 16 << 10;
const SUBPROTOCOLS: [&str; 2] = ["mqtt", "mqttv3.1"];

/// An accepted request.
pub struct Upgrade {
    pub request_size: usize,
    pub response: Vec<u8>,
}

/// A rejected request.
pub struct HttpError {
    status: StatusCode,
    pub message: String,
}

/// Returns `None` while the request is incomplete. `origins` has the format of `mqttAllowedOrigins`.
pub fn decide(input: &[u8], origins: &str) -> Result<Option<Upgrade>, HttpError> {
    let Some((request_size, request)) = Request::try_parse(&input[..input.len().min(MAX_REQUEST)])? else {
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return if input.len() < MAX_REQUEST {
            Ok(None)
        } else {
            Err(HttpError::new(status, format_args!("the request has over {MAX_REQUEST} bytes")))
        };
    };
    let mut accepted = create_response(&request)?;
    check_origin(&request, origins)?;
    accepted.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(subprotocol(&request)?));
    let mut response = Vec::new();
    write_response(&mut response, &accepted)?;
    Ok(Some(Upgrade { request_size, response }))
}

impl HttpError {
    pub fn new(status: StatusCode, message: impl Display) -> HttpError {
        HttpError { status, message: message.to_string() }
    }

    /// Returns the label for the metric of rejections.
    pub fn reason(&self) -> &'static str {
        if self.status == StatusCode::FORBIDDEN { "origin" } else { "websocket" }
    }

    pub fn response(&self) -> String {
        let HttpError { status, message } = self;
        let headers = match *status {
            StatusCode::METHOD_NOT_ALLOWED => "Allow: GET\r\n",
            StatusCode::UPGRADE_REQUIRED => {
                "Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
            }
            _ => "",
        };
        format!(
            "HTTP/1.1 {status}\r\n{headers}Connection: close\r\nContent-Type: text/plain; charset=utf-8\r\n\
             Content-Length: {}\r\n\r\n{message}\n",
            message.len() + 1
        )
    }
}

impl From<Error> for HttpError {
    fn from(error: Error) -> HttpError {
        let status = match &error {
            Error::Protocol(ProtocolError::WrongHttpMethod) => StatusCode::METHOD_NOT_ALLOWED,
            Error::Protocol(
                ProtocolError::MissingConnectionUpgradeHeader
                | ProtocolError::MissingUpgradeWebSocketHeader
                | ProtocolError::MissingSecWebSocketVersionHeader,
            ) => StatusCode::UPGRADE_REQUIRED,
            Error::Capacity(_) => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            _ => StatusCode::BAD_REQUEST,
        };
        HttpError::new(status, format_args!("this port serves MQTT over TCP and WebSocket only ({error})"))
    }
}

fn subprotocol(request: &Request) -> Result<&'static str, HttpError> {
    let lists = request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).into_iter();
    let mut offered = lists.filter_map(|list| list.to_str().ok()).flat_map(|list| list.split(','));
    let known = offered.find_map(|name| SUBPROTOCOLS.into_iter().find(|known| *known == name.trim()));
    known.ok_or_else(|| {
        HttpError::new(StatusCode::BAD_REQUEST, "Sec-WebSocket-Protocol must offer the subprotocol mqtt")
    })
}

/// Browsers let any web page open a WebSocket to any address, including a cluster on the visitor's own machine.
fn check_origin(request: &Request, origins: &str) -> Result<(), HttpError> {
    let Some(origin) = request.headers().get(ORIGIN) else { return Ok(()) };
    let origin = String::from_utf8_lossy(origin.as_bytes());
    let is_listed = |entry: &str| entry.trim() == "*" || normalize(entry) == normalize(&origin);
    let is_local = |uri: Uri| uri.host().is_some_and(is_loopback) || is_from_library(request, &uri);
    if origins.split(',').any(is_listed) || origin.parse().is_ok_and(is_local) {
        return Ok(());
    }
    let remedy = "add it to the gateway's mqttAllowedOrigins, or enforce access control";
    Err(HttpError::new(StatusCode::FORBIDDEN, format_args!("the origin {origin} is not allowed; {remedy}")))
}

fn normalize(origin: &str) -> String {
    let origin = origin.trim().trim_end_matches('/').to_ascii_lowercase();
    let default_port = if origin.starts_with("https:") { ":443" } else { ":80" };
    origin.strip_suffix(default_port).unwrap_or(&origin).to_owned()
}

fn is_loopback(host: &str) -> bool {
    host.rsplit('.').next() == Some("localhost")
        || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Some libraries, such as Paho for Python, send the server's address as their origin. A page can do that too, by DNS
/// rebinding, but it cannot remove the browser's `User-Agent`.
fn is_from_library(request: &Request, origin: &Uri) -> bool {
    let host = request.headers().get(HOST).and_then(|host| Uri::try_from(host.as_bytes()).ok());
    !request.headers().contains_key(USER_AGENT) && host.is_some_and(|host| host.host() == origin.host())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(headers: &str) -> String {
        format!(
            "GET /any?x HTTP/1.1\r\nHost: mq.example:1883\r\nConnection: keep-alive, Upgrade\r\n\
             Upgrade: WebSocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
             {headers}\r\n\r\n"
        )
    }

    #[test]
    fn complete_request_gets_the_first_known_subprotocol() {
        let request = request("sec-websocket-protocol: wamp\r\nSec-WebSocket-Protocol: x, mqttv3.1, mqtt");
        assert!((0..request.len()).all(|end| matches!(decide(&request.as_bytes()[..end], ""), Ok(None))));
        let Ok(Some(upgrade)) = decide(format!("{request}frames").as_bytes(), "") else { panic!() };
        let expected = "HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\nupgrade: websocket\r\n\
            sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\nsec-websocket-protocol: mqttv3.1\r\n\r\n";
        assert_eq!((upgrade.request_size, &*upgrade.response), (request.len(), expected.as_bytes()));
    }

    #[test]
    fn web_pages_need_a_loopback_origin_or_a_listed_one() {
        let list = "https://a.example , HTTPS://App.Example:443/,http://b.example:8080";
        for (origin, origins, is_allowed) in [
            ("http://localhost:5173", "", true),
            ("http://app.localhost", "", true),
            ("https://127.0.0.1:1", "", true),
            ("http://[::1]:3000", "", true),
            ("http://localhost.example", "", false),
            ("http://notlocalhost", "", false),
            ("http://127.0.0.1.example", "", false),
            ("null", "", false),
            ("null", "*", true),
            ("https://a.example", list, true),
            ("https://app.example", list, true),
            ("http://b.example:8080", list, true),
            ("http://app.example", list, false),
            ("http://b.example", list, false),
            ("https://app.example.evil.example", list, false),
            ("http://mq.example:1883", "", true),
            ("http://mq.example:1883\r\nUser-Agent: Mozilla/5.0", "", false),
        ] {
            let request = request(&format!("Sec-WebSocket-Protocol: mqtt\r\nOrigin: {origin}"));
            let status = decide(request.as_bytes(), origins).err().map(|error| error.status);
            assert_eq!(status, (!is_allowed).then_some(StatusCode::FORBIDDEN), "{origin} in {origins}");
        }
    }
}
