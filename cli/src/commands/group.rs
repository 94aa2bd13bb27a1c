//! `gantry group`: shows and manages consumer groups and their offsets.
//!
//! - `reset_target.rs`: parsing of `--to`; `offsets.rs`: reset, skip, copy; `clients.rs`: a group's members
//! - `settings.rs`: create, delete

use anyhow::bail;
use clap::{Args, Subcommand};
use client::format;
use client::groups::members::Members;
use client::groups::reset::{ResetRequest, ResetTarget};
use client::groups::{GroupDescription, Groups, Position, is_system_group, unordered_warning};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use serde_json::{Value, json};

use crate::expected::warn_if_partial;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;
use crate::target;

mod clients;
mod offsets;
mod reset_target;
mod settings;

/// Shows, creates and deletes consumer groups, and resets their offsets.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: a table or JSON
    #[arg(long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    /// Lists consumer groups with their topics, connected members and lag
    List {
        /// Includes system groups
        #[arg(long)]
        all: bool,
    },
    /// Creates a group, or changes the given settings of an existing one
    Create {
        group: String,
        #[command(flatten)]
        changes: settings::Changes,
    },
    /// Deletes a group that has no members, with its offsets
    Delete { group: String },
    /// Shows a group's offset in each queue, and its settings
    Describe { group: String },
    /// Shows the members of a group and what each subscribes to
    Clients { group: String },
    /// Resets a group's offsets, even while its consumers run
    Reset {
        group: String,
        /// Target: earliest, latest, a time (2026-12-21T07:30:00Z), a duration ago (90s, 10m, 2h, 3d), or an offset
        #[arg(long, value_name = "WHERE", value_parser = reset_target::parse)]
        to: ResetTarget,
        /// Only in this topic; by default in all topics that the group reads, except retry topics
        #[arg(long)]
        topic: Option<String>,
        /// Only on this broker group
        #[arg(long, value_name = "NAME")]
        broker: Option<String>,
        /// Only in the queue with this id
        #[arg(long, value_name = "N", requires = "topic", value_parser = clap::value_parser!(i32).range(0..))]
        queue: Option<i32>,
        #[command(flatten)]
        preview: Preview,
    },
    /// Skips all of a group's unread messages, including retries
    Skip {
        group: String,
        /// Only in this topic
        #[arg(long)]
        topic: Option<String>,
        #[command(flatten)]
        preview: Preview,
    },
    /// Copies one group's offsets to another; creates the target with the source's settings if needed
    Copy {
        from: String,
        to: String,
        /// Only on this topic
        #[arg(long)]
        topic: Option<String>,
        #[command(flatten)]
        preview: Preview,
    },
}

#[derive(Args, Clone, Copy)]
struct Preview {
    /// Shows what would change, and changes nothing
    #[arg(long)]
    dry_run: bool,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    let groups = Groups::new(routes.clone());
    match &arguments.command {
        Command::List { all } => list(&groups, *all, format).await,
        Command::Create { group, changes } => settings::create(&groups, group, changes, format).await,
        Command::Delete { group } => settings::delete(&groups, group, format).await,
        Command::Describe { group } => describe(&groups, group, format).await,
        Command::Clients { group } => clients::show(&groups, group, format).await,
        Command::Reset { group, to, topic, broker, queue, preview } => {
            let all_queues = ResetRequest::new(group, *to, topic.clone());
            let request = ResetRequest { broker_name: broker.clone(), queue_id: *queue, ..all_queues };
            offsets::reset(&routes, &request, preview.dry_run, format).await
        }
        Command::Skip { group, topic, preview } => {
            let request = ResetRequest {
                retries: true,
                ..ResetRequest::new(group, ResetTarget::Latest, topic.clone())
            };
            offsets::reset(&routes, &request, preview.dry_run, format).await
        }
        Command::Copy { from, to, topic, preview } => {
            offsets::copy(&routes, (from, to), topic.as_deref(), preview.dry_run, format).await
        }
    }
}

async fn list(groups: &Groups, all: bool, format: Format) -> anyhow::Result<()> {
    let (mut groups, without_master) = groups.list().await?;
    groups.retain(|name, _| all || !is_system_group(name));
    warn_without_master(without_master.iter().map(String::as_str));
    match format {
        Format::Json => groups.iter().try_for_each(|(name, group)| {
            output::json(&json!({
                "group": name, "topics": group.user_topics(), "members": group.members.len(), "unread": group.lag,
                "settings": group.settings.as_ref().map(settings_json),
            }))
        })?,
        Format::Text => {
            let mut table = table(["GROUP", "TOPICS", "MEMBERS", "UNREAD"], 2);
            for (name, group) in &groups {
                let (members, unread) = (group.members.len().to_string(), group.lag.to_string());
                table.add_row([name.as_str(), &group.user_topics().join(","), &members, &unread]);
            }
            output::line(&table.trim_fmt())?;
        }
    }
    Ok(())
}

/// Returns the state of a group. Fails if no broker knows it.
async fn require_group(groups: &Groups, group: &str) -> anyhow::Result<GroupDescription> {
    let described = groups.describe(group).await?;
    if described.settings.is_empty() && described.queues.is_empty() {
        bail!("consumer group {group} does not exist; gantry group list shows those that do");
    }
    Ok(described)
}

async fn describe(groups: &Groups, group: &str, format: Format) -> anyhow::Result<()> {
    let described = require_group(groups, group).await?;
    let (members, unordered) = tokio::try_join!(groups.members(group), groups.unordered_topics(group))?;
    warn_without_master(described.without_master.iter().map(String::as_str));
    let now = client::now_ms();
    let age_ms = |since: &Option<i64>| since.map(|since| (now - since).max(0));
    let assigned_consumer = |at: &Position| members.assigned_consumer(&at.queue()).map(str::to_owned);
    match format {
        Format::Json => described.queues.iter().try_for_each(|(at, since)| {
            output::json(&json!({
                "group": group, "topic": at.topic, "broker": at.broker_name, "queue": at.queue_id,
                "offset": at.committed, "min_offset": at.min_offset, "max_offset": at.max_offset,
                "unread": at.lag(), "waits_ms": age_ms(since), "client": assigned_consumer(at),
                "warning": unordered.get(&at.topic).map(|topic| unordered_warning(group, topic)),
            }))
        })?,
        Format::Text => {
            for line in header_lines(&described, &members) {
                output::line(&line)?;
            }
            let header = ["TOPIC", "BROKER", "HELD BY", "QUEUE", "OFFSET", "MAX OFFSET", "UNREAD", "WAITING"];
            let mut table = table(header, 3);
            for (at, since) in &described.queues {
                table.add_row([
                    at.topic.clone(),
                    at.broker_name.clone(),
                    assigned_consumer(at).unwrap_or_else(|| "-".to_owned()),
                    at.queue_id.to_string(),
                    at.committed.map_or_else(|| "-".to_owned(), |offset| offset.to_string()),
                    at.max_offset.to_string(),
                    at.lag().to_string(),
                    age_ms(since).map_or_else(|| "-".to_owned(), format::time),
                ]);
            }
            output::line(&table.trim_fmt())?;
            let unread = described.lite_lag + described.queues.iter().map(|(at, _)| at.lag()).sum::<i64>();
            let longest = described.queues.iter().filter_map(|(_, since)| age_ms(since)).max();
            let longest = longest.map(|ms| format!(", the oldest waits for {}", format::time(ms)));
            output::line(&format!("{unread} unread{}", longest.unwrap_or_default()))?;
            for topic in &unordered {
                output::line(&format!("warning: {}", unordered_warning(group, topic)))?;
            }
        }
    }
    Ok(())
}

/// Describes a group's members and settings. Brokers with identical settings share one line.
fn header_lines(described: &GroupDescription, members: &Members) -> Vec<String> {
    let mut lines = vec![clients::summary_line(members)];
    let mut distinct: Vec<(String, Vec<&str>)> = Vec::new();
    for (broker, settings) in &described.settings {
        let text = settings_text(settings);
        match distinct.iter_mut().find(|(known, _)| *known == text) {
            Some((_, brokers)) => brokers.push(broker),
            None => distinct.push((text, vec![broker])),
        }
    }
    lines
        .extend(distinct.iter().map(|(text, brokers)| format!("settings on {}: {text}", brokers.join(", "))));
    lines
}

fn settings_text(settings: &SubscriptionGroupConfig) -> String {
    let mut text = match settings.consume_enable {
        true => format!("{} retries, then dead letters", settings.retry_max_times),
        false => "may not consume".to_owned(),
    };
    if !settings.consume_broadcast_enable {
        text.push_str("; may not broadcast");
    }
    if let Some(parent) = settings.lite_parent() {
        text.push_str(&format!("; reads the lite topics of {parent}"));
    }
    if settings.consume_message_orderly {
        text.push_str("; in order");
    }
    text
}

fn settings_json(settings: &SubscriptionGroupConfig) -> Value {
    json!({
        "consume": settings.consume_enable, "broadcast": settings.consume_broadcast_enable,
        "orderly": settings.consume_message_orderly, "retry_max_times": settings.retry_max_times,
        "retry_queues": settings.retry_queue_nums, "slow_consumers_read": settings.which_broker_when_consume_slowly,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_settings_share_one_line() {
        let group = |retry_max_times| SubscriptionGroupConfig { retry_max_times, ..Default::default() };
        let strict = SubscriptionGroupConfig {
            consume_enable: false,
            consume_broadcast_enable: false,
            consume_message_orderly: true,
            ..Default::default()
        };
        let settings = [("a", group(16)), ("b", group(16)), ("c", strict)];
        let described = GroupDescription {
            settings: settings.map(|(name, settings)| (name.to_owned(), settings)).into(),
            ..GroupDescription::default()
        };
        let expected = [
            "no members are connected",
            "settings on a, b: 16 retries, then dead letters",
            "settings on c: may not consume; may not broadcast; in order",
        ];
        assert_eq!(header_lines(&described, &Members::default()), expected);
    }
}
