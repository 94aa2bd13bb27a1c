//! The index file of a segment, `index/<base>.idx`, written once and sequentially. All integers big-endian.
//!
//! | part | bytes | content |
//! |---|---|---|
//! | header | 64 | magic `GIDX`, version 1, segment base u64, covers u64, last store time i64, rows u32, keys u32, bytes of the directory u64, position of the entries u64, CRC-32 of the directory u32, CRC-32 of the header before it u32 |
//! | directory | | rows sorted by topic and queue: topic length u16, topic, queue u32, first offset u64, count u32, min and max store time i64, position of its entries u64 |
//! | entries | 20 each | physical offset u64, size u32, tags code i64, grouped by queue |
//! | keys | 8 each | hash u32, relative position u32, sorted |
//!
//! `covers` is the physical offset up to which the log is indexed: the segment's end, or less if the store was closed
//! cleanly before the segment was full. Idle queues also have a row, so their next offsets survive retention.
//!
//! The queue rows are followed by an empty row with queue id 2³² − 1 for each deleted topic whose records are omitted.
//! If a failover undoes the deletion, this marks the file as incomplete. Releases that do not know such rows skip them.
//!
//! Reads prefer the copy of the entries that `checked.rs` describes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::checked::CheckedEntries;
use super::keys::KeyEntry;
use super::queue::{Entry, Row};
use super::search::partition_point;
use crate::checksums::{self, Checksums};
use crate::disk::eviction::Eviction;
use crate::disk::{Create, Disk, File, if_exists};

/// Size of an encoded entry.
pub const ENTRY_LEN: usize = 20;
const KEY_LEN: usize = 8;
const HEADER_LEN: usize = 64;
const MAGIC: u32 = 0x4749_4458;
const VERSION: u32 = 1;
/// Queue id that marks the row of an omitted topic.
const OMITTED_TOPIC: u32 = u32::MAX;
/// A larger directory is treated as damage. The limit allows ten million queues.
const MAX_DIRECTORY: u64 = 4 << 30;

/// An open index file.
pub struct IndexFile {
    file: Arc<dyn File>,
    checksums: Checksums,
    /// `None` if they are missing, as for a file of an older release.
    checked: Option<CheckedEntries>,
    /// CRC-32 of the header, which binds the block checksums to this file.
    seed: u64,
    is_damaged: AtomicBool,
    /// Base of the segment.
    pub base: u64,
    /// Physical offset up to which the log is indexed.
    pub covers: u64,
    /// Store time of the last record.
    pub last_store_time: i64,
    /// Deleted topics whose records are not indexed.
    pub omitted_topics: Vec<String>,
    entries_at: u64,
    keys_at: u64,
    keys: u32,
}

/// Why an index file cannot be used. It is derived data: the segment is scanned instead.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The content is not a valid index of this segment.
    #[error("damaged: {0}")]
    Damaged(&'static str),
}

/// A directory row with the queue that it describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryRow {
    /// Topic name.
    pub topic: String,
    /// Queue id.
    pub queue: u32,
    /// The queue's offsets and times in this segment.
    pub row: Row,
}

/// An index file with the rows of its queues.
pub type Opened = (Arc<IndexFile>, Vec<DirectoryRow>);

/// Returns the path of a segment's index file.
pub fn path(dir: &Path, base: u64) -> PathBuf {
    dir.join(format!("{base:020}.idx"))
}

/// Input for writing an index file.
#[derive(Default)]
pub struct Content {
    /// Base of the segment.
    pub base: u64,
    /// Physical offset up to which the log is indexed.
    pub covers: u64,
    /// Store time of the last record.
    pub last_store_time: i64,
    /// Sorted rows. Their `at` positions are set while writing.
    pub rows: Vec<DirectoryRow>,
    /// Deleted topics that may have records in the segment.
    pub omitted_topics: Vec<String>,
    /// Keys, sorted.
    pub keys: Vec<KeyEntry>,
}

/// Writes an index file atomically and sets the rows' positions. Durable once the directory is synced.
/// `entries(row, from, n, out)` must append `n` entries of the row with that index, starting at queue offset `from`.
pub fn write(
    disk: &dyn Disk,
    dir: &Path,
    content: &mut Content,
    entries: impl FnMut(usize, u64, usize, &mut Vec<Entry>) -> io::Result<()>,
) -> io::Result<Arc<IndexFile>> {
    let final_path = path(dir, content.base);
    let temp = final_path.with_extension("tmp");
    let file = disk.open(&temp, Create::Fresh)?;
    // The index is still in memory, so a failed sync can be retried and need not stop the store.
    let written = write_all(disk, dir, file, content, entries)
        .and_then(|file| disk.rename(&temp, &final_path).map(|()| file));
    written.inspect_err(|_| {
        // Free the space of the partial file. If that fails, the next start removes it.
        let _ = disk.remove(&temp);
    })
}

/// Entries copied at a time. Small, because copying blocks appends to the queue.
const CHUNK: usize = 8192;

fn write_all(
    disk: &dyn Disk,
    dir: &Path,
    file: Arc<dyn File>,
    content: &mut Content,
    mut entries: impl FnMut(usize, u64, usize, &mut Vec<Entry>) -> io::Result<()>,
) -> io::Result<Arc<IndexFile>> {
    let topics = content.rows.iter().map(|r| &r.topic).chain(&content.omitted_topics);
    let directory_len: usize = topics.map(|topic| 2 + topic.len() + 4 + 8 + 4 + 8 + 8 + 8).sum();
    let entries_at = (HEADER_LEN + directory_len) as u64;
    let mut at = entries_at;
    for r in &mut content.rows {
        r.row.at = at;
        at += r.row.count as u64 * ENTRY_LEN as u64;
    }
    let keys_at = at;

    let mut directory = Vec::with_capacity(directory_len);
    content.rows.iter().for_each(|r| encode_row(r, &mut directory));
    for topic in content.omitted_topics.iter().cloned() {
        encode_row(
            &DirectoryRow { topic, queue: OMITTED_TOPIC, row: Row { at, ..Row::default() } },
            &mut directory,
        );
    }
    let header = header(content, directory_len as u64, entries_at, &directory);

    let seed = seed_of(&header);
    let checksums_path = checksums::index_path(dir, content.base);
    // Unlink instead of overwriting, so that readers of the previous index file keep its checksums. Otherwise only a
    // 16-bit check would distinguish the new entries from the old.
    let _ = disk.remove(&checksums_path);
    let checksums = Checksums::open(disk, &checksums_path, seed, Create::Fresh)?;

    let mut sink =
        Sink { file: &*file, checksums: &checksums, at: 0, buffer: Vec::with_capacity(SINK_BUFFER_BYTES) };
    sink.put(&header)?;
    sink.put(&directory)?;
    for_each_entry(&content.rows, &mut entries, |entry| sink.put(&encode_entry(entry)))?;
    for k in &content.keys {
        sink.put(&(u64::from(k.hash) << 32 | u64::from(k.relative)).to_be_bytes())?;
    }
    sink.flush()?;
    checksums.store_after(|| file.sync())?;

    // These come last and may fail: on a full disk, only a sealed segment can be deleted.
    let checked = checked_entries(&checksums, sink.at, seed, content.base).filter(|checked| {
        let mut writer = checked.writer();
        let written = for_each_entry(&content.rows, entries, |entry| writer.put(entry));
        let Err(e) = written.and_then(|()| writer.flush()) else { return true };

        tracing::warn!(
            base = content.base,
            "record checksums not written, so reads verify whole blocks: {e}"
        );
        // Free the space of the partial copy. If that fails, it goes with the segment.
        let _ = checked.file.set_len(checked.at);
        false
    });

    Ok(Arc::new(IndexFile {
        file,
        checksums,
        checked,
        seed,
        is_damaged: AtomicBool::new(false),
        base: content.base,
        covers: content.covers,
        last_store_time: content.last_store_time,
        omitted_topics: content.omitted_topics.clone(),
        entries_at,
        keys_at,
        keys: content.keys.len() as u32,
    }))
}

/// Locates the checked entries of an index file of `len` bytes.
fn checked_entries(checksums: &Checksums, len: u64, seed: u64, base: u64) -> Option<CheckedEntries> {
    checksums.space_after(len).map(|(file, at)| CheckedEntries { file, at, seed, base })
}

fn encode_entry(entry: &Entry) -> [u8; ENTRY_LEN] {
    let mut bytes = [0; ENTRY_LEN];
    bytes[..8].copy_from_slice(&entry.physical.to_be_bytes());
    bytes[8..12].copy_from_slice(&entry.size.to_be_bytes());
    bytes[12..].copy_from_slice(&entry.tags_code.to_be_bytes());
    bytes
}

fn for_each_entry(
    rows: &[DirectoryRow],
    mut entries: impl FnMut(usize, u64, usize, &mut Vec<Entry>) -> io::Result<()>,
    mut each: impl FnMut(&Entry) -> io::Result<()>,
) -> io::Result<()> {
    let mut part = Vec::new();
    for (i, r) in rows.iter().enumerate() {
        let mut from = r.row.first;
        let end = r.row.first + r.row.count as u64;
        while from < end {
            part.clear();
            entries(i, from, CHUNK.min((end - from) as usize), &mut part)?;
            if part.first().is_none_or(|e| e.queue_offset != from) {
                return Err(io::Error::other(format!(
                    "{}/{} has no entry {from} to be sealed",
                    r.topic, r.queue
                )));
            }

            part.iter().try_for_each(&mut each)?;
            from += part.len() as u64;
        }
    }
    Ok(())
}

fn header(c: &Content, directory_len: u64, entries_at: u64, directory: &[u8]) -> Vec<u8> {
    let mut h = Vec::with_capacity(HEADER_LEN);
    h.extend_from_slice(&MAGIC.to_be_bytes());
    h.extend_from_slice(&VERSION.to_be_bytes());
    h.extend_from_slice(&c.base.to_be_bytes());
    h.extend_from_slice(&c.covers.to_be_bytes());
    h.extend_from_slice(&c.last_store_time.to_be_bytes());
    h.extend_from_slice(&((c.rows.len() + c.omitted_topics.len()) as u32).to_be_bytes());
    h.extend_from_slice(&(c.keys.len() as u32).to_be_bytes());
    h.extend_from_slice(&directory_len.to_be_bytes());
    h.extend_from_slice(&entries_at.to_be_bytes());
    h.extend_from_slice(&crc32fast::hash(directory).to_be_bytes());

    let crc = crc32fast::hash(&h);
    h.extend_from_slice(&crc.to_be_bytes());
    h
}

fn seed_of(header: &[u8]) -> u64 {
    Fields(&header[HEADER_LEN - 4..]).u32().unwrap_or_default().into()
}

fn encode_row(r: &DirectoryRow, out: &mut Vec<u8>) {
    out.extend_from_slice(&(r.topic.len() as u16).to_be_bytes());
    out.extend_from_slice(r.topic.as_bytes());
    out.extend_from_slice(&r.queue.to_be_bytes());
    out.extend_from_slice(&r.row.first.to_be_bytes());
    out.extend_from_slice(&r.row.count.to_be_bytes());
    out.extend_from_slice(&r.row.min_time.to_be_bytes());
    out.extend_from_slice(&r.row.max_time.to_be_bytes());
    out.extend_from_slice(&r.row.at.to_be_bytes());
}

const SINK_BUFFER_BYTES: usize = 1 << 20;

struct Sink<'f> {
    file: &'f dyn File,
    checksums: &'f Checksums,
    at: u64,
    buffer: Vec<u8>,
}

impl Sink<'_> {
    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= SINK_BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_at(&self.buffer, self.at)?;
        self.checksums.append(&self.buffer);
        self.at += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }
}

impl IndexFile {
    /// Opens an index file and reads its directory. `None` when there is no such file.
    pub fn open(disk: &dyn Disk, dir: &Path, base: u64) -> Result<Option<Opened>, IndexError> {
        let Some(file) = if_exists(disk.open(&path(dir, base), Create::No))? else { return Ok(None) };
        let len = file.len()?;

        let mut head = [0; HEADER_LEN];
        if file.read_at(&mut head, 0)? < HEADER_LEN {
            return Err(IndexError::Damaged("shorter than its header"));
        }
        let mut h = Fields(&head);
        if h.u32() != Some(MAGIC) || h.u32() != Some(VERSION) {
            return Err(IndexError::Damaged("magic or version"));
        }
        if crc32fast::hash(&head[..HEADER_LEN - 4]).to_be_bytes() != head[HEADER_LEN - 4..] {
            return Err(IndexError::Damaged("header checksum"));
        }

        let missing = || IndexError::Damaged("header");
        let stated_base = h.u64().ok_or_else(missing)?;
        let covers = h.u64().ok_or_else(missing)?;
        let last_store_time = h.u64().ok_or_else(missing)? as i64;
        let rows = h.u32().ok_or_else(missing)?;
        let keys = h.u32().ok_or_else(missing)?;
        let directory_len = h.u64().ok_or_else(missing)?;
        let entries_at = h.u64().ok_or_else(missing)?;
        let directory_crc = h.u32().ok_or_else(missing)?;

        if stated_base != base || covers < base {
            return Err(IndexError::Damaged("not of this segment"));
        }
        if directory_len > MAX_DIRECTORY
            || HEADER_LEN as u64 + directory_len != entries_at
            || entries_at > len
        {
            return Err(IndexError::Damaged("length of the directory"));
        }

        let mut directory = vec![0; directory_len as usize];
        file.read_at(&mut directory, HEADER_LEN as u64)?;
        if crc32fast::hash(&directory) != directory_crc {
            return Err(IndexError::Damaged("directory checksum"));
        }

        let mut rows = decode_rows(&directory, rows, entries_at).ok_or(IndexError::Damaged("directory"))?;
        let entries: u64 = rows.iter().map(|r| r.row.count as u64 * ENTRY_LEN as u64).sum();
        let keys_at = entries_at + entries;
        if keys_at + keys as u64 * KEY_LEN as u64 != len {
            return Err(IndexError::Damaged("length"));
        }

        let omitted_topics = rows.extract_if(.., |r| r.queue == OMITTED_TOPIC).map(|r| r.topic).collect();
        let seed = seed_of(&head);
        let is_damaged = AtomicBool::new(false);
        let checksums = Checksums::open(disk, &checksums::index_path(dir, base), seed, Create::No)?;
        let checked =
            checked_entries(&checksums, len, seed, base).filter(|it| it.has(entries / ENTRY_LEN as u64));
        let file = IndexFile {
            file,
            checksums,
            checked,
            seed,
            is_damaged,
            base,
            covers,
            last_store_time,
            omitted_topics,
            entries_at,
            keys_at,
            keys,
        };
        Ok(Some((Arc::new(file), rows)))
    }

    /// Returns whether a read has failed its checksum, in which case the file must be rebuilt from the log.
    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Verifies the chunk at position `at` and returns its length, or 0 at the end of the file. Also computes missing
    /// checksums, which reads use after the next start.
    pub(crate) fn scrub(&self, disk: &dyn Disk, dir: &Path, at: u64, eviction: &mut Eviction) -> u64 {
        let len = self.keys_at + u64::from(self.keys) * KEY_LEN as u64;
        let end = (at + crate::checksums::SCRUB_STEP).min(len);
        eviction.before_read(&*self.file, at, len);
        if at >= end || self.read(at, (end - at) as usize, true).is_err() {
            return 0;
        }

        let checksums =
            Checksums::open(disk, &checksums::index_path(dir, self.base), self.seed, Create::IfMissing);
        match checksums.and_then(|sums| {
            sums.backfill(&*self.file, at..end).and(sums.read(&*self.file, at..end, true, &mut Vec::new()))
        }) {
            Ok(span) => _ = self.is_damaged.fetch_or(!span.damaged.is_empty(), Ordering::Relaxed),
            Err(e) => tracing::warn!(base = self.base, "write the checksums of an index file: {e}"),
        }

        eviction.after_read(&*self.file, end);
        end - at
    }

    /// Reads `len` bytes at `at` and verifies their checksums.
    fn read(&self, at: u64, len: usize, wait: bool) -> io::Result<Vec<u8>> {
        let range = at..at + len as u64;
        let mut bytes = Vec::new();
        let span = self.checksums.read(&*self.file, range.clone(), wait, &mut bytes)?;
        if !span.damaged.is_empty() || span.end < range.end {
            self.is_damaged.store(true, Ordering::Relaxed);
            let why =
                format!("the index file of segment {:020} is damaged and is being rebuilt; retry", self.base);
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }

        bytes.truncate(span.skip + len);
        bytes.drain(..span.skip);
        Ok(bytes)
    }

    /// Appends the `n` entries at file position `at` to `out`. `first` is the queue offset of the first one.
    pub fn entries(&self, at: u64, first: u64, n: usize, wait: bool, out: &mut Vec<Entry>) -> io::Result<()> {
        if let Some(checked) = &self.checked
            && checked.read(self.entry_number(at), first, n, wait, out)?
        {
            return Ok(());
        }

        let bytes = self.read(at, n * ENTRY_LEN, wait)?;
        out.extend(bytes.chunks_exact(ENTRY_LEN).zip(first..).filter_map(|(entry, queue_offset)| {
            let mut f = Fields(entry);
            Some(Entry {
                queue_offset,
                physical: f.u64()?,
                size: f.u32()?,
                tags_code: f.u64()? as i64,
                checksum: None,
            })
        }));
        Ok(())
    }

    /// Starts reading the `n` entries at file position `at` from the disk.
    pub(super) fn prefetch_entries(&self, at: u64, n: usize) {
        if let Some(checked) = &self.checked {
            return checked.prefetch(self.entry_number(at), n);
        }

        let len = (n * ENTRY_LEN) as u64;
        self.checksums.prefetch(at..at + len);
        self.file.prefetch(at, len);
    }

    fn entry_number(&self, at: u64) -> u64 {
        (at - self.entries_at) / ENTRY_LEN as u64
    }

    /// Returns all keys, sorted. May block on disk I/O.
    pub fn all_keys(&self) -> io::Result<Vec<KeyEntry>> {
        self.read_keys(0, self.keys as usize)
    }

    /// Returns the relative positions of the records with one of the sorted `hashes`.
    pub fn find_keys(&self, hashes: &[u32]) -> io::Result<Vec<u32>> {
        /// Reading this many keys in sequence costs about as much as one binary search.
        const KEYS_PER_READ: usize = 16_384;

        let keys = self.keys as usize;
        let mut found = Vec::new();
        if hashes.len() <= 1 + keys / KEYS_PER_READ {
            for hash in hashes {
                found.extend(self.find_key(*hash)?);
            }
            return Ok(found);
        }

        for from in (0..keys).step_by(KEYS_PER_READ) {
            let some = self.read_keys(from, KEYS_PER_READ.min(keys - from))?;
            found.extend(super::keys::positions(&some, hashes));
        }
        Ok(found)
    }

    /// Returns the relative positions of the records with a hash, oldest first. May block on disk I/O.
    pub fn find_key(&self, hash: u32) -> io::Result<Vec<u32>> {
        let is_before =
            |index| io::Result::Ok(self.read_keys(index as usize, 1)?.iter().any(|key| key.hash < hash));
        let mut low = partition_point(0, self.keys.into(), is_before)? as usize;

        let mut found = Vec::new();
        while low < self.keys as usize {
            let some = self.read_keys(low, 64.min(self.keys as usize - low))?;
            low += some.len();
            let before = found.len();
            found.extend(some.iter().filter(|k| k.hash == hash).map(|k| k.relative));
            if found.len() - before < some.len() {
                break;
            }
        }
        Ok(found)
    }

    fn read_keys(&self, from: usize, n: usize) -> io::Result<Vec<KeyEntry>> {
        let bytes = self.read(self.keys_at + (from * KEY_LEN) as u64, n * KEY_LEN, true)?;
        Ok(bytes
            .chunks_exact(KEY_LEN)
            .filter_map(|k| Fields(k).u64())
            .map(|w| KeyEntry { hash: (w >> 32) as u32, relative: w as u32 })
            .collect())
    }
}

struct Fields<'a>(&'a [u8]);

impl Fields<'_> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (head, tail) = self.0.split_first_chunk::<N>()?;
        self.0 = tail;
        Some(*head)
    }
    fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }
    fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }
}

fn decode_rows(bytes: &[u8], n: u32, entries_at: u64) -> Option<Vec<DirectoryRow>> {
    let mut f = Fields(bytes);
    let mut rows = Vec::with_capacity((n as usize).min(bytes.len() / 42 + 1));
    let mut at = entries_at;
    for _ in 0..n {
        let topic_len = u16::from_be_bytes(f.array()?) as usize;
        let (topic, rest) = f.0.split_at_checked(topic_len)?;
        f.0 = rest;
        let topic = std::str::from_utf8(topic).ok()?.to_owned();
        let queue = f.u32()?;
        let row = Row {
            first: f.u64()?,
            count: f.u32()?,
            min_time: f.u64()? as i64,
            max_time: f.u64()? as i64,
            at: f.u64()?,
        };

        if row.at != at || row.first.checked_add(row.count as u64).is_none() {
            return None;
        }
        at = at.checked_add(row.count as u64 * ENTRY_LEN as u64)?;
        rows.push(DirectoryRow { topic, queue, row });
    }

    f.0.is_empty().then_some(rows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::memory::MemoryDisk;
    use crate::index::checksum::RecordChecksum;

    fn written(disk: &MemoryDisk) -> Arc<IndexFile> {
        let row = |first, count| Row { first, count, min_time: 5, max_time: 9, at: 0 };
        let mut content = Content {
            base: 1 << 30,
            covers: (1 << 30) + 500,
            last_store_time: 9,
            rows: vec![
                DirectoryRow { topic: "A".into(), queue: 0, row: row(10, 3) },
                DirectoryRow { topic: "A".into(), queue: 1, row: row(7, 0) },
                DirectoryRow { topic: "B".into(), queue: 0, row: row(0, 1) },
            ],
            omitted_topics: vec!["deleted".into()],
            keys: (0..200).map(|i| KeyEntry { hash: i / 100, relative: i }).collect(),
        };
        write(disk, Path::new("/i"), &mut content, |i, from, n, out| {
            let first = [10, 7, 0][i];
            let relative = from - first..from - first + n as u64;
            out.extend(relative.map(|k| Entry {
                queue_offset: first + k,
                physical: (1 << 30) + k * 100,
                size: 100,
                tags_code: -(k as i64),
                checksum: RecordChecksum::from_bits(k as u32),
            }));
            Ok(())
        })
        .unwrap()
    }

    #[test]
    fn written_index_reads_back() {
        let disk = MemoryDisk::new(1 << 20);
        written(&disk);
        let (file, rows) = IndexFile::open(&disk, Path::new("/i"), 1 << 30).unwrap().unwrap();
        assert_eq!((rows.len(), &file.omitted_topics[..]), (3, &["deleted".to_owned()][..]));
        assert_eq!((file.covers, file.last_store_time), ((1 << 30) + 500, 9));
        let mut out = Vec::new();
        file.entries(rows[0].row.at + ENTRY_LEN as u64, 11, 2, false, &mut out).unwrap();
        let checksum = RecordChecksum::from_bits(2);
        assert_eq!(
            out[1],
            Entry { queue_offset: 12, physical: (1 << 30) + 200, size: 100, tags_code: -2, checksum }
        );
        assert_eq!(file.find_key(1).unwrap(), (100..200).collect::<Vec<_>>());
        assert_eq!(file.find_key(2).unwrap(), Vec::<u32>::new());
        assert!(IndexFile::open(&disk, Path::new("/i"), 0).unwrap().is_none());
    }

    #[test]
    fn corrupt_header_or_directory_and_truncation_are_detected() {
        let disk = MemoryDisk::new(1 << 20);
        written(&disk);
        let path = path(Path::new("/i"), 1 << 30);
        let file = disk.open(&path, Create::No).unwrap();
        let mut byte = [0];
        for at in 0..(HEADER_LEN as u64 + 3 * 43) {
            file.read_at(&mut byte, at).unwrap();
            file.write_at(&[byte[0] ^ 0x40], at).unwrap();
            assert!(IndexFile::open(&disk, Path::new("/i"), 1 << 30).is_err(), "byte {at}");
            file.write_at(&byte, at).unwrap();
        }
        let len = file.len().unwrap();
        for cut in [len - 1, len / 2, 70, 10, 0] {
            file.set_len(cut).unwrap();
            assert!(IndexFile::open(&disk, Path::new("/i"), 1 << 30).is_err(), "cut at {cut}");
        }
    }
}
