//! Measures a consumer reading an uncached backlog: its speed relative to a sequential read of the same files, and its
//! effect on a fixed-rate producer.

use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::MIB;
use super::broker::Broker;
use crate::catchup::RECORD_OVERHEAD;
use crate::comparison::{Comparison, ScenarioResults};
use crate::load::{LoadProfile, LoadResult};
use crate::options::Options;
use crate::page_cache::evict;
use crate::procfs;
use crate::report::median;
use crate::servers::{Environment, log_end};

/// Written after the backlog, to push it out of the broker's own 64 MiB cache.
const NEWER_MIB: u64 = 80;

/// Writes the backlog once, and evicts it before every read.
pub fn measure(env: &Environment, options: &Options) -> Result<ScenarioResults> {
    let (backlog, rate) = (options.catch_up.backlog, options.catch_up.rate);
    println!("\ncold: one group reads {backlog} MiB from the disk, send body={} rate={rate}", options.body);
    let broker = Broker::start(env, "cold", options)?;
    let record = u64::from(options.body) + RECORD_OVERHEAD;
    let write = |mib: u64| broker.send(LoadProfile::pipelined(1, 256), (mib << 20) / record);
    write(backlog)?;
    let ranges: Vec<_> = broker.max_offsets()?.into_iter().map(|end| 0..end).collect();
    let (store, bytes) = (broker.group.store(), log_end(broker.address)?);
    write(NEWER_MIB)?;

    let (mut speeds, mut sends, mut from_device) = (Vec::new(), Vec::new(), Vec::new());
    let speed = |read: &LoadResult| bytes as f64 / MIB / read.elapsed.as_secs_f64();
    for _ in 0..options.pairs() {
        evict(&store)?;
        let disk = broker.sample(|| read_log(&store, bytes))?;
        let alone = broker.send_baseline(rate, options.measured())?;
        evict(&store)?;
        let (before, mut read) = (procfs::read_bytes(broker.pid())?, LoadResult::empty());
        let beside = broker.send_during(rate, || broker.read(1, &ranges).map(|all| read = all))?;
        from_device.push((procfs::read_bytes(broker.pid())? - before) as f64 / bytes as f64);
        speeds.push([disk.measurement(speed(&disk.outcome)), beside.measurement(speed(&read))]);
        sends.push([alone, beside]);
    }
    let latency =
        |quantile| sends.iter().map(move |pair| pair.each_ref().map(|run| run.latency_us(quantile)));
    let comparisons = vec![
        Comparison::new("MiB/s; baseline: a sequential read of the files", None, speeds),
        Comparison::new("p50 of sends, us; baseline: no reader", None, latency(0.5)),
        Comparison::new("p99 of sends, us; baseline: no reader", None, latency(0.99)),
    ];
    let busy = sends.iter().map(|[_, run]| run.cpu_seconds / run.outcome.elapsed.as_secs_f64());
    let measurements = vec![
        ("bytes from the device per byte (below 1: it was not cold)", median(from_device)),
        ("share of its cpu that the broker used", median(busy.collect())),
    ];
    Ok(ScenarioResults { name: "cold", comparisons, measurements })
}

fn read_log(store: &Path, mut left: u64) -> Result<LoadResult> {
    let (started, mut buffer) = (Instant::now(), vec![0; 1 << 20]);
    for path in files(&store.join("commitlog"))? {
        let mut file = File::open(&path).with_context(|| format!("open {}", path.display()))?.take(left);
        while file.read(&mut buffer).with_context(|| format!("read {}", path.display()))? > 0 {}
        left = file.limit();
        if left == 0 {
            break;
        }
    }
    ensure!(left == 0, "the log in {} lacks {left} bytes of the backlog", store.display());
    Ok(LoadResult { elapsed: started.elapsed(), ..LoadResult::empty() })
}

fn files(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).with_context(|| format!("list {}", dir.display()))?;
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}
