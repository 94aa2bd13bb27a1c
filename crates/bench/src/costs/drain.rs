//! The cost of pulls that drain a backlog from memory or the page cache.

use std::ops::Range;

use anyhow::Result;
use protocol::requests::PullMessage;

use super::layout::{self, Layout};
use super::rounds::{Figure, Observation, Plan, Rounds, Run};
use crate::load::{BATCH, Lockstep, pull_header};
use crate::scenarios::TOPIC;
use crate::servers::Server;

/// The target: one read for each record, and two for the index.
const MAX_READS_PER_PULL: f64 = 34.0;
const MAX_BYTES_READ_PER_BYTE: f64 = 1.2;
/// The Java client's largest `pullBatchSize`.
const LARGE_BATCH: usize = 1024;
/// The Java client's default `pullBatchSizeInBytes`.
const CLIENT_LIMIT_BYTES: usize = 256 << 10;

/// Measures pulls of 32 messages.
pub fn measure(plan: &Plan, layout: Layout) -> Result<Rounds> {
    compare(plan, layout, |server| run(server, layout, plan.size))
}

/// Measures pulls that only the client's byte limit should end.
pub fn large(plan: &Plan) -> Result<Rounds> {
    compare(plan, layout::RUNS, |server| {
        let mut consumer = Consumer::connect(server, LARGE_BATCH)?;
        let observed = Observation::of(server, || consumer.drain(layout::RUNS, plan.size))?;

        // The last response of each queue is shorter, so the largest one is reported.
        let record_bytes = consumer.bytes / consumer.messages;
        let missing = (CLIENT_LIMIT_BYTES / record_bytes).abs_diff(consumer.most_messages);
        let figures = vec![
            Figure::new("messages_per_response", consumer.most_messages as f64),
            Figure::new("messages_from_byte_limit", missing as f64).at_most(0.0),
        ];
        Ok(observed.to_run("cpu_us_per_message", consumer.messages as f64, figures))
    })
}

/// Drains the backlog once, in pulls of 32.
pub fn run(server: &Server, layout: Layout, size: usize) -> Result<Run> {
    let mut consumer = Consumer::connect(server, BATCH as usize)?;
    let observed = Observation::of(server, || consumer.drain(layout, size))?;

    let work = observed.work;
    let pulls = consumer.pulls as f64;
    let figures = vec![
        Figure::new("file_reads_per_pull", work.reads / pulls).at_most(MAX_READS_PER_PULL),
        Figure::new("bytes_read_per_byte", work.read_bytes / consumer.bytes as f64)
            .at_most(MAX_BYTES_READ_PER_BYTE),
        Figure::new("file_writes_per_pull", work.writes / pulls),
        Figure::new("sleeps_per_pull", work.sleeps / pulls),
    ];
    Ok(observed.to_run("cpu_us_per_pull", pulls, figures))
}

fn compare(plan: &Plan, layout: Layout, run: impl Fn(&Server) -> Result<Run>) -> Result<Rounds> {
    let gantry = layout.start_gantry(&plan.env, "gantry", plan.size)?;
    let floor = plan.baseline(|| layout.start_floor(&plan.env, &gantry))?;
    plan.alternate(&gantry, floor.as_ref(), run)
}

/// A client with one pull in flight, and the totals of its responses.
struct Consumer {
    client: Lockstep,
    batch: usize,
    pulls: usize,
    messages: usize,
    bytes: usize,
    most_messages: usize,
}

impl Consumer {
    fn connect(server: &Server, batch: usize) -> Result<Self> {
        let client = Lockstep::connect(server.target.address)?;
        Ok(Self { client, batch, pulls: 0, messages: 0, bytes: 0, most_messages: 0 })
    }

    /// Reads the backlog, repeatedly if it has fewer than `size` messages.
    fn drain(&mut self, layout: Layout, size: usize) -> Result<()> {
        while self.messages < size {
            for first in (0..layout.queues).step_by(layout.read_together) {
                self.read_in_step(first..first + layout.read_together, layout.queue_length(size))?;
            }
        }
        Ok(())
    }

    fn read_in_step(&mut self, queues: Range<usize>, length: usize) -> Result<()> {
        let mut unfinished = Vec::from_iter(queues.map(|queue| (queue, 0)));
        while !unfinished.is_empty() {
            for (queue, offset) in &mut unfinished {
                let delivered = self.client.pull(&PullMessage {
                    max_msg_nums: self.batch.min(length - *offset) as i32,
                    max_msg_bytes: Some(CLIENT_LIMIT_BYTES as i32),
                    ..pull_header(TOPIC, *queue, *offset as i64)
                })?;

                *offset += delivered.messages;
                self.pulls += 1;
                self.messages += delivered.messages;
                self.bytes += delivered.bytes;
                self.most_messages = self.most_messages.max(delivered.messages);
            }
            unfinished.retain(|(_, offset)| *offset < length);
        }
        Ok(())
    }
}
