//! The command line of `gantry bench`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand, ValueEnum};
use protocol::header::Serialization;

use crate::catchup::CatchUpOptions;
use crate::growth::{self, GrowthOptions};
use crate::load::Messages;
use crate::scenarios::{QUEUES, TOPIC};
use crate::servers::Security;
use crate::{costs, mock, scenarios};

/// Benchmark a running cluster, or compare a broker with a minimal mock.
///
/// Every scenario is measured in pairs of runs that alternate between Gantry and a baseline. The usual baseline is the
/// mock, which does only the unavoidable work. Compare the ratios: absolute numbers differ between machines.
#[derive(Args, Clone, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Options {
    /// What to measure; `all` if nothing is named
    #[arg(value_enum)]
    pub names: Vec<Benchmark>,
    /// Only these scenarios of `send` to `slave`, of `a` to `e`, and of `growth`
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = PossibleValuesParser::new([&costs::ids()[..], &scenarios::ids(), &growth::IDS].concat()))]
    pub only: Vec<String>,
    /// Baseline to compare Gantry with
    #[arg(long, value_enum, default_value_t = Against::Mock)]
    pub against: Against,
    /// Directory with the `gantry-broker` to measure, instead of the broker within this program
    #[arg(long, value_name = "DIR")]
    pub servers: Option<PathBuf>,
    /// Number of pairs of runs; by default 9 for `send` to `slave`, and otherwise 5
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub pairs: Option<u32>,
    /// For `send` to `slave`: messages that a drain reads; the other runs grow in proportion. All use 1 KiB bodies and
    /// JSON headers
    #[arg(long, default_value_t = 128_000, value_parser = clap::value_parser!(u32).range(1_024..=640_000))]
    pub size: u32,
    /// Measured seconds of each run
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3600))]
    pub secs: u64,
    /// Warm-up seconds before each run is measured
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(0..=600))]
    pub warm_up: u64,
    /// Bytes of each message's body
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(0..=4_194_304))]
    pub body: u32,
    /// Header encoding of the requests
    #[arg(long, value_enum, default_value_t = HeaderEncoding::Binary)]
    pub header: HeaderEncoding,
    /// Write every frame separately, as the Java client does
    #[arg(long)]
    pub per_frame: bool,
    #[command(flatten)]
    pub security: Security,
    /// Directory for the servers' files, on the disk to be measured; emptied after each run
    #[arg(long, value_name = "DIR", default_value = "target/bench-data")]
    pub data: PathBuf,
    /// Also write the report, with every single pair, to a file
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// Exit with 1 when an instruction count exceeds its threshold stored in a file
    #[arg(long, value_name = "FILE")]
    pub check: Option<PathBuf>,
    /// For `topics`: number of topics, with one consumer group per ten
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=50_000))]
    pub topics: u32,
    /// For `topics`, `backlog` and `connections`: sends of each run; the default fills about one segment of the log
    #[arg(long, default_value_t = 870_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub sends: u64,
    /// For `groups`: number of consumer groups
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub groups: u16,
    /// For `backlog`: number of messages
    #[arg(long, default_value_t = 100_000_000, value_parser = clap::value_parser!(u64).range(1_000..=10_000_000_000))]
    pub messages: u64,
    /// For `connections`: number of connections
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=19_000))]
    pub connections: u32,
    #[command(flatten)]
    pub catch_up: CatchUpOptions,
    #[command(flatten)]
    pub growth: GrowthOptions,
    #[command(subcommand)]
    pub hidden: Option<Hidden>,
}

/// A benchmark that can be selected on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Benchmark {
    /// Everything but `backlog`
    All,
    /// CPU time of sends and their time under the tail lock: 1 and 7 frames per write
    Send,
    /// CPU time and file reads of pulls: six layouts of the log, and large pulls
    Drain,
    /// Disk waits of a consumer that catches up on 8 of 1,000 queues, and sends on its connection
    Lagging,
    /// CPU time with eight worker threads, compared with one
    Workers,
    /// CPU time of a slave, also with TLS
    Slave,
    /// One synchronous producer
    A,
    /// Sends, async flush: 64 and 256 in flight, and 4 connections with 64 each
    B,
    /// Sends, sync flush: 1 to 1024 in flight
    C,
    /// Sends, async flush, one sync replica: 1 to 256 in flight
    D,
    /// Pulls of 32 messages: 1 and 4 in flight
    E,
    /// Catch-up speed of a slave, and its effect on sends
    Catchup,
    /// Send and startup cost with many topics and groups
    Topics,
    /// Send latency while many consumer groups consume the topic
    Groups,
    /// Speed of reading a backlog from disk, and its effect on sends
    Cold,
    /// Send latency while the scrub reads a backlog from disk
    Scrub,
    /// Effect of a very long backlog on sends, pulls, memory and startup; needs 20 GB of disk
    Backlog,
    /// Effect of many open connections on sends and memory
    Connections,
    /// Send latency beside a user who sends without pause, and the accuracy of quotas
    Tenants,
    /// Costs at ten times the subscriptions, broker groups and consumers; takes 40 minutes
    Growth,
    /// Cost of TLS and ACLs, and how soon changes to them take effect
    Access,
    /// User instructions per send, pull and pop, counted by callgrind
    Instructions,
    /// Hardware limits of this machine
    Limits,
}

/// The baseline that Gantry is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Against {
    /// The mock broker
    Mock,
    /// Nothing: only Gantry runs
    None,
}

/// How headers are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum HeaderEncoding {
    /// Packed fields
    Binary,
    /// JSON, the Java clients' default
    Json,
}

/// Internal subcommands that `gantry bench` runs as child processes.
#[derive(Clone, Debug, Subcommand)]
pub enum Hidden {
    /// Runs the mock broker until standard input ends.
    #[command(hide = true)]
    Mock(mock::Arguments),
    /// Runs a program that ends with the benchmark.
    #[command(hide = true)]
    Exec { program: OsString, arguments: Vec<OsString> },
    /// Runs the mock's replica until standard input ends.
    #[command(hide = true)]
    MockReplica {
        #[arg(long)]
        data: PathBuf,
        #[arg(long)]
        leader: SocketAddr,
    },
}

impl Options {
    /// Returns what to measure.
    pub fn names(&self) -> Vec<Benchmark> {
        if self.names.is_empty() || self.names.contains(&Benchmark::All) {
            let is_selected = |name: &Benchmark| *name != Benchmark::Backlog || self.names.contains(name);
            Benchmark::value_variants().iter().copied().filter(is_selected).collect()
        } else {
            self.names.clone()
        }
    }

    /// Returns the number of pairs of the timed scenarios.
    pub fn pairs(&self) -> u32 {
        self.pairs.unwrap_or(5)
    }

    /// Returns whether `--only` allows a scenario.
    pub fn includes(&self, id: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|only| only == id)
    }

    /// Returns the messages to send to the benchmark topic.
    pub fn message_format(&self) -> Messages {
        let (body, header) = (self.body as usize, self.header.into());
        Messages { topic: TOPIC.to_owned(), queues: QUEUES, body, header }
    }

    /// Returns the warm-up time of each run.
    pub fn warm_up(&self) -> Duration {
        Duration::from_secs(self.warm_up)
    }

    /// Returns the measured time of each run.
    pub fn measured(&self) -> Duration {
        Duration::from_secs(self.secs)
    }

    /// Returns whether this is the standard load, to which the thresholds apply.
    pub fn has_standard_load(&self) -> bool {
        self.body == 1024
            && self.header == HeaderEncoding::Binary
            && !self.per_frame
            && self.security == Security::default()
    }
}

impl From<HeaderEncoding> for Serialization {
    fn from(encoding: HeaderEncoding) -> Self {
        match encoding {
            HeaderEncoding::Binary => Serialization::Binary,
            HeaderEncoding::Json => Serialization::Json,
        }
    }
}
