//! The topic list, and the page of one topic with its queues and consumer groups.

use client::admin::DEFAULT_QUEUES;
use client::system_topics::is_system_topic;
use maud::{Markup, html};
use serde_json::json;

use crate::changes::owners::{TOPIC, owner};
use crate::changes::topics::{MAX_QUEUES, PERMISSIONS, TYPE_ATTRIBUTE, TYPES, permission};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::url::encode;
use crate::view::chart::chart;
use crate::view::forms::{change, change_card, input, required, select};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, age, badge, card, count, link, table, tiles};

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let (names, system) = (ctx.reader().topic_names().await?, ctx.fields.get("system").is_some());
    let page =
        paged(&ctx.fields, if system { &names.system_topics } else { &names.user_topics }, |name| name)?;
    let sizes = ctx.reader().sizes(&Vec::from_iter(page.rows.iter().map(|name| name.as_str()))).await?;
    ctx.record_warnings(&sizes.warnings);
    let if_empty = if names.user_topics.is_empty() {
        "No topics yet. Create the first one, then send it a test message."
    } else {
        "No topic has such a name."
    };
    let html = html! {
        (change_card(ctx, "New topic", "create-topic", &[], html! {
            (required("Name", "topic")) (queues(Some(DEFAULT_QUEUES))) (select("Message type", "type", None, &TYPES))
            button.primary { "Create…" }
        }))
        section.card {
            (filter(&ctx.fields, html! { label.check { input type="checkbox" name="system" checked[system]; "System topics" } }))
            (table(&["Topic", "#Queues", "#Messages kept", "#Last message"], if_empty, html! {
                @for size in &sizes.topics { tr {
                    td { (link("topics", &size.topic)) } td.n { (count(size.queues)) } td.n { (count(size.messages)) } td.n { (age(size.newest_ms, " ago")) }
                } }
            }))
            (page.links)
        }
    };
    Ok(Page::live("Topics", json!({ "total": page.total, "topics": sizes.topics }), html))
}

pub async fn show(ctx: &RequestContext, name: &str) -> Result<Page> {
    let topic = ctx.reader().topic(name).await?;
    ctx.record_warnings(&topic.warnings);
    let is_system = is_system_topic(name, &ctx.reader().cluster().await?.info);
    let owner = ctx.optional(owner(ctx, TOPIC, name)).flatten();
    let lags = ctx.reader().lags_in(name).await?;
    let messages = topic
        .warnings
        .is_empty()
        .then(|| topic.queues.iter().map(|queue| queue.max_offset - queue.min_offset).sum::<i64>());
    let kind = topic.settings.values().find_map(|config| config.attributes.get(TYPE_ATTRIBUTE));
    let (browse, hidden) = (format!("/messages?topic={}", encode(name)), [("topic", name)]);
    let html = html! {
        .actions {
            a.button.primary href=(browse) { "Browse messages" }
            @if !is_system { (change(ctx, "delete-topic", &hidden, html! { button { "Delete…" } })) }
            @if let Some(owner) = &owner { (badge(Tone::Plain, &format!("Managed by {owner}"))) }
        }
        (tiles(&[
            ("Messages kept", count(messages)), ("Last message", age(topic.queues.iter().filter_map(|queue| queue.newest_ms).max(), " ago")),
            ("Queues", count(messages.map(|_| topic.queues.len() as i64))), ("Message type", html! { (kind.map_or("Not set", String::as_str)) }),
        ]))
        .columns {
            (card("Messages per second", chart(&[("In", &topic.rate_in)])))
            (card("Consumer groups", table(&["Group", "#Lag in this topic"], "No group reads this topic. One appears when its first consumer subscribes.", html! {
                @for (group, lag) in lags.iter() { tr { td { (link("groups", group)) } td.n { (count(*lag)) } } }
            })))
        }
        @if !is_system { .columns {
            (change_card(ctx, "Test message", "send", &hidden, html! {
                label.wide { "Body" textarea name="body" rows="2" required {} }
                (input("Tag", "tag", "text", "")) (input("Keys", "keys", "text", "")) button { "Send…" }
            }))
            (change_card(ctx, "Settings", "change-topic", &hidden, html! {
                (queues(None)) (select("Permission", "permission", Some("Unchanged"), &PERMISSIONS.map(|(word, _)| word))) button { "Change…" }
                p.muted.wide { "With fewer queues, the others stay readable, so that no message is stranded." }
            }))
        } }
        (card("Queues", table(&["Queue", "Permission", "#First offset", "#End offset", "#Last message"], "It has no queues.", html! {
            @for queue in &topic.queues { tr {
                td { a href={ (browse) "&broker=" (encode(&queue.broker)) "&queue=" (queue.queue) } { (queue.broker) " / " (queue.queue) } }
                @let config = &topic.settings[&queue.broker];
                td { @if queue.queue < config.write_queue_nums { (permission(config)) } @else { "No longer written" } }
                td.n { (count(queue.min_offset)) } td.n { (count(queue.max_offset)) } td.n { (age(queue.newest_ms, " ago")) }
            } }
        })))
    };
    let json = json!({ "topic": name, "owner": owner, "messages": messages, "settings": topic.settings, "queues": topic.queues, "lag": lags, "rate_in": topic.rate_in });
    Ok(Page::live(name, json, html))
}

fn queues(value: Option<i32>) -> Markup {
    html! {
        label { "Queues per broker" input type="number" name="queues" min="1" max=(MAX_QUEUES) value=[value] placeholder=[value.is_none().then_some("Unchanged")]; }
    }
}
