//! The records from which the mock broker serves pulls: one file of a commit log, with an index in memory.

use std::fs::File;
use std::io::{BufReader, Read};
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use crc_fast::{CrcAlgorithm, Digest};
use protocol::frame::MAX_FRAME;
use protocol::message::{self, Decoded};
use protocol::requests::PullMessage;
use rustix::fs::{Advice, fadvise};

/// With [`Source::Memory`], records beyond this offset are read from the file.
const MAX_MEMORY_BYTES: usize = 256 << 20;
/// The limit of a response if the client sets none, as in the broker.
const MAX_RESPONSE_BYTES: usize = 256 << 10;

/// Where the records of a pull are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Source {
    /// In the process, so they need neither a system call nor verification.
    Memory,
    /// In the page cache.
    PageCache,
    /// On the disk, so all are requested before the first is awaited.
    Disk,
}

/// A file of records of one topic.
pub struct Backlog {
    file: File,
    source: Source,
    /// A copy of the start of the file.
    memory: Vec<u8>,
    queues: Vec<Vec<Entry>>,
}

struct Entry {
    physical: usize,
    size: u32,
    /// The CRC-32C of the queue's records up to and including this one. One pass thus verifies a whole response, at
    /// the full speed of the hardware.
    running_crc: u32,
}

/// The records of one response.
pub struct Selection<'a> {
    entries: &'a [Entry],
    crc_before: u32,
    pub bytes: usize,
    pub max_offset: i64,
}

impl Backlog {
    /// Indexes the records of a file whose queues start at offset 0.
    pub fn scan(path: &Path, source: Source) -> Result<Self> {
        let open = || File::open(path).with_context(|| format!("open {}", path.display()));
        let mut backlog = Self { file: open()?, source, memory: Vec::new(), queues: Vec::new() };
        let mut reader = BufReader::with_capacity(1 << 20, open()?);
        let mut bytes = Vec::new();
        let mut physical = 0;

        loop {
            match message::decode(&bytes, MAX_FRAME) {
                Decoded::NeedMore(size) => {
                    let missing = size - bytes.len();
                    if reader.by_ref().take(missing as u64).read_to_end(&mut bytes)? < missing {
                        return Ok(backlog);
                    }
                }
                Decoded::Record(record) => {
                    backlog.add(u16::try_from(record.queue_id)?.into(), physical, &bytes);
                    physical += bytes.len();
                    bytes.clear();
                }
                Decoded::Blank(_) | Decoded::Malformed(_) => return Ok(backlog),
            }
        }
    }

    /// Selects as many records as the pull allows, and at least one.
    pub fn select(&self, pull: &PullMessage<'_>) -> Result<Selection<'_>> {
        let queue = self.queues.get(pull.queue_id as usize).map_or(&[][..], Vec::as_slice);
        let offset = pull.queue_offset as usize;
        ensure!(offset < queue.len(), "queue {} has no record at offset {offset}", pull.queue_id);
        let (before, rest) = queue.split_at(offset);
        let max_bytes = pull.max_msg_bytes.map_or(MAX_RESPONSE_BYTES, |bytes| bytes as usize);

        let mut count = 0;
        let mut bytes = 0;
        for entry in rest {
            if count > 0 && (count >= pull.max_msg_nums as usize || bytes + entry.size as usize > max_bytes) {
                break;
            }
            count += 1;
            bytes += entry.size as usize;
        }

        Ok(Selection {
            entries: &rest[..count],
            crc_before: last_crc(before),
            bytes,
            max_offset: queue.len() as i64,
        })
    }

    /// Fills `body` with the selected records, with one read for each run of adjacent ones.
    pub fn read(&self, selection: &Selection<'_>, body: &mut [u8]) -> Result<()> {
        if self.source == Source::Disk {
            for run in selection.runs() {
                fadvise(&self.file, run.start as u64, NonZeroU64::new(run.len() as u64), Advice::WillNeed)?;
            }
        }

        let mut filled = 0;
        let mut is_from_file = false;
        for run in selection.runs() {
            let part = &mut body[filled..filled + run.len()];
            filled += run.len();
            if let Some(bytes) = self.memory.get(run.clone()) {
                part.copy_from_slice(bytes);
            } else {
                self.file.read_exact_at(part, run.start as u64).context("read from the log")?;
                is_from_file = true;
            }
        }

        let is_intact =
            !is_from_file || extend_crc(selection.crc_before, body) == last_crc(selection.entries);
        ensure!(is_intact, "a record at or after {} has changed", selection.entries[0].physical);
        Ok(())
    }

    fn add(&mut self, queue: usize, physical: usize, record: &[u8]) {
        self.queues.resize_with(self.queues.len().max(queue + 1), Vec::new);
        let running_crc = extend_crc(last_crc(&self.queues[queue]), record);
        self.queues[queue].push(Entry { physical, size: record.len() as u32, running_crc });

        if self.source == Source::Memory && physical < MAX_MEMORY_BYTES {
            self.memory.extend_from_slice(record);
        }
    }
}

impl Selection<'_> {
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    fn runs(&self) -> impl Iterator<Item = Range<usize>> {
        let end = |entry: &Entry| entry.physical + entry.size as usize;
        let runs = self.entries.chunk_by(move |entry, next| end(entry) == next.physical);
        runs.map(move |run| run[0].physical..end(&run[run.len() - 1]))
    }
}

fn last_crc(entries: &[Entry]) -> u32 {
    entries.last().map_or(0, |entry| entry.running_crc)
}

fn extend_crc(crc: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    digest.finalize() as u32
}
