//! A simulated member's store, an in-memory copy of its log for cheap comparison, and the topic table derived from the
//! log.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use protocol::message::{self, Decoded, NewRecord};
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, File};
use store::{Batch, ReadError, RoleGeneration, Store, StoreConfig, whole_records};

use crate::ledger::{Checked, Failure, ensure};
use crate::mutants::Mutant;
use crate::world::Env;

/// Small, so that truncations cross segments.
pub const SEGMENT: u64 = 8192;
const MAX_RECORD: usize = 1024;
const MESSAGES: &str = "M";
const TOPICS: &str = "T";

pub struct Log {
    pub store: Arc<Store>,
    disk: MemoryDisk,
    /// Bytes read back from the store. Damaged ranges hold their previous content.
    pub bytes: Vec<u8>,
    pub topics: BTreeSet<u64>,
    /// Offset up to which topic changes have been applied.
    applied_offset: usize,
}

/// Returns the whole records at the front.
pub fn whole(bytes: &[u8]) -> &[u8] {
    &bytes[..whole_records(bytes, MAX_RECORD).unwrap().len]
}

impl Log {
    /// `before` is the log as the last process left it.
    pub fn open(disk: &MemoryDisk, before: &[u8]) -> Result<Log, Failure> {
        let config =
            StoreConfig { segment_bytes: SEGMENT, max_record_bytes: MAX_RECORD, ..StoreConfig::new("/s") };
        let store = Store::open(config, Arc::new(disk.clone()))?;
        let mut log =
            Log { store, disk: disk.clone(), bytes: Vec::new(), topics: BTreeSet::new(), applied_offset: 0 };
        log.confirm(0);
        log.read_to_end(before)?;
        Ok(log)
    }

    pub fn end(&self) -> u64 {
        self.store.written()
    }

    /// Returns the offset that counts as stored under the flush mode.
    pub fn stored(&self, env: &Env) -> u64 {
        if env.setup.sync_flush { self.store.flushed_offset() } else { self.end() }
    }

    pub fn confirm(&self, to: u64) {
        self.store.confirm(to, &mut |_, _| ());
    }

    /// Appends a message or a new topic and returns whether the store accepted it.
    pub fn append(&mut self, id: u64, is_topic: bool, generation: RoleGeneration) -> Result<bool, Failure> {
        let (topic, body) = (if is_topic { TOPICS } else { MESSAGES }, id.to_be_bytes());
        let mut batch = Batch::default();
        batch.set_role_generation(generation);
        batch.push(
            self.store.queue_or_create(topic, 0).unwrap(),
            &NewRecord::of(topic, 0, &body),
            0,
            std::iter::empty(),
        );
        match self.store.append(&mut batch, id as i64) {
            Ok(_) => self.read_to_end(&[]).map(|()| true),
            Err(_) if generation != self.store.role_generation() => Ok(false),
            Err(e) => Err(e.into()),
        }
    }

    pub fn append_copy(&mut self, bytes: &[u8]) -> Checked {
        self.store.append_log(self.end(), bytes, &mut |_, _| ())?;
        self.read_to_end(&[])
    }

    pub fn truncate(&mut self, to: u64, env: &mut Env) -> Checked {
        self.store.truncate(to)?;
        let removed = self.bytes.split_off(to as usize);
        if removed.is_empty() {
            return Ok(());
        }
        env.counts.cuts += 1;
        if !env.breaks(Mutant::MetadataMarkStaysAfterACut) {
            self.applied_offset = to as usize;
        }
        if env.breaks(Mutant::NoZerosBehindACut) {
            let at = to % SEGMENT;
            self.segment(to)?.write_at(&removed[..removed.len().min((SEGMENT - at) as usize)], at)?;
        }
        let before = std::mem::take(&mut self.bytes);
        self.read_to_end(&before)
    }

    fn segment(&self, at: u64) -> std::io::Result<Arc<dyn File>> {
        self.disk.open(Path::new(&format!("/s/commitlog/{:020}", at - at % SEGMENT)), Create::No)
    }

    fn read_to_end(&mut self, before: &[u8]) -> Checked {
        loop {
            let at = self.bytes.len();
            match self.store.read_log(at as u64, usize::MAX, true, &mut self.bytes) {
                Ok(read) if read.bytes == 0 => break,
                Err(ReadError::Damaged { range }) if at < before.len() => {
                    self.bytes.extend(&before[at..before.len().min(range.end as usize)]);
                }
                // These bytes were appended to a block with earlier damage.
                Err(ReadError::Damaged { range }) if range.start < at as u64 => {
                    let mut bytes = vec![0; (range.end.min(self.end()) - at as u64) as usize];
                    self.segment(at as u64)?.read_at(&mut bytes, at as u64 % SEGMENT)?;
                    self.bytes.extend(bytes);
                }
                read => _ = read?,
            }
        }
        let both = self.bytes.len().min(before.len());
        ensure(self.bytes[..both] == before[..both], || {
            "a store returns other bytes than it was given".to_owned()
        })?;
        while self.applied_offset < self.bytes.len() {
            self.applied_offset += match message::decode(&self.bytes[self.applied_offset..], MAX_RECORD) {
                Decoded::Record(record) => {
                    if record.topic == TOPICS {
                        self.topics.insert(u64::from_be_bytes(record.body.try_into()?));
                    }
                    record.total_size
                }
                Decoded::Blank(size) => size,
                _ => return Err(Failure::Stuck(format!("no record begins at {}", self.applied_offset))),
            };
        }
        Ok(())
    }
}
