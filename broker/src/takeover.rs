//! Takeover: the slave of a Java master is restarted as the master, and goes on with everything that waited there. Java keeps
//! its progress beside the log. The slave saves that every few seconds, and reads what happened afterwards off the log, so
//! the old master need not cooperate. The manual is `docs/takeover.md`.
//!
//! - [`position`]: how far the master was; `role::slave::java` asks for it
//! - [`delivered`]: which messages it has delivered since
//! - `adopt` in [`crate::later`], [`crate::later::timers`], [`crate::transactions`] and [`crate::pop`]: each turns both into
//!   its own progress records

pub mod delivered;
pub mod position;

use std::io;

use tracing::info;

use self::position::Position;
use crate::broker::Broker;
use crate::{later, pop, transactions};

/// Takes over if this broker followed a Java master until it was started. Runs before anybody is served. Each step can be
/// repeated and the position is removed last, so a crash in between does no harm.
///
/// # Errors
/// Messages would be lost, or the disk failed. The broker must not start.
pub fn run(broker: &Broker) -> io::Result<()> {
    if !broker.terms.leads() && broker.failover.is_none() {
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
    let mut pops = pop::adopt::ReviveLog::default();
    let delayed = later::adopt::adopt(broker, &position)?;
    let timers = later::timers::adopt::adopt(broker, &position, &mut |record| pops.add(record))?;
    let transactions = transactions::adopt::adopt(broker, &position)?;
    let popped = pops.adopt(broker, &position)?;
    broker.store.flush_now();
    if broker.store.flushed_offset() < broker.store.written() {
        return Err(io::Error::other("the log cannot be flushed"));
    }
    broker.persist_offsets()?;
    Position::remove(&broker.config)?;
    info!(delayed, timers, transactions, popped, "took over from a Java master");
    Ok(())
}
