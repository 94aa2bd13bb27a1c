//! `gantry topic create`: creates a topic, or changes an existing one after showing the risks.

use std::collections::BTreeSet;

use admin::broker_groups::broker_groups_with_masters;
use admin::format::count;
use admin::guards::{TopicRisk, topic_change};
use admin::system_topics::is_named_after_cluster_or_broker;
use admin::topics::{Admin, TopicChange, TopicUpdate, TopicUpdateResult};
use anyhow::Context;
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use client::routes::{Route, Routes};
use client::topic_settings::{
    MESSAGE_TYPES, PERMISSIONS, RESERVE_TIME, list_state, message_type, permission, without_list_state,
};
use protocol::bodies::cluster_info::ClusterInfo;
use protocol::bodies::topic_config::{MESSAGE_TYPE, TopicConfig, perm};
use protocol::names::{MAX_TOPIC, illegal_character};
use queue_list::declared::{self, ORDERED};
use serde_json::json;

use super::{fixed_list, other_attributes, scope};
use crate::commands::by_result;
use crate::confirm::Confirm;
use crate::name_server::{wait_for_route, wait_until_known};
use crate::output::{self, Format};
use crate::{attributes, owners, target, time};

/// Creates a topic, or changes the given settings of an existing topic
///
/// gRPC clients need a topic of the type that they send. If a change can affect the clients of an existing topic, the
/// command warns, and on a terminal asks for confirmation. With fewer queues, those that hold messages stay readable.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry topic create orders --queues 4
  gantry topic create payments --type FIFO
  gantry topic create ledger --ordered
  gantry topic create sessions --type LITE --attribute lite.topic.expiration=60
  gantry topic create audit --retention 365d
  # Reject new messages, and let consumers finish
  gantry topic create orders --permission Read")]
pub struct Arguments {
    /// The topic
    #[arg(value_parser = topic_name)]
    topic: String,
    /// Queues on each broker group, 1 to 1024; a new topic has 8
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..=1024))]
    queues: Option<i32>,
    /// The type of messages that gRPC producers may send; a new topic accepts NORMAL
    #[arg(long = "type", value_name = "TYPE", ignore_case = true, value_parser = MESSAGE_TYPES)]
    message_type: Option<String>,
    /// Gives the topic a fixed queue list, so that scaling and outages do not reorder the messages of a key. The operator
    /// and gantry up give one to FIFO and LITE topics, and to those that clients use in order, unless this is false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    ordered: Option<bool>,
    /// Whether clients may consume and send; a new topic has ReadWrite. Also takes 6, 4 and 2, as mqadmin does
    #[arg(long, ignore_case = true, value_parser = permission_bits())]
    permission: Option<i32>,
    /// How long consumers can read the messages, such as 36h or 30d, or `default`. Unread ones expire too. The
    /// cluster's fileReservedTime is the minimum, and more needs an archive
    #[arg(long, value_name = "DURATION", value_parser = retention_hours)]
    retention: Option<i64>,
    /// Sets a topic attribute, such as lite.topic.expiration; can be repeated
    #[arg(long = "attribute", value_name = "KEY=VALUE", value_delimiter = ',', value_parser = attributes::parse)]
    attributes: Vec<(String, String)>,
    #[command(flatten)]
    confirm: Confirm,
}

pub async fn run(
    routes: &Routes,
    target: &target::Arguments,
    arguments: &Arguments,
    format: Format,
) -> anyhow::Result<()> {
    let (admin, topic, update) = (Admin::new(routes.clone()), &arguments.topic, arguments.update()?);
    // Without a broker group, the first list would differ from the one that producers use when that group is back.
    let list_groups = match declared::ordered(&update.attributes) {
        Some(true) => broker_groups_with_masters(routes, &format!("set --ordered for topic {topic}")).await?,
        Some(false) | None => Vec::new(),
    };
    let preview = admin.preview_topic(&update, &scope(routes)).await?;
    let mut warnings = risks(topic, &preview);
    if preview.on.iter().any(|on| on.before.as_ref().is_some_and(|before| *before != on.after)) {
        warnings.extend(owners::warning(target, owners::Kind::Topic, topic).await);
    }
    arguments.confirm.ask_if_any(&format!("Change topic {topic}"), &warnings).await?;
    // An existing topic gets its list first, so that a change of its queues moves the keys safely.
    let existing = Vec::from_iter(preview.on.iter().filter_map(|on| on.before.as_ref()));
    let accepts_list = existing.iter().all(|config| declared::ordered(&config.attributes) != Some(false));
    if !list_groups.is_empty() && !existing.is_empty() && accepts_list {
        fixed_list::ensure(routes, &list_groups, topic).await?;
    }

    // This plans again, because queues may have received messages while the user decided.
    let put = admin.put_topic(&update, &scope(routes)).await?;
    wait_until_known(routes, topic).await.with_context(|| format!("topic {topic} is on its brokers"))?;
    // Best effort: a joining or read-only broker group appears differently in the route, or not at all, and gets its
    // clients later.
    wait_for_route(routes, topic, |route| put.on.iter().all(|on| is_in_route(route, on))).await;
    if declared::ordered(&update.attributes) == Some(true) {
        fixed_list::ensure(routes, &list_groups, topic).await?;
    }

    match format {
        Format::Text => lines(topic, &put).iter().try_for_each(|line| output::line(line))?,
        Format::Json => {
            let brokers: Vec<&str> = put.on.iter().map(|on| on.broker_name.as_str()).collect();
            let config = put.on.first().map(|on| &on.after);
            output::json(&json!({
                "topic": topic, "result": result(&put), "brokers": brokers, "without_master": put.without_master,
                "type": config.and_then(TopicConfig::message_type), "permission": config.map(permission),
                "attributes": config.map(|config| without_list_state(config).attributes),
            }))?;
        }
    }
    let is_taken = |info: ClusterInfo| is_named_after_cluster_or_broker(topic, &info);
    if !existing.is_empty() && admin.cluster_info().await.is_ok_and(is_taken) {
        output::note(&format!(
            "gantry: warning: {topic} is a system topic, because a cluster or a broker group has that name; choose another name for your messages"
        ));
    }
    if let Some(on) = put.on.iter().find(|on| changes_listed_queue_count(on)) {
        output::note(&format!(
            "gantry: the new queue count takes effect when the operator or gantry up has moved the keys; {}",
            fixed_list::how_to_follow(&on.after)
        ));
    }
    if !put.without_master.is_empty() {
        output::note(&format!(
            "gantry: no master is registered for {}: create the topic again when it is back",
            put.without_master.join(", ")
        ));
    }
    Ok(())
}

impl Arguments {
    fn update(&self) -> anyhow::Result<TopicUpdate> {
        let kind = self.message_type.as_ref().map(|kind| (MESSAGE_TYPE.to_owned(), kind.to_uppercase()));
        let retention = self.retention.map(|hours| (RESERVE_TIME.to_owned(), hours.to_string()));
        let ordered = self.ordered.map(|ordered| (ORDERED.to_owned(), ordered.to_string()));
        let attributes = attributes::collect(
            kind.into_iter().chain(retention).chain(ordered).chain(self.attributes.clone()),
        )?;
        Ok(TopicUpdate {
            topic: self.topic.clone(),
            queues: self.queues,
            permission: self.permission,
            attributes,
        })
    }
}

fn risks(topic: &str, preview: &TopicUpdateResult) -> Vec<String> {
    let mut warnings = BTreeSet::new();
    for (before, after) in preview.on.iter().filter_map(|on| Some((on.before.as_ref()?, &on.after))) {
        if list_state(before).is_some() && !keeps_list(after) {
            warnings.insert(format!("topic {topic} exists: without its fixed queue list, messages with the same key may go to another queue"));
        }
        warnings.extend(topic_change(before, after).iter().map(|risk| match risk {
            TopicRisk::QueueCount { .. } if keeps_list(after) => {
                format!("topic {topic} exists: with another queue count, all sends pause while its keys move")
            }
            TopicRisk::LiteTopicsLost | TopicRisk::MessageType { .. } => {
                format!("topic {topic} exists: {risk}; --type {} restores its type", message_type(before))
            }
            _ => format!("topic {topic} exists: {risk}"),
        }));
    }
    warnings.into_iter().collect()
}

fn keeps_list(after: &TopicConfig) -> bool {
    list_state(after).is_some() && declared::ordered(&after.attributes) != Some(false)
}

fn changes_listed_queue_count(on: &TopicChange) -> bool {
    keeps_list(&on.after)
        && on.before.as_ref().is_some_and(|before| before.write_queue_nums != on.after.write_queue_nums)
}

fn is_in_route(route: &Route, on: &TopicChange) -> bool {
    if route.list_revision.is_some() && declared::ordered(&on.after.attributes) == Some(false) {
        return false;
    }
    let in_effect =
        route.list.as_ref().map_or(on.after.write_queue_nums, |list| list.queues_on(&on.broker_name) as i32);
    let queues = route.write.iter().filter(|queue| queue.broker_name == on.broker_name).count();
    i32::try_from(queues) == Ok(if perm::is_writeable(on.after.perm) { in_effect } else { 0 })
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
    let results = put.on.iter().map(|on| {
        let after = settings(&on.after);
        let result = match &on.before {
            None => (format!("created with {after}"), ""),
            Some(before) if *before == on.after => (format!("exists with {after}"), "; nothing is changed"),
            Some(before) => (format!("changed from {} to {after}", settings(before)), ""),
        };
        (on.broker_name.as_str(), result)
    });
    let line = |((what, and), brokers)| format!("topic {topic} {what} on {brokers}{and}");
    by_result(results).into_iter().map(line).collect()
}

fn settings(config: &TopicConfig) -> String {
    let TopicConfig { write_queue_nums: write, read_queue_nums: read, .. } = config;
    let mut queues = count((*write).into(), "queue");
    // Queues that are no longer written may still hold messages.
    queues.extend((write != read).then(|| format!(" to write and {read} to read")));
    queues.extend(config.message_type().map(|kind| format!(" for {kind} messages")));
    let permission = match (perm::is_readable(config.perm), perm::is_writeable(config.perm)) {
        (true, true) => "",
        (true, false) => ", read only",
        (false, true) => ", write only",
        (false, false) => ", neither read nor written",
    };
    match other_attributes(config) + permission {
        more if more.is_empty() => queues,
        more => format!("{queues}{more},"),
    }
}

fn permission_bits() -> impl TypedValueParser<Value = i32> {
    let names = PERMISSIONS.map(|(name, _)| PossibleValue::new(name));
    let numbers = ["6", "4", "2"].map(|number| PossibleValue::new(number).hide(true));
    PossibleValuesParser::new(names.into_iter().chain(numbers)).try_map(|text| {
        let named = PERMISSIONS.iter().find(|(name, _)| name.eq_ignore_ascii_case(&text));
        named.map_or_else(|| text.parse::<i32>(), |(_, bits)| Ok(*bits))
    })
}

/// Returns the value of the attribute: hours, or -1 for the default.
fn retention_hours(text: &str) -> Result<i64, &'static str> {
    if text.trim().eq_ignore_ascii_case("default") {
        return Ok(-1);
    }
    let ms = time::duration(text).ok().map(|duration| duration.as_millis());
    let hours = ms
        .filter(|ms| *ms > 0 && ms.is_multiple_of(3_600_000))
        .and_then(|ms| (ms / 3_600_000).try_into().ok());
    hours.ok_or("must be whole hours or days, such as 36h or 30d, or default")
}

fn topic_name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > MAX_TOPIC {
        return Err(format!("must have 1 to {MAX_TOPIC} characters"));
    }
    match illegal_character(text) {
        Some('.' | '/') => Err(format!(
            "must not have . or /; the JMS destination {text} is the topic {}",
            text.replace('.', "%").replace('/', "%2F")
        )),
        Some(character) => Err(format!("must be letters, digits, _, -, % and |, without {character:?}")),
        None => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use admin::topics::DEFAULT_QUEUES;

    use super::*;

    #[test]
    fn retention_is_whole_hours_or_the_default() {
        let cases = [
            ("36h", Some(36)),
            (" 30d ", Some(720)),
            ("Default", Some(-1)),
            ("90m", None),
            ("0h", None),
            ("30", None),
        ];
        for (text, hours) in cases {
            assert_eq!(retention_hours(text).ok(), hours, "{text}");
        }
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
        let hint = "must not have . or /; the JMS destination orders.eu/1 is the topic orders%eu%2F1";
        assert_eq!(topic_name("orders.eu/1"), Err(hint.to_owned()));
        assert_eq!(topic_name(""), Err("must have 1 to 127 characters".to_owned()));
        assert!(topic_name(&"x".repeat(128)).is_err());
    }
}
