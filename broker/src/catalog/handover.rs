//! Facts that a master leaves for the next one. Each is the name of a system group with a consumer offset, so it is
//! persisted and replicated, and retention cannot delete it.

use protocol::names::MQTT_JOURNAL_TOPIC;

use super::state::Catalog;
use crate::base::offsets::key;

/// The topic of these offsets. No client can consume it.
const TOPIC: &str = MQTT_JOURNAL_TOPIC;

/// A fact with a short text as its value.
#[derive(Debug, Clone, Copy)]
pub enum Fact {
    /// The broker group that stores MQTT sessions.
    MqttHome,
    /// Since when the start times of other broker groups may be missing, in Unix ms.
    CutOffSince,
    /// That non-durable JMS subscribers are reading. The value is empty.
    HasSubscribers,
}

impl Fact {
    /// Returns the value, if this master or an earlier one has set one.
    pub fn get(self, catalog: &Catalog) -> Option<String> {
        let groups = catalog.offsets.groups_of(TOPIC);
        groups.iter().find_map(|group| group.strip_prefix(self.prefix())).map(str::to_owned)
    }

    /// Sets or removes the value. It is written with the next consumer offsets.
    pub fn set(self, catalog: &Catalog, value: Option<&str>) {
        let recorded = self.get(catalog);
        if recorded.as_deref() == value {
            return;
        }

        let group = |value: &str| format!("{}{value}", self.prefix());
        recorded.inspect(|value| catalog.offsets.remove_key(&key(TOPIC, &group(value))));
        value.inspect(|value| catalog.offsets.set(&group(value), TOPIC, 0, 0));
    }

    fn prefix(self) -> &'static str {
        match self {
            Fact::MqttHome => "CID_RMQ_SYS_GANTRY_MQTT_HOME_",
            Fact::CutOffSince => "CID_RMQ_SYS_GANTRY_CUT_OFF_SINCE_",
            Fact::HasSubscribers => "CID_RMQ_SYS_GANTRY_HAS_SUBSCRIBERS",
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use store::disk::memory::MemoryDisk;

    use super::*;
    use crate::testing::broker;

    #[test]
    fn released_facts_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let broker = broker::open(dir.path(), Arc::new(MemoryDisk::new(64 << 20)), &[]);
        for line in include_str!("../../../tests/released/1.0.0-formats/handover.txt").lines() {
            let (topic, group) = line.split_once('@').unwrap();
            broker.offsets.set(group, topic, 0, 0);
        }

        let facts = [Fact::MqttHome, Fact::CutOffSince, Fact::HasSubscribers];
        assert_eq!(facts.map(|fact| fact.get(&broker).unwrap()), ["mq-broker-0", "1000", ""]);
    }
}
