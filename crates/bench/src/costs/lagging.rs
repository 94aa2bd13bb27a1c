//! The cost of pulls whose records are scattered over the disk, and their effect on a send on the same connection.
//!
//! The kernel counts how often a thread sleeps. With one pull in flight, the sleeps of all threads are an upper bound
//! on the disk waits in sequence, for any build of the broker. They also include the waits for the next request and
//! for other threads, and separate waits for reads that overlap.

use std::path::Path;

use anyhow::Result;

use super::layout::COLD;
use super::rounds::{Figure, Observation, Plan, Rounds, Run};
use super::{BODY_BYTES, sender};
use crate::load::{BATCH, Lockstep, Slot, pull_header};
use crate::page_cache::evict;
use crate::scenarios::TOPIC;
use crate::servers::Server;

const WORKERS: usize = 4;
const MAX_WAITS_PER_PULL: f64 = 4.0;

/// Measures pulls from a store that is evicted before each run.
pub fn measure(plan: &Plan) -> Result<Rounds> {
    let gantry = COLD.start_gantry(&plan.env.with_workers(WORKERS), "gantry", plan.size)?;
    let floor = plan.baseline(|| COLD.start_floor(&plan.env, &gantry))?;
    plan.alternate(&gantry, floor.as_ref(), |server| run(server, gantry.directory(), plan.size))
}

fn run(server: &Server, files: &Path, size: usize) -> Result<Run> {
    let mut client = Lockstep::connect(server.target.address)?;
    evict(files)?;
    let ahead_of_send = pulls_ahead_of_send(&mut client)?;

    evict(files)?;
    let mut pulls = 0.0;
    let mut bytes = 0.0;
    let observed = Observation::of(server, || {
        for offset in (0..COLD.queue_length(size)).step_by(BATCH as usize) {
            for queue in queues() {
                bytes += client.pull(&pull_header(TOPIC, queue, offset as i64))?.bytes as f64;
                pulls += 1.0;
            }
        }
        Ok(())
    })?;

    let mut figures = vec![
        Figure::new("sleeps_per_pull", observed.work.sleeps / pulls),
        Figure::new("file_reads_per_pull", observed.work.reads / pulls),
        // Below 1, the file system has kept the records in memory.
        Figure::new("device_bytes_per_byte", observed.work.device_bytes / bytes),
        Figure::new("pulls_answered_before_send", ahead_of_send as f64).at_most(0.0),
    ];
    if let Some(waits) = observed.increase("gantry_broker_disk_waits_total") {
        figures.push(Figure::new("counted_waits_per_pull", waits / pulls).at_most(MAX_WAITS_PER_PULL));
    }
    Ok(observed.to_run("cpu_us_per_pull", pulls, figures))
}

/// Writes a pull for each queue and then a send, all at once. Returns how many responses precede that of the send.
fn pulls_ahead_of_send(client: &mut Lockstep) -> Result<usize> {
    queues().for_each(|queue| client.add_pull(&pull_header(TOPIC, queue, 0)));
    client.add_send(&mut sender(1, BODY_BYTES), Slot::at(0));
    client.write()?;

    let mut ahead = 0;
    for position in 0..=COLD.read_together {
        if client.receive()?.is_empty() {
            ahead = position;
        }
    }
    Ok(ahead)
}

/// Returns queues that are far apart, so that no read brings another's records into the page cache.
fn queues() -> impl Iterator<Item = usize> {
    let distance = COLD.queues / COLD.read_together;
    (distance / 2..COLD.queues).step_by(distance)
}
