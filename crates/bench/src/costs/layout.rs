//! Prepares a broker whose log has a given order of queues.

use anyhow::Result;

use super::{BODY_BYTES, sender};
use crate::load::{BATCH, Lockstep};
use crate::mock::{Ack, Source};
use crate::servers::{self, Environment, Group, Server};

/// Messages that fit well into the default tail cache.
const MAX_TAIL_MESSAGES: usize = 32_000;
/// Upper bound on the size of a record.
const MAX_RECORD_BYTES: usize = BODY_BYTES + 256;
/// A segment must hold a message of the maximum size.
const MIN_SEGMENT_BYTES: usize = 5 << 20;
/// Body size of the messages that complete a segment.
const FILLER_BYTES: usize = 256 << 10;
/// Frames per write, about as many as a broker gets from a busy Java client.
const FRAMES: usize = 7;

/// Where the messages of a backlog are, and how they are read.
#[derive(Clone, Copy)]
pub struct Layout {
    pub source: Source,
    pub queues: usize,
    /// Consecutive messages of the same queue.
    run_length: usize,
    /// Queues that the consumer reads in step. It finishes them before it starts the next ones.
    pub read_together: usize,
}

pub const ALTERNATING: Layout =
    Layout { source: Source::PageCache, queues: 8, run_length: 1, read_together: 8 };
pub const TAIL: Layout = Layout { source: Source::Memory, ..ALTERNATING };
pub const ONE_QUEUE: Layout = Layout { queues: 1, read_together: 1, ..ALTERNATING };
pub const RUNS: Layout = Layout { run_length: 16, ..ALTERNATING };
pub const ONE_OF_EIGHT: Layout = Layout { read_together: 1, ..ALTERNATING };
pub const MANY_QUEUES: Layout = Layout { queues: 1_000, read_together: 1_000, ..ALTERNATING };
pub const COLD: Layout = Layout { source: Source::Disk, read_together: 8, ..MANY_QUEUES };

impl Layout {
    /// Returns the length of each queue in a backlog of about `size` messages. It is a whole number of pulls.
    pub fn queue_length(self, size: usize) -> usize {
        let size = if self.source == Source::Memory { size.min(MAX_TAIL_MESSAGES) } else { size };
        size.div_ceil(self.queues).next_multiple_of(BATCH as usize)
    }

    /// Starts a broker in the directory `name`, with the backlog in its first segment. Unless the source is memory,
    /// that segment is complete and its index is a file, as in most of a real backlog.
    pub fn start_gantry(self, env: &Environment, name: &str, size: usize) -> Result<Server> {
        let count = self.queues * self.queue_length(size);
        let segment_bytes = (count * MAX_RECORD_BYTES).next_multiple_of(1 << 20).max(MIN_SEGMENT_BYTES);
        let env = env.with_variable("GANTRY_MAPPED_FILE_SIZE_COMMIT_LOG", segment_bytes);
        let group = Group::start_in(&env, name)?;
        let mut master = group.start_master(Ack::Written, env.broker_command())?;
        let address = group.master_address();

        servers::create_topic_with(address, self.queues)?;
        let mut client = Lockstep::connect(address)?;
        client.send(&mut sender(self.queues, BODY_BYTES).in_runs_of(self.run_length), count, FRAMES)?;

        if self.source != Source::Memory {
            let unused = segment_bytes.saturating_sub(servers::log_end(address)? as usize);
            client.send(&mut sender(1, FILLER_BYTES), unused / FILLER_BYTES + 1, 1)?;
            drop(client);

            // The restart empties the tail cache, and ends all background work on the segment.
            master.stop()?;
            master = group.start_master(Ack::Written, env.broker_command())?;
        }
        Ok(group.into_server(vec![master]))
    }

    /// Starts a mock that reads the file in which `gantry` has the backlog.
    pub fn start_floor(self, env: &Environment, gantry: &Server) -> Result<Server> {
        let segment = gantry.directory().join(format!("store/commitlog/{:020}", 0));
        servers::start_mock_on_segment(&segment, self.source, env)
    }
}
