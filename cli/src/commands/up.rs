//! `gantry up`: runs a manifest as a local cluster until it receives a signal to stop.

use std::future::pending;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::mpsc::{self, SyncSender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use admin::health::{Row, evaluate, observe};
use anyhow::Context;
use clap::Args;
use client::Connections;
use client::routes::Routes;
use local::{Cluster, Event, LocalOptions, StartError};
use manifest::versions::CURRENT;
use manifest::{Bundle, Validated};
use planner::weaknesses;
use rustix::fs::Mode;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::exit::{BAD_MANIFEST, CANNOT_START, Failure, MEMBER_FAILED};
use crate::output::{self, Format};
use crate::{block_on, manifest_file};
use lines::{Line, Summary, longest_name};
use watched::WatchedFile;

pub mod addresses;
mod lines;
mod watched;

/// Runs a RocketMQCluster manifest as local processes, until Ctrl-C or SIGTERM.
///
/// Edits of the manifest are applied while it runs, with the same plan as on Kubernetes; with --data, so are edits made
/// between runs. With `archive: {}` in the manifest, the archive is the directory `archive` in the data directory. A URL
/// such as file://./backup is relative to the manifest.
#[derive(Args)]
#[command(after_help = "Examples:
  # The quickstart: one name server, broker, proxy and gateway
  gantry up
  # A broker group with automatic failover, whose data is kept
  gantry up deploy/failover.yaml --data ./data
  # Serve clients on other machines
  gantry up deploy/failover.yaml --bind 0.0.0.0 --advertise mq.example.com")]
pub struct Arguments {
    /// The manifest, a YAML file with one RocketMQCluster and any topics, consumer groups, users and Secrets [default: the quickstart]
    file: Option<PathBuf>,
    /// Keeps data and logs in this directory across runs; without it they are deleted on exit
    #[arg(long, value_name = "DIR", env = local::variables::DATA, hide_env_values = true)]
    data: Option<PathBuf>,
    /// Adds this to every port
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=i64::from(local::ports::MAX_OFFSET)))]
    port_offset: u16,
    /// Uses the files in a directory as the keys of a Secret that the manifest refers to; changes are applied
    #[arg(long = "secret", value_name = "NAME=DIR", value_parser = parse_named_dir)]
    secrets: Vec<(String, PathBuf)>,
    /// Does not serve the web console
    #[arg(long)]
    no_console: bool,
    /// Output format: text, or one JSON object per line
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
    #[command(flatten, next_help_heading = "Clients on other machines, or outside a container")]
    addresses: addresses::Arguments,
}

/// Signals within this time of the first one count as a single stop request.
const SIGNAL_DEBOUNCE: Duration = Duration::from_secs(1);
/// Lines buffered while standard output is blocked. Further lines are dropped.
const MAX_BUFFERED_LINES: usize = 1_000;
/// Note printed when no manifest is given.
const BUILT_IN: &str = "no manifest was given: this is the quickstart; gantry up FILE runs what a file says";
/// Exit status after a second stop signal.
const INTERRUPTED: i32 = 130;

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (Bundle { cluster: manifest, documents }, file) = match &arguments.file {
        Some(file) => {
            let text = manifest_file::read(file)?;
            (read_manifest(&file.display().to_string(), &text)?, Some(WatchedFile::new(file, text)))
        }
        None => {
            arguments.addresses.check_for_quickstart()?;
            (read_manifest("that is built in", manifest_file::QUICKSTART)?, None)
        }
    };

    // The servers inherit the mask, so no other user of this machine can read messages or logs.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);

    let mut options = LocalOptions::new(std::env::current_exe().context("find this command's own file")?);
    options.documents = documents;
    options.console = !arguments.no_console;
    options.data = arguments.data.clone();
    options.secrets = arguments.secrets.iter().cloned().collect();
    if let Some(file) = &arguments.file {
        // A manifest that is read from a pipe has no directory.
        let dir = file
            .canonicalize()
            .ok()
            .filter(|file| file.is_file())
            .and_then(|file| Some(file.parent()?.to_owned()));
        options.base_dir = dir.or_else(|| std::env::current_dir().ok());
    }
    options.port_offset = arguments.port_offset;
    block_on(run_cluster(&manifest, file, options, arguments))
}

fn parse_named_dir(text: &str) -> Result<(String, PathBuf), &'static str> {
    let pair = text.split_once('=').filter(|(name, dir)| !name.is_empty() && !dir.is_empty());
    pair.map(|(name, dir)| (name.to_owned(), dir.into())).ok_or("must be NAME=DIR, such as admin=./admin")
}

fn read_manifest(which: &str, text: &str) -> anyhow::Result<Bundle> {
    manifest::load_all(text).map_err(|problems| {
        let lines = output::indented(&problems.0);
        Failure::with_status(BAD_MANIFEST, format!("manifest {which} cannot be used:{lines}"))
    })
}

/// Returns a note each for the values that are weaker than the defaults of durability and of security.
fn weaker_values(manifest: &Validated) -> Vec<String> {
    // Its listeners are not the ones of the file.
    let Ok(local) = manifest.outside_kubernetes() else { return Vec::new() };

    let found = [weaknesses::of_durability(&local), weaknesses::of_security(&local)];
    found.iter().filter_map(|found| weaknesses::sentence(found)).collect()
}

/// Returns a note listing the manifest fields that apply only on Kubernetes.
fn ignored(manifest: &Validated) -> Option<String> {
    let mut fields = manifest.only_on_kubernetes().to_vec();
    if let Some(version) = manifest.cluster().spec.version.as_ref().filter(|version| *version != CURRENT) {
        fields.push(format!("spec.version ({version} only selects the defaults; servers run {CURRENT})"));
    }
    (!fields.is_empty())
        .then(|| format!("ignored here, it only matters on Kubernetes: {}", fields.join(", ")))
}

async fn run_cluster(
    manifest: &Validated,
    mut file: Option<WatchedFile>,
    mut options: LocalOptions,
    arguments: &Arguments,
) -> anyhow::Result<()> {
    let _supervision = daemon::tasks::supervise();
    let mut stop = Stop::on_signals().context("listen for signals")?;
    options.exposure = arguments.addresses.exposure().await;
    let persistent = options.data.is_some();
    let effective = manifest::resolve(manifest);
    let (lines, writer) = start_writer(arguments.output, longest_name(&effective));
    let about_values = if file.is_some() { weaker_values(manifest) } else { vec![BUILT_IN.to_owned()] };
    let notes = about_values.into_iter().chain(ignored(manifest));
    notes.chain(arguments.addresses.warning()).for_each(|note| emit(&lines, Line::Event(Event::Note(note))));
    let event_lines = lines.clone();
    let cluster = Cluster::launch(manifest, options, move |event| emit(&event_lines, Line::Event(event)))
        .map_err(|error| Failure::with_status(status_of(&error), error))?;
    let failed = {
        // Watch for edits from the start: an edit may be needed to make the cluster ready.
        let mut following = pin!(follow(&mut file, &cluster, &lines));
        let mut failed = tokio::select! {
            ready = cluster.ready() => ready.err(),
            () = stop.requested() => None,
            never = &mut following => never,
        };
        if failed.is_none() && stop.requested_at.is_none() {
            let unwritable = unwritable_masters(&cluster).await;
            if let Some(warning) = cluster.addresses().unused_mappings {
                emit(&lines, Line::Event(Event::Note(warning)));
            }
            let summary = Summary::of(&cluster, manifest, persistent, unwritable).await;
            emit(&lines, Line::ClusterReady(summary));
            failed = tokio::select! {
                failed = cluster.failed() => Some(failed),
                () = stop.requested() => None,
                never = &mut following => never,
            };
        }
        failed
    };
    tokio::select! {
        () = cluster.stop() => {}
        () = stop.requested_again() => {
            output::note("gantry: second stop signal: exiting, the servers stop by themselves");
            std::process::exit(INTERRUPTED);
        }
    }
    drop(lines);
    // A closed standard output is not a failure.
    let _ = writer.join();
    failed.map_or(Ok(()), |failed| Err(Failure::with_status(MEMBER_FAILED, failed)))
}

/// Returns the running masters that are not writable, each with the reason.
async fn unwritable_masters(cluster: &Cluster) -> Vec<String> {
    let routes = Routes::new(Connections::new(cluster.caller().options()), &cluster.name_server_address());
    // Unresponsive members are reported by other events.
    let Ok(observed) = observe(&routes, None).await else { return Vec::new() };
    let masters = evaluate(observed).rows.into_iter().filter(|row| row.takes_messages == Some(false));
    let why = |row: Row| {
        row.problem.map_or_else(|| "rejects sends: it is read-only".to_owned(), |why| why.to_string())
    };
    masters.map(|row| format!("{} {}", row.group.clone(), why(row))).collect()
}

fn status_of(error: &StartError) -> u8 {
    match error {
        StartError::Rejected(_) => BAD_MANIFEST,
        _ => CANNOT_START,
    }
}

/// Passes every edit of the file to the cluster. Never returns.
async fn follow<T>(file: &mut Option<WatchedFile>, cluster: &Cluster, lines: &SyncSender<Line>) -> T {
    let Some(file) = file else { return pending().await };
    loop {
        match file.edited().await {
            Ok(bundle) => {
                if let Some(note) = ignored(&bundle.cluster) {
                    emit(lines, Line::Event(Event::Note(note)));
                }
                cluster.edit_all(bundle);
            }
            Err(problems) => emit(lines, Line::Event(Event::EditRejected { problems })),
        }
    }
}

/// Starts the thread that writes output, so that a blocked terminal does not stall any member.
fn start_writer(format: Format, width: usize) -> (SyncSender<Line>, JoinHandle<std::io::Result<()>>) {
    let (lines, receiver) = mpsc::sync_channel::<Line>(MAX_BUFFERED_LINES);
    let writer = std::thread::spawn(move || receiver.iter().try_for_each(|line| line.write(format, width)));
    (lines, writer)
}

/// Queues a line for the writer. Drops it if the writer has exited or is blocked.
fn emit(lines: &SyncSender<Line>, line: Line) {
    let _ = lines.try_send(line);
}

/// Listens for stop signals: Ctrl-C or SIGTERM.
struct Stop {
    interrupt: Signal,
    terminate: Signal,
    requested_at: Option<Instant>,
}

impl Stop {
    fn on_signals() -> std::io::Result<Stop> {
        Ok(Stop {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            requested_at: None,
        })
    }

    async fn requested(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
        self.requested_at.get_or_insert_with(Instant::now);
    }

    /// Waits for a second signal, or for the first one if the stop has another cause. Two signals in quick succession
    /// count as one, because a shell or `timeout` signals the process and then its group.
    async fn requested_again(&mut self) {
        loop {
            let before = self.requested_at;
            self.requested().await;
            if before.is_none_or(|before| before.elapsed() >= SIGNAL_DEBOUNCE) {
                return;
            }
        }
    }
}
