//! The page of one message, with its consumption status in each group.

use std::collections::BTreeMap;

use client::format;
use client::resend::describe_origin;
use client::tracks::{State, Track};
use maud::html;
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::messages::Summary;
use crate::url::{encode, number};
use crate::view::forms::change;
use crate::view::{Tone, badge, body, card, link, notice, or_unknown, pairs, table, time};

pub async fn show(ctx: &RequestContext, topic: &str, broker: &str, log_offset: &str) -> Result<Page> {
    let message = ctx.reader().message(topic, broker, number("offset", log_offset)?).await?;
    let tracks = ctx.optional(ctx.reader().tracks(&message).await).map(|tracks| {
        ctx.record_warnings(&Vec::from_iter(tracks.unreachable.iter().map(ToString::to_string)));
        tracks.groups
    });
    let (summary, forms) = (Summary::of(&message), body::formats(&message.body));
    let form = ctx.fields.choice("as", forms)?.unwrap_or(forms[0]);
    let (text, is_truncated) = (body::render(&message.body, form), message.body.len() > body::MAX_SHOWN);
    let properties: BTreeMap<String, String> = message.properties.iter().cloned().collect();
    let track_json = |track: &Track| json!({ "group": track.group, "state": state(track).0, "failed": track.failed, "clients": track.clients });
    let json = json!({
        "message": summary, "offset_id": message.offset_id(), "sent_ms": message.born_timestamp, "sent_from": message.born_host,
        "properties": properties, "body": text, "body_as": form, "body_is_cut": is_truncated, "damage": message.damage,
        "consumers": tracks.as_ref().map(|tracks| Vec::from_iter(tracks.iter().map(track_json))),
    });
    let resend = match topic.starts_with(protocol::names::DLQ_PREFIX) {
        true => super::dead_letters::resend_buttons("Send again", false),
        false => html! { button { "Send again…" } },
    };
    let html = html! {
        .actions {
            (change(ctx, "resend", &[("topic", topic), ("message", &format!("{log_offset}@{broker}"))], resend))
            a.button href={ (summary.path) "/body" } download="message.bin" { "Download body" }
            a.button href={ "/messages?q=" (encode(&message.id)) } { "All records with this id" }
        }
        @if let Some(damage) = message.damage { (notice(Tone::Bad, "The body is shown as it is stored", damage)) }
        .columns {
            (card("Who has consumed it", or_unknown(tracks.map(|tracks| table(&["Group", "State", "#Failures"], "No group reads this topic.", html! {
                @for track in &tracks {
                    @let (_, tone, words) = state(track);
                    tr { td { (link("groups", &track.group)) } td { (badge(tone, words)) } td.n { (track.failed) } }
                }
            })))))
            (card("Details", html! { dl.pairs {
                dt { "Topic" } dd { (link("topics", topic)) }
                dt { "Place" } dd { (broker) ", queue " (message.queue_id) ", offset " (message.queue_offset) }
                dt { "Stored" } dd { (time(message.store_timestamp)) }
                dt { "Sent" } dd { (time(message.born_timestamp)) " from " (message.born_host.ip().to_string()) }
                dt { "Offset id" } dd.mono { (message.offset_id()) }
                @if let Some(origin) = describe_origin(&message) { dt { "History" } dd.sentence { (origin) } }
            } }))
        }
        (card(&format!("Body, {}", format::bytes(message.body.len() as i64)), html! {
            nav.tabs aria-label="Form of the body" { @for other in forms {
                a href=(ctx.fields.with("as", other)) aria-current=[(*other == form).then_some("true")] { (other) }
            } }
            pre.hex[form == "Hex"] tabindex="0" { code { (text) } }
            @if is_truncated { p.empty { "These are the first " (format::bytes(body::MAX_SHOWN as i64)) ". The download has all of it." } }
        }))
        (card("Properties", pairs(&properties)))
    };
    Ok(Page::snapshot(&summary.id, json, html))
}

/// Returns the state's JSON value (as in `gantry message consumers`), its badge tone and its label.
fn state(track: &Track) -> (&'static str, Tone, &'static str) {
    match track.state {
        State::Consumed => ("consumed", Tone::Good, "Consumed"),
        State::Retrying => ("tried_again", Tone::Warn, "Failed, will be retried"),
        State::DeadLetter => ("dead_letter", Tone::Bad, "Dead letter"),
        State::Filtered => ("filtered", Tone::Plain, "Filtered out by tag"),
        State::NotYet => ("not_yet", Tone::Plain, "Not yet"),
        State::NotOnline => ("not_online", Tone::Warn, "Not yet, group offline"),
        State::Broadcast => ("broadcast", Tone::Plain, "Broadcast: not known here"),
    }
}
