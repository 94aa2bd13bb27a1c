//! Binds listening sockets and finds the host's own address, on hosts with IPv4, IPv6 or both.

use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::{TcpListener, TcpSocket, UdpSocket};

/// Maximum number of connections waiting to be accepted. `TcpListener::bind` allows only 128, and a client whose
/// connection exceeds the limit waits a second.
const BACKLOG: u32 = 1024;

/// A configured port cannot be bound.
#[derive(Debug, thiserror::Error)]
#[error("listen on {addr} ({key}): {source}; choose another port or stop what uses it")]
pub struct BindError {
    addr: SocketAddr,
    key: &'static str,
    source: io::Error,
}

/// An IP address or a host name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Host {
    Ip(IpAddr),
    Name(String),
}

impl Host {
    /// Parses a host without a port. A name may have underscores, as those of Compose services do.
    pub fn parse(text: &str) -> Option<Host> {
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let name = text.strip_suffix('.').unwrap_or(text);
        // A name that ends in a number is a mistyped IP address.
        let is_numeric = name.rsplit('.').take(1).flat_map(str::bytes).all(|byte| byte.is_ascii_digit());
        let is_name = name.len() <= 253 && name.split('.').all(is_label) && !is_numeric;
        text.parse().ok().map(Host::Ip).or_else(|| is_name.then(|| Host::Name(text.to_owned())))
    }

    /// Returns whether it names the client's own machine.
    pub fn is_loopback(&self) -> bool {
        match self {
            Host::Ip(ip) => ip.is_loopback(),
            Host::Name(name) => name.eq_ignore_ascii_case("localhost"),
        }
    }

    /// Returns `host:port`, with an IPv6 address in brackets.
    pub fn with_port(&self, port: u16) -> String {
        match self {
            Host::Ip(ip) => SocketAddr::new(*ip, port).to_string(),
            Host::Name(name) => format!("{name}:{port}"),
        }
    }

    /// Returns the host's IP address. Like Java, it prefers IPv4.
    ///
    /// # Errors
    /// The name does not resolve.
    pub async fn resolve(&self) -> io::Result<IpAddr> {
        let found = tokio::net::lookup_host(self.with_port(0)).await?;
        found.map(|address| address.ip()).min_by_key(IpAddr::is_ipv6).ok_or(io::ErrorKind::NotFound.into())
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Ip(ip) => ip.fmt(f),
            Host::Name(name) => name.fmt(f),
        }
    }
}

/// Returns the name of this host, if it can be read.
pub fn host_name() -> Option<String> {
    Some(std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned())
}

/// Binds the port configured by the setting `key`, using [`listen`].
///
/// # Errors
/// The OS error, with the address and the setting.
pub async fn bind(ip: IpAddr, port: u16, key: &'static str) -> Result<TcpListener, BindError> {
    let addr = SocketAddr::new(ip, port);
    listen(addr).await.map_err(|source| BindError { addr, key, source })
}

/// Binds the port configured by the setting `key`, or returns `None` if it is 0.
///
/// # Errors
/// The OS error, with the address and the setting.
pub async fn bind_optional(
    ip: IpAddr,
    port: u16,
    key: &'static str,
) -> Result<Option<TcpListener>, BindError> {
    if port == 0 { Ok(None) } else { bind(ip, port, key).await.map(Some) }
}

/// Binds a port. As in Java, `0.0.0.0` means every address of the host, including IPv6 if available. IPv4 peers of such
/// a port have addresses like `::ffff:10.0.0.1`; see [`IpAddr::to_canonical`].
///
/// # Errors
/// The OS error.
pub async fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    if addr.ip() != Ipv4Addr::UNSPECIFIED {
        return listen_single_stack(addr);
    }
    match listen_dual_stack(addr.port()) {
        Err(e) if e.kind() != io::ErrorKind::AddrInUse => listen_single_stack(addr),
        bound => bound,
    }
}

fn listen_single_stack(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = if addr.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    listen_on(socket, addr)
}

fn listen_dual_stack(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    listen_on(socket, (Ipv6Addr::UNSPECIFIED, port).into())
}

fn listen_on(socket: TcpSocket, addr: SocketAddr) -> io::Result<TcpListener> {
    socket.set_reuseaddr(true)?;
    socket.bind(addr)?;
    socket.listen(BACKLOG)
}

/// Binds a UDP port. `0.0.0.0` includes IPv6 if available, as for [`listen`].
///
/// # Errors
/// The OS error.
pub fn bind_udp(addr: SocketAddr) -> io::Result<UdpSocket> {
    let dual_stack = (addr.ip() == Ipv4Addr::UNSPECIFIED).then(|| bind_udp_dual_stack(addr.port()));
    let socket = match dual_stack {
        Some(Ok(socket)) => socket,
        Some(Err(e)) if e.kind() == io::ErrorKind::AddrInUse => return Err(e),
        _ => std::net::UdpSocket::bind(addr)?,
    };

    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}

fn bind_udp_dual_stack(port: u16) -> io::Result<std::net::UdpSocket> {
    use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with};

    let socket = socket_with(AddressFamily::INET6, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
    rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
    bind(&socket, &SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)))?;
    Ok(socket.into())
}

/// Returns the local address that this host would use to reach `host:port`. Sends no packets to the target.
///
/// # Errors
/// The name does not resolve, or there is no route to any of its addresses.
pub async fn local_ip_for(target: &str) -> io::Result<IpAddr> {
    let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{target} has no address"));
    for to in tokio::net::lookup_host(target).await? {
        match source_ip(to).await {
            Ok(own) => return Ok(own),
            Err(e) => last = e,
        }
    }
    Err(last)
}

async fn source_ip(to: SocketAddr) -> io::Result<IpAddr> {
    let any = if to.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    // Connecting a UDP socket only selects the route.
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(to).await?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    const NEEDS_IPV6: &str = "this test needs the loopback address ::1";

    #[test]
    fn a_host_is_an_address_or_a_name_but_not_a_mistyped_address() {
        for (text, expected) in [
            ("10.0.0.1", Some("10.0.0.1:1")),
            ("::1", Some("[::1]:1")),
            ("localhost", Some("localhost:1")),
            ("rmq_broker-0.example.", Some("rmq_broker-0.example.:1")),
            ("10.0.0.256", None),
            ("10.0.1", None),
            ("mq:10911", None),
            ("a..b", None),
            ("${HOST}", None),
        ] {
            assert_eq!(Host::parse(text).map(|host| host.with_port(1)).as_deref(), expected, "{text}");
        }
    }

    #[tokio::test]
    async fn a_burst_of_connections_waits_on_a_port_of_one_address() {
        const BURST: usize = 300;
        let listener = listen((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
        let addr = listener.local_addr().unwrap();

        // Nothing accepts, so a connection beyond the backlog never completes.
        let connect = || std::net::TcpStream::connect_timeout(&addr, std::time::Duration::from_secs(30));
        let waiting = Vec::from_iter((0..BURST).map_while(|_| connect().ok()));
        assert_eq!(waiting.len(), BURST);
    }

    #[tokio::test]
    async fn wildcard_address_listens_on_ipv4_and_ipv6() {
        let listener = listen("0.0.0.0:0".parse().unwrap()).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        TcpStream::connect(("::1", port)).await.expect(NEEDS_IPV6);
        let taken = listen(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port)).await.unwrap_err();
        assert_eq!(taken.kind(), io::ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn specific_address_binds_only_its_own_family() {
        let listener = listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        assert!(listener.local_addr().unwrap().is_ipv4());
    }

    #[tokio::test]
    async fn local_ip_has_the_address_family_of_the_target() {
        assert_eq!(local_ip_for("127.0.0.1:9876").await.unwrap(), IpAddr::from([127, 0, 0, 1]));
        assert_eq!(local_ip_for("[::1]:9876").await.expect(NEEDS_IPV6), IpAddr::V6(Ipv6Addr::LOCALHOST));
    }
}
