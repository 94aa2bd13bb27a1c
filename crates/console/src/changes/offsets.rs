//! Changes to a consumer group's offsets: reset them, or copy them from another group.

use admin::groups::Groups;
use admin::groups::requests::{self, Target};
use admin::groups::reset::{OffsetChange, Plan, ResetRequest, ResetTarget};
use admin::guards::check_reset_time;
use client::broker::{Queue, commit_offset};
use client::now_ms;
use protocol::codes::ResponseCode;
use protocol::names::MAX_GROUP;

use super::{Change, Outcome, Preview, name};
use crate::context::RequestContext;
use crate::problem::{Problem, Result};
use crate::reading::Reader;
use crate::text::{Text, t};
use crate::url;
use crate::view::{pluralize, with_separators};

pub async fn reset(ctx: &RequestContext) -> Result<Change> {
    let (group, reader) = (name(ctx, "group", MAX_GROUP)?, ctx.reader().clone());
    reader.check_group(&group).await?;
    let time = ctx.fields.time("time")?.zip(ctx.fields.describe_time("time")?);
    let (reset_target, target, title) = match (ctx.fields.required("to")?, time) {
        ("earliest", _) => (
            ResetTarget::Earliest,
            Target::Time(0),
            t!("Reset {group} to the oldest message", "将 {group} 的消费位点重置到最早的消息"),
        ),
        ("latest", _) => (
            ResetTarget::Latest,
            Target::End,
            t!("Reset {group} to the end", "将 {group} 的消费位点重置到最新位点"),
        ),
        ("time", Some((ms, time))) if check_reset_time(ms, now_ms()).is_err() => {
            return Err(Problem::invalid(t!(
                "time is {time}, which is in the future, so every unread message would be skipped",
                "{time} 是将来的时间，重置到该时间会跳过所有未消费的消息"
            )));
        }
        ("time", Some((ms, time))) => (
            ResetTarget::Time(ms),
            Target::Time(ms),
            t!("Reset {group} to {time}", "将 {group} 的消费位点重置到 {time}"),
        ),
        _ => {
            return Err(Problem::invalid(t!(
                "give a time, or reset to earliest or latest",
                "请填写时间，或重置到最早位点、最新位点"
            )));
        }
    };
    let topic = ctx.fields.get("topic").map(str::to_owned);
    let request = ResetRequest::new(&group, reset_target, topic);
    let plan = Groups::new(reader.routes.clone()).plan_reset(&request).await?;
    let mut preview = preview(title, &group, &plan)?;
    if reset_target == ResetTarget::Latest {
        preview.dangerous = true;
        preview.effects.push(t!(
            "Messages that arrive before you confirm are skipped too.",
            "确认之前新到达的消息也会被跳过。"
        ));
    }
    preview.with_work(async move {
        let mut outcomes = Vec::new();
        for moves in plan
            .moves
            .chunk_by(|a, b| (&a.from.topic, &a.from.broker_name) == (&b.from.topic, &b.from.broker_name))
        {
            let offsets = reset_topic(&reader, &group, moves, target).await;
            for change in moves {
                let missing =
                    || Problem::conflict(t!("the broker did not reset this queue", "Broker 未重置该队列"));
                let offset = offsets
                    .clone()
                    .and_then(|offsets| offsets.get(&change.from.queue_id).copied().ok_or_else(missing));
                // The old offset is included, so that the change can be reverted from the audit log.
                let detail = offset.map(|offset| {
                    t!("from {old} to {offset}", "从 {old} 改为 {offset}", old = change.from.oldest())
                });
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
        return Err(Problem::invalid(t!(
            "from is {from}, the consumer group itself; name another one",
            "来源 {from} 就是该消费者组本身，请填写其他消费者组"
        )));
    }
    ctx.reader().check_group(&from).await?;
    ctx.reader().check_group(&group).await?;
    let groups = Groups::new(ctx.reader().routes.clone());
    let plan = groups.plan_copy(&from, &group, None).await?;
    let mut preview = preview(
        t!("Copy the offsets of {from} to {group}", "将 {from} 的消费位点复制到 {group}"),
        &group,
        &plan,
    )?;
    preview.effects.push(t!(
        "The offsets are those that {from} has when you confirm.",
        "复制的是确认时 {from} 的消费位点。"
    ));
    let brokers = ctx.reader().cluster().await?.brokers.clone();
    preview.with_work(async move {
        let mut outcomes = Vec::from_iter(skipped_brokers(&plan));
        for broker in &brokers {
            let part = plan.on(&broker.name);
            if !part.moves.is_empty() {
                outcomes.push(Outcome::of(
                    Text::verbatim(&broker.name),
                    groups.copy(&from, &group, &part).await.map(|()| t!("copied", "已复制")),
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

fn preview(title: Text, group: &str, plan: &Plan) -> Result<Preview> {
    if plan.moves.is_empty() {
        return Err(Problem::conflict(t!(
            "there are no offsets to change: the consumer group has not consumed such a topic",
            "没有可修改的消费位点：该消费者组尚未消费过相应的主题"
        )));
    }
    let mut effects = vec![t!(
        "{again} will be delivered again, and {skipped} skipped.",
        "将重新投递 {again}，跳过 {skipped} 条。",
        again = pluralize(plan.replayed(), t!("message", "条消息")),
        skipped = with_separators(plan.skipped())
    )];
    effects.extend(plan.without_master.iter().map(|broker| {
        t!(
            "{broker} has no master, so its offsets are not changed.",
            "{broker} 没有主节点，其上的消费位点不会改变。"
        )
    }));
    let row = |change: &OffsetChange| {
        let numbers = [change.from.oldest(), change.to, change.replayed(), change.skipped()];
        [queue_label(change)].into_iter().chain(numbers.map(with_separators).map(Text::verbatim)).collect()
    };
    Ok(Preview {
        title,
        effects,
        columns: vec![
            t!("Queue", "队列"),
            t!("Offset", "当前位点"),
            t!("New offset", "新位点"),
            t!("Redelivered", "重新投递"),
            t!("Skipped", "跳过"),
        ],
        rows: plan.moves.iter().map(row).collect(),
        dangerous: plan.skipped() > 0,
        path: url::path(&["groups", group]),
    })
}

fn skipped_brokers(plan: &Plan) -> impl Iterator<Item = Outcome> {
    let failed = || Err::<Text, _>(Problem::conflict(t!("it has no master", "没有主节点")));
    plan.without_master.iter().map(move |broker| Outcome::of(Text::verbatim(broker), failed()))
}

fn queue_label(change: &OffsetChange) -> Text {
    Text::verbatim(format_args!(
        "{} / {} / {}",
        change.from.topic, change.from.broker_name, change.from.queue_id
    ))
}
