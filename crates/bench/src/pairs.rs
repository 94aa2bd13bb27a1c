//! Runs Gantry and the mock alternately, so that both see the same machine conditions. Only one server runs at a time,
//! always on the same CPU and with new files.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde::Serialize;

use crate::load::{self, LoadProfile, LoadResult, Puller, Sender, StopCondition};
use crate::options::{Against, Options};
use crate::procfs::{self, Usage};
use crate::scenarios::{Kind, Scenario, TOPIC};
use crate::servers::{Environment, Server, Side};

/// Messages that are sent before a pull scenario: few enough to stay in any cache of recent messages.
const PULLED_MESSAGES: u64 = 48_000;

/// A run during which other processes had more than this share of all CPUs is measured again.
pub(crate) const FOREIGN_CPU_LIMIT: f64 = 0.15;

/// Measurements of one run.
#[derive(Clone, Debug, Serialize)]
pub struct Run {
    /// The server that was measured.
    pub side: Side,
    /// Messages per second.
    pub per_second: f64,
    /// Median latency.
    pub p50_us: f64,
    /// 99th percentile.
    pub p99_us: f64,
    /// 99.9th percentile.
    pub p999_us: f64,
    /// Longest latency.
    pub max_us: f64,
    /// The server's CPU time per message.
    pub cpu_us: f64,
    /// The replica's CPU time per message, if there is a replica.
    pub replica_cpu_us: Option<f64>,
    /// The server's context switches per message.
    pub switches: f64,
    /// The server's resident memory at the end.
    pub rss_mib: f64,
    /// The server's peak resident memory.
    pub peak_rss_mib: f64,
    /// Bytes the server had written to the disk per message.
    pub disk_bytes: f64,
    /// Number of rejected requests.
    pub errors: u64,
    /// Description of the first error.
    pub first_error: Option<String>,
    /// Fraction of total CPU capacity used by processes other than the servers and the load.
    pub foreign_cpu: f64,
}

/// A Gantry run and the mock run that followed it, if any.
#[derive(Clone, Debug, Serialize)]
pub struct Pair {
    pub gantry: Run,
    /// `None` with `--against none`.
    pub mock: Option<Run>,
}

impl Pair {
    /// Returns whether other processes used so much CPU that the results are unreliable.
    pub fn is_disturbed(&self) -> bool {
        let runs = [Some(&self.gantry), self.mock.as_ref()];
        runs.into_iter().flatten().any(|run| run.foreign_cpu > FOREIGN_CPU_LIMIT)
    }
}

/// Measures a scenario. Disturbed pairs are repeated, up to twice the requested number of pairs in total. If too few
/// are undisturbed, disturbed ones fill up the result.
pub fn measure(scenario: &Scenario, env: &Environment, options: &Options) -> Result<Vec<Pair>> {
    println!("\n{} broker=cpu{} load=cpu{}", scenario.describe(), env.server_cpu, env.load_cpu);
    let wanted = options.pairs() as usize;
    let (mut good, mut disturbed) = (Vec::new(), Vec::new());
    while good.len() < wanted && good.len() + disturbed.len() < 2 * wanted {
        let gantry = run(Side::Gantry, scenario, env, options)?;
        let mock = match options.against {
            Against::Mock => Some(run(Side::Mock, scenario, env, options)?),
            Against::None => None,
        };
        let pair = Pair { gantry, mock };
        if pair.is_disturbed() { disturbed.push(pair) } else { good.push(pair) }
    }
    good.extend(disturbed.into_iter().take(wanted.saturating_sub(good.len())));
    Ok(good)
}

pub(crate) fn run(side: Side, scenario: &Scenario, env: &Environment, options: &Options) -> Result<Run> {
    let server =
        Server::start(side, scenario.ack, &Environment { security: scenario.security, ..env.clone() })?;
    let stop = StopCondition::Time { warm_up: options.warm_up(), measured: options.measured() };
    let pids = server.pids();
    let mut snapshots = Vec::new();
    let mut read = || {
        snapshots.push(UsageSnapshot::take(&pids)?);
        Ok(())
    };
    let sender = |i| Sender::new(&scenario.messages, i);
    let outcome = match scenario.kind {
        Kind::Send => load::run(server.target.clone(), scenario.profile, stop, sender, &mut read)?,
        Kind::Pull => {
            let (profile, count) = (LoadProfile::pipelined(1, 64), StopCondition::Requests(PULLED_MESSAGES));
            let sent = load::run(server.target.clone(), profile, count, sender, || Ok(()))?;
            sent.ensure_no_errors().context("send the messages to be pulled")?;
            let puller = |_| Puller::new(TOPIC, scenario.messages.header, scenario.profile.window);
            // The mock indexes its log at the first pull.
            load::run(
                server.target.clone(),
                scenario.profile,
                StopCondition::Requests(1),
                puller,
                || Ok(()),
            )?;
            load::run(server.target.clone(), scenario.profile, stop, puller, &mut read)?
        }
    };
    let [begin, end] = &snapshots[..] else { bail!("the load did not report its start and end") };
    if outcome.messages == 0 {
        bail!("no request succeeded, first error: {}", outcome.first_error.unwrap_or_default());
    }
    let result = Run::new(side, &outcome, &(end - begin), procfs::resident(pids[0])?);
    server.stop()?;
    Ok(result)
}

/// A snapshot of the operating system's resource counters.
pub(crate) struct UsageSnapshot {
    at: Instant,
    members: Vec<Usage>,
    load: Usage,
    machine_cpu_seconds: f64,
}

pub(crate) struct UsageDelta {
    elapsed: Duration,
    // The server's usage, then its replica's.
    pub members: Vec<Usage>,
    pub foreign_cpu: f64,
}

impl UsageSnapshot {
    pub fn take(members: &[u32]) -> Result<Self> {
        Ok(Self {
            at: Instant::now(),
            members: members.iter().map(|pid| procfs::usage(*pid)).collect::<Result<_>>()?,
            load: procfs::usage(std::process::id())?,
            machine_cpu_seconds: procfs::machine_cpu_seconds()?,
        })
    }
}

impl std::ops::Sub for &UsageSnapshot {
    type Output = UsageDelta;

    fn sub(self, earlier: &UsageSnapshot) -> UsageDelta {
        let elapsed = self.at - earlier.at;
        let both = self.members.iter().zip(&earlier.members);
        let members: Vec<Usage> = both.map(|(later, earlier)| *later - *earlier).collect();
        let own =
            members.iter().chain([&(self.load - earlier.load)]).map(|usage| usage.cpu_seconds).sum::<f64>();
        let machine = self.machine_cpu_seconds - earlier.machine_cpu_seconds;
        let foreign = (machine - own).max(0.0);
        // Count the machine's CPUs instead of those available to this process, which may be pinned.
        let cpus = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        let cpus = cpus.lines().skip(1).filter(|line| line.starts_with("cpu")).count().max(1);
        UsageDelta { elapsed, members, foreign_cpu: foreign / elapsed.as_secs_f64() / cpus as f64 }
    }
}

impl Run {
    fn new(side: Side, outcome: &LoadResult, used: &UsageDelta, (rss, peak): (u64, u64)) -> Self {
        let server = used.members[0];
        let cpu_us = |usage: &Usage| usage.cpu_seconds * 1e6;
        // The usage readings span slightly more than the load's measured time, so scale the message count to match.
        let messages = outcome.per_second() * used.elapsed.as_secs_f64();
        Self {
            side,
            per_second: outcome.per_second(),
            p50_us: outcome.latency_us(0.5),
            p99_us: outcome.latency_us(0.99),
            p999_us: outcome.latency_us(0.999),
            max_us: outcome.latency_us(1.0),
            cpu_us: cpu_us(&server) / messages,
            replica_cpu_us: used.members.get(1).map(|replica| cpu_us(replica) / messages),
            switches: server.context_switches as f64 / messages,
            rss_mib: rss as f64 / (1 << 20) as f64,
            peak_rss_mib: peak as f64 / (1 << 20) as f64,
            disk_bytes: server.written_bytes as f64 / messages,
            errors: outcome.errors,
            first_error: outcome.first_error.clone(),
            foreign_cpu: used.foreign_cpu,
        }
    }
}
