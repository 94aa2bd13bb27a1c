//! The page of the brokers' disks, and that of the bytes per topic.

use std::collections::BTreeMap;

use admin::disks::{Disk, Due, Note};
use admin::format;
use maud::{Markup, html};
use protocol::names::is_system_topic;
use protocol::reasons::Warning;
use serde_json::json;

use super::{brokers, resource};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::text::{Text, t};
use crate::url;
use crate::view::{self, Tone, ago, badge, card, count, duration, link, notice, or_unknown, paging, table};

/// A threshold that is reached sooner is shown in red.
const URGENT_MS: i64 = 24 * 3_600_000;

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let (health, resource) = tokio::join!(ctx.reader().health(), resource::read(ctx));
    let health = health?;
    let disks = ctx.reader().disks(&health, brokers::managed(Some(&health), resource.as_deref())).await?;

    let columns = [
        t!("Broker", "Broker 节点"),
        t!("#Used", "使用率"),
        t!("#Size", "容量"),
        t!("#Written/h", "每小时写入"),
        t!("#Growth/h", "每小时增长"),
        t!("Early deletion", "提前删除"),
        t!("Sends rejected", "拒绝发送"),
        t!("Oldest message", "最早的消息"),
    ];
    let rows = html! { @for disk in disks.iter() { (row(disk)) } };
    let html = html! {
        .actions { a.button href="/disks/topics" { (t!("Bytes per topic", "各主题占用空间")) } }
        (notices(disks.iter().flat_map(|disk| disk.notes.iter().map(|note| (disk.name(), note)))))
        (card(t!("Usage and forecast", "用量与预测"), html! {
            (table(&columns, t!("No broker is registered.", "没有已注册的 Broker。"), rows))
            p.more.muted { (t!(
                "The forecast assumes the rate of the last hour, or of the last five minutes if that is higher. Growth is what is written minus what expires. With whenFull: DeleteOldest, early deletion removes messages before they expire, consumed or not.",
                "预测按最近一小时与最近五分钟中较高的写入速率计算。增长量为写入量减去过期量。如果清单选择删除最旧的消息，提前删除会删除尚未过期的消息，无论是否已被消费。"
            )) }
        }))
    };
    Ok(Page::live(t!("Disks", "磁盘"), json!({ "disks": *disks }), html))
}

/// Does not refresh, because the brokers read their index files for it.
pub async fn topics(ctx: &RequestContext) -> Result<Page> {
    let health = ctx.reader().health().await?;
    let usage = ctx.reader().topic_usage(&health).await?;
    let paged = paging::paged(&ctx.fields, &usage.topics, |topic| &topic.topic)?;

    let columns = [
        t!("Topic", "主题"),
        t!("#Size", "大小"),
        t!("#Share", "占比"),
        t!("#Messages", "消息数"),
        t!("Most in", "占用最多的 Broker 组"),
    ];
    let rows = html! { @for topic in &paged.rows { tr {
        td.wrap translate="no" { @if is_system_topic(&topic.topic) { (topic.topic) } @else { (link("topics", &topic.topic)) } }
        td.n { (or_unknown(topic.size())) } td.n { (or_unknown(usage.share(topic))) }
        td.n { (count(topic.messages.cast_signed())) } td translate="no" { (topic.largest_group()) }
    } } };
    let html = html! {
        (notices(usage.notes.iter().map(|(group, note)| (group.as_str(), note))))
        (paging::filter(&ctx.fields, html! {}))
        (card(t!("Largest topics", "占用最多的主题"), html! {
            (table(&columns, t!("No topic to show.", "没有可显示的主题。"), rows))
            p.more.muted { (t!(
                "Replicas count once, and ~ marks an estimate. Deleted topics take space until their messages expire, and are not listed.",
                "多个副本只计一次，~ 表示估算值。已删除的主题在消息过期前仍占用空间，但不在此列出。"
            )) }
        }))
        (paged.links)
    };
    let json = json!({ "topics": paged.rows, "total": paged.total, "log_bytes": usage.log_bytes, "notes": usage.notes });
    Ok(Page::snapshot(t!("Bytes per topic", "各主题占用空间"), json, html))
}

fn row(disk: &Disk) -> Markup {
    html! { tr {
        td translate="no" { a href=(url::path(&["brokers", &disk.group, &disk.id.to_string()])) {
            @if disk.pod.is_none() { (disk.group) " " } (disk.name())
        } }
        td.n { (view::disk(disk.used_percent)) }
        td.n { (or_unknown(disk.total_bytes.map(|bytes| format::bytes(bytes.cast_signed())))) }
        td.n { (or_unknown(disk.forecast.written_bytes_per_hour.map(format::bytes))) }
        td.n { (or_unknown(disk.forecast.growth_bytes_per_hour.map(format::signed_bytes))) }
        td { (due(disk.forecast.early_deletion, disk.notes.contains(&Note::Archived))) }
        td { (due(disk.forecast.rejection, false)) }
        td { @if disk.log_bytes == Some(0) { "–" } @else { (or_unknown(disk.oldest_ms.map(|ms| ago(Some(ms))))) } }
    } }
}

fn due(due: Due, is_harmless: bool) -> Markup {
    let tone = |in_ms| match in_ms {
        _ if is_harmless => Tone::Plain,
        ..URGENT_MS => Tone::Bad,
        _ => Tone::Warn,
    };
    match due {
        Due::Now => badge(tone(0), t!("Now", "正在发生")),
        Due::Expected { in_ms } => {
            badge(tone(in_ms), t!("In {time}", "{time}后", time = duration(in_ms / 1_000)))
        }
        Due::Unknown => or_unknown(None::<Text>),
        Due::NotExpected => badge(Tone::Good, t!("Not expected", "预计不会")),
        Due::Disabled => badge(Tone::Plain, t!("Disabled", "已禁用")),
    }
}

/// Renders each note once, with the brokers that it is about.
fn notices<'a>(notes: impl Iterator<Item = (&'a str, &'a Note)>) -> Markup {
    let mut distinct = BTreeMap::new();
    for (broker, note) in notes {
        let tone = if *note == Note::Archived { Tone::Plain } else { Tone::Warn };
        distinct.entry(note_text(note)).or_insert((tone, Vec::new())).1.push(broker);
    }
    html! { .stack { @for (text, (tone, brokers)) in distinct { (notice(tone, text, Text::verbatim(brokers.join(", ")))) } } }
}

fn note_text(note: &Note) -> Text {
    match note {
        Note::Unreachable => t!("No response", "没有响应"),
        Note::Denied => {
            t!("Disk usage needs the Get permission on the cluster", "查看磁盘用量需要集群的读取权限")
        }
        Note::Unsupported => t!(
            "Java brokers report neither growth nor bytes per topic",
            "Java 版 Broker 不提供增长量及各主题占用空间"
        ),
        Note::Failed { error } => Text::verbatim(error),
        Note::JustStarted => t!(
            "Growth is unknown just after a start or while a slave catches up",
            "刚启动或从节点正在追赶时，增长量未知"
        ),
        Note::Archived => t!(
            "Only archived messages are deleted, and consumers can still read them",
            "只会删除已归档的消息，消费者仍可读取它们"
        ),
        Note::ArchiveBehind => t!(
            "The archive is failing or behind, and the forecast assumes that nothing more is archived",
            "归档失败或落后，预测假定不再有消息被归档"
        ),
        Note::LogHeld { holder } => Text::describe_warning(&Warning::LogHeld { holder: holder.clone() }),
        Note::PendingMessages => t!(
            "Pending delayed or transactional messages keep the oldest file from being deleted",
            "待投递的延时消息或事务消息使最早的文件无法删除"
        ),
        Note::DeletedEarly { time_ms } => t!(
            "Messages were deleted before they expired, last {time} ago",
            "有消息在过期前被删除，最近一次在 {time}前",
            time = duration(client::now_ms().saturating_sub(*time_ms) / 1_000)
        ),
        Note::TopicsOmitted { count } => {
            t!("The smallest topics are not counted: {count}", "最小的 {count} 个主题未计入")
        }
        Note::TopicsUnmeasured { count } => {
            t!("Topics whose index could not be read in time: {count}", "有 {count} 个主题的索引未能及时读取")
        }
    }
}
