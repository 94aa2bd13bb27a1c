//! The sections of a message's page that show its outcome, its events, and its state in each consumer group.

use admin::history::{Doubt, History, Outcome, State, Step, Track};
use maud::{Markup, html};

use crate::context::RequestContext;
use crate::text::{Text, t};
use crate::view::forms::change;
use crate::view::{Tone, badge, link, table, time};

/// Renders the outcome of a message that has not reached its topic.
pub fn outcome(history: &History) -> Markup {
    let tone = match history.outcome {
        Outcome::Stored => return html! {},
        Outcome::Pending => Tone::Plain,
        Outcome::Discarded => Tone::Bad,
        Outcome::Open | Outcome::RolledBack | Outcome::Recalled | Outcome::Unknown(_) => Tone::Warn,
    };
    html! { .notice.(tone) { strong { (t!("This message is {outcome}", "消息状态为{outcome}", outcome = Text::of(&history.outcome))) } } }
}

pub fn events(history: &History) -> Markup {
    let columns = [t!("Time", "时间"), t!("Consumer group", "消费者组"), t!("Event", "事件")];
    let rows = html! { @for event in &history.events { tr {
        td { (time(event.time_ms)) }
        td { @if let Some(group) = &event.group { (link("groups", group)) } @else { span.muted { "–" } } }
        td.wrap.sentence { @match event.step {
            Step::Scheduled { due_ms } => { (t!("Sent, scheduled for ", "已发送，投递时间为 ")) (time(due_ms)) }
            step => (Text::of(&step)),
        } }
    } } };
    table(&columns, t!("No event is recorded.", "没有事件记录。"), rows)
}

pub fn groups(ctx: &RequestContext, history: &History) -> Markup {
    let message = &history.message;
    let location = format!("{}@{}", message.log_offset, message.broker_name);
    let if_empty = match history.outcome {
        Outcome::Stored if history.denied_groups == 0 => {
            t!("No consumer group subscribes to this topic.", "暂无消费者组订阅该主题。")
        }
        Outcome::Stored | Outcome::Unknown(_) => t!("Unknown.", "未知。"),
        _ => t!("Nobody: the message is not in its topic.", "无人消费：该消息不在其主题中。"),
    };

    let mut columns =
        vec![t!("Consumer group", "消费者组"), t!("State", "状态"), t!("#Failures", "失败次数")];
    columns.extend(ctx.may_change().then(|| t!("#Action", "操作")));
    let rows = html! { @for track in &history.groups { tr {
        td { (link("groups", &track.group)) }
        td.wrap {
            (state(track))
            @if let State::Unknown(doubt) = &track.state { .muted.sentence { (Text::of(doubt)) } }
        }
        td.n { (track.failed) }
        @if ctx.may_change() { td.n { @if !matches!(track.state, State::Unknown(Doubt::Broadcasting | Doubt::LiteTopic)) {
            @let fields = [("topic", &*message.topic), ("message", &location), ("to", "group"), ("group", &track.group)];
            (change(ctx, "resend", &fields, html! { button { (t!("Send to this group only…", "只发给该组…")) } }))
        } } }
    } } };
    table(&columns, if_empty, rows)
}

fn state(track: &Track) -> Markup {
    let (tone, words) = match track.state {
        State::Consumed => (Tone::Good, t!("Consumed", "已消费")),
        State::Delivered => (Tone::Good, t!("Delivered to a pull consumer", "已投递给拉取式消费者")),
        State::InFlight => (Tone::Plain, t!("Delivered, not acknowledged", "已投递，尚未确认")),
        State::Retrying => (Tone::Warn, t!("Failed, will be retried", "消费失败，等待重试")),
        State::DeadLetter => (Tone::Bad, t!("Dead-lettered", "已进入死信队列")),
        State::Filtered => (Tone::Plain, t!("Filtered out", "已被过滤")),
        State::Skipped => (Tone::Warn, t!("Skipped", "已跳过")),
        State::NotYet => (Tone::Plain, t!("Not consumed yet", "未消费")),
        State::NotOnline => (Tone::Warn, t!("Not consumed, consumers offline", "未消费，消费者不在线")),
        State::Unknown(Doubt::FiltersDiffer) => (Tone::Warn, t!("Unknown", "未知")),
        State::Unknown(_) => (Tone::Plain, t!("Unknown", "未知")),
    };
    badge(tone, if track.is_resent { t!("Resent. {words}", "已重发，{words}") } else { words })
}
