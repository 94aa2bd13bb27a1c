//! Ports for the servers of one run.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Result, anyhow};

/// The first port. The range lies above the ports of the tests, which may run at the same time.
const FIRST: u16 = 31_600;
const BLOCKS: u16 = 80;
/// Ports of one run.
const BLOCK: u16 = 14;

/// Ports of a name server (which also uses the next port) and of two brokers.
pub struct FreePorts {
    pub name_server: u16,
    pub master: BrokerPorts,
    pub slave: BrokerPorts,
}

/// The ports of a broker, relative to its lowest one.
#[derive(Clone, Copy)]
pub struct BrokerPorts(u16);

impl FreePorts {
    /// Finds free ports below the ephemeral range, so that they are still free when used.
    pub fn find() -> Result<Self> {
        let first = (std::process::id() % u32::from(BLOCKS)) as u16;
        let is_free = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        (first..first + BLOCKS)
            .map(|block| FIRST + block % BLOCKS * BLOCK)
            .find(|base| (*base..base + BLOCK).all(is_free))
            .map(|base| Self {
                name_server: base,
                master: BrokerPorts(base + 2),
                slave: BrokerPorts(base + 8),
            })
            .ok_or_else(|| {
                anyhow!("find free ports: all of {FIRST} to {} are in use", FIRST + BLOCKS * BLOCK)
            })
    }
}

impl BrokerPorts {
    /// Returns where clients connect; the VIP channel uses this port minus 2.
    pub fn clients(self) -> u16 {
        self.0 + 2
    }

    /// Returns where slaves connect.
    pub fn replicas(self) -> u16 {
        self.0 + 3
    }

    /// Returns where probes connect.
    pub fn health(self) -> u16 {
        self.0 + 5
    }
}
