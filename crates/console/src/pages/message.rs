//! The page of one message, with its history.

use std::collections::BTreeMap;

use admin::format;
use admin::history::{Outcome, Track};
use maud::{Markup, html};
use protocol::properties::names;
use serde_json::json;

use super::message_history;
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::messages::Summary;
use crate::text::{Text, t};
use crate::url::{encode, number};
use crate::view::forms::change;
use crate::view::{Tone, body, card, link, notice, or_unknown, pairs, time};

pub async fn show(ctx: &RequestContext, topic: &str, broker: &str, log_offset: &str) -> Result<Page> {
    let message = ctx.reader().message(topic, broker, number("offset", log_offset)?).await?;
    let history = ctx.optional(ctx.reader().message_history(&message).await);
    let history = history.as_ref();
    if let Some(history) = history {
        ctx.record_warnings(&Vec::from_iter(history.unreachable.iter().map(Text::of)));
        ctx.record_warnings((history.denied_groups > 0).then(Text::denied_groups).as_slice());
    }

    let (summary, (body_card, json_form)) = (Summary::of(&message), body_card(ctx, &message.body)?);
    let is_truncated = message.body.len() > body::MAX_SHOWN;
    let properties: BTreeMap<String, String> = message.properties.iter().cloned().collect();
    let (trace, trace_card) = super::trace::section(ctx, &message.id).await;
    let json = json!({
        "message": summary, "offset_id": message.offset_id(), "sent_ms": message.born_timestamp, "sent_from": message.born_host,
        "properties": properties, "body": body::render(&message.body, json_form), "body_as": json_form, "body_is_cut": is_truncated, "damage": message.damage,
        "trace": trace,
        "consumers": history.map(|it| Vec::from_iter(it.groups.iter().map(Track::to_json))), "events": history.map(|it| &it.events),
        "outcome": history.map(|it| it.outcome.name()), "why_unknown": history.and_then(|it| it.outcome.doubt()),
    });
    let resend = if topic.starts_with(protocol::names::DLQ_PREFIX) {
        super::dead_letters::resend_buttons(t!("Resend to this consumer group…", "重发给该消费者组…"), false)
    } else {
        html! { button { (t!("Resend to all consumer groups…", "重发给所有消费者组…")) } }
    };
    let html = html! {
        .actions {
            @if history.is_none_or(|history| history.outcome == Outcome::Stored) {
                (change(ctx, "resend", &[("topic", topic), ("message", &format!("{log_offset}@{broker}"))], resend))
            }
            a.button href={ (summary.path) "/body" } download={ (topic) "-" (message.queue_id) "-" (message.queue_offset) ".bin" } { (t!("Download body", "下载消息体")) }
            a.button href={ "/messages?q=" (encode(&message.id)) } { (t!("All records with this ID", "该 ID 的全部记录")) }
        }
        @if let Some(damage) = message.damage { (notice(Tone::Bad, t!("The body is shown as it is stored", "消息体按存储的原始字节显示"), Text::of(&damage))) }
        @if let Some(history) = history { (message_history::outcome(history)) }
        (card(t!("Who has consumed it", "消费情况"), or_unknown(history.map(|history| message_history::groups(ctx, history)))))
        .columns {
            (card(t!("History", "消息历史"), or_unknown(history.map(message_history::events))))
            (card(t!("Details", "详情"), html! { dl.pairs {
                dt { (t!("Topic", "主题")) } dd { (link("topics", topic)) }
                dt { (t!("Position", "位置")) } dd { (t!("{broker}, queue {queue}, offset {offset}", "{broker}，队列 {queue}，位点 {offset}", queue = message.queue_id, offset = message.queue_offset)) }
                dt { (t!("Stored", "存储时间")) } dd { (time(message.store_timestamp)) }
                dt { (t!("Sent", "发送时间")) } dd { (time(message.born_timestamp)) }
                @if let Some(ms) = message.property(names::TIMER_OUT_MS).and_then(|ms| ms.parse().ok()) {
                    dt { (t!("Scheduled for", "定时投递时间")) } dd { (time(ms)) }
                }
                dt { (t!("Producer address", "生产者地址")) } dd { (message.born_host.ip().to_string()) }
                dt { (t!("Offset message ID", "位点消息 ID")) } dd.mono { (message.offset_id()) }
            } }))
        }
        (body_card)
        (trace_card)
        (card(t!("Properties", "属性"), pairs(&properties)))
    };
    Ok(Page::snapshot(Text::verbatim(&summary.id), json, html))
}

/// Renders a body in the format that the field `as` selects. Also returns the format for JSON.
pub fn body_card<'a>(ctx: &'a RequestContext, bytes: &[u8]) -> Result<(Markup, &'a str)> {
    let forms = body::formats(bytes);
    let chosen = ctx.fields.choice("as", forms)?;
    // JSON has a GBK body as text only on request, because scripts rely on hexadecimal for what is not UTF-8.
    let json_form = chosen.unwrap_or(if forms[0] == body::GBK { "Hex" } else { forms[0] });
    let form = chosen.unwrap_or(forms[0]);
    let content = html! {
        nav.tabs aria-label=(t!("Body format", "消息体格式")) { @for other in forms {
            a href=(ctx.fields.with("as", other)) aria-current=[(*other == form).then_some("true")] { (body::label(other)) }
        } }
        pre.hex[form == "Hex"] tabindex="0" { code { (body::render(bytes, form)) } }
        @if bytes.len() > body::MAX_SHOWN { p.empty { (t!("Only the first {size} are shown. The download has the whole body.", "仅显示前 {size}，完整内容请下载消息体。", size = format::bytes(body::MAX_SHOWN as i64))) } }
    };
    Ok((
        card(t!("Body, {size}", "消息体，{size}", size = format::bytes(bytes.len() as i64)), content),
        json_form,
    ))
}
