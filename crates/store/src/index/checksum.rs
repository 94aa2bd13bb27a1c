//! The checksum of one record, which its index entry carries, so that a read need not fetch the blocks around it.
//!
//! A record already has a CRC-32 of its body. This is the CRC-32C of everything else: first the bytes after the body,
//! then those before it, which include the body's CRC. An append thus does not pass over the body again, and only the
//! last step needs the fields that are assigned under the tail lock.

use std::num::NonZeroU32;

use protocol::message::{self, RecordParts};

use crate::crc32c;

/// The checksum of a record. A record whose CRC is zero has none, and is verified by its blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordChecksum(NonZeroU32);

impl RecordChecksum {
    /// Computes the checksum of a record that is known to be intact.
    #[inline]
    pub(crate) fn of(record: &[u8]) -> Option<RecordChecksum> {
        PartialChecksum::of(record)?.finish(record)
    }

    /// Returns whether every byte of `record` is as it was stored.
    #[inline]
    pub(crate) fn matches(self, record: &[u8]) -> bool {
        let Some(parts) = message::split_record(record) else { return false };
        PartialChecksum::of_parts(&parts).finish(record) == Some(self)
            && message::body_crc(parts.body) == parts.body_crc
    }

    pub(super) fn from_bits(bits: u32) -> Option<RecordChecksum> {
        NonZeroU32::new(bits).map(RecordChecksum)
    }

    pub(super) fn to_bits(self) -> u32 {
        self.0.get()
    }
}

/// A checksum that does not cover the record's head yet.
#[derive(Clone, Copy)]
pub(crate) struct PartialChecksum {
    crc: u32,
    head_len: u32,
}

impl PartialChecksum {
    #[inline]
    pub fn of(record: &[u8]) -> Option<PartialChecksum> {
        message::split_record(record).map(|parts| PartialChecksum::of_parts(&parts))
    }

    #[inline]
    fn of_parts(parts: &RecordParts<'_>) -> PartialChecksum {
        PartialChecksum { crc: crc32c::append(0, parts.trailer), head_len: parts.head.len() as u32 }
    }

    /// Adds the head of the same record, which now has its offsets and its store time.
    #[inline]
    pub fn finish(self, record: &[u8]) -> Option<RecordChecksum> {
        RecordChecksum::from_bits(crc32c::append(self.crc, &record[..self.head_len as usize]))
    }
}

#[cfg(test)]
mod tests {
    use protocol::message::NewRecord;

    use super::*;

    #[test]
    fn every_flipped_bit_and_every_cut_is_detected() {
        let hosts = ["10.0.0.1:1", "[fd00::1]:1"].map(|host| host.parse().unwrap());
        for (born_host, store_host) in hosts.iter().flat_map(|born| hosts.map(|store| (*born, store))) {
            let mut record = Vec::new();
            NewRecord { born_host, store_host, properties: "TAGS\u{1}a", ..NewRecord::of("T", 3, b"body") }
                .encode(&mut record);
            let partial = PartialChecksum::of(&record).unwrap();
            message::assign(&mut record, 7, 4096, 1000);
            let checksum = partial.finish(&record).unwrap();
            assert!(checksum.matches(&record));

            for bit in 0..record.len() * 8 {
                let mut damaged = record.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                assert!(!checksum.matches(&damaged), "bit {bit}");
                assert!(!checksum.matches(&record[..bit / 8]), "{} bytes", bit / 8);
            }
        }
    }
}
