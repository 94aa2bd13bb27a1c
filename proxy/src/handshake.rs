//! What comes before HTTP/2 on a connection: perhaps a PROXY header, perhaps TLS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use daemon::tls::{Acceptor, Kind, Mode, Port, Tls};
use protocol::proxy_header::{self, ProxyHeader};
use remoting::Networks;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::rustls::{ServerConfig, crypto};

use crate::Config;

const TLS_HANDSHAKE: u8 = 0x16;
/// Bytes of a PROXY header with all its extensions.
const MAX_PROXY_HEADER: usize = 4096;

pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

pub struct Handshake {
    pub acceptor: Acceptor,
    /// Most SDKs use TLS unless told otherwise, and accept any certificate. This serves them while TLS is not configured.
    self_signed: TlsAcceptor,
    balancers: Networks,
    /// By default any private address may send a PROXY header, which is too many for rights to go by it.
    trusts_balancers: bool,
}

pub struct Accepted {
    pub stream: Box<dyn Stream>,
    pub kind: Kind,
    pub addr: SocketAddr,
    /// The address that rights go by.
    pub source: IpAddr,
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
            acceptor: tls.acceptor(Port::Main).with_alpn(&[b"h2"]),
            self_signed: Arc::new(server).into(),
            balancers: config.proxy_protocol_from.clone(),
            trusts_balancers: config.proxy_protocol_from != Networks::private(),
        })
    }

    /// Waits for the client; the caller bounds the time.
    pub async fn accept(&self, mut socket: TcpStream) -> io::Result<Accepted> {
        socket.set_nodelay(true)?;
        let peer = socket.peer_addr()?;
        let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
        let addr = match self.balancers.contain(peer.ip()) {
            true => take_proxy_header(&mut socket).await?.unwrap_or(peer),
            false => peer,
        };
        let source = if self.trusts_balancers { addr.ip() } else { peer.ip() };
        let first = peek(&socket, &mut [0]).await?[0];
        if first == TLS_HANDSHAKE && self.acceptor.mode() == Mode::Disabled {
            // It proves nothing, so it has to go with the plain ones when TLS is enforced.
            return Ok(Accepted {
                stream: Box::new(self.self_signed.accept(socket).await?),
                kind: Kind::Plain,
                addr,
                source,
            });
        }
        let socket = self.acceptor.admit(socket, first).await.map_err(io::Error::other)?;
        Ok(Accepted { kind: socket.kind(), stream: Box::new(socket), addr, source })
    }
}

/// Only peeks until it is sure: HTTP/2 begins with `PR` too.
async fn take_proxy_header(socket: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut front = vec![0; MAX_PROXY_HEADER];
    loop {
        match proxy_header::decode(peek(socket, &mut front).await?) {
            ProxyHeader::None => return Ok(None),
            ProxyHeader::Of { client, used } => {
                return socket.read_exact(&mut front[..used]).await.map(|_| client);
            }
            ProxyHeader::NeedMore(..=MAX_PROXY_HEADER) => {
                tokio::time::sleep(Duration::from_millis(100)).await
            }
            ProxyHeader::NeedMore(bytes) => {
                return Err(io::Error::other(format!("PROXY header of {bytes} bytes")));
            }
        }
    }
}

async fn peek<'b>(socket: &TcpStream, buffer: &'b mut [u8]) -> io::Result<&'b [u8]> {
    match socket.peek(buffer).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        bytes => Ok(&buffer[..bytes]),
    }
}
