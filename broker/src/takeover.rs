//! Takeover from Java RocketMQ: the slave of a Java master restarts as the master and resumes its scheduled, half and
//! in-flight messages. Java keeps its progress outside the log. The slave saves that progress every few seconds and
//! derives later events from the log, so the old master need not cooperate. See `docs/deploy/takeover.md`.
//!
//! - [`position`]: the master's saved progress, fetched by `role::slave::java`
//! - [`delivered`]: detects the messages that it delivered after that
//! - `takeover` in [`crate::schedule`], [`crate::timer`], [`crate::transactions`] and [`crate::pop`]: converts both into
//!   Gantry's checkpoint records

pub mod delivered;
pub mod position;

use std::io;

use tracing::info;

use self::position::Position;
use crate::broker::Broker;
use crate::{pop, schedule, transactions};

/// Performs the takeover if this broker was the slave of a Java master before this start. Runs before any request is
/// served. Every step is idempotent and the position is removed last, so a crash in between is harmless.
///
/// # Errors
/// Messages would be lost, or disk I/O failed. The broker must not start.
pub fn run(broker: &Broker) -> io::Result<()> {
    if !broker.role.is_master() && broker.failover.is_none() {
        return Ok(());
    }
    let Some(position) = Position::load(&broker.config)? else { return Ok(()) };
    if let Some(obstacle) = position.obstacle(&broker.config) {
        return Err(io::Error::other(obstacle));
    }
    if broker.failover.is_some() {
        return Err(io::Error::other(
            "not in controller mode: start with a fixed master, and change the mode later",
        ));
    }

    info!("taking over from a Java master");
    let mut pops = pop::takeover::ReviveLog::default();
    let delayed = schedule::takeover::import(broker, &position)?;
    let timers = crate::timer::takeover::import(broker, &position, &mut |record| pops.add(record))?;
    let transactions = transactions::takeover::import(broker, &position)?;
    let popped = pops.import(broker, &position)?;

    broker.store.flush_now();
    if broker.store.flushed_offset() < broker.store.written() {
        return Err(io::Error::other("the log cannot be flushed"));
    }

    broker.persist_offsets()?;
    Position::remove(&broker.config)?;
    info!(delayed, timers, transactions, popped, "took over from a Java master");
    Ok(())
}
