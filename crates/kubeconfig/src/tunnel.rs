//! The HTTP client that reaches an API server through a proxy. TLS to the API server runs inside the tunnel.

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::{Response, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::Config;
use kube::client::retry::RetryPolicy;
use kube::client::{Body, ConfigExt, DynBody};
use tokio::net::TcpStream;
use tower::retry::RetryLayer;
use tower::util::BoxService;
use tower::{BoxError, ServiceBuilder, ServiceExt};

use crate::Transport;
use crate::proxy::{Proxy, port};

/// Returns a client with the timeouts, retries and credentials of `kube`'s own, whose connector cannot be replaced.
pub(crate) fn transport(config: &Config, proxy: Proxy) -> Result<Transport, kube::Error> {
    // As in kubectl, the cluster's TLS settings also apply to an `https` proxy.
    let dialer = Dialer { proxy, to_proxy: config.rustls_https_connector()? };
    let tunnels = tower::service_fn(move |server: Uri| dialer.clone().connect(server));

    let mut connector = TimeoutConnector::new(config.rustls_https_connector_with_connector(tunnels)?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);

    let service = ServiceBuilder::new()
        .map_response(box_body)
        .layer(config.base_uri_layer())
        .option_layer(config.default_retry.then(|| RetryLayer::new(RetryPolicy::server_retry())))
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(Client::builder(TokioExecutor::new()).build::<_, Body>(connector));
    Ok(BoxService::new(service))
}

fn box_body(response: Response<Incoming>) -> Response<Box<DynBody>> {
    response.map(|body| Box::new(BodyExt::map_err(body, BoxError::from)) as Box<DynBody>)
}

type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;

#[derive(Debug, thiserror::Error)]
#[error("connect through the proxy {proxy}")]
struct TunnelError {
    proxy: String,
    source: BoxError,
}

#[derive(Clone)]
struct Dialer {
    proxy: Proxy,
    to_proxy: HttpsConnector<HttpConnector>,
}

impl Dialer {
    async fn connect(self, server: Uri) -> Result<Stream, TunnelError> {
        let stream = if self.proxy.is_socks() { self.socks(&server).await } else { self.http(&server).await };
        stream.map_err(|source| TunnelError { proxy: self.proxy.to_string(), source })
    }

    async fn socks(&self, server: &Uri) -> Result<Stream, BoxError> {
        let mut socks = SocksV5::new(tcp_address(self.proxy.url.uri())?, HttpConnector::new());
        if let Some((user, password)) = self.proxy.url.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }

        Ok(MaybeHttpsStream::Http(socks.oneshot(tcp_address(server)?).await?))
    }

    async fn http(&self, server: &Uri) -> Result<Stream, BoxError> {
        let mut tunnel = Tunnel::new(self.proxy.url.uri().clone(), self.to_proxy.clone());
        if let Some(credentials) = self.proxy.url.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }

        Ok(tunnel.oneshot(tcp_address(server)?).await?)
    }
}

/// Makes the port explicit, because the connectors of `hyper-util` do not know the default of every scheme.
fn tcp_address(uri: &Uri) -> Result<Uri, hyper::http::uri::InvalidUri> {
    format!("http://{}:{}", uri.host().unwrap_or_default(), port(uri)).parse()
}
