//! HTML components and value formatting shared by the pages.

use admin::format;
use client::now_ms;
use maud::{Markup, Render, html};

use crate::text::{Text, t};
use crate::url;

pub mod body;
pub mod chart;
pub mod controls;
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

pub fn card(title: Text, content: Markup) -> Markup {
    html! { section.card { h2 { (title) } (content) } }
}

/// Renders a table, or the hint `if_empty` if there are no rows. A column whose English name begins with `#` is
/// numeric.
pub fn table(columns: &[Text], if_empty: Text, rows: Markup) -> Markup {
    html! {
        @if rows.0.is_empty() { p.empty { (if_empty) } } @else {
            .scroll tabindex="0" { table {
                thead { tr { @for column in columns {
                    th.n[column.english().starts_with('#')] { (column.localized().trim_start_matches('#')) }
                } } }
                tbody { (rows) }
            } }
        }
    }
}

pub fn tiles(tiles: &[(Text, Markup)]) -> Markup {
    html! { dl.tiles { @for (label, value) in tiles { div { dt { (label) } dd { (value) } } } } }
}

pub fn pairs<'a>(pairs: impl IntoIterator<Item = (&'a String, &'a String)>) -> Markup {
    html! { dl.pairs.mono { @for (name, value) in pairs { dt { (name) } dd { (value) } } } }
}

pub fn notice(tone: Tone, headline: Text, more: Text) -> Markup {
    html! { .notice.(tone) { strong { (headline) } @if !more.is_empty() { p { (more) } } } }
}

pub fn badge(tone: Tone, text: Text) -> Markup {
    html! { span.badge.(tone) { (text) } }
}

pub fn link(section: &str, name: &str) -> Markup {
    html! { a href=(url::path(&[section, name])) { (name) } }
}

/// Renders a value, or a placeholder if it is unknown, so that missing data never appears as 0.
pub fn or_unknown(value: Option<impl Render>) -> Markup {
    html! { @if let Some(value) = value { (value) } @else { span.unknown { (t!("unknown", "未知")) } } }
}

pub fn count(number: impl Into<Option<i64>>) -> Markup {
    or_unknown(number.into().map(with_separators))
}

pub fn rate(per_second: Option<f64>) -> Markup {
    or_unknown(per_second.map(amount))
}

pub fn disk(percent: Option<i64>) -> Markup {
    or_unknown(percent.map(|percent| html! {
        meter max="100" low="75" high="85" optimum="0" value=(percent) aria-label=(t!("Disk usage", "磁盘使用率")) {} (percent) " %"
    }))
}

/// Renders a time in UTC. `times.js` converts it to the browser's time zone.
pub fn time(ms: i64) -> Markup {
    let utc = format::utc(ms);
    match utc.strip_suffix('Z') {
        Some(clock) => {
            html! { time.local datetime=(utc) { span { (clock.replace('T', " ")) } " " span.zone { "UTC" } } }
        }
        None => html! { (utc) },
    }
}

/// Renders how long ago `ms` was, or a dash for `None`.
pub fn ago(ms: Option<i64>) -> Markup {
    relative_time(ms, |duration| t!("{duration} ago", "{duration}前"))
}

/// Renders the time elapsed since `ms`, or a dash for `None`.
pub fn elapsed(ms: Option<i64>) -> Markup {
    relative_time(ms, |duration| duration)
}

fn relative_time(ms: Option<i64>, phrase: impl Fn(Text) -> Text) -> Markup {
    let Some(ms) = ms else { return html! { span.muted { "–" } } };
    let text = phrase(duration(now_ms().saturating_sub(ms) / 1_000));
    html! { time datetime=(format::utc(ms)) title=(format::utc(ms)) { (text) } }
}

/// Writes a duration in a single unit, rounded down.
pub fn duration(seconds: i64) -> Text {
    match seconds {
        ..120 => t!("{n} s", "{n} 秒", n = seconds.max(0)),
        120..7_200 => t!("{n} min", "{n} 分钟", n = seconds / 60),
        7_200..172_800 => t!("{n} h", "{n} 小时", n = seconds / 3_600),
        _ => t!("{n} days", "{n} 天", n = seconds / 86_400),
    }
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

/// Writes a number with its noun. The Chinese noun includes its measure word, as in `条消息`.
pub fn pluralize(number: i64, noun: Text) -> Text {
    let (digits, ending) = (with_separators(number), if number == 1 { "" } else { "s" });
    Text::format(format_args!("{digits} {noun}{ending}"), format_args!("{digits} {noun}"))
}
