//! A single broker with one topic, and the workloads shared by the scalability benchmarks.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::MIB;
use crate::comparison::Measurement;
use crate::load::{
    self, GroupConsumer, LoadProfile, LoadResult, Messages, Pace, Sender, StopCondition, Target,
};
use crate::mock::Ack;
use crate::options::Options;
use crate::pairs::UsageSnapshot;
use crate::procfs;
use crate::scenarios::QUEUES;
use crate::servers::{self, Environment, Group, Process};

/// Time to wait after the last response, because flushing continues and its CPU time belongs to the run.
pub const SETTLE_TIME: Duration = Duration::from_millis(300);
/// Maximum number of sends in flight at a fixed rate.
const MAX_IN_FLIGHT: usize = 1024;

pub struct Broker<'a> {
    // Killed before the group removes its files.
    process: Process,
    pub group: Group<'a>,
    pub address: SocketAddr,
    /// How the fixed-rate producer connects.
    pub sender: Target,
    pub messages: Messages,
}

/// The results of a load and the broker's CPU time for it.
pub struct Sample {
    pub outcome: LoadResult,
    pub cpu_seconds: f64,
    /// Fraction of total CPU capacity used by other processes.
    foreign_cpu: f64,
}

impl Sample {
    pub fn measurement(&self, value: f64) -> Measurement {
        Measurement { value, foreign_cpu: self.foreign_cpu }
    }

    pub fn cpu_us(&self) -> Measurement {
        self.measurement(self.cpu_seconds * 1e6 / self.outcome.messages as f64)
    }

    pub fn latency_us(&self, quantile: f64) -> Measurement {
        self.measurement(self.outcome.latency_us(quantile))
    }
}

impl<'a> Broker<'a> {
    pub fn start(env: &'a Environment, dir: &str, options: &Options) -> Result<Self> {
        let group = Group::start_in(env, dir)?;
        let process = group.start_master(Ack::Written, env.broker_command())?;
        let address = group.master_address();
        servers::create_topic(address)?;
        Ok(Self { process, group, address, sender: address.into(), messages: options.message_format() })
    }

    /// Kills the broker and restarts it with extra environment variables. Also returns the seconds until it was ready.
    pub fn restart(mut self, env: &Environment, variables: &[(&str, &str)]) -> Result<(Self, f64)> {
        drop(self.process);
        let started = Instant::now();
        let mut command = env.broker_command();
        command.envs(variables.iter().copied());
        self.process = self.group.start_master(Ack::Written, command)?;
        Ok((self, started.elapsed().as_secs_f64()))
    }

    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    pub fn resident_mib(&self) -> Result<f64> {
        Ok(procfs::resident(self.pid())?.0 as f64 / MIB)
    }

    /// Returns the next offset of each queue.
    pub fn max_offsets(&self) -> Result<Vec<i64>> {
        (0..QUEUES).map(|queue| servers::max_offset(self.address, queue)).collect()
    }

    /// Runs a load and measures the broker's CPU time. Fails if any request is rejected.
    pub fn sample(&self, load: impl FnOnce() -> Result<LoadResult>) -> Result<Sample> {
        let before = UsageSnapshot::take(&[self.pid()])?;
        let outcome = load()?.ensure_no_errors()?;
        let used = &UsageSnapshot::take(&[self.pid()])? - &before;
        Ok(Sample { outcome, cpu_seconds: used.members[0].cpu_seconds, foreign_cpu: used.foreign_cpu })
    }

    /// Sends `count` messages as fast as the broker responds, and at least one to each queue.
    pub fn send(&self, profile: LoadProfile, count: u64) -> Result<Sample> {
        let stop = StopCondition::Requests(count.div_ceil(profile.connections as u64).max(QUEUES as u64));
        self.sample(|| {
            let outcome =
                load::run(self.address, profile, stop, |i| Sender::new(&self.messages, i), || Ok(()));
            std::thread::sleep(SETTLE_TIME);
            outcome
        })
    }

    /// Reads the given range of every queue with each of `groups` consumer groups.
    pub fn read(&self, groups: usize, ranges: &[Range<i64>]) -> Result<LoadResult> {
        let (profile, stop) = (LoadProfile::pipelined(groups, QUEUES), StopCondition::Requests(u64::MAX));
        load::run(self.address, profile, stop, |group| GroupConsumer::new(group, ranges), || Ok(()))?
            .ensure_no_errors()
    }

    /// Sends at a fixed rate with no other load.
    pub fn send_baseline(&self, rate: u32, time: Duration) -> Result<Sample> {
        self.send_during(rate, || {
            std::thread::sleep(time);
            Ok(())
        })
    }

    /// Sends at a fixed rate until the background workload `other` returns.
    pub fn send_during(&self, rate: u32, other: impl FnOnce() -> Result<()> + Send) -> Result<Sample> {
        let profile = LoadProfile { pace: Pace::PerSecond(rate), ..LoadProfile::pipelined(1, MAX_IN_FLIGHT) };
        let sender = Sender::new(&self.messages, 0);
        self.sample(|| load::during(self.sender.clone(), profile, sender, || at_lowest_priority(other)))
    }
}

/// Runs `work` at the lowest priority. Readers share the sender's CPU, and any delay they caused there would be counted
/// as broker latency.
fn at_lowest_priority(work: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| {
            // On Linux this applies to the calling thread and those it starts.
            rustix::process::setpriority_process(None, 19).context("lower the readers' priority")?;
            work()
        });
        thread.join().unwrap_or_else(|_| bail!("a reader panicked"))
    })
}
