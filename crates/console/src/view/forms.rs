//! Forms and their fields. They work without scripts.

use maud::{Markup, html};

use super::card;
use crate::context::RequestContext;

/// Renders a form that leads to the preview of a change. Renders nothing if the console is read-only.
pub fn change(ctx: &RequestContext, action: &str, hidden: &[(&str, &str)], content: Markup) -> Markup {
    html! {
        @if ctx.may_change() {
            form.fields method="post" action="/changes" {
                input type="hidden" name="do" value=(action);
                @for (name, value) in hidden { input type="hidden" name=(name) value=(value); }
                (content)
            }
        }
    }
}

/// Renders a change form inside a titled card. Renders nothing if the console is read-only.
pub fn change_card(
    ctx: &RequestContext,
    title: &str,
    action: &str,
    hidden: &[(&str, &str)],
    content: Markup,
) -> Markup {
    html! { @if ctx.may_change() { (card(title, change(ctx, action, hidden, content))) } }
}

pub fn input(label: &str, name: &str, kind: &str, value: &str) -> Markup {
    html! { label { (label) input type=(kind) name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
}

pub fn required(label: &str, name: &str) -> Markup {
    html! { label { (label) input name=(name) required autocomplete="off" spellcheck="false"; } }
}

/// Renders a drop-down list. `blank` is the label of an optional first entry with an empty value.
pub fn select(label: &str, name: &str, blank: Option<&str>, options: &[&str]) -> Markup {
    html! {
        label { (label) select name=(name) {
            @if let Some(blank) = blank { option value="" { (blank) } }
            @for option in options { option { (option) } }
        } }
    }
}
