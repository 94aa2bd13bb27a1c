//! The consumer group list, and the page of one group with its lag and a diagnosis.

use std::collections::BTreeSet;

use client::groups::members::{Member, Members};
use client::groups::{GroupDescription, Position};
use client::now_ms;
use maud::{Markup, html};
use protocol::bodies::heartbeat::MessageModel;
use protocol::names::RETRY_PREFIX;
use serde_json::{Value, json};

use crate::context::{Page, RequestContext};
use crate::diagnosis::{assigned_consumer, diagnose};
use crate::problem::Result;
use crate::reading::groups::GroupSummary;
use crate::url::encode;
use crate::view::chart::chart;
use crate::view::forms::{change_card, input, required, select};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, age, badge, card, count, link, notice, or_unknown, table, tiles};

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let all = ctx.reader().groups().await?;
    let page = paged(&ctx.fields, &all.groups, |listed| &listed.group)?;
    let if_empty = if all.groups.is_empty() {
        "No consumer groups yet. Start a consumer, or run gantry group create."
    } else {
        "No group has such a name."
    };
    let html = html! {
        section.card {
            (filter(&ctx.fields, html! {}))
            (table(&["Group", "Topics", "Consumers", "#Lag"], if_empty, html! {
                @for group in &page.rows { tr {
                    td { (link("groups", &group.group)) }
                    td.wrap.list { @for topic in &group.topics { (link("topics", topic)) " " } }
                    td { (consumers(group)) } td.n { (count(group.lag)) }
                } }
            }))
            (page.links)
        }
    };
    Ok(Page::live("Consumer groups", json!({ "total": page.total, "groups": page.rows }), html))
}

pub fn consumers(group: &GroupSummary) -> Markup {
    match group.consumers {
        0 => badge(if group.lag > Some(0) { Tone::Warn } else { Tone::Plain }, "Offline"),
        online => badge(Tone::Good, &format!("{online} online")),
    }
}

pub async fn show(ctx: &RequestContext, name: &str) -> Result<Page> {
    let (group, members) = (ctx.reader().group(name).await?, ctx.reader().members(name).await?);
    let described = &group.described;
    let causes = diagnose(described, &members, now_ms());
    let lag = (members.message_model != MessageModel::Broadcasting).then_some(group.lag);
    let oldest = lag.and(described.queues.iter().filter_map(|(_, since)| *since).min());
    let retries = described.settings.values().next().map(|settings| i64::from(settings.retry_max_times));
    let json = json!({
        "group": name, "lag": lag, "oldest_ms": oldest, "causes": causes, "lag_history": group.lag_history, "settings": described.settings,
        "queues": Vec::from_iter(described.queues.iter().map(|(at, since)| queue_json(at, *since, &members))),
        "consumers": Vec::from_iter(members.members.iter().map(member_json)),
    });
    let html = html! {
        .stack {
            @for cause in &causes { (notice(Tone::Warn, &cause.message, cause.action)) }
            @for broker in &described.without_master { (notice(Tone::Warn, &format!("{broker} has no master"), "Its offsets are a slave's.")) }
            @match (lag, oldest) {
                (None, _) => (notice(Tone::Plain, "This group broadcasts", "Each consumer keeps its own offsets, so brokers do not know its lag.")),
                (Some(0), _) | (_, Some(_)) if causes.is_empty() => (notice(Tone::Good, "This group keeps up", "")),
                _ => {}
            }
        }
        (tiles(&[("Lag in messages", count(lag)), ("Oldest has waited", age(oldest, "")), ("Consumers", count(members.members.len() as i64)), ("Retries allowed", count(retries))]))
        .columns { @if lag.is_some() { (card("Lag", chart(&[("Messages", &group.lag_history)]))) (reset_form(ctx, name, described)) } }
        (card("Consumers", member_table(&members)))
        @if lag.is_some() {
            (card("Queues", queue_table(described, &members)))
            (change_card(ctx, "Copy offsets", "copy-offsets", &[("group", name)], html! { (required("From group", "from")) button { "Copy…" } }))
        }
    };
    Ok(Page::live(name, json, html))
}

fn reset_form(ctx: &RequestContext, name: &str, group: &GroupDescription) -> Markup {
    let topics: BTreeSet<&str> = group
        .queues
        .iter()
        .map(|(at, _)| at.topic.as_str())
        .filter(|topic| !topic.starts_with(RETRY_PREFIX))
        .collect();
    change_card(
        ctx,
        "Reset offsets",
        "reset-offsets",
        &[("group", name)],
        html! {
            (select("Topic", "topic", Some("All its topics"), &Vec::from_iter(topics)))
            (input("Time (UTC)", "time", "datetime-local", ""))
            .actions.wide {
                button name="to" value="time" { "To this time…" }
                button name="to" value="earliest" { "To the oldest…" }
                button name="to" value="latest" { "Skip to the end…" }
            }
            p.muted.wide { "Consumers can keep running. A preview shows what would be repeated or skipped." }
        },
    )
}

fn member_table(members: &Members) -> Markup {
    table(
        &["Client", "Language", "Subscriptions", "#Queues"],
        "No consumer is connected.",
        html! {
            @for member in &members.members { tr {
                td.wrap { (member.id) } td { (member.language) }
                td.wrap { (or_unknown(member.running_info.as_ref().map(|info| html! {
                    @for (topic, expression) in &info.subscriptions { div { (topic) " " code { (expression) } } }
                }))) }
                td.n { (count(member.running_info.as_ref().map(|info| info.queues.len() as i64))) }
            } }
        },
    )
}

fn queue_table(group: &GroupDescription, members: &Members) -> Markup {
    table(
        &["Topic", "Queue", "Held by", "#Offset", "#End", "#Lag", "#Next message"],
        "It has not read a topic yet.",
        html! {
            @for (at, since) in &group.queues { tr {
                td { (link("topics", &at.topic)) } td { (at.broker_name) " / " (at.queue_id) } td { (assigned_consumer(members, at).unwrap_or("–")) }
                td.n { (count(at.next())) } td.n { (count(at.max_offset)) } td.n { (count(at.lag())) }
                td.n { @if since.is_none() { "–" } @else {
                    a href={ "/messages?topic=" (encode(&at.topic)) "&broker=" (encode(&at.broker_name)) "&queue=" (at.queue_id) "&offset=" (at.next()) } { (age(*since, " old")) }
                } }
            } }
        },
    )
}

fn queue_json(at: &Position, since: Option<i64>, members: &Members) -> Value {
    json!({
        "topic": at.topic, "broker": at.broker_name, "queue": at.queue_id, "offset": at.committed,
        "max_offset": at.max_offset, "lag": at.lag(), "oldest_ms": since, "held_by": assigned_consumer(members, at),
    })
}

fn member_json(member: &Member) -> Value {
    let subscriptions = member.running_info.as_ref().map(|info| &info.subscriptions);
    json!({ "id": member.id, "addresses": member.addresses, "language": member.language, "subscriptions": subscriptions })
}
