//! The page of messages that consumers cannot see yet: open transactions, timer messages and delayed messages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use admin::transactions::{DiscardedTransaction, Open};
use maud::{Markup, html};
use protocol::bodies::open_transactions::OpenTransaction;
use protocol::names::{CHECK_MAX_TIME_TOPIC, TIMER_TOPIC};
use serde::Serialize;
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::pending::{DelayLevel, MAX_TRANSACTIONS, no_master};
use crate::text::t;
use crate::url::encode;
use crate::view::paging::paged;
use crate::view::{
    Tone, ago, badge, card, count, elapsed, link, notice, or_unknown, table, tiles, with_separators,
};

/// The open transactions of all broker groups.
#[derive(Default, Serialize)]
struct OpenSummary<'a> {
    /// `None` unless every broker group lists its transactions.
    open: Option<i64>,
    /// An upper bound, if a broker group reports only that.
    at_most: Option<i64>,
    producer_groups: BTreeMap<&'a str, ProducerGroup>,
    oldest: Vec<Listed<'a>>,
}

#[derive(Serialize)]
struct ProducerGroup {
    open: i64,
    oldest_ms: i64,
    /// The fewest that are connected to a broker group with open transactions. With 0, their status checks stop.
    producers: i64,
}

/// An open or a discarded transaction.
#[derive(Serialize)]
struct Listed<'a> {
    id: &'a str,
    offset_id: &'a str,
    broker: &'a str,
    topic: &'a str,
    producer_group: &'a str,
    /// When it was stored or discarded.
    time_ms: i64,
    /// The number of status checks so far, if it is open.
    checks: Option<i64>,
}

pub async fn show(ctx: &RequestContext) -> Result<Page> {
    let reader = ctx.reader();
    let (open, discarded, timers, levels) = tokio::join!(
        reader.open_transactions(),
        reader.discarded_transactions(),
        reader.timers(),
        reader.delay_levels()
    );
    let (open, timers, levels) = (optional(ctx, open), optional(ctx, timers), optional(ctx, levels));
    let discarded = ctx.optional(discarded.map_err(|problem| {
        problem.explain_denial(t!(
            "discarded transactions need the permission to read topic {CHECK_MAX_TIME_TOPIC}",
            "查看已丢弃的事务需要主题 {CHECK_MAX_TIME_TOPIC} 的读取权限"
        ))
    }));
    let without_master =
        open.iter().flat_map(|open| open.iter()).filter(|(_, open)| **open == Open::NoMaster);
    ctx.record_warnings(&Vec::from_iter(without_master.map(|(group, _)| no_master(group))));
    let (open, discarded) = (open.as_deref().map(summarize), discarded.as_deref().map(latest));
    let mut by_topic = Vec::from_iter(timers.iter().flat_map(|timers| timers.iter()));
    by_topic.sort_by_key(|(_, waiting)| Reverse(**waiting));
    let page = paged(&ctx.fields, &by_topic, |(topic, _)| topic)?;
    let total_timers = timers.as_ref().map(|timers| timers.values().sum::<u64>().cast_signed());
    let total_delayed = levels.as_ref().map(|levels| levels.iter().map(|level| level.messages).sum::<i64>());
    let oldest =
        open.as_ref().filter(|open| open.open.is_some()).map(|open| open.oldest.first().map(|it| it.time_ms));
    let html = html! {
        .stack { @if let Some(open) = &open { (notices(open)) } }
        (tiles(&[
            (t!("Open transactions", "未决事务"), or_unknown(open.as_ref().and_then(open_count))),
            (t!("Oldest open for", "最长未决时间"), or_unknown(oldest.map(elapsed))),
            (t!("Timer messages", "定时消息"), count(total_timers)),
            (t!("Delayed messages and retries", "延时消息与重试消息"), count(total_delayed)),
        ]))
        .stack { @if let Some(open) = open.as_ref().filter(|open| !open.oldest.is_empty()) {
            (card(t!("Open transactions by producer group", "各生产者组的未决事务"), producer_table(open)))
            (card(t!("Oldest open transactions", "最早的未决事务"), open_table(&open.oldest)))
        } }
        .columns {
            (card(t!("Timer messages", "定时消息"), or_unknown(timers.as_ref().map(|_| html! {
                (table(&[t!("Topic", "主题"), t!("#Waiting", "待投递")], t!("No timer message is waiting.", "没有待投递的定时消息。"), html! {
                    @for (topic, waiting) in &page.rows { tr {
                        td { @if *topic == TIMER_TOPIC { (t!("All topics together", "全部主题合计")) } @else { (link("topics", topic)) } }
                        td.n { (count(waiting.cast_signed())) }
                    } }
                }))
                (page.links)
            }))))
            (card(t!("Delayed messages and retries by level", "各级别的延时消息与重试消息"), or_unknown(levels.as_deref().map(level_table))))
        }
        (card(t!("Discarded transactions", "已丢弃的事务"), or_unknown(discarded.as_deref().map(discarded_table))))
    };
    // Gantry's brokers count all timer messages under the timer topic.
    let by_topic = timers.as_ref().filter(|timers| !timers.contains_key(TIMER_TOPIC));
    let json = json!({
        "transactions": open, "discarded": discarded, "timers": total_timers, "timers_by_topic": by_topic, "delay_levels": levels,
    });
    Ok(Page::live(t!("Pending messages", "待投递消息"), json, html))
}

/// Like [`RequestContext::optional`], for the queries that need the same permission.
fn optional<T>(ctx: &RequestContext, result: Result<T>) -> Option<T> {
    ctx.optional(result.map_err(|problem| {
        problem.explain_denial(t!(
            "pending messages need the {action} permission on the cluster",
            "查看待投递消息需要集群的 {action} 权限",
            action = "Get"
        ))
    }))
}

fn summarize(by_broker: &BTreeMap<String, Open>) -> OpenSummary<'_> {
    let (mut summary, mut sum) = (OpenSummary::default(), 0);
    for (broker, open) in by_broker {
        match open {
            Open::Known(known) => {
                for (name, here) in &known.groups {
                    let new = ProducerGroup { open: 0, oldest_ms: here.stored_at, producers: here.producers };
                    let group = summary.producer_groups.entry(name).or_insert(new);
                    group.open += here.open;
                    group.oldest_ms = group.oldest_ms.min(here.stored_at);
                    group.producers = group.producers.min(here.producers);
                    sum += here.open;
                }
                summary.oldest.extend(known.halves.iter().map(|half| Listed::open(broker, half)));
            }
            Open::AtMost(bound) => sum += bound,
            Open::NoMaster => {}
        }
    }
    if !by_broker.values().any(|open| *open == Open::NoMaster) {
        if by_broker.values().any(|open| matches!(open, Open::AtMost(1..))) {
            summary.at_most = Some(sum);
        } else {
            summary.open = Some(sum);
        }
    }
    summary.oldest.sort_by_key(|listed| listed.time_ms);
    summary.oldest.truncate(MAX_TRANSACTIONS);
    summary
}

fn latest(by_broker: &BTreeMap<String, Vec<DiscardedTransaction>>) -> Vec<Listed<'_>> {
    let all = by_broker.iter().flat_map(|(broker, all)| all.iter().map(|it| Listed::discarded(broker, it)));
    let mut all = Vec::from_iter(all);
    all.sort_by_key(|listed| Reverse(listed.time_ms));
    all.truncate(MAX_TRANSACTIONS);
    all
}

impl<'a> Listed<'a> {
    fn open(broker: &'a str, half: &'a OpenTransaction) -> Listed<'a> {
        let OpenTransaction { msg_id: id, offset_msg_id: offset_id, topic, producer_group, .. } = half;
        Listed {
            id,
            offset_id,
            broker,
            topic,
            producer_group,
            time_ms: half.stored_at,
            checks: Some(half.asked),
        }
    }

    fn discarded(broker: &'a str, half: &'a DiscardedTransaction) -> Listed<'a> {
        let DiscardedTransaction { msg_id: id, offset_msg_id: offset_id, topic, producer_group, .. } = half;
        Listed { id, offset_id, broker, topic, producer_group, time_ms: half.discarded_at, checks: None }
    }

    fn cells(&self) -> Markup {
        html! {
            td.mono { a href={ "/messages?q=" (encode(self.offset_id)) } { (if self.id.is_empty() { self.offset_id } else { self.id }) } }
            td { (link("topics", self.topic)) } td translate="no" { (self.producer_group) }
        }
    }
}

fn open_count(open: &OpenSummary) -> Option<Markup> {
    let at_most = |bound| html! { (t!("at most {n}", "最多 {n}", n = with_separators(bound))) };
    open.open.map(count).or(open.at_most.map(at_most))
}

fn notices(open: &OpenSummary) -> Markup {
    html! {
        @if open.at_most.is_some() {
            (notice(Tone::Plain, t!("Apache RocketMQ does not list open transactions", "Apache RocketMQ 不支持列出未决事务"),
                t!("The number is an upper bound: it counts all half messages from the first unresolved one on.",
                    "显示的数量是上限：它统计了从第一条未决消息起的全部半事务消息。")))
        }
        @for (group, _) in open.producer_groups.iter().filter(|(_, group)| group.producers == 0) {
            (notice(Tone::Warn, t!("No producer of {group} is connected", "生产者组 {group} 没有在线的生产者"),
                t!("Its transactions stay open until a producer responds to the status check. Start one.",
                    "在生产者响应事务回查之前，这些事务将一直处于未决状态。请启动一个生产者。")))
        }
    }
}

fn producer_table(open: &OpenSummary) -> Markup {
    let columns = [
        t!("Producer group", "生产者组"),
        t!("Producers", "生产者"),
        t!("#Open", "未决数量"),
        t!("#Oldest open for", "最长未决时间"),
    ];
    table(
        &columns,
        t!("No transaction is open.", "没有未决事务。"),
        html! {
            @for (name, group) in &open.producer_groups { tr {
                td translate="no" { (name) }
                td { @match group.producers {
                    0 => (badge(Tone::Warn, t!("Offline", "离线"))),
                    online => (badge(Tone::Good, t!("{online} online", "{online} 个在线"))),
                } }
                td.n { (count(group.open)) } td.n { (elapsed(Some(group.oldest_ms))) }
            } }
        },
    )
}

fn open_table(all: &[Listed]) -> Markup {
    let columns = [
        t!("Message ID", "消息 ID"),
        t!("Topic", "主题"),
        t!("Producer group", "生产者组"),
        t!("#Status checks", "回查次数"),
        t!("#Open for", "未决时间"),
    ];
    table(
        &columns,
        t!("No transaction is open.", "没有未决事务。"),
        html! {
            @for listed in all { tr { (listed.cells()) td.n { (count(listed.checks)) } td.n { (elapsed(Some(listed.time_ms))) } } }
        },
    )
}

fn discarded_table(all: &[Listed]) -> Markup {
    let columns = [
        t!("Message ID", "消息 ID"),
        t!("Topic", "主题"),
        t!("Producer group", "生产者组"),
        t!("#Discarded", "丢弃时间"),
    ];
    let if_empty =
        t!("No transaction has reached the maximum number of status checks.", "没有事务达到回查次数上限。");
    table(
        &columns,
        if_empty,
        html! { @for listed in all { tr { (listed.cells()) td.n { (ago(Some(listed.time_ms))) } } } },
    )
}

fn level_table(levels: &[DelayLevel]) -> Markup {
    let columns = [t!("Level", "延时级别"), t!("Delay", "延时"), t!("#Waiting", "待投递")];
    table(
        &columns,
        t!("No delayed message or retry is waiting.", "没有待投递的延时消息或重试消息。"),
        html! {
            @for level in levels { tr { td { (level.level) } td.mono { (or_unknown(level.delay.as_ref())) } td.n { (count(level.messages)) } } }
        },
    )
}
