//! The archive in `gantry status`, as the operator or `gantry up` reports it.

use admin::format;
use admin::health::Row;
use manifest::cluster::status::{ArchiveGroupStatus, ArchiveRole, ArchiveStatus};
use serde::Serialize;

use crate::output;
use crate::table::table;

/// Formats a table with one row per broker group.
pub fn text(archive: &ArchiveStatus) -> String {
    const HEADER: [&str; 8] =
        ["ARCHIVE OF", "ROLE", "PRIMARY SITE", "RESTORABLE FROM", "TO", "GAPS", "STATE", "MESSAGE"];
    let cell = |text: Option<&str>| text.unwrap_or("-").to_owned();
    let mut table = table(HEADER, usize::MAX);
    for group in &archive.groups {
        let is_up_to_date = group.role == ArchiveRole::Primary && group.claim.is_some();
        let lag = group.lag_seconds.map(|seconds| format!("over {} behind", format::time(seconds * 1_000)));
        table.add_row([
            group.name.clone(),
            group.role.as_str().to_owned(),
            cell(group.primary_site.as_deref().filter(|site| !site.is_empty())),
            cell(group.restorable_from.as_deref()),
            cell(group.restorable_to.as_deref()),
            group.gaps.unwrap_or(0).to_string(),
            cell(group.reason.as_deref().or(is_up_to_date.then_some("UpToDate"))),
            group.message.clone().or(lag).unwrap_or_default(),
        ]);
    }
    table.to_string()
}

/// Returns one line of JSON per registered broker, with the archive of its broker group. A broker group that reads its
/// archive has no registered broker, and gets one line too.
pub fn json_lines(rows: &[Row], archive: Option<&ArchiveStatus>) -> serde_json::Result<Vec<String>> {
    #[derive(Serialize)]
    struct Line<'a> {
        #[serde(flatten)]
        row: &'a Row,
        #[serde(skip_serializing_if = "Option::is_none")]
        archive: Option<&'a ArchiveGroupStatus>,
    }
    let groups = archive.map_or(&[][..], |archive| &archive.groups);
    let following = groups.iter().filter(|group| rows.iter().all(|row| row.group != group.name));
    let following = following.filter_map(|group| {
        let role = match group.role {
            ArchiveRole::Standby => "standby",
            ArchiveRole::Restoring => "restoring",
            ArchiveRole::Primary => return None,
        };
        Some(Row { group: group.name.clone(), role, ..Row::default() })
    });
    let following: Vec<Row> = following.collect();
    let line =
        |row| output::to_json(&Line { row, archive: groups.iter().find(|group| group.name == row.group) });
    rows.iter().chain(&following).map(line).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn table_shows_the_range_and_the_state_of_each_broker_group() {
        let (from, to) = ("2030-01-01T00:00:00Z", "2030-01-02T00:00:00Z");
        let groups = json!([
            { "index": 0, "name": "a", "claim": "c", "restorableFrom": from, "restorableTo": to, "gaps": 1 },
            { "index": 1, "name": "b", "role": "Standby", "primarySite": "bonn", "reason": "Standby", "lagSeconds": 240 },
        ]);
        let expected = "\
ARCHIVE OF  ROLE     PRIMARY SITE  RESTORABLE FROM       TO                    GAPS  STATE     MESSAGE
a           Primary  -             2030-01-01T00:00:00Z  2030-01-02T00:00:00Z  1     UpToDate
b           Standby  bonn          -                     -                     0     Standby   over 4 m 0 s behind";
        assert_eq!(text(&serde_json::from_value(json!({ "groups": groups })).unwrap()), expected);
    }
}
