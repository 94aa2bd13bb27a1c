//! Chooses the member of a broker group that a consumer should pull from next (see "Reading from slaves" in
//! docs/internals/protocol.md). No I/O.
//!
//! A master sends consumers that are far behind to a slave, which serves their cold reads. A slave sends all others
//! back while there is a master, because it may lag and only the master knows where a queue ends.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;

/// Broker id of every master.
const MASTER: i64 = 0;

/// The role of the member that serves a pull.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServingRole {
    /// The master; `slave_read` is its `slaveReadEnable`.
    Master {
        /// Whether slaves serve pulls.
        slave_read: bool,
    },
    /// A slave.
    Slave {
        /// Its broker id.
        id: i64,
        /// Whether there is a master to redirect to.
        master_is_alive: bool,
    },
}

impl ServingRole {
    /// Returns the broker id for the next pull. `far_behind` means that the consumer's position is outside the cached
    /// part of the log.
    pub fn suggest(self, group: &SubscriptionGroupConfig, far_behind: bool) -> i64 {
        match self {
            ServingRole::Master { slave_read: false } => MASTER,
            _ if far_behind => group.which_broker_when_consume_slowly,
            ServingRole::Master { slave_read: true } => group.broker_id,
            ServingRole::Slave { master_is_alive: true, .. } => MASTER,
            // Java suggests the master even then, and clients try a dead broker until their route is updated.
            ServingRole::Slave { id, .. } if group.broker_id == MASTER => id,
            ServingRole::Slave { .. } => group.broker_id,
        }
    }

    /// Returns whether an empty pull is redirected to the master immediately, with its offset unchanged.
    pub fn redirects(self) -> bool {
        matches!(self, ServingRole::Slave { master_is_alive: true, .. })
    }

    /// Returns whether the master may have messages outside this member's queue bounds.
    pub fn may_lack_messages(self) -> bool {
        matches!(self, ServingRole::Slave { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumers_far_behind_go_to_slaves_and_others_to_the_master_while_there_is_one() {
        let default_group = SubscriptionGroupConfig::default();
        let special = SubscriptionGroupConfig {
            broker_id: 3,
            which_broker_when_consume_slowly: 2,
            ..default_group.clone()
        };
        let master = |slave_read| ServingRole::Master { slave_read };
        let slave = |master_is_alive| ServingRole::Slave { id: 4, master_is_alive };
        for (role, group, in_memory, far_behind) in [
            (master(false), &default_group, 0, 0),
            (master(false), &special, 0, 0),
            (master(true), &default_group, 0, 1),
            (master(true), &special, 3, 2),
            (slave(true), &default_group, 0, 1),
            (slave(true), &special, 0, 2),
            (slave(false), &default_group, 4, 1),
            (slave(false), &special, 3, 2),
        ] {
            let got = [false, true].map(|far| role.suggest(group, far));
            assert_eq!(got, [in_memory, far_behind], "{role:?} {group:?}");
        }
    }
}
