//! Builds the route of a topic (GET_ROUTEINFO_BY_TOPIC).

use std::collections::BTreeMap;

use protocol::bodies::route::{BrokerData, MASTER_ID, TopicRouteData};
use protocol::bodies::topic_config::perm;

use super::{BrokerAddress, HostedTopic, Routes, Rules, has_no_master};

/// Prefix of the topics through which the members of a group watch each other. Their routes must show the real ids,
/// without an acting master.
const MEMBER_SYNC_PREFIX: &str = "rmq_sys_SYNC_BROKER_MEMBER_";

impl Routes {
    /// Returns the route of a topic, or `None` if no registered broker has it.
    #[must_use]
    pub fn route(&self, topic: &str, rules: &Rules) -> Option<TopicRouteData> {
        let queues = self.topics.get(topic)?;
        let groups = queues.keys().filter_map(|broker_name| self.brokers.get(broker_name));
        let mut broker_datas: Vec<BrokerData> = groups.cloned().collect();
        if broker_datas.is_empty() {
            return None;
        }

        let filter_server_table = self.filter_servers_of(&broker_datas);
        if !topic.starts_with(MEMBER_SYNC_PREFIX) {
            broker_datas.iter_mut().for_each(|group| self.present_forwarding_member(group));
            if rules.support_acting_master {
                broker_datas.iter_mut().for_each(|group| present_acting_master(group, queues));
            }
        }

        Some(TopicRouteData {
            broker_datas,
            filter_server_table,
            order_topic_conf: None,
            queue_datas: queues.values().map(|hosted| hosted.queues.clone()).collect(),
            queue_layout_revision: None,
            topic_queue_mapping_by_broker: self.static_queues.get(topic).cloned(),
        })
    }

    fn filter_servers_of(&self, groups: &[BrokerData]) -> BTreeMap<String, Vec<String>> {
        let addresses = groups.iter().flat_map(|group| {
            group.broker_addrs.values().map(|addr| BrokerAddress::new(&group.cluster, addr))
        });
        let with_servers = addresses.filter_map(|address| {
            let servers = self.filter_servers.get(&address)?;
            Some((address.addr, servers.clone()))
        });
        with_servers.collect()
    }
}

/// Presents the lowest id as the master (id 0) if the group has none, because clients read from id 0. Applies only if
/// the topic is read-only; otherwise clients would write to a slave.
fn present_acting_master(group: &mut BrokerData, queues: &BTreeMap<String, HostedTopic>) {
    if !group.enable_acting_master || !has_no_master(group) {
        return;
    }
    if queues.get(&group.broker_name).is_none_or(|hosted| perm::is_writeable(hosted.queues.perm)) {
        return;
    }
    if let Some((_, acting)) = group.broker_addrs.pop_first() {
        group.broker_addrs.insert(MASTER_ID, acting);
    }
}
