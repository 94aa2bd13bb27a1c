//! The ports of a relay. The operator points each broker's Service at them, and the relay listens on them.
//!
//! A port depends only on the broker that it stands for, so a relay needs no list of brokers. The layout must never
//! change: Services and relays are updated at different times.

/// The first port of a relay in a pod. The ports of all possible broker groups end below the ephemeral range.
pub const FIRST_PORT: u16 = 20_000;
/// The most replicas that a broker group can have.
pub const MAX_REPLICAS: usize = 5;
/// Each replica has one port for its `listenPort`, and one for its `secureListenPort`.
pub const PORTS_PER_GROUP: u32 = 2 * MAX_REPLICAS as u32;

/// The broker port that a relay port stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Destination {
    pub group: u32,
    pub ordinal: u32,
    pub is_tls_only: bool,
}

impl Destination {
    /// Returns the relay's port.
    ///
    /// # Panics
    /// The port would exceed 65535.
    pub fn port(self, first_port: u16) -> u16 {
        let offset = self.group * PORTS_PER_GROUP + 2 * self.ordinal + u32::from(self.is_tls_only);
        u16::try_from(u32::from(first_port) + offset).expect("the number of broker groups is validated")
    }
}

/// Returns the destinations of all broker groups below the index `groups`, in the order of their ports.
pub fn destinations(groups: u32) -> impl Iterator<Item = Destination> {
    (0..groups * PORTS_PER_GROUP).map(|offset| Destination {
        group: offset / PORTS_PER_GROUP,
        ordinal: offset % PORTS_PER_GROUP / 2,
        is_tls_only: offset % 2 == 1,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_consecutive_and_fixed() {
        let ports = destinations(1_000).map(|destination| destination.port(FIRST_PORT));
        assert!(ports.eq(20_000..30_000));
        assert_eq!(Destination { group: 12, ordinal: 2, is_tls_only: true }.port(FIRST_PORT), 20_125);
    }
}
