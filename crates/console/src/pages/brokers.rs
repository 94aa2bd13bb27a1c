//! The page of all brokers and other components, and the page of one broker with its producers and settings.

use admin::health::Row;
use admin::managed::{Managed, Replica, pod_name};
use admin::{failovers, format};
use maud::{Markup, html};
use protocol::bodies::route::MASTER_ID;
use serde::Serialize;
use serde_json::json;

use super::components::{self, component_card, failover_card};
use super::{overview, resource};
use crate::context::{Page, RequestContext};
use crate::kubernetes::Resource;
use crate::problem::{Problem, Result};
use crate::reading::brokers::{Health, Properties, rate_in, rate_out};
use crate::text::{Text, t};
use crate::topology::{self, Component, Kind};
use crate::url;
use crate::view::{Tone, badge, card, disk, elapsed, notice, or_unknown, paging, pairs, rate, table, tiles};

/// A registered broker with the name of its pod or process.
#[derive(Serialize)]
pub struct Broker<'a> {
    #[serde(flatten)]
    pub row: &'a Row,
    name: Option<String>,
}

pub async fn list(ctx: &RequestContext) -> Page {
    let (health, resource) = tokio::join!(ctx.reader().health(), resource::read(ctx));
    let (healthy, banner) = overview::health_banner(health.as_deref(), resource.as_deref());
    let health = ctx.optional(health);
    let managed = managed(health.as_deref(), resource.as_deref());
    let rows = health.as_ref().map(|health| &health.status.rows[..]);
    let brokers = rows.map(|rows| Vec::from_iter(rows.iter().map(|row| Broker::new(row, managed))));
    let unregistered = managed.zip(rows).map(|(managed, rows)| topology::unregistered(managed, rows));
    let (probes, elections) = match &health {
        Some(health) => {
            let (probes, elections) =
                tokio::join!(ctx.reader().probes(health), ctx.reader().elections(health));
            // Only brokers know whether there are controllers.
            (ctx.optional(probes), ctx.optional(elections).filter(|_| !health.runtime_info.is_empty()))
        }
        None => (None, None),
    };
    let components = (probes.is_some() || managed.is_some())
        .then(|| topology::components(&probes.unwrap_or_default(), managed));
    let gaps = elections.as_deref().map(failovers::gaps);
    let failovers = failovers::list(&elections.clone().unwrap_or_default(), managed);
    let failovers = (elections.is_some() || !failovers.is_empty()).then_some(failovers);
    let if_empty = why_no_failovers(rows.unwrap_or_default(), components.as_deref().unwrap_or_default());
    let table = health
        .as_deref()
        .zip(brokers.as_ref())
        .map(|(health, brokers)| broker_table(health, brokers, unregistered.as_deref().unwrap_or_default()));
    let html = html! {
        (banner)
        (card(t!("Replicas", "副本"), or_unknown(table)))
        (failover_card(failovers.as_deref(), gaps.as_deref().unwrap_or_default(), if_empty))
        .stack { @if let Some(components) = &components { (component_card(components, managed.is_some())) } }
        @if let Some(resource) = &resource { (resource::cards(ctx, resource)) }
    };
    let json = json!({
        "healthy": healthy, "brokers": brokers, "unregistered": unregistered, "components": components,
        "components_complete": managed.is_some(), "failovers": failovers, "kubernetes": resource,
        "failover_gaps": gaps,
    });
    Page::live(t!("Brokers", "Broker 节点"), json, html)
}

pub async fn show(ctx: &RequestContext, group: &str, id: &str) -> Result<Page> {
    let (reader, health) = (ctx.reader(), ctx.reader().health().await?);
    let row = health.status.rows.iter().find(|row| row.group == group && row.id.to_string() == id);
    let row = row.ok_or_else(|| {
        Problem::not_found(t!(
            "{group} has no registered broker with the broker ID {id}",
            "{group} 中没有 ID 为 {id} 的已注册 Broker"
        ))
    })?;
    let runtime_info = health.runtime_info.get(&row.address);
    let (settings, producers, resource) =
        tokio::join!(reader.settings(&row.address), reader.producers(&row.address), resource::read(ctx));
    let (settings, producers) = (ctx.optional(settings), ctx.optional(producers));
    let broker = Broker::new(row, managed(Some(&health), resource.as_deref()));
    let json = json!({ "broker": broker, "runtime": runtime_info, "settings": settings, "producers": producers.as_ref().map(|table| &table.data) });
    let filter = ctx.fields.verbatim("filter").trim().to_lowercase();
    let filtered =
        |all: &Properties| pairs(all.iter().filter(|(name, _)| name.to_lowercase().contains(&filter)));
    let started = runtime_info.and_then(|runtime_info| runtime_info.get("bootTimestamp")?.parse().ok());
    let columns = [
        t!("Producer group", "生产者组"),
        t!("Client", "客户端"),
        t!("Address", "地址"),
        t!("Language", "语言"),
    ];
    let html = html! {
        .actions { (badge(Tone::Plain, role(row))) (state(row)) span.mono { (row.address) } }
        .stack { @if let Some(problem) = &row.problem {
            (notice(Tone::Bad, t!("This broker {problem}", "该 Broker：{problem}", problem = Text::of(problem)), Text::default()))
        } }
        (tiles(&[
            (t!("Messages in/s", "生产 TPS"), rate(runtime_info.and_then(rate_in))), (t!("Messages out/s", "消费 TPS"), rate(runtime_info.and_then(rate_out))),
            (t!("Disk", "磁盘"), disk(row.disk_used_percent)), (t!("Uptime", "运行时长"), or_unknown(started.map(|ms| elapsed(Some(ms))))),
        ]))
        (card(t!("Producers", "生产者"), or_unknown(producers.map(|producers| table(&columns, t!("No producer has sent a heartbeat.", "尚无生产者发送心跳。"), html! {
            @for (group, members) in &producers.data { @for member in members {
                tr translate="no" { td { (group) } td.wrap { (member.client_id) } td.mono { (member.remote_ip) } td { (member.language) } }
            } }
        })))))
        (paging::filter(&ctx.fields, html! {}))
        .columns {
            (card(t!("Settings", "配置"), or_unknown(settings.as_deref().map(filtered))))
            (card(t!("Runtime statistics", "运行状态"), or_unknown(runtime_info.map(filtered))))
        }
    };
    Ok(Page::live(broker.label(), json, html))
}

/// Returns the status from the operator or `gantry up`, if the console has one.
pub fn managed<'a>(health: Option<&'a Health>, resource: Option<&'a Resource>) -> Option<Managed<'a>> {
    let local = health.and_then(|health| health.local.as_ref());
    let local = local.map(|local| Managed { name: &local.name, status: &local.status });
    resource
        .map(|resource| Managed { name: &resource.explanation.cluster, status: &resource.status })
        .or(local)
}

impl<'a> Broker<'a> {
    pub fn new(row: &'a Row, managed: Option<Managed>) -> Broker<'a> {
        Broker { row, name: pod_name(row, managed) }
    }

    pub fn link(&self) -> Markup {
        html! { a href=(url::path(&["brokers", &self.row.group, &self.row.id.to_string()])) translate="no" { (self.label()) } }
    }

    fn label(&self) -> Text {
        let group = self.row.group.clone();
        match self.row.replica {
            Some(replica) => components::name(&Replica { group, replica, name: self.name.clone() }),
            None => Text::join([Text::verbatim(group), role(self.row)], Text::verbatim(" ")),
        }
    }
}

fn broker_table(health: &Health, brokers: &[Broker], unregistered: &[Replica]) -> Markup {
    let columns = [
        t!("Broker", "Broker 节点"),
        t!("Broker group", "Broker 组"),
        t!("Replica", "副本编号"),
        t!("Role", "角色"),
        t!("State", "状态"),
        t!("Address", "地址"),
        t!("#In/s", "生产 TPS"),
        t!("#Out/s", "消费 TPS"),
        t!("#Behind master", "复制落后"),
        t!("#Disk", "磁盘"),
    ];
    let if_empty = t!(
        "No broker is registered. Check their setting {setting}.",
        "没有已注册的 Broker，请检查其 {setting} 配置。",
        setting = "namesrvAddr"
    );
    table(
        &columns,
        if_empty,
        html! {
            @for broker in brokers {
                @let (row, runtime_info) = (broker.row, health.runtime_info.get(&broker.row.address));
                tr {
                    td { (broker.link()) } td translate="no" { (row.group) }
                    td { (or_unknown(row.replica)) } td { (role(row)) }
                    td { (state(row)) } td.mono.short title=(row.address) { (row.address) }
                    td.n { (rate(runtime_info.and_then(rate_in))) } td.n { (rate(runtime_info.and_then(rate_out))) }
                    td.n { @if row.id == MASTER_ID { "–" } @else { (or_unknown(row.lag_bytes.map(format::bytes))) } }
                    td.n { (disk(row.disk_used_percent)) }
                }
            }
            @for replica in unregistered { tr {
                td translate="no" { (components::name(replica)) } td translate="no" { (replica.group) } td { (replica.replica) }
                td { "–" } td colspan="6" { (badge(Tone::Bad, t!("Not registered", "未注册"))) }
            } }
        },
    )
}

fn why_no_failovers(rows: &[Row], components: &[Component]) -> Text {
    if !components.iter().any(|component| component.kind == Kind::Controller) {
        t!(
            "This cluster has no controllers, so it records no failovers.",
            "该集群没有 Controller，因此没有故障切换记录。"
        )
    } else if rows.iter().all(|row| row.election.is_none()) && components.iter().all(|it| it.name.is_none()) {
        t!(
            "Apache RocketMQ's controllers keep no failover history.",
            "Apache RocketMQ 的 Controller 不保存故障切换记录。"
        )
    } else {
        t!("No failover has been recorded.", "尚未发生故障切换。")
    }
}

fn role(row: &Row) -> Text {
    if row.id == MASTER_ID { t!("master", "主节点") } else { t!("slave", "从节点") }
}

fn state(row: &Row) -> Markup {
    match (row.takes_messages, row.in_sync) {
        _ if !row.reachable => badge(Tone::Bad, t!("Unreachable", "无法连接")),
        _ if row.denied => badge(Tone::Warn, t!("Access denied", "无权访问")),
        (Some(true), _) => badge(Tone::Good, t!("Writable", "可写")),
        (Some(false), _) => badge(Tone::Warn, t!("Read-only", "只读")),
        (None, Some(true)) => badge(Tone::Good, t!("In sync", "已同步")),
        (None, Some(false)) => badge(Tone::Bad, t!("Out of sync", "未同步")),
        (None, None) => badge(Tone::Warn, t!("No master", "没有主节点")),
    }
}
