//! The list of consumer groups that have dead letters, and the dead letters of one group.

use client::search::Search;
use maud::{Markup, html};
use protocol::names::{DLQ_PREFIX, dlq_topic};
use serde_json::json;

use super::messages::{excerpt, older};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::browse::Filter;
use crate::reading::topics::TopicSize;
use crate::view::forms::change;
use crate::view::paging::paged;
use crate::view::{Tone, age, badge, count, link, or_unknown, table, time};

pub fn group_of(size: &TopicSize) -> &str {
    size.topic.strip_prefix(DLQ_PREFIX).unwrap_or(&size.topic)
}

/// Renders the two ways to resend dead letters. The first is the form's default, because it affects no other group.
pub fn resend_buttons(label: &str, is_primary: bool) -> Markup {
    html! {
        button.primary[is_primary] name="to" value="group" { (label) " to this group…" }
        button name="to" value="topic" { "To all groups…" }
    }
}

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let all = ctx.reader().dead_letters().await?;
    ctx.record_warnings(&all.warnings);
    let page = paged(&ctx.fields, &all.topics, group_of)?;
    let html = html! {
        p.muted { "Messages that a group failed on too often. They stay until they expire, also after they were sent again." }
        section.card {
            (table(&["Group", "#Letters", "#Newest", "#Action"], "No group has dead letters. There is nothing to do.", html! {
                @for size in &page.rows { tr {
                    td { (link("dead-letters", group_of(size))) } td.n { (count(size.messages)) } td.n { (age(size.newest_ms, " ago")) }
                    td.n { (change(ctx, "resend-letters", &[("group", group_of(size)), ("all", "true")], resend_buttons("Send all again", false))) }
                } }
            }))
            (page.links)
        }
    };
    let groups = page.rows.iter().map(
        |size| json!({ "group": group_of(size), "letters": size.messages, "newest_ms": size.newest_ms }),
    );
    Ok(Page::live("Dead letters", json!({ "total": page.total, "groups": Vec::from_iter(groups) }), html))
}

pub async fn show(ctx: &RequestContext, group: &str) -> Result<Page> {
    let reader = ctx.reader();
    let found = reader.browse(&dlq_topic(group), &Filter::read(&ctx.fields)?).await?;
    ctx.record_warnings(&found.warnings);
    let (search, mut letters, mut is_reachable) = (Search::start(&reader.routes).await?, Vec::new(), true);
    for letter in &found.messages {
        // Stop querying after the first failure, so that an unavailable broker causes only one timeout.
        let sent = if is_reachable { ctx.optional(reader.was_resent(&search, letter).await) } else { None };
        is_reachable = sent.is_some();
        letters.push((letter, sent));
    }
    let rows = table(
        &["Dead-lettered", "Topic", "Keys", "Body", "#Failures", "State"],
        "Its dead letters have expired.",
        html! {
            @for (letter, sent) in &letters { tr {
                td {
                    @if ctx.may_change() {
                        input type="checkbox" name="message" value={ (letter.log_offset) "@" (letter.broker) } checked[*sent == Some(false)]
                            disabled[*sent == Some(true)] aria-label={ "Select " (letter.id) };
                    }
                    a href=(letter.path) { (time(letter.stored_ms)) }
                }
                td { (or_unknown(letter.first_topic.as_ref())) } td.short { (letter.keys) } (excerpt(letter)) td.n { (letter.failed) }
                td { (or_unknown(sent.map(|sent| if sent { badge(Tone::Good, "Sent again") } else { badge(Tone::Warn, "Not sent again") }))) }
            } }
        },
    );
    let list = html! { section.card.wide { (rows) (older(ctx, &found)) } };
    let html = match ctx.may_change() {
        false => list,
        true => change(
            ctx,
            "resend-letters",
            &[("group", group)],
            html! {
                @if letters.iter().any(|(_, sent)| *sent != Some(true)) {
                    (resend_buttons("Send selected again", true))
                    button #toggle type="button" hidden { "Select all or none" }
                }
                (list)
            },
        ),
    };
    let letters = letters.iter().map(|(letter, sent)| json!({ "message": letter, "sent_again": sent }));
    Ok(Page::snapshot(
        group,
        json!({ "group": group, "letters": Vec::from_iter(letters), "next": found.next }),
        html,
    ))
}
