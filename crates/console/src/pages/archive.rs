//! The page of the archive: to which times each broker group can be restored, and what is wrong.

use admin::format;
use maud::{Markup, html};
use protocol::bodies::archive::{ArchiveReason, ArchiveRole, ArchiveStatus};
use serde_json::json;

use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::reading::brokers::GroupArchive;
use crate::text::{Text, t};
use crate::view::{Tone, badge, card, duration, or_unknown, table, time};

pub async fn show(ctx: &RequestContext) -> Result<Page> {
    let groups = ctx.reader().archives().await?;
    ctx.record_warnings(&Vec::from_iter(groups.iter().filter_map(|group| group.error.clone())));
    let columns = [
        t!("Broker group", "Broker 组"),
        t!("Role", "角色"),
        t!("State", "状态"),
        t!("Restorable from", "最早可恢复到"),
        t!("Restorable to", "最晚可恢复到"),
        t!("#Lag", "延迟"),
        t!("#Size", "大小"),
        t!("#Held on disk", "磁盘保留量"),
        t!("#Gaps", "缺口"),
    ];
    let is_off = groups.iter().all(|group| group.archive.is_none() && group.error.is_none());
    let content = html! {
        @if is_off { p.empty {
            (t!("This cluster has no archive. For continuous backups and restores to a point in time, add", "此集群未启用归档。如需持续备份和按时间点恢复，请在清单中添加"))
            " " code { "spec.archive" } (t!(" to its manifest.", "。"))
        } } @else {
            (table(&columns, Text::default(), html! { @for group in groups.iter() { (row(group)) } }))
            p.more.muted { (t!("To restore a topic, run", "如需恢复主题，请运行")) " " code { "gantry restore topic NAME" } }
        }
    };
    let html = html! {
        .stack { @for group in groups.iter() {
            @if let Some(ArchiveStatus { reason: Some(reason), message, .. }) = &group.archive {
                @let (tone, text) = state(*reason);
                .notice.(tone) { strong { span translate="no" { (group.name) } ": " (text) } p.sentence translate="no" { (message) } }
            }
        } }
        (card(t!("Broker groups", "Broker 组"), content))
    };
    Ok(Page::live(t!("Archive", "归档"), json!({ "groups": *groups }), html))
}

fn row(GroupArchive { name, archive, error }: &GroupArchive) -> Markup {
    let size = |bytes: u64| format::bytes(bytes as i64);
    html! { tr {
        td translate="no" { (name) }
        @if let Some(status) = archive {
            @let (tone, text) = status.reason.map_or((Tone::Good, t!("Up to date", "正常")), state);
            td { (match status.role {
                ArchiveRole::Primary => t!("Primary", "主站点"),
                ArchiveRole::Standby => t!("Standby", "备用站点"),
                ArchiveRole::Restoring => t!("Restoring", "恢复中"),
            }) }
            td { (badge(tone, text)) }
            td { (or_unknown(status.restorable_from_ms.map(time))) }
            td { (or_unknown(status.restorable_to_ms.map(time))) }
            td.n { (or_unknown(status.lag_ms.map(|ms| duration(ms as i64 / 1_000)))) }
            td.n { (size(status.bytes)) } td.n { (size(status.held_bytes)) } td.n { (status.gaps) }
        } @else {
            td colspan="8" { (or_unknown(error.is_none().then(|| badge(Tone::Warn, t!("No archive", "未启用归档"))))) }
        }
    } }
}

fn state(reason: ArchiveReason) -> (Tone, Text) {
    match reason {
        ArchiveReason::Backfilling => (Tone::Plain, t!("Uploading the existing log", "正在上传已有日志")),
        ArchiveReason::ArchiveBehind => (Tone::Warn, t!("Behind", "归档滞后")),
        ArchiveReason::ArchiveUnsupported => {
            (Tone::Bad, t!("Unsupported storage or format", "存储或格式不受支持"))
        }
        ArchiveReason::ArchiveMismatch => {
            (Tone::Bad, t!("Belongs to another cluster or log", "属于其他集群或日志"))
        }
        ArchiveReason::ArchiveDamaged => (Tone::Bad, t!("Damaged", "已损坏")),
        ArchiveReason::ArchiveKeyMissing => (Tone::Bad, t!("Key missing or wrong", "密钥缺失或错误")),
        ArchiveReason::NotRestorable => (Tone::Bad, t!("Not restorable", "无法恢复")),
        ArchiveReason::Restoring => (Tone::Plain, t!("Reading the archive", "正在读取归档")),
        ArchiveReason::Standby => (Tone::Plain, t!("Caught up", "已同步")),
        ArchiveReason::HandingOver => {
            (Tone::Warn, t!("Handing over to the other site", "正在切换到另一站点"))
        }
        ArchiveReason::Diverged => (Tone::Bad, t!("Diverged", "日志已分叉")),
        ArchiveReason::ArchiveEmpty => (Tone::Bad, t!("No archive found", "未找到归档")),
        ArchiveReason::ArchiveIncomplete => (Tone::Bad, t!("Incomplete", "归档不完整")),
        ArchiveReason::AwaitingJournal => (Tone::Bad, t!("Waiting for the storage", "正在等待存储")),
        ArchiveReason::AwaitingStandby => (Tone::Warn, t!("Waiting for the standby", "正在等待备用站点")),
        ArchiveReason::PromotionRefused => (Tone::Bad, t!("Promotion refused", "提升被拒绝")),
    }
}
