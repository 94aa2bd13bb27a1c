//! The topic list, and the page of one topic with its queues and consumer groups.

use std::collections::BTreeMap;

use admin::system_topics::is_system_topic;
use admin::topics::DEFAULT_QUEUES;
use client::topic_settings::{list_state, without_list_state};
use maud::{Markup, html};
use serde_json::json;

use crate::changes::owners::{TOPIC, owner};
use crate::changes::topics::{
    MAX_QUEUES, PERMISSIONS, TYPE_ATTRIBUTE, TYPES, permission, permission_label, type_label,
};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::text::{Text, t};
use crate::url::encode;
use crate::view::chart::chart;
use crate::view::forms::{change, change_card, choose, input, required};
use crate::view::paging::{filter, paged};
use crate::view::{Tone, ago, badge, card, count, link, table, tiles};

pub async fn list(ctx: &RequestContext) -> Result<Page> {
    let (names, system) = (ctx.reader().topic_names().await?, ctx.fields.get("system").is_some());
    let page =
        paged(&ctx.fields, if system { &names.system_topics } else { &names.user_topics }, |name| name)?;
    let sizes = ctx.reader().sizes(&Vec::from_iter(page.rows.iter().map(|name| name.as_str()))).await?;
    ctx.record_warnings(&sizes.warnings);
    let if_empty = if names.user_topics.is_empty() {
        t!(
            "No topics yet. Create the first one, then send it a test message.",
            "暂无主题。请先创建一个主题，再发送一条测试消息。"
        )
    } else {
        t!("No topic matches the filter.", "没有名称匹配的主题。")
    };
    let html = html! {
        (change_card(ctx, t!("New topic", "新建主题"), "create-topic", &[], html! {
            (required(t!("Name", "名称"), "topic")) (queues(Some(DEFAULT_QUEUES)))
            (choose(t!("Message type", "消息类型"), "type", &TYPES.map(|kind| (kind, type_label(kind)))))
            button.primary { (t!("Create…", "创建…")) }
        }))
        section.card {
            (filter(&ctx.fields, html! { label.check { input type="checkbox" name="system" checked[system]; (t!("System topics", "系统主题")) } }))
            (table(&[t!("Topic", "主题"), t!("#Queues", "队列数"), t!("#Messages stored", "存储消息数"), t!("#Last message", "最新消息")], if_empty, html! {
                @for size in &sizes.topics { tr {
                    td { (link("topics", &size.topic)) } td.n { (count(size.queues)) } td.n { (count(size.messages)) } td.n { (ago(size.newest_ms)) }
                } }
            }))
            (page.links)
        }
    };
    Ok(Page::live(t!("Topics", "主题"), json!({ "total": page.total, "topics": sizes.topics }), html))
}

pub async fn show(ctx: &RequestContext, name: &str) -> Result<Page> {
    let topic = ctx.reader().topic(name).await?;
    ctx.record_warnings(&topic.warnings);
    let is_system = is_system_topic(name, &ctx.reader().cluster().await?.info);
    let owner = ctx.optional(owner(ctx, TOPIC, name)).flatten();
    let lags = ctx.reader().lags_in(name).await?;
    let messages = topic
        .warnings
        .is_empty()
        .then(|| topic.queues.iter().map(|queue| queue.max_offset - queue.min_offset).sum::<i64>());
    let kind = topic.settings.values().find_map(|config| config.attributes.get(TYPE_ATTRIBUTE));
    let permissions = PERMISSIONS.iter().map(|(word, _)| (*word, permission_label(word)));
    let permissions = Vec::from_iter([("", t!("Unchanged", "不修改"))].into_iter().chain(permissions));
    let (browse, hidden) = (format!("/messages?topic={}", encode(name)), [("topic", name)]);
    let html = html! {
        .actions {
            a.button.primary href=(browse) { (t!("Browse messages", "浏览消息")) }
            @if !is_system { (change(ctx, "delete-topic", &hidden, html! { button { (t!("Delete…", "删除…")) } })) }
            @if let Some(owner) = &owner { (badge(Tone::Plain, t!("Managed by {owner}", "由 {owner} 管理"))) }
        }
        (tiles(&[
            (t!("Messages stored", "存储消息数"), count(messages)), (t!("Last message", "最新消息"), ago(topic.queues.iter().filter_map(|queue| queue.newest_ms).max())),
            (t!("Queues", "队列"), count(messages.map(|_| topic.queues.len() as i64))), (t!("Message type", "消息类型"), html! { (kind.map_or(t!("Not set", "未设置"), |kind| type_label(kind))) }),
        ]))
        .columns {
            (card(t!("Messages per second", "每秒消息数"), chart(&[(t!("In", "生产"), &topic.rate_in)])))
            (card(t!("Consumer groups", "消费者组"), table(&[t!("Consumer group", "消费者组"), t!("#Lag in this topic", "本主题堆积量")], t!("No consumer group subscribes to this topic. One appears when its first consumer subscribes.", "暂无消费者组订阅该主题。有消费者订阅后会显示在这里。"), html! {
                @for (group, lag) in lags.iter() { tr { td { (link("groups", group)) } td.n { (count(*lag)) } } }
            })))
        }
        @if !is_system { .columns {
            (change_card(ctx, t!("Test message", "测试消息"), "send", &hidden, html! {
                label.wide { (t!("Body", "消息体")) textarea name="body" rows="2" required {} }
                (input(t!("Tag", "消息 Tag"), "tag", "text", "")) (input(t!("Keys", "消息 Key"), "keys", "text", "")) button { (t!("Send…", "发送…")) }
            }))
            (change_card(ctx, t!("Settings", "配置"), "change-topic", &hidden, html! {
                (queues(None)) (choose(t!("Permission", "权限"), "permission", &permissions)) button { (t!("Change…", "修改…")) }
                p.muted.wide { (t!("If you reduce the number of queues, the others stay readable, so their messages can still be consumed.", "减少队列数后，多出的队列仍然可读，其中的消息可以继续消费。")) }
            }))
        } }
        (card(t!("Queues", "队列"), table(&[t!("Queue", "队列"), t!("Permission", "权限"), t!("#Min offset", "最小位点"), t!("#Max offset", "最大位点"), t!("#Last message", "最新消息")], t!("The topic has no queues.", "该主题没有队列。"), html! {
            @for queue in &topic.queues { tr {
                td { a href={ (browse) "&broker=" (encode(&queue.broker)) "&queue=" (queue.queue) } { (queue.broker) " / " (queue.queue) } }
                @let config = &topic.settings[&queue.broker];
                @let written = list_state(config).map_or(config.write_queue_nums, |state| state.listed_queues() as i32);
                td { @if queue.queue < written { (permission_label(permission(config))) } @else { (t!("No longer written", "已停止写入")) } }
                td.n { (count(queue.min_offset)) } td.n { (count(queue.max_offset)) } td.n { (ago(queue.newest_ms)) }
            } }
        })))
    };
    let settings = BTreeMap::from_iter(
        topic.settings.iter().map(|(broker, config)| (broker, without_list_state(config))),
    );
    let json = json!({ "topic": name, "owner": owner, "messages": messages, "settings": settings, "queues": topic.queues, "lag": lags, "rate_in": topic.rate_in });
    Ok(Page::live(Text::verbatim(name), json, html))
}

fn queues(value: Option<i32>) -> Markup {
    html! {
        label { (t!("Queues per broker group", "每个 Broker 组的队列数")) input type="number" name="queues" min="1" max=(MAX_QUEUES) value=[value] placeholder=[value.is_none().then(|| t!("Unchanged", "不修改"))]; }
    }
}
