//! The page of a change. It shows the preview and, after confirmation, the result.

use maud::{Markup, html};
use serde_json::json;

use crate::changes::{Outcome, State};
use crate::context::{Page, RequestContext};
use crate::problem::Result;
use crate::url;
use crate::view::{Tone, badge, notice, table};

pub fn show(ctx: &RequestContext, token: &str) -> Result<Page> {
    let change = ctx.session.changes.find(token)?;
    let (preview, outcomes, path) = (&change.preview, change.outcomes.get(), url::path(&["changes", token]));
    let is_running = change.is_confirmed.get() && outcomes.is_none();
    let html = match outcomes {
        Some(outcomes) => result(outcomes, &preview.path),
        None if is_running => notice(Tone::Plain, "In progress", "It continues if you leave this page."),
        None => html! {
            .notice.(if preview.dangerous { Tone::Warn } else { Tone::Plain }) {
                strong { "Preview: nothing has changed yet" }
                @for effect in &preview.effects { p { (effect) } }
            }
            form.actions method="post" action=(path) {
                button.primary.danger[preview.dangerous] { "Confirm" } a.button href=(preview.path) { "Cancel" }
            }
            @if !preview.rows.is_empty() {
                section.card { (table(preview.columns, "", html! { @for row in &preview.rows { tr { @for cell in row { td { (cell) } } } } })) }
            }
        },
    };
    let json = json!({ "preview": preview, "confirm": path, "running": is_running, "outcomes": outcomes });
    Ok(Page { live: is_running, ..Page::snapshot(&preview.title, json, html) })
}

fn result(outcomes: &[Outcome], next: &str) -> Markup {
    let done = outcomes.iter().filter(|outcome| outcome.state == State::Done).count();
    html! {
        @if done == outcomes.len() { (notice(Tone::Good, "Done", "")) } @else {
            (notice(Tone::Bad, &format!("{done} of {} done", outcomes.len()), "Where the result is unknown, the change may have been made. Check before you repeat it."))
        }
        .actions { a.button.primary href=(next) { "Continue" } }
        section.card { (table(&["Target", "Result", "Detail"], "There was nothing to do.", html! {
            @for outcome in outcomes { tr {
                td { (outcome.target) }
                td { @match outcome.state {
                    State::Done => (badge(Tone::Good, "Done")),
                    State::Failed => (badge(Tone::Bad, "Failed")),
                    State::Unknown => (badge(Tone::Warn, "Unknown")),
                } }
                td.wrap { (outcome.detail) }
            } }
        })) }
    }
}
