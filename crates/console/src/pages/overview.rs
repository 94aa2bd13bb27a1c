//! The overview page: cluster health and anything that needs an administrator's attention.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use admin::groups::list::Condition;
use admin::health::{Notice, NoticeCause};
use maud::{Markup, html};
use serde_json::json;

use super::brokers::{self, Broker};
use super::{components, dead_letters, groups, resource};
use crate::context::{Page, RequestContext};
use crate::history::Point;
use crate::kubernetes::Resource;
use crate::problem::Problem;
use crate::reading::brokers::Health;
use crate::reading::groups::GroupSummary;
use crate::reading::topics::TopicSize;
use crate::text::{Text, t};
use crate::view::chart::chart;
use crate::view::{Tone, ago, card, count, disk, link, notice, or_unknown, pluralize, rate, table, tiles};

/// Rows of each list.
const TOP: usize = 5;

pub async fn show(ctx: &RequestContext) -> Page {
    let reader = ctx.reader();
    // A script wants the whole result, and a person first wants to know whether the cluster is healthy.
    let backlog =
        async { if ctx.wants_json { Some(reader.backlog().await) } else { reader.backlog_if_ready().await } };
    let (health, backlog, resource) = tokio::join!(reader.health(), backlog, resource::read(ctx));
    let (healthy, banner) = health_banner(health.as_deref(), resource.as_deref());
    let health = ctx.optional(health);
    let groups = backlog.as_ref().and_then(|backlog| ctx.optional(backlog.groups.clone()));
    let letters = backlog.as_ref().and_then(|backlog| ctx.optional(backlog.dead_letters.clone()));
    let or_loading = |value: Markup| {
        if backlog.is_some() {
            value
        } else {
            html! { span.unknown aria-busy="true" { (t!("loading", "加载中")) } }
        }
    };

    let managed = brokers::managed(health.as_deref(), resource.as_deref());
    // The page of the brokers says why the controllers cannot be read.
    let elections = match &health {
        Some(health) => reader.elections(health).await.unwrap_or_default(),
        None => Default::default(),
    };
    let failovers = admin::failovers::list(&elections, managed);
    let failover = components::recent(&failovers);
    let (status, groups) = (health.as_ref().map(|health| &health.status), groups.as_deref());
    groups.inspect(|list| ctx.record_warnings(&list.warnings));
    let (rate_in, rate_out) =
        health.as_ref().map(|health| (&health.rate_in[..], &health.rate_out[..])).unwrap_or_default();
    let (lag, lag_history) = groups.map(|list| (Some(list.lag), &list.lag_history[..])).unwrap_or_default();
    let behind = groups.map(|list| furthest_behind(&list.groups));
    let failing = groups.map(|list| Vec::from_iter(list.groups.iter().filter(|group| group.is_failing())));
    let stuck = groups
        .map(|list| Vec::from_iter(list.groups.iter().filter(|group| group.condition == Condition::Stuck)));
    let letters = letters.as_deref().inspect(|letters| ctx.record_warnings(&letters.warnings));
    let dead: Option<i64> = letters
        .filter(|it| it.warnings.is_empty())
        .and_then(|it| it.topics.iter().map(|size| size.messages).sum());
    let letters =
        letters.map(|letters| &letters.topics[..]).filter(|topics| dead.is_some() || !topics.is_empty());
    let rows = status.iter().flat_map(|status| &status.rows);
    let mut fullest = Vec::from_iter(rows.map(|row| Broker::new(row, managed)));
    fullest.sort_by_key(|broker| Reverse(broker.row.disk_used_percent));
    fullest.truncate(TOP);
    let now = |points: &[Point]| rate(points.last().map(|point| point.1));
    let json = json!({
        "healthy": healthy, "problems": status.map(|status| &status.problems), "attention": status.map(|status| &status.attention),
        "kubernetes": resource.as_ref().map(|resource| &resource.explanation), "rate_in": rate_in, "rate_out": rate_out,
        "lag": lag, "lag_history": lag_history, "behind": behind, "dead_letters": dead, "fullest": fullest,
        "failing": failing, "stuck": stuck, "recent_failover": failover,
    });
    let html = html! {
        (banner)
        .columns {
            @if let Some(failing) = failing.filter(|failing| !failing.is_empty()) { (groups_notice(t!("Consumer groups fail on most messages", "有消费者组的大部分消息消费失败"), &failing)) }
            @if let Some(stuck) = stuck.filter(|stuck| !stuck.is_empty()) { (groups_notice(t!("Consumer groups are stuck", "有消费者组消费停滞"), &stuck)) }
            @if let Some(failover) = failover { (components::failover_notice(failover)) }
        }
        (tiles(&[
            (t!("Messages in/s", "生产 TPS"), now(rate_in)), (t!("Messages out/s", "消费 TPS"), now(rate_out)),
            (t!("Consumer lag", "消息堆积量"), or_loading(count(lag))), (t!("Dead letters", "死信消息"), or_loading(count(dead))),
        ]))
        .columns {
            (card(t!("Messages per second", "每秒消息数"), chart(&[(t!("In", "生产"), rate_in), (t!("Out", "消费"), rate_out)])))
            (card(t!("Lag of all consumer groups", "全部消费者组的堆积量"), chart(&[(t!("Messages", "消息数"), lag_history)])))
        }
        (card(t!("Consumer groups with lag", "有堆积的消费者组"), or_loading(or_unknown(groups.map(|list| lag_table(&list.groups))))))
        .columns.narrow {
            (card(t!("Latest dead letters", "最新死信消息"), or_loading(or_unknown(letters.map(dead_letter_table)))))
            (card(t!("Fullest disks", "使用率最高的磁盘"), table(&[t!("Broker", "Broker 节点"), t!("#Used", "使用率")], t!("No broker has responded.", "没有 Broker 响应。"), html! {
                @for broker in &fullest { tr { td { (broker.link()) } td.n { (disk(broker.row.disk_used_percent)) } } }
            })))
        }
    };
    Page::live(t!("Overview", "概览"), json, html)
}

/// Returns whether the cluster is healthy, by the same rules as `gantry status` and `gantry explain`, and the banner
/// that shows it.
pub fn health_banner(
    health: Result<&Health, &Problem>,
    resource: Option<&Resource>,
) -> (Option<bool>, Markup) {
    let explanation = resource.map(|resource| &resource.explanation);
    let unready = explanation.filter(|explanation| !explanation.ready);
    let healthy = health.ok().map(|health| health.status.problems.is_empty() && unready.is_none());
    let html = html! { .columns {
        @match health {
            Err(problem) if problem.is_forbidden() => (notice(Tone::Plain, t!("You may not see the cluster's health", "你无权查看集群的健康状况"),
                t!("That needs the {action} permission on the cluster. You find your own topics and their consumer groups under Topics.",
                    "这需要集群的 {action} 权限。你可以在“主题”页查看自己的主题及其消费者组。", action = "Get"))),
            Err(_) => (notice(Tone::Bad, t!("The cluster does not respond", "集群没有响应"),
                t!("Check that it runs and that the console has the address of its name server.", "请检查集群是否在运行，以及控制台的 NameServer 地址是否正确。"))),
            Ok(Health { status, .. }) => {
                @if healthy == Some(true) {
                    @let clusters = Vec::from_iter(BTreeSet::from_iter(status.rows.iter().map(|row| row.cluster.as_str()))).join(", ");
                    @let brokers = pluralize(status.rows.len() as i64, t!("registered broker", "个已注册的 Broker"));
                    (notice(Tone::Good, t!("The cluster is healthy", "集群运行正常"), t!("{clusters}: {brokers}, responding and in sync.", "{clusters}：{brokers}，均正常响应且已同步。")))
                } @else {
                    .notice.bad {
                        strong { (t!("The cluster needs attention", "集群存在异常")) }
                        @for problem in &status.problems { p { (Text::of(problem)) } }
                        @if let Some(explanation) = unready { p { (explanation.cluster) ": " (explanation.headline) } }
                    }
                }
                @if !status.attention.is_empty() { (warnings(&status.attention)) }
            }
        }
        @for finding in explanation.iter().flat_map(|explanation| &explanation.findings) {
            (notice(Tone::Warn, Text::verbatim(format_args!("{}: {}", finding.what, finding.message)), Text::verbatim(&finding.action)))
        }
    } };
    (healthy, html)
}

/// Renders warnings, merging those that several broker groups report. Replaces a CLI hint with a link if the console
/// has a page for it.
fn warnings(found: &[Notice]) -> Markup {
    let mut dead_letters = BTreeSet::new();
    let mut brokers: BTreeMap<Text, Vec<&str>> = BTreeMap::new();
    for Notice { group, cause } in found {
        match cause {
            NoticeCause::Reported(warning) if warning.reason() == "DeadLetters" => {
                dead_letters.insert(Text::describe_warning(warning));
            }
            _ => brokers.entry(Text::of(cause)).or_default().push(group),
        }
    }

    html! { .notice.warn {
        strong { (t!("Warnings", "警告")) }
        @for text in dead_letters { p.sentence { a href="/dead-letters" { (text) } } }
        @for (text, brokers) in brokers { p { (brokers.join(", ")) (t!(": ", "：")) (text) } }
    } }
}

fn furthest_behind(groups: &[GroupSummary]) -> Vec<&GroupSummary> {
    let mut behind = Vec::from_iter(groups.iter().filter(|group| group.lag > Some(0)));
    behind.sort_by_key(|group| Reverse(group.lag));
    behind.truncate(TOP);
    behind
}

fn groups_notice(headline: Text, groups: &[&GroupSummary]) -> Markup {
    html! { .notice.bad {
        strong { (headline) }
        p.list {
            @for group in groups.iter().take(TOP) { (link("groups", &group.group)) " " }
            @if groups.len() > TOP { a href="/groups" { (t!("and {n} more", "及另外 {n} 个", n = groups.len() - TOP)) } }
        }
    } }
}

fn lag_table(by_urgency: &[GroupSummary]) -> Markup {
    let behind = by_urgency.iter().filter(|group| group.lag > Some(0)).take(TOP);
    let columns = [
        t!("Consumer group", "消费者组"),
        t!("Consumers", "消费者"),
        t!("#Lag", "堆积量"),
        t!("#Oldest has waited", "最长等待时间"),
    ];
    table(
        &columns,
        t!("No consumer group has lag.", "所有消费者组都没有堆积。"),
        html! {
            @for group in behind { tr { td { (link("groups", &group.group)) } td { (groups::consumers(group)) } td.n { (count(group.lag)) } td.n { (groups::waited(group)) } } }
        },
    )
}

fn dead_letter_table(topics: &[TopicSize]) -> Markup {
    let columns = [t!("Consumer group", "消费者组"), t!("Newest", "最新一条"), t!("#Messages", "消息数")];
    table(
        &columns,
        t!("No consumer group has dead letters.", "所有消费者组都没有死信消息。"),
        html! {
            @for size in topics.iter().take(TOP) {
                tr { td { (link("dead-letters", dead_letters::group_of(size))) } td { (ago(size.newest_ms)) } td.n { (count(size.messages)) } }
            }
        },
    )
}
