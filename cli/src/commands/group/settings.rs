//! `gantry group create` and `gantry group delete`.

use anyhow::bail;
use clap::Args;
use client::groups::{Groups, is_system_group};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::{dlq_topic, retry_topic};
use serde_json::json;

use super::{require_group, settings_json, settings_text};
use crate::output::{self, Format};

#[derive(Args)]
pub struct Changes {
    /// Retries before a message becomes a dead letter, unless the consumer sets its own limit; a new group has 16
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    retries: Option<i32>,
    /// Whether the group may consume; false pauses its consumers
    #[arg(long, value_name = "BOOL")]
    consume: Option<bool>,
    /// Whether the group may consume in broadcast mode
    #[arg(long, value_name = "BOOL")]
    broadcast: Option<bool>,
    /// Whether gRPC consumers get the messages of a FIFO topic in order; a new group is not orderly
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    orderly: Option<bool>,
}

impl Changes {
    fn apply(&self, settings: &mut SubscriptionGroupConfig) {
        settings.retry_max_times = self.retries.unwrap_or(settings.retry_max_times);
        settings.consume_enable = self.consume.unwrap_or(settings.consume_enable);
        settings.consume_broadcast_enable = self.broadcast.unwrap_or(settings.consume_broadcast_enable);
        settings.consume_message_orderly = self.orderly.unwrap_or(settings.consume_message_orderly);
    }
}

pub async fn create(groups: &Groups, group: &str, changes: &Changes, format: Format) -> anyhow::Result<()> {
    check_not_system(group)?;
    for (broker, settings) in groups.put(group, |settings| changes.apply(settings)).await? {
        match format {
            Format::Json => output::json(
                &json!({ "group": group, "broker": broker, "settings": settings_json(&settings) }),
            )?,
            Format::Text => {
                output::line(&format!("group {group} on {broker}: {}", settings_text(&settings)))?
            }
        }
    }
    Ok(())
}

pub async fn delete(groups: &Groups, group: &str, format: Format) -> anyhow::Result<()> {
    check_not_system(group)?;
    require_group(groups, group).await?;
    // Without offsets, a member that takes over a queue may skip its backlog.
    if !groups.members(group).await?.members.is_empty() {
        bail!("consumer group {group} has members; stop them first, gantry group clients {group} lists them");
    }
    groups.delete(group).await?;
    match format {
        Format::Json => output::json(&json!({ "group": group, "deleted": true }))?,
        Format::Text => output::line(&format!(
            "deleted group {group} and its offsets; any messages in {} and {} are kept",
            retry_topic(group),
            dlq_topic(group)
        ))?,
    }
    Ok(())
}

fn check_not_system(group: &str) -> anyhow::Result<()> {
    if is_system_group(group) {
        bail!("consumer group {group} belongs to the brokers and cannot be changed");
    }
    Ok(())
}
