//! Opens a connection to a server through a proxy.

use hyper::Uri;
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower::{BoxError, ServiceExt};

use crate::proxy::{Proxy, port};

/// Connects to a proxy. It is no plain TCP connector, because an `https` proxy must get its credentials through TLS.
pub type Connector = HttpsConnector<HttpConnector>;

/// A connection to a server. Any TLS in it ends at the proxy, so the caller adds its own.
pub type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;

/// A failure to connect through a proxy. It names the proxy without its credentials.
#[derive(Debug, thiserror::Error)]
#[error("connect through the proxy {proxy}")]
pub struct TunnelError {
    proxy: String,
    source: BoxError,
}

impl Proxy {
    /// Opens a tunnel to `server`. The connector must allow both `http` and `https`.
    ///
    /// # Errors
    /// The proxy cannot be reached or verified, or rejects the request.
    pub async fn connect(&self, connector: Connector, server: &Uri) -> Result<Stream, TunnelError> {
        let stream = if self.is_socks() {
            self.socks(connector, server).await
        } else {
            self.http(connector, server).await
        };
        stream.map_err(|source| TunnelError { proxy: self.to_string(), source })
    }

    async fn socks(&self, connector: Connector, server: &Uri) -> Result<Stream, BoxError> {
        let mut socks = SocksV5::new(tcp_address(self.url.uri())?, connector);
        if let Some((user, password)) = self.url.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }

        Ok(socks.oneshot(tcp_address(server)?).await?)
    }

    async fn http(&self, connector: Connector, server: &Uri) -> Result<Stream, BoxError> {
        let mut tunnel = Tunnel::new(self.url.uri().clone(), connector);
        if let Some(credentials) = self.url.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }

        Ok(tunnel.oneshot(tcp_address(server)?).await?)
    }
}

/// Makes the port explicit, because the connectors of `hyper-util` do not know the default of every scheme.
fn tcp_address(uri: &Uri) -> Result<Uri, hyper::http::uri::InvalidUri> {
    format!("http://{}:{}", uri.host().unwrap_or_default(), port(uri)).parse()
}
