//! `gantry group reset`, `skip` and `copy`: prints the planned offset changes, then applies them.

use anyhow::{anyhow, bail};
use client::groups::Groups;
use client::groups::moves::{Move, MoveError, Plan, Wish};
use client::routes::Routes;
use serde_json::json;

use crate::name_server::find_topic;
use crate::output::{self, Format};
use crate::table::table;

pub async fn reset(routes: &Routes, wish: &Wish, dry_run: bool, format: Format) -> anyhow::Result<()> {
    if let Some(topic) = &wish.topic {
        find_topic(routes, topic).await?;
    }
    let (groups, group) = (Groups::new(routes.clone()), &wish.group);
    let mut plan = groups.plan_reset(wish).await.map_err(with_remedy)?;
    if plan.moves.is_empty() {
        bail!(
            "consumer group {group} reads no such queue; gantry group describe {group} shows those that it reads"
        );
    }
    show_first(&plan, format)?;
    if !dry_run {
        groups.reset(wish, &mut plan).await?;
    }
    show_last(group, &plan, dry_run, format)
}

pub async fn copy(
    routes: &Routes,
    (from, to): (&str, &str),
    topic: Option<&str>,
    dry_run: bool,
    format: Format,
) -> anyhow::Result<()> {
    if from == to {
        bail!("{from} is one group; name another one that is to get its offsets");
    }
    if let Some(topic) = topic {
        find_topic(routes, topic).await?;
    }
    let groups = Groups::new(routes.clone());
    let plan = groups.plan_copy(from, to, topic).await.map_err(with_remedy)?;
    if plan.moves.is_empty() {
        bail!(
            "consumer group {from} has no offsets to copy; gantry group describe {from} shows what it has read"
        );
    }
    show_first(&plan, format)?;
    if !dry_run {
        groups.copy(from, to, &plan).await?;
    }
    if plan.makes_group() {
        let made = if dry_run { "would be made" } else { "was made" };
        output::note(&format!(
            "gantry: consumer group {to} did not exist, and {made} with the settings of {from}"
        ));
    }
    show_last(to, &plan, dry_run, format)
}

fn with_remedy(error: MoveError) -> anyhow::Error {
    match error {
        // Its causes have remedies of their own.
        MoveError::Admin(error) => error.into(),
        MoveError::NoBroker { .. } => error.into(),
        MoveError::NoGroup(_) => anyhow!("{error}; gantry group list shows those that do"),
        MoveError::Broadcasting(_) => anyhow!("{error}; set where they begin in the consumers themselves"),
        MoveError::Outside { .. } => anyhow!("{error}; --topic, --broker and --queue choose one queue"),
    }
}

/// Prints the plan before applying it, so that the user has the previous offsets to undo the change.
fn show_first(plan: &Plan, format: Format) -> anyhow::Result<()> {
    if format == Format::Json {
        return Ok(());
    }
    let header = ["TOPIC", "BROKER", "QUEUE", "OFFSET", "NEW OFFSET", "AGAIN", "SKIPPED"];
    let mut table = table(header, 2);
    for one in &plan.moves {
        table.add_row([
            one.from.topic.clone(),
            one.from.broker_name.clone(),
            one.from.queue_id.to_string(),
            one.from.committed.map_or_else(|| "-".to_owned(), |offset| offset.to_string()),
            one.to.to_string(),
            one.again().to_string(),
            one.skipped().to_string(),
        ]);
    }
    output::line(&table.trim_fmt())?;
    Ok(())
}

fn show_last(group: &str, plan: &Plan, dry_run: bool, format: Format) -> anyhow::Result<()> {
    match format {
        Format::Text => output::line(&outcome(group, &plan.moves, dry_run))?,
        Format::Json => plan.moves.iter().try_for_each(|one| {
            output::json(&json!({
                "group": group, "topic": one.from.topic, "broker": one.from.broker_name, "queue": one.from.queue_id,
                "offset": one.from.committed, "new_offset": one.to, "again": one.again(), "skipped": one.skipped(),
                "dry_run": dry_run,
            }))
        })?,
    }
    if !plan.without_master.is_empty() {
        output::note(&format!(
            "gantry: no master is registered of {}: there the group stays where it is; do it again when it is back",
            plan.without_master.join(", ")
        ));
    }
    Ok(())
}

fn outcome(group: &str, moves: &[Move], dry_run: bool) -> String {
    let again: i64 = moves.iter().map(Move::again).sum();
    let skipped: i64 = moves.iter().map(Move::skipped).sum();
    match dry_run {
        true => format!("{again} messages would come again, {skipped} would be skipped; nothing is changed"),
        false => format!(
            "consumer group {group} goes on there: {again} messages come again, {skipped} are skipped"
        ),
    }
}

#[cfg(test)]
mod tests {
    use client::groups::Position;

    use super::*;

    #[test]
    fn the_outcome_counts_over_all_queues_and_says_whether_anything_has_changed() {
        let one = |committed, to| Move {
            from: Position {
                topic: "T".to_owned(),
                broker_name: "b".to_owned(),
                queue_id: 0,
                committed: Some(committed),
                min_offset: 0,
                max_offset: 20,
            },
            to,
        };
        let moves = [one(10, 5), one(10, 20), one(3, 1)];
        assert_eq!(
            outcome("G", &moves, true),
            "7 messages would come again, 10 would be skipped; nothing is changed"
        );
        assert_eq!(
            outcome("G", &moves, false),
            "consumer group G goes on there: 7 messages come again, 10 are skipped"
        );
    }
}
