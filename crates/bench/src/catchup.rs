//! Benchmark of a slave that catches up from an empty store, with and without a throttle. Measures its speed and the
//! effect on the master's send latency. There is no threshold, because the results depend on the disk.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde::Serialize;

use crate::load::{self, LoadProfile, LoadResult, Pace, Sender, StopCondition};
use crate::mock::Ack;
use crate::options::Options;
use crate::servers::{Environment, Group, create_topic, log_end};

/// Options of the `catchup` benchmark.
#[derive(Args, Clone, Copy, Debug)]
#[command(next_help_heading = "Options of catchup, cold, groups, scrub and tenants")]
pub struct CatchUpOptions {
    /// MiB of log that the slave lacks, or that `cold` or `scrub` reads
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=65_536))]
    pub backlog: u64,
    /// Messages sent per second meanwhile
    #[arg(long, default_value_t = 5_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub rate: u32,
    /// MiB per second to which the second run throttles the slave
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    pub throttle: u64,
}

/// Results of one catch-up, from an empty slave to the end of the backlog.
#[derive(Clone, Debug, Serialize)]
pub struct CatchUp {
    /// The master's catch-up throttle in MiB per second, if any.
    pub throttle_mib: Option<u64>,
    /// Size of the master's commit log when the slave started.
    pub backlog_mib: f64,
    /// Time from the first replicated bytes to the end of the backlog.
    pub seconds: f64,
    /// Average replication speed.
    pub mib_per_second: f64,
    /// Sends while there was no slave.
    pub before: Sends,
    /// Sends while the slave was catching up.
    pub during: Sends,
}

/// Send throughput and latency, as seen by the producer.
#[derive(Clone, Debug, Serialize)]
pub struct Sends {
    /// Responses per second. Less than the requested rate means that the master fell behind.
    pub per_second: f64,
    /// Median time from when a message was due to its response.
    pub p50_us: f64,
    /// 99th percentile.
    pub p99_us: f64,
    /// 99.9th percentile.
    pub p999_us: f64,
    /// Longest time.
    pub max_us: f64,
}

const MIB: u64 = 1 << 20;
/// Bytes of a record that are not its body: the fixed fields, the topic and the properties.
pub(crate) const RECORD_OVERHEAD: u64 = 91 + 13 + 52;
/// Maximum number of sends in flight, both while writing the backlog and at a fixed rate.
const WINDOW: usize = 1024;
/// How long the load runs between checks of whether the slave has caught up.
const LOAD_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which the slave's commit log end is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The run fails if the slave makes no progress for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Measures without a throttle, then with one, each with new files.
pub fn measure(env: &Environment, options: &Options) -> Result<Vec<CatchUp>> {
    let CatchUpOptions { backlog, rate, throttle } = options.catch_up;
    println!(
        "\ncatchup: a slave {backlog} MiB behind, send body={} rate={rate} conns=1 flush=async repl=async \
         broker=cpu{} load=cpu{}",
        options.body, env.server_cpu, env.load_cpu
    );
    [None, Some(throttle)].into_iter().map(|throttle| measure_one(env, options, throttle)).collect()
}

fn measure_one(env: &Environment, options: &Options, throttle_mib: Option<u64>) -> Result<CatchUp> {
    let mut group = Group::start(env)?;
    group.catch_up_bytes_per_second = throttle_mib.map(|mib| mib * MIB);
    let mut master = group.start_master(Ack::Written, env.broker_command())?;
    let address = group.master_address();
    create_topic(address)?;
    let messages = options.message_format();
    let send = |pace, stop| {
        let profile = LoadProfile { pace, ..LoadProfile::pipelined(1, WINDOW) };
        load::run(address, profile, stop, |i| Sender::new(&messages, i), || Ok(()))?.ensure_no_errors()
    };
    let rate = Pace::PerSecond(options.catch_up.rate);
    let send_steadily = |warm_up, measured| send(rate, StopCondition::Time { warm_up, measured });
    let records = (options.catch_up.backlog * MIB).div_ceil(u64::from(options.body) + RECORD_OVERHEAD);
    send(Pace::Window, StopCondition::Requests(records))?;
    let before = send_steadily(options.warm_up(), options.measured())?;
    let backlog = log_end(address)?;
    let mut slave = group.start_slave()?;
    let (progress, during) = std::thread::scope(|scope| {
        let watch = scope.spawn(|| watch(group.slave_address(), backlog));
        let mut during = LoadResult::empty();
        while !watch.is_finished() {
            let lap = send_steadily(Duration::ZERO, LOAD_INTERVAL)?;
            during.elapsed += lap.elapsed;
            during.add(lap);
        }
        let progress = watch.join().unwrap_or_else(|_| bail!("the thread that watches the slave panicked"));
        Ok::<_, anyhow::Error>((progress.with_context(|| slave.read_log())?, during))
    })?;
    slave.stop()?;
    master.stop()?;
    Ok(CatchUp {
        throttle_mib,
        backlog_mib: backlog as f64 / MIB as f64,
        seconds: progress.elapsed.as_secs_f64(),
        mib_per_second: progress.bytes as f64 / MIB as f64 / progress.elapsed.as_secs_f64(),
        before: Sends::of(&before),
        during: Sends::of(&during),
    })
}

struct Progress {
    bytes: u64,
    elapsed: Duration,
}

/// Waits until the slave's commit log reaches offset `target_offset`. Timing starts when its first bytes arrive.
fn watch(slave: SocketAddr, target_offset: u64) -> Result<Progress> {
    let mut first: Option<(u64, Instant)> = None;
    let (mut end, mut moved) = (0, Instant::now());
    loop {
        // The slave may not be listening yet.
        let now_at = log_end(slave).unwrap_or(end);
        if now_at > end {
            (end, moved) = (now_at, Instant::now());
        }
        if end > 0 {
            let (begin, since) = *first.get_or_insert((end, moved));
            if end >= target_offset {
                // A small backlog can be replicated entirely between two polls.
                let bytes = if begin == end { end } else { end - begin };
                return Ok(Progress { bytes, elapsed: (moved - since).max(POLL_INTERVAL) });
            }
        }
        ensure!(
            moved.elapsed() < STALL_TIMEOUT,
            "the slave has been stuck at {end} of {target_offset} bytes for {} s",
            STALL_TIMEOUT.as_secs()
        );
        std::thread::sleep(POLL_INTERVAL);
    }
}

impl Sends {
    fn of(outcome: &LoadResult) -> Self {
        Self {
            per_second: outcome.per_second(),
            p50_us: outcome.latency_us(0.5),
            p99_us: outcome.latency_us(0.99),
            p999_us: outcome.latency_us(0.999),
            max_us: outcome.latency_us(1.0),
        }
    }
}
