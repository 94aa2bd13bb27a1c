//! Receipt handles and transaction ids. Both contain everything a broker needs, so any proxy can process them. No I/O.

use std::fmt;

use protocol::message::{self, Decoded, Record};
use protocol::pop::{self, Handle, Source};
use protocol::properties::{self, names};
use protocol::requests::PopMessageReply;

use crate::error::{Code, ResponseError, Result};

/// Decodes the record at `position` in a broker's response body.
pub fn record_at(body: &[u8], position: usize) -> Result<Record<'_>> {
    match message::decode(&body[position..], body.len()) {
        Decoded::Record(record) => Ok(record),
        _ => Err(ResponseError::internal(format_args!("the broker sent no record at byte {position}"))),
    }
}

/// A broker's handle and the record's physical offset, in the format of Java's proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Receipt<'a> {
    pub handle: Handle<'a>,
    pub physical: i64,
}

impl<'a> Receipt<'a> {
    pub fn parse(text: &'a str) -> Option<Receipt<'a>> {
        let mut fields = pop::fields(text);
        Some(Receipt { handle: Handle::from_fields(&mut fields)?, physical: fields.next()?.parse().ok()? })
    }

    /// Returns the receipt handle that clients get.
    pub fn encode(&self) -> String {
        let mut text = self.handle.encode();
        pop::push_field(&mut text, self.physical);
        text
    }

    /// Returns the receipt of a popped record, and how often it was delivered before.
    pub fn popped(reply: &PopMessageReply, broker_name: &'a str, record: &Record<'a>) -> (Receipt<'a>, i32) {
        let source = Source::of(record.topic);
        let queue = record.queue_id;
        let offset = record.queue_offset;
        let is_queue = |key: &str| key.parse() == Ok(queue);
        let is_message = |key: &str| {
            let parts = key.strip_prefix("qo").and_then(|rest| rest.split_once('%'));
            parts.is_some_and(|(queue, at)| is_queue(queue) && at.parse() == Ok(offset))
        };

        let start = entry(&reply.start_offset_info, source, is_queue);
        // A retry carries the original topic and its own handle. A handle with a different pop time was set by a
        // producer.
        let embedded = properties::get(record.properties, names::POP_HANDLE).and_then(Handle::parse);
        let handle = embedded.filter(|handle| handle.popped_ms == reply.pop_time).unwrap_or(Handle {
            start_offset: start.unwrap_or(offset) as u64,
            source,
            queue_id: queue as u32,
            ..handle(reply, broker_name, offset as u64)
        });

        let counts = &reply.order_count_info;
        let count =
            entry(counts, handle.source, is_message).or_else(|| entry(counts, handle.source, is_queue));
        let prior_deliveries =
            count.filter(|count| *count > 0).map_or(record.reconsume_times, |count| count as i32);
        (Receipt { handle, physical: record.physical_offset }, prior_deliveries)
    }

    /// Returns the receipt and number of prior deliveries of the record at `index` in a lite topic pop response.
    pub fn popped_lite(
        reply: &PopMessageReply,
        broker_name: &'a str,
        record: &Record<'a>,
        index: usize,
    ) -> Option<(Receipt<'a>, i32)> {
        let offset = properties::get(record.properties, names::MULTI_QUEUE_OFFSET)?.parse().ok()?;
        let count = reply
            .order_count_info
            .as_ref()
            .and_then(|counts| counts.split(';').nth(index)?.rsplit(' ').next()?.parse().ok());
        Some((
            Receipt { handle: handle(reply, broker_name, offset), physical: record.physical_offset },
            count.unwrap_or(0),
        ))
    }
}

/// A parsed receipt that outlives its request or response.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct OwnedReceipt {
    broker_name: Box<str>,
    /// The receipt with an empty broker name.
    numbers: Receipt<'static>,
}

impl OwnedReceipt {
    pub fn of(Receipt { handle, physical }: Receipt<'_>) -> OwnedReceipt {
        let numbers = Receipt { handle: Handle { broker_name: "", ..handle }, physical };
        OwnedReceipt { broker_name: handle.broker_name.into(), numbers }
    }

    /// Parses the receipt handle that a client has sent.
    pub fn parse(text: &str) -> Result<OwnedReceipt> {
        Receipt::parse(text).map(OwnedReceipt::of).ok_or_else(|| {
            ResponseError::new(
                Code::InvalidReceiptHandle,
                format_args!("\"{text:.200}\" is not a receipt handle"),
            )
        })
    }

    pub fn view(&self) -> Receipt<'_> {
        Receipt { handle: Handle { broker_name: &self.broker_name, ..self.numbers.handle }, ..self.numbers }
    }
}

fn handle<'a>(reply: &PopMessageReply, broker_name: &'a str, queue_offset: u64) -> Handle<'a> {
    Handle {
        start_offset: 0,
        popped_ms: reply.pop_time,
        invisible_ms: reply.invisible_time,
        revive_queue: reply.revive_qid,
        source: Source::Topic,
        broker_name,
        queue_id: 0,
        queue_offset,
    }
}

/// Looks up a value in a field of a pop response, which has the form `source key value;source key value`.
fn entry(list: &Option<String>, source: Source, is_key: impl Fn(&str) -> bool) -> Option<i64> {
    list.as_ref()?.split(';').find_map(|entry| {
        let mut fields = pop::fields(entry);
        let is_match = Source::parse(fields.next()?) == Some(source) && is_key(fields.next()?);
        if is_match { fields.next()?.parse().ok() } else { None }
    })
}

/// The location of a half message. It serves as the transaction id if the broker cannot find the message by its id.
#[derive(Debug, PartialEq, Eq)]
pub struct TransactionId<'a> {
    pub broker_name: &'a str,
    pub queue_offset: i64,
    pub physical: i64,
    pub message_id: &'a str,
}

impl<'a> TransactionId<'a> {
    pub fn parse(text: &'a str) -> Option<TransactionId<'a>> {
        let mut fields = text.splitn(4, ' ');
        Some(TransactionId {
            broker_name: fields.next()?,
            queue_offset: fields.next()?.parse().ok()?,
            physical: fields.next()?.parse().ok()?,
            message_id: fields.next().filter(|id| !id.is_empty())?,
        })
    }
}

impl fmt::Display for TransactionId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.broker_name, self.queue_offset, self.physical, self.message_id)
    }
}

#[cfg(test)]
mod tests {
    use protocol::message::{self, Decoded, NewRecord};

    use super::*;

    fn popped(queue: i32, properties: &str) -> (String, i32) {
        let reply = PopMessageReply {
            pop_time: 100,
            invisible_time: 60,
            revive_qid: 7,
            start_offset_info: Some("0 11 3;1 1 2;0 1 4".into()),
            order_count_info: Some("0 11 1;0 qo11%5 2;0 1 0".into()),
            ..Default::default()
        };
        let mut bytes = Vec::new();
        NewRecord { properties, ..NewRecord::of("T", queue, b"x") }.encode(&mut bytes);
        message::assign(&mut bytes, 5, 900, 0);
        let Decoded::Record(record) = message::decode(&bytes, bytes.len()) else { panic!() };
        let (receipt, prior_deliveries) = Receipt::popped(&reply, "a", &record);
        assert_eq!(OwnedReceipt::parse(&receipt.encode()).unwrap().view(), receipt);
        (receipt.encode(), prior_deliveries)
    }

    #[test]
    fn receipt_uses_the_start_offset_of_its_own_queue() {
        assert_eq!(popped(1, ""), ("4 100 60 7 0 a 1 5 900".into(), 0));
        assert_eq!(popped(11, ""), ("3 100 60 7 0 a 11 5 900".into(), 2));
    }

    #[test]
    fn receipt_needs_nine_fields_and_ignores_further_ones() {
        let parse = |rest| Receipt::parse(&format!("4 100 60 7 0 a 1{rest}")).map(|receipt| receipt.physical);
        assert_eq!(["", " 5", " 5 ", " 5 x", "  5 900"].map(parse), [None; 5]);
        assert_eq!([" 5 900", " 5 900 x", " 5 -1"].map(parse), [900, 900, -1].map(Some));
    }

    #[test]
    fn retry_does_not_take_the_attempts_of_the_original_topics_queue() {
        assert_eq!(popped(11, "POP_CK\u{1}5 100 60 7 1 a 11 5").1, 0);
    }

    #[test]
    fn only_a_handle_of_this_pop_is_taken_from_the_record() {
        assert_eq!(popped(1, "POP_CK\u{1}2 100 60 7 1 a 1 5").0, "2 100 60 7 1 a 1 5 900");
        assert_eq!(popped(1, "POP_CK\u{1}2 99 60 7 1 a 1 8").0, "4 100 60 7 0 a 1 5 900");
    }
}
