//! Builds a pop response queue by queue: the records, and the header fields from which clients build receipt handles.
//! No I/O.

use std::fmt::{self, Write};

use protocol::codes::ResponseCode;
use protocol::message::{NewRecord, Record};
use protocol::pop::{Handle, ORDERLY, Source};
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::requests::PopMessageReply;
use remoting::Reply;

use crate::log::writes::copy::{copy_to, encode_copy};
use crate::messaging::pop_state::queue_state::PopParams;
use crate::messaging::reads::queue_reader::RawRecord;

/// Initial capacity of a header field, enough for the offsets of a usual response.
const FIELD_BYTES: usize = 384;

/// A pop response under construction.
#[derive(Debug, Default)]
pub struct PopResponse {
    pub fields: PopMessageReply,
    pub body: Vec<u8>,
    pub messages: usize,
}

impl PopResponse {
    pub(super) fn new(params: &PopParams<'_>) -> PopResponse {
        let fields = PopMessageReply {
            pop_time: params.now_ms,
            invisible_time: params.invisible_ms,
            revive_qid: if params.orderly { ORDERLY } else { 0 },
            ..PopMessageReply::default()
        };
        PopResponse { fields, ..PopResponse::default() }
    }

    /// Adds messages of one queue to the header, each with its number of earlier deliveries. `topic` is the requested
    /// topic. Returns their bytes for the body, or `None` if they are sent as they are stored.
    pub(super) fn add(
        &mut self,
        broker_name: &str,
        topic: &str,
        found: &[RawRecord<'_>],
        attempts: &[i32],
    ) -> Option<Vec<u8>> {
        let (first, _) = found.first()?;
        let handle = Handle {
            start_offset: first.queue_offset as u64,
            popped_ms: self.fields.pop_time,
            invisible_ms: self.fields.invisible_time,
            revive_queue: self.fields.revive_qid,
            source: Source::of(first.topic),
            broker_name,
            queue_id: first.queue_id as u32,
            queue_offset: 0,
        };

        self.messages += found.len();
        self.list_offsets(&handle, found, attempts);

        let messages = found.iter().zip(attempts);
        if messages.clone().all(|((record, _), attempts)| is_sent_as_stored(topic, record, *attempts)) {
            return None;
        }

        let mut body = Vec::new();
        for ((record, bytes), attempts) in messages {
            if is_sent_as_stored(topic, record, *attempts) {
                body.extend_from_slice(bytes);
            } else {
                let handle = Handle { queue_offset: record.queue_offset as u64, ..handle };
                encode_with_handle(topic, record, *attempts, handle, &mut body);
            }
        }
        Some(body)
    }

    fn list_offsets(&mut self, handle: &Handle<'_>, found: &[RawRecord<'_>], attempts: &[i32]) {
        let source = handle.source as u8;
        let queue = handle.queue_id;
        let first = handle.start_offset;
        let offsets = found.iter().map(|(record, _)| record.queue_offset);

        append_entry(&mut self.fields.start_offset_info, format_args!("{source} {queue} {first}"));
        let list = append_entry(&mut self.fields.msg_offset_info, format_args!("{source} {queue} {first}"));
        offsets.clone().skip(1).for_each(|offset| _ = write!(list, ",{offset}"));

        if handle.revive_queue == ORDERLY {
            let counts = &mut self.fields.order_count_info;
            for (offset, attempts) in offsets.zip(attempts).filter(|(_, attempts)| **attempts > 0) {
                append_entry(counts, format_args!("{source} qo{queue}%{offset} {attempts}"));
            }
            append_entry(counts, format_args!("{source} {queue} {}", attempts.iter().min().unwrap_or(&0)));
        }
    }

    /// Builds the reply. `empty_code` is its code if there are no messages.
    pub(super) fn into_reply(self, empty_code: ResponseCode) -> Reply {
        let mut reply = Reply::default();
        if self.messages == 0 {
            reply.set_error(empty_code, "NO_MESSAGE_IN_QUEUE");
        }
        reply.body = self.body;
        reply.set_ext(self.fields);
        reply
    }
}

/// Returns a copy of the message with its reconsume count increased by `attempts`.
pub fn after_attempts<'a>(record: &Record<'a>, attempts: i32) -> NewRecord<'a> {
    NewRecord {
        reconsume_times: record.reconsume_times.saturating_add(attempts),
        ..copy_to(record, record.topic, record.queue_id)
    }
}

/// A retry is returned under the requested topic, so it must carry its own handle. Clients prefer a handle in the record,
/// and one that a producer sent in a batch would acknowledge another message.
fn is_sent_as_stored(topic: &str, record: &Record<'_>, attempts: i32) -> bool {
    // The search for the name is much cheaper than parsing the properties.
    let has_handle =
        record.properties.contains(names::POP_HANDLE) && properties::reserved(record.properties).pop_handle;
    attempts == 0 && record.topic == topic && !has_handle
}

fn encode_with_handle(
    topic: &str,
    record: &Record<'_>,
    attempts: i32,
    handle: Handle<'_>,
    out: &mut Vec<u8>,
) {
    let with_handle = properties::with(record.properties, names::POP_HANDLE, &handle.to_string());
    let (topic, properties) = if with_handle.len() <= MAX_PROPERTIES {
        (topic, with_handle)
    } else {
        (record.topic, properties::without(record.properties, names::POP_HANDLE))
    };
    let copy = NewRecord { topic, properties: &properties, ..after_attempts(record, attempts) };
    encode_copy(&copy, record, out);
}

/// Returns the field's text, which ends with the new entry.
fn append_entry<'f>(field: &'f mut Option<String>, entry: fmt::Arguments<'_>) -> &'f mut String {
    let text = field.get_or_insert_with(|| String::with_capacity(FIELD_BYTES));
    if !text.is_empty() {
        text.push(';');
    }
    let _ = text.write_fmt(entry);
    text
}
