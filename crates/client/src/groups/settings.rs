//! Creating, changing and deleting a consumer group on all masters.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;

use super::{Groups, requests};
use crate::admin::AdminError;
use crate::broker;
use crate::broker_groups::{BrokerGroup, broker_groups, without_master};

impl Groups {
    /// Edits the settings of a group on every master, starting from the defaults where it does not exist. Returns the
    /// new settings by broker group.
    pub async fn put(
        &self,
        group: &str,
        edit: impl Fn(&mut SubscriptionGroupConfig),
    ) -> Result<Vec<(String, SubscriptionGroupConfig)>, AdminError> {
        let (operation, edit) = (format!("create consumer group {group}"), &edit);
        let mut all = Vec::new();
        for broker in self.all_with_master(&operation).await? {
            let put = |client| async move {
                let mut settings = requests::settings(&client, group).await?.unwrap_or_default();
                settings.group_name = group.to_owned();
                // Attributes in a request are changes, so an empty map keeps the existing ones.
                settings.attributes.clear();
                edit(&mut settings);
                broker::create_group(&client, &settings).await.map(|()| settings)
            };
            let settings = broker.call_master(self.routes.connections(), &operation, put).await?;
            all.push((broker.name, settings));
        }
        Ok(all)
    }

    /// Deletes the settings and offsets of a group. Its retry and dead-letter topics stay.
    pub async fn delete(&self, group: &str) -> Result<(), AdminError> {
        let operation = format!("delete consumer group {group}");
        for broker in self.all_with_master(&operation).await? {
            let delete = |client| async move { requests::delete(&client, group).await };
            broker.call_master(self.routes.connections(), &operation, delete).await?;
        }
        Ok(())
    }

    /// Returns all broker groups. Fails if one has no master, because the brokers would end up with different settings.
    async fn all_with_master(&self, operation: &str) -> Result<Vec<BrokerGroup>, AdminError> {
        let brokers = broker_groups(&self.routes).await?;
        let groups = without_master(&brokers).join(", ");
        if !groups.is_empty() {
            return Err(AdminError::MasterUnavailable { operation: operation.to_owned(), groups });
        }
        Ok(brokers)
    }
}
