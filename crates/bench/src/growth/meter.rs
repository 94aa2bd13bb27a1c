//! Measures what a cluster uses during one phase of a scenario.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::{count, wire};
use crate::comparison::Measurement;
use crate::procfs;
use crate::servers::Cluster;

/// Time for a master to finish the measurement of consumer lag that a scrape starts.
const SCRAPE_TIME: Duration = Duration::from_secs(3);

/// The costs of one phase.
pub struct Cost {
    cpu_seconds: f64,
    /// Requests, responses and replication between the brokers and the name server.
    bytes: f64,
    seconds: f64,
    brokers: f64,
    foreign_cpu: f64,
}

impl Cost {
    /// Runs a phase and returns its costs.
    pub fn of(cluster: &Cluster<'_>, phase: impl FnOnce() -> Result<()>) -> Result<Cost> {
        let bytes_before = bytes_between_servers(cluster)?;
        sleep(SCRAPE_TIME);

        let own = || procfs::usage(std::process::id()).map(|usage| usage.cpu_seconds);
        let others_before = procfs::machine_cpu_seconds()? - own()?;
        let cpu_before = cpu_seconds(cluster)?;
        let began = Instant::now();
        phase()?;

        let seconds = began.elapsed().as_secs_f64();
        let cpu_seconds = cpu_seconds(cluster)? - cpu_before;
        let foreign_seconds = procfs::machine_cpu_seconds()? - own()? - others_before - cpu_seconds;
        Ok(Cost {
            cpu_seconds,
            bytes: bytes_between_servers(cluster)? - bytes_before,
            seconds,
            brokers: cluster.brokers.len() as f64,
            foreign_cpu: foreign_seconds / seconds / cluster.env.cpus.len() as f64,
        })
    }

    /// Returns the CPU time of all brokers, in seconds.
    pub fn cpu_seconds(&self) -> Measurement {
        Measurement { value: self.cpu_seconds, foreign_cpu: self.foreign_cpu }
    }

    /// Returns the CPU time of an average broker, in ms per second.
    pub fn cpu_rate(&self) -> Measurement {
        Measurement { value: 1e3 * self.cpu_seconds / self.seconds / self.brokers, ..self.cpu_seconds() }
    }

    /// Returns the bytes between servers, in MiB.
    pub fn mib(&self) -> Measurement {
        count(self.bytes / MIB)
    }

    /// Returns the bytes between servers per broker and second.
    pub fn byte_rate(&self) -> Measurement {
        count(self.bytes / (self.seconds + SCRAPE_TIME.as_secs_f64()) / self.brokers)
    }
}

const MIB: f64 = (1 << 20) as f64;

/// Waits, as a phase or as its end.
pub fn watch(time: Duration) -> Result<()> {
    sleep(time);
    Ok(())
}

/// Returns the resident memory of all brokers, in MiB.
pub fn resident_mib(cluster: &Cluster<'_>) -> Result<f64> {
    cluster.brokers.iter().map(|broker| Ok(procfs::resident(broker.process.pid())?.0 as f64 / MIB)).sum()
}

fn cpu_seconds(cluster: &Cluster<'_>) -> Result<f64> {
    cluster.brokers.iter().map(|broker| Ok(procfs::usage(broker.process.pid())?.cpu_seconds)).sum()
}

/// Adds up what the servers' ports have transferred for other servers, and the logs of slaves.
fn bytes_between_servers(cluster: &Cluster<'_>) -> Result<f64> {
    let brokers = cluster.brokers.iter().map(|broker| ("gantry_broker", &broker.process));
    let mut bytes = 0.0;
    for (prefix, process) in brokers.chain([("gantry_namesrv", &cluster.name_server)]) {
        let metrics = process.metrics()?;
        let value = |name: &str| {
            metrics.value(&format!("{prefix}_{name}")).with_context(|| format!("find the metric {name}"))
        };

        bytes += value("network_read_bytes_total")? + value("network_written_bytes_total")?;
        if value("slave_connected").is_ok_and(|connected| connected > 0.0) {
            bytes += value("log_end_bytes")?;
        }
    }
    Ok(bytes - wire::transferred_bytes() as f64)
}
