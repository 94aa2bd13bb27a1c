//! Forms and their fields. They work without scripts.

use admin::format::utc;
use maud::{Markup, html};

use super::card;
use crate::context::RequestContext;
use crate::text::Text;
use crate::url::Fields;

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
    title: Text,
    action: &str,
    hidden: &[(&str, &str)],
    content: Markup,
) -> Markup {
    html! { @if ctx.may_change() { (card(title, change(ctx, action, hidden, content))) } }
}

pub fn input(label: Text, name: &str, kind: &str, value: &str) -> Markup {
    html! { label { (label) input type=(kind) name=(name) value=(value) autocomplete="off" spellcheck="false"; } }
}

pub fn required(label: Text, name: &str) -> Markup {
    html! { label { (label) input name=(name) required autocomplete="off" spellcheck="false"; } }
}

/// Renders a time field in UTC, with the value that `fields` has for it. `times.js` converts it to the browser's time
/// zone, and submits it with that zone's offset.
pub fn time(label: Text, name: &str, fields: &Fields) -> Markup {
    let value = fields.time(name).ok().flatten().map(utc).unwrap_or_default();
    html! {
        label {
            span { (label) " (" span.zone { "UTC" } ")" }
            input type="datetime-local" name=(name) value=(value.trim_end_matches('Z')) autocomplete="off";
        }
    }
}

/// Renders a drop-down list of values with their labels.
pub fn choose(label: Text, name: &str, options: &[(&str, Text)]) -> Markup {
    html! { label { (label) select name=(name) { @for (value, label) in options { option value=(value) { (label) } } } } }
}
