//! Copies the half messages of open transactions out of the segments that retention is about to delete, so that they
//! neither get lost nor hold the log. See [`super::origin`] for the format of a copy.

use std::io;

use protocol::message::{self, Decoded, Record};

use super::TransactionContext;

/// Maximum number of half messages that one call copies.
const MAX_BATCH: usize = 1024;
/// A call reads no further half message once it has this many bytes.
const MAX_BATCH_BYTES: usize = 4 << 20;

/// Copies one batch of the half messages that lie before the physical offset `end`. Blocks on disk I/O.
///
/// # Errors
/// A record cannot be read or written. Its transaction then stays open where it is, and holds the log.
pub fn copy_before(context: &TransactionContext, end: u64) -> io::Result<()> {
    let expiring = context.transactions.with_loaded(|open| {
        let physicals = open.halves_from(0).map(|(physical, _)| physical);
        Vec::from_iter(physicals.take_while(|physical| *physical < end).take(MAX_BATCH))
    });

    // Read without the lock of the open transactions, which sends need.
    let mut read = Vec::new();
    let mut read_bytes = 0;
    for physical in expiring.unwrap_or_default() {
        let bytes = context.store.read_record(physical).map_err(io::Error::other)?;
        read_bytes += bytes.len();
        read.push(bytes);
        if read_bytes >= MAX_BATCH_BYTES {
            break;
        }
    }

    let halves = read.iter().map(|bytes| decode(bytes)).collect::<io::Result<Vec<_>>>()?;
    if halves.is_empty() { Ok(()) } else { context.transactions.replace_with_copies(context, &halves) }
}

fn decode(bytes: &[u8]) -> io::Result<Record<'_>> {
    match message::decode(bytes, bytes.len()) {
        Decoded::Record(record) => Ok(record),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}
