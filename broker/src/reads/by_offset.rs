//! Reads the message at a physical offset that a client supplies.
//!
//! The log also holds bytes that decode as a record but are not a message: the records of deleted topics, and whatever
//! a producer has put into a body. Only a queue's index tells them apart.

use protocol::message::{self, Decoded, Record};
use store::Store;

use super::cursor::first_entry;
use crate::archive::cold;
use crate::clock::blocking;
use crate::connection::error::ResponseError;
use crate::tables::catalog::Catalog;

/// Returns the record at a physical offset, if a queue has it on disk or in the archive.
pub fn message(catalog: &Catalog, offset: i64) -> Result<Vec<u8>, ResponseError> {
    let store = &catalog.store;
    let Ok(bytes) = on_disk(store, offset) else { return archived(catalog, offset) };
    match message::decode(&bytes, bytes.len()) {
        Decoded::Record(record) if blocking(|| is_in_queue(store, &record)) => Ok(bytes),
        _ => Err(missing(offset)),
    }
}

/// Returns whatever decodes as a record at a physical offset of the disk, or the message there in the archive.
pub fn unchecked(catalog: &Catalog, offset: i64) -> Result<Vec<u8>, ResponseError> {
    on_disk(&catalog.store, offset).or_else(|_| archived(catalog, offset))
}

fn archived(catalog: &Catalog, offset: i64) -> Result<Vec<u8>, ResponseError> {
    let physical = u64::try_from(offset).map_err(|_| missing(offset))?;
    cold::message_at(catalog, physical)?.map(Vec::from).ok_or_else(|| missing(offset))
}

fn on_disk(store: &Store, offset: i64) -> Result<Vec<u8>, ResponseError> {
    let physical = u64::try_from(offset).map_err(|_| missing(offset))?;
    blocking(|| store.read_record(physical)).map_err(|_| missing(offset))
}

/// Returns Java's error for an offset without a message.
pub fn missing(offset: i64) -> ResponseError {
    ResponseError::failed(format!("can not find message by the offset, {offset}"))
}

fn is_in_queue(store: &Store, record: &Record<'_>) -> bool {
    let queue = store.queue(record.topic, record.queue_id as u32);
    let entry = queue.and_then(|queue| first_entry(&queue, record.queue_offset as u64).ok()?);
    entry.is_some_and(|entry| entry.physical == record.physical_offset as u64)
}
