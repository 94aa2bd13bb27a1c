//! `gantry group reset`, `skip` and `copy`: prints the planned offset changes, then applies them.

use admin::format::count;
use admin::groups::Groups;
use admin::groups::reset::{OffsetChange, Plan, ResetError, ResetRequest, ResetTarget};
use anyhow::{anyhow, bail};
use clap::Args;
use client::routes::Routes;
use serde_json::json;

use crate::confirm::Confirm;
use crate::name_server::find_topic;
use crate::output::{self, Format};
use crate::table::table;

#[derive(Args, Clone, Copy)]
pub struct Safety {
    /// Shows what would change, and changes nothing
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub confirm: Confirm,
}

pub async fn reset(
    routes: &Routes,
    request: &ResetRequest,
    Safety { dry_run, confirm }: Safety,
    format: Format,
) -> anyhow::Result<()> {
    if let Some(topic) = &request.topic {
        find_topic(routes, topic).await?;
    }
    let (groups, group) = (Groups::new(routes.clone()), &request.group);
    let mut plan = groups.plan_reset(request).await.map_err(with_remedy)?;
    if plan.moves.is_empty() {
        bail!(
            "consumer group {group} reads no such queue; gantry group describe {group} shows those that it reads"
        );
    }
    print_plan(&plan, format)?;
    if !dry_run {
        let and_newer =
            if request.target == ResetTarget::Latest { ", and any that arrive until the reset" } else { "" };
        let warning = skip_warning(group, &plan).map(|warning| warning + and_newer);
        confirm.ask_if_any(&format!("Reset consumer group {group}"), warning.as_slice()).await?;
        groups.reset(request, &mut plan).await?;
    }
    print_result(group, &plan, dry_run, format)
}

pub async fn copy(
    routes: &Routes,
    (from, to): (&str, &str),
    topic: Option<&str>,
    Safety { dry_run, confirm }: Safety,
    format: Format,
) -> anyhow::Result<()> {
    if from == to {
        bail!("{from} is both source and target; name another target");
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
    print_plan(&plan, format)?;
    if !dry_run {
        // A new consumer group has no position to lose.
        let warning = skip_warning(to, &plan).filter(|_| {
            plan.moves.iter().any(|change| change.from.committed.is_some()) || !plan.creates_group()
        });
        confirm
            .ask_if_any(&format!("Replace the offsets of consumer group {to}"), warning.as_slice())
            .await?;
        groups.copy(from, to, &plan).await?;
    }
    if plan.creates_group() {
        let created = if dry_run { "would be created" } else { "was created" };
        output::note(&format!(
            "gantry: consumer group {to} did not exist, and {created} with the settings of {from}"
        ));
    }
    print_result(to, &plan, dry_run, format)
}

fn skip_warning(group: &str, plan: &Plan) -> Option<String> {
    (plan.skipped() > 0)
        .then(|| format!("consumer group {group} skips {}", count(plan.skipped(), "unread message")))
}

fn with_remedy(error: ResetError) -> anyhow::Error {
    match error {
        // These errors already include a remedy.
        ResetError::Admin(error) => error.into(),
        ResetError::NoBroker { .. } => error.into(),
        ResetError::FutureTime(_) => {
            anyhow!(
                "--to: {error}; give a local time with its zone, such as +08:00, or --to latest to skip them"
            )
        }
        ResetError::NoGroup(group) => super::no_group(&group),
        ResetError::Broadcasting(_) => anyhow!("{error}; set the start offsets in the consumers themselves"),
        ResetError::OffsetOutOfRange { .. } => {
            anyhow!("{error}; --topic, --broker and --queue choose one queue")
        }
    }
}

/// Prints the plan before applying it, so that the user has the previous offsets to undo the change.
fn print_plan(plan: &Plan, format: Format) -> anyhow::Result<()> {
    if format == Format::Json {
        return Ok(());
    }
    let header = ["TOPIC", "BROKER", "QUEUE", "OFFSET", "NEW OFFSET", "REDELIVERED", "SKIPPED"];
    let mut table = table(header, 2);
    for change in &plan.moves {
        table.add_row([
            change.from.topic.clone(),
            change.from.broker_name.clone(),
            change.from.queue_id.to_string(),
            change.from.resume_offset().map_or_else(|| "-".to_owned(), |offset| offset.to_string()),
            change.to.to_string(),
            change.replayed().to_string(),
            change.skipped().to_string(),
        ]);
    }
    table.print()?;
    Ok(())
}

fn print_result(group: &str, plan: &Plan, dry_run: bool, format: Format) -> anyhow::Result<()> {
    match format {
        Format::Text => output::line(&outcome(group, plan, dry_run))?,
        Format::Json => plan.moves.iter().try_for_each(|change| {
            output::json(&json!({
                "group": group, "topic": change.from.topic, "broker": change.from.broker_name, "queue": change.from.queue_id,
                "offset": change.from.resume_offset(), "new_offset": change.to, "again": change.replayed(), "skipped": change.skipped(),
                "dry_run": dry_run, "result": result(change, dry_run),
            }))
        })?,
    }
    if !plan.without_master.is_empty() {
        output::note(&format!(
            "gantry: no master is registered for {}: the offsets there are unchanged; repeat the command when it is back",
            plan.without_master.join(", ")
        ));
    }
    Ok(())
}

/// A first offset is a change, and so is the redelivery of messages in flight.
fn is_unchanged(change: &OffsetChange) -> bool {
    change.from.committed == Some(change.to) && change.from.in_flight == 0
}

fn result(change: &OffsetChange, dry_run: bool) -> &'static str {
    if is_unchanged(change) {
        "unchanged"
    } else if dry_run {
        "would change"
    } else {
        "changed"
    }
}

fn outcome(group: &str, plan: &Plan, dry_run: bool) -> String {
    let (again, skipped) = (count(plan.replayed(), "message"), plan.skipped());
    if dry_run {
        format!("{again} would be redelivered, {skipped} skipped; nothing is changed")
    } else if plan.moves.iter().all(is_unchanged) {
        format!("consumer group {group} was already at these offsets")
    } else {
        format!("consumer group {group} is reset: {again} will be redelivered, {skipped} skipped")
    }
}

#[cfg(test)]
mod tests {
    use admin::groups::Position;
    use admin::groups::reset::OffsetChange;

    use super::*;

    #[test]
    fn outcome_sums_all_queues_and_marks_a_dry_run() {
        let change = |committed, to| OffsetChange {
            from: Position {
                topic: "T".to_owned(),
                broker_name: "b".to_owned(),
                queue_id: 0,
                committed: Some(committed),
                oldest_in_flight: None,
                in_flight: 0,
                min_offset: 0,
                max_offset: 20,
            },
            to,
        };
        let mut plan = Plan::default();
        plan.moves = vec![change(10, 5), change(10, 20), change(3, 1)];
        assert_eq!(
            outcome("G", &plan, true),
            "7 messages would be redelivered, 10 skipped; nothing is changed"
        );
        assert_eq!(
            outcome("G", &plan, false),
            "consumer group G is reset: 7 messages will be redelivered, 10 skipped"
        );

        plan.moves = vec![change(10, 10)];
        assert_eq!(outcome("G", &plan, false), "consumer group G was already at these offsets");
        plan.moves[0].from.in_flight = 1;
        assert_eq!(result(&plan.moves[0], false), "changed");
    }
}
