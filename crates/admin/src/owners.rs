//! The owners file, in which the operator and `gantry up` list the topics, consumer groups and users that custom
//! resources manage. They revert direct changes to those. No I/O.

use std::collections::BTreeMap;

use serde::Deserialize;

/// What a custom resource can manage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Topic,
    Group,
    User,
}

/// The `namespace/name` of each custom resource, by the name of what it manages.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Owners {
    topics: BTreeMap<String, String>,
    groups: BTreeMap<String, String>,
    users: BTreeMap<String, String>,
}

impl Owners {
    /// Returns the kind and name of the custom resource that manages `name`, such as `RocketMQTopic shop/orders`.
    pub fn of(&self, kind: Kind, name: &str) -> Option<String> {
        let (table, resource_kind) = match kind {
            Kind::Topic => (&self.topics, "RocketMQTopic"),
            Kind::Group => (&self.groups, "RocketMQConsumerGroup"),
            Kind::User => (&self.users, "RocketMQUser"),
        };
        table.get(name).map(|resource| format!("{resource_kind} {resource}"))
    }
}
