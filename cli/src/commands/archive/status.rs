//! `gantry archive status`: one row per broker group, from its master or from the storage.

use std::collections::BTreeMap;

use admin::broker_groups::broker_groups;
use admin::format;
use anyhow::ensure;
use archive::inventory::Items;
use archive::survey::Survey;
use archive::target::format_time;
use archive::{Archive, Group, keys, stranded};
use protocol::bodies::archive::{ArchiveKey, ArchiveReason, ArchiveStatus, Undeleted};
use serde::Serialize;
use serde_json::json;

use crate::expected::warn_if_partial;
use crate::output::{self, Format};
use crate::table::table;
use crate::{exit, name_server, storage, target, time};

/// What only one of the two sources knows is `None` for the other.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    owner: Option<String>,
    site: Option<String>,
    claim: Option<String>,
    restorable_from_ms: Option<i64>,
    restorable_to_ms: Option<i64>,
    earlier_periods_ms: Vec<(i64, i64)>,
    /// In the storage, the age of the newest state.
    lag_ms: Option<u64>,
    bytes: u64,
    gaps: u64,
    held_bytes: Option<u64>,
    abandoned_timelines: Option<usize>,
    stranded_bytes: Option<u64>,
    /// By broker group, including removed ones.
    unsent_bytes: Option<BTreeMap<String, u64>>,
    handed_over_to: Option<String>,
    keys: Vec<ArchiveKey>,
    checked_ms: Option<i64>,
    undeleted: Option<Undeleted>,
    reason: Option<ArchiveReason>,
    problem: Option<String>,
}

/// Exits as degraded if a broker group reports a problem or does not respond.
pub async fn of_cluster(target: &target::Arguments, format: Format) -> anyhow::Result<()> {
    let routes = target.routes_of_cluster().await?;
    warn_if_partial(target, &routes).await;
    let (groups, mut rows, mut has_archive) = (broker_groups(&routes).await?, Vec::new(), false);
    name_server::warn_without_master(admin::broker_groups::without_master(&groups));
    for group in &groups {
        let ask = async |client| client::archive::status(&client).await;
        let status = group.call(routes.connections(), "read the archive's status", ask).await;
        has_archive |= !matches!(status, Ok(None));
        let failed = |problem| Row { problem: Some(problem), ..Row::default() };
        let row = match status {
            Ok(Some(status)) => reported(status),
            Ok(None) => failed("it has no archive".to_owned()),
            Err(error) => failed(format::error_chain(&error)),
        };
        rows.push(Row { name: group.name.clone(), ..row });
    }
    ensure!(has_archive, "the cluster has no archive; add spec.archive to its manifest");
    exit::ensure_healthy(&print(&rows, format)?)
}

fn reported(status: ArchiveStatus) -> Row {
    Row {
        owner: status.owner,
        site: status.primary_site.filter(|site| !site.is_empty()),
        claim: status.claim,
        restorable_from_ms: status.restorable_from_ms,
        restorable_to_ms: status.restorable_to_ms,
        earlier_periods_ms: status.earlier_periods_ms,
        unsent_bytes: status.unsent_bytes,
        keys: status.keys,
        checked_ms: status.checked_ms,
        undeleted: status.undeleted,
        lag_ms: status.lag_ms,
        bytes: status.bytes,
        gaps: status.gaps,
        held_bytes: Some(status.held_bytes),
        reason: status.reason,
        problem: status.reason.map(|reason| format!("{reason:?}: {}", status.message)),
        ..Row::default()
    }
}

pub async fn of_storage(archive: &Archive, format: Format) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for group in storage::groups(archive, None).await? {
        let row = match stored(&group).await {
            Err(error @ archive::Error::Damaged(_)) => {
                Row { reason: Some(error.reason()), problem: Some(error.to_string()), ..Row::default() }
            }
            row => row?,
        };
        rows.push(Row { name: group.name().to_owned(), ..row });
    }
    super::ensure_no_problems(&print(&rows, format)?)
}

async fn stored(group: &Group) -> archive::Result<Row> {
    let bar = storage::byte_progress().with_message(group.name().to_owned());
    let survey = Survey::take(group, &mut |done, total| storage::advance(&bar, done, total)).await?;
    let surveyed = survey.conclude().await?;

    let state = &surveyed.state;
    let current = state.ownership();
    let problem = surveyed.problem();
    let (restorable_from_ms, restorable_to_ms) = surveyed.assessment.newest_ms();
    let (_, bytes) = Items::of(state).totals();
    Ok(Row {
        owner: current.map(|current| current.claim.owner.clone()),
        site: current.map(|current| current.claim.site.clone()).filter(|site| !site.is_empty()),
        claim: current.map(archive::state::Ownership::token),
        restorable_from_ms,
        restorable_to_ms,
        earlier_periods_ms: surveyed.assessment.earlier_ms(),
        lag_ms: restorable_to_ms.map(|to_ms| (client::now_ms() - to_ms).max(0) as u64),
        bytes,
        keys: keys::usage(state, group.codec()),
        reason: problem.as_ref().map(archive::Error::reason),
        problem: problem.map(|problem| problem.to_string()),
        gaps: state.timeline.gaps().count() as u64,
        abandoned_timelines: Some(state.abandoned.len()),
        stranded_bytes: Some(stranded::list(group).await?.iter().map(|object| object.bytes).sum()),
        handed_over_to: current.and_then(|current| current.handed_over_to.clone()),
        ..Row::default()
    })
}

/// Prints the rows and returns their problems.
fn print(rows: &[Row], format: Format) -> anyhow::Result<Vec<String>> {
    let problems = rows.iter().filter_map(|row| Some(format!("{}: {}", row.name, row.problem.as_ref()?)));
    if format == Format::Json {
        output::json(&json!({ "groups": rows }))?;
        return Ok(problems.collect());
    }
    let size = |bytes: u64| format::bytes(bytes as i64);
    let mut lines = table(
        ["BROKER GROUP", "OWNER", "SITE", "RESTORABLE FROM", "RESTORABLE TO", "LAG", "SIZE", "GAPS"],
        5,
    );
    for row in rows {
        let is_known = row.claim.is_some();
        let cells = [
            Some(row.name.clone()),
            row.owner.clone(),
            row.site.clone(),
            row.restorable_from_ms.map(time::format),
            row.restorable_to_ms.map(time::format),
            row.lag_ms.map(|ms| format::time(ms as i64)),
            is_known.then(|| size(row.bytes)),
            is_known.then(|| row.gaps.to_string()),
        ];
        lines.add_row(cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())));
    }
    lines.print()?;
    for row in rows {
        notes(row).iter().try_for_each(|note| output::line(&format!("{}: {note}", row.name)))?;
    }
    Ok(problems.collect())
}

fn notes(row: &Row) -> Vec<String> {
    let mut notes = Vec::new();
    for (from_ms, to_ms) in &row.earlier_periods_ms {
        notes.push(format!("also restorable from {} to {}", format_time(*from_ms), format_time(*to_ms)));
    }
    if let Some(site) = &row.handed_over_to {
        notes.push(format!("handed over to site {site}, which has not taken over"));
    }
    if let Some(number) = row.abandoned_timelines.filter(|number| *number > 0) {
        let timelines = format::count(number as i64, "abandoned timeline");
        notes.push(format!(
            "{timelines}: the log continued from an earlier point, and the times after it can still be restored"
        ));
    }

    let stranded: u64 = row.unsent_bytes.iter().flat_map(BTreeMap::values).chain(&row.stranded_bytes).sum();
    if stranded > 0 {
        let size = format::bytes(stranded as i64);
        notes.push(format!("{size} of stranded messages; gantry restore --stranded sends them again"));
    }
    if let Some(Undeleted { objects, message }) = &row.undeleted {
        let objects = format::count(*objects as i64, "unused object");
        notes.push(format!("the storage has not deleted at least {objects}: {message}"));
    }

    let has_key_file = row.keys.iter().any(|key| key.position.is_some());
    for ArchiveKey { id, position, objects } in &row.keys {
        let place = match position {
            Some(position) => format!(" (number {position} in the key file)"),
            None if has_key_file => " (not in the key file)".to_owned(),
            None => String::new(),
        };
        let usage = match objects {
            0 if stranded > 0 => "may be in use by stranded messages".to_owned(),
            0 => "is not in use".to_owned(),
            _ => format!("is in use by {}", format::count(*objects as i64, "object")),
        };
        notes.push(format!("key {id}{place} {usage}"));
    }
    notes
}
