//! Reads the kernel's statistics of one TCP socket through netlink, as `ss` does. See sock_diag(7). The socket option
//! `TCP_INFO` has the same numbers, but needs `unsafe`.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;
use std::time::Duration;

use rustix::net::{self, AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};
use tokio::net::TcpStream;

const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: usize = HEADER_BYTES + 56;
/// The size of `inet_diag_msg`, which attributes follow.
const MESSAGE_BYTES: usize = 72;
const MAX_RESPONSE_BYTES: usize = 2048;

const NLMSG_ERROR: u16 = 2;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
/// The attribute that holds `tcp_info`.
const INET_DIAG_INFO: u16 = 2;

/// The sending side of a connection.
#[derive(Debug)]
pub struct SendQueue {
    /// Written, but not yet acknowledged by the peer.
    pub bytes: u32,
    /// Whether some of them have been sent.
    pub has_data_in_flight: bool,
    pub unanswered_probes: u8,
    /// The time since data was last sent or retransmitted.
    pub since_sent: Duration,
    /// The time since data or an acknowledgement last arrived.
    pub since_received: Duration,
}

/// A netlink socket, opened on first use.
#[derive(Default)]
pub struct Kernel(Option<OwnedFd>);

impl Kernel {
    /// Returns the send queue of a connection, or `None` if it has ended.
    pub fn send_queue(&mut self, tcp: &TcpStream) -> io::Result<Option<SendQueue>> {
        let Ok(peer) = tcp.peer_addr() else { return Ok(None) };
        match self.query(tcp.local_addr()?, peer) {
            // The kernel reports a missing module like a missing connection.
            Err(_) if tcp.peer_addr().is_err() => Ok(None),
            queue => queue.map(Some),
        }
    }

    fn query(&mut self, local: SocketAddr, peer: SocketAddr) -> io::Result<SendQueue> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let socket = match self.0.take() {
            Some(socket) => socket,
            None => {
                net::socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, Some(netlink::SOCK_DIAG))?
            }
        };

        // The kernel queues the response before the request returns.
        let mut response = [0; MAX_RESPONSE_BYTES];
        net::send(&socket, &encode(local, peer), SendFlags::empty())?;
        let (bytes, _) = net::recv(&socket, &mut response[..], RecvFlags::empty())?;
        self.0 = Some(socket);

        let response = &response[..bytes];
        if field(response, 4).map(u16::from_ne_bytes) == Some(NLMSG_ERROR) {
            let code = field(response, HEADER_BYTES).map_or(0, i32::from_ne_bytes);
            return Err(io::Error::from_raw_os_error(-code));
        }
        decode(response).ok_or_else(|| io::Error::other("the response has no tcp_info"))
    }
}

/// Encodes `nlmsghdr` and `inet_diag_req_v2`.
fn encode(local: SocketAddr, peer: SocketAddr) -> Vec<u8> {
    let (family, interface) = match peer {
        SocketAddr::V4(_) => (AddressFamily::INET, 0),
        SocketAddr::V6(peer) => (AddressFamily::INET6, peer.scope_id()),
    };

    let mut out = Vec::with_capacity(REQUEST_BYTES);
    out.extend((REQUEST_BYTES as u32).to_ne_bytes());
    out.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    out.extend(NLM_F_REQUEST.to_ne_bytes());
    out.resize(HEADER_BYTES, 0);

    out.extend([family.as_raw() as u8, IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), 0]);
    // Any state.
    out.extend([0xff; 4]);
    out.extend(local.port().to_be_bytes());
    out.extend(peer.port().to_be_bytes());
    for ip in [local.ip(), peer.ip()] {
        match ip {
            IpAddr::V4(ip) => out.extend(ip.octets().into_iter().chain([0; 12])),
            IpAddr::V6(ip) => out.extend(ip.octets()),
        }
    }
    out.extend(interface.to_ne_bytes());
    // Any cookie.
    out.extend([0xff; 8]);
    out
}

/// Decodes `idiag_wqueue` and the fields of `tcp_info`, whose offsets are a stable interface of Linux.
fn decode(response: &[u8]) -> Option<SendQueue> {
    let message = response.get(HEADER_BYTES..)?;
    let info = attribute(message.get(MESSAGE_BYTES..)?, INET_DIAG_INFO)?;
    let number = |at| field(info, at).map(u32::from_ne_bytes);
    let time = |at| number(at).map(|ms| Duration::from_millis(ms.into()));
    Some(SendQueue {
        bytes: field(message, 60).map(u32::from_ne_bytes)?,
        has_data_in_flight: number(24)? > 0,
        unanswered_probes: *info.get(3)?,
        since_sent: time(44)?,
        since_received: time(52)?.min(time(56)?),
    })
}

fn attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let bytes = usize::from(u16::from_ne_bytes(field(attributes, 0)?));
        let value = attributes.get(4..bytes)?;
        if u16::from_ne_bytes(field(attributes, 2)?) == kind {
            return Some(value);
        }
        attributes = attributes.get(bytes.next_multiple_of(4)..)?;
    }
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_send_queue_is_found_with_each_kind_of_address() {
        for (listens, connects) in
            [("127.0.0.1", "127.0.0.1"), ("::1", "::1"), ("::ffff:127.0.0.1", "127.0.0.1")]
        {
            let listener = TcpListener::bind((listens, 0)).await.unwrap();
            let _peer = TcpStream::connect((connects, listener.local_addr().unwrap().port())).await.unwrap();
            let tcp = listener.accept().await.unwrap().0;
            let mut kernel = Kernel::default();
            assert_eq!(kernel.send_queue(&tcp).unwrap().unwrap().bytes, 0, "{listens}");

            tcp.writable().await.unwrap();
            while tcp.try_write(&[0; 1 << 16]).is_ok() {}
            assert!(kernel.send_queue(&tcp).unwrap().unwrap().bytes > 0, "{listens}");

            net::connect_unspec(&tcp).unwrap();
            assert!(kernel.send_queue(&tcp).unwrap().is_none(), "{listens}");
        }
    }
}
