//! `gantry group`: shows and manages consumer groups and their offsets.
//!
//! - `reset_target.rs`: parsing of `--to`; `offsets.rs`: reset, skip, copy; `clients.rs`: connected consumers
//! - `settings.rs`: create, pause, resume, delete; `remedies.rs`: skip one message, delete the offsets of one topic
//! - `list.rs`: all groups; `advice.rs`: what to do about lag

use std::collections::BTreeMap;

use admin::format;
use admin::groups::diagnosis::{Cause, FailureRate, Obstacle, diagnose};
use admin::groups::members::Members;
use admin::groups::reset::{ResetRequest, ResetTarget};
use admin::groups::{GroupDescription, Groups, Position};
use clap::{Args, Subcommand};
use protocol::bodies::assignment::{MessageRequestMode, SetMessageRequestMode};
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::bodies::subscriptions::LossCount;
use protocol::names::RETRY_PREFIX;
use serde_json::{Value, json};

use crate::confirm::Confirm;
use crate::expected::warn_if_partial;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;
use crate::target;

mod advice;
mod clients;
mod list;
mod offsets;
mod remedies;
mod reset_target;
mod settings;

/// Lists, creates and deletes consumer groups; shows lag and resets offsets.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: target::Arguments,
    /// Output format: a table, or one JSON object per line
    #[arg(short, long, value_enum, default_value_t = Format::Text, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Command {
    List(list::List),
    Create(settings::Create),
    /// Stops the delivery of messages to an existing consumer group
    ///
    /// Its consumers stay connected, and finish the messages that they have already fetched.
    #[command(after_help = "Examples:
  gantry group pause billing")]
    Pause(settings::Switch),
    /// Continues the delivery of messages to a paused consumer group
    #[command(after_help = "Examples:
  gantry group resume billing")]
    Resume(settings::Switch),
    /// Deletes a consumer group and its offsets, or only its offsets in one topic
    ///
    /// Fails while consumers are connected. Keeps the retry and dead-letter topics. On a terminal, asks for confirmation.
    #[command(after_help = "Examples:
  gantry group delete billing
  gantry group delete billing --topic legacy")]
    Delete {
        /// The consumer group
        group: String,
        /// Deletes only the offsets in this topic; consumers of other topics may keep running
        #[arg(long)]
        topic: Option<String>,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Shows a consumer group's settings, its offset and lag in each queue, and the causes of its lag
    #[command(after_help = "Examples:
  gantry group describe billing")]
    Describe {
        /// The consumer group
        group: String,
    },
    /// Shows the connected consumers of a consumer group with their subscriptions, rates and processing times
    #[command(after_help = "Examples:
  gantry group clients billing")]
    Clients {
        /// The consumer group
        group: String,
    },
    /// Resets a consumer group's offsets, even while its consumers run
    ///
    /// Prints the old and the new offsets. If unread messages would be skipped, warns, and on a terminal asks for
    /// confirmation. A time in the future is rejected.
    #[command(after_help = "Examples:
  # Preview, then consume the last two hours again
  gantry group reset billing --to 2h --dry-run
  gantry group reset billing --to 2h
  gantry group reset billing --to 2026-12-21T15:30:00+08:00 --topic orders
  # Move one queue to an offset
  gantry group reset billing --to 1200 --topic orders --broker mq-broker-0 --queue 3")]
    Reset {
        /// The consumer group
        group: String,
        /// The new position: earliest, latest, a time (UTC if it has no zone), epoch milliseconds, a duration ago (90s,
        /// 1h30m, 3d), or an offset
        #[arg(long, value_name = "WHERE", value_parser = reset_target::parse)]
        to: reset_target::Destination,
        /// Only in this topic; by default in all topics that the consumer group reads, except retry topics
        #[arg(long)]
        topic: Option<String>,
        /// Only on this broker group
        #[arg(long, value_name = "NAME")]
        broker: Option<String>,
        /// Only in the queue with this ID
        #[arg(long, value_name = "N", requires = "topic", value_parser = clap::value_parser!(i32).range(0..))]
        queue: Option<i32>,
        #[command(flatten)]
        safety: offsets::Safety,
    },
    /// Skips the one message that a consumer group is stuck on, or all its unread messages, including retries
    ///
    /// The messages stay in their topics. On a terminal, asks for confirmation.
    #[command(after_help = "Examples:
  # One message; gantry group describe prints this command for a stuck queue
  gantry group skip billing --topic orders --broker mq-broker-0 --queue 3 --offset 1200
  # All unread messages
  gantry group skip billing --dry-run
  gantry group skip billing --topic orders --yes")]
    Skip {
        /// The consumer group
        group: String,
        /// Only in this topic
        #[arg(long)]
        topic: Option<String>,
        /// Skips only the message at this queue offset, which must be the group's oldest unconsumed one in its queue
        #[arg(long, value_name = "N", requires_all = ["topic", "broker", "queue"])]
        offset: Option<i64>,
        /// The broker group of --offset
        #[arg(long, value_name = "NAME", requires = "offset")]
        broker: Option<String>,
        /// The queue ID of --offset
        #[arg(long, value_name = "N", requires = "offset")]
        queue: Option<i32>,
        #[command(flatten)]
        safety: offsets::Safety,
    },
    /// Copies the offsets of one consumer group to another
    ///
    /// Creates the target with the settings of the source if needed. If an existing target would skip unread messages,
    /// warns, and on a terminal asks for confirmation.
    #[command(after_help = "Examples:
  gantry group copy billing billing-v2")]
    Copy {
        /// The source consumer group
        from: String,
        /// The target consumer group
        to: String,
        /// Only in this topic
        #[arg(long)]
        topic: Option<String>,
        #[command(flatten)]
        safety: offsets::Safety,
    },
}

pub async fn run(Arguments { command, target, output: format }: &Arguments) -> anyhow::Result<()> {
    let (routes, format) = (target.routes().await?, *format);
    warn_if_partial(target, &routes).await;
    let groups = Groups::new(routes.clone());
    match command {
        Command::List(arguments) => list::run(&groups, arguments, format).await,
        Command::Create(arguments) => settings::create(&routes, target, arguments, format).await,
        Command::Pause(switch) => switch.set_consumption(&groups, target, false, format).await,
        Command::Resume(switch) => switch.set_consumption(&groups, target, true, format).await,
        Command::Delete { group, topic: Some(topic), confirm } => {
            remedies::delete_offsets(&groups, group, topic, *confirm, format).await
        }
        Command::Delete { group, topic: None, confirm } => {
            settings::delete(&routes, target, group, *confirm, format).await
        }
        Command::Describe { group } => describe(&groups, group, format).await,
        Command::Clients { group } => clients::show(&groups, group, format).await,
        Command::Reset { group, to, topic, broker, queue, safety } => {
            let all_queues = ResetRequest::new(group, to.announce(), topic.clone());
            let request = ResetRequest { broker_name: broker.clone(), queue_id: *queue, ..all_queues };
            offsets::reset(&routes, &request, *safety, format).await
        }
        Command::Skip { group, topic, offset: Some(offset), broker, queue, safety } => {
            // clap ensures that these options are given together.
            let queue = MessageQueue {
                topic: topic.clone().unwrap_or_default(),
                broker_name: broker.clone().unwrap_or_default(),
                queue_id: queue.unwrap_or_default(),
            };
            remedies::skip_message(
                &groups,
                remedies::Obstruction { group, queue, offset: *offset },
                *safety,
                format,
            )
            .await
        }
        Command::Skip { group, topic, offset: None, safety, .. } => {
            let request = ResetRequest {
                retries: true,
                ..ResetRequest::new(group, ResetTarget::Latest, topic.clone())
            };
            offsets::reset(&routes, &request, *safety, format).await
        }
        Command::Copy { from, to, topic, safety } => {
            offsets::copy(&routes, (from, to), topic.as_deref(), *safety, format).await
        }
    }
}

/// Returns the state of a group. Fails if no broker knows it.
async fn require_group(groups: &Groups, group: &str) -> anyhow::Result<GroupDescription> {
    let described = groups.describe(group).await?;
    if described.exists() { Ok(described) } else { Err(no_group(group)) }
}

fn no_group(group: &str) -> anyhow::Error {
    anyhow::anyhow!("consumer group {group} does not exist; gantry group list shows those that do")
}

fn print_losses(cause: &str, by_topic: &BTreeMap<String, LossCount>, now_ms: i64) -> anyhow::Result<()> {
    for (topic, LossCount { messages, last_time_ms }) in by_topic {
        let age = format::time((now_ms - last_time_ms).max(0));
        output::line(&format!("{cause} {messages} unread messages of {topic}, the last ones {age} ago"))?;
    }
    Ok(())
}

fn unordered_warning(group: &str, topic: &str) -> String {
    format!(
        "group {group} reads the FIFO topic {topic} with a concurrent listener; to keep its order, use an orderly one"
    )
}

async fn describe(groups: &Groups, group: &str, format: Format) -> anyhow::Result<()> {
    let described = require_group(groups, group).await?;
    let (members, warnings) = tokio::try_join!(groups.members(group), groups.warnings(group))?;
    let unordered = &warnings.unordered_topics;
    warn_without_master(described.without_master.iter().map(String::as_str));
    // Reading the modes needs a permission on the cluster, which the rest of the output does not.
    let modes = groups.modes(group).await.unwrap_or_default();
    let now = client::now_ms();
    let age_ms = |since: &Option<i64>| since.map(|since| (now - since).max(0));
    let assigned_consumer = |at: &Position| members.assigned_consumer(&at.queue()).map(str::to_owned);
    let summary = &described.summary;
    let is_abandoned = |at: &Position| summary.topics.get(&at.topic).is_some_and(|topic| topic.is_abandoned);

    match format {
        Format::Json => described.queues.iter().try_for_each(|(at, since)| {
            output::json(&json!({
                "group": group, "topic": at.topic, "broker": at.broker_name, "queue": at.queue_id,
                "offset": at.committed, "min_offset": at.min_offset, "max_offset": at.max_offset,
                "unread": (!summary.is_broadcasting).then(|| at.lag()), "waits_ms": age_ms(since).filter(|_| !summary.is_broadcasting),
                "client": assigned_consumer(at), "abandoned": is_abandoned(at),
                "unmoved_ms": described.stall(at).map(|stall| stall.duration_ms),
                "stuck": described.stall(at).and_then(|stall| Obstacle::of(stall, &members)).map(Obstacle::name),
                "mode": modes.get(&at.topic).map(|set| set.mode),
                "warning": unordered.get(&at.topic).map(|topic| unordered_warning(group, topic)),
                "topic_deleted_unread": warnings.deleted_unread.get(&at.topic).map_or(0, |count| count.messages),
                "topic_skipped": warnings.skipped.get(&at.topic).map_or(0, |count| count.messages),
            }))
        })?,
        Format::Text => {
            for line in header_lines(&described, &members).into_iter().chain(modes.values().map(mode_text)) {
                output::line(&line)?;
            }
            if !summary.is_broadcasting {
 print_queues(&described, &members, now)?;
}
            print_losses("warning: retention has deleted", &warnings.deleted_unread, now)?;
            print_losses("offset resets or scale-ins have skipped", &warnings.skipped, now)?;
            for topic in unordered {
                output::line(&format!("warning: {}", unordered_warning(group, topic)))?;
            }

            // The first line already says if no consumer is connected.
            let causes = diagnose(&described, &members, summary.rates.as_ref().map(FailureRate::of), now);
            for cause in causes.iter().filter(|cause| **cause != Cause::NoConsumer) {
                output::lines(&(output::joined([cause]) + &output::indented(&advice::steps(cause, group))))?;
            }
        }
    }
    Ok(())
}

fn print_queues(described: &GroupDescription, members: &Members, now_ms: i64) -> anyhow::Result<()> {
    let age_ms = |since: &Option<i64>| since.map(|since| (now_ms - since).max(0));
    let header = ["TOPIC", "BROKER", "CONSUMER", "QUEUE", "OFFSET", "MAX OFFSET", "LAG", "WAITING"];
    let mut table = table(header, 3);
    // Java consumers commit an offset for their retry queue at some time, even if no message has failed.
    let is_unused = |at: &Position| at.max_offset == 0 && at.topic.starts_with(RETRY_PREFIX);
    for (at, since) in described.read_queues().filter(|(at, _)| !is_unused(at)) {
        table.add_row([
            at.topic.clone(),
            at.broker_name.clone(),
            members.assigned_consumer(&at.queue()).unwrap_or("-").to_owned(),
            at.queue_id.to_string(),
            at.committed.map_or_else(|| "-".to_owned(), |offset| offset.to_string()),
            at.max_offset.to_string(),
            at.lag().to_string(),
            age_ms(since).map_or_else(|| "-".to_owned(), format::time),
        ]);
    }
    table.print()?;

    let unread = described.lag();
    let longest = described.read_queues().filter_map(|(_, since)| age_ms(since)).max();
    let longest = longest.map(|ms| format!(", the oldest waits for {}", format::time(ms)));
    output::line(&format!("{unread} unread{}", longest.unwrap_or_default()))?;
    Ok(())
}

/// Describes a consumer group's consumers and settings. Brokers with identical settings share one line.
fn header_lines(described: &GroupDescription, members: &Members) -> Vec<String> {
    let settings = described.settings.iter().map(|(broker, config)| (broker.as_str(), settings_text(config)));
    let settings = super::by_result(settings).into_iter();
    let settings = settings.map(|(text, brokers)| format!("settings on {brokers}: {text}"));
    std::iter::once(clients::summary_line(members)).chain(settings).collect()
}

fn settings_text(settings: &SubscriptionGroupConfig) -> String {
    let mut text = if settings.consume_enable {
        let retries = if settings.retry_max_times == 1 { "retry" } else { "retries" };
        format!(
            "{} {retries}, then the dead-letter queue (remoting consumers use their own limit)",
            settings.retry_max_times
        )
    } else {
        "consumption is disabled".to_owned()
    };
    if !settings.consume_broadcast_enable {
        text.push_str("; broadcasting is disabled");
    }
    if settings.consume_message_orderly {
        text.push_str("; orderly");
    }
    text.extend(settings.attributes.iter().map(|(key, value)| format!("; {key}={value}")));
    text
}

fn mode_text(set: &SetMessageRequestMode) -> String {
    let mode = match (set.mode, set.pop_share_queue_num) {
        (MessageRequestMode::Pull, _) => "pull".to_owned(),
        (MessageRequestMode::Pop, ..=0) => "POP".to_owned(),
        (MessageRequestMode::Pop, shared) => {
            format!("POP, sharing queues with {}", format::count(shared.into(), "other consumer"))
        }
    };
    format!("mode for topic {}: {mode}", set.topic)
}

fn settings_json(settings: &SubscriptionGroupConfig) -> Value {
    json!({
        "consume": settings.consume_enable, "broadcast": settings.consume_broadcast_enable,
        "orderly": settings.consume_message_orderly, "retry_max_times": settings.retry_max_times,
        "retry_queues": settings.retry_queue_nums, "slow_consumers_read": settings.which_broker_when_consume_slowly,
        "attributes": settings.attributes,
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
            "no consumers are connected",
            "settings on a, b: 16 retries, then the dead-letter queue (remoting consumers use their own limit)",
            "settings on c: consumption is disabled; broadcasting is disabled; orderly",
        ];
        assert_eq!(header_lines(&described, &Members::default()), expected);
    }
}
