//! Compares paired results of a run under stress and its baseline, and checks their ratio against a threshold.

use std::fmt;

use serde::Serialize;

use crate::pairs::FOREIGN_CPU_LIMIT;
use crate::report::{Verdict, median};
use crate::scenarios::Threshold;

/// Maximum factor by which the cost per message may grow at scale.
pub const GROWTH: Option<Threshold> = Some(Threshold::Latency(1.2));

/// The result of one run.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Measurement {
    /// The measured value, in the unit given in the comparison's description.
    pub value: f64,
    /// Fraction of total CPU capacity used by other processes during the run.
    pub foreign_cpu: f64,
}

/// Results of one scenario.
#[derive(Debug, Serialize)]
pub struct ScenarioResults {
    /// The scenario's name on the command line.
    pub name: &'static str,
    /// Paired measurements.
    pub comparisons: Vec<Comparison>,
    /// Standalone measurements, each with a description that includes the unit.
    #[serde(rename = "facts")]
    pub measurements: Vec<(&'static str, f64)>,
}

/// Medians over the pairs that other processes did not disturb, or over all pairs if every one was disturbed.
#[derive(Debug, Serialize)]
pub struct Comparison {
    of: &'static str,
    /// The baseline first.
    pairs: Vec<[Measurement; 2]>,
    undisturbed: usize,
    baseline: f64,
    value: f64,
    ratio: f64,
    min: f64,
    max: f64,
    #[serde(rename = "bar")]
    threshold: Option<f64>,
    verdict: Option<Verdict>,
}

impl Comparison {
    /// Compares the second measurement of each pair with the first.
    pub fn new(
        of: &'static str,
        threshold: Option<Threshold>,
        pairs: impl IntoIterator<Item = [Measurement; 2]>,
    ) -> Self {
        let pairs = Vec::from_iter(pairs);
        let is_undisturbed =
            |pair: &&[Measurement; 2]| pair.iter().all(|run| run.foreign_cpu <= FOREIGN_CPU_LIMIT);
        let undisturbed = pairs.iter().filter(is_undisturbed).count();
        let counted = || pairs.iter().filter(|pair| undisturbed == 0 || is_undisturbed(pair));
        let ratios: Vec<f64> = counted().map(|[baseline, run]| run.value / baseline.value).collect();
        let [min, max] = [f64::min, f64::max].map(|pick| ratios.iter().copied().fold(f64::NAN, pick));
        let [baseline, value] = [0, 1].map(|side| median(counted().map(|pair| pair[side].value).collect()));
        // A run shorter than a clock tick has no CPU time.
        let is_conclusive = undisturbed > 0 && ratios.iter().all(|ratio| ratio.is_normal());
        let verdict =
            threshold.map(
                |threshold| {
                    if is_conclusive { Verdict::new(threshold, min, max) } else { Verdict::Undecided }
                },
            );
        let threshold =
            threshold.map(|(Threshold::Throughput(threshold) | Threshold::Latency(threshold))| threshold);
        Self { of, pairs, undisturbed, baseline, value, ratio: median(ratios), min, max, threshold, verdict }
    }
}

impl fmt::Display for ScenarioResults {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{:<58}{:>10}{:>10}  ratio", "", "value", "baseline")?;
        for row in &self.comparisons {
            let Comparison { of, pairs, undisturbed, baseline, value, ratio, min, max, .. } = row;
            write!(out, "{of:<58}{value:>10.2}{baseline:>10.2}  {ratio:.2} ({min:.2}-{max:.2}), ")?;
            write!(out, "{undisturbed} of {} pairs undisturbed", pairs.len())?;
            match row.threshold.zip(row.verdict) {
                Some((threshold, verdict)) => writeln!(out, ", threshold {threshold} {}", verdict.word())?,
                None => writeln!(out)?,
            }
        }
        self.measurements.iter().try_for_each(|(what, value)| writeln!(out, "{what:<58}{value:>10.2}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_uses_only_undisturbed_pairs_with_measurable_time() {
        let cases = [
            ([(1.1, 0.0), (3.0, 0.5)], Verdict::Reached),
            ([(1.1, 0.5), (3.0, 0.0)], Verdict::Missed),
            ([(1.1, 0.0), (3.0, 0.0)], Verdict::Undecided),
            ([(1.1, 0.5), (1.1, 0.5)], Verdict::Undecided),
            ([(1.1, 0.0), (0.0, 0.0)], Verdict::Undecided),
        ];
        let baseline = Measurement { value: 1.0, foreign_cpu: 0.0 };
        for (runs, verdict) in cases {
            let pairs = runs.map(|(value, foreign_cpu)| [baseline, Measurement { value, foreign_cpu }]);
            assert_eq!(Comparison::new("", GROWTH, pairs).verdict, Some(verdict), "{runs:?}");
        }
    }
}
