//! `gantry group clients`: lists connected consumers. Warns about inconsistent subscriptions, because brokers apply the
//! latest one to the whole consumer group and the other consumers miss messages.

use admin::groups::Groups;
use admin::groups::members::{Member, Members, RunningInfo};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use serde_json::json;

use crate::output::{self, Format};
use crate::table::table;

pub async fn show(groups: &Groups, group: &str, format: Format) -> anyhow::Result<()> {
    let members = groups.members(group).await?;
    if members.members.is_empty() {
        super::require_group(groups, group).await?;
    }
    match format {
        Format::Json => members.members.iter().try_for_each(|member| {
            output::json(&json!({
                "group": group, "client": member.id, "addresses": member.addresses, "language": member.language,
                "version": version(member.version), "subscriptions": member.running_info.as_ref().map(|info| &info.subscriptions),
                "queues": member.running_info.as_ref().map(|info| info.queues.len()),
                "rate": member.running_info.as_ref().and_then(|info| info.consumed_per_second),
                "failed_rate": member.running_info.as_ref().and_then(|info| info.failed_per_second),
                "processing_ms": member.running_info.as_ref().and_then(|info| info.processing_ms),
            }))
        })?,
        Format::Text => {
            output::line(&summary_line(&members))?;
            if !members.members.is_empty() {
                let header = ["CLIENT", "ADDRESS", "LANGUAGE", "VERSION", "SUBSCRIPTIONS", "QUEUES", "OK/S", "FAILED/S", "MS/CALL"];
                table(header, 5).add_rows(members.members.iter().map(row)).print()?;
            }
        }
    }
    warnings(&members).iter().for_each(|warning| output::note(&format!("gantry: {warning}")));
    Ok(())
}

/// Describes the number of consumers and their consumption mode.
pub fn summary_line(members: &Members) -> String {
    let count = match members.members.len() {
        0 => return "no consumers are connected".to_owned(),
        1 => "1 consumer is connected".to_owned(),
        count => format!("{count} consumers are connected"),
    };
    let mode = match members.consume_type {
        ConsumeType::ConsumeActively => "pull",
        ConsumeType::ConsumePassively => "push",
        ConsumeType::ConsumePop => "POP",
    };
    match members.message_model {
        MessageModel::Clustering => format!("{count}; clustering mode, {mode} consumers"),
        MessageModel::Broadcasting => {
            format!("{count}; broadcasting mode: each receives every message and keeps its own offsets")
        }
    }
}

fn row(member: &Member) -> [String; 9] {
    let unknown = || "-".to_owned();
    let subscriptions = |info: &RunningInfo| {
        let subscriptions =
            info.subscriptions.iter().map(|(topic, expression)| format!("{topic}: {expression}"));
        subscriptions.collect::<Vec<_>>().join("; ")
    };
    let figure = |read: fn(&RunningInfo) -> Option<f64>| {
        member.running_info.as_ref().and_then(read).map_or_else(unknown, |value| format!("{value:.1}"))
    };

    [
        member.id.clone(),
        member.addresses.first().cloned().unwrap_or_default(),
        member.language.clone(),
        version(member.version),
        member.running_info.as_ref().map_or_else(unknown, subscriptions),
        member.running_info.as_ref().map_or_else(unknown, |info| info.queues.len().to_string()),
        figure(|info| info.consumed_per_second),
        figure(|info| info.failed_per_second),
        figure(|info| info.processing_ms),
    ]
}

/// Formats a client's version number as a release (see "Versions" in docs/internals/protocol.md). Since 4.1.0 each minor version
/// has twenty numbers, two per patch: the snapshot, then the release.
fn version(number: i32) -> String {
    const BEFORE_4_1_0: i32 = 213;
    if number < BEFORE_4_1_0 + 19 {
        return format!("before 4.1 ({number})");
    }
    let number = number - BEFORE_4_1_0;
    let (number, snapshot) = if number % 2 == 0 { (number, "") } else { (number + 1, "-SNAPSHOT") };
    let (minor, patch) = (number / 20, number % 20 / 2);
    format!("{}.{}.{patch}{snapshot}", 4 + minor / 10, minor % 10)
}

/// Returns warnings about client configurations that lose or duplicate messages.
fn warnings(members: &Members) -> Vec<String> {
    let mut warnings = Vec::new();
    for (topic, subscriptions) in members.inconsistent_subscriptions() {
        let variants: Vec<String> =
            subscriptions.iter().map(|(expression, ids)| describe_subscription(*expression, ids)).collect();
        warnings.push(format!(
            "consumers subscribe differently to topic {topic}, so some miss messages: {}; give all the same \
             subscriptions, or separate consumer groups",
            variants.join(", ")
        ));
    }
    warnings.extend(members.shared_ids.iter().map(|id| {
        format!("several consumers have the client ID {id} at once and read the same queues; give each its own instance name")
    }));
    warnings
}

fn describe_subscription(expression: Option<&str>, ids: &[&str]) -> String {
    /// Maximum number of client ids listed; the rest are only counted.
    const MAX_LISTED: usize = 3;
    let mut by = ids.iter().take(MAX_LISTED).copied().collect::<Vec<_>>().join(", ");
    if ids.len() > MAX_LISTED {
        by.push_str(&format!(" and {} more", ids.len() - MAX_LISTED));
    }
    match expression {
        Some(expression) => format!("\"{expression}\" by {by}"),
        None => format!("not at all by {by}"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn version_numbers_map_to_java_releases() {
        let cases = [
            (479, "5.3.3"),
            (413, "5.0.0"),
            (409, "4.9.8"),
            (401, "4.9.4"),
            (393, "4.9.0"),
            (232, "4.1.0-SNAPSHOT"),
            (233, "4.1.0"),
            (317, "4.5.2"),
            (62, "before 4.1 (62)"),
        ];
        for (number, expected) in cases {
            assert_eq!(version(number), expected);
        }
    }

    #[test]
    fn warning_names_topic_subscriptions_and_remedy() {
        let member = |id: &str, expression: &str| Member {
            id: id.to_owned(),
            running_info: Some(RunningInfo {
                subscriptions: BTreeMap::from([("orders".to_owned(), expression.to_owned())]),
                ..RunningInfo::default()
            }),
            ..Member::default()
        };
        let same = ["a", "b", "c", "d"].map(|id| member(id, "*"));
        let mut members = Members { members: same.into(), ..Members::default() };
        assert_eq!(warnings(&members), Vec::<String>::new());
        members.members.push(member("e", "paid"));
        members.shared_ids.insert("a".to_owned());
        let expected = [
            "consumers subscribe differently to topic orders, so some miss messages: \"*\" by a, b, c and 1 more, \
             \"paid\" by e; give all the same subscriptions, or separate consumer groups",
            "several consumers have the client ID a at once and read the same queues; give each its own instance name",
        ];
        assert_eq!(warnings(&members), expected);
    }
}
