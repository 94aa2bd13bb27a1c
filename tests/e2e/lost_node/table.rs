//! The measured pauses as a table and as JSON, and the verdict on them.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::timed::is_timed;
use tests::application_ledger::outage::Pause;

use super::application::{Kind, Sample};
use super::rows::{Fault, Row};

/// The result of one row.
pub struct Outcome {
    row: &'static Row,
    pub cuts: Vec<Cut>,
    /// What went wrong besides a pause.
    pub failures: Vec<String>,
}

/// One loss of a node.
pub struct Cut {
    pub node: u32,
    /// The broker groups whose masters ran on it.
    pub lost: Vec<String>,
    /// Since 1970.
    pub times: Range<Duration>,
    /// The clients that had not resumed when it timed out.
    pub paused: Vec<String>,
    pub samples: Vec<Sample>,
    /// From the node's return until every client was served.
    pub after_return: Vec<Sample>,
}

/// The figures of one kind of client over all cuts. Each client has one pause per cut: that of its worst broker group.
struct Figures {
    kind: Kind,
    pauses: usize,
    median: Duration,
    longest: Pause,
    failed_sends: usize,
    /// From the start of its cut.
    latest_failure: Duration,
    after_return: Pause,
}

impl Outcome {
    pub fn new(row: &'static Row) -> Outcome {
        Outcome { row, cuts: Vec::new(), failures: Vec::new() }
    }

    /// Returns why the row fails. Without `TIMED=1`, clients only have to resume while the node is still cut off.
    pub fn all_failures(&self) -> Vec<String> {
        let mut failures = self.failures.clone();
        for (number, cut) in (1..).zip(&self.cuts) {
            if !cut.paused.is_empty() {
                let length = cut.times.end - cut.times.start;
                failures.push(format!("cut {number}: {:?} had not resumed after {length:.0?}", cut.paused));
            }
            for sample in &cut.samples {
                let violation = violation(self.row, sample).filter(|_| is_timed());
                failures.extend(violation.map(|text| format!("cut {number}: {} {text}", sample.client)));
            }
        }
        failures.iter().map(|failure| format!("{}: {failure}", self.row.name)).collect()
    }

    pub fn summary(&self) -> String {
        let longest = worst(self.cuts.iter().flat_map(|cut| &cut.samples));
        format!("{}: longest pause {} s", self.row.name, seconds(longest))
    }

    fn figures(&self) -> Vec<Figures> {
        self.row.kinds.iter().filter_map(|kind| self.figures_of(*kind)).collect()
    }

    fn figures_of(&self, kind: Kind) -> Option<Figures> {
        let is_of_kind = |sample: &&Sample| sample.kind == kind;
        let samples = || self.cuts.iter().flat_map(|cut| &cut.samples).filter(is_of_kind);
        let failures = || samples().flat_map(|sample| &sample.effect.failures);
        let mut lengths = Vec::from_iter(samples().map(|sample| sample.effect.pause().length));
        lengths.sort();

        Some(Figures {
            kind,
            pauses: lengths.len(),
            median: *lengths.get(lengths.len() / 2)?,
            longest: worst(samples()),
            failed_sends: failures().count(),
            latest_failure: failures().max().copied().unwrap_or_default(),
            after_return: worst(self.cuts.iter().flat_map(|cut| &cut.after_return).filter(is_of_kind)),
        })
    }
}

/// Returns how a client has exceeded the row's bound.
fn violation(row: &Row, sample: &Sample) -> Option<String> {
    let (what, time) = match row.fault {
        Fault::FixedMaster => ("failed a send after", *sample.effect.failures.last()?),
        _ => ("paused for", sample.effect.pause().length),
    };
    let is_late = row.bounded.contains(&sample.kind) && time > row.bound;
    is_late.then(|| format!("{what} {time:.2?}; the bound is {:?}", row.bound))
}

/// Returns the table, with times in seconds.
pub fn text(outcomes: &[Outcome]) -> String {
    let mut lines = vec![
        "row            client      pauses median longest failed_sends latest_failure after_return"
            .to_owned(),
    ];
    for outcome in outcomes {
        lines.extend(outcome.figures().iter().map(|figures| {
            format!(
                "{:14} {:11} {:6} {:6.1} {:>7} {:12} {:14.1} {:>12}",
                outcome.row.name,
                figures.kind.name(),
                figures.pauses,
                figures.median.as_secs_f64(),
                seconds(figures.longest),
                figures.failed_sends,
                figures.latest_failure.as_secs_f64(),
                seconds(figures.after_return)
            )
        }));
    }
    lines.join("\n")
}

/// Returns the table, and each client's pause for each cut and broker group.
pub fn json(outcomes: &[Outcome]) -> Value {
    let row = |outcome: &Outcome| {
        json!({
            "row": outcome.row.name,
            "listener": outcome.row.listener,
            "clients": Value::from_iter(outcome.figures().iter().map(figures_json)),
            "cuts": Value::from_iter(outcome.cuts.iter().map(cut_json)),
            "failures": outcome.all_failures(),
        })
    };
    json!({ "timed": is_timed(), "rows": Value::from_iter(outcomes.iter().map(row)) })
}

fn figures_json(figures: &Figures) -> Value {
    json!({
        "kind": figures.kind.name(),
        "pauses": figures.pauses,
        "median_ms": figures.median.as_millis(),
        "longest": pause_json(figures.longest),
        "failed_sends": figures.failed_sends,
        "latest_failure_ms": figures.latest_failure.as_millis(),
        "after_return": pause_json(figures.after_return),
    })
}

fn cut_json(cut: &Cut) -> Value {
    let client = |sample: &Sample| {
        let pauses = sample.effect.pauses.iter().map(|(broker, pause)| (broker, pause_json(*pause)));
        let failures = Vec::from_iter(sample.effect.failures.iter().map(Duration::as_millis));
        (sample.client.clone(), json!({ "pauses": Value::from_iter(pauses), "failures_ms": failures }))
    };
    json!({
        "node": cut.node,
        "lost_masters": cut.lost,
        "start_ms": cut.times.start.as_millis(),
        "end_ms": cut.times.end.as_millis(),
        "clients": Value::from_iter(cut.samples.iter().map(client)),
        "after_return": Value::from_iter(cut.after_return.iter().map(client)),
    })
}

fn pause_json(pause: Pause) -> Value {
    json!({ "ms": pause.length.as_millis(), "ended": pause.has_ended })
}

fn worst<'a>(samples: impl Iterator<Item = &'a Sample>) -> Pause {
    samples.map(|sample| sample.effect.pause()).fold(Pause::NONE, Pause::worse)
}

/// A pause that had not ended is a lower bound.
fn seconds(pause: Pause) -> String {
    format!("{}{:.1}", if pause.has_ended { "" } else { ">" }, pause.length.as_secs_f64())
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pauses by broker group, in s:")?;
        for Sample { client, effect, .. } in &self.samples {
            let pauses = Vec::from_iter(effect.pauses.values().copied().map(seconds));
            write!(f, " {client} {}", pauses.join("/"))?;
            if let Some(last) = effect.failures.last() {
                write!(f, " ({} failed, until {:.1})", effect.failures.len(), last.as_secs_f64())?;
            }
            write!(f, ";")?;
        }
        write!(f, " after the return {}", seconds(worst(self.after_return.iter())))
    }
}
