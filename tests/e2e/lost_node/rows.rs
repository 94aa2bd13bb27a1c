//! The cases that are measured: the cluster, what fails, and the bounds on time.

use std::time::Duration;

use super::application::Kind;

/// One cluster with its clients, and the fault that is repeated on it.
pub struct Row {
    pub name: &'static str,
    pub fault: Fault,
    /// The type of the listener during the cuts.
    pub listener: &'static str,
    pub clients_node: u32,
    /// The nodes of brokers, controllers and name servers.
    pub server_nodes: &'static [u32],
    pub kinds: &'static [Kind],
    /// The number of clients of each remoting kind.
    pub copies: u32,
    /// The time between the starts of two clients, which spreads their timers.
    pub apart: Duration,
    /// A cut lasts this long even if every client has resumed, because a later event may pause a client again.
    /// It must exceed the recent time that counts as progress, or progress before the cut would end it.
    pub shortest_cut: Duration,
    /// With `TIMED=1`, the limit of each pause or, for [`Fault::FixedMaster`], of the time of the last failed send.
    pub bound: Duration,
    /// The kinds that the bound applies to.
    pub bounded: &'static [Kind],
}

/// What is lost.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// An elected master's node, while the operator, the API server and DNS are stopped.
    MasterAndControlPlane,
    /// The same, right after the listener was changed from `PodService`. The clients also lose the name servers. They
    /// cannot learn the new master's address, so without a relay they never resume, however long the test waits.
    MasterAndRoutes,
    /// The node of an elected master and of the leading operator.
    MasterAndOperator,
    /// This node, which runs only a second consumer of each consumer group.
    Consumer { node: u32 },
    /// The node of one of two masters in mode `Async`. Nothing replaces that master.
    FixedMaster,
}

/// The scenario of every run, on three nodes.
pub const SHORT: Row = Row {
    name: "switch",
    fault: Fault::MasterAndRoutes,
    clients_node: 3,
    copies: 1,
    apart: Duration::from_millis(500),
    shortest_cut: Duration::from_secs(5),
    ..RELAY
};

/// The rows of the table. Those of one stage run together: they mostly wait, and use different nodes.
pub const STAGES: &[&[Row]] = &[&[RELAY], &[REDIRECT], &[ASYNC_RELAY], &[ASYNC_REDIRECT, CONSUMER]];

const RELAY: Row = Row {
    name: "relay",
    fault: Fault::MasterAndControlPlane,
    listener: "NodeLocal",
    clients_node: super::TABLE_NODES,
    server_nodes: &[1, 2, 3],
    kinds: Kind::ALL,
    copies: 2,
    apart: Duration::from_secs(2),
    // Servers drop a dead peer after about 10 s.
    shortest_cut: Duration::from_secs(12),
    bound: Duration::from_millis(4_500),
    bounded: Kind::ALL,
};

const REDIRECT: Row = Row {
    name: "redirect",
    fault: Fault::MasterAndOperator,
    listener: "PodService",
    bound: Duration::from_secs(10),
    bounded: &[Kind::Sync, Kind::Ordered],
    ..RELAY
};

const CONSUMER: Row = Row {
    name: "consumer",
    fault: Fault::Consumer { node: 3 },
    listener: "PodService",
    server_nodes: &[super::TABLE_NODES],
    kinds: &[Kind::Sync, Kind::Push, Kind::Ordered, Kind::Orderly],
    copies: 1,
    bound: Duration::from_secs(15),
    bounded: &[Kind::Push],
    ..RELAY
};

const ASYNC_RELAY: Row = Row {
    name: "async-relay",
    fault: Fault::FixedMaster,
    server_nodes: &[1, 2],
    bound: Duration::from_secs(4),
    bounded: &[Kind::Sync, Kind::Grpc],
    ..RELAY
};

const ASYNC_REDIRECT: Row =
    Row { name: "async-redirect", listener: "PodService", bound: Duration::from_secs(35), ..ASYNC_RELAY };

impl Fault {
    /// Returns whether the cluster is in mode `Controller`.
    pub fn has_election(self) -> bool {
        matches!(self, Fault::MasterAndControlPlane | Fault::MasterAndRoutes | Fault::MasterAndOperator)
    }
}
