//! The HTTP client under `object_store`. It turns every unsuccessful exchange into a [`Failure`], because the library's
//! own errors do not tell a missing bucket from a missing object, and quote responses that contain credentials.

use std::error::Error;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Limited};
use hyper::body::Body;
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::{Method, Response, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::{self, connect};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use network_proxy::{Connector, Proxy, Stream};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpService,
};
use object_store::{ClientOptions, RetryConfig};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tower_service::Service;

use super::failure::{Failure, root_cause};
use super::hedge::{Activity, hedge};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Shorter than the time after which servers close an idle connection, so that a create rarely meets a closed one.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_IDLE_CONNECTIONS: usize = 64;
/// Far above the size of any object.
const MAX_RESPONSE_BYTES: usize = 1 << 30;
const MAX_RETRIES: usize = 2;

type BoxError = Box<dyn Error + Send + Sync>;
type Client = legacy::Client<HttpsConnector<Dialer>, HttpRequestBody>;

/// Returns how often and when a request is repeated. The transport decides which requests are.
pub(super) fn retries() -> RetryConfig {
    RetryConfig { max_retries: MAX_RETRIES, ..RetryConfig::default() }
}

/// A pool of HTTP/1.1 connections. It follows no redirects.
#[derive(Debug, Clone)]
pub(super) struct Transport {
    pooled: Client,
    /// Opens a connection per request. Whatever silenced one pooled connection may have silenced all.
    fresh: Client,
}

/// An extension of a request: a header that is added after the request has been authorized.
#[derive(Clone)]
pub(super) struct UnsignedHeader(pub(super) &'static str, pub(super) HeaderValue);

impl Transport {
    /// Trusts the system's CAs, which the providers' identity services need, and those in the PEM text `authorities`.
    ///
    /// # Errors
    /// What is wrong with `authorities`.
    pub(super) fn new(authorities: Option<&str>) -> Result<Transport, &'static str> {
        let mut roots = RootCertStore::empty();
        if let Some(pem) = authorities {
            let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
            let (valid, invalid) = roots.add_parsable_certificates(certificates.unwrap_or_default());
            if valid == 0 || invalid > 0 {
                return Err(
                    "must contain certificates in PEM format, which begin with -----BEGIN CERTIFICATE-----",
                );
            }
        }
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let connector = with_tls(Dialer::new(&tls), &tls);

        let mut builder = legacy::Client::builder(TokioExecutor::new());
        builder.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_TIMEOUT);
        Ok(Transport {
            pooled: builder.pool_max_idle_per_host(MAX_IDLE_CONNECTIONS).build(connector.clone()),
            fresh: builder.pool_max_idle_per_host(0).build(connector),
        })
    }
}

async fn attempt(
    client: &Client,
    request: &HttpRequest,
    activity: &Activity,
) -> Result<Response<Bytes>, Failure> {
    match exchange(client, request.clone(), activity).await {
        Ok(response) if response.status().is_success() => Ok(response),
        Ok(response) => Err(Failure::of_response(request.uri(), &response)),
        Err(e) => Err(Failure::of_connection(request.uri(), e.as_ref())),
    }
}

async fn exchange(
    client: &Client,
    request: HttpRequest,
    activity: &Activity,
) -> Result<Response<Bytes>, BoxError> {
    let (head, body) = client.request(request).await?.into_parts();
    activity.on_progress();

    let mut body = Limited::new(body, MAX_RESPONSE_BYTES);
    let mut content = Vec::with_capacity(body.size_hint().lower() as usize);
    while let Some(frame) = body.frame().await {
        content.extend_from_slice(&frame?.into_data().unwrap_or_default());
        activity.on_progress();
    }

    Ok(Response::from_parts(head, content.into()))
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let agent = HeaderValue::from_static(concat!("gantry/", env!("CARGO_PKG_VERSION")));
        request.headers_mut().insert(USER_AGENT, agent);
        if let Some(UnsignedHeader(name, value)) = request.extensions_mut().remove() {
            request.headers_mut().insert(name, value);
        }

        let activity = Activity::new();
        let first = attempt(&self.pooled, &request, &activity);
        let repeat = || async {
            let result = attempt(&self.fresh, &request, &activity).await;
            (!result.as_ref().is_err_and(Failure::is_inconclusive)).then_some(result)
        };
        let failure = match hedge(request.body().content_length() as u64, &activity, first, repeat).await {
            Ok(response) => return Ok(response.map(Into::into)),
            Err(failure) => failure,
        };

        // After a failed create, the caller first reads the object, which may have been stored.
        let may_repeat = request.method() != Method::PUT;
        // `object_store` repeats a request after the first kind, and never after the second.
        let is_repeated = may_repeat && failure.is_transient();
        Err(HttpError::new(
            if is_repeated { HttpErrorKind::Request } else { HttpErrorKind::Unknown },
            failure,
        ))
    }
}

fn with_tls<C>(connector: C, tls: &ClientConfig) -> HttpsConnector<C> {
    HttpsConnectorBuilder::new()
        .with_tls_config(tls.clone())
        .https_or_http()
        .enable_http1()
        .wrap_connector(connector)
}

/// Opens connections, for TLS through `HTTPS_PROXY` unless `NO_PROXY` excludes the host. Plain HTTP is always direct,
/// because the metadata services need that.
#[derive(Clone)]
struct Dialer {
    direct: connect::HttpConnector,
    to_proxy: Connector,
}

/// It has no source, because a [`Failure`] shows only the last cause, and takes a TLS error for the storage's.
#[derive(Debug, thiserror::Error)]
#[error("the proxy {proxy} failed: {cause}")]
struct ProxyError {
    proxy: String,
    cause: String,
}

impl Dialer {
    fn new(tls: &ClientConfig) -> Dialer {
        let mut direct = connect::HttpConnector::new();
        direct.enforce_http(false);
        direct.set_nodelay(true);
        direct.set_connect_timeout(Some(CONNECT_TIMEOUT));
        Dialer { to_proxy: with_tls(direct.clone(), tls), direct }
    }

    async fn connect(mut self, server: Uri) -> Result<Stream, BoxError> {
        let proxy = match server.scheme_str() {
            Some("https") => Proxy::select(&server, |name| std::env::var(name).ok())?,
            _ => None,
        };
        let Some(proxy) = proxy else { return Ok(MaybeHttpsStream::Http(self.direct.call(server).await?)) };

        let stream = proxy.connect(self.to_proxy, &server).await;
        Ok(stream.map_err(|e| ProxyError { proxy: proxy.to_string(), cause: root_cause(&e) })?)
    }
}

impl Service<Uri> for Dialer {
    type Response = Stream;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Stream, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.direct.poll_ready(context).map_err(Into::into)
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        Box::pin(self.clone().connect(server))
    }
}
