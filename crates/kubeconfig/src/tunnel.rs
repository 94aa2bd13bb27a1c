//! The HTTP client that reaches an API server through a proxy. TLS to the API server runs inside the tunnel.

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::{Response, Uri};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use kube::Config;
use kube::client::retry::RetryPolicy;
use kube::client::{Body, ConfigExt, DynBody};
use network_proxy::Proxy;
use tower::retry::RetryLayer;
use tower::util::BoxService;
use tower::{BoxError, ServiceBuilder};

use crate::Transport;

/// Returns a client with the timeouts, retries and credentials of `kube`'s own, whose connector cannot be replaced.
pub(crate) fn transport(config: &Config, proxy: Proxy) -> Result<Transport, kube::Error> {
    // As in kubectl, the cluster's TLS settings also apply to an `https` proxy.
    let to_proxy = config.rustls_https_connector()?;
    let tunnels = tower::service_fn(move |server: Uri| {
        let proxy = proxy.clone();
        let to_proxy = to_proxy.clone();
        async move { proxy.connect(to_proxy, &server).await }
    });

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
