//! Port ranges for tests that run concurrently in different processes. Each test takes a slot: an offset for all its
//! ports, protected by a file lock. All ports are below the kernel's ephemeral range.

use std::fs::File;
use std::net::{SocketAddr, TcpListener};

/// With this step no port of one slot is a port of another.
const STEP: u16 = 320;
const SLOTS: u16 = 64;

/// An offset that no other test has until this is dropped.
#[derive(Debug)]
pub struct Slot {
    /// What is added to every port.
    pub offset: u16,
    _lock: File,
}

impl Slot {
    /// Takes a free slot.
    ///
    /// # Panics
    /// When there is none.
    pub fn take() -> Slot {
        // Slot 0 is left to `make run`.
        for offset in (1..=SLOTS).map(|slot| slot * STEP) {
            let path = std::env::temp_dir().join(format!("gantry-test-ports-{offset}.lock"));
            // The file may belong to another user; a lock needs only read access.
            let Ok(file) = File::open(&path).or_else(|_| File::create(&path)) else { continue };
            if file.try_lock().is_ok() && ports().all(|port| is_free(port + offset)) {
                return Slot { offset, _lock: file };
            }
        }
        panic!("none of {SLOTS} port slots is free: end the servers that earlier tests left running");
    }
}

/// Returns a loopback address at which nothing listens. Until this process ends, the kernel gives its port to no other socket
/// that binds port 0, so a test can rely on refused connections, or listen there and stop as often as it likes.
pub fn reserve() -> SocketAddr {
    let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).and_then(|()| socket.bind(([127, 0, 0, 1], 0).into())).expect("a free port");
    Box::leak(Box::new(socket)).local_addr().expect("a bound socket has an address")
}

/// Returns the ports that a slot reserves, at offset 0.
fn ports() -> impl Iterator<Item = u16> {
    let two_gateways = [1783, 1784, 1883, 1884, 5671, 5672, 5673, 5674, 8883, 8884];
    let two_proxies = [7981, 7982, 8079, 8080, 8081, 8082];
    let five_controllers = (0..5).flat_map(|n| [9676, 9677, 9678].map(|port| port + 10 * n));
    let three_name_servers = [9776, 9777, 9778, 9876, 9877, 9878];
    let console_and_relays = [9875, 9910, 9911, 9912, 9913];
    let nine_brokers = (0..9).flat_map(|n| [10909, 10911, 10912, 10914, 10915].map(|port| port + 20 * n));
    let fixed = [&two_gateways[..], &two_proxies, &three_name_servers, &console_and_relays].concat();
    fixed.into_iter().chain(five_controllers).chain(nine_brokers)
}

fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_slots_never_share_a_port() {
        let (a, b) = (Slot::take(), Slot::take());
        assert_ne!(a.offset, b.offset);
        let all: Vec<u16> =
            (0..=SLOTS).flat_map(|slot| ports().map(move |port| port + slot * STEP)).collect();
        assert_eq!(BTreeSet::from_iter(&all).len(), all.len());
        assert!(all.iter().all(|port| *port < 32_768));
    }
}
