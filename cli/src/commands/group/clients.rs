//! `gantry group clients`: lists a group's members. Warns about inconsistent subscriptions, because brokers apply the
//! latest one to the whole group and the other members lose messages.

use anyhow::bail;
use client::groups::Groups;
use client::groups::members::{Doing, Member, Members};
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use serde_json::json;

use crate::output::{self, Format};
use crate::table::table;

pub async fn show(groups: &Groups, group: &str, format: Format) -> anyhow::Result<()> {
    let members = groups.members(group).await?;
    if members.members.is_empty() {
        let described = groups.describe(group).await?;
        if described.settings.is_empty() && described.queues.is_empty() {
            bail!("consumer group {group} does not exist; gantry group list shows those that do");
        }
    }
    match format {
        Format::Json => members.members.iter().try_for_each(|member| {
            output::json(&json!({
                "group": group, "client": member.id, "addresses": member.addresses, "language": member.language,
                "version": version(member.version), "subscriptions": member.doing.as_ref().map(|doing| &doing.subscriptions),
                "queues": member.doing.as_ref().map(|doing| doing.queues.len()),
            }))
        })?,
        Format::Text => {
            output::line(&who(&members))?;
            if !members.members.is_empty() {
                let mut table = table(["CLIENT", "ADDRESS", "LANGUAGE", "VERSION", "SUBSCRIPTIONS", "QUEUES"], 5);
                members.members.iter().for_each(|member| _ = table.add_row(row(member)));
                output::line(&table.trim_fmt())?;
            }
        }
    }
    faults(&members).iter().for_each(|fault| output::note(&format!("gantry: {fault}")));
    Ok(())
}

/// Describes the number of members and their consumption mode.
pub fn who(members: &Members) -> String {
    let count = match members.members.len() {
        0 => return "nobody is connected".to_owned(),
        1 => "1 member is connected".to_owned(),
        count => format!("{count} members are connected"),
    };
    let way = match members.consume_type {
        ConsumeType::ConsumeActively => "pulls when it wants",
        ConsumeType::ConsumePassively => "gets messages as they come",
        ConsumeType::ConsumePop => "pops messages",
    };
    match members.message_model {
        MessageModel::Clustering => format!("{count}; the group shares its messages and {way}"),
        MessageModel::Broadcasting => format!("{count}; each gets every message and keeps its own offsets"),
    }
}

fn row(member: &Member) -> [String; 6] {
    let unknown = || "-".to_owned();
    let wishes = |doing: &Doing| {
        let wishes = doing.subscriptions.iter().map(|(topic, wish)| format!("{topic}: {wish}"));
        wishes.collect::<Vec<_>>().join("; ")
    };
    [
        member.id.clone(),
        member.addresses.first().cloned().unwrap_or_default(),
        member.language.clone(),
        version(member.version),
        member.doing.as_ref().map_or_else(unknown, wishes),
        member.doing.as_ref().map_or_else(unknown, |doing| doing.queues.len().to_string()),
    ]
}

/// Formats a client's version number as a release (see "Versions" in docs/protocol.md). Since 4.1.0 each minor version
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

/// Says what keeps the group from getting all of its messages once.
fn faults(members: &Members) -> Vec<String> {
    let mut faults = Vec::new();
    for (topic, wishes) in members.disagreements() {
        let said: Vec<String> = wishes.iter().map(|(wish, ids)| wanted(*wish, ids)).collect();
        faults.push(format!(
            "members subscribe differently to topic {topic}, and messages are lost to some: {}; give all the same \
             subscriptions, or groups of their own",
            said.join(", ")
        ));
    }
    faults.extend(members.shared_ids.iter().map(|id| {
        format!("several members have the client id {id} at once and read the same queues; give each its own instance name")
    }));
    faults
}

fn wanted(wish: Option<&str>, ids: &[&str]) -> String {
    /// Maximum number of client ids listed; the rest are only counted.
    const NAMED: usize = 3;
    let mut by = ids.iter().take(NAMED).copied().collect::<Vec<_>>().join(", ");
    if ids.len() > NAMED {
        by.push_str(&format!(" and {} more", ids.len() - NAMED));
    }
    match wish {
        Some(wish) => format!("\"{wish}\" by {by}"),
        None => format!("not at all by {by}"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn versions_are_those_of_javas_releases() {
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
    fn a_fault_names_the_topic_what_each_wants_and_the_remedy() {
        let member = |id: &str, wish: &str| Member {
            id: id.to_owned(),
            doing: Some(Doing {
                subscriptions: BTreeMap::from([("orders".to_owned(), wish.to_owned())]),
                ..Doing::default()
            }),
            ..Member::default()
        };
        let same = ["a", "b", "c", "d"].map(|id| member(id, "*"));
        let mut members = Members { members: same.into(), ..Members::default() };
        assert_eq!(faults(&members), Vec::<String>::new());
        members.members.push(member("e", "paid"));
        members.shared_ids.insert("a".to_owned());
        let expected = [
            "members subscribe differently to topic orders, and messages are lost to some: \"*\" by a, b, c and 1 more, \
             \"paid\" by e; give all the same subscriptions, or groups of their own",
            "several members have the client id a at once and read the same queues; give each its own instance name",
        ];
        assert_eq!(faults(&members), expected);
    }
}
