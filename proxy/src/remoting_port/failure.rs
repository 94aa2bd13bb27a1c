//! The errors that the proxy reports itself on the remoting port, with their response codes. No I/O.

use std::sync::Arc;

use protocol::codes::{RequestCode, ResponseCode};

const ALTERNATIVE: &str = "connect to the name servers instead, from outside Kubernetes through a listener";

/// Why a request has no response from a broker.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    #[error(
        "the proxy's remoting port serves only Java clients 4.9.5 to 4.9.x, and 5.1.0 or newer, but this is a {language} \
         client with the version number {version}; use a gRPC SDK, or {ALTERNATIVE}"
    )]
    UnsupportedClient { language: &'static str, version: i32 },
    #[error(
        "request {0} does not name one broker group, which the proxy needs; upgrade the client, or {ALTERNATIVE}"
    )]
    NoGroup(RequestCode),
    #[error("the proxy's remoting port serves producers and consumers, but not request {0}; {ALTERNATIVE}")]
    UnsupportedRequest(RequestCode),
    #[error("{0}")]
    Malformed(String),
    /// The request was not sent.
    #[error("broker group {group} is unavailable: {outage}")]
    Unavailable { group: Arc<str>, outage: Outage },
    #[error("the proxy knows no broker group; check its namesrvAddr, and that brokers are running")]
    NoGroups,
    #[error("the connection to broker group {0} was lost; the request may have been executed")]
    Lost(Arc<str>),
    #[error("the proxy is at its limit of {limit} ({what}); retry later")]
    Busy { what: &'static str, limit: usize },
    #[error("{0}")]
    UnknownTopic(String),
    #[error("the name servers have returned no route: {0}")]
    NoRoute(String),
    #[error("this proxy stops; connect again")]
    Stopping,
}

/// Why requests cannot be sent to a broker group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Outage {
    #[error("the name servers list no master")]
    NoMaster,
    #[error("its master does not respond")]
    Silent,
    #[error("its master is changing")]
    Changing,
    #[error("{0}")]
    Unreachable(String),
    #[error(
        "its master does not accept the proxy ({0}); give the proxy the cluster's innerUserFile and tls.internal settings"
    )]
    ProxyDenied(String),
    #[error(
        "its master cannot match ACLs against the addresses of a proxy's clients; use Gantry brokers, or {ALTERNATIVE}"
    )]
    ApacheBroker,
}

/// The classes of failures in metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    UnsupportedClient,
    UnsupportedRequest,
    Unavailable,
    /// A broker does not accept the proxy.
    Rejected,
    Busy,
    NoRoute,
}

impl Kind {
    pub const ALL: [(Kind, &str); 6] = [
        (Kind::UnsupportedClient, "unsupported_client"),
        (Kind::UnsupportedRequest, "unsupported_request"),
        (Kind::Unavailable, "unavailable"),
        (Kind::Rejected, "rejected"),
        (Kind::Busy, "busy"),
        (Kind::NoRoute, "no_route"),
    ];
}

impl Failure {
    /// Returns the response code. After `SERVICE_NOT_AVAILABLE`, a producer tries another broker group.
    pub fn code(&self) -> ResponseCode {
        match self {
            Failure::UnsupportedClient { .. } | Failure::NoGroup(_) => ResponseCode::VERSION_NOT_SUPPORTED,
            Failure::UnsupportedRequest(_) => ResponseCode::REQUEST_CODE_NOT_SUPPORTED,
            Failure::Malformed(_) | Failure::NoRoute(_) => ResponseCode::SYSTEM_ERROR,
            Failure::Unavailable { .. } | Failure::NoGroups | Failure::Lost(_) => {
                ResponseCode::SERVICE_NOT_AVAILABLE
            }
            Failure::Busy { .. } => ResponseCode::SYSTEM_BUSY,
            Failure::UnknownTopic(_) => ResponseCode::TOPIC_NOT_EXIST,
            Failure::Stopping => ResponseCode::GO_AWAY,
        }
    }

    pub fn kind(&self) -> Kind {
        match self {
            Failure::UnsupportedClient { .. } => Kind::UnsupportedClient,
            Failure::NoGroup(_) | Failure::UnsupportedRequest(_) | Failure::Malformed(_) => {
                Kind::UnsupportedRequest
            }
            Failure::Unavailable { outage: Outage::ProxyDenied(_) | Outage::ApacheBroker, .. } => {
                Kind::Rejected
            }
            Failure::Unavailable { .. } | Failure::NoGroups | Failure::Lost(_) | Failure::Stopping => {
                Kind::Unavailable
            }
            Failure::Busy { .. } => Kind::Busy,
            Failure::UnknownTopic(_) | Failure::NoRoute(_) => Kind::NoRoute,
        }
    }
}
