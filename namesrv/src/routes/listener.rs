//! The route table as seen from an additional listener: the same brokers, with that listener's addresses.
//!
//! A broker without an address for the listener is omitted, and so are a group's queues if no member remains. An
//! unreachable address would cost a client seconds on every attempt, while a missing one costs nothing. Data that only
//! brokers request, such as the master's address in a registration response, is not translated.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::broker_member_group::BrokerMemberGroup;
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::route::{BrokerData, TopicRouteData};
use protocol::bodies::topic_list::TopicList;

use super::{BrokerAddress, Routes};

impl Routes {
    /// Translates a route to a listener's addresses. Returns `None` if none of its brokers has one.
    #[must_use]
    pub fn route_at(&self, listener: &str, mut route: TopicRouteData) -> Option<TopicRouteData> {
        let before = route.broker_datas.len();
        route.broker_datas =
            route.broker_datas.into_iter().filter_map(|group| self.group_at(listener, group)).collect();
        if route.broker_datas.is_empty() && before > 0 {
            return None;
        }

        let names: BTreeSet<_> = route.broker_datas.iter().map(|group| &group.broker_name).collect();
        route.queue_datas.retain(|queues| names.contains(&queues.broker_name));
        // Filter servers only have internal addresses.
        route.filter_server_table.clear();
        Some(route)
    }

    /// Returns all brokers that have an address for the listener, by name and by cluster.
    #[must_use]
    pub fn cluster_info_at(&self, listener: &str) -> ClusterInfo {
        let groups = self.brokers.values().filter_map(|group| self.group_at(listener, group.clone()));
        let broker_addr_table: BTreeMap<_, _> =
            groups.map(|group| (group.broker_name.clone(), group)).collect();

        let mut cluster_addr_table = self.clusters.clone();
        // Tools look up every name in this table, so it must not list omitted groups.
        cluster_addr_table.retain(|_, names| {
            names.retain(|name| broker_addr_table.contains_key(name));
            !names.is_empty()
        });
        ClusterInfo { broker_addr_table, cluster_addr_table }
    }

    /// Returns the members of a group that have an address for the listener.
    #[must_use]
    pub fn member_group_at(&self, listener: &str, cluster: &str, broker_name: &str) -> BrokerMemberGroup {
        let group = self.brokers.get(broker_name).and_then(|group| self.group_at(listener, group.clone()));
        let broker_addrs = group.map(|group| group.broker_addrs).unwrap_or_default();
        BrokerMemberGroup { broker_addrs, ..self.member_group(cluster, broker_name) }
    }

    /// Returns the system topics, with the listener address of an arbitrary broker.
    #[must_use]
    pub fn system_topics_at(&self, listener: &str) -> TopicList {
        let any = self.live.values().find_map(|live| live.listeners.get(listener));
        TopicList { broker_addr: any.map(str::to_owned), ..self.system_topics() }
    }

    /// Returns the number of brokers that registered an address for the listener.
    #[must_use]
    pub fn brokers_at(&self, listener: &str) -> usize {
        self.live.values().filter(|live| live.listeners.get(listener).is_some()).count()
    }

    fn group_at(&self, listener: &str, mut group: BrokerData) -> Option<BrokerData> {
        let cluster = group.cluster;
        let translated = group.broker_addrs.into_iter().filter_map(|(id, addr)| {
            let live = self.live.get(&BrokerAddress { cluster: cluster.clone(), addr })?;
            Some((id, live.listeners.get(listener)?.to_owned()))
        });
        group.broker_addrs = translated.collect();
        group.cluster = cluster;
        (!group.broker_addrs.is_empty()).then_some(group)
    }
}
