//! Builds a pop response queue by queue: the records, and the header fields from which clients build receipt handles.
//! No I/O.

use protocol::codes::ResponseCode;
use protocol::message::{NewRecord, Record};
use protocol::pop::{Handle, ORDERLY, Source};
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::requests::PopMessageReply;
use remoting::Reply;

use super::queue_state::PopParams;
use crate::writes::copy::{copy_to, encode_copy};

/// A pop response under construction.
#[derive(Debug, Default)]
pub struct PopResponse {
    pub fields: PopMessageReply,
    pub body: Vec<u8>,
    pub messages: usize,
}

/// A record, and its bytes.
pub type RawRecord<'a> = (Record<'a>, &'a [u8]);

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

    /// Adds messages of one queue, each with its number of earlier deliveries. `topic` is the requested topic.
    pub(super) fn add(&mut self, broker_name: &str, topic: &str, found: &[RawRecord<'_>], attempts: &[i32]) {
        let Some((first, _)) = found.first() else { return };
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

        let source = handle.source as u8;
        let queue = handle.queue_id;
        let offsets: Vec<String> = found.iter().map(|(record, _)| record.queue_offset.to_string()).collect();
        append_entry(&mut self.fields.start_offset_info, format!("{source} {queue} {}", handle.start_offset));
        append_entry(&mut self.fields.msg_offset_info, format!("{source} {queue} {}", offsets.join(",")));
        if handle.revive_queue == ORDERLY {
            let counts = &mut self.fields.order_count_info;
            for (offset, attempts) in offsets.iter().zip(attempts).filter(|(_, attempts)| **attempts > 0) {
                append_entry(counts, format!("{source} qo{queue}%{offset} {attempts}"));
            }
            append_entry(counts, format!("{source} {queue} {}", attempts.iter().min().unwrap_or(&0)));
        }

        for ((record, bytes), attempts) in found.iter().zip(attempts) {
            let handle = Handle { queue_offset: record.queue_offset as u64, ..handle };
            self.push(topic, record, bytes, *attempts, handle);
        }
    }

    /// Adds one message. A retry is returned under the requested topic, so it must carry its own handle.
    fn push(&mut self, topic: &str, record: &Record<'_>, bytes: &[u8], attempts: i32, handle: Handle<'_>) {
        self.messages += 1;
        // Clients prefer a receipt handle in the record, and one that a producer sent in a batch would acknowledge
        // another message.
        let needs_handle = record.topic != topic || properties::reserved(record.properties).pop_handle;
        if !needs_handle && attempts == 0 {
            return self.body.extend_from_slice(bytes);
        }

        let with_handle = properties::with(record.properties, names::POP_HANDLE, &handle.to_string());
        let (topic, properties) = if with_handle.len() <= MAX_PROPERTIES {
            (topic, with_handle)
        } else {
            (record.topic, properties::without(record.properties, names::POP_HANDLE))
        };
        let copy = NewRecord { topic, properties: &properties, ..after_attempts(record, attempts) };
        encode_copy(&copy, record, &mut self.body);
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

fn append_entry(field: &mut Option<String>, entry: String) {
    match field {
        Some(text) => text.extend([";", &entry]),
        None => *field = Some(entry),
    }
}
