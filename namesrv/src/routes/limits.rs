//! Bounds the route table. Without access control, any client can register brokers and topics. What is already in the
//! table can always be registered again.

use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::topic_queue_mapping::TopicQueueMappingInfo;

use super::queue_lists::RegisteredLists;
use super::{HostedTopic, RegisterError, Registration, Routes};

/// Maximum number of broker processes, of members of all groups, and of groups of all clusters.
pub(super) const MAX_BROKERS: usize = 4_096;
/// Maximum number of entries: one for each topic of each broker group, for each run of its queue list, and for each
/// queue of a static topic.
const MAX_ROUTES: usize = if cfg!(test) { 10_000 } else { 10_000_000 };
/// Maximum length of a name or an address. Brokers accept only much shorter topic names.
const MAX_NAME_BYTES: usize = 1_024;
const MAX_FILTER_SERVERS: usize = 64;

impl Routes {
    /// Checks that the table has room for a broker.
    pub(super) fn check_broker(&self, registration: &Registration) -> Result<(), RegisterError> {
        let Registration { address, broker_name, ha_addr, zone_name, filter_servers, .. } = registration;
        let filter_servers = filter_servers.as_deref().unwrap_or_default();
        check("filter servers", filter_servers.len(), MAX_FILTER_SERVERS)?;
        let names = [&address.cluster, &address.addr, broker_name, ha_addr];
        names.into_iter().chain(zone_name).chain(filter_servers).try_for_each(|name| check_name(name))?;

        let is_known = self.live.contains_key(address)
            && self.clusters.get(&address.cluster).is_some_and(|names| names.contains(broker_name))
            && self
                .brokers
                .get(broker_name)
                .is_some_and(|group| group.broker_addrs.values().any(|addr| *addr == address.addr));
        if is_known {
            return Ok(());
        }

        let members = self.brokers.values().map(|group| group.broker_addrs.len()).sum();
        let groups = self.clusters.values().map(BTreeSet::len).sum();
        check("brokers", self.live.len().max(members).max(groups) + 1, MAX_BROKERS)
    }

    /// Replaces the estimate with an exact count.
    pub(super) fn count_routes(&mut self) {
        let static_queues = self.static_queues.values().flat_map(BTreeMap::values).map(entries);
        let topics = self.topics.values().flat_map(BTreeMap::values).map(|hosted| 1 + runs(hosted));
        self.route_estimate = topics.chain(static_queues).sum();
    }

    /// Checks the names in a broker group's queue lists, and returns how many runs the lists add to the table.
    pub(super) fn check_lists(
        &self,
        group: &str,
        lists: &RegisteredLists<'_>,
    ) -> Result<usize, RegisterError> {
        let mut added = 0;
        for (topic, registered) in lists {
            check_name(&registered.group)?;
            registered.list.runs().try_for_each(|run| check_name(&run.group))?;
            let known = self.topics.get(*topic).and_then(|known| known.get(group));
            added += registered.list.runs().count().saturating_sub(known.map_or(0, runs));
        }
        Ok(added)
    }

    /// Reserves room for `routes`, which are pairs of a topic and a broker group, for static topics and for queue lists.
    pub(super) fn reserve_routes<'a>(
        &mut self,
        routes: impl ExactSizeIterator<Item = (&'a str, &'a str)> + Clone,
        mappings: &BTreeMap<String, TopicQueueMappingInfo>,
        added_runs: usize,
    ) -> Result<(), RegisterError> {
        routes.clone().try_for_each(|(topic, _)| check_name(topic))?;
        let mut names = mappings.iter().flat_map(|(topic, it)| [topic, &it.topic, &it.bname, &it.scope]);
        names.try_for_each(|name| check_name(name))?;

        let mut added = routes.len() + added_runs + mappings.values().map(entries).sum::<usize>();
        // An exact count visits the whole table, so it is made only when the estimate reaches the limit.
        if self.route_estimate + added > MAX_ROUTES {
            self.count_routes();
            let new = routes.filter(|(topic, group)| {
                self.topics.get(*topic).is_none_or(|known| !known.contains_key(*group))
            });
            let growth = mappings.iter().map(|(topic, mapping)| {
                let known = self.static_queues.get(topic).and_then(|known| known.get(&mapping.bname));
                entries(mapping).saturating_sub(known.map_or(0, entries))
            });
            added = new.count() + added_runs + growth.sum::<usize>();
            check("routes", self.route_estimate + added, MAX_ROUTES)?;
        }

        self.route_estimate += added;
        Ok(())
    }
}

fn runs(hosted: &HostedTopic) -> usize {
    hosted.list.as_ref().map_or(0, |registered| registered.list.runs().count())
}

fn entries(mapping: &TopicQueueMappingInfo) -> usize {
    mapping.curr_id_map.len().max(1)
}

fn check_name(name: &str) -> Result<(), RegisterError> {
    check("bytes in a name or an address", name.len(), MAX_NAME_BYTES)
}

fn check(what: &'static str, count: usize, limit: usize) -> Result<(), RegisterError> {
    if count <= limit { Ok(()) } else { Err(RegisterError::Limit { what, count, limit }) }
}
