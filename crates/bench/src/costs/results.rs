//! Reduces the runs of a scenario to medians, and compares them with their targets.

use std::fmt;

use serde::Serialize;

use super::Case;
use super::rounds::{Figure, Rounds, Run};
use crate::options::Benchmark;
use crate::pairs::FOREIGN_CPU_LIMIT;
use crate::report::{Verdict, median};
use crate::scenarios::Threshold;

/// The result of a scenario.
#[derive(Debug, Serialize)]
pub struct Cost {
    id: &'static str,
    conditions: &'static str,
    baseline: &'static str,
    /// The median share of all CPUs that other processes used.
    foreign_cpu: f64,
    figures: Vec<Row>,
}

#[derive(Debug, Serialize)]
struct Row {
    name: &'static str,
    /// The median of `runs`.
    value: f64,
    /// The median of `baseline_runs`.
    baseline: Option<f64>,
    #[serde(rename = "bar")]
    target: Option<f64>,
    verdict: Option<Verdict>,
    runs: Vec<f64>,
    baseline_runs: Vec<f64>,
}

impl Cost {
    pub(super) fn new(case: &Case, rounds: &Rounds) -> Self {
        let Rounds { gantry, baseline } = rounds;
        let foreign_cpu = median(gantry.iter().chain(baseline).map(|run| run.foreign_cpu).collect());
        let row = |&Figure { name, target, .. }| {
            Row::new(name, target, values(gantry, name), values(baseline, name))
        };
        let mut figures = vec![row(&gantry[0].cpu)];

        if !baseline.is_empty() {
            let ratios = gantry.iter().zip(baseline).map(|(run, base)| run.cpu.value / base.cpu.value);
            let mut ratio = Row::new("cpu_ratio", case.max_cpu_ratio, ratios.collect(), Vec::new());
            if foreign_cpu > FOREIGN_CPU_LIMIT {
                ratio.verdict = ratio.verdict.and(Some(Verdict::Undecided));
            }
            figures.push(ratio);
        }
        figures.extend(gantry[0].others.iter().map(row));

        let baseline = if case.benchmark == Benchmark::Workers { "1 worker" } else { "floor" };
        Self { id: case.id, conditions: case.conditions, baseline, foreign_cpu, figures }
    }
}

impl Row {
    fn new(name: &'static str, target: Option<f64>, runs: Vec<f64>, baseline_runs: Vec<f64>) -> Self {
        let value = median(runs.clone());
        let baseline = (!baseline_runs.is_empty()).then(|| median(baseline_runs.clone()));
        let verdict = target.map(|target| Verdict::new(Threshold::Latency(target), value, value));
        Self { name, value, baseline, target, verdict, runs, baseline_runs }
    }
}

fn values(runs: &[Run], name: &str) -> Vec<f64> {
    let figures = runs.iter().flat_map(|run| run.others.iter().chain([&run.cpu]));
    figures.filter(|figure| figure.name == name).map(|figure| figure.value).collect()
}

impl fmt::Display for Cost {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "  {:<34}{:>9}{:>19}{:>10}  target", "", "median", "range", self.baseline)?;
        for row in &self.figures {
            let [min, max] = [f64::min, f64::max].map(|pick| row.runs.iter().copied().fold(f64::NAN, pick));
            let range = format!("{min:.2}-{max:.2}");
            let baseline = row.baseline.map_or("-".to_owned(), |value| format!("{value:.2}"));
            write!(out, "  {:<34}{:>9.2}{range:>19}{baseline:>10}", row.name, row.value)?;
            match row.target.zip(row.verdict) {
                Some((target, verdict)) => writeln!(out, "  <= {target} {}", verdict.word())?,
                None => writeln!(out)?,
            }
        }

        if self.foreign_cpu > FOREIGN_CPU_LIMIT {
            let percent = self.foreign_cpu * 100.0;
            writeln!(
                out,
                "  other processes used {percent:.0}% of the machine: times and sleeps are unreliable"
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::costs::CASES;

    #[test]
    fn the_median_of_the_pairs_ratios_decides_unless_the_machine_was_busy() {
        let cases = [
            ([9.0, 3.0, 4.0], 0.0, (1.5, Verdict::Reached)),
            ([9.0, 4.0, 4.0], 0.0, (2.0, Verdict::Missed)),
            ([9.0, 3.0, 4.0], 0.5, (1.5, Verdict::Undecided)),
        ];
        for (gantry, foreign_cpu, expected) in cases {
            let run = |cpu| Run { cpu: Figure::new("cpu", cpu), others: Vec::new(), foreign_cpu };
            let rounds = Rounds { gantry: gantry.map(run).into(), baseline: [1.0, 2.0, 4.0].map(run).into() };
            let ratio = &Cost::new(&CASES[0], &rounds).figures[1];
            assert_eq!((ratio.value, ratio.verdict.unwrap()), expected);
        }
    }
}
