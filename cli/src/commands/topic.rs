//! `gantry topic`: lists, creates, deletes and describes topics.

use std::collections::BTreeSet;

use anyhow::Context;
use clap::{Args, Subcommand};
use client::admin::{Admin, QueueBounds, Scope, TopicChange, TopicUpdate, TopicUpdateResult};
use client::routes::{Route, RouteError, Routes};
pub use client::system_topics::is_system_topic;
use protocol::bodies::topic_config::{TopicConfig, perm};
use protocol::names::{MAX_TOPIC, illegal_character};
use serde_json::json;

use crate::expected::warn_if_partial;
use crate::name_server::{find_topic, wait_for_route, wait_until_known, warn_without_master};
use crate::output::{self, Format};
use crate::table::table;
use crate::target;

const MESSAGE_TYPES: [&str; 7] = ["NORMAL", "FIFO", "DELAY", "TRANSACTION", "PRIORITY", "LITE", "MIXED"];

/// Lists, creates, deletes and describes topics.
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
    /// Lists topics with their queues
    List {
        /// Includes system topics
        #[arg(long)]
        all: bool,
    },
    /// Creates a topic; for an existing topic, changes only the given settings
    Create {
        #[arg(value_parser = topic_name)]
        topic: String,
        /// Queues on each broker, 1 to 1024; a new topic has 8
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..=1024))]
        queues: Option<i32>,
        /// The type of messages that gRPC producers may send; a new topic accepts NORMAL
        #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = MESSAGE_TYPES)]
        message_type: Option<String>,
    },
    /// Deletes a topic with all its messages
    Delete { topic: String },
    /// Shows the queues of a topic and how many messages each holds
    Describe { topic: String },
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let format = arguments.output;
    let routes = arguments.target.routes().await?;
    warn_if_partial(&arguments.target, &routes).await;
    match &arguments.command {
        Command::List { all } => list(&routes, *all, format).await,
        Command::Create { topic, queues, message_type } => {
            let message_type = message_type.as_deref().map(str::to_uppercase);
            create(&routes, &TopicUpdate { topic: topic.clone(), queues: *queues, message_type }, format)
                .await
        }
        Command::Delete { topic } => delete(&routes, topic, format).await,
        Command::Describe { topic } => describe(&routes, topic, format).await,
    }
}

fn scope(routes: &Routes) -> Scope {
    routes.cluster().map_or(Scope::Everywhere, |cluster| Scope::Cluster(cluster.to_owned()))
}

async fn list(routes: &Routes, all: bool, format: Format) -> anyhow::Result<()> {
    let admin = Admin::new(routes.clone());
    let info = admin.cluster_info().await?;
    let mut topics: BTreeSet<String> = admin.topics().await?.into_iter().collect();
    topics.retain(|topic| all || !is_system_topic(topic, &info));
    let mut rows = Vec::new();
    for topic in topics {
        match routes.refresh(&topic).await {
            // The topic belongs to another cluster.
            Ok(route) if route.members.is_empty() && routes.cluster().is_some() => {}
            Ok(route) => rows.push((topic, route)),
            // Deleted since the topics were listed, or known to a name server but on no broker.
            Err(RouteError::NoTopic(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    warn_without_master(rows.iter().flat_map(|(_, route)| route.without_master()));
    match format {
        Format::Json => rows.iter().try_for_each(|(topic, route)| {
            output::json(&json!({
                "topic": topic, "brokers": brokers(route), "write_queues": route.write.len(), "read_queues": route.read.len(),
            }))
        })?,
        Format::Text => {
            let mut table = table(["TOPIC", "BROKERS", "WRITE QUEUES", "READ QUEUES"], 2);
            for (topic, route) in &rows {
                let (write, read) = (route.write.len().to_string(), route.read.len().to_string());
                table.add_row([topic.as_str(), &brokers(route).join(","), &write, &read]);
            }
            output::line(&table.trim_fmt())?;
        }
    }
    Ok(())
}

async fn create(routes: &Routes, update: &TopicUpdate, format: Format) -> anyhow::Result<()> {
    let put = Admin::new(routes.clone()).put_topic(update, &scope(routes)).await?;
    let topic = &update.topic;
    wait_until_known(routes, topic).await.with_context(|| format!("topic {topic} is on its brokers"))?;
    // Best effort: a joining or read-only group appears differently in the route, or not at all, and gets its clients
    // later.
    wait_for_route(routes, topic, |route| put.on.iter().all(|on| is_in_route(route, on))).await;
    match format {
        Format::Text => lines(topic, &put).iter().try_for_each(|line| output::line(line))?,
        Format::Json => {
            let brokers: Vec<&str> = put.on.iter().map(|on| on.broker_name.as_str()).collect();
            output::json(&json!({
                "topic": topic, "result": result(&put), "brokers": brokers, "without_master": put.without_master,
                "type": put.on.first().and_then(|on| on.after.message_type()),
            }))?;
        }
    }
    if let Some(warning) = put.on.iter().find_map(type_warning) {
        output::note(&warning);
    }
    if !put.without_master.is_empty() {
        output::note(&format!(
            "gantry: no master is registered for {}: create the topic again when it is back",
            put.without_master.join(", ")
        ));
    }
    Ok(())
}

/// Returns a warning if an existing topic no longer accepts the messages that it did.
fn type_warning(on: &TopicChange) -> Option<String> {
    let (old, new) = (on.before.as_ref()?.message_type().unwrap_or("NORMAL"), on.after.message_type()?);
    let effect = match (old, new) {
        _ if old == new => return None,
        ("LITE", _) => "consumers no longer receive the unread messages of its lite topics".to_owned(),
        (_, "MIXED") => return None,
        _ => format!("gRPC producers can now send only {new} messages"),
    };
    let topic = &on.after.topic_name;
    Some(format!(
        "gantry: topic {topic} had type {old}: {effect}; to restore the type, run gantry topic create {topic} --type {old}"
    ))
}

fn is_in_route(route: &Route, on: &TopicChange) -> bool {
    let queues = route.write.iter().filter(|queue| queue.broker_name == on.broker_name).count();
    i32::try_from(queues) == Ok(on.after.write_queue_nums) || !perm::is_writeable(on.after.perm)
}

/// Summarizes the result on all brokers in one word.
fn result(put: &TopicUpdateResult) -> &'static str {
    if put.on.iter().any(|on| on.before.is_none()) {
        "created"
    } else if put.on.iter().any(|on| on.before.as_ref() != Some(&on.after)) {
        "changed"
    } else {
        "exists"
    }
}

/// Describes the result. Brokers with the same result share one line.
fn lines(topic: &str, put: &TopicUpdateResult) -> Vec<String> {
    let mut distinct: Vec<(String, &str, Vec<&str>)> = Vec::new();
    for on in &put.on {
        let after = queues(&on.after);
        let (what, and) = match &on.before {
            None => (format!("created with {after}"), ""),
            Some(before) if *before == on.after => (format!("exists with {after}"), "; nothing is changed"),
            Some(before) => (format!("changed from {} to {after}", queues(before)), ""),
        };
        match distinct.iter_mut().find(|(known, ..)| *known == what) {
            Some((.., brokers)) => brokers.push(&on.broker_name),
            None => distinct.push((what, and, vec![&on.broker_name])),
        }
    }
    let line = |(what, and, brokers): &(String, &str, Vec<&str>)| {
        format!("topic {topic} {what} on {}{and}", brokers.join(", "))
    };
    distinct.iter().map(line).collect()
}

fn queues(config: &TopicConfig) -> String {
    let TopicConfig { write_queue_nums: write, read_queue_nums: read, .. } = config;
    let plural = if *write == 1 { "" } else { "s" };
    let mut queues = match write == read {
        true => format!("{write} queue{plural}"),
        // Queues that are no longer written may still hold messages.
        false => format!("{write} queue{plural} to write and {read} to read"),
    };
    queues.extend(config.message_type().map(|kind| format!(" for {kind} messages")));
    match (perm::is_readable(config.perm), perm::is_writeable(config.perm)) {
        (true, true) => queues,
        (true, false) => format!("{queues}, read only,"),
        (false, true) => format!("{queues}, write only,"),
        (false, false) => format!("{queues}, neither read nor written,"),
    }
}

async fn delete(routes: &Routes, topic: &str, format: Format) -> anyhow::Result<()> {
    // Fail on a misspelled name instead of reporting it as deleted.
    find_topic(routes, topic).await?;
    let unreached = Admin::new(routes.clone()).delete_topic(topic, &scope(routes)).await?;
    match format {
        Format::Text => output::line(&format!("topic {topic} deleted with all its messages"))?,
        Format::Json => output::json(&json!({ "topic": topic, "result": "deleted" }))?,
    }
    if !unreached.is_empty() {
        output::note(&format!(
            "gantry: name server {} does not respond: if it is running, it shows the topic until it restarts",
            unreached.join(", ")
        ));
    }
    Ok(())
}

async fn describe(routes: &Routes, topic: &str, format: Format) -> anyhow::Result<()> {
    find_topic(routes, topic).await?;
    let queues = Admin::new(routes.clone()).queue_bounds(topic).await?;
    warn_without_master(routes.get(topic).await?.without_master());
    let message_count = |queue: &QueueBounds| queue.max_offset - queue.min_offset;
    match format {
        Format::Json => queues.iter().try_for_each(|queue| {
            output::json(&json!({
                "topic": topic, "broker": queue.queue.broker_name, "queue": queue.queue.queue_id,
                "min_offset": queue.min_offset, "max_offset": queue.max_offset, "messages": message_count(queue),
            }))
        })?,
        Format::Text => {
            let mut table = table(["BROKER", "QUEUE", "MIN OFFSET", "MAX OFFSET", "MESSAGES"], 1);
            for queue in &queues {
                let numbers =
                    [i64::from(queue.queue.queue_id), queue.min_offset, queue.max_offset, message_count(queue)];
                let row = std::iter::once(queue.queue.broker_name.clone());
                table.add_row(row.chain(numbers.map(|number| number.to_string())));
            }
            output::line(&table.trim_fmt())?;
            output::line(&format!("{} messages", queues.iter().map(message_count).sum::<i64>()))?;
        }
    }
    Ok(())
}

fn brokers(route: &Route) -> Vec<&str> {
    route.members.keys().map(String::as_str).collect()
}

fn topic_name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > MAX_TOPIC {
        return Err(format!("must have 1 to {MAX_TOPIC} characters"));
    }
    match illegal_character(text) {
        Some(character) => Err(format!("must be letters, digits, _, -, % and |, without {character:?}")),
        None => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use protocol::bodies::cluster_info::ClusterInfo;

    use client::admin::DEFAULT_QUEUES;

    use super::*;

    #[test]
    fn system_topics_are_not_listed() {
        let mut info = ClusterInfo::default();
        info.cluster_addr_table.insert("DefaultCluster".to_owned(), BTreeSet::new());
        info.broker_addr_table.insert("dev-broker-0".to_owned(), Default::default());
        let system = [
            "TBW102",
            "%RETRY%g",
            "%DLQ%g",
            "DefaultCluster",
            "dev-broker-0",
            "DefaultCluster_REPLY_TOPIC",
            "rmq_sys_REVIVE_LOG_DefaultCluster",
            "SCHEDULE_TOPIC_XXXX",
        ];
        for topic in system {
            assert!(is_system_topic(topic, &info), "{topic}");
        }
        assert!(!is_system_topic("orders", &info));
    }

    #[test]
    fn brokers_with_the_same_result_share_one_line() {
        let config = |write, read, perm| TopicConfig {
            write_queue_nums: write,
            read_queue_nums: read,
            perm,
            ..TopicConfig::default()
        };
        let on = |name: &str, before: Option<TopicConfig>, after| TopicChange {
            broker_name: name.to_owned(),
            before,
            after,
        };
        let distinct = |on: Vec<TopicChange>| {
            let put = TopicUpdateResult { on, without_master: Vec::new() };
            (result(&put), lines("T", &put).join("\n"))
        };
        let usual = || config(DEFAULT_QUEUES, DEFAULT_QUEUES, 6);
        let read_only = || config(16, 16, 4);
        let cases = [
            (
                vec![on("a", None, usual()), on("b", None, usual()), on("c", None, usual())],
                ("created", "topic T created with 8 queues on a, b, c"),
            ),
            (
                vec![on("a", Some(read_only()), read_only())],
                ("exists", "topic T exists with 16 queues, read only, on a; nothing is changed"),
            ),
            (
                vec![on("a", Some(usual()), config(2, 6, 6)), on("b", None, usual())],
                (
                    "created",
                    "topic T changed from 8 queues to 2 queues to write and 6 to read on a\n\
                     topic T created with 8 queues on b",
                ),
            ),
        ];
        for (on, (result, text)) in cases {
            assert_eq!(distinct(on), (result, text.to_owned()));
        }
    }

    #[test]
    fn topic_name_is_validated_locally() {
        assert_eq!(topic_name("orders-1_%|A"), Ok("orders-1_%|A".to_owned()));
        assert_eq!(topic_name("a b"), Err("must be letters, digits, _, -, % and |, without ' '".to_owned()));
        assert_eq!(topic_name(""), Err("must have 1 to 127 characters".to_owned()));
        assert!(topic_name(&"x".repeat(128)).is_err());
    }
}
