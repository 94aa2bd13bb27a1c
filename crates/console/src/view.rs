//! HTML components and value formatting shared by the pages.

use client::format;
use client::now_ms;
use maud::{Markup, Render, html};

use crate::url;

pub mod body;
pub mod chart;
pub mod forms;
pub mod frame;
pub mod paging;

/// The colour of a state. The state is always given as text, too.
#[derive(Clone, Copy)]
pub enum Tone {
    Good,
    Warn,
    Bad,
    Plain,
}

impl Render for Tone {
    fn render_to(&self, out: &mut String) {
        out.push_str(match self {
            Tone::Good => "good",
            Tone::Warn => "warn",
            Tone::Bad => "bad",
            Tone::Plain => "plain",
        });
    }
}

pub fn card(title: &str, content: Markup) -> Markup {
    html! { section.card { h2 { (title) } (content) } }
}

/// Renders a table, or the hint `if_empty` if there are no rows. A column whose name begins with `#` is numeric.
pub fn table(columns: &[&str], if_empty: &str, rows: Markup) -> Markup {
    html! {
        @if rows.0.is_empty() { p.empty { (if_empty) } } @else {
            .scroll tabindex="0" { table {
                thead { tr { @for column in columns { th.n[column.starts_with('#')] { (column.trim_start_matches('#')) } } } }
                tbody { (rows) }
            } }
        }
    }
}

pub fn tiles(tiles: &[(&str, Markup)]) -> Markup {
    html! { dl.tiles { @for (label, value) in tiles { div { dt { (label) } dd { (value) } } } } }
}

pub fn pairs<'a>(pairs: impl IntoIterator<Item = (&'a String, &'a String)>) -> Markup {
    html! { dl.pairs.mono { @for (name, value) in pairs { dt { (name) } dd { (value) } } } }
}

pub fn notice(tone: Tone, headline: &str, more: &str) -> Markup {
    html! { .notice.(tone) { strong { (headline) } @if !more.is_empty() { p { (more) } } } }
}

pub fn badge(tone: Tone, text: &str) -> Markup {
    html! { span.badge.(tone) { (text) } }
}

pub fn link(section: &str, name: &str) -> Markup {
    html! { a href=(url::path(&[section, name])) { (name) } }
}

/// Renders a value, or a placeholder if it is unknown, so that missing data never appears as 0.
pub fn or_unknown(value: Option<impl Render>) -> Markup {
    html! { @if let Some(value) = value { (value) } @else { span.unknown { "not known here" } } }
}

pub fn count(number: impl Into<Option<i64>>) -> Markup {
    or_unknown(number.into().map(with_separators))
}

pub fn rate(per_second: Option<f64>) -> Markup {
    or_unknown(per_second.map(amount))
}

pub fn disk(percent: Option<i64>) -> Markup {
    or_unknown(percent.map(|percent| html! {
        meter max="100" low="75" high="85" optimum="0" value=(percent) aria-label="Disk used" {} (percent) " %"
    }))
}

pub fn time(ms: i64) -> Markup {
    let utc = format::utc(ms);
    html! { time datetime=(utc) { (utc.replace('T', " ").trim_end_matches('Z')) } }
}

/// Renders the time elapsed since `ms`, or a dash for `None`.
pub fn age(ms: Option<i64>, suffix: &str) -> Markup {
    let Some(ms) = ms else { return html! { span.muted { "–" } } };
    let text = match (now_ms().saturating_sub(ms) / 1_000).max(0) {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", seconds / 86_400),
    };
    html! { time datetime=(format::utc(ms)) title=(format::utc(ms)) { (text) (suffix) } }
}

pub fn with_separators(number: i64) -> String {
    match number / 1_000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", with_separators(thousands), (number % 1_000).abs()),
    }
}

pub fn amount(value: f64) -> String {
    if value < 10.0 && value.fract() != 0.0 {
        format!("{value:.1}")
    } else {
        with_separators(value.round() as i64)
    }
}

pub fn pluralize(number: i64, noun: &str) -> String {
    format!("{} {noun}{}", with_separators(number), if number == 1 { "" } else { "s" })
}
