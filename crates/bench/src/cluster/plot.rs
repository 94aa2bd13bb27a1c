//! Renders a run's latencies over time and its totals, as terminal text or a self-contained HTML page. Does no I/O.

use super::Load;
use super::stats::{Latencies, Summary};

const COLUMNS: usize = 60;
const ROWS_PER_DECADE: i32 = 3;
/// The drawing area of a chart on the page.
const WIDTH: f64 = 760.0;
const HEIGHT: f64 = 220.0;

impl Summary {
    /// Returns a plot of the sends' latency, and the totals.
    pub fn text(&self) -> String {
        let sent: Vec<_> = self.timeline.iter().map(|second| second.sent).collect();
        columns(&sent).unwrap_or_default() + &self.totals()
    }

    /// Returns an HTML page without scripts or external files. It contains no text from a server, so nothing needs
    /// escaping.
    pub fn html(&self) -> String {
        let (sent, received): (Vec<_>, Vec<_>) =
            self.timeline.iter().map(|second| (second.sent, second.received)).unzip();
        let charts = [chart("Send to acknowledgement", &sent), chart("Send to consumer", &received)];
        format!(
            "<!doctype html>\n<html lang='en'><meta charset='utf-8'><title>gantry bench</title>\n\
             <style>:root{{color-scheme:light dark}}body{{font:15px system-ui;max-width:56em;margin:2em auto}}\
             text{{fill:currentColor;font-size:12px}}</style>\n<h1>gantry bench</h1>\n<pre>{}</pre>\n{}</html>\n",
            self.totals(),
            String::from_iter(charts.into_iter().flatten())
        )
    }

    fn totals(&self) -> String {
        let Load { rate, body, producers, consumers, .. } = self.load;
        let rate = if rate == 0 { "unlimited".to_owned() } else { format!("{rate}/s") };
        let early = if self.interrupted { " (interrupted)" } else { "" };
        let mut text = format!(
            "{:.1} s{early}, rate {rate}, body {body} B, producers {producers}, consumers {consumers}\n{:>20}",
            self.seconds, "messages"
        );
        text += "     msg/s    p50 ms    p99 ms  p99.9 ms    max ms\n";
        for (name, row) in [("sent", self.sent), ("received", self.received)] {
            let Latencies { messages, p50_ms, p99_ms, p999_ms, max_ms } = row;
            let rate = messages as f64 / self.seconds;
            let [p50, p99, p999, max] = [p50_ms, p99_ms, p999_ms, max_ms].map(|ms| row.format_ms(ms));
            text += &format!("{name:<9}{messages:>11}{rate:>10.0}{p50:>10}{p99:>10}{p999:>10}{max:>10}\n");
        }
        text += &format!("failed{:>14}", self.failed);
        if self.failed > 0 {
            text += &format!("  {} sends, {} pulls", self.failed_sends, self.failed - self.failed_sends);
        }
        if self.unsent > 0 {
            text += &format!(
                "\nunsent{:>14}  the rate was not reached; the latencies leave these out",
                self.unsent
            );
        }
        text
    }
}

/// Returns the powers of ten, in milliseconds, below every median and above every `top`; `None` without a message.
fn decades(seconds: &[Latencies], top: fn(&Latencies) -> f64) -> Option<(i32, i32)> {
    let busy = || seconds.iter().filter(|second| second.messages > 0);
    let decade = |ms: f64| ms.max(0.001).log10().floor() as i32;
    Some((busy().map(|second| decade(second.p50_ms)).min()?, busy().map(top).map(decade).max()? + 1))
}

/// Plots the latencies as a text bar chart. A column that covers several seconds shows the worst of them.
fn columns(seconds: &[Latencies]) -> Option<String> {
    let (low, high) = decades(seconds, |second| second.p99_ms)?;
    let spans = seconds.chunks(seconds.len().div_ceil(COLUMNS));
    let wide = COLUMNS / spans.len();
    let mut text = "send latency in ms (# median, : p99, ! a second without an acknowledgement)\n".to_owned();
    for row in (low * ROWS_PER_DECADE..=high * ROWS_PER_DECADE).rev() {
        let from = 10f64.powf((f64::from(row) - 0.5) / f64::from(ROWS_PER_DECADE));
        let mark = |span: &[Latencies]| match span {
            _ if span.iter().any(|second| second.messages == 0) => "!",
            _ if span.iter().any(|second| second.p50_ms >= from) => "#",
            _ if span.iter().any(|second| second.p99_ms >= from) => ":",
            _ => " ",
        };
        let marks: String = spans.clone().map(|span| mark(span).repeat(wide)).collect();
        let label = if row % ROWS_PER_DECADE == 0 {
            10f64.powi(row / ROWS_PER_DECADE).to_string()
        } else {
            String::new()
        };
        text += &format!("{label:>8} |{}\n", marks.trim_end());
    }
    Some(text + &format!("{:>10}{} {} s\n\n", "+", "-".repeat(wide * spans.len()), seconds.len()))
}

fn chart(title: &str, seconds: &[Latencies]) -> Option<String> {
    let (low, high) = decades(seconds, |second| second.max_ms)?;
    let x = |second: usize| WIDTH * second as f64 / seconds.len() as f64;
    let y = |ms: f64| HEIGHT * (f64::from(high) - ms.max(0.001).log10()) / f64::from(high - low);
    let mut svg =
        format!("<h2>{title}</h2>\n<svg role='img' aria-label='{title}' viewBox='-70 -30 860 280'>\n");
    for ms in (low..=high).map(|decade| 10f64.powi(decade)) {
        let y = y(ms);
        svg += &format!("<path d='M0 {y:.1}H{WIDTH}' stroke='#8885'/>");
        svg += &format!("<text x='-8' y='{y:.1}' dy='4' text-anchor='end'>{ms} ms</text>\n");
    }
    for second in (0..=seconds.len()).step_by(seconds.len().div_ceil(10)) {
        svg += &format!(
            "<text x='{:.1}' y='{HEIGHT}' dy='20' text-anchor='middle'>{second} s</text>\n",
            x(second)
        );
    }
    for (line, (name, colour)) in
        [("max", "#999"), ("p99", "#e07b00"), ("median", "#2a7de1")].iter().enumerate()
    {
        let mut path = String::new();
        for (at, second) in seconds.iter().enumerate().filter(|(_, second)| second.messages > 0) {
            // A second without a message leaves a gap.
            let pen = if at > 0 && seconds[at - 1].messages > 0 { 'L' } else { 'M' };
            let ms = [second.max_ms, second.p99_ms, second.p50_ms][line];
            path += &format!("{pen}{:.1} {:.1}H{:.1}", x(at), y(ms), x(at + 1));
        }
        let legend = line * 80;
        svg += &format!("<path d='{path}M{legend} -18h16' fill='none' stroke='{colour}' stroke-width='2'/>");
        svg += &format!("<text x='{legend}' dx='22' y='-14'>{name}</text>\n");
    }
    Some(svg + "</svg>\n")
}
