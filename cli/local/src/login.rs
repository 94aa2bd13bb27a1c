//! How a command finds the credentials of the local cluster that it addresses.
//!
//! The runner names its access directory on the control socket, which serves only its own user. Only that user can read
//! the directory, too.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use client::Credentials;
use client::tls::Connector;
use members::{Caller, Secret};
use planner::access::SUPER_USERS;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::control;

/// The key of [`Source`] in the status that the control socket returns.
pub(crate) const STATUS_KEY: &str = "login";
/// A runner responds from memory, unless it is suspended.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// What a command needs to administer a local cluster.
pub struct Login {
    /// The super user, if the cluster has one.
    pub user: Option<Credentials>,
    /// Presents the members' certificate if there is one, because controllers accept no other.
    pub tls: Connector,
}

/// Where a cluster's credentials are, and for which addresses they are meant.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Source {
    pub(crate) access_dir: PathBuf,
    pub(crate) name_servers: Vec<SocketAddr>,
}

/// Returns the login for these name servers, separated by `;`, if all of them belong to one cluster that this user runs.
pub async fn find(name_servers: &str) -> Option<Login> {
    let given = name_servers.split(';').map(str::trim).filter(|address| !address.is_empty());
    let given: Vec<SocketAddr> = given.map(parse).collect::<Option<_>>()?;

    let first_port = given.iter().map(SocketAddr::port).min()?;
    let cluster = timeout(QUERY_TIMEOUT, control::latest(first_port)).await.ok()?.ok()?;
    let source = Source::deserialize(&cluster["status"][STATUS_KEY]).ok()?;

    // The socket is named after the port alone, which a cluster at another address may have too.
    if !given.iter().all(|address| source.name_servers.contains(address)) {
        return None;
    }

    let access = Secret::read_dir(&source.access_dir).ok()?;
    let users = access.data.get(SUPER_USERS).and_then(|lines| Credentials::parse_lines(lines).ok());
    Some(Login { user: users.into_iter().flatten().next(), tls: Caller::from_secret(&access).options().tls })
}

/// Parses an address without asking DNS, which could name another machine by the time of the connection.
fn parse(address: &str) -> Option<SocketAddr> {
    match address.strip_prefix("localhost:") {
        Some(port) => Some(SocketAddr::from((Ipv4Addr::LOCALHOST, port.parse().ok()?))),
        None => address.parse().ok(),
    }
}
