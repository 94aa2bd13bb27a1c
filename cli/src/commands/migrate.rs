//! `gantry migrate`: replaces a running RocketMQ cluster, one reversible stage at a time (docs/deploy/migration.md).
//!
//! A stage is a loop: observe both clusters, decide, act. All its state is in the two clusters, so it can be killed and repeated.
//!
//! A file imports only from its own row and those below it.
//!
//! | File | Purpose |
//! |---|---|
//! | `runner.rs` | the loop that executes a stage's steps |
//! | `reopen.rs` | `drain --undo`, which needs only the old cluster |
//! | `observe.rs`, `consumers.rs` | the queries that collect a snapshot |
//! | `declare.rs` | edits the manifest, in Kubernetes or in a file |
//! | `check.rs`, `copy.rs`, `join.rs`, `drain.rs`, `moves.rs`, `finish.rs`, `status.rs` | the decisions of the stages, without I/O; `cases.rs` has their tests |
//! | `early_sends.rs` | whether producers were paused while a topic moved |
//! | `preconditions.rs`, `remember.rs` | what stages check first, and what they store for later ones |
//! | `held.rs`, `ordered.rs`, `unsupported.rs` | which topics stay on one side: the ordered ones, and those that cannot be copied |
//! | `queues.rs` | where the queues of an ordered topic go |
//! | `discovery.rs`, `proxies.rs`, `acl.rs` | whether consumers reach the other cluster, and whether it admits the same users |
//! | `step.rs` | the steps that a stage can return |
//! | `snapshot.rs`, `record.rs` | the observed state of both clusters, and the stored part of it |

mod acl;
#[cfg(test)]
mod cases;
mod check;
mod consumers;
mod copy;
mod declare;
mod discovery;
mod drain;
mod early_sends;
mod finish;
mod held;
mod join;
mod moves;
mod observe;
mod ordered;
mod preconditions;
mod proxies;
mod queues;
mod record;
mod remember;
mod reopen;
mod runner;
mod snapshot;
mod status;
mod step;
mod unsupported;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use client::Connections;

use crate::credentials::Login;
use crate::{place, target, time};
use declare::Manifest;
use early_sends::EarlySends;
use observe::{Observer, OldCluster};
use runner::Runner;
use snapshot::{Registration, Side, Snapshot, StageOptions};

/// Replaces a running RocketMQ cluster with this one, without changing its clients.
///
/// The stages are check, copy, join, drain and finish. Each can be interrupted and repeated. --from names the old cluster,
/// -n the new one.
#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    stage: Stage,
    /// All name servers of the old cluster, separated by semicolons; by default those of --from-profile
    #[arg(long, value_name = "HOST:PORT", global = true, value_parser = place::addresses)]
    from: Option<String>,
    /// The old cluster's name, if its name servers serve several
    #[arg(long, value_name = "NAME", global = true)]
    from_cluster: Option<String>,
    /// A profile for the old cluster, in the format of --profile; the other options are for the new cluster
    #[arg(long, value_name = "FILE", global = true)]
    from_profile: Option<PathBuf>,
    /// Topics whose order matters, besides those that are detected. Later stages remember them. drain moves these and nothing
    /// else
    #[arg(long, value_name = "TOPIC", global = true, value_delimiter = ',')]
    ordered: Vec<String>,
    /// Topics whose order does not matter, although they look ordered or their consumers are unknown. Later stages
    /// remember them
    #[arg(long, value_name = "TOPIC", global = true, value_delimiter = ',')]
    unordered: Vec<String>,
    /// Treats all topics whose order is unknown as unordered, instead of holding them back. Later stages remember them
    #[arg(long, global = true)]
    assume_unordered: bool,
    /// Problems found by check, or consumer groups that do not read the other cluster's queues, to ignore
    #[arg(long, value_name = "NAME", global = true, value_delimiter = ',')]
    accept: Vec<String>,
    /// Consumer groups, topics or missing broker groups whose unread messages are not migrated, and are lost with the old brokers
    #[arg(long, value_name = "NAME", global = true, value_delimiter = ',')]
    abandon: Vec<String>,
    /// How long clients need to act on a new route: 30 s to fetch it and 20 s to rebalance, by default
    #[arg(long, value_name = "DURATION", global = true, default_value = "60s", value_parser = time::duration)]
    route_time: Duration,
    /// How long a stage waits before it fails; nothing is rolled back
    #[arg(long, value_name = "DURATION", global = true, default_value = "24h", value_parser = time::duration)]
    timeout: Duration,
    #[command(flatten)]
    target: target::Arguments,
}

#[derive(Subcommand)]
enum Stage {
    /// Reports what blocks the migration; changes nothing
    #[command(after_help = "Examples:
  gantry migrate check --from old.example.com:9876 -n messaging")]
    Check,
    /// Creates the old cluster's topics, consumer groups and users on the new one
    #[command(after_help = "Examples:
  gantry migrate copy --from old.example.com:9876 -n messaging
  gantry migrate copy --definitions metadata.json -n messaging")]
    Copy {
        /// Takes topics and consumer groups from a file of mqadmin exportMetadata instead
        #[arg(long, value_name = "FILE")]
        definitions: Option<PathBuf>,
    },
    /// Registers the new brokers with the old name servers: for consumers first, then for producers
    #[command(after_help = "Examples:
  gantry migrate join --from old.example.com:9876 -n messaging
  gantry migrate join --undo --from old.example.com:9876 -n messaging")]
    Join {
        /// Drains the new brokers and removes them from the old name servers
        #[arg(long)]
        undo: bool,
        /// The file that gantry up runs; it is edited in place
        #[arg(long, value_name = "FILE")]
        manifest: Option<PathBuf>,
        /// Prints each edit of the manifest and waits for you to apply it
        #[arg(long, conflicts_with = "manifest")]
        print: bool,
    },
    /// Routes producers away from the old brokers, and waits until everything there is consumed
    #[command(after_help = "Examples:
  gantry migrate drain --from old.example.com:9876 -n messaging
  gantry migrate drain --ordered payments --from old.example.com:9876 -n messaging")]
    Drain {
        /// Makes the old brokers writable again; with --ordered, moves those topics back
        #[arg(long)]
        undo: bool,
        /// With --ordered, ends when the producers must pause
        #[arg(long)]
        prepare: bool,
    },
    /// Confirms that the old brokers can be switched off, and lists what remains to be done
    #[command(after_help = "Examples:
  gantry migrate finish --from old.example.com:9876 -n messaging")]
    Finish,
    /// Shows the migration's progress
    #[command(after_help = "Examples:
  gantry migrate status --from old.example.com:9876 -n messaging")]
    Status,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (old, options) = (arguments.old_cluster()?, arguments.options()?);
    let moves_from = options.moves_from;
    let new = arguments.target.routes_of_cluster();
    if matches!(arguments.stage, Stage::Drain { undo: true, .. }) && moves_from.is_none() {
        return reopen::reopen(&old, new).await;
    }
    let mut runner = Runner::new(Observer::new(old, new.await?), options, arguments.timeout);
    runner.observer.inspects_proxies = matches!(arguments.stage, Stage::Check);
    match &arguments.stage {
        Stage::Check => runner.run(&[Side::Old], check::decide).await,
        Stage::Status => runner.run(&[Side::Old, Side::New], status::decide).await,
        Stage::Copy { definitions } => {
            runner.observer.exported = definitions.as_deref().map(observe::exported).transpose()?;
            runner.run(&[], copy::decide).await
        }
        Stage::Join { undo, manifest, print } => {
            runner.manifest = Manifest::find(&arguments.target, manifest.as_deref(), *print).await?;
            // Always declare the final registration: an interrupted run may have left an edit that the brokers have not
            // applied yet.
            runner.ends_with = Some(if *undo { Registration::Unregistered } else { Registration::ReadWrite });
            if *undo {
                runner.run(&[Side::New], join::decide_undo).await
            } else {
                runner.run(&[], join::decide).await
            }
        }
        Stage::Drain { .. } => match moves_from {
            Some(from) => move_ordered(&mut runner, from).await,
            None => runner.run(&[Side::Old], drain::decide).await,
        },
        Stage::Finish => runner.run(&[Side::Old, Side::New], finish::decide).await,
    }
}

async fn move_ordered(runner: &mut Runner, from: Side) -> anyhow::Result<()> {
    let mut early_sends = EarlySends::default();
    let decide = |snapshot: &Snapshot, options: &StageOptions| {
        early_sends.on_step(snapshot, options, moves::decide(snapshot, options, from))
    };

    runner.run(&[Side::Old, Side::New], decide).await
}

impl Arguments {
    fn old_cluster(&self) -> anyhow::Result<OldCluster> {
        let login = self.from_profile.as_deref().map(Login::from_file).transpose()?.unwrap_or_default();
        let has_definitions = matches!(self.stage, Stage::Copy { definitions: Some(_) });
        let from = self.from.as_ref().or(login.name_server.as_ref().filter(|_| !has_definitions));
        let given = from.iter().flat_map(|list| list.split(';')).map(str::trim);
        let name_servers: Vec<String> =
            given.filter(|address| !address.is_empty()).map(str::to_owned).collect();
        match (name_servers.is_empty(), has_definitions) {
            (true, false) => {
                anyhow::bail!("--from is missing; give all name servers of the old cluster, joined by ;")
            }
            (false, true) => anyhow::bail!("--from and --definitions are both given; leave one out"),
            _ => {}
        }
        let connections = Connections::new(login.options()?);
        Ok(OldCluster { connections, name_servers, name: self.from_cluster.clone() })
    }

    fn options(&self) -> anyhow::Result<StageOptions> {
        if let Some(topic) = self.ordered.iter().find(|topic| self.unordered.contains(topic)) {
            anyhow::bail!("topic {topic} is given as --ordered and as --unordered; leave one out");
        }

        let only_prepares = matches!(self.stage, Stage::Drain { prepare: true, .. });
        let moves_from = match self.stage {
            Stage::Drain { undo, .. } if !self.ordered.is_empty() => {
                Some(if undo { Side::New } else { Side::Old })
            }
            _ => None,
        };
        if only_prepares && moves_from.is_none() {
            anyhow::bail!("--prepare is given without --ordered; name the topics to move");
        }

        let set = |names: &[String]| names.iter().cloned().collect();
        Ok(StageOptions {
            ordered: set(&self.ordered),
            unordered: set(&self.unordered),
            assumes_unordered: self.assume_unordered,
            moves_from,
            only_prepares,
            accepted: set(&self.accept),
            abandoned: set(&self.abandon),
            route_time: self.route_time,
            partly_routed: Default::default(),
        })
    }
}
