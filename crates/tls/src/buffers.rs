//! Bounds what the kernel holds for sockets. A container's memory limit includes that, and Linux would let the buffers of
//! each connection grow to megabytes. The thread of [`crate::dead_peers`] enforces the bound on the sum.

use std::sync::OnceLock;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::TcpStream;
use tracing::debug;

/// How long a peer may make no progress while others need the memory that is held for it. It outlasts a garbage
/// collection, and three retransmissions in a row.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(3);

static BOUNDS: OnceLock<Bounds> = OnceLock::new();

/// The bounds of a process, in bytes.
#[derive(Debug, Clone, Copy)]
pub struct Bounds {
    /// Unsent data of one client. Data in flight does not count, so this does not limit the throughput.
    pub send_queue: u32,
    /// The send queues of all clients. Above it, those that have stalled are reset.
    pub send_queues: u64,
    /// Received data of one client. `None` lets the kernel adapt it to the throughput.
    pub client_receive_buffer: Option<usize>,
    /// The same for a connection to a broker.
    pub broker_receive_buffer: Option<usize>,
}

/// Sets the bounds for all later connections of this process. Only the first call has an effect.
pub fn set_bounds(bounds: Bounds) {
    BOUNDS.get_or_init(|| bounds);
}

/// Bounds the buffers of a stream. `receive_buffer` selects the bound that applies to it.
pub(crate) fn bound(tcp: &TcpStream, receive_buffer: fn(&Bounds) -> Option<usize>) {
    let Some(bounds) = BOUNDS.get() else { return };
    let socket = SockRef::from(tcp);

    // The kernel doubles the size of a receive buffer, to allow for its own overhead.
    let result = socket
        .set_tcp_notsent_lowat(bounds.send_queue)
        .and_then(|()| receive_buffer(bounds).map_or(Ok(()), |bytes| socket.set_recv_buffer_size(bytes / 2)));
    if let Err(e) = result {
        debug!("bound the buffers of a socket: {e}");
    }
}

/// The send queue of a client.
pub(crate) struct Backlog<T> {
    pub client: T,
    pub bytes: u64,
    /// For how long the client has accepted nothing.
    pub stalled_for: Duration,
}

/// Returns the clients to reset, so that the send queues of the others fit within the process's bound.
pub(crate) fn excess<T>(backlogs: Vec<Backlog<T>>) -> Vec<T> {
    decide_excess(backlogs, BOUNDS.get().map_or(u64::MAX, |bounds| bounds.send_queues))
}

fn decide_excess<T>(mut backlogs: Vec<Backlog<T>>, limit: u64) -> Vec<T> {
    let mut total: u64 = backlogs.iter().map(|backlog| backlog.bytes).sum();
    backlogs.retain(|backlog| backlog.stalled_for >= STALL_TIMEOUT);
    backlogs.sort_by_key(|backlog| backlog.stalled_for);

    let mut excess = Vec::new();
    while total > limit
        && let Some(longest) = backlogs.pop()
    {
        total -= longest.bytes;
        excess.push(longest.client);
    }
    excess
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_stalled_clients_are_reset_and_only_as_many_as_necessary() {
        for (limit, expected) in [(40, ""), (39, "c"), (20, "ca"), (0, "ca")] {
            let backlogs = [('a', 5), ('b', 0), ('c', 9), ('d', 2)].map(|(client, seconds)| Backlog {
                client,
                bytes: 10,
                stalled_for: Duration::from_secs(seconds),
            });
            assert_eq!(String::from_iter(decide_excess(backlogs.into(), limit)), expected, "{limit}");
        }
    }
}
