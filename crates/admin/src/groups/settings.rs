//! Creating, changing and deleting a consumer group on all masters.

use std::collections::BTreeMap;

use client::{broker, replica};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;

use super::{Groups, requests};
use crate::AdminError;
use crate::broker_groups::{broker_groups, broker_groups_with_masters};

impl Groups {
    /// Edits the settings of a group on every master, starting from the defaults where it does not exist. Returns the
    /// new settings by broker group. `edit` can add and change attributes, but not remove them.
    pub async fn put(
        &self,
        group: &str,
        edit: impl Fn(&mut SubscriptionGroupConfig),
    ) -> Result<Vec<(String, SubscriptionGroupConfig)>, AdminError> {
        let (operation, edit) = (format!("create consumer group {group}"), &edit);
        let mut all = Vec::new();
        for broker in broker_groups_with_masters(&self.routes, &operation).await? {
            let put = |client| async move {
                let before = requests::settings(&client, group).await?.unwrap_or_default();
                let mut after = SubscriptionGroupConfig { group_name: group.to_owned(), ..before.clone() };
                edit(&mut after);
                // Attributes in a request are changes, marked with a sign.
                let changed = after
                    .attributes
                    .iter()
                    .filter(|(key, value)| before.attributes.get(*key) != Some(*value));
                let attributes = changed.map(|(key, value)| (format!("+{key}"), value.clone())).collect();
                broker::create_group(&client, &SubscriptionGroupConfig { attributes, ..after.clone() })
                    .await?;
                Ok(after)
            };
            let settings = broker.call_master(self.routes.connections(), &operation, put).await?;
            all.push((broker.name, settings));
        }
        Ok(all)
    }

    /// Sets on every master whether a group pulls or pops a topic. Consumers ask any broker for their mode.
    pub async fn set_mode(&self, mode: &SetMessageRequestMode) -> Result<(), AdminError> {
        let operation =
            format!("set the mode of consumer group {} for topic {}", mode.consumer_group, mode.topic);
        for broker in broker_groups_with_masters(&self.routes, &operation).await? {
            let set = |client| async move { broker::set_request_mode(&client, mode).await };
            broker.call_master(self.routes.connections(), &operation, set).await?;
        }
        Ok(())
    }

    /// Returns the request modes that were set for a group, by topic. Other topics have the brokers' default mode.
    pub async fn modes(&self, group: &str) -> Result<BTreeMap<String, SetMessageRequestMode>, AdminError> {
        let mut modes = BTreeMap::new();
        for broker in broker_groups(&self.routes).await? {
            let read = |client| async move { replica::request_modes(&client).await };
            let all = broker.call(self.routes.connections(), "read the request modes", read).await?;
            let by_topic = all.message_request_mode_map.into_iter();
            modes.extend(by_topic.filter_map(|(topic, mut groups)| Some((topic, groups.remove(group)?))));
        }
        Ok(modes)
    }

    /// Deletes the settings and offsets of a group. Its retry and dead-letter topics are kept.
    pub async fn delete(&self, group: &str) -> Result<(), AdminError> {
        let operation = format!("delete consumer group {group}");
        for broker in broker_groups_with_masters(&self.routes, &operation).await? {
            let delete = |client| async move { requests::delete(&client, group).await };
            broker.call_master(self.routes.connections(), &operation, delete).await?;
        }
        Ok(())
    }
}
