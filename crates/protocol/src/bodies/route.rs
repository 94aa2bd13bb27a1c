//! Topic routes: the queues of a topic and the brokers that serve them (GET_ROUTEINFO_BY_TOPIC,
//! REGISTER_TOPIC_IN_NAMESRV, parts of GET_BROKER_CLUSTER_INFO).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::topic_queue_mapping::TopicQueueMappingInfo;

/// The broker id that means "master" to every client.
pub const MASTER_ID: i64 = 0;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TopicRouteData {
    pub broker_datas: Vec<BrokerData>,
    /// Broker address -> filter servers.
    pub filter_server_table: BTreeMap<String, Vec<String>>,
    /// `brokerName:queueNum;brokerName:queueNum`, for topics with a fixed order.
    pub order_topic_conf: Option<String>,
    pub queue_datas: Vec<QueueData>,
    /// A Gantry extension: the revision of the topic's fixed queue list, if `order_topic_conf` is that list.
    pub queue_layout_revision: Option<u32>,
    /// Broker name -> static queues it hosts.
    pub topic_queue_mapping_by_broker: Option<BTreeMap<String, TopicQueueMappingInfo>>,
}

/// The members of one broker group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerData {
    /// Broker id -> address; [`MASTER_ID`] is the master.
    pub broker_addrs: BTreeMap<i64, String>,
    pub broker_name: String,
    pub cluster: String,
    /// Whether the lowest id may be the acting master while the group has no master.
    pub enable_acting_master: bool,
    pub zone_name: Option<String>,
}

/// A topic's queues on one broker group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueData {
    pub broker_name: String,
    /// Bits of [`super::topic_config::perm`].
    pub perm: i32,
    pub read_queue_nums: i32,
    pub topic_sys_flag: i32,
    pub write_queue_nums: i32,
}

/// Maximum number of topics in GET_ROUTES, a Gantry extension. Its request has their names, one per line.
pub const MAX_ROUTES_PER_REQUEST: usize = 2_000;

/// The response to GET_ROUTES. Most topics have the same route, so each is listed once.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RouteList {
    pub routes: Vec<TopicRouteData>,
    /// The index in `routes` for each of the first requested topics, or `None` for an unknown topic. A full response
    /// ends early.
    pub indexes: Vec<Option<usize>>,
}
