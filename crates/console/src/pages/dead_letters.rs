//! The list of consumer groups that have dead letters, and the dead letters of one group.

use admin::search::Search;
use maud::{Markup, html};
use protocol::names::{DLQ_PREFIX, dlq_topic};
use serde_json::json;

use super::messages::{excerpt, export_link, older};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::browse::Filter;
use crate::reading::topics::TopicSize;
use crate::text::{Text, t};
use crate::url::encode;
use crate::view::forms::change;
use crate::view::paging::paged;
use crate::view::{Tone, ago, badge, count, link, or_unknown, table, time};

pub fn group_of(size: &TopicSize) -> &str {
    size.topic.strip_prefix(DLQ_PREFIX).unwrap_or(&size.topic)
}

/// Renders the two ways to resend dead letters. The first is the form's default, because it affects no other
/// consumer group.
pub fn resend_buttons(label: Text, is_primary: bool) -> Markup {
    html! {
        button.primary[is_primary] name="to" value="group" { (label) }
        button name="to" value="topic" { (t!("To all consumer groups…", "重发给所有消费者组…")) }
    }
}

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let all = ctx.reader().dead_letters().await?;
    ctx.record_warnings(&all.warnings);
    let page = paged(&ctx.fields, &all.topics, group_of)?;
    let html = html! {
        p.muted { (t!("Messages for which a consumer group has used up its retries. They are kept until they are deleted, or are resent and then expire.", "消费失败且超过最大重试次数的消息。死信消息会一直保留，直到被删除，或在重发后过期。")) }
        section.card {
            (table(&[t!("Consumer group", "消费者组"), t!("#Messages", "消息数"), t!("#Newest", "最新一条"), t!("#Action", "操作")], t!("No consumer group has dead-letter messages.", "所有消费者组都没有死信消息。"), html! {
                @for size in &page.rows { tr {
                    td { (link("dead-letters", group_of(size))) } td.n { (count(size.messages)) } td.n { (ago(size.newest_ms)) }
                    td.n { (change(ctx, "resend-letters", &[("group", group_of(size)), ("all", "true")], resend_buttons(t!("Resend all to this consumer group…", "全部重发给该消费者组…"), false))) }
                } }
            }))
            (page.links)
        }
    };
    let groups = page.rows.iter().map(
        |size| json!({ "group": group_of(size), "letters": size.messages, "newest_ms": size.newest_ms }),
    );
    Ok(Page::live(
        t!("Dead letters", "死信消息"),
        json!({ "total": page.total, "groups": Vec::from_iter(groups) }),
        html,
    ))
}

pub async fn show(ctx: &RequestContext, group: &str) -> Result<Page> {
    let reader = ctx.reader();
    let found = reader.browse(&dlq_topic(group), &Filter::read(&ctx.fields)?).await?;
    ctx.record_warnings(&found.warnings);
    let search = Search::start(&reader.routes).await?;
    let letters =
        Vec::from_iter(found.messages.iter().zip(
            reader.were_resent(&search, &found.messages).await.into_iter().map(|sent| ctx.optional(sent)),
        ));
    let rows = table(
        &[
            t!("Dead-lettered", "进入死信队列时间"),
            t!("Topic", "主题"),
            t!("Keys", "消息 Key"),
            t!("Body", "消息体"),
            t!("#Failures", "失败次数"),
            t!("State", "状态"),
        ],
        t!(
            "The dead-letter messages of this consumer group were deleted or have expired.",
            "该消费者组的死信消息已被删除或已过期。"
        ),
        html! {
            @for (letter, sent) in &letters { tr {
                td {
                    @if ctx.may_change() {
                        input type="checkbox" name="message" value={ (letter.log_offset) "@" (letter.broker) } checked[*sent == Some(false)]
                            disabled[*sent == Some(true)] aria-label=(t!("Select {id}", "选择 {id}", id = letter.id));
                    }
                    a href=(letter.path) { (time(letter.stored_ms)) }
                }
                td { (or_unknown(letter.first_topic.as_ref())) } td.short { (letter.keys) } (excerpt(letter)) td.n { (letter.failed) }
                td { (or_unknown(sent.map(|sent| if sent { badge(Tone::Good, t!("Resent", "已重发")) } else { badge(Tone::Warn, t!("Not resent", "未重发")) }))) }
            } }
        },
    );
    let list = html! { section.card.wide { (rows) (older(ctx, &found)) } };
    let export =
        html! { @if !letters.is_empty() { (export_link(&format!("?topic={}", encode(&dlq_topic(group))))) } };
    let html = if ctx.may_change() {
        change(
            ctx,
            "resend-letters",
            &[("group", group)],
            html! {
                @if letters.iter().any(|(_, sent)| *sent != Some(true)) {
                    (resend_buttons(t!("Resend selected to this consumer group…", "将所选消息重发给该消费者组…"), true))
                    button #toggle type="button" hidden { (t!("Select all or none", "全选 / 全不选")) }
                }
                (export)
                (list)
            },
        )
    } else {
        html! { .actions { (export) } (list) }
    };
    let letters = letters.iter().map(|(letter, sent)| json!({ "message": letter, "sent_again": sent }));
    Ok(Page::snapshot(
        Text::verbatim(group),
        json!({ "group": group, "letters": Vec::from_iter(letters), "next": found.next }),
        html,
    ))
}
