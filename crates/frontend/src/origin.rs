//! Determines a connection's source address: the TCP peer, or the client in a load balancer's PROXY header.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use protocol::proxy_header::{self, ProxyHeader};
use remoting::{Networks, canonical};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;

/// Maximum size in bytes of a PROXY header, including extensions.
const MAX_PROXY_HEADER: usize = 4096;

/// The networks from which a PROXY header is accepted (`proxyProtocolFrom`).
pub struct LoadBalancers {
    networks: Networks,
    /// By default any private address may send a PROXY header, which is too permissive to base ACL checks on.
    are_trusted: bool,
}

pub struct Origin {
    pub addr: SocketAddr,
    /// The address used for ACL checks.
    pub source: IpAddr,
    /// The client's first byte, still unread.
    pub first: u8,
}

impl LoadBalancers {
    pub fn new(networks: &Networks) -> LoadBalancers {
        LoadBalancers { networks: networks.clone(), are_trusted: *networks != Networks::private() }
    }

    /// Reads the PROXY header, if any, and waits for the client's first byte. The caller must apply a timeout.
    pub async fn origin(&self, socket: &mut TcpStream) -> io::Result<Origin> {
        socket.set_nodelay(true)?;
        let peer = socket.peer_addr()?;
        let peer = canonical(peer);
        let addr = if self.networks.contains(peer.ip()) {
            take_proxy_header(socket).await?.unwrap_or(peer)
        } else {
            peer
        };
        let source = if self.are_trusted { addr.ip() } else { peer.ip() };
        let first = peek(socket, &mut [0]).await?[0];
        Ok(Origin { addr, source, first })
    }
}

/// Consumes a PROXY header. Only peeks until the header is complete, because HTTP/2 also begins with `PR`.
async fn take_proxy_header(socket: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut front = vec![0; MAX_PROXY_HEADER];
    loop {
        match proxy_header::decode(peek(socket, &mut front).await?) {
            ProxyHeader::None => return Ok(None),
            ProxyHeader::Complete { client, used } => {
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
