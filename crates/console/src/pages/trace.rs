//! The section of a message's page that shows its trace.

use admin::format;
use admin::trace::{Event, Outcome, Step};
use maud::{Markup, html};
use protocol::names::TRACE_TOPIC;
use serde_json::{Value, json};

use crate::context::RequestContext;
use crate::text::{Text, t};
use crate::view::forms::input;
use crate::view::{Tone, badge, card, link, or_unknown, table, time};

/// The field with which a viewer names the trace topic that the clients were configured with.
const TOPIC_FIELD: &str = "trace_topic";

/// Returns the trace of the message with this unique key, as JSON and as HTML.
pub async fn section(ctx: &RequestContext, id: &str) -> (Value, Markup) {
    let topic = ctx.fields.get(TOPIC_FIELD).unwrap_or(TRACE_TOPIC);
    let found = ctx.optional(ctx.reader().trace(topic, id).await);
    let events = found.as_ref().map(|trace| trace.as_ref().map_or(&[][..], |trace| &trace.events));
    let if_empty = match &found {
        Some(Some(trace)) => {
            ctx.record_warnings(&Vec::from_iter(trace.unreachable.iter().map(Text::of)));
            if trace.is_truncated {
                ctx.record_warnings(&[t!(
                    "the message has more trace records than a broker returns; the oldest are missing",
                    "该消息的轨迹记录超过了 Broker 的返回上限，最早的记录未显示"
                )]);
            }
            t!(
                "Topic {topic} has no trace of this message. Only remoting clients that have tracing enabled write one.",
                "主题 {topic} 中没有该消息的轨迹。只有开启了消息轨迹的 Remoting 客户端才会写入轨迹。"
            )
        }
        _ if topic == TRACE_TOPIC => t!(
            "The trace topic {topic} does not exist. Brokers create it if {setting} is set.",
            "轨迹主题 {topic} 不存在。Broker 配置了 {setting} 后会创建该主题。",
            setting = "traceTopicEnable=true"
        ),
        _ => t!("The trace topic {topic} does not exist.", "轨迹主题 {topic} 不存在。"),
    };
    let columns = [
        t!("Time", "时间"),
        t!("Step", "环节"),
        t!("Producer or consumer group", "生产者组 / 消费者组"),
        t!("Client", "客户端"),
        t!("Result", "结果"),
        t!("#Duration", "耗时"),
    ];
    let content = html! {
        (or_unknown(events.map(|events| table(&columns, if_empty, html! { @for event in events { (row(event)) } }))))
        details.more open[topic != TRACE_TOPIC] {
            summary { (t!("Use another trace topic", "使用其他轨迹主题")) }
            form.fields.filter { (input(t!("Trace topic", "轨迹主题"), TOPIC_FIELD, "text", topic)) button { (t!("Show", "查询")) } }
        }
    };
    (json!(events), card(t!("Trace", "消息轨迹"), content))
}

fn row(event: &Event) -> Markup {
    let group = event.group.as_ref().map(|group| match event.step {
        Step::Consume => link("groups", group),
        _ => html! { span translate="no" { (group) } },
    });
    html! { tr {
        td { (or_unknown(event.time_ms.map(time))) } td { (step(event)) } td { (or_unknown(group)) }
        td.mono { (event.client) } td { (outcome(event.outcome)) }
        td.n { (event.duration_ms.map_or_else(|| "–".to_owned(), format::time)) }
    } }
}

fn step(event: &Event) -> Text {
    match (event.step, event.retries) {
        (Step::Send, _) => t!("Send", "发送"),
        (Step::EndTransaction, _) => t!("Local transaction", "本地事务"),
        (Step::CheckTransaction, _) => t!("Transaction check", "事务回查"),
        (Step::Recall, _) => t!("Recall", "撤回"),
        (Step::Consume, Some(retries @ 1..)) => t!("Retry {retries}", "第 {retries} 次重试"),
        (Step::Consume, _) => t!("Consume", "消费"),
    }
}

fn outcome(outcome: Outcome) -> Markup {
    match outcome {
        Outcome::Succeeded => badge(Tone::Good, t!("Succeeded", "成功")),
        Outcome::Failed => badge(Tone::Bad, t!("Failed", "失败")),
        Outcome::TimedOut => badge(Tone::Bad, t!("Timed out", "超时")),
        Outcome::Exception => badge(Tone::Bad, t!("Exception", "抛出异常")),
        Outcome::Committed => badge(Tone::Good, t!("Committed", "已提交")),
        Outcome::RolledBack => badge(Tone::Warn, t!("Rolled back", "已回滚")),
        Outcome::Undecided => badge(Tone::Warn, t!("Undecided", "状态未定")),
        Outcome::Unfinished => badge(Tone::Plain, t!("No result yet", "尚无结果")),
    }
}
