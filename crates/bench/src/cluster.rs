//! `gantry bench cluster`: runs a configurable load against a running cluster. It starts no server and pins no thread.
//!
//! `scratch` manages the temporary topic and group, `clients` sends and pulls, `stats` collects statistics and `plot`
//! renders them.

mod clients;
mod plot;
mod scratch;
mod stats;

use std::time::Duration;

use anyhow::Result;
use clap::{Args, value_parser};
use client::routes::Routes;
use serde::Serialize;

use scratch::Scratch;
pub use stats::Summary;

/// Load parameters.
#[derive(Args, Clone, Copy, Debug, Serialize)]
pub struct Load {
    /// Messages per second of all producers together; 0 sends as fast as the cluster responds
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
    /// Maximum number of sends in flight per producer
    #[arg(long, default_value_t = 64, value_parser = value_parser!(u16).range(1..=1024))]
    pub in_flight: u16,
    /// Consumers of one group, which share the queues; 0 only sends
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(0..=256))]
    pub consumers: u16,
    /// Queues on each broker group
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u16).range(1..=1024))]
    pub queues: u16,
    /// Seconds to wait for a response, for the consumers at the end, and for a missing master when cleaning up
    #[arg(long, default_value_t = 15, value_parser = value_parser!(u64).range(1..=3600))]
    pub timeout_secs: u64,
}

impl Load {
    fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout_secs)
    }
}

/// Result of a run. The summary is available even if the cleanup failed.
pub struct RunResult {
    /// The measurements.
    pub summary: Result<Summary>,
    /// On failure, the error names the remaining resources and how to delete them.
    pub cleanup: Result<()>,
}

/// Runs the load until its time is up or `interrupt` completes.
///
/// `connect` must return routes with new connections on each call. `flags` are the CLI flags that select this cluster,
/// for use in hints. `progress` receives human-readable status lines. Not cancel-safe: dropping the future skips the
/// cleanup.
///
/// # Errors
/// Fails if the cluster is unusable. Nothing has been created in that case.
pub async fn run(
    load: Load,
    connect: impl AsyncFn() -> Result<Routes>,
    flags: &str,
    mut interrupt: impl AsyncFnMut(),
    progress: impl Fn(&str),
) -> Result<RunResult> {
    let mut scratch = Scratch::choose(connect().await?, load).await?;
    progress(&format!("using {}, which is deleted at the end", scratch.name));
    let summary = async {
        scratch.create().await?;
        clients::run(load, &scratch.name, connect, interrupt(), &progress).await
    };
    let summary = summary.await;
    Ok(RunResult { summary, cleanup: scratch.delete(flags, interrupt, progress).await })
}
