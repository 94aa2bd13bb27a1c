//! Line charts as SVG. The labels are HTML, so that they keep their size at any width.

use maud::{Markup, html};

use super::{amount, duration};
use crate::history::{GAP_MS, Point};
use crate::text::{Text, t};

/// Draws up to two named series that end now.
pub fn chart(series: &[(Text, &[Point])]) -> Markup {
    let all = || series.iter().flat_map(|(_, points)| points.iter());
    let (Some(first), Some(last)) = (all().map(|point| point.0).min(), all().map(|point| point.0).max())
    else {
        return html! { p.empty.chart { (t!("No samples yet. The chart grows while this page is open.", "暂无采样数据。保持页面打开，图表会持续更新。")) } };
    };
    let seconds = [30, 60, 120, 300, 900, 1_800]
        .into_iter()
        .find(|seconds| seconds * 1_000 >= last - first)
        .unwrap_or(3_600);
    let top = round_up(all().map(|point| point.1).fold(0.0, f64::max));
    let x = |point: &Point| 1_000 - (last - point.0) / seconds;
    let line = |run: &[Point]| {
        String::from_iter(
            run.iter().map(|point| format!("{} {:.1} ", x(point), 100.0 - point.1 / top * 100.0)),
        )
    };
    html! {
        figure.chart {
            figcaption { @for (index, (name, points)) in series.iter().enumerate() {
                @if let Some((_, value)) = points.last() { span.{ "series" (index) } { (name) " " b { (amount(*value)) } } }
            } }
            .y { span { (amount(top)) } span { (amount(top / 2.0)) } span { "0" } }
            svg viewBox="0 0 1000 100" preserveAspectRatio="none" aria-hidden="true" {
                path.grid d="M0 0H1000M0 50H1000M0 100H1000" {}
                @for (index, (_, points)) in series.iter().enumerate() { g.{ "series" (index) } {
                    @for run in points.chunk_by(|a, b| b.0 - a.0 <= GAP_MS) {
                        path.area d={ "M" (line(run)) "V100H" (x(&run[0])) } {}
                        path.line d={ "M" (line(run)) "h0" } {}
                    }
                    @if let Some(last) = points.last() { path.line.dot d={ "M" (line(&[*last])) "h0" } {} }
                } }
            }
            .x { span { (t!("{window} ago", "{window}前", window = duration(seconds))) } span { (t!("now", "现在")) } }
        }
    }
}

/// Returns a round number above the value whose half is round too.
fn round_up(value: f64) -> f64 {
    let unit = 10_f64.powf(value.max(1.0).log10().floor());
    ((value / unit / 2.0).floor() + 1.0) * 2.0 * unit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_is_drawn_where_nothing_was_sampled() {
        let svg = chart(&[(Text::default(), &[(0, 0.0), (6_000, 30.0), (60_000, 10.0)])]).into_string();
        assert!(svg.contains(r#""M0 100.0 100 25.0 h0""#) && svg.contains(r#""M1000 75.0 h0""#), "{svg}");
    }
}
