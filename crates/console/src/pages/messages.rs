//! The search page. Finds messages by id, key, time, text or queue position, and topics and groups by name.

use client::format;
use maud::{Markup, html};
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::problem::{Problem, Result};
use crate::reading::browse::Filter;
use crate::reading::messages::{SearchResults, Summary};
use crate::view::forms::input;
use crate::view::{card, link, table, time};

/// Maximum number of topics that the form suggests.
const MAX_SUGGESTED: usize = 500;
/// Maximum number of topics, and of groups, listed as name matches.
const MAX_NAMED: usize = 10;

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let (reader, fields) = (ctx.reader(), &ctx.fields);
    let (term, topic, names) = (fields.get("q"), fields.get("topic"), reader.topic_names().await?);
    let has_filter = ["contains", "broker", "queue", "offset"].iter().any(|name| fields.get(name).is_some());
    let (found, if_empty) = match (term, topic) {
        (Some(_), _) if has_filter => {
            return Err(Problem::invalid("search by id or key, or by text and place; leave one out"));
        }
        (Some(term), _) => {
            let times = fields.time("since")?.unwrap_or(0)..=fields.time("until")?.unwrap_or(i64::MAX);
            (
                reader.find(term, topic, times).await?,
                "No message with exactly this id or key was found. It may have expired.",
            )
        }
        (None, Some(topic)) => {
            (reader.browse(topic, &Filter::read(fields)?).await?, "No message was found here.")
        }
        (None, None) => {
            (SearchResults::default(), "Enter an id or a key, or choose a topic to see its newest messages.")
        }
    };
    ctx.record_warnings(&found.warnings);
    let name = term.filter(|_| topic.is_none()).map(str::to_lowercase);
    let groups = if name.is_some() { reader.groups().await.ok() } else { None };
    let is_named = |known: &&String| name.as_ref().is_some_and(|name| known.to_lowercase().contains(name));
    let topics = Vec::from_iter(names.user_topics.iter().filter(is_named).take(MAX_NAMED));
    let groups = Vec::from_iter(
        groups
            .iter()
            .flat_map(|list| &list.groups)
            .map(|listed| &listed.group)
            .filter(is_named)
            .take(MAX_NAMED),
    );
    let field = |label, name, kind| input(label, name, kind, fields.verbatim(name));
    let html = html! {
        section.card { form.fields {
            (field("Id or key", "q", "text"))
            label { "Topic" input name="topic" value=[topic] list="topics" autocomplete="off"; }
            datalist #topics { @for topic in names.user_topics.iter().take(MAX_SUGGESTED) { option value=(topic) {} } }
            (field("Since (UTC)", "since", "datetime-local")) (field("Until (UTC)", "until", "datetime-local"))
            button.primary { "Find" }
            details.wide open[has_filter] { summary { "By text or place in a topic" } .fields {
                (field("Body or property contains", "contains", "text")) (field("Broker group", "broker", "text"))
                (field("Queue", "queue", "number")) (field("Up to offset", "offset", "number"))
            } }
        } }
        @if topics.len() + groups.len() > 0 {
            (card("Names that match", html! { dl.pairs {
                @for topic in &topics { dt { "Topic" } dd { (link("topics", topic)) } }
                @for group in &groups { dt { "Consumer group" } dd { (link("groups", group)) } }
            } }))
        }
        section.card {
            (table(&["Stored", "Topic", "Tag", "Keys", "Body", "#Offset"], if_empty, html! {
                @for message in &found.messages { tr {
                    td { a href=(message.path) { (time(message.stored_ms)) } } td { (message.topic) }
                    td.short { (message.tag) } td.short { (message.keys) } (excerpt(message)) td.n { (message.offset) }
                } }
            }))
            (older(ctx, &found))
        }
    };
    Ok(Page::snapshot(
        "Messages",
        json!({ "messages": found.messages, "next": found.next, "topics": topics, "groups": groups }),
        html,
    ))
}

pub fn excerpt(message: &Summary) -> Markup {
    html! {
        td.excerpt.mono { @if let Some(text) = &message.excerpt { (text) } @else { (format::bytes(message.bytes as i64)) ", binary" } }
    }
}

pub fn older(ctx: &RequestContext, found: &SearchResults) -> Markup {
    html! { @if let Some(next) = &found.next { .pager { a.button href=(ctx.fields.with("before", next)) { "Look further back" } } } }
}
