//! Changes to a consumer group's offsets: reset them, or copy them from another group.

use client::broker::{Queue, commit_offset};
use client::format::utc;
use client::groups::Groups;
use client::groups::requests::{self, Target};
use client::groups::reset::{OffsetChange, Plan, ResetRequest, ResetTarget};
use client::guards::check_reset_time;
use client::now_ms;
use protocol::codes::ResponseCode;
use protocol::names::MAX_GROUP;

use super::{Change, Outcome, Preview, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::url;
use crate::view::{pluralize, with_separators};

pub async fn reset(ctx: &RequestContext) -> Result<Change> {
    let (group, reader) = (name(ctx, "group", MAX_GROUP)?, ctx.reader().clone());
    reader.check_group(&group).await?;
    let (reset_target, target, description) = match (ctx.fields.required("to")?, ctx.fields.time("time")?) {
        ("earliest", _) => (ResetTarget::Earliest, Target::Time(0), "the oldest message".to_owned()),
        ("latest", _) => (ResetTarget::Latest, Target::End, "the end".to_owned()),
        ("time", Some(ms)) if check_reset_time(ms, now_ms()).is_err() => {
            return Err(Problem::invalid(format!(
                "time is {}, which is in the future; give it in UTC",
                utc(ms)
            )));
        }
        ("time", Some(ms)) => (ResetTarget::Time(ms), Target::Time(ms), utc(ms)),
        _ => return Err(Problem::invalid("give a time, or reset to earliest or latest")),
    };
    let topic = ctx.fields.get("topic").map(str::to_owned);
    let request = ResetRequest::new(&group, reset_target, topic);
    let plan = Groups::new(reader.routes.clone()).plan_reset(&request).await?;
    let mut preview = preview(format!("Reset {group} to {description}"), &group, &plan)?;
    if reset_target == ResetTarget::Latest {
        preview.dangerous = true;
        preview.effects.push("Messages that arrive before you confirm are skipped too.".into());
    }
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for moves in plan
            .moves
            .chunk_by(|a, b| (&a.from.topic, &a.from.broker_name) == (&b.from.topic, &b.from.broker_name))
        {
            let offsets = reset_topic(&reader, &group, moves, target).await;
            for change in moves {
                let missing = || Problem::conflict("the broker did not move this queue");
                let offset = offsets
                    .clone()
                    .and_then(|offsets| offsets.get(&change.from.queue_id).copied().ok_or_else(missing));
                // The old offset is included, so that the change can be reverted from the audit log.
                let detail = offset.map(|offset| format!("from {} to {offset}", change.from.oldest()));
                outcomes.push(Outcome::of(queue_label(change), detail));
            }
        }
        outcomes.extend(skipped_brokers(&plan));
        outcomes
    })
}

pub async fn copy(ctx: &RequestContext) -> Result<Change> {
    let (from, group) = (name(ctx, "from", MAX_GROUP)?, name(ctx, "group", MAX_GROUP)?);
    if from == group {
        return Err(Problem::invalid(format!("from is {from}, the group itself; name another one")));
    }
    ctx.reader().check_group(&from).await?;
    ctx.reader().check_group(&group).await?;
    let groups = Groups::new(ctx.reader().routes.clone());
    let plan = groups.plan_copy(&from, &group, None).await?;
    let mut preview = preview(format!("Copy the offsets of {from} to {group}"), &group, &plan)?;
    preview.effects.push(format!("The offsets are those that {from} has when you confirm.").into());
    let brokers = ctx.reader().cluster().await?.brokers.clone();
    preview.with_work(async move {
        let mut outcomes = Vec::from_iter(skipped_brokers(&plan));
        for broker in &brokers {
            let part = plan.on(&broker.name);
            if !part.moves.is_empty() {
                outcomes.push(Outcome::of(
                    &broker.name,
                    groups.copy(&from, &group, &part).await.map(|()| "copied"),
                ));
            }
        }
        outcomes
    })
}

/// Resets one topic on one broker group, and returns the new offsets by queue.
async fn reset_topic(
    reader: &Reader,
    group: &str,
    moves: &[OffsetChange],
    target: Target,
) -> Result<std::collections::BTreeMap<i32, i64>> {
    let (topic, broker) = (&moves[0].from.topic, reader.broker(&moves[0].from.broker_name).await?);
    let reset = async |client| match requests::reset(&client, group, topic, target).await {
        // RocketMQ 4 resets offsets by notifying the consumers. If none is online, commit the offsets directly.
        Err(error) if error.response_code() == Some(ResponseCode::CONSUMER_NOT_ONLINE) => {
            for change in moves {
                commit_offset(&client, group, Queue { topic, id: change.from.queue_id }, change.to).await?;
            }
            Ok(moves.iter().map(|change| (change.from.queue_id, change.to)).collect())
        }
        response => response,
    };
    Ok(broker.call_master(reader.connections(), "reset offsets", reset).await?)
}

fn preview(title: String, group: &str, plan: &Plan) -> Result<Preview> {
    if plan.moves.is_empty() {
        return Err(Problem::conflict("there are no offsets to move: the group has not read such a topic"));
    }
    let (again, skipped) = (plan.replayed(), plan.skipped());
    let mut effects = vec![format!(
        "{} will be delivered again, and {} skipped.",
        pluralize(again, "message"),
        with_separators(skipped)
    )];
    effects.extend(
        plan.without_master
            .iter()
            .map(|broker| format!("{broker} has no master: there the group stays where it is.")),
    );
    let row = |change: &OffsetChange| {
        [queue_label(change)]
            .into_iter()
            .chain(
                [change.from.oldest(), change.to, change.replayed(), change.skipped()].map(with_separators),
            )
            .map(Into::into)
            .collect()
    };
    Ok(Preview {
        title: title.into(),
        effects: effects.into_iter().map(Into::into).collect(),
        columns: ["Queue", "Offset", "New offset", "Redelivered", "Skipped"].map(Into::into).into(),
        rows: plan.moves.iter().map(row).collect(),
        dangerous: skipped > 0,
        path: url::path(&["groups", group]),
    })
}

fn skipped_brokers(plan: &Plan) -> impl Iterator<Item = Outcome> {
    plan.without_master
        .iter()
        .map(|broker| Outcome::of(broker, Err::<&str, _>(Problem::conflict("it has no master"))))
}

fn queue_label(change: &OffsetChange) -> String {
    format!("{} / {} / {}", change.from.topic, change.from.broker_name, change.from.queue_id)
}
