//! A file of two numbers that is overwritten in place, for values that change too often for an atomic replace.
//!
//! | Bytes | Content, big-endian |
//! |---|---|
//! | 8, 8 | the numbers |
//! | 4 | their CRC-32 |

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::{Create, Disk, File};

/// An open marker file: two numbers and their checksum.
pub struct Marker(Arc<dyn File>);

impl Marker {
    /// Opens or creates the file. Also returns its numbers, unless it is new or damaged.
    pub fn open(disk: &dyn Disk, path: &Path) -> io::Result<(Marker, Option<[u64; 2]>)> {
        let file = disk.open(path, Create::No).or_else(|_| disk.open(path, Create::IfMissing))?;
        let mut numbers = [[0; 8]; 2];
        let mut crc = [0; 4];
        file.read_at(numbers.as_flattened_mut(), 0)?;
        file.read_at(&mut crc, 16)?;
        let is_intact = crc32fast::hash(numbers.as_flattened()).to_be_bytes() == crc;
        Ok((Marker(file), is_intact.then(|| numbers.map(u64::from_be_bytes))))
    }

    /// Overwrites the numbers. A power loss may revert them to any value written since the last [`Marker::sync`].
    pub fn write(&self, numbers: [u64; 2]) -> io::Result<()> {
        let mut bytes = numbers.map(u64::to_be_bytes).concat();
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        self.0.write_at(&bytes, 0)
    }

    /// Makes the last write durable.
    pub fn sync(&self) -> io::Result<()> {
        self.0.sync()
    }
}
