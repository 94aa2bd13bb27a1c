//! Compares paired results of a run under stress and its baseline, and checks their ratio against a threshold.

use std::fmt;

use serde::Serialize;

use crate::pairs::FOREIGN_CPU_LIMIT;
use crate::report::{Verdict, median};
use crate::scenarios::Bar;

/// Maximum factor by which the cost per message may grow at scale.
pub const GROWTH: Option<Bar> = Some(Bar::Latency(1.2));
/// Maximum factor by which readers may increase the p99 send latency.
pub const UNDISTURBED_SENDS: Option<Bar> = Some(Bar::Latency(1.5));

/// The result of one run.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Figure {
    /// The measured value, in the unit given in the comparison's description.
    pub value: f64,
    /// Fraction of total CPU capacity used by other processes during the run.
    pub foreign_cpu: f64,
}

/// Results of one scenario.
#[derive(Debug, Serialize)]
pub struct Findings {
    /// The scenario's name on the command line.
    pub name: &'static str,
    /// Paired measurements.
    pub comparisons: Vec<Comparison>,
    /// Single figures, by a description with the unit.
    pub facts: Vec<(&'static str, f64)>,
}

/// Medians over the pairs that other processes did not disturb, or over all pairs if every one was disturbed.
#[derive(Debug, Serialize)]
pub struct Comparison {
    of: &'static str,
    /// The baseline first.
    pairs: Vec<[Figure; 2]>,
    undisturbed: usize,
    baseline: f64,
    value: f64,
    ratio: f64,
    min: f64,
    max: f64,
    bar: Option<f64>,
    verdict: Option<Verdict>,
}

impl Comparison {
    /// Compares the second figure of each pair with the first.
    pub fn new(of: &'static str, bar: Option<Bar>, pairs: impl IntoIterator<Item = [Figure; 2]>) -> Self {
        let pairs = Vec::from_iter(pairs);
        let is_quiet = |pair: &&[Figure; 2]| pair.iter().all(|run| run.foreign_cpu <= FOREIGN_CPU_LIMIT);
        let undisturbed = pairs.iter().filter(is_quiet).count();
        let counted = || pairs.iter().filter(|pair| undisturbed == 0 || is_quiet(pair));
        let ratios: Vec<f64> = counted().map(|[baseline, run]| run.value / baseline.value).collect();
        let [min, max] = [f64::min, f64::max].map(|pick| ratios.iter().copied().fold(f64::NAN, pick));
        let [baseline, value] = [0, 1].map(|side| median(counted().map(|pair| pair[side].value).collect()));
        // A run shorter than a clock tick has no CPU time.
        let decides = undisturbed > 0 && ratios.iter().all(|ratio| ratio.is_normal());
        let verdict = bar.map(|bar| if decides { Verdict::new(bar, min, max) } else { Verdict::Undecided });
        let bar = bar.map(|(Bar::Throughput(bar) | Bar::Latency(bar))| bar);
        Self { of, pairs, undisturbed, baseline, value, ratio: median(ratios), min, max, bar, verdict }
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{:<58}{:>10}{:>10}  ratio", "", "figure", "baseline")?;
        for row in &self.comparisons {
            let Comparison { of, pairs, undisturbed, baseline, value, ratio, min, max, .. } = row;
            write!(out, "{of:<58}{value:>10.2}{baseline:>10.2}  {ratio:.2} ({min:.2}-{max:.2}), ")?;
            write!(out, "{undisturbed} of {} pairs undisturbed", pairs.len())?;
            match row.bar.zip(row.verdict) {
                Some((bar, verdict)) => writeln!(out, ", bar {bar} {}", verdict.word())?,
                None => writeln!(out)?,
            }
        }
        self.facts.iter().try_for_each(|(what, value)| writeln!(out, "{what:<58}{value:>10.2}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_undisturbed_pairs_that_took_measurable_time_decide_a_bar() {
        let cases = [
            ([(1.1, 0.0), (3.0, 0.5)], Verdict::Reached),
            ([(1.1, 0.5), (3.0, 0.0)], Verdict::Missed),
            ([(1.1, 0.0), (3.0, 0.0)], Verdict::Undecided),
            ([(1.1, 0.5), (1.1, 0.5)], Verdict::Undecided),
            ([(1.1, 0.0), (0.0, 0.0)], Verdict::Undecided),
        ];
        let baseline = Figure { value: 1.0, foreign_cpu: 0.0 };
        for (runs, verdict) in cases {
            let pairs = runs.map(|(value, foreign_cpu)| [baseline, Figure { value, foreign_cpu }]);
            assert_eq!(Comparison::new("", GROWTH, pairs).verdict, Some(verdict), "{runs:?}");
        }
    }
}
