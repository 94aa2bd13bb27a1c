//! An HTTP server that records its requests and responds with a function.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

pub type Request = hyper::Request<Bytes>;
pub type Response = hyper::Response<Bytes>;
type Handler = Arc<dyn Fn(Request) -> Response + Send + Sync>;

/// It runs until the test's runtime ends.
pub struct Server {
    pub address: SocketAddr,
    pub endpoint: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Server {
    pub async fn start(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Server {
        Server::listen(None, respond).await
    }

    /// For tests that measure memory.
    pub async fn without_recording(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Server {
        Server { requests: Arc::default(), ..Server::start(respond).await }
    }

    /// Also returns the PEM text of the CA.
    pub async fn with_tls(
        respond: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> (Server, String) {
        let (tls, authority) = tls_acceptor("storage CA");
        (Server::listen(Some(tls), respond).await, authority)
    }

    /// Returns the requests since the last call.
    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.requests.lock())
    }

    async fn listen(
        tls: Option<TlsAcceptor>,
        respond: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Server {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let endpoint = format!("{}://{address}", if tls.is_some() { "https" } else { "http" });
        let server = Server { address, endpoint, requests: Arc::default() };
        let requests = Arc::downgrade(&server.requests);
        let handler: Handler = Arc::new(move |request| {
            let response = respond(&request);
            if let Some(requests) = requests.upgrade() {
                requests.lock().push(request);
            }
            response
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                match &tls {
                    None => serve(stream, handler.clone()),
                    Some(tls) => drop(tls.accept(stream).await.map(|stream| serve(stream, handler.clone()))),
                }
            }
        });
        server
    }
}

/// Also returns the PEM text of a new CA. The certificate is for 127.0.0.1 and storage.localhost.
pub fn tls_acceptor(ca_name: &str) -> (TlsAcceptor, String) {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, ca_name);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
    let (names, key) = (["127.0.0.1", "storage.localhost"].map(String::from), KeyPair::generate().unwrap());
    let certificate = CertificateParams::new(names).unwrap().signed_by(&key, &authority).unwrap();
    let key = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
    let config = ServerConfig::builder().with_no_client_auth();
    let config = config.with_single_cert(vec![certificate.der().clone()], key).unwrap();
    (Arc::new(config).into(), authority.pem())
}

fn serve(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static, handler: Handler) {
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let handler = handler.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            Ok::<_, Infallible>(handler(Request::from_parts(head, body)).map(Full::new))
        }
    });
    tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service));
}

pub fn response(status: u16, headers: &[(&str, &str)], body: impl Into<Bytes>) -> Response {
    let builder = hyper::Response::builder().status(status).header("etag", "\"1\"");
    let builder = builder.header("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT");
    headers
        .iter()
        .fold(builder, |builder, (name, value)| builder.header(*name, *value))
        .body(body.into())
        .unwrap()
}

/// Returns an error in the XML that all three providers use.
pub fn error(status: u16, code: &str) -> Response {
    response(status, &[], format!("<Error><Code>{code}</Code></Error>"))
}

/// Returns an empty text if there is no such header.
pub fn header<'a>(request: &'a Request, name: &str) -> &'a str {
    request.headers().get(name).map_or("", |value| value.to_str().unwrap())
}
