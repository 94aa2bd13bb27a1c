//! `gantry group create`, `pause`, `resume` and `delete`.

use admin::format::count;
use admin::groups::settings::SettingsChange;
use admin::groups::{Groups, Position};
use admin::guards::{GuardError, check_group_name, group_deletion};
use anyhow::{anyhow, ensure};
use clap::{Args, ValueEnum};
use client::replica;
use client::routes::Routes;
use protocol::bodies::assignment::{MessageRequestMode, SetMessageRequestMode};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::{RETRY_PREFIX, dlq_topic, retry_topic};
use serde_json::json;

use super::{mode_text, no_group, settings_json, settings_text};
use crate::confirm::Confirm;
use crate::name_server::find_topic;
use crate::output::{self, Format};
use crate::{attributes, owners, target};

/// Creates a consumer group, or changes the given settings of an existing one
#[derive(Args)]
#[command(after_help = "Examples:
  gantry group create billing --retries 5
  # Let gRPC consumers read every topic in order
  gantry group create ledger --orderly
  # Let Java push consumers share all queues of a topic through POP
  gantry group create billing --mode pop --topic orders
  # For the lite topics of a parent topic
  gantry group create agents --attribute lite.bind.topic=sessions")]
pub struct Create {
    /// The consumer group
    group: String,
    /// Retries before a message moves to the dead-letter queue, for gRPC and JMS consumers; a new consumer group has
    /// 16. Remoting consumers send their own limit, maxReconsumeTimes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    retries: Option<i32>,
    /// Whether the consumer group may consume; see gantry group pause
    #[arg(long, value_name = "BOOL")]
    consume: Option<bool>,
    /// Whether the consumer group may consume in broadcasting mode
    #[arg(long, value_name = "BOOL")]
    broadcast: Option<bool>,
    /// Whether gRPC consumers read every topic in order, not only FIFO topics; a new consumer group is not orderly
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    orderly: Option<bool>,
    /// Sets a consumer group attribute, such as lite.bind.topic; can be repeated
    #[arg(long = "attribute", value_name = "KEY=VALUE", value_delimiter = ',', value_parser = attributes::parse)]
    attributes: Vec<(String, String)>,
    /// How remoting push consumers with setClientRebalance(false) receive messages. gRPC consumers always use POP
    #[arg(long, value_enum, ignore_case = true)]
    mode: Option<Mode>,
    /// The topics that --mode applies to; by default those that the consumer group already consumes
    #[arg(long = "topic", value_name = "TOPIC", value_delimiter = ',', requires = "mode")]
    topics: Vec<String>,
    /// With --mode pop: each consumer also reads the queues of this many other consumers; by default it reads all queues
    #[arg(long, value_name = "N", requires = "mode", value_parser = clap::value_parser!(i32).range(0..))]
    share_queues: Option<i32>,
    #[command(flatten)]
    confirm: Confirm,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Mode {
    Pull,
    Pop,
}

impl Create {
    fn changes_settings(&self) -> bool {
        let switches = [self.consume, self.broadcast, self.orderly];
        self.retries.is_some() || switches.iter().any(Option::is_some) || !self.attributes.is_empty()
    }

    fn apply(&self, settings: &mut SubscriptionGroupConfig) {
        settings.retry_max_times = self.retries.unwrap_or(settings.retry_max_times);
        settings.consume_enable = self.consume.unwrap_or(settings.consume_enable);
        settings.consume_broadcast_enable = self.broadcast.unwrap_or(settings.consume_broadcast_enable);
        settings.consume_message_orderly = self.orderly.unwrap_or(settings.consume_message_orderly);
        settings.attributes.extend(self.attributes.clone());
    }

    /// Returns the request mode to set for each topic.
    async fn modes(&self, routes: &Routes) -> anyhow::Result<Vec<SetMessageRequestMode>> {
        let Some(mode) = self.mode else { return Ok(Vec::new()) };
        ensure!(mode == Mode::Pop || self.share_queues.is_none(), "--share-queues needs --mode pop");
        let (group, mut topics) = (&self.group, self.topics.clone());
        // Brokers accept a mode for any name, so a misspelled topic would go unnoticed.
        for topic in &topics {
            find_topic(routes, topic).await?;
        }
        if topics.is_empty() {
            let queues = Groups::new(routes.clone()).describe(group).await?.queues.into_iter();
            topics.extend(queues.map(|(at, _)| at.topic).filter(|topic| !topic.starts_with(RETRY_PREFIX)));
            topics.dedup();
        }
        ensure!(!topics.is_empty(), "--mode is set per topic, and {group} consumes none yet; add --topic");
        let request = |topic| SetMessageRequestMode {
            consumer_group: group.clone(),
            mode: if mode == Mode::Pop { MessageRequestMode::Pop } else { MessageRequestMode::Pull },
            pop_share_queue_num: self.share_queues.unwrap_or(0),
            topic,
        };
        Ok(topics.into_iter().map(request).collect())
    }
}

pub async fn create(
    routes: &Routes,
    target: &target::Arguments,
    arguments: &Create,
    format: Format,
) -> anyhow::Result<()> {
    let (groups, group) = (Groups::new(routes.clone()), &arguments.group);
    check_group_name(group)?;
    attributes::collect(arguments.attributes.clone())?;
    let modes = arguments.modes(routes).await?;
    let mut warnings = Vec::new();
    if arguments.mode == Some(Mode::Pull) {
        let queues = groups.describe(group).await?.queues;
        warnings.extend(modes.iter().filter_map(|mode| stranded_retries(mode, &queues)));
    }
    if arguments.changes_settings() {
        warnings.extend(owners::warning(target, owners::Kind::Group, group).await);
    }

    let changes = groups.plan_settings(group, |settings| arguments.apply(settings)).await?;
    if arguments.consume == Some(false) && changes.iter().all(|change| change.before.is_none()) {
        warnings.push(format!("consumer group {group} does not exist yet, so no consumer is paused; check the name, or use gantry group pause"));
    }
    arguments.confirm.ask_if_any(&format!("Change consumer group {group}"), &warnings).await?;

    let mut results = Vec::new();
    for change in &changes {
        results.push(result_with_modes(routes, change, &modes).await);
        put(&groups, change).await?;
    }
    for mode in &modes {
        groups.set_mode(mode).await?;
    }

    for (change, result) in changes.iter().zip(results) {
        let broker = &change.broker.name;
        let settings = &change.after;
        match format {
            Format::Json => output::json(&json!({
                "group": group, "broker": broker, "settings": settings_json(settings), "result": result,
                "modes": serde_json::Map::from_iter(modes.iter().map(|set| (set.topic.clone(), json!(set.mode)))),
            }))?,
            Format::Text => output::line(&format!(
                "consumer group {group} {result} on {broker}: {}",
                settings_text(settings)
            ))?,
        }
    }
    if format == Format::Text {
        modes.iter().try_for_each(|mode| output::line(&mode_text(mode)))?;
    }
    Ok(())
}

/// Returns what the settings and the request modes together will do on one broker group.
async fn result_with_modes(
    routes: &Routes,
    change: &SettingsChange,
    modes: &[SetMessageRequestMode],
) -> &'static str {
    if modes.is_empty() || change.before.as_ref() != Some(&change.after) {
        return change.result();
    }

    let read = |client| async move { replica::request_modes(&client).await };
    // Reading the modes needs a permission on the cluster, so the previous ones can be unknown.
    let Ok(before) = change.broker.call_master(routes.connections(), "read the request modes", read).await
    else {
        return "applied";
    };

    let is_set = |mode: &SetMessageRequestMode| {
        let by_group = before.message_request_mode_map.get(&mode.topic);
        by_group.and_then(|by_group| by_group.get(&mode.consumer_group)) == Some(mode)
    };
    if modes.iter().all(is_set) { "unchanged" } else { "changed" }
}

async fn put(groups: &Groups, change: &SettingsChange) -> anyhow::Result<()> {
    let group = &change.after.group_name;
    let broker = &change.broker.name;
    ensure!(
        groups.put_settings(change).await?,
        "consumer group {group} has changed on {broker} meanwhile; repeat the command"
    );
    Ok(())
}

#[derive(Args)]
pub struct Switch {
    /// The consumer group
    group: String,
    #[command(flatten)]
    confirm: Confirm,
}

impl Switch {
    /// Pauses or resumes an existing group. A broker group that lacks it gets it, because a consumer would otherwise
    /// create it there with the defaults.
    pub async fn set_consumption(
        &self,
        groups: &Groups,
        target: &target::Arguments,
        is_enabled: bool,
        format: Format,
    ) -> anyhow::Result<()> {
        let group = &self.group;
        check_group_name(group)?;
        let changes = groups.plan_settings(group, |settings| settings.consume_enable = is_enabled).await?;
        if changes.iter().all(|change| change.before.is_none()) {
            return Err(no_group(group));
        }

        let warning = owners::warning(target, owners::Kind::Group, group).await;
        self.confirm.ask_if_any(&format!("Change consumer group {group}"), warning.as_slice()).await?;

        for change in &changes {
            let was_enabled = change.before.as_ref().is_none_or(|before| before.consume_enable);
            if was_enabled != is_enabled {
                put(groups, change).await?;
            }

            let broker = &change.broker.name;
            let (result, words) = match (was_enabled, is_enabled) {
                (true, false) => ("paused", "paused"),
                (false, true) => ("resumed", "resumed"),
                (false, false) => ("unchanged", "was already paused"),
                (true, true) => ("unchanged", "was not paused"),
            };
            match format {
                Format::Json => output::json(&json!({ "group": group, "broker": broker, "result": result }))?,
                Format::Text => output::line(&format!("consumer group {group} {words} on {broker}"))?,
            }
        }
        Ok(())
    }
}

/// Returns a warning if messages wait in the POP retry topic, which pull consumers do not read.
fn stranded_retries(mode: &SetMessageRequestMode, queues: &[(Position, Option<i64>)]) -> Option<String> {
    let SetMessageRequestMode { consumer_group: group, topic, .. } = mode;
    let names = ['_', '+'].map(|separator| format!("{}{separator}{topic}", retry_topic(group)));
    let retries = queues.iter().filter(|(at, _)| names.contains(&at.topic));
    let lag: i64 = retries.map(|(at, _)| at.lag()).sum();
    (lag > 0).then(|| {
        format!(
            "pull consumers do not read the POP retry topic of {topic}, which has {}",
            count(lag, "unread message")
        )
    })
}

pub async fn delete(
    routes: &Routes,
    target: &target::Arguments,
    group: &str,
    confirm: Confirm,
    format: Format,
) -> anyhow::Result<()> {
    let check = async || {
        group_deletion(routes, group).await.map_err(|error| match error {
            GuardError::Admin(error) => error.into(),
            GuardError::NoGroup(_) => no_group(group),
            GuardError::HasConsumers { .. } => anyhow!("{error}; gantry group clients {group} lists them"),
            GuardError::SystemGroup(_) => error.into(),
        })
    };
    let (deletion, mut warnings) = (check().await?, Vec::new());
    if !deletion.topics.is_empty() {
        warnings.push(format!(
            "deleting consumer group {group} deletes its offsets in {}, where it has {}",
            Vec::from_iter(deletion.topics).join(", "),
            count(deletion.lag, "unread message")
        ));
    }
    warnings.extend(owners::warning(target, owners::Kind::Group, group).await);
    confirm.ask_if_any(&format!("Delete consumer group {group}"), &warnings).await?;
    // A consumer may have connected while the user decided.
    check().await?;
    Groups::new(routes.clone()).delete(group).await?;
    match format {
        Format::Json => output::json(&json!({ "group": group, "deleted": true }))?,
        Format::Text => output::line(&format!(
            "deleted consumer group {group} and its offsets; any messages in {} and {} are kept",
            retry_topic(group),
            dlq_topic(group)
        ))?,
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switch_to_pull_warns_only_about_unread_pop_retries_of_its_topic() {
        let queue = |topic: &str, max_offset| {
            let at = Position {
                topic: topic.to_owned(),
                broker_name: "b".to_owned(),
                queue_id: 0,
                committed: Some(0),
                oldest_in_flight: None,
                in_flight: 0,
                min_offset: 0,
                max_offset,
            };
            (at, None)
        };
        let mode =
            SetMessageRequestMode { consumer_group: "G".into(), topic: "T".into(), ..Default::default() };
        let queues = [queue("T", 9), queue("%RETRY%G", 9), queue("%RETRY%G_U", 9), queue("%RETRY%G_T", 2)];
        assert_eq!(stranded_retries(&mode, &queues[..3]), None);
        assert_eq!(
            stranded_retries(&mode, &queues).unwrap(),
            "pull consumers do not read the POP retry topic of T, which has 2 unread messages"
        );
    }
}
