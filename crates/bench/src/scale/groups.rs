//! Measures the latency of a fixed-rate producer while many consumer groups consume its topic with long polling.

use anyhow::Result;

use super::broker::{Broker, Sample};
use crate::comparison::{Comparison, ScenarioResults};
use crate::options::Options;
use crate::scenarios::QUEUES;
use crate::servers::Environment;

/// Measures sends without consumers, with one group and with all groups, in each round.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let (groups, rate) = (usize::from(options.groups), options.catch_up.rate);
    println!("\ngroups: {groups} follow one topic, send body={} rate={rate}", options.body);
    let broker = Broker::start(env, "groups", options)?;
    // Sends until every group has received `seconds` worth of messages.
    let followed = |groups, seconds: u64| {
        let each = (u64::from(rate) * seconds / QUEUES as u64).max(1) as i64;
        let ranges: Vec<_> = broker.max_offsets()?.into_iter().map(|end| end..end + each).collect();
        broker.send_during(rate, || broker.read(groups, &ranges).map(drop))
    };
    followed(groups, options.warm_up)?;
    let round = |_| {
        let alone = broker.send_baseline(rate, options.measured())?;
        Ok([alone, followed(1, options.secs)?, followed(groups, options.secs)?])
    };
    let rounds: Vec<[Sample; 3]> = (0..options.pairs()).map(round).collect::<Result<_>>()?;
    let latency =
        |quantile| rounds.iter().map(move |[alone, _, all]| [alone, all].map(|run| run.latency_us(quantile)));
    let cpu = rounds.iter().map(|[_, one, all]| [one.cpu_us(), all.cpu_us()]);
    let comparisons = vec![
        Comparison::new("p50 of sends, us; baseline: no group", None, latency(0.5)),
        Comparison::new("p99 of sends, us; baseline: no group", None, latency(0.99)),
        Comparison::new("cpu per send with its deliveries, us; baseline: one group", None, cpu),
    ];
    Ok(ScenarioResults {
        name: "groups",
        comparisons,
        measurements: vec![("resident, MiB", broker.resident_mib()?)],
    })
}
