//! `gantry bench cluster`: a chosen load on a cluster that is already running. It starts no server and pins nothing.
//!
//! `scratch` creates and deletes the run's topic and group, `clients` send and pull, `tally` counts, `plot` draws.

mod clients;
mod plot;
mod scratch;
mod tally;

use std::time::Duration;

use anyhow::Result;
use clap::{Args, value_parser};
use client::routes::Routes;
use serde::Serialize;

use scratch::Scratch;
pub use tally::Summary;

/// The load.
#[derive(Args, Clone, Copy, Debug, Serialize)]
pub struct Load {
    /// Messages per second of all producers together; 0 sends as fast as the cluster answers
    #[arg(long, default_value_t = 1_000)]
    pub rate: u32,
    /// Bytes of each message's body
    #[arg(long, visible_alias = "size", default_value_t = 1024, value_parser = value_parser!(u32).range(8..=4_194_304))]
    pub body: u32,
    /// Seconds to send for
    #[arg(long, default_value_t = 30, value_parser = value_parser!(u64).range(1..=86_400))]
    pub secs: u64,
    /// Producers, each with its own connections
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..=256))]
    pub producers: u16,
    /// The most unanswered sends of each producer
    #[arg(long, default_value_t = 64, value_parser = value_parser!(u16).range(1..=1024))]
    pub in_flight: u16,
    /// Consumers of one group, which share the queues; 0 only sends
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(0..=256))]
    pub consumers: u16,
    /// Queues on each broker group
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u16).range(1..=1024))]
    pub queues: u16,
    /// Seconds to wait for an answer, for the consumers at the end, and for a missing master when cleaning up
    #[arg(long, default_value_t = 15, value_parser = value_parser!(u64).range(1..=3600))]
    pub timeout_secs: u64,
}

impl Load {
    fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_secs)
    }
}

/// How a run ended. Figures are worth having even if the cleanup failed.
pub struct Ended {
    /// What was measured.
    pub summary: Result<Summary>,
    /// An error says what is left and how to delete it.
    pub cleanup: Result<()>,
}

/// Runs the load until its time is up or `interrupt` completes. `connect` returns routes with new connections each time,
/// and `flags` aim a command at the same cluster. `progress` gets lines for people. Must not be cancelled, or nothing is cleaned up.
///
/// # Errors
/// The cluster cannot be used, and nothing was created in it.
pub async fn run(
    load: Load,
    connect: impl AsyncFn() -> Result<Routes>,
    flags: &str,
    mut interrupt: impl AsyncFnMut(),
    progress: impl Fn(&str),
) -> Result<Ended> {
    let mut scratch = Scratch::choose(connect().await?, load).await?;
    progress(&format!("using {}, which is deleted at the end", scratch.name));
    let summary = async {
        scratch.create().await?;
        clients::run(load, &scratch.name, connect, interrupt(), &progress).await
    };
    let summary = summary.await;
    Ok(Ended { summary, cleanup: scratch.delete(flags, interrupt, progress).await })
}
