//! The broker list, and the page of one broker with its producers and settings.

use client::format;
use client::health::Row;
use maud::{Markup, html};
use protocol::bodies::route::MASTER_ID;
use serde_json::json;

use super::{overview, resource};
use crate::context::{Page, RequestContext};
use crate::problem::{Problem, Result};
use crate::reading::brokers::{Properties, rate_in, rate_out};
use crate::url;
use crate::view::{Tone, age, badge, card, disk, notice, or_unknown, paging, pairs, rate, table, tiles};

pub async fn list(ctx: &RequestContext) -> Page {
    let (health, resource) = tokio::join!(ctx.reader().health(), resource::read(ctx));
    let (healthy, banner) = overview::health_banner(health.as_deref(), resource.as_deref());
    let health = ctx.optional(health);
    let json = json!({ "healthy": healthy, "brokers": health.as_ref().map(|health| &health.status.rows), "kubernetes": resource });
    let columns = ["Broker", "State", "Address", "#In/s", "#Out/s", "#Behind master", "#Disk"];
    let html = html! {
        (banner)
        (card("Members", or_unknown(health.map(|health| table(&columns, "No broker is registered. Check their namesrvAddr.", html! {
            @for row in &health.status.rows {
                @let runtime_info = health.runtime_info.get(&row.address);
                tr {
                    td { (member(row)) @if let Some(election) = &row.election { span.muted { " epoch " (election.epoch) } } }
                    td { (state(row)) } td.mono { (row.address) }
                    td.n { (rate(runtime_info.and_then(rate_in))) } td.n { (rate(runtime_info.and_then(rate_out))) }
                    td.n { @if row.id == MASTER_ID { "–" } @else { (or_unknown(row.lag_bytes.map(format::bytes))) } }
                    td.n { (disk(row.disk_used_percent)) }
                }
            }
        })))))
        @if let Some(resource) = &resource { (resource::cards(ctx, resource)) }
    };
    Page::live("Brokers", json, html)
}

pub async fn show(ctx: &RequestContext, group: &str, id: &str) -> Result<Page> {
    let (reader, health) = (ctx.reader(), ctx.reader().health().await?);
    let row = health.status.rows.iter().find(|row| row.group == group && row.id.to_string() == id);
    let row = row.ok_or_else(|| Problem::not_found(format!("member {id} of {group} is not registered")))?;
    let runtime_info = health.runtime_info.get(&row.address);
    let (settings, producers) = tokio::join!(reader.settings(&row.address), reader.producers(&row.address));
    let (settings, producers) = (ctx.optional(settings), ctx.optional(producers));
    let json = json!({ "broker": row, "runtime": runtime_info, "settings": settings, "producers": producers.as_ref().map(|table| &table.data) });
    let filter = ctx.fields.verbatim("filter").trim().to_lowercase();
    let filtered =
        |all: &Properties| pairs(all.iter().filter(|(name, _)| name.to_lowercase().contains(&filter)));
    let started = runtime_info.and_then(|runtime_info| runtime_info.get("bootTimestamp")?.parse().ok());
    let html = html! {
        .stack { @if let Some(problem) = &row.problem { (notice(Tone::Bad, &format!("This broker {problem}"), "")) } }
        (tiles(&[
            ("Messages in/s", rate(runtime_info.and_then(rate_in))), ("Messages out/s", rate(runtime_info.and_then(rate_out))),
            ("Disk", disk(row.disk_used_percent)), ("Running for", or_unknown(started.map(|ms| age(Some(ms), "")))),
        ]))
        (card("Producers", or_unknown(producers.map(|producers| table(&["Group", "Client", "Address", "Language"], "No producer has sent a heartbeat.", html! {
            @for (group, members) in &producers.data { @for member in members {
                tr { td { (group) } td.wrap { (member.client_id) } td.mono { (member.remote_ip) } td { (member.language) } }
            } }
        })))))
        (paging::filter(&ctx.fields, html! {}))
        .columns { (card("Settings", or_unknown(settings.as_deref().map(filtered)))) (card("Runtime", or_unknown(runtime_info.map(filtered)))) }
    };
    Ok(Page::live(&name(row), json, html))
}

pub fn member(row: &Row) -> Markup {
    html! { a href=(url::path(&["brokers", &row.group, &row.id.to_string()])) { (name(row)) } }
}

fn name(row: &Row) -> String {
    if row.id == MASTER_ID {
        format!("{} master", row.group)
    } else {
        format!("{} slave {}", row.group, row.id)
    }
}

fn state(row: &Row) -> Markup {
    match (row.takes_messages, row.in_sync) {
        _ if !row.reachable => badge(Tone::Bad, "Unreachable"),
        _ if row.denied => badge(Tone::Warn, "Access denied"),
        (Some(true), _) => badge(Tone::Good, "Writable"),
        (Some(false), _) => badge(Tone::Warn, "Read-only"),
        (None, Some(true)) => badge(Tone::Good, "In sync"),
        (None, Some(false)) => badge(Tone::Bad, "Out of sync"),
        (None, None) => badge(Tone::Warn, "No master"),
    }
}
