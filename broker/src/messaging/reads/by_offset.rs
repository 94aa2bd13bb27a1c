//! Reads the message at a physical offset that a client supplies.
//!
//! The log also holds bytes that decode as a record but are not a message: the records of deleted topics, and whatever
//! a producer has put into a body. Only a queue's index tells them apart.

use protocol::message::{self, Decoded, Record};
use store::{ReadError, Store};

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::log::cursor::entry_from;
use crate::messaging::reads::cold;

/// Returns the record at a physical offset, if a queue has it on disk or in the archive.
///
/// # Errors
/// There is no such message, or the result is pending: for the archive, or for the disk unless `wait` is set.
pub fn message(catalog: &Catalog, offset: i64, wait: bool) -> Result<Vec<u8>, ResponseError> {
    let store = &catalog.store;
    let Some(bytes) = on_disk(store, offset, wait)? else { return archived(catalog, offset) };
    match message::decode(&bytes, bytes.len()) {
        Decoded::Record(record) if is_in_queue(store, &record, wait)? => Ok(bytes),
        _ => Err(missing(offset)),
    }
}

/// Returns whatever decodes as a record at a physical offset of the disk, or the message there in the archive.
pub fn unchecked(catalog: &Catalog, offset: i64, wait: bool) -> Result<Vec<u8>, ResponseError> {
    on_disk(&catalog.store, offset, wait)?.map_or_else(|| archived(catalog, offset), Ok)
}

/// Reads the record at a physical offset of the local log. Blocks on disk I/O only if `wait` is set.
pub fn read_record(store: &Store, physical: u64, wait: bool) -> Result<Vec<u8>, ReadError> {
    match store.try_read_record(physical) {
        Err(ReadError::WouldBlock) if wait => blocking(|| store.read_record(physical)),
        read => read,
    }
}

fn archived(catalog: &Catalog, offset: i64) -> Result<Vec<u8>, ResponseError> {
    let physical = u64::try_from(offset).map_err(|_| missing(offset))?;
    cold::message_at(catalog, physical)?.map(Vec::from).ok_or_else(|| missing(offset))
}

fn on_disk(store: &Store, offset: i64, wait: bool) -> Result<Option<Vec<u8>>, ResponseError> {
    let physical = u64::try_from(offset).map_err(|_| missing(offset))?;
    match read_record(store, physical, wait) {
        Err(error @ ReadError::WouldBlock) => Err(error.into()),
        read => Ok(read.ok()),
    }
}

/// Returns Java's error for an offset without a message.
pub fn missing(offset: i64) -> ResponseError {
    ResponseError::failed(format!("can not find message by the offset, {offset}"))
}

fn is_in_queue(store: &Store, record: &Record<'_>, wait: bool) -> Result<bool, ResponseError> {
    let Some(queue) = store.queue(record.topic, record.queue_id as u32) else { return Ok(false) };
    let entry = entry_from(&queue, record.queue_offset as u64, wait)
        .map_err(|error| error.unless_pending(|| missing(record.physical_offset)))?;
    Ok(entry.is_some_and(|entry| entry.physical == record.physical_offset as u64))
}
