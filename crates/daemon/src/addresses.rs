//! Where a server listens and as whom it is seen, on hosts with IPv4, IPv6 or both.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::{TcpListener, TcpSocket, UdpSocket};

/// Connections that may wait to be accepted.
const BACKLOG: u32 = 1024;

/// A port that a setting names cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("listen on {addr} ({key}): {source}; choose another port or stop what uses it")]
pub struct BindError {
    addr: SocketAddr,
    key: &'static str,
    source: io::Error,
}

/// Binds the port that the setting `key` names, as [`listen`] does.
///
/// # Errors
/// The system's, with address and setting.
pub async fn bind(ip: IpAddr, port: u16, key: &'static str) -> Result<TcpListener, BindError> {
    let addr = SocketAddr::new(ip, port);
    listen(addr).await.map_err(|source| BindError { addr, key, source })
}

/// Binds a port that 0 turns off.
///
/// # Errors
/// As [`bind`].
pub async fn bind_optional(
    ip: IpAddr,
    port: u16,
    key: &'static str,
) -> Result<Option<TcpListener>, BindError> {
    if port == 0 { Ok(None) } else { bind(ip, port, key).await.map(Some) }
}

/// Binds a port. `0.0.0.0` means every address of the host, as it does for Java: of both families where the host has
/// IPv6. IPv4 peers of such a port have addresses like `::ffff:10.0.0.1`; see [`IpAddr::to_canonical`].
///
/// # Errors
/// The system's.
pub async fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    if addr.ip() != Ipv4Addr::UNSPECIFIED {
        return TcpListener::bind(addr).await;
    }
    match listen_on_both(addr.port()) {
        Err(e) if e.kind() != io::ErrorKind::AddrInUse => TcpListener::bind(addr).await,
        bound => bound,
    }
}

fn listen_on_both(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
    socket.listen(BACKLOG)
}

/// Returns this host's address on the way to `host:port`. Nothing is sent.
///
/// # Errors
/// The name has no address, or none that there is a way to.
pub async fn reaching(target: &str) -> io::Result<IpAddr> {
    let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{target} has no address"));
    for to in tokio::net::lookup_host(target).await? {
        match on_the_way(to).await {
            Ok(own) => return Ok(own),
            Err(e) => last = e,
        }
    }
    Err(last)
}

async fn on_the_way(to: SocketAddr) -> io::Result<IpAddr> {
    let any = if to.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    // Connecting a datagram socket only chooses the way.
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(to).await?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    const NEEDS_IPV6: &str = "this test needs the loopback address ::1";

    #[tokio::test]
    async fn every_address_is_of_both_families() {
        let listener = listen("0.0.0.0:0".parse().unwrap()).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        TcpStream::connect(("::1", port)).await.expect(NEEDS_IPV6);
        let taken = listen(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port)).await.unwrap_err();
        assert_eq!(taken.kind(), io::ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn one_address_is_only_that_one() {
        let listener = listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        assert!(listener.local_addr().unwrap().is_ipv4());
    }

    #[tokio::test]
    async fn the_own_address_is_of_the_family_of_the_other_end() {
        assert_eq!(reaching("127.0.0.1:9876").await.unwrap(), IpAddr::from([127, 0, 0, 1]));
        assert_eq!(reaching("[::1]:9876").await.expect(NEEDS_IPV6), IpAddr::V6(Ipv6Addr::LOCALHOST));
    }
}
