//! Measures the latency of a fixed-rate producer while the scrub reads a backlog from disk at its default rate.

use std::time::Instant;

use anyhow::Result;

use super::MIB;
use super::broker::Broker;
use crate::catchup::RECORD_OVERHEAD;
use crate::comparison::{Comparison, ScenarioResults};
use crate::load::LoadProfile;
use crate::options::Options;
use crate::page_cache::evict;
use crate::procfs;
use crate::report::median;
use crate::servers::Environment;

const WITHOUT_SCRUB: &[(&str, &str)] = &[("GANTRY_SCRUB_BYTES_PER_SECOND", "0")];

/// Writes the backlog once. Every run has a new broker process, because a start begins a pass of the scrub.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let (backlog, rate) = (options.catch_up.backlog, options.catch_up.rate);
    println!("\nscrub: {backlog} MiB on the disk, send body={} rate={rate}", options.body);
    let mut broker = Broker::start(env, "scrub", options)?;
    broker.send(
        LoadProfile::pipelined(1, 256),
        (backlog << 20) / (u64::from(options.body) + RECORD_OVERHEAD),
    )?;

    let (mut sends, mut read_rates) = (Vec::new(), Vec::new());
    for _ in 0..2 * options.pairs() {
        let scrubs = sends.len() % 2 == 1;
        broker = broker.restart(env, if scrubs { &[] } else { WITHOUT_SCRUB })?.0;
        evict(&broker.group.store())?;
        broker.send_baseline(rate, options.warm_up())?;
        let (before, started) = (procfs::read_bytes(broker.pid())?, Instant::now());
        sends.push(broker.send_baseline(rate, options.measured())?);
        let read_mib = (procfs::read_bytes(broker.pid())? - before) as f64 / MIB;
        read_rates.extend(scrubs.then(|| read_mib / started.elapsed().as_secs_f64()));
    }
    let pairs = sends.as_chunks::<2>().0;
    let latency =
        |quantile| pairs.iter().map(move |pair| pair.each_ref().map(|run| run.latency_us(quantile)));
    let comparisons = vec![
        Comparison::new("p50 of sends, us; baseline: no scrub", None, latency(0.5)),
        Comparison::new("p99 of sends, us; baseline: no scrub", None, latency(0.99)),
    ];
    let measurements = vec![("MiB/s that the scrub read from the device", median(read_rates))];
    Ok(ScenarioResults { name: "scrub", comparisons, measurements })
}
