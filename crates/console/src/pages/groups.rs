//! The consumer group list, and the page of one consumer group with its lag, its failures and a diagnosis.

use std::collections::BTreeSet;

use admin::groups::diagnosis::{Cause, FailureRate, Failures, Obstacle, diagnose, queue_of};
use admin::groups::list::Condition;
use admin::groups::members::{Member, Members};
use admin::groups::rates::Rates;
use admin::groups::{GroupDescription, Position, is_system_group};
use client::now_ms;
use maud::{Markup, html};
use protocol::bodies::heartbeat::MessageModel;
use protocol::bodies::message_queue::MessageQueue;
use protocol::bodies::subscriptions::LossCount;
use protocol::names::RETRY_PREFIX;
use serde_json::{Value, json};

use super::group_settings;
use crate::changes::owners::{GROUP, owner};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::groups::GroupSummary;
use crate::text::{Text, t};
use crate::url::encode;
use crate::view::chart::chart;
use crate::view::forms::{self, change, change_card, choose, required};
use crate::view::paging::{filter, paged};
use crate::view::{
    Tone, ago, amount, badge, card, count, elapsed, link, notice, or_unknown, rate, table, tiles,
};

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let all = ctx.reader().groups().await?;
    ctx.record_warnings(&all.warnings);
    let page = paged(&ctx.fields, &all.groups, |listed| &listed.group)?;
    let if_empty = if all.groups.is_empty() {
        t!(
            "No consumer groups yet. Start a consumer, or create one.",
            "暂无消费者组。请启动一个消费者，或新建消费者组。"
        )
    } else {
        t!("No consumer group matches the filter.", "没有名称匹配的消费者组。")
    };
    let columns = [
        t!("Consumer group", "消费者组"),
        t!("Topics", "主题"),
        t!("Consumers", "消费者"),
        t!("#Lag", "堆积量"),
        t!("#Oldest has waited", "最长等待时间"),
        t!("#Consumed/s", "消费 TPS"),
        t!("#Failure rate", "失败率"),
    ];
    let html = html! {
        section.card {
            (filter(&ctx.fields, html! {}))
            (table(&columns, if_empty, html! {
                @for group in &page.rows { tr {
                    td { (link("groups", &group.group)) }
                    td.wrap.list {
                        @for topic in group.topics.iter().filter(|topic| !group.abandoned_topics.contains(topic)) { (link("topics", topic)) " " }
                        @for topic in &group.abandoned_topics { .muted { span translate="no" { (topic) } " " (t!("(no longer read)", "（已不再消费）")) } }
                    }
                    td { (consumers(group)) @if let Some(client) = &group.client { .muted.short translate="no" title=(client) { (client) } } }
                    td.n { (count(group.lag)) } td.n { (waited(group)) }
                    @if group.consumers == 0 { td.n.muted { "–" } td.n.muted { "–" } } @else {
                        td.n { (rate(group.rate)) } td.n { (or_unknown(group.rate.map(|_| failure_rate(group.failed_percent)))) }
                    }
                } }
            }))
            (page.links)
        }
        (group_settings::create_card(ctx))
    };
    let json = json!({ "total": page.total, "groups": page.rows });
    Ok(Page::live(t!("Consumer groups", "消费者组"), json, html))
}

/// Renders the state of a consumer group's consumers. It is green only if they keep up and are known to mostly succeed.
pub fn consumers(group: &GroupSummary) -> Markup {
    let online = match group.consumers {
        0 if matches!(group.condition, Condition::Offline | Condition::Paused) => t!("Offline", "离线"),
        0 => t!("Online", "在线"),
        count => t!("{count} online", "{count} 个在线"),
    };
    match (group.condition, group.failures) {
        (Condition::Offline, _) => badge(if group.lag > Some(0) { Tone::Warn } else { Tone::Plain }, online),
        (Condition::Paused, _) => badge(Tone::Warn, t!("{online}, disabled", "{online}，已禁止消费")),
        (Condition::Stuck, _) => badge(Tone::Bad, t!("{online}, stuck", "{online}，消费停滞")),
        (Condition::Failing, _) => badge(Tone::Bad, t!("{online}, failing", "{online}，消费失败")),
        (Condition::Slow, _) => badge(Tone::Warn, t!("{online}, slow", "{online}，消费缓慢")),
        (Condition::Behind, _) => badge(Tone::Warn, t!("{online}, behind", "{online}，消费落后")),
        (Condition::Broadcasting, _) => {
            badge(Tone::Plain, t!("{online}, broadcasting", "{online}，广播消费"))
        }
        (Condition::Ok, Some(Failures::Few)) => badge(Tone::Good, online),
        (Condition::Ok, Some(_)) => badge(Tone::Warn, t!("{online}, some failures", "{online}，部分失败")),
        (Condition::Ok, None) => badge(Tone::Plain, t!("{online}, failures unknown", "{online}，失败率未知")),
    }
}

/// Renders the age of a consumer group's oldest unread message.
pub fn waited(group: &GroupSummary) -> Markup {
    or_unknown((group.lag == Some(0) || group.oldest_ms.is_some()).then(|| elapsed(group.oldest_ms)))
}

pub async fn show(ctx: &RequestContext, name: &str) -> Result<Page> {
    let (group, members) = (ctx.reader().group(name).await?, ctx.reader().members(name).await?);
    let described = &group.described;
    let lag = (members.message_model != MessageModel::Broadcasting).then_some(group.lag);
    let rates = described.summary.rates;
    if rates.is_none() && lag.is_some() && !described.summary.lacks_stalls {
        ctx.record_warnings(&[t!(
            "the rates of consumer groups need the {action} permission on the cluster",
            "查看消费 TPS 和失败率需要集群的 {action} 权限",
            action = "Get"
        )]);
    }
    let (consumed, failed) =
        (rates.as_ref().map(Rates::consumed_per_second), rates.as_ref().map(Rates::failed_per_second));
    let failed_percent = rates.as_ref().and_then(Rates::failed_percent);
    let causes = diagnose(described, &members, rates.as_ref().map(FailureRate::of), now_ms());
    let oldest = lag.and(described.read_queues().filter_map(|(_, since)| *since).min());
    let owner = ctx.optional(owner(ctx, GROUP, name)).flatten();
    let json = json!({
        "group": name, "lag": lag, "oldest_ms": oldest, "causes": Vec::from_iter(causes.iter().map(cause_json)), "lag_history": group.lag_history, "settings": described.settings,
        "queues": Vec::from_iter(described.queues.iter().map(|(at, since)| queue_json(at, *since, &members))),
        "consumers": Vec::from_iter(members.members.iter().map(member_json)),
        "rate": consumed, "failed_rate": failed, "failed_percent": failed_percent, "owner": owner,
        "deleted_unread": Vec::from_iter(group.warnings.deleted_unread.iter().map(loss_json)),
        "skipped": Vec::from_iter(group.warnings.skipped.iter().map(loss_json)),
    });
    let html = html! {
        .actions {
            @if !is_system_group(name) { (change(ctx, "delete-group", &[("group", name)], html! { button { (t!("Delete…", "删除…")) } })) }
            @if let Some(owner) = &owner { (badge(Tone::Plain, t!("Managed by {owner}", "由 {owner} 管理"))) }
        }
        .stack {
            @for cause in &causes { (cause_notice(ctx, name, cause)) }
            @for (topic, count) in &group.warnings.deleted_unread { (deleted_unread_notice(topic, *count, now_ms())) }
            @for (topic, count) in &group.warnings.skipped { p.muted { (skipped_text(topic, *count, now_ms())) } }
            @for broker in &described.without_master {
                (notice(Tone::Warn, t!("{broker} has no master", "{broker} 没有主节点"), t!("Its offsets were read from a slave.", "其消费位点读取自从节点。")))
            }
            @match (lag, oldest) {
                (None, _) => (notice(Tone::Plain, t!("This consumer group uses broadcast mode", "该消费者组使用广播消费"),
                    t!("Each consumer keeps its own offsets, so brokers do not know its lag or its failures.", "各消费者自行保存消费位点，因此 Broker 无法获知其堆积量和失败率。"))),
                (Some(0), _) | (_, Some(_)) if causes.is_empty() => (notice(if rates.is_some() { Tone::Good } else { Tone::Plain }, t!("This consumer group keeps up", "该消费者组消费及时"), Text::default())),
                _ => {}
            }
        }
        (tiles(&[
            (t!("Lag in messages", "消息堆积量"), count(lag)), (t!("Oldest has waited", "最长等待时间"), elapsed(oldest)),
            (t!("Consumed/s", "消费 TPS"), rate(consumed)), (t!("Failure rate", "失败率"), or_unknown(rates.map(|_| failure_rate(failed_percent)))),
        ]))
        .columns { @if lag.is_some() {
            (card(t!("Lag", "堆积量"), chart(&[(t!("Messages", "消息数"), &group.lag_history)]))) (reset_form(ctx, name, described))
        } }
        (card(t!("Consumers", "消费者"), member_table(&members)))
        .stack { @if lag.is_some() { (card(t!("Queues", "队列"), queue_table(described, &members))) } }
        .columns {
            (group_settings::settings_card(ctx, name, described))
            @if lag.is_some() { (change_card(ctx, t!("Copy offsets", "复制消费位点"), "copy-offsets", &[("group", name)], html! {
                (required(t!("From consumer group", "来源消费者组"), "from")) button { (t!("Copy…", "复制…")) }
            })) }
        }
    };
    Ok(Page::live(Text::verbatim(name), json, html))
}

fn cause_json(cause: &Cause) -> Value {
    let mut shown =
        json!({ "reason": cause.reason(), "message": Text::of(cause), "action": Text::advice(cause) });
    if let Cause::Stuck { at, obstacle } = cause {
        shown["stuck"] = json!({
            "why": obstacle.name(), "topic": at.topic, "broker": at.broker, "queue": at.queue, "offset": at.offset, "client": at.client,
        });
    }
    shown
}

fn cause_notice(ctx: &RequestContext, group: &str, cause: &Cause) -> Markup {
    html! { .notice.(if cause.is_severe() { Tone::Bad } else { Tone::Warn }) {
        strong { (Text::of(cause)) }
        p { (Text::advice(cause)) }
        @match cause {
            Cause::Stuck { at, obstacle: Obstacle::PoisonMessage | Obstacle::NotFinished } => .actions {
                a.button href=(message_path(&queue_of(at), at.offset)) { (t!("Show the message", "查看该消息")) }
                @let fields = [("group", group), ("topic", &at.topic), ("broker", &at.broker), ("queue", &at.queue.to_string()), ("offset", &at.offset.to_string())];
                (change(ctx, "skip-message", &fields, html! { button { (t!("Skip this message…", "跳过这条消息…")) } }))
            },
            Cause::Abandoned { topic } => .actions {
                (change(ctx, "delete-offsets", &[("group", group), ("topic", topic)], html! { button { (t!("Delete these offsets…", "删除这些消费位点…")) } }))
            },
            _ => {}
        }
    } }
}

fn message_path(MessageQueue { topic, broker_name, queue_id }: &MessageQueue, offset: i64) -> String {
    format!(
        "/messages?topic={}&broker={}&queue={queue_id}&offset={offset}",
        encode(topic),
        encode(broker_name)
    )
}

fn loss_json((topic, count): (&String, &LossCount)) -> Value {
    json!({ "topic": topic, "messages": count.messages, "last_ms": count.last_time_ms })
}

/// Describes a loss that an administrator has asked for, which needs no warning.
fn skipped_text(topic: &str, count: LossCount, now_ms: i64) -> Text {
    let LossCount { messages, last_time_ms } = count;
    let hours = (now_ms - last_time_ms).max(0) / 3_600_000;
    t!(
        "Offset resets or scale-ins have skipped {messages} unread messages of {topic}, the last ones {hours} h ago.",
        "重置消费位点或缩容已跳过 {topic} 的 {messages} 条未消费消息，最近一次在 {hours} 小时前。"
    )
}

/// Renders a loss of messages. It stays on the page, but is red only for a day.
fn deleted_unread_notice(topic: &str, count: LossCount, now_ms: i64) -> Markup {
    let LossCount { messages, last_time_ms } = count;
    let hours = (now_ms - last_time_ms).max(0) / 3_600_000;
    notice(
        if hours < 24 { Tone::Bad } else { Tone::Warn },
        t!(
            "Retention has deleted {messages} unread messages of {topic}",
            "{topic} 有 {messages} 条未消费的消息已被清理"
        ),
        t!(
            "The last ones were deleted {hours} h ago. The lag does not include them.",
            "最近一次清理发生在 {hours} 小时前。堆积量不包含这些消息。"
        ),
    )
}

/// Renders the percentage of failed attempts, or a dash if there were no attempts.
fn failure_rate(percent: Option<f64>) -> Markup {
    html! { @if let Some(percent) = percent { (amount(percent)) " %" } @else { span.muted { "–" } } }
}

fn reset_form(ctx: &RequestContext, name: &str, group: &GroupDescription) -> Markup {
    let topics: BTreeSet<&str> = group
        .queues
        .iter()
        .map(|(at, _)| at.topic.as_str())
        .filter(|topic| !topic.starts_with(RETRY_PREFIX))
        .collect();
    let topics = topics.into_iter().map(|topic| (topic, Text::verbatim(topic)));
    let topics = Vec::from_iter([("", t!("All its topics", "订阅的全部主题"))].into_iter().chain(topics));
    change_card(
        ctx,
        t!("Reset offsets", "重置消费位点"),
        "reset-offsets",
        &[("group", name)],
        html! {
            (choose(t!("Topic", "主题"), "topic", &topics))
            (forms::time(t!("Time", "时间"), "time", &ctx.fields))
            .actions.wide {
                button name="to" value="time" { (t!("To this time…", "重置到该时间…")) }
                button name="to" value="earliest" { (t!("To the oldest…", "重置到最早位点…")) }
                button name="to" value="latest" { (t!("Skip to the end…", "跳过全部堆积…")) }
            }
            p.muted.wide { (t!("Consumers can keep running. A preview shows what would be redelivered or skipped.", "无需停止消费者。预览会显示将重新投递或跳过的消息数。")) }
        },
    )
}

fn member_table(members: &Members) -> Markup {
    table(
        &[
            t!("Client", "客户端"),
            t!("Language", "语言"),
            t!("Subscriptions", "订阅关系"),
            t!("#Queues", "队列数"),
            t!("#Consumed/s", "消费 TPS"),
            t!("#Failed/s", "失败 TPS"),
            t!("#Time per call, ms", "处理耗时（毫秒）"),
        ],
        t!("No consumer is connected.", "没有在线的消费者。"),
        html! {
            @for member in &members.members { tr {
                td.wrap translate="no" { (member.id) } td translate="no" { (member.language) }
                td.wrap { (or_unknown(member.running_info.as_ref().map(|info| html! {
                    @for (topic, expression) in &info.subscriptions { div translate="no" { (topic) " " code { (expression) } } }
                }))) }
                td.n { (count(member.running_info.as_ref().map(|info| info.queues.len() as i64))) }
                @let info = member.running_info.as_ref();
                td.n { (rate(info.and_then(|info| info.consumed_per_second))) } td.n { (rate(info.and_then(|info| info.failed_per_second))) }
                td.n { (rate(info.and_then(|info| info.processing_ms))) }
            } }
        },
    )
}

fn queue_table(group: &GroupDescription, members: &Members) -> Markup {
    let columns = [
        t!("Topic", "主题"),
        t!("Queue", "队列"),
        t!("Assigned to", "所属消费者"),
        t!("#Offset", "消费位点"),
        t!("#Max offset", "最大位点"),
        t!("#Lag", "堆积量"),
        t!("#Next message", "下一条消息"),
    ];
    table(
        &columns,
        t!("It has not consumed a topic yet.", "尚未消费任何主题。"),
        html! {
            @for (at, since) in group.read_queues() { tr {
                td { (link("topics", &at.topic)) } td translate="no" { (at.broker_name) " / " (at.queue_id) }
                td translate="no" { (members.assigned_consumer(&at.queue()).unwrap_or("–")) }
                td.n { (count(at.next())) } td.n { (count(at.max_offset)) } td.n { (count(at.lag())) }
                td.n { @if since.is_none() { "–" } @else {
                    a href=(message_path(&at.queue(), at.oldest())) { (ago(*since)) }
                } }
            } }
        },
    )
}

fn queue_json(at: &Position, since: Option<i64>, members: &Members) -> Value {
    json!({
        "topic": at.topic, "broker": at.broker_name, "queue": at.queue_id, "offset": at.committed,
        "max_offset": at.max_offset, "lag": at.lag(), "oldest_ms": since, "held_by": members.assigned_consumer(&at.queue()),
    })
}

fn member_json(member: &Member) -> Value {
    let info = member.running_info.as_ref();
    json!({
        "id": member.id, "addresses": member.addresses, "language": member.language, "subscriptions": info.map(|it| &it.subscriptions),
        "rate": info.and_then(|it| it.consumed_per_second), "failed_rate": info.and_then(|it| it.failed_per_second),
        "processing_ms": info.and_then(|it| it.processing_ms),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::Language;

    #[tokio::test]
    async fn unknown_failures_are_not_green() {
        let is_green = async |failures| {
            let group = GroupSummary {
                consumers: 1,
                condition: Condition::Ok,
                failures,
                ..GroupSummary::of("g", &Default::default())
            };
            Language::English.scope(async { consumers(&group).into_string().contains("good") }).await
        };
        assert_eq!([is_green(Some(Failures::Few)).await, is_green(None).await], [true, false]);
    }
}
