//! Changes to a consumer group's offsets: reset them, or copy them from another group.

use client::broker::{Queue, commit_offset};
use client::groups::Groups;
use client::groups::moves::{Goal, Move, Plan, Wish};
use client::groups::requests::{self, Target};
use client::words::utc;
use protocol::codes::ResponseCode;
use protocol::names::MAX_GROUP;

use super::{Change, Outcome, Preview, name};
use crate::history::now_ms;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::url;
use crate::view::{counted, digits};
use crate::visit::Visit;

pub async fn reset(visit: &Visit) -> Result<Change> {
    let (group, reader) = (name(visit, "group", MAX_GROUP)?, visit.reader().clone());
    reader.check_group(&group).await?;
    let (goal, target, words) = match (visit.fields.required("to")?, visit.fields.time("time")?) {
        ("earliest", _) => (Goal::Earliest, Target::Time(0), "the oldest message".to_owned()),
        ("latest", _) => (Goal::Latest, Target::End, "the end".to_owned()),
        // Reject future times: a local time east of UTC, entered by mistake, would skip all messages.
        ("time", Some(ms)) if ms > now_ms() => {
            return Err(Problem::invalid(format!(
                "time is {}, which is in the future; give it in UTC",
                utc(ms)
            )));
        }
        ("time", Some(ms)) => (Goal::Time(ms), Target::Time(ms), utc(ms)),
        _ => return Err(Problem::invalid("give a time, or reset to earliest or latest")),
    };
    let topic = visit.fields.get("topic").map(str::to_owned);
    let wish = Wish { group: group.clone(), goal, topic, broker_name: None, queue_id: None, retries: false };
    let plan = Groups::new(reader.routes.clone()).plan_reset(&wish).await?;
    let mut preview = preview(format!("Reset {group} to {words}"), &group, &plan)?;
    if goal == Goal::Latest {
        preview.dangerous = true;
        preview.effects.push("Messages that arrive before you confirm are skipped too.".to_owned());
    }
    preview.then(async move {
        let mut outcomes = Vec::new();
        for moves in plan
            .moves
            .chunk_by(|a, b| (&a.from.topic, &a.from.broker_name) == (&b.from.topic, &b.from.broker_name))
        {
            let offsets = reset_topic(&reader, &group, moves, target).await;
            for one in moves {
                let missing = || Problem::conflict("the broker did not move this queue");
                outcomes.push(outcome(
                    one,
                    offsets
                        .clone()
                        .and_then(|offsets| offsets.get(&one.from.queue_id).copied().ok_or_else(missing)),
                ));
            }
        }
        outcomes.extend(left_out(&plan));
        outcomes
    })
}

pub async fn copy(visit: &Visit) -> Result<Change> {
    let (from, group) = (name(visit, "from", MAX_GROUP)?, name(visit, "group", MAX_GROUP)?);
    if from == group {
        return Err(Problem::invalid(format!("from is {from}, the group itself; name another one")));
    }
    visit.reader().check_group(&from).await?;
    visit.reader().check_group(&group).await?;
    let groups = Groups::new(visit.reader().routes.clone());
    let plan = groups.plan_copy(&from, &group, None).await?;
    let mut preview = preview(format!("Copy the offsets of {from} to {group}"), &group, &plan)?;
    preview.effects.push(format!("The offsets are those that {from} has when you confirm."));
    let brokers = visit.reader().cluster().await?.brokers.clone();
    preview.then(async move {
        let mut outcomes = Vec::from_iter(left_out(&plan));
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
    moves: &[Move],
    target: Target,
) -> Result<std::collections::BTreeMap<i32, i64>> {
    let (topic, broker) = (&moves[0].from.topic, reader.broker(&moves[0].from.broker_name).await?);
    let reset = async |client| match requests::reset(&client, group, topic, target).await {
        // RocketMQ 4 resets offsets by notifying the consumers. If none is online, commit the offsets directly.
        Err(error) if error.refusal() == Some(ResponseCode::CONSUMER_NOT_ONLINE) => {
            for one in moves {
                commit_offset(&client, group, Queue { topic, id: one.from.queue_id }, one.to).await?;
            }
            Ok(moves.iter().map(|one| (one.from.queue_id, one.to)).collect())
        }
        answer => answer,
    };
    Ok(broker.ask_master(reader.connections(), "reset offsets", reset).await?)
}

fn preview(title: String, group: &str, plan: &Plan) -> Result<Preview> {
    if plan.moves.is_empty() {
        return Err(Problem::conflict("there are no offsets to move: the group has not read such a topic"));
    }
    let (again, skipped) =
        (plan.moves.iter().map(Move::again).sum(), plan.moves.iter().map(Move::skipped).sum());
    let mut effects = vec![format!(
        "{} will be delivered again, and {} skipped.",
        counted(again, "message"),
        digits(skipped)
    )];
    effects.extend(
        plan.without_master
            .iter()
            .map(|broker| format!("{broker} has no master: there the group stays where it is.")),
    );
    let row = |one: &Move| {
        [place(one)]
            .into_iter()
            .chain([one.from.next(), one.to, one.again(), one.skipped()].map(digits))
            .collect()
    };
    Ok(Preview {
        title,
        effects,
        columns: &["Queue", "Offset", "New offset", "Again", "Skipped"],
        rows: plan.moves.iter().map(row).collect(),
        dangerous: skipped > 0,
        path: url::path(&["groups", group]),
    })
}

/// Names the old offset too: whoever regrets the change finds it in the audit log.
fn outcome(one: &Move, offset: Result<i64>) -> Outcome {
    Outcome::of(&place(one), offset.map(|offset| format!("from {} to {offset}", one.from.next())))
}

fn left_out(plan: &Plan) -> impl Iterator<Item = Outcome> {
    plan.without_master
        .iter()
        .map(|broker| Outcome::of(broker, Err::<&str, _>(Problem::conflict("it has no master"))))
}

fn place(one: &Move) -> String {
    format!("{} / {} / {}", one.from.topic, one.from.broker_name, one.from.queue_id)
}
