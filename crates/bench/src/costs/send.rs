//! The cost of sends to a master, and of their two serial stages: the tail lock and the slave.

use std::time::Duration;

use anyhow::Result;

use super::rounds::{Figure, Observation, Plan, Rounds, Run};
use super::{BODY_BYTES, sender};
use crate::load::Lockstep;
use crate::mock::Ack;
use crate::page_cache::evict;
use crate::scenarios::QUEUES;
use crate::servers::{Environment, Security, Server, Side};

/// Time after the last response in which write-back still counts for the run.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// The target for the time that the tail lock is held, relative to the write under it.
const MAX_HELD_PER_WRITE: f64 = 1.3;

/// Measures a master without a slave.
pub fn master(plan: &Plan, frames: usize) -> Result<Rounds> {
    compare(plan, Ack::Written, frames)
}

/// Measures a slave that acknowledges every write.
pub fn slave(plan: &Plan, frames: usize) -> Result<Rounds> {
    compare(plan, Ack::Replicated, frames)
}

/// Measures a slave that replicates over TLS. There is no baseline, because the mock has no TLS.
pub fn slave_with_tls(plan: &Plan, frames: usize) -> Result<Rounds> {
    let env = Environment { security: Security { tls: true, user: false }, ..plan.env.clone() };
    let gantry = Server::start(Side::Gantry, Ack::Replicated, &env)?;
    plan.alternate(&gantry, None, |server| run(server, plan.size, frames))
}

fn compare(plan: &Plan, ack: Ack, frames: usize) -> Result<Rounds> {
    let gantry = Server::start(Side::Gantry, ack, &plan.env)?;
    let floor = plan.baseline(|| Server::start(Side::Mock, ack, &plan.env))?;
    plan.alternate(&gantry, floor.as_ref(), |server| run(server, plan.size, frames))
}

fn run(server: &Server, size: usize, frames: usize) -> Result<Run> {
    // Single frames take about four times as long.
    let count = if frames == 1 { size / 20 } else { size / 5 }.next_multiple_of(frames);
    let mut client = Lockstep::connect(server.target.address)?;
    let mut sender = sender(QUEUES, BODY_BYTES);

    let observed = Observation::of(server, || {
        client.send(&mut sender, count, frames)?;
        std::thread::sleep(SETTLE_TIME);
        Ok(())
    })?;
    // The next run reuses these pages. Pages that a hypervisor must map first would add the same large cost to both
    // sides, and hide their difference.
    evict(server.directory())?;

    let messages = count as f64;
    let mut figures = vec![
        Figure::new("file_writes_per_message", observed.work.writes / messages),
        Figure::new("file_reads_per_message", observed.work.reads / messages),
    ];
    if server.replica.is_none() {
        figures.extend(tail_lock(&observed, messages).into_iter().flatten());
    }
    Ok(observed.to_run("cpu_us_per_message", messages, figures))
}

fn tail_lock(observed: &Observation, messages: f64) -> Option<[Figure; 3]> {
    let held = observed.increase("gantry_broker_tail_lock_held_seconds_total")?;
    let write = observed.increase("gantry_broker_tail_lock_write_seconds_total")?;
    Some([
        Figure::new("tail_lock_held_us_per_message", held * 1e6 / messages),
        Figure::new("tail_lock_write_us_per_message", write * 1e6 / messages),
        Figure::new("tail_lock_held_per_write", held / write).at_most(MAX_HELD_PER_WRITE),
    ])
}
