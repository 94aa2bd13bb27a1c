//! Copies of stored messages: deliveries, retries, dead letters and others.

use protocol::message::{self, NewRecord, Record};

/// Returns the same message for another queue. The copy does not refer to its source.
pub fn copy_to<'a>(record: &Record<'a>, topic: &'a str, queue_id: i32) -> NewRecord<'a> {
    NewRecord {
        flag: record.flag,
        sys_flag: record.sys_flag,
        born_timestamp: record.born_timestamp,
        born_host: record.born_host,
        store_host: record.store_host,
        reconsume_times: record.reconsume_times,
        properties: record.properties,
        ..NewRecord::of(topic, queue_id, record.body)
    }
}

/// Encodes a copy for a client into `out`, with the offsets and the store time of its source.
pub fn encode_copy(copy: &NewRecord<'_>, source: &Record<'_>, out: &mut Vec<u8>) {
    let begin = out.len();
    copy.encode(out);
    message::assign(&mut out[begin..], source.queue_offset, source.physical_offset, source.store_timestamp);
}
