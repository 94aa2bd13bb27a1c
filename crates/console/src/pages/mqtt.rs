//! The pages of MQTT sessions and retained messages. Client IDs and topic names are in the query, because a path cannot
//! hold every text, such as `..`.

use std::collections::BTreeMap;

use admin::format::bytes;
use admin::mqtt::{self, Home, session_json};
use maud::{Markup, html};
use protocol::mqtt::{NEVER_EXPIRES_S, SessionKey, SessionSummary};
use serde_json::{Value, json};

use super::messages::excerpt;
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::mqtt::{check_filter, session_key};
use crate::text::{Text, t};
use crate::url::encode;
use crate::view::forms::{change, input};
use crate::view::{
    Tone, ago, badge, body, card, count, duration, notice, or_unknown, pairs, table, tiles, time,
};

/// Separates the client ID from the user in a page's cursor. MQTT forbids it in both.
const SEPARATOR: char = '\0';

pub async fn show(ctx: &RequestContext) -> Result<Page> {
    let (title, filter) = (Text::verbatim("MQTT"), ctx.fields.get("filter"));
    filter.map_or(Ok(()), check_filter)?;
    let home = ctx.optional(ctx.reader().mqtt_home().await);
    let Some(Some(Home { group, status, former, unknown, .. })) = home.as_deref() else {
        let hint = t!(
            "It appears when the first MQTT client connects to a gateway.",
            "第一个 MQTT 客户端连接到网关后，这里会显示会话和保留消息。"
        );
        let html = html! { @if home.is_some() {
            (notice(Tone::Plain, t!("No registered broker group has MQTT state", "已注册的 Broker 组均没有 MQTT 状态"), hint))
        } };
        return Ok(Page::snapshot(title, json!({ "home_group": null }), html));
    };
    for name in former {
        ctx.record_warnings(&[t!(
            "{name} has MQTT state that no gateway uses",
            "{name} 中有未被任何网关使用的 MQTT 状态"
        )]);
    }
    for name in unknown {
        ctx.record_warnings(&[t!("{name} cannot be queried", "无法查询 {name}")]);
    }
    let (mut json, number) =
        (mqtt::status_json(Some(&group.name), status), |number: u64| count(number as i64));
    let sessions = sessions(ctx, &mut json).await;
    let retained = retained(ctx, filter, &mut json).await;
    let html = html! {
        (tiles(&[
            (t!("Connected sessions", "在线会话"), number(status.connected)),
            (t!("Offline sessions", "离线会话"), number(status.sessions.saturating_sub(status.connected))),
            (t!("Retained messages", "保留消息"), number(status.retained)),
            (t!("Gateways", "网关"), number(status.gateways)),
        ]))
        p.muted { (t!(
            "Broker group {name} stores {sessions} of sessions and {retained} of retained messages.",
            "Broker 组 {name} 存储了 {sessions} 的会话和 {retained} 的保留消息。",
            name = group.name, sessions = bytes(status.session_bytes as i64), retained = bytes(status.retained_bytes as i64)
        )) }
        (card(t!("Sessions", "会话"), or_unknown(sessions)))
        (card(t!("Retained messages", "保留消息"), or_unknown(retained)))
    };
    Ok(Page::snapshot(title, json, html))
}

pub async fn session(ctx: &RequestContext) -> Result<Page> {
    let (session, state) = ctx.reader().mqtt_session(&session_key(&ctx.fields)).await?;
    let SessionKey { client_id, user } = &session.key;
    let html = html! {
        .actions { (change(ctx, "delete-mqtt-session", &[("client_id", client_id), ("user", user)], html! { button { (t!("Delete…", "删除…")) } })) }
        (card(t!("Details", "详情"), html! { dl.pairs {
            dt { (t!("User", "用户")) } dd translate="no" { (or_dash(user)) }
            dt { (t!("State", "状态")) } dd { (connection(&session)) " " (time(session.changed_ms)) }
            dt { (t!("Expires", "过期时间")) } dd { (expiry(&session)) }
            dt { (t!("Will", "遗嘱主题")) } dd.mono { (or_dash(session.will.as_deref().unwrap_or_default())) }
        } }))
        (card(t!("Subscriptions", "订阅"), table(
            &[t!("Topic filter", "主题过滤器"), Text::verbatim("#QoS")],
            t!("None is stored. A session that ends with its connection stores only shared subscriptions.", "没有已存储的订阅。随连接结束的会话只存储共享订阅。"),
            html! { @for it in &state.subscriptions { tr { td.mono.wrap { (it.filter) } td.n { (it.qos) } } } },
        )))
        (card(t!("In flight", "待确认消息"), table(
            &[t!("Packet ID", "报文 ID"), t!("Awaits", "等待的报文"), t!("Broker group", "Broker 组"), Text::verbatim("#QoS")],
            t!("No delivery awaits an acknowledgement.", "没有等待确认的消息。"),
            html! { @for it in &state.in_flight { tr { td { (it.packet_id) } td.mono { (mqtt::awaited_packet(it)) } td { (it.broker) } td.n { (it.qos) } } } },
        )))
    };
    Ok(Page::snapshot(Text::verbatim(client_id), mqtt::state_json(&session, &state), html))
}

pub async fn retained_message(ctx: &RequestContext) -> Result<Page> {
    let name = ctx.fields.verbatim("name");
    let message = ctx.reader().retained_message(name).await?;
    let properties: BTreeMap<String, String> = message.properties.iter().cloned().collect();
    let (body_card, form) = super::message::body_card(ctx, &message.body)?;
    let html = html! {
        .actions {
            (change(ctx, "delete-retained", &[("filter", name)], html! { button { (t!("Delete…", "删除…")) } }))
            a.button href={ "/mqtt/retained/body?name=" (encode(name)) } download="payload.bin" { (t!("Download body", "下载消息体")) }
        }
        (card(t!("Details", "详情"), html! { dl.pairs {
            dt { (t!("Published", "发布时间")) } dd { (time(message.born_timestamp)) }
            @if let Some(ms) = mqtt::expires_ms(&message) { dt { (t!("Expires", "过期时间")) } dd { (time(ms)) } }
            dt { "QoS" } dd { (or_unknown(mqtt::qos(&message))) }
        } }))
        (body_card)
        (card(t!("Properties", "属性"), pairs(&properties)))
    };
    let json = json!({
        "name": name, "qos": mqtt::qos(&message), "published_ms": message.born_timestamp, "properties": properties,
        "body": body::render(&message.body, form), "body_as": form, "body_is_cut": message.body.len() > body::MAX_SHOWN,
    });
    Ok(Page::snapshot(Text::verbatim(name), json, html))
}

/// Renders one page of sessions, and adds it to `json`.
async fn sessions(ctx: &RequestContext, json: &mut Value) -> Option<Markup> {
    let after = ctx.fields.verbatim("after_session").split_once(SEPARATOR);
    let after =
        after.map(|(client_id, user)| SessionKey { client_id: client_id.to_owned(), user: user.to_owned() });
    let prefix = ctx.fields.get("prefix").unwrap_or_default();
    (json["session_list"], json["next_session"]) = (Value::Null, Value::Null);
    let page = ctx.optional(ctx.reader().mqtt_sessions(prefix, after).await)?;
    let last = page.sessions.last().filter(|_| page.has_more);
    let next = last.map(|last| format!("{}{SEPARATOR}{}", last.key.client_id, last.key.user));
    (json["session_list"], json["next_session"]) =
        (page.sessions.iter().map(session_json).collect(), json!(next));
    let columns = [
        t!("Client ID", "客户端 ID"),
        t!("User", "用户"),
        t!("State", "状态"),
        t!("Since", "开始时间"),
        t!("Expires", "过期时间"),
        t!("#Subscriptions", "订阅数"),
        t!("#In flight", "待确认消息"),
    ];
    Some(html! {
        (search(t!("Client ID begins with", "客户端 ID 前缀"), "prefix", prefix))
        (table(&columns, t!("No session was found.", "没有找到会话。"), html! { @for it in &page.sessions { tr {
            td.mono.wrap { a href={ "/mqtt/session?client_id=" (encode(&it.key.client_id)) "&user=" (encode(&it.key.user)) } { (it.key.client_id) } }
            td translate="no" { (or_dash(&it.key.user)) } td { (connection(it)) } td { (ago(Some(it.changed_ms))) } td { (expiry(it)) }
            td.n { (it.subscriptions) } td.n { (it.in_flight) }
        } } }))
        (pager(ctx, "after_session", next.as_deref()))
    })
}

/// Renders one page of retained messages, and adds it to `json`.
async fn retained(ctx: &RequestContext, filter: Option<&str>, json: &mut Value) -> Option<Markup> {
    (json["retained_list"], json["next_name"]) = (Value::Null, Value::Null);
    let page =
        ctx.optional(ctx.reader().retained_messages(filter, ctx.fields.verbatim("after_name")).await)?;
    let rows = page.messages.iter().map(|it| {
        json!({ "name": it.name, "qos": it.qos, "published_ms": it.published_ms, "bytes": it.summary.bytes, "excerpt": it.summary.excerpt })
    });
    (json["retained_list"], json["next_name"]) = (rows.collect(), json!(page.next));
    let columns = [
        t!("Topic name", "主题名"),
        t!("Published", "发布时间"),
        t!("Body", "消息体"),
        t!("#Size", "大小"),
        Text::verbatim("#QoS"),
    ];
    Some(html! {
        (search(t!("Topic filter", "主题过滤器"), "filter", filter.unwrap_or_default()))
        (table(&columns, t!("No retained message was found.", "没有找到保留消息。"), html! { @for it in &page.messages { tr {
            td.mono.wrap { a href={ "/mqtt/retained?name=" (encode(&it.name)) } { (it.name) } }
            td { (ago(Some(it.published_ms))) } (excerpt(&it.summary)) td.n { (bytes(it.summary.bytes as i64)) } td.n { (or_unknown(it.qos)) }
        } } }))
        (pager(ctx, "after_name", page.next.as_deref()))
        @if let Some(filter) = filter.filter(|_| !page.messages.is_empty()) {
            (change(ctx, "delete-retained", &[("filter", filter)], html! { button { (t!("Delete all that match…", "删除全部匹配项…")) } }))
        }
    })
}

fn search(label: Text, name: &str, value: &str) -> Markup {
    html! { form.fields { (input(label, name, "search", value)) button { (t!("Filter", "筛选")) } } }
}

fn pager(ctx: &RequestContext, field: &str, next: Option<&str>) -> Markup {
    let is_first = ctx.fields.verbatim(field).is_empty();
    html! { @if !is_first || next.is_some() { .pager {
        @if !is_first { a.button href=(ctx.fields.with(field, "")) { (t!("First page", "第一页")) } }
        @if let Some(next) = next { a.button href=(ctx.fields.with(field, next)) { (t!("Next", "下一页")) } }
    } } }
}

fn connection(session: &SessionSummary) -> Markup {
    if session.is_connected {
        badge(Tone::Good, t!("Connected", "在线"))
    } else {
        badge(Tone::Plain, t!("Offline", "离线"))
    }
}

fn expiry(session: &SessionSummary) -> Markup {
    html! { @match (mqtt::session_expires_ms(session), session.expiry_s) {
        (Some(ms), _) => (time(ms)),
        (None, 0) => (t!("With its connection", "随连接结束")),
        (None, NEVER_EXPIRES_S) => (t!("Never", "永不过期")),
        (None, seconds) => (t!("{after} after it disconnects", "断开连接 {after}后", after = duration(seconds.into()))),
    } }
}

fn or_dash(text: &str) -> &str {
    if text.is_empty() { "–" } else { text }
}
