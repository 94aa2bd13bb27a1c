//! Headers of SEND_MESSAGE (10), its V2 form (310) and its batch form (320). See "A send's fields by letter" in
//! docs/internals/protocol.md.

use std::borrow::Cow;

use super::{DecodeExt, EncodeExt, MissingField, headers};
use crate::codes::RequestCode;
use crate::ext_fields::letter_entry;
use crate::frame::ExtWriter;
use crate::header::{ExtFields, FieldValue};

/// The header of a send, with either V1 or V2 keys.
#[derive(Debug, Clone, PartialEq)]
pub struct SendMessage<'a> {
    /// Producer group. Not checked for UTF-8, because the send path does not read it.
    pub producer_group: FieldValue<'a>,
    /// Topic.
    pub topic: Cow<'a, str>,
    /// Template for an auto-created topic, usually `TBW102`. Not checked for UTF-8 either.
    pub default_topic: FieldValue<'a>,
    /// Queues a new topic should get.
    pub default_topic_queue_nums: i32,
    /// Queue; negative lets the broker choose.
    pub queue_id: i32,
    /// `SYS_*` bits, see [`crate::message`].
    pub sys_flag: i32,
    /// Creation time on the producer, in Unix ms.
    pub born_timestamp: i64,
    /// Application-defined flag.
    pub flag: i32,
    /// Encoded properties, see [`crate::properties`].
    pub properties: Cow<'a, str>,
    /// Number of failed consumption attempts.
    pub reconsume_times: i32,
    /// Unit mode.
    pub unit_mode: bool,
    /// Highest number of attempts, when the client sets one.
    pub max_reconsume_times: Option<i32>,
    /// Whether the body holds several messages.
    pub batch: bool,
}

impl<'a> SendMessage<'a> {
    /// Reads the header of a send of the given code. V2 keys are single letters; clients in other languages put
    /// either spelling into either code, so both are accepted.
    #[inline]
    pub fn decode(code: RequestCode, ext: &ExtFields<'a>) -> Result<Self, MissingField> {
        if let ExtFields::Binary(mut entries) = *ext {
            // Clients write the letters in order, so each field is the next entry or absent.
            let in_order = Self::of_fields(
                code,
                #[inline(always)]
                |wanted| {
                    let (_, value, rest) = letter_entry(entries).filter(|(letter, ..)| *letter == wanted)?;
                    entries = rest;
                    Some(FieldValue::Bytes(value))
                },
            );
            let is_no_field = |(key, _): (&[u8], _)| slot_of(key) == FIELDS;
            if in_order.is_ok() && ExtFields::Binary(entries).binary_entries().all(is_no_field) {
                return in_order;
            }
        }
        Self::of_any_order(code, ext)
    }

    #[inline(never)]
    fn of_any_order(code: RequestCode, ext: &ExtFields<'a>) -> Result<Self, MissingField> {
        let mut slots = [const { None }; FIELDS + 1];
        ext.visit_raw(|key, value| slots[slot_of(key)] = Some(value));
        Self::of_fields(code, |letter| slots[slot_of(&[letter])].take())
    }

    /// Builds the header from `field`, which returns the value of a V2 letter and is called in alphabetical order.
    #[inline(always)]
    fn of_fields(
        code: RequestCode,
        mut field: impl FnMut(u8) -> Option<FieldValue<'a>>,
    ) -> Result<Self, MissingField> {
        Ok(SendMessage {
            producer_group: field(b'a').ok_or(MissingField("producerGroup"))?,
            topic: field(b'b').and_then(FieldValue::text).ok_or(MissingField("topic"))?,
            default_topic: field(b'c').ok_or(MissingField("defaultTopic"))?,
            default_topic_queue_nums: number(field(b'd')).ok_or(MissingField("defaultTopicQueueNums"))?,
            queue_id: number(field(b'e')).ok_or(MissingField("queueId"))?,
            sys_flag: number(field(b'f')).ok_or(MissingField("sysFlag"))?,
            born_timestamp: number(field(b'g')).ok_or(MissingField("bornTimestamp"))?,
            flag: number(field(b'h')).ok_or(MissingField("flag"))?,
            properties: field(b'i').and_then(FieldValue::text).unwrap_or_default(),
            reconsume_times: number(field(b'j')).unwrap_or(0),
            unit_mode: field(b'k').is_some_and(|value| value.is_true()),
            max_reconsume_times: number(field(b'l')),
            batch: field(b'm').is_some_and(|value| value.is_true())
                || code == RequestCode::SEND_BATCH_MESSAGE,
        })
    }
}

impl EncodeExt for SendMessage<'_> {
    /// Writes the V2 letters.
    fn encode(&self, w: &mut ExtWriter<'_>) {
        w.utf8("a", self.producer_group.bytes());
        w.text("b", &self.topic);
        w.utf8("c", self.default_topic.bytes());
        w.int("d", self.default_topic_queue_nums as i64);
        w.int("e", self.queue_id as i64);
        w.int("f", self.sys_flag as i64);
        w.int("g", self.born_timestamp);
        w.int("h", self.flag as i64);
        w.text("i", &self.properties);
        w.int("j", self.reconsume_times as i64);
        w.bool("k", self.unit_mode);
        if let Some(n) = self.max_reconsume_times {
            w.int("l", n as i64);
        }
        w.bool("m", self.batch);
    }
}

/// Fields of a send, `a` to `m`.
const FIELDS: usize = 13;

/// Returns the position of a field in either spelling; [`FIELDS`] for what is not a field of a send.
#[inline(always)]
fn slot_of(key: &[u8]) -> usize {
    let letter = match key {
        [letter] => *letter,
        name => letter_of(name),
    };
    usize::from(letter.wrapping_sub(b'a')).min(FIELDS)
}

#[inline(always)]
fn number<N: TryFrom<i64>>(value: Option<FieldValue<'_>>) -> Option<N> {
    value?.int()?.try_into().ok()
}

/// Returns the V2 letter of a V1 name; 0 for a name that is not a field of a send.
fn letter_of(name: &[u8]) -> u8 {
    const NAMES: [&[u8]; FIELDS] = [
        b"producerGroup",
        b"topic",
        b"defaultTopic",
        b"defaultTopicQueueNums",
        b"queueId",
        b"sysFlag",
        b"bornTimestamp",
        b"flag",
        b"properties",
        b"reconsumeTimes",
        b"unitMode",
        b"maxReconsumeTimes",
        b"batch",
    ];
    NAMES.iter().position(|n| *n == name).map_or(0, |i| b'a' + i as u8)
}

headers! {
    /// PUSH_REPLY_MESSAGE_TO_CLIENT (326): the broker delivers a reply to the requesting client. See "Request and
    /// reply" in docs/internals/protocol.md.
    PushReply<'a> {
        /// Producer group of the reply's sender.
        producer_group: Cow<'a, str> = "producerGroup",
        /// Topic that it is stored in.
        topic: Cow<'a, str> = "topic",
        /// As in the send.
        default_topic: Cow<'a, str> = "defaultTopic",
        /// As in the send.
        default_topic_queue_nums: i32 = "defaultTopicQueueNums",
        /// As in the send.
        queue_id: i32 = "queueId",
        /// `SYS_*` bits, which include the body's compression.
        sys_flag: i32 = "sysFlag",
        /// Creation time in Unix ms.
        born_timestamp: i64 = "bornTimestamp",
        /// Application-defined flag.
        flag: i32 = "flag",
        /// Properties; the client finds its request by `CORRELATION_ID`.
        properties: Cow<'a, str> = "properties",
        /// As in the send.
        reconsume_times: i32 = "reconsumeTimes" or 0,
        /// As in the send.
        unit_mode: bool = "unitMode" or false,
        /// Its sender, `ip:port`.
        born_host: Cow<'a, str> = "bornHost",
        /// The broker, `ip:port`.
        store_host: Cow<'a, str> = "storeHost",
        /// When the broker got it, ms since 1970.
        store_timestamp: i64 = "storeTimestamp",
    }

    /// The response to a send.
    SendMessageReply<'a> {
        /// Offset id, a comma list for a batch.
        msg_id: Cow<'a, str> = "msgId",
        /// Queue the message went to.
        queue_id: i32 = "queueId",
        /// Its position there, that of the first for a batch.
        queue_offset: i64 = "queueOffset",
        /// The message's unique key.
        transaction_id: Option<Cow<'a, str>> = "transactionId",
        /// Region of the broker; never absent, because Java producers read it unchecked.
        region: Cow<'a, str> = "MSG_REGION" or Cow::Borrowed("DefaultRegion"),
        /// Whether the client should write trace records.
        trace_on: Cow<'a, str> = "TRACE_ON" or Cow::Borrowed("true"),
    }

    /// RESEND_DEAD_LETTER (19030), a Gantry extension: delivers a dead letter again, only to its consumer group.
    /// RESEND_MESSAGE (19115) does so for a message of an ordinary topic, and its `new_id` is the message's own id.
    /// MARK_DEAD_LETTER_RESENT (19032) records that a dead letter was resent, and with `dry_run` asks whether it was.
    ResendDeadLetter<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Physical offset of the dead letter.
        offset: i64 = "offset",
        /// Unique key of the copy. It is derived from the dead letter, so it also confirms the offset.
        new_id: Cow<'a, str> = "newId",
        /// Checks only, and stores nothing.
        dry_run: bool = "dryRun" or false,
    }

    /// DELETE_DEAD_LETTERS (19031), a Gantry extension: deletes the oldest dead letters of a consumer group in one queue.
    DeleteDeadLetters<'a> {
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// Queue.
        queue_id: i32 = "queueId",
        /// Queue offset of the first dead letter that stays.
        offset: i64 = "offset",
    }

    /// STORE_DEAD_LETTERS (19045), a Gantry extension: takes over the records in the body from another broker group.
    StoreDeadLetters<'a> {
        /// The queue offsets that the resent dead letters have in these records, separated by commas.
        resent: Cow<'a, str> = "resent" or Cow::Borrowed(""),
    }

    /// CONSUMER_SEND_MSG_BACK (36): a consumer could not handle a message.
    SendMessageBack<'a> {
        /// Physical offset of the record.
        offset: i64 = "offset",
        /// Consumer group.
        group: Cow<'a, str> = "group",
        /// 0: the broker chooses by attempts; negative: dead letter at once.
        delay_level: i32 = "delayLevel" or 0,
        /// The record's offset id, or that of its first attempt.
        origin_msg_id: Option<Cow<'a, str>> = "originMsgId",
        /// The record's topic.
        origin_topic: Option<Cow<'a, str>> = "originTopic",
        /// Unit mode.
        unit_mode: bool = "unitMode" or false,
        /// Highest number of attempts, when the client sets one.
        max_reconsume_times: Option<i32> = "maxReconsumeTimes",
    }
}

impl<'a> SendMessageReply<'a> {
    /// Decodes the response to a send.
    pub fn read(ext: &ExtFields<'a>) -> Result<Self, MissingField> {
        <Self as DecodeExt>::decode(ext)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::{self, CommandHead, Decoded};
    use crate::header::Serialization;
    use crate::requests::Fields;

    const V1: [(&str, &str); 13] = [
        ("producerGroup", "P"),
        ("topic", "T"),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "4"),
        ("queueId", "-1"),
        ("sysFlag", "1"),
        ("bornTimestamp", "1700000000000"),
        ("flag", "-7"),
        ("properties", "a\u{1}b\u{2}"),
        ("reconsumeTimes", "2"),
        ("unitMode", "true"),
        ("maxReconsumeTimes", "16"),
        ("batch", "false"),
    ];

    #[test]
    fn v1_and_v2_keys_decode_equally_in_both_encodings() {
        let letters: Vec<String> = ('a'..='m').map(String::from).collect();
        let v2: Vec<(&str, &str)> = letters.iter().zip(V1).map(|(k, (_, v))| (k.as_str(), v)).collect();
        let mut all = Vec::new();
        for fields in [&V1[..], &v2] {
            for s in [Serialization::Json, Serialization::Binary] {
                let mut bytes = Vec::new();
                frame::encode(&mut bytes, &CommandHead::request(s, 310, 1), &Fields(fields), b"");
                let Decoded::Frame(f, _) = frame::decode(&bytes) else { panic!() };
                let send = SendMessage::decode(RequestCode(310), &f.header.ext).unwrap();
                let lazy = (send.producer_group.bytes().to_vec(), send.default_topic.bytes().to_vec());
                assert_eq!(lazy, (b"P".to_vec(), b"TBW102".to_vec()));
                let same = SendMessage {
                    producer_group: FieldValue::of(""),
                    default_topic: FieldValue::of(""),
                    ..send
                };
                all.push(format!("{same:?}"));
            }
        }
        assert!(all[0].contains("born_timestamp: 1700000000000, flag: -7"), "{}", all[0]);
        assert!(all.iter().all(|s| *s == all[0]), "{all:#?}");
    }

    #[test]
    fn batch_flag_accepts_1_from_cpp_clients() {
        let mut fields = V1;
        for (written, batch) in [("1", true), ("true", true), ("0", false), ("false", false)] {
            fields[12].1 = written;
            let mut bytes = Vec::new();
            let head = CommandHead::request(Serialization::Json, 10, 1);
            frame::encode(&mut bytes, &head, &Fields(&fields), b"");
            let Decoded::Frame(f, _) = frame::decode(&bytes) else { panic!() };
            assert_eq!(
                SendMessage::decode(RequestCode(10), &f.header.ext).unwrap().batch,
                batch,
                "{written}"
            );
        }
    }

    #[test]
    fn a_missing_field_is_named_as_java_names_it() {
        let ext = ExtFields::Json("{\"a\":\"P\"}");
        let error = SendMessage::decode(RequestCode(310), &ext).unwrap_err();
        assert_eq!(error.to_string(), "the custom field <topic> is null");
    }
}
