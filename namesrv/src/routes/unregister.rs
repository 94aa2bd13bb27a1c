//! Removes a broker from the route table when it unregisters (UNREGISTER_BROKER), times out or loses its connection.

use std::time::Instant;

use protocol::bodies::route::BrokerData;
use remoting::pauses::Wait;

use super::{BrokerAddress, ConnectionId, MinBrokerIdChange, Routes, Rules, has_no_master};

/// A broker that was removed without having unregistered.
#[derive(Debug, PartialEq, Eq)]
pub struct RemovedBroker {
    /// The broker's cluster and address.
    pub address: BrokerAddress,
    /// Its connection, which should be closed if it is still open.
    pub connection: ConnectionId,
    /// The notifications to send to the members of its groups.
    pub changes: Vec<MinBrokerIdChange>,
}

/// The outcome of an unregister request.
#[derive(Debug, PartialEq, Eq)]
pub enum Unregistered {
    /// The broker was removed.
    Removed {
        /// The notification to send to the remaining members.
        change: Option<MinBrokerIdChange>,
        /// The connection on which the address was previously registered. If it is still open, it belongs to another
        /// process.
        earlier: Option<ConnectionId>,
    },
    /// Another connection has since registered the address, so the sender was replaced. Nothing was changed.
    Replaced,
}

impl Routes {
    /// Handles an unregister request that arrived on `connection`. An address can outlive a process, for example if it
    /// belongs to a Service. An old process, such as one on a lost node, must not unregister its successor.
    pub fn leave(
        &mut self,
        connection: ConnectionId,
        address: &BrokerAddress,
        broker_name: &str,
        rules: &Rules,
    ) -> Unregistered {
        let earlier = self.live.get(address).and_then(|live| live.superseded);
        if earlier == Some(connection) {
            return Unregistered::Replaced;
        }
        Unregistered::Removed { change: self.unregister(address, broker_name, rules), earlier }
    }

    /// Removes a broker from a group. Removing the last member also removes the group and its topics. Returns the
    /// notification for the remaining members.
    pub fn unregister(
        &mut self,
        address: &BrokerAddress,
        broker_name: &str,
        rules: &Rules,
    ) -> Option<MinBrokerIdChange> {
        self.live.remove(address);
        self.filter_servers.remove(address);

        let group = self.brokers.get_mut(broker_name)?;
        let min_before = lowest(group);
        group.broker_addrs.retain(|_, addr| *addr != address.addr);
        if group.broker_addrs.is_empty() {
            self.remove_group(broker_name);
            return None;
        }

        let should_notify =
            rules.notify_min_broker_id_changed && group.enable_acting_master && lowest(group) != min_before;
        let change = should_notify.then(|| min_id_change_on_leave(group, &address.addr)).flatten();

        // An acting master is a slave, which must not receive writes.
        if group.enable_acting_master && has_no_master(group) {
            self.wipe_write_perm(broker_name);
        }
        change
    }

    /// Removes every broker that registered on a connection that has closed.
    pub fn connection_closed(&mut self, connection: ConnectionId, rules: &Rules) -> Vec<RemovedBroker> {
        self.remove_where(rules, |live| live.connection == connection)
    }

    /// Takes a pause of this process out of the brokers' silence.
    pub fn discount(&mut self, wait: Wait, now: Instant) {
        self.live.values_mut().for_each(|live| live.last_seen = wait.discount(live.last_seen, now));
    }

    /// Removes every broker whose heartbeat has timed out, and ends the wait for overdue elections.
    pub fn expire(&mut self, rules: &Rules, now: Instant) -> Vec<RemovedBroker> {
        let removed =
            self.remove_where(rules, |live| now.saturating_duration_since(live.last_seen) > live.timeout);
        self.time_elections(now);
        removed
    }

    fn remove_where(
        &mut self,
        rules: &Rules,
        should_remove: impl Fn(&super::LiveBroker) -> bool,
    ) -> Vec<RemovedBroker> {
        let removed = self.live.iter().filter(|(_, live)| should_remove(live));
        let removed: Vec<_> = removed.map(|(address, live)| (address.clone(), live.connection)).collect();
        let remove = |(address, connection): (BrokerAddress, ConnectionId)| {
            // The address may already have been removed along with another member of its group, which is harmless.
            let mut changes = Vec::new();
            self.live.remove(&address);
            self.filter_servers.remove(&address);
            for broker_name in self.groups_of(&address) {
                changes.extend(self.unregister(&address, &broker_name, rules));
            }
            RemovedBroker { address, connection, changes }
        };

        removed.into_iter().map(remove).collect()
    }

    /// Returns the groups that contain `address`. Normally one; more only if a broker was renamed without
    /// unregistering.
    fn groups_of(&self, address: &BrokerAddress) -> Vec<String> {
        let has_address = |group: &BrokerData| group.broker_addrs.values().any(|addr| *addr == address.addr);
        let groups =
            self.brokers.values().filter(|group| group.cluster == address.cluster && has_address(group));
        groups.map(|group| group.broker_name.clone()).collect()
    }

    fn remove_group(&mut self, broker_name: &str) {
        self.brokers.remove(broker_name);
        self.elections.remove(broker_name);
        self.clusters.retain(|_, names| {
            names.remove(broker_name);
            !names.is_empty()
        });
        self.topics.retain(|_, queues| {
            queues.remove(broker_name);
            !queues.is_empty()
        });
        self.static_queues.retain(|_, queues| {
            queues.remove(broker_name);
            !queues.is_empty()
        });
        self.count_routes();
    }
}

fn lowest(group: &BrokerData) -> Option<i64> {
    group.broker_addrs.keys().next().copied()
}

fn min_id_change_on_leave(group: &BrokerData, offline: &str) -> Option<MinBrokerIdChange> {
    let (id, addr) = group.broker_addrs.first_key_value()?;
    Some(MinBrokerIdChange {
        broker_name: group.broker_name.clone(),
        min_broker_id: *id,
        min_broker_addr: addr.clone(),
        offline_broker_addr: Some(offline.to_owned()),
        ha_broker_addr: None,
        notify: group.broker_addrs.values().cloned().collect(),
    })
}
