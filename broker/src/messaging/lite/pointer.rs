//! The records of [`LITE_TOPIC`]. Each of its queues is a *slot*, used by one lite topic at a time. The last record of
//! a slot identifies that lite topic. The body is JSON:
//!
//! | Body | Means |
//! |---|---|
//! | `{"parent":"Chat","name":"room-7","base":12,"at":4096}` | the next message of this lite topic is at the physical offset `at`; its first one was at offset `base` of the slot |
//! | `null` | the lite topic has ended, the slot is free |

use std::sync::Arc;

use protocol::message::{self, Decoded, Record};
use protocol::names::LITE_TOPIC;
use serde::{Deserialize, Serialize};
use store::{Batch, Queue, ReadError, Store};

use crate::base::error::ResponseError;
use crate::log::cursor::entry_from;
use crate::log::replica::Replica;
use crate::messaging::reads::by_offset;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Pointer {
    pub parent: String,
    pub name: String,
    pub base: u64,
    pub at: u64,
}

/// Adds a pointer record to a batch, or an end marker if `pointer` is `None`.
pub(super) fn push(replica: &Replica, batch: &mut Batch, slot: &Arc<Queue>, pointer: Option<&Pointer>) {
    let body = serde_json::to_vec(&pointer).expect("plain data always has a json text");
    let record = replica.internal_record(LITE_TOPIC, slot.id as i32, &body);
    batch.push(slot.clone(), &record, 0, std::iter::empty());
}

/// Returns the pointer at an offset of a slot and its store time, or `None` if there is none. Unless `wait` is set,
/// the result may be pending.
pub(super) fn read(
    store: &Store,
    slot: &Queue,
    offset: u64,
    wait: bool,
) -> Result<Option<(Pointer, i64)>, ResponseError> {
    let entry = entry_from(slot, offset, wait)?;
    let Some(entry) = entry.filter(|entry| entry.queue_offset == offset) else { return Ok(None) };

    let decode = |record: &Record<'_>| match serde_json::from_slice::<Option<Pointer>>(record.body) {
        Ok(pointer) => Ok(pointer.map(|pointer| (pointer, record.store_timestamp))),
        Err(e) => Err(ResponseError::failed(format!("read offset {offset} of {slot:?}: {e}"))),
    };
    with_record(store, entry.physical, wait, decode)?.unwrap_or(Ok(None))
}

/// Calls `f` with the record at a physical offset. Returns `None` if retention has removed it. Unless `wait` is set,
/// the result may be pending.
pub(super) fn with_record<T>(
    store: &Store,
    at: u64,
    wait: bool,
    f: impl FnOnce(&Record<'_>) -> T,
) -> Result<Option<T>, ResponseError> {
    let bytes = match by_offset::read_record(store, at, wait) {
        Err(ReadError::Outside { begin, .. }) if at < begin => return Ok(None),
        read => read?,
    };
    match message::decode(&bytes, bytes.len()) {
        Decoded::Record(record) => Ok(Some(f(&record))),
        _ => Err(ResponseError::failed(format!("read at {at}: no record begins here"))),
    }
}
