//! `gantry group list`.

use std::cmp::Reverse;

use admin::format;
use admin::groups::list::Summary;
use admin::groups::{Groups, is_system_group};
use clap::{Args, ValueEnum};
use serde_json::json;

use super::settings_json;
use crate::commands::NameFilter;
use crate::name_server::warn_without_master;
use crate::output::{self, Format};
use crate::table::table;

/// Lists consumer groups with their lag, the age of their oldest unread message, and their state
///
/// A group is stuck if an offset has not moved for 30 seconds, and slow if its offsets move but a message has waited for
/// that long. It is behind if the brokers cannot tell which. gantry group describe gives the cause.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry group list
  gantry group list --filter billing --sort lag
  gantry group list -o json")]
pub struct List {
    /// Includes system consumer groups
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    filter: NameFilter,
    /// The order; by default state in a table, and name in JSON
    #[arg(long, value_enum, value_name = "BY")]
    sort: Option<Sort>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Sort {
    /// Stuck and failing groups, then slow ones, then the others, each by age
    State,
    /// The oldest unread message first
    Age,
    /// The most unread messages first
    Lag,
    /// Alphabetically
    Name,
}

pub async fn run(groups: &Groups, arguments: &List, format: Format) -> anyhow::Result<()> {
    let list = groups.list().await?;
    warn_without_master(list.without_master.iter().map(String::as_str));
    if list.denied > 0 {
        output::note("gantry: consumer groups that you may not query are left out");
    }

    let is_wanted = |name: &str| (arguments.all || !is_system_group(name)) && arguments.filter.matches(name);
    let mut rows = Vec::from_iter(list.groups.iter().filter(|(name, _)| is_wanted(name)));
    match arguments.sort.unwrap_or(if format == Format::Json { Sort::Name } else { Sort::State }) {
        Sort::State => rows.sort_by_cached_key(|(_, group)| group.urgency()),
        Sort::Age => rows.sort_by_cached_key(|(_, group)| Reverse(group.age_ms())),
        Sort::Lag => rows.sort_by_cached_key(|(_, group)| Reverse(group.lag())),
        Sort::Name => {}
    }

    if format == Format::Json {
        return Ok(rows.iter().try_for_each(|(name, group)| {
            output::json(&json!({
                "group": name, "topics": group.user_topics(), "members": group.members.len(), "unread": group.lag(),
                "waits_ms": group.age_ms(), "state": group.condition().name(), "client": group.late_consumer(),
                "abandoned_topics": group.abandoned_topics(), "settings": group.settings.as_ref().map(settings_json),
            }))
        })?);
    }

    let mut table = table(["GROUP", "TOPICS", "CONSUMERS", "LAG", "WAITING", "STATE"], 2);
    table.align_left_from(5);
    Ok(table.add_rows(rows.iter().map(|(name, group)| row(name, group))).print()?)
}

fn row(name: &str, group: &Summary) -> [String; 6] {
    let mut state = group.condition().name().to_owned();
    state.extend(group.late_consumer().map(|client| format!(" at {client}")));
    let abandoned = group.abandoned_topics();
    if !abandoned.is_empty() {
        state += &format!("; no longer reads {}", abandoned.join(", "));
    }

    let no_age = if group.lag() > Some(0) { "unknown" } else { "-" };
    [
        name.to_owned(),
        group.user_topics().join(","),
        group.members.len().to_string(),
        group.lag().map_or_else(|| "-".to_owned(), |lag| lag.to_string()),
        group.age_ms().map_or_else(|| no_age.to_owned(), format::time),
        state,
    ]
}
