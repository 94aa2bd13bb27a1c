//! The search page. Finds messages by id, key, time, text or queue position, and topics and groups by name.

use admin::format;
use maud::{Markup, html};
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::browse::Filter;
use crate::reading::messages::{SearchResults, Summary};
use crate::text::t;
use crate::view::forms::{self, input};
use crate::view::{card, link, table, time};

/// Maximum number of topics that the form suggests.
const MAX_SUGGESTED: usize = 500;
/// Maximum number of topics, and of groups, listed as name matches.
const MAX_NAMED: usize = 10;

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let (reader, fields) = (ctx.reader(), &ctx.fields);
    let (term, topic, names) = (fields.get("q"), fields.get("topic"), reader.topic_names().await?);
    let has_filter = Filter::has_text_or_position(fields);
    let (found, if_empty) = match (term, topic) {
        (Some(_), _) => {
            let found = reader.find_by_term(&reader.cluster().await?.brokers, fields).await?;
            let if_empty = if found.warnings.is_empty() {
                t!(
                    "No message with exactly this ID or key was found. It may have expired.",
                    "没有找到与该 ID 或 Key 完全匹配的消息，消息可能已过期。"
                )
            } else {
                t!("No message was found, but the search is incomplete.", "没有找到消息，但查询并不完整。")
            };
            (found, if_empty)
        }
        (None, Some(topic)) => (
            reader.browse(topic, &Filter::read(fields)?).await?,
            t!("No message was found.", "没有找到消息。"),
        ),
        (None, None) => (
            SearchResults::default(),
            t!(
                "Enter a message ID or a key, or choose a topic to see its newest messages.",
                "请输入消息 ID 或 Key，或选择一个主题查看最新消息。"
            ),
        ),
    };
    ctx.record_warnings(&found.warnings);
    let name = term.filter(|_| topic.is_none()).map(str::to_lowercase);
    let groups = if name.is_some() { reader.group_names().await.ok() } else { None };
    let is_named = |known: &&String| name.as_ref().is_some_and(|name| known.to_lowercase().contains(name));
    let topics = Vec::from_iter(names.user_topics.iter().filter(is_named).take(MAX_NAMED));
    let groups = Vec::from_iter(groups.as_deref().into_iter().flatten().filter(is_named).take(MAX_NAMED));
    let field = |label, name, kind| input(label, name, kind, fields.verbatim(name));
    let html = html! {
        section.card { form.fields {
            (field(t!("Message ID or key", "消息 ID 或 Key"), "q", "text"))
            label { (t!("Topic", "主题")) input name="topic" value=[topic] list="topics" autocomplete="off"; }
            datalist #topics { @for topic in names.user_topics.iter().take(MAX_SUGGESTED) { option value=(topic) {} } }
            (forms::time(t!("Since", "开始时间"), "since", fields)) (forms::time(t!("Until", "结束时间"), "until", fields))
            button.primary { (t!("Find", "查询")) }
            details.wide open[has_filter] { summary { (t!("By text or position in a topic", "按内容或位置查询")) } .fields {
                (field(t!("Body or property contains", "消息体或属性包含"), "contains", "text")) (field(t!("Broker group", "Broker 组"), "broker", "text"))
                (field(t!("Queue", "队列"), "queue", "number")) (field(t!("Up to offset", "截止位点"), "offset", "number"))
            } }
        } }
        @if topics.len() + groups.len() > 0 {
            (card(t!("Matching names", "名称匹配"), html! { dl.pairs {
                @for topic in &topics { dt { (t!("Topic", "主题")) } dd { (link("topics", topic)) } }
                @for group in &groups { dt { (t!("Consumer group", "消费者组")) } dd { (link("groups", group)) } }
            } }))
        }
        @if !found.messages.is_empty() { .actions { (export_link(&fields.with("before", ""))) } }
        section.card {
            (table(&[t!("Stored", "存储时间"), t!("Topic", "主题"), t!("Tag", "消息 Tag"), t!("Keys", "消息 Key"), t!("Body", "消息体"), t!("#Offset", "位点")], if_empty, html! {
                @for message in &found.messages { tr {
                    td { a href=(message.path) { (time(message.stored_ms)) } }
                    td { (message.topic) @if let Some(name) = &message.mqtt_name { .short.mono.muted { (name) } } }
                    td.short { (message.tag) } td.short { (message.keys) } (excerpt(message)) td.n { (message.offset) }
                } }
            }))
            (older(ctx, &found))
        }
    };
    Ok(Page::snapshot(
        t!("Messages", "消息"),
        json!({ "messages": found.messages, "next": found.next, "topics": topics, "groups": groups }),
        html,
    ))
}

pub fn excerpt(message: &Summary) -> Markup {
    html! {
        td.excerpt.mono { @if let Some(text) = message.excerpt.as_ref().or(message.gbk_excerpt.as_ref()) { (text) } @else { (t!("{size}, binary", "{size}，二进制", size = format::bytes(message.bytes as i64))) } }
    }
}

/// Renders the link that exports all results of a query, not only those on the page.
pub fn export_link(query: &str) -> Markup {
    html! { a.button href={ "/export" (query) } { (t!("Export all as JSON Lines", "全部导出为 JSON Lines")) } }
}

pub fn older(ctx: &RequestContext, found: &SearchResults) -> Markup {
    html! { @if let Some(next) = &found.next { .pager { a.button href=(ctx.fields.with("before", next)) { (t!("Older messages", "更早的消息")) } } } }
}
