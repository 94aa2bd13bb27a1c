//! The table of benchmark scenarios, with the thresholds that Gantry must meet relative to the mock broker.

use protocol::header::Serialization;

use crate::load::{LoadProfile, Messages, Writes};
use crate::mock::Ack;
use crate::options::{Benchmark, Options};
use crate::servers::Security;

/// Number of queues of the benchmark topic.
pub const QUEUES: usize = 8;

/// The benchmark topic. The per-message sizes assume its length of 13 bytes. Apache's `BenchmarkTest` is not used,
/// because it is a system topic with its own queue count.
pub const TOPIC: &str = "GantryBenchT8";

/// The conditions and threshold of one measurement.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Its short name, as in `b-64`.
    pub id: &'static str,
    /// Sends or pulls.
    pub kind: Kind,
    /// Connections and windows.
    pub profile: LoadProfile,
    /// The condition for acknowledging a send.
    pub ack: Ack,
    /// The size and encoding of the messages.
    pub messages: Messages,
    /// Whether Gantry uses TLS and ACLs; the mock never does.
    pub security: Security,
    /// The threshold that Gantry must meet, or `None` if results are only reported.
    pub threshold: Option<Threshold>,
}

/// What the load does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Sends single messages.
    Send,
    /// Pulls messages that were sent before.
    Pull,
}

/// A threshold on the ratio of Gantry's result to the mock's or another baseline's.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Threshold {
    /// Minimum ratio of throughput.
    Throughput(f64),
    /// Maximum ratio of latency or another cost.
    Latency(f64),
}

struct Row {
    name: Benchmark,
    id: &'static str,
    connections: usize,
    window: usize,
    threshold: Option<Threshold>,
}

const fn row(name: Benchmark, id: &'static str, window: usize, threshold: Option<Threshold>) -> Row {
    Row { name, id, connections: 1, window, threshold }
}

const ROWS: [Row; 15] = [
    row(Benchmark::A, "a", 1, Some(Threshold::Latency(1.3))),
    row(Benchmark::B, "b-64", 64, None),
    row(Benchmark::B, "b-256", 256, None),
    Row { connections: 4, ..row(Benchmark::B, "b-4x64", 64, None) },
    row(Benchmark::C, "c-1", 1, Some(Threshold::Latency(1.3))),
    row(Benchmark::C, "c-16", 16, None),
    row(Benchmark::C, "c-64", 64, None),
    row(Benchmark::C, "c-256", 256, None),
    row(Benchmark::C, "c-1024", 1024, None),
    row(Benchmark::D, "d-1", 1, Some(Threshold::Latency(1.3))),
    row(Benchmark::D, "d-16", 16, None),
    row(Benchmark::D, "d-64", 64, None),
    row(Benchmark::D, "d-256", 256, None),
    row(Benchmark::E, "e-1", 1, None),
    row(Benchmark::E, "e-4", 4, None),
];

/// Returns the short names of all scenarios.
pub fn ids() -> [&'static str; ROWS.len()] {
    ROWS.map(|row| row.id)
}

impl Scenario {
    /// Returns the selected scenarios with the load given by `options`. Thresholds apply only to the standard load.
    pub fn chosen(names: &[Benchmark], options: &Options) -> Vec<Scenario> {
        let writes = if options.per_frame { Writes::PerFrame } else { Writes::Coalesced };
        let scenario = |row: &Row| Scenario {
            id: row.id,
            kind: if row.name == Benchmark::E { Kind::Pull } else { Kind::Send },
            profile: LoadProfile { writes, ..LoadProfile::pipelined(row.connections, row.window) },
            ack: match row.name {
                Benchmark::C => Ack::Flushed,
                Benchmark::D => Ack::Replicated,
                _ => Ack::Written,
            },
            messages: options.message_format(),
            security: options.security,
            threshold: row.threshold.filter(|_| options.has_standard_load()),
        };
        let is_wanted = |row: &&Row| options.includes(row.id);
        ROWS.iter().filter(|row| names.contains(&row.name)).filter(is_wanted).map(scenario).collect()
    }

    /// Returns the conditions in one line.
    pub fn describe(&self) -> String {
        let what = match self.kind {
            Kind::Send => "send",
            Kind::Pull => "pull 32",
        };
        let (flush, replication) = match self.ack {
            Ack::Written => ("async", "none"),
            Ack::Flushed => ("sync", "none"),
            Ack::Replicated => ("async", "sync"),
        };
        let header = match self.messages.header {
            Serialization::Binary => "binary",
            Serialization::Json => "json",
        };
        let writes = match self.profile.writes {
            Writes::Coalesced => "coalesced",
            Writes::PerFrame => "per-frame",
        };
        let tls = if self.security.tls { " tls" } else { "" };
        let signed = if self.security.user { " signed" } else { "" };
        format!(
            "{}: {what} body={} inflight={} conns={} flush={flush} repl={replication} header={header} \
             writes={writes}{tls}{signed}",
            self.id, self.messages.body, self.profile.window, self.profile.connections
        )
    }
}

impl Threshold {
    /// Formats the threshold for the report.
    pub fn describe(self) -> String {
        match self {
            Threshold::Throughput(ratio) => format!("threshold >= {ratio:.2}"),
            Threshold::Latency(ratio) => format!("threshold <= {ratio:.2} of the latency"),
        }
    }
}
