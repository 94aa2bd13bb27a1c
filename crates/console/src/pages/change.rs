//! The page of a change. It shows the preview and, after confirmation, the result.

use maud::{Markup, html};
use serde_json::json;

use crate::changes::{Outcome, State};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::text::{Text, t};
use crate::url;
use crate::view::{Tone, badge, notice, table};

pub fn show(ctx: &RequestContext, token: &str) -> Result<Page> {
    let change = ctx.session.changes.find(token)?;
    let (preview, outcomes, path) = (&change.preview, change.outcomes.get(), url::path(&["changes", token]));
    let is_running = change.is_confirmed.get() && outcomes.is_none();
    let html = match outcomes {
        Some(outcomes) => result(outcomes, &preview.path),
        None if is_running => notice(
            Tone::Plain,
            t!("In progress", "正在执行"),
            t!("The change continues if you leave this page.", "离开本页后，变更仍会继续执行。"),
        ),
        None => html! {
            .notice.(if preview.dangerous { Tone::Warn } else { Tone::Plain }) {
                strong { (t!("Preview: nothing has changed yet", "预览：尚未做任何变更")) }
                @for effect in &preview.effects { p { (effect) } }
            }
            form.actions method="post" action=(path) {
                button.primary.danger[preview.dangerous] { (t!("Confirm", "确认")) } a.button href=(preview.path) { (t!("Cancel", "取消")) }
            }
            @if !preview.rows.is_empty() {
                section.card { (table(&preview.columns, Text::default(), html! { @for row in &preview.rows { tr { @for cell in row { td { (cell) } } } } })) }
            }
        },
    };
    let json = json!({ "preview": preview, "confirm": path, "running": is_running, "outcomes": outcomes });
    Ok(Page { live: is_running, ..Page::snapshot(preview.title.clone(), json, html) })
}

fn result(outcomes: &[Outcome], next: &str) -> Markup {
    let done = outcomes.iter().filter(|outcome| outcome.state == State::Done).count();
    html! {
        @if done == outcomes.len() { (notice(Tone::Good, t!("Done", "已完成"), Text::default())) } @else {
            (notice(Tone::Bad, t!("{done} of {all} done", "已完成 {done} 项，共 {all} 项", all = outcomes.len()), t!("Where the result is unknown, the change may have been made. Check before you repeat it.", "结果未知的项可能已经生效，请先核实再重试。")))
        }
        .actions { a.button.primary href=(next) { (t!("Continue", "继续")) } }
        section.card { (table(&[t!("Target", "对象"), t!("Result", "结果"), t!("Detail", "详情")], t!("There was nothing to do.", "没有需要执行的操作。"), html! {
            @for outcome in outcomes { tr {
                td { (outcome.target) }
                td { @match outcome.state {
                    State::Done => (badge(Tone::Good, t!("Done", "已完成"))),
                    State::Failed => (badge(Tone::Bad, t!("Failed", "失败"))),
                    State::Unknown => (badge(Tone::Warn, t!("Unknown", "未知"))),
                } }
                td.wrap { (outcome.detail) }
            } }
        })) }
    }
}
