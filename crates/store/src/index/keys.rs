//! Key index of one segment: maps a hash of topic and key to record positions. Callers verify the records, so a hash
//! collision only costs a read.

use std::io;
use std::sync::Arc;

use parking_lot::RwLock;

use super::sealed::IndexFile;

/// A key of a record: its hash, and the record's position within the segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyEntry {
    /// Hash of topic and key.
    pub hash: u32,
    /// Position relative to the segment's base.
    pub relative: u32,
}

/// Returns the index hash of a topic and key. It is part of the file format and must never change.
#[inline(always)]
pub fn hash(topic: &str, key: &str) -> u32 {
    let h = mix(mix(0, topic.as_bytes()), key.as_bytes());
    (h ^ h >> 32) as u32
}

const FACTOR: u64 = 0x9E37_79B9_7F4A_7C15;

/// Mixes `bytes` into `h`, eight at a time. The length is included, so that an input differs from its zero-padded form.
#[inline(always)]
fn mix(mut h: u64, bytes: &[u8]) -> u64 {
    let mut step = |word: u64| h = (h ^ word).wrapping_mul(FACTOR).rotate_left(29);
    let (words, rest) = bytes.as_chunks::<8>();
    words.iter().for_each(|w| step(u64::from_le_bytes(*w)));
    // The remainder, padded with zeros. Built by shifting, because assembling the word in memory stalls its load.
    step(match bytes.last_chunk::<8>() {
        Some(last) => u64::from_le_bytes(*last).unbounded_shr(64 - 8 * rest.len() as u32),
        None => rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    });
    step(bytes.len() as u64);
    h.wrapping_mul(FACTOR)
}

/// Returns the keys to index for a record: its unique key and each space-separated user key.
#[inline]
pub fn of_record<'p>(uniq_key: Option<&'p str>, keys: Option<&'p str>) -> impl Iterator<Item = &'p str> {
    let mut first = uniq_key;
    let mut rest = keys;
    // Written by hand, because chained iterator adapters cost more than hashing a key.
    let next = move || {
        first.take().or_else(|| {
            let keys = rest.take()?;
            let Some((key, more)) = keys.split_once(' ') else { return Some(keys) };
            rest = Some(more);
            Some(key)
        })
    };
    std::iter::from_fn(next).filter(|key| !key.is_empty())
}

const CHUNK_LEN: usize = 4096;

/// Keys of the segment being written.
#[derive(Default)]
pub(crate) struct ActiveKeys(RwLock<Vec<Vec<KeyEntry>>>);

impl ActiveKeys {
    pub fn push_all(&self, mut keys: &[KeyEntry]) {
        let mut chunks = self.0.write();
        while !keys.is_empty() {
            match chunks.last_mut() {
                Some(chunk) if chunk.len() < CHUNK_LEN => {
                    let (fitting, rest) = keys.split_at(keys.len().min(CHUNK_LEN - chunk.len()));
                    chunk.extend_from_slice(fitting);
                    keys = rest;
                }
                last => {
                    let chunk = Vec::with_capacity(if last.is_none() { 64 } else { CHUNK_LEN });
                    chunks.push(chunk);
                }
            }
        }
    }

    /// Removes the keys of records at or after a relative position.
    pub fn truncate(&self, relative: u32) {
        // Check every key: those loaded from an index file are sorted by hash, not by position.
        self.0.write().iter_mut().for_each(|chunk| chunk.retain(|key| key.relative < relative));
    }

    /// Returns all keys, sorted by hash and then by position.
    pub fn sorted(&self) -> Vec<KeyEntry> {
        let keys = self.0.read().concat();
        sort(keys)
    }

    fn find(&self, hashes: &[u32]) -> Vec<u32> {
        let mut found = Vec::new();
        let mut at = 0;
        // Lock once per chunk, because the lock blocks appends.
        while let Some(chunk) = self.0.read().get(at) {
            match hashes {
                [hash] => found.extend(chunk.iter().filter(|k| k.hash == *hash).map(|k| k.relative)),
                _ => found.extend(positions(chunk, hashes)),
            }
            at += 1;
        }
        found
    }
}

/// Returns the positions of the keys that have one of the sorted `hashes`.
pub(super) fn positions(keys: &[KeyEntry], hashes: &[u32]) -> impl Iterator<Item = u32> {
    keys.iter().filter(|key| hashes.binary_search(&key.hash).is_ok()).map(|key| key.relative)
}

/// Sorts by hash with a stable radix sort, which preserves the order of positions. For millions of keys, its four
/// passes take a quarter of the time of a comparison sort.
fn sort(mut keys: Vec<KeyEntry>) -> Vec<KeyEntry> {
    let mut other = vec![KeyEntry { hash: 0, relative: 0 }; keys.len()];
    let mut counts = [[0; 256]; 4];
    for k in &keys {
        counts.iter_mut().zip(k.hash.to_le_bytes()).for_each(|(count, byte)| count[usize::from(byte)] += 1);
    }

    for (shift, mut next) in [0, 8, 16, 24].into_iter().zip(counts) {
        let byte = |k: &KeyEntry| (k.hash >> shift) as usize & 0xff;
        let mut begin = 0;
        for n in &mut next {
            begin += std::mem::replace(n, begin);
        }

        for k in &keys {
            other[next[byte(k)]] = *k;
            next[byte(k)] += 1;
        }
        std::mem::swap(&mut keys, &mut other);
    }
    keys
}

/// Keys of a segment, in memory or in its index file.
#[derive(Clone)]
pub(crate) enum Keys {
    Active(Arc<ActiveKeys>),
    Sealed(Arc<IndexFile>),
}

impl Keys {
    /// Returns the relative positions of the records with one of the sorted `hashes`. May block on disk I/O.
    pub fn find(&self, hashes: &[u32]) -> io::Result<Vec<u32>> {
        match self {
            Keys::Active(keys) => Ok(keys.find(hashes)),
            Keys::Sealed(file) => file.find_keys(hashes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_sorted_by_hash_and_position() {
        let mut seed = 1u32;
        let mut keys = Vec::new();
        for relative in 0..10_000 {
            seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            keys.push(KeyEntry { hash: if relative % 7 == 0 { 5 } else { seed }, relative });
        }
        let mut expected = keys.clone();
        expected.sort();
        assert_eq!(sort(keys), expected);
        assert_eq!(sort(Vec::new()), []);
    }

    #[test]
    fn hashes_are_stable_and_distinct() {
        assert_eq!(
            [hash("T", "k"), hash("", ""), hash("BenchmarkTest", "0123456789ABCDEF0123456789ABCDEF")],
            HASHES
        );
        let all: std::collections::HashSet<u32> =
            (0..10_000).map(|i| hash("T", &format!("{i:032X}"))).collect();
        assert!(all.len() > 9_990, "{}", all.len());
        assert_ne!(hash("T", "k"), hash("Tk", ""));
    }

    #[test]
    fn remainder_is_hashed_as_if_zero_padded() {
        let step = |h: u64, word: u64| (h ^ word).wrapping_mul(FACTOR).rotate_left(29);
        for len in 0..=24 {
            let mut padded: Vec<u8> = (0..len as u8).map(|i| 0xF1 - i).collect();
            padded.resize(len / 8 * 8 + 8, 0);
            let words = padded.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word));
            let expected = step(words.fold(7, step), len as u64).wrapping_mul(FACTOR);
            assert_eq!(mix(7, &padded[..len]), expected, "{len} bytes");
        }
    }

    const HASHES: [u32; 3] = [637_733_215, 0, 1_585_165_682];
}
