//! The mock broker's log: commit log records, appended to a new file.

use std::fs::File;
use std::hint::black_box;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate};

use super::request::Send;

const QUEUES: usize = 64;
const MAGIC_V1: i32 = -626_843_481;
/// Bytes that are allocated at a time.
const ALLOCATION_BYTES: u64 = 256 << 20;
/// Bytes of zeros that are written ahead at a time, as in the broker.
const PREWRITE_BYTES: u64 = 256 << 10;
/// Older bytes are discarded, so that a long run does not fill the disk.
const RETAINED_BYTES: u64 = 8 << 30;

/// 127.0.0.1 and a port, as records and message ids carry it.
pub const HOST: [u8; 8] = [127, 0, 0, 1, 0, 0, 0x2A, 0x9F];

/// A file of records.
pub struct Log {
    file: File,
    growth: Growth,
    tail: Mutex<Tail>,
}

/// How the space ahead of the log's end is prepared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Growth {
    /// It is allocated, so that writes do not change the file's size.
    Allocate,
    /// It is also filled with zeros, so that most syncs need no commit of the file system's journal.
    Prewrite,
}

struct Tail {
    ends: Ends,
    queue_offsets: [i64; QUEUES],
    batch: Vec<u8>,
}

#[derive(Default)]
struct Ends {
    written: u64,
    prewritten: u64,
    allocated: u64,
}

/// The offsets assigned to an appended record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordOffsets {
    /// Physical offset.
    pub physical: i64,
    /// Position in the queue.
    pub queue_offset: i64,
}

impl Log {
    /// Creates an empty log.
    pub fn create(path: &Path, growth: Growth) -> Result<Arc<Self>> {
        let file = File::create_new(path).with_context(|| format!("create the log {}", path.display()))?;
        let tail = Tail { ends: Ends::default(), queue_offsets: [0; QUEUES], batch: Vec::new() };
        Ok(Arc::new(Self { file, growth, tail: Mutex::new(tail) }))
    }

    /// Appends the records of one read under one lock and with one write; `offsets` gets one entry each.
    pub fn append(&self, sends: &[Send<'_>], offsets: &mut Vec<RecordOffsets>) -> Result<()> {
        let tail = &mut *self.tail.lock();
        let now = client::now_ms();

        tail.batch.clear();
        for send in sends {
            let queue = send.queue_id.rem_euclid(QUEUES as i32) as usize;
            let physical = (tail.ends.written + tail.batch.len() as u64) as i64;
            let at = RecordOffsets { physical, queue_offset: tail.queue_offsets[queue] };
            tail.queue_offsets[queue] += 1;
            encode(&mut tail.batch, send, at, now);
            offsets.push(at);
        }

        self.write(&mut tail.ends, &tail.batch)
    }

    /// Returns the end offset of the log.
    pub fn end(&self) -> u64 {
        self.tail.lock().ends.written
    }

    /// Appends at most `max` bytes of the log from `at` on to `out`, and returns how many.
    pub fn read_bytes(&self, at: u64, max: usize, out: &mut Vec<u8>) -> Result<usize> {
        let count = self.end().saturating_sub(at).min(max as u64) as usize;
        let start = out.len();
        out.resize(start + count, 0);
        self.file.read_exact_at(&mut out[start..], at).context("read from the log")?;
        Ok(count)
    }

    /// Appends bytes that another log's [`Log::read_bytes`] gave, at the same position as there.
    pub fn append_bytes(&self, at: u64, bytes: &[u8]) -> Result<()> {
        let ends = &mut self.tail.lock().ends;
        ensure!(ends.written == at, "append to the log at {at}, which ends at {}", ends.written);
        self.write(ends, bytes)
    }

    /// Flushes everything written so far to disk.
    pub fn sync(&self) -> Result<()> {
        self.file.sync_data().context("sync the log")
    }

    fn write(&self, ends: &mut Ends, bytes: &[u8]) -> Result<()> {
        let end = ends.written + bytes.len() as u64;
        self.prepare(ends, end)?;

        // A store that verifies its reads must checksum every byte once. Storing the result can be almost free.
        black_box(crc_fast::crc32_iscsi(bytes));
        self.file.write_all_at(bytes, ends.written).context("write to the log")?;
        ends.written = end;
        Ok(())
    }

    /// Prepares the file for a write that ends at `end`.
    fn prepare(&self, ends: &mut Ends, end: u64) -> Result<()> {
        const PAGE: [u8; 4096] = [0; 4096];

        while ends.allocated < end {
            // Not every file system supports these calls. The write reports a full disk.
            let _ = fallocate(&self.file, FallocateFlags::empty(), ends.allocated, ALLOCATION_BYTES);
            if let Some(oldest) = ends.allocated.checked_sub(RETAINED_BYTES) {
                let discard = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                let _ = fallocate(&self.file, discard, oldest, ALLOCATION_BYTES);
            }
            ends.allocated += ALLOCATION_BYTES;
        }

        if self.growth == Growth::Prewrite && ends.prewritten < end {
            // Page by page, because a sync writes back all pages that entered the page cache together.
            let first_page = end.next_multiple_of(PAGE.len() as u64);
            ends.prewritten = first_page + PREWRITE_BYTES;
            for at in (first_page..ends.prewritten).step_by(PAGE.len()) {
                self.file.write_all_at(&PAGE, at).context("write zeros ahead of the log")?;
            }
        }
        Ok(())
    }
}

fn record_size(send: &Send<'_>) -> usize {
    91 + send.body.len() + send.topic.len() + send.properties.len()
}

fn encode(out: &mut Vec<u8>, send: &Send<'_>, at: RecordOffsets, now: i64) {
    let size = record_size(send);
    let mut head = [0; 88];
    let mut field = |offset: usize, bytes: &[u8]| head[offset..offset + bytes.len()].copy_from_slice(bytes);
    field(0, &(size as u32).to_be_bytes());
    field(4, &MAGIC_V1.to_be_bytes());
    field(8, &(crc32fast::hash(send.body) & 0x7FFF_FFFF).to_be_bytes());
    field(12, &send.queue_id.to_be_bytes());
    field(16, &send.flag.to_be_bytes());
    field(20, &at.queue_offset.to_be_bytes());
    field(28, &at.physical.to_be_bytes());
    field(36, &send.sys_flag.to_be_bytes());
    field(40, &send.born_timestamp.to_be_bytes());
    field(48, &HOST);
    field(56, &now.to_be_bytes());
    field(64, &HOST);
    field(72, &send.reconsume_times.to_be_bytes());
    field(84, &(send.body.len() as u32).to_be_bytes());
    out.extend_from_slice(&head);
    out.extend_from_slice(send.body);
    out.push(send.topic.len() as u8);
    out.extend_from_slice(&send.topic);
    out.extend_from_slice(&(send.properties.len() as u16).to_be_bytes());
    out.extend_from_slice(&send.properties);
}
