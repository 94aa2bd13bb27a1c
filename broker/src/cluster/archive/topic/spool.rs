//! Holds a topic's records from removed broker groups in a temporary file, so that they can be merged with the master's
//! own by store time. Appending them instead would put consumed messages behind unread ones.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use bytes::Bytes;
use protocol::message::{self, Record};

use crate::base::clock::blocking;
use crate::log::writes::copy::{copy_to, encode_copy};

/// A queue of a source keeps about this much in memory.
const BLOCK_BYTES: usize = 32 << 10;

/// A queue of one of a job's sources.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    pub source: usize,
    pub queue_id: i32,
}

/// Records by the queue of the target that gets them.
pub struct Spool {
    directory: PathBuf,
    /// Created on first use, and without a name, so that a crash leaves nothing behind.
    file: Option<File>,
    file_bytes: u64,
    queues: BTreeMap<i32, BTreeMap<Origin, Spooled>>,
}

/// The records of one origin, in the order of these fields.
#[derive(Default)]
struct Spooled {
    head: Bytes,
    blocks: VecDeque<Range<u64>>,
    tail: Vec<u8>,
}

impl Spool {
    pub fn new(directory: PathBuf) -> Spool {
        Spool { directory, file: None, file_bytes: 0, queues: BTreeMap::new() }
    }

    /// Returns the queues of the target that get records.
    pub fn queue_ids(&self) -> Vec<i32> {
        self.queues.keys().copied().collect()
    }

    pub fn push(&mut self, queue_id: i32, origin: Origin, record: &Record<'_>) -> io::Result<()> {
        let spooled = self.queues.entry(queue_id).or_default().entry(origin).or_default();
        encode_copy(&copy_to(record, record.topic, record.queue_id), record, &mut spooled.tail);
        if spooled.tail.len() < BLOCK_BYTES {
            return Ok(());
        }

        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let path = self.directory.join(format!("restore-{:016x}.tmp", rand::random::<u64>()));
                let file = File::create_new(&path)?;
                fs::remove_file(path)?;
                none.insert(file)
            }
        };

        let block = std::mem::take(&mut spooled.tail);
        let at = self.file_bytes;
        blocking(|| file.write_all_at(&block, at))?;
        self.file_bytes += block.len() as u64;
        spooled.blocks.push_back(at..self.file_bytes);
        Ok(())
    }

    /// Removes the oldest record for a queue, if it was stored up to a time. Each origin keeps its order.
    pub fn pop(&mut self, queue_id: i32, until_ms: i64) -> io::Result<Option<(Origin, Bytes)>> {
        let Some(origins) = self.queues.get_mut(&queue_id) else { return Ok(None) };
        for spooled in origins.values_mut().filter(|spooled| spooled.head.is_empty()) {
            spooled.refill(self.file.as_ref())?;
        }
        origins.retain(|_, spooled| !spooled.head.is_empty());

        let time_of = |spooled: &Spooled| message::store_timestamp(&spooled.head);
        let due = origins.iter_mut().filter(|(_, spooled)| time_of(spooled) <= Some(until_ms));
        let Some((origin, spooled)) = due.min_by_key(|(_, spooled)| time_of(spooled)) else {
            return Ok(None);
        };

        let len = super::source::records(&spooled.head).next().ok_or(io::ErrorKind::InvalidData)?.total_size;
        Ok(Some((*origin, spooled.head.split_to(len))))
    }
}

impl Spooled {
    fn refill(&mut self, file: Option<&File>) -> io::Result<()> {
        self.head = match self.blocks.pop_front().zip(file) {
            Some((range, file)) => {
                let mut block = vec![0; (range.end - range.start) as usize];
                blocking(|| file.read_exact_at(&mut block, range.start))?;
                block.into()
            }
            None => std::mem::take(&mut self.tail).into(),
        };
        Ok(())
    }
}
