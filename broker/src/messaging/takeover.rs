//! Takeover from Java RocketMQ: the slave of a Java master restarts as the master and resumes its scheduled, half and
//! in-flight messages. Java keeps its progress outside the log. The slave saves that progress every few seconds and
//! derives later events from the log, so the old master need not cooperate. See `docs/deploy/takeover.md`.
//!
//! - [`position`]: the master's saved progress, fetched by `cluster::role::slave::java`
//! - [`delivered`]: detects the messages that it delivered after that
//! - `delays`, `timers`, `transactions`, `pop`: convert both into Gantry's checkpoint records

mod delays;
pub mod delivered;
mod pop;
pub mod position;
mod timers;
mod transactions;

use std::io;

use tracing::info;

use self::position::Position;
use crate::catalog::state::Catalog;

/// Performs the takeover if this broker was the slave of a Java master before this start. Runs before any request is
/// served. Every step is idempotent and the position is removed last, so a crash in between is harmless.
///
/// # Errors
/// Messages would be lost, or disk I/O failed. The broker must not start.
pub fn run(catalog: &Catalog) -> io::Result<()> {
    if !catalog.role.is_master() && catalog.failover.is_none() {
        return Ok(());
    }
    let Some(position) = Position::load(&catalog.config)? else { return Ok(()) };
    if let Some(obstacle) = position.obstacle(&catalog.config) {
        return Err(io::Error::other(obstacle));
    }
    if catalog.failover.is_some() {
        return Err(io::Error::other(
            "not in controller mode: start with a fixed master, and change the mode later",
        ));
    }

    info!("taking over from a Java master");
    let mut pops = pop::ReviveLog::default();
    let delayed = delays::import(catalog, &position)?;
    let timers = timers::import(catalog, &position, &mut |record| pops.add(record))?;
    let transactions = transactions::import(catalog, &position)?;
    let popped = pops.import(catalog, &position)?;

    catalog.store.flush_now();
    if catalog.store.flushed_offset() < catalog.store.written() {
        return Err(io::Error::other("the log cannot be flushed"));
    }

    catalog.persist_offsets()?;
    Position::remove(&catalog.config)?;
    info!(delayed, timers, transactions, popped, "took over from a Java master");
    Ok(())
}
