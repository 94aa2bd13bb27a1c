//! The errors of reading from the commit log.

use std::io;
use std::ops::Range;

/// Why a read from the log failed.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The range has been deleted or is not written yet.
    #[error("read at {at}: the log holds {begin} to {end}")]
    Outside {
        /// Physical offset.
        at: u64,
        /// First offset of the log.
        begin: u64,
        /// End of the log.
        end: u64,
    },
    /// The data is not in memory, and `wait` is false.
    #[error("not in memory")]
    WouldBlock,
    /// The data's blocks are damaged or unreadable, and have not been repaired from a replica yet.
    #[error(
"the commit log is damaged from {} to {}, and no other replica has supplied a copy; gantry status names the messages",
range.start, range.end
)]
    Damaged {
        /// Physical offsets.
        range: Range<u64>,
    },
    /// The disk failed, or index and log disagree.
    #[error("read at {at}: {source}")]
    Io {
        /// Physical offset.
        at: u64,
        /// The underlying error.
        source: io::Error,
    },
}

/// Returns the error for an index entry that does not describe the record at the physical offset `at`.
#[cold]
pub(super) fn index_mismatch(at: u64) -> ReadError {
    let source = io::Error::new(io::ErrorKind::InvalidData, "index and log disagree about the record");
    ReadError::Io { at, source }
}
