//! Handles the optional PROXY header and optional TLS that precede HTTP/2 on a connection.

use std::io;
use std::sync::Arc;

use daemon::tls::{Acceptor, Kind, Mode, Port, Tls};
use frontend::origin::{LoadBalancers, Origin};
use frontend::slots::Slot;
use remoting::tls::Socket;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::rustls::{ServerConfig, crypto};

use crate::Config;

const TLS_HANDSHAKE: u8 = 0x16;

pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// See [`Socket::stall_check`].
pub type StallCheck = Box<dyn Fn() -> bool + Send + Sync>;

pub struct Handshake {
    pub acceptor: Acceptor,
    /// Serves TLS clients while TLS is not configured. Most SDKs use TLS by default and accept any certificate.
    self_signed: TlsAcceptor,
    load_balancers: LoadBalancers,
}

pub struct Accepted {
    pub stream: Box<dyn Stream>,
    pub kind: Kind,
    pub origin: Origin,
    pub has_stalled: StallCheck,
}

impl Handshake {
    pub fn new(config: &Config, tls: &Tls) -> io::Result<Handshake> {
        let issued =
            rcgen::generate_simple_self_signed(["localhost".to_owned()]).map_err(io::Error::other)?;
        let key = PrivatePkcs8KeyDer::from(issued.signing_key.serialize_der());
        let mut server = ServerConfig::builder_with_provider(crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .and_then(|builder| {
                builder.with_no_client_auth().with_single_cert(vec![issued.cert.into()], key.into())
            })
            .map_err(io::Error::other)?;
        server.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Handshake {
            acceptor: tls.acceptor(Port::Listener(settings::tls::PROXY_PORT.to_owned())).with_alpn(&[b"h2"]),
            self_signed: Arc::new(server).into(),
            load_balancers: LoadBalancers::new(&config.proxy_protocol_from),
        })
    }

    /// Performs the handshake. The caller must apply a timeout.
    pub async fn accept(&self, mut socket: TcpStream, slot: &Slot) -> io::Result<Accepted> {
        let origin = self.load_balancers.origin(&mut socket).await?;
        slot.set_source(origin.source);
        if origin.first == TLS_HANDSHAKE && self.acceptor.mode() == Mode::Disabled {
            // A self-signed certificate authenticates nothing, so the connection counts as plain and is closed when TLS
            // is enforced.
            let socket = Socket::from(socket);
            socket.bound_client();
            let has_stalled = Box::new(socket.stall_check());
            let stream = Box::new(self.self_signed.accept(socket).await?);
            return Ok(Accepted { stream, kind: Kind::Plain, origin, has_stalled });
        }
        let socket = self.acceptor.admit(socket, origin.first).await.map_err(io::Error::other)?;
        socket.bound_client();
        let has_stalled = Box::new(socket.stall_check());
        Ok(Accepted { kind: socket.kind(), stream: Box::new(socket), origin, has_stalled })
    }
}
