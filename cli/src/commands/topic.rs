//! `gantry topic`: lists and describes topics. `topic/create.rs`, `topic/spread.rs` and `topic/delete.rs` change them.

use std::collections::{BTreeMap, BTreeSet};

use admin::AdminError;
use admin::format::count;
pub use admin::system_topics::is_system_topic;
use admin::topics::{Admin, QueueBounds, Scope};
use clap::{Args, Subcommand};
use client::routes::{Route, Routes};
use client::topic_settings::{message_type, permission, without_list_state};
use protocol::bodies::topic_config::{MESSAGE_TYPE, TopicConfig};
use serde_json::json;

use super::NameFilter;
use crate::confirm::Confirm;
use crate::expected::warn_if_partial;
use crate::name_server::{find_topic, warn_without_master};
use crate::output::{self, Format};
use crate::table::table;
use crate::target;

mod create;
mod delete;
mod fixed_list;
mod spread;

/// A topic's config by broker group.
type Configs = BTreeMap<String, TopicConfig>;

/// Lists, creates, changes, describes and deletes topics.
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
    /// Lists topics with their queues, message type and permission
    #[command(after_help = "Examples:
  gantry topic list
  gantry topic list --all -o json")]
    List {
        /// Includes system, retry and dead-letter topics
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        filter: NameFilter,
    },
    Create(create::Arguments),
    Spread(spread::Arguments),
    /// Deletes a topic with all its messages
    ///
    /// First shows how many messages the topic holds and which consumer groups read it. On a terminal, asks for
    /// confirmation.
    #[command(after_help = "Examples:
  gantry topic delete orders
  gantry topic delete orders --yes")]
    Delete {
        /// The topic
        topic: String,
        #[command(flatten)]
        confirm: Confirm,
    },
    /// Shows a topic's settings, its fixed queue list, and the offsets and message count of each queue
    #[command(after_help = "Examples:
  gantry topic describe orders")]
    Describe {
        /// The topic
        topic: String,
    },
}

pub async fn run(Arguments { command, target, output: format }: &Arguments) -> anyhow::Result<()> {
    let routes = target.routes().await?;
    warn_if_partial(target, &routes).await;
    match command {
        Command::List { all, filter } => list(&routes, *all, filter, *format).await,
        Command::Create(arguments) => create::run(&routes, target, arguments, *format).await,
        Command::Spread(arguments) => spread::run(&routes, target, arguments, *format).await,
        Command::Delete { topic, confirm } => delete::run(&routes, target, topic, *confirm, *format).await,
        Command::Describe { topic } => describe(&routes, topic, *format).await,
    }
}

fn scope(routes: &Routes) -> Scope {
    routes.cluster().map_or(Scope::Everywhere, |cluster| Scope::Cluster(cluster.to_owned()))
}

async fn list(routes: &Routes, all: bool, filter: &NameFilter, format: Format) -> anyhow::Result<()> {
    let admin = Admin::new(routes.clone());
    let info = admin.cluster_info().await?;
    let mut topics = admin.topics().await?;
    topics.retain(|topic| (all || !is_system_topic(topic, &info)) && filter.matches(topic));
    topics.sort_unstable();

    // A topic has no route if it was deleted since, and no members if it belongs to another cluster.
    let found = admin.routes_of(&topics).await?;
    let mut rows =
        Vec::from_iter(topics.into_iter().zip(found).filter_map(|(topic, route)| Some((topic, route?))));
    rows.retain(|(_, route)| !route.members.is_empty() || routes.cluster().is_none());
    warn_without_master(rows.iter().flat_map(|(_, route)| route.without_master()));
    let mut configs = if rows.is_empty() { BTreeMap::new() } else { optional(admin.topic_configs().await) };
    let mut table = table(["TOPIC", "BROKERS", "WRITE QUEUES", "READ QUEUES", "TYPE", "PERMISSION"], 2);
    for (topic, route) in &rows {
        let configs = configs.remove(topic).unwrap_or_default();
        let (kind, permission) = (distinct(&configs, message_type), distinct(&configs, permission));
        let (write, read) = (route.write.len(), route.read.len());
        match format {
            Format::Json => output::json(&json!({
                "topic": topic, "brokers": brokers(route), "write_queues": write, "read_queues": read,
                "type": kind, "permission": permission,
            }))?,
            Format::Text => {
                let [kind, permission] =
                    [kind, permission].map(|cell| cell.unwrap_or_else(|| "-".to_owned()));
                let brokers = brokers(route).join(",");
                table.add_row([
                    topic.clone(),
                    brokers,
                    write.to_string(),
                    read.to_string(),
                    kind,
                    permission,
                ]);
            }
        }
    }
    if format == Format::Text {
        table.print()?;
    }
    Ok(())
}

/// Returns settings if they could be read. They need a permission that the rest of the output does not.
fn optional<T: Default>(settings: Result<T, AdminError>) -> T {
    settings.unwrap_or_else(|error| {
        output::note(&format!("gantry: type and permission are not shown: {error}"));
        T::default()
    })
}

/// Returns the value of a setting, or its values separated by commas if broker groups differ.
fn distinct(configs: &Configs, setting: fn(&TopicConfig) -> &str) -> Option<String> {
    let values = Vec::from_iter(BTreeSet::from_iter(configs.values().map(setting)));
    (!values.is_empty()).then(|| values.join(","))
}

async fn describe(routes: &Routes, topic: &str, format: Format) -> anyhow::Result<()> {
    find_topic(routes, topic).await?;
    let route = routes.get(topic).await?;
    warn_without_master(route.without_master());
    let admin = Admin::new(routes.clone());
    let configs = optional(admin.topic_config(topic).await);
    let list = fixed_list::Summary::of(&route, &configs);
    // The settings come first, because they explain why the queues of a write-only topic cannot be read.
    if format == Format::Text {
        let settings = configs.iter().map(|(broker, config)| (broker.as_str(), settings_text(config)));
        for (settings, brokers) in super::by_result(settings) {
            output::line(&format!("settings on {brokers}: {settings}"))?;
        }
        list.iter().flat_map(fixed_list::Summary::lines).try_for_each(|line| output::line(&line))?;
    }
    let queues = admin.queue_bounds(topic).await?;
    let message_count = |queue: &QueueBounds| queue.max_offset - queue.min_offset;
    match format {
        Format::Json => queues.iter().try_for_each(|queue| {
            let config = configs.get(&queue.queue.broker_name);
            let mut row = json!({
                "topic": topic, "broker": queue.queue.broker_name, "queue": queue.queue.queue_id,
                "min_offset": queue.min_offset, "max_offset": queue.max_offset, "messages": message_count(queue),
                "type": config.map(message_type), "permission": config.map(permission),
                "attributes": config.map(|config| without_list_state(config).attributes),
            });
            if let Some(list) = &list {
                row["queue_list"] = list.json();
            }
            output::json(&row)
        })?,
        Format::Text => {
            let mut table = table(["BROKER", "QUEUE", "MIN OFFSET", "MAX OFFSET", "MESSAGES"], 1);
            for queue in &queues {
                let numbers =
                    [i64::from(queue.queue.queue_id), queue.min_offset, queue.max_offset, message_count(queue)];
                let row = std::iter::once(queue.queue.broker_name.clone());
                table.add_row(row.chain(numbers.map(|number| number.to_string())));
            }
            table.print()?;
            output::line(&count(queues.iter().map(message_count).sum(), "message"))?;
        }
    }
    Ok(())
}

fn settings_text(config: &TopicConfig) -> String {
    format!("type {}, permission {}{}", message_type(config), permission(config), other_attributes(config))
}

/// Formats the attributes other than the message type and the queue list's state, each after a comma.
fn other_attributes(config: &TopicConfig) -> String {
    let others = without_list_state(config).attributes.into_iter().filter(|(key, _)| key != MESSAGE_TYPE);
    others.map(|(key, value)| format!(", {key}={value}")).collect()
}

fn brokers(route: &Route) -> Vec<&str> {
    route.members.keys().map(String::as_str).collect()
}

#[cfg(test)]
mod tests {
    use protocol::bodies::cluster_info::ClusterInfo;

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
}
