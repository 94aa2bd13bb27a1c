//! Measures how costs grow with [`subscriptions`], [`broker_groups`] and the [`consumers`] of one group. Each scenario
//! runs once at a tenth of its size, which is the baseline, and once at its full size.

mod broker_groups;
mod consumers;
mod meter;
mod subscriptions;
mod wire;

use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, value_parser};

use crate::comparison::{Comparison, Measurement, ScenarioResults};
use crate::options::Options;
use crate::scenarios::Threshold;
use crate::servers::{Environment, Security};

/// The names of the scenarios, for `--only`.
pub const IDS: [&str; 3] = ["subscriptions", "broker-groups", "consumers"];

/// The full size relative to the baseline.
const FACTOR: usize = 10;
/// How much the cost of ten times the work may grow.
const WORK: Option<Threshold> = Some(Threshold::Latency(12.0));
/// How much the cost of an idle server may grow.
const IDLE: Option<Threshold> = Some(Threshold::Latency(2.0));

/// The full sizes and the durations of the scenarios.
#[derive(Args, Clone, Copy, Debug)]
pub struct GrowthOptions {
    /// For `growth`: number of subscriptions, 100 for each consumer group
    #[arg(long, default_value_t = 300_000, value_parser = value_parser!(u32).range(1_000..=1_000_000))]
    pub subscriptions: u32,
    /// For `growth`: number of broker groups
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u16).range(20..=60))]
    pub broker_groups: u16,
    /// For `growth`: number of consumers in one group
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u16).range(200..=10_000))]
    pub group_size: u16,
    /// For `growth`: seconds for which a cluster is watched after a change, and while it is idle
    #[arg(long, default_value_t = 80, value_parser = value_parser!(u64).range(1..=100))]
    pub watch_secs: u64,
    /// For `growth`: seconds of traffic with all subscriptions, during which no slave should leave the sync state set
    #[arg(long, default_value_t = 600, value_parser = value_parser!(u64).range(1..=86_400))]
    pub hold_secs: u64,
}

impl GrowthOptions {
    fn watch_time(&self) -> Duration {
        Duration::from_secs(self.watch_secs)
    }
}

/// Runs the scenarios that `--only` allows, and passes each result to `report`.
pub fn measure(env: &Environment, options: &Options, mut report: impl FnMut(ScenarioResults)) -> Result<()> {
    // Many servers run at once, each with the same number of threads on any machine.
    let env = Environment { is_pinned: false, security: Security::default(), ..env.with_workers(2) };
    let scenarios = [subscriptions::measure, broker_groups::measure, consumers::measure];
    for (id, measure) in IDS.into_iter().zip(scenarios).filter(|(id, _)| options.includes(id)) {
        report(measure(&env, &options.growth).with_context(|| format!("measure the growth with {id}"))?);
    }
    Ok(())
}

/// One figure of one run.
struct Row {
    of: &'static str,
    threshold: Option<Threshold>,
    measurement: Measurement,
}

fn row(of: &'static str, threshold: Option<Threshold>, measurement: Measurement) -> Row {
    Row { of, threshold, measurement }
}

/// Returns a figure that other processes cannot disturb.
fn count(value: f64) -> Measurement {
    Measurement { value, foreign_cpu: 0.0 }
}

fn compare(baseline: Vec<Row>, full: Vec<Row>) -> Vec<Comparison> {
    let compare = |(baseline, full): (Row, Row)| {
        assert_eq!(baseline.of, full.of, "both runs measure the same");
        Comparison::new(full.of, full.threshold, [[baseline.measurement, full.measurement]])
    };
    baseline.into_iter().zip(full).map(compare).collect()
}
