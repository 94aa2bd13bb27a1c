//! The route table: which brokers are alive, which topics they host, and their addresses. Does no I/O, and time is
//! passed in as an argument. All of it is soft state: brokers refill an empty table within 30 seconds.
//!
//! | File | Purpose |
//! |---|---|
//! | `routes/register.rs` | applies a broker's registration |
//! | `routes/unregister.rs` | removes a broker that unregisters, times out or disconnects |
//! | `routes/limits.rs` | bounds the table |
//! | `routes/lookup.rs` | builds a topic's route, including the acting master |
//! | `routes/election.rs` | keeps a group in the routes while it elects a master |
//! | `routes/queue_lists.rs` | serves the fixed queue list of an ordered topic |
//! | `routes/go_client.rs` | gives that list to the Go client, which ignores `orderTopicConf` |
//! | `routes/topics.rs` | admin operations on topics: register, delete, write-protect, list |
//! | `routes/zone.rs` | filters a route for a client's zone |
//! | `routes/listener.rs` | translates addresses for an additional listener |

mod election;
pub mod go_client;
mod limits;
mod listener;
mod lookup;
mod queue_lists;
mod register;
#[cfg(test)]
mod tests;
mod topics;
mod unregister;
pub mod zone;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use protocol::bodies::broker_member_group::BrokerMemberGroup;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::data_version::DataVersion;
use protocol::bodies::route::{BrokerData, QueueData};
use protocol::bodies::topic_queue_mapping::TopicQueueMappingInfo;
use protocol::listeners::ListenerAddresses;

use election::Election;
use queue_lists::RegisteredList;
pub use queue_lists::ServedList;
pub use register::{MasterAddress, RegisterError, Registered, Registration};
pub use topics::UnitTopics;
pub use unregister::{RemovedBroker, Unregistered};

/// The heartbeat timeout of a broker whose registration does not specify one.
pub const DEFAULT_HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(120);

/// The id of the connection on which a broker registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// Identifies a broker process. An address is unique only within its cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerAddress {
    /// The cluster name.
    pub cluster: String,
    /// `host:port` that clients use.
    pub addr: String,
}

/// The settings that affect the route table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rules {
    /// Present the lowest id of a group without a master as its master.
    pub support_acting_master: bool,
    /// Treat a registration as complete: remove the broker's topics that it does not list.
    pub delete_topic_with_broker_registration: bool,
    /// Notify the members of a group when its lowest id changes.
    pub notify_min_broker_id_changed: bool,
}

/// A notification that the lowest broker id of a group has changed (NOTIFY_MIN_BROKER_ID_CHANGE).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinBrokerIdChange {
    /// The name of the broker group.
    pub broker_name: String,
    /// The new lowest id.
    pub min_broker_id: i64,
    /// The address of that member.
    pub min_broker_addr: String,
    /// The address of the member that left, if one did.
    pub offline_broker_addr: Option<String>,
    /// The HA address of the member that joined, if one did.
    pub ha_broker_addr: Option<String>,
    /// The addresses of the members to notify.
    pub notify: Vec<String>,
}

/// The tables of one name server.
#[derive(Debug, Default)]
pub struct Routes {
    /// Topic -> broker name -> queues.
    topics: BTreeMap<String, BTreeMap<String, HostedTopic>>,
    /// Broker name -> members. Every group has at least one member.
    brokers: BTreeMap<String, BrokerData>,
    /// Cluster -> broker names.
    clusters: BTreeMap<String, BTreeSet<String>>,
    live: BTreeMap<BrokerAddress, LiveBroker>,
    filter_servers: BTreeMap<BrokerAddress, Vec<String>>,
    /// Topic -> broker name -> static queues.
    static_queues: BTreeMap<String, BTreeMap<String, TopicQueueMappingInfo>>,
    /// Broker name -> election, for the groups that a scan found without a master.
    elections: BTreeMap<String, Election>,
    /// An upper bound on the entries of `topics` and `static_queues`.
    route_estimate: usize,
}

/// A topic on one broker group.
#[derive(Debug, Default)]
struct HostedTopic {
    queues: QueueData,
    /// Boxed, because most topics have none.
    list: Option<Box<RegisteredList>>,
}

/// The state of a registered broker process, apart from its group membership.
#[derive(Debug)]
struct LiveBroker {
    registered_at: Instant,
    last_seen: Instant,
    timeout: Duration,
    data_version: DataVersion,
    /// Whether it has registered all its topics since the table last dropped any.
    has_all_topics: bool,
    connection: ConnectionId,
    /// The previous connection, if the broker registered again on a new one.
    superseded: Option<ConnectionId>,
    ha_addr: String,
    forwards: bool,
    /// Its addresses for clients of additional listeners.
    listeners: ListenerAddresses,
}

impl Routes {
    /// Returns every broker by name and by cluster.
    #[must_use]
    pub fn cluster_info(&self) -> ClusterInfo {
        ClusterInfo { broker_addr_table: self.brokers.clone(), cluster_addr_table: self.clusters.clone() }
    }

    /// Returns the members of a group, or an empty group if it is unknown.
    #[must_use]
    pub fn member_group(&self, cluster: &str, broker_name: &str) -> BrokerMemberGroup {
        BrokerMemberGroup {
            broker_addrs: self
                .brokers
                .get(broker_name)
                .map(|group| group.broker_addrs.clone())
                .unwrap_or_default(),
            broker_name: broker_name.to_owned(),
            cluster: cluster.to_owned(),
        }
    }

    /// Returns the number of registered broker processes.
    #[must_use]
    pub fn live_brokers(&self) -> usize {
        self.live.len()
    }

    /// Returns when the newest of the registered brokers first registered.
    #[must_use]
    pub fn last_joined_at(&self) -> Option<Instant> {
        self.live.values().map(|live| live.registered_at).max()
    }

    /// Returns how many topics have a route.
    #[must_use]
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }
}

impl BrokerAddress {
    /// Identifies the broker at `addr` in `cluster`.
    #[must_use]
    pub fn new(cluster: &str, addr: &str) -> Self {
        Self { cluster: cluster.to_owned(), addr: addr.to_owned() }
    }
}

/// Returns whether no member of the group has the master id.
fn has_no_master(group: &BrokerData) -> bool {
    group.broker_addrs.keys().next().is_none_or(|min| *min > protocol::bodies::route::MASTER_ID)
}
