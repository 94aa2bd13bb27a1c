//! `gantry bench`: benchmarks a local broker or a running cluster, using the `bench` crate.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use ::bench::cluster::{self, Load, RunResult, Summary};
use anyhow::{Context, anyhow};
use clap::{Args, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::output::{self, Format};
use crate::{exit, target};

/// Benchmarks a running cluster, or compares a broker with a minimal mock
///
/// Every scenario is measured in pairs of runs that alternate between Gantry and a baseline. The usual baseline is the
/// mock, which does only the unavoidable work. Compare the ratios: absolute numbers differ between machines.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry bench cluster --rate 5000
  gantry bench send drain --servers target/release
  gantry bench a b --pairs 3")]
pub struct Arguments {
    #[command(flatten)]
    options: ::bench::options::Options,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    Cluster(Box<Cluster>),
}

/// Measures a running cluster under a load of your choice.
///
/// Creates a topic and a consumer group with a random name, and deletes both at the end, also after Ctrl-C. The messages
/// take up disk space until the brokers' retention removes that part of the log.
#[derive(Args)]
#[command(after_help = "Examples:
  gantry bench cluster --rate 5000 --secs 60 --html latency.html
  # Maximum throughput
  gantry bench cluster --rate 0 --producers 4 -n mq.example.com:9876")]
struct Cluster {
    #[command(flatten)]
    load: Load,
    /// Also writes the latency plots as a web page
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Output format: a plot and totals, or one JSON object with per-second samples
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
    #[command(flatten)]
    target: target::Arguments,
}

/// Runs the selected benchmark.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Some(Command::Cluster(arguments)) = &arguments.command else {
        return ::bench::run(&arguments.options);
    };
    if let Some(path) = &arguments.html {
        check_writable(path).with_context(|| format!("--html {} cannot be written", path.display()))?;
    }
    let runtime = tokio::runtime::Runtime::new().context("start the runtime")?;
    let RunResult { summary, cleanup } = runtime.block_on(async {
        let interrupt = interrupt().context("listen for signals")?;
        let Cluster { load, target, .. } = &**arguments;
        cluster::run(*load, async || target.routes().await, &target.flags(), interrupt, output::notes).await
    })?;
    let reported = summary.and_then(|summary| report(arguments, &summary));
    if let (Err(error), Err(_)) = (&reported, &cleanup) {
        output::note(&format!("gantry: {}", exit::format_error(error)));
    }
    // A failed cleanup has one line for each thing that is left.
    cleanup.map_err(|error| exit::Failure::with_status(1, exit::format_error(&error))).and(reported)
}

/// Checks that `path` is writable without leaving it created or changed, because the run may still be rejected.
fn check_writable(path: &Path) -> io::Result<()> {
    match File::create_new(path) {
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            File::options().append(true).create(true).open(path).map(drop)
        }
        Err(error) => Err(error),
    }
}

/// Installs handlers for SIGINT, SIGTERM and SIGHUP, so that the process can clean up before it exits. The returned
/// function waits for one of them.
fn interrupt() -> io::Result<impl AsyncFnMut()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move || {
        tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {}, _ = hangup.recv() => {} }
    })
}

fn report(arguments: &Cluster, summary: &Summary) -> anyhow::Result<()> {
    let printed = match arguments.output {
        Format::Text => output::lines(&summary.text()),
        Format::Json => output::json(summary),
    };
    if let Some(path) = &arguments.html {
        fs::write(path, summary.html()).with_context(|| format!("write {}", path.display()))?;
    }
    summary.problem().map_or(printed.map_err(Into::into), |problem| Err(anyhow!(problem)))
}
