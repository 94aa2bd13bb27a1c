//! Page sections for the servers besides brokers, and for failovers.

use admin::failovers::{Failover, Gap};
use admin::format;
use admin::managed::Replica;
use client::now_ms;
use maud::{Markup, html};

use crate::text::{Text, t};
use crate::topology::{Component, Kind};
use crate::view::{Tone, ago, badge, card, or_unknown, table, time};

/// Failovers that the table lists. JSON has all.
const MAX_FAILOVER_ROWS: usize = 50;
/// How long the overview points to a failover.
const RECENT_MS: i64 = 3_600_000;

pub fn component_card(components: &[Component], is_complete: bool) -> Markup {
    let columns = [t!("Component", "组件"), t!("Name", "名称"), t!("State", "状态"), t!("Address", "地址")];
    let rows = html! { @for component in components { tr {
        td { (kind(component.kind)) } td translate="no" { (component.name.as_deref().unwrap_or("–")) }
        td { (state(component)) @if let Some(role) = &component.role { " " span.muted { (role_label(role)) } } }
        td.mono { @for (protocol, address) in &component.addresses { div { (address) " " span.muted { (protocol) } } } }
    } } };
    card(
        t!("Other components", "其他组件"),
        html! {
            (table(&columns, Text::default(), rows))
            @if !is_complete { p.more.muted {
                (t!("Proxies and gateways do not register with name servers, so they are not listed. To see them and the pod names of a Gantry cluster on Kubernetes, start the console with",
                    "Proxy 和网关不会向 NameServer 注册，因此未列出。对于 Kubernetes 上的 Gantry 集群，如需查看它们以及 Pod 名称，请在启动控制台时指定"))
                " " code { "--kubernetes" } (t!(", or set", "，或设置")) " " code { "spec.console.serviceAccountName" } (t!(".", "。"))
            } }
        },
    )
}

/// Renders the failovers, or `if_empty` if there are none. `None` means that they are unknown.
pub fn failover_card(failovers: Option<&[Failover]>, gaps: &[Gap], if_empty: Text) -> Markup {
    let columns = [
        t!("Time", "时间"),
        t!("Former master", "原主节点"),
        t!("New master", "新主节点"),
        t!("Cause", "原因"),
        term("#Epoch", "Epoch"),
        t!("#Writable after", "恢复写入耗时"),
    ];
    let rows = |failovers: &[Failover]| {
        html! { @for failover in failovers.iter().take(MAX_FAILOVER_ROWS) { tr {
            td { (time(failover.time_ms)) }
            td translate="no" { @if let Some(from) = &failover.from { (name(from)) } @else { "–" } } td translate="no" { (name(&failover.to)) }
            td.wrap {
                span title=(failover.cause) { (cause(&failover.cause)) }
                @if failover.possible_loss { " " (badge(Tone::Bad, t!("Messages may be lost", "可能丢失消息"))) }
            }
            td.n { (failover.epoch) }
            td.n { @match failover.writable_after_ms {
                Some(ms) => (format::time(ms)),
                None => (badge(Tone::Warn, t!("Not writable", "未恢复写入"))),
            } }
        } } }
    };
    card(
        t!("Failovers", "故障切换记录"),
        html! {
            (or_unknown(failovers.map(|all| table(&columns, if_empty, rows(all)))))
            @if failovers.is_some_and(|all| all.len() > MAX_FAILOVER_ROWS) { p.more.muted {
                (t!("Only the newest are shown. To list all, run", "仅显示最近的记录。如需查看全部，请运行")) " " code { "gantry failovers" }
            } }
            @for gap in gaps { @if let Gap::NotKept { group, .. } = gap { p.more.muted {
                (t!("The controllers have no earlier history of {group}.", "Controller 未保留 {group} 更早的切换记录。"))
            } } }
        },
    )
}

/// Returns the newest failover, if it is recent.
pub fn recent(failovers: &[Failover]) -> Option<&Failover> {
    failovers.first().filter(|failover| now_ms() - failover.time_ms - failover.elected_after_ms < RECENT_MS)
}

pub fn failover_notice(failover: &Failover) -> Markup {
    let (group, to, cause) = (&failover.group, name(&failover.to), cause(&failover.cause));
    html! { .notice.plain {
        strong { (t!("The master of {group} changed", "{group} 的主节点已变更")) " " (t!("(", "（")) (ago(Some(failover.time_ms))) (t!(")", "）")) }
        p { (t!("{cause}. The new master is {to}.", "{cause}。新的主节点是 {to}。")) " " a href="/brokers" { (t!("All failovers", "全部切换记录")) } }
    } }
}

/// Returns the name of a replica's pod or process, and otherwise its broker group and number.
pub fn name(Replica { group, replica, name }: &Replica) -> Text {
    name.as_ref().map_or_else(|| t!("{group} replica {replica}", "{group} 副本 {replica}"), Text::verbatim)
}

/// Returns a term that Chinese texts write in Latin letters, which `t!` rejects.
fn term(english: &str, chinese: &str) -> Text {
    Text::format(format_args!("{english}"), format_args!("{chinese}"))
}

fn kind(kind: Kind) -> Text {
    match kind {
        Kind::NameServer => term("Name server", "NameServer"),
        Kind::Controller => Text::verbatim("Controller"),
        Kind::Proxy => Text::verbatim("Proxy"),
        Kind::Gateway => t!("Gateway", "网关"),
    }
}

fn state(Component { ready, replicas, unreachable, .. }: &Component) -> Markup {
    if *unreachable {
        return badge(Tone::Warn, t!("Unreachable", "无法连接"));
    }
    let tone = match ready {
        _ if ready >= replicas => Tone::Good,
        0 => Tone::Bad,
        _ => Tone::Warn,
    };
    badge(
        tone,
        match (ready, replicas) {
            (1, 1) => t!("Ready", "就绪"),
            (0, 1) => t!("Not ready", "未就绪"),
            _ => t!("{ready} of {replicas} ready", "{ready} / {replicas} 就绪"),
        },
    )
}

fn role_label(role: &str) -> Text {
    match role {
        "leader" => term("leader", "Leader"),
        "follower" => term("follower", "Follower"),
        "learner" => term("learner", "Learner"),
        "empty" => t!("without state", "无状态数据"),
        other => Text::verbatim(other),
    }
}

fn cause(cause: &str) -> Text {
    match cause {
        "MasterEnded" => t!("The master exited or restarted", "主节点退出或重启"),
        "MasterSilent" => t!("The master's heartbeats timed out", "主节点心跳超时"),
        "MasterUnfit" => t!(
            "The master was stopping, or its disk was full or faulty",
            "主节点正在停止，或其磁盘已满、出现故障"
        ),
        "MasterIsolated" => t!("The master could not reach enough slaves", "主节点无法连接足够的从节点"),
        "Switchover" => t!("Planned switchover", "计划内主从切换"),
        "Unclean" => t!("Unclean election by an administrator", "管理员强制选举了未同步的副本"),
        "Rebuilt" => t!("The controllers were rebuilt", "Controller 已重建"),
        other => Text::verbatim(other),
    }
}

#[cfg(test)]
mod tests {
    use client::controllers::Role;

    use super::*;
    use crate::language::Language;
    use crate::topology::{Probes, components};

    #[tokio::test]
    async fn failed_probe_is_unreachable_and_roles_are_not_translated() {
        let controllers = vec![("c-0:9878".into(), Role::Leader), ("c-1:9878".into(), Role::Unreachable)];
        let listed = components(&Probes { controllers, ..Probes::default() }, None);
        let render = || async { component_card(&listed, true).into_string() };
        let english = Language::English.scope(render()).await;
        assert!(english.contains("Unreachable") && !english.contains("Not ready"), "{english}");
        assert!(Language::Chinese.scope(render()).await.contains(">Leader<"));
    }
}
