//! Creating, changing and deleting a consumer group on all masters.

use std::collections::BTreeMap;

use client::{broker, replica};
use protocol::bodies::assignment::SetMessageRequestMode;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;

use super::{Groups, requests};
use crate::AdminError;
use crate::broker_groups::{BrokerGroup, broker_groups, broker_groups_with_masters};

/// A group's settings on one broker group, before and after a change.
#[derive(Clone, Debug)]
pub struct SettingsChange {
    pub broker: BrokerGroup,
    /// `None` if the group does not exist there.
    pub before: Option<SubscriptionGroupConfig>,
    pub after: SubscriptionGroupConfig,
}

impl SettingsChange {
    /// Returns what the change does, as in JSON: `created`, `changed` or `unchanged`.
    pub fn result(&self) -> &'static str {
        match &self.before {
            None => "created",
            Some(before) if *before == self.after => "unchanged",
            Some(_) => "changed",
        }
    }
}

impl Groups {
    /// Returns what `edit` would do to a group's settings on every master, starting from the defaults where the group
    /// does not exist. `edit` can add and change attributes, but not remove them.
    pub async fn plan_settings(
        &self,
        group: &str,
        edit: impl Fn(&mut SubscriptionGroupConfig),
    ) -> Result<Vec<SettingsChange>, AdminError> {
        let operation = format!("create consumer group {group}");
        let mut changes = Vec::new();
        for broker in broker_groups_with_masters(&self.routes, &operation).await? {
            let find = |client| async move { requests::existing_settings(&client, group).await };
            let before = broker.call_master(self.routes.connections(), &operation, find).await?;

            let mut after = SubscriptionGroupConfig {
                group_name: group.to_owned(),
                ..before.clone().unwrap_or_default()
            };
            edit(&mut after);
            changes.push(SettingsChange { broker, before, after });
        }
        Ok(changes)
    }

    /// Applies one planned change. Returns false, and changes nothing, if the settings have changed since the plan.
    pub async fn put_settings(&self, change: &SettingsChange) -> Result<bool, AdminError> {
        let SettingsChange { broker, before, after } = change;
        let group = &after.group_name;
        let put = |client| async move {
            if requests::existing_settings(&client, group).await? != *before {
                return Ok(false);
            }

            // Attributes in a request are changes, marked with a sign.
            let old = |key| before.as_ref()?.attributes.get(key);
            let changed = after.attributes.iter().filter(|(key, value)| old(*key) != Some(*value));
            let attributes = changed.map(|(key, value)| (format!("+{key}"), value.clone())).collect();
            broker::create_group(&client, &SubscriptionGroupConfig { attributes, ..after.clone() })
                .await
                .map(|()| true)
        };
        broker.call_master(self.routes.connections(), &format!("create consumer group {group}"), put).await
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
