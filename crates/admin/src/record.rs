//! The JSON form of a message: [`Record`] is written by `gantry consume` and the console's export, and [`Import`] reads
//! it back. A file holds one object per line. Keys may be added, but never removed or changed. Does no I/O.
//!
//! | Key | Content | On import |
//! |---|---|---|
//! | `body`, `body_hex` | the decompressed body: as a string if it is UTF-8, otherwise in hexadecimal | kept |
//! | `properties` | all properties | tag, keys and user properties are kept; system properties are dropped |
//! | `id`, `flag` | the message ID and the application's flag | kept |
//! | `broker`, `queue` | the source queue | selects the target queue |
//! | `compression` | the compression bits of `sysFlag`, if the body was stored compressed | a large body is compressed again |
//! | `damage` | why the body is given as it is stored, if it is | a wrong checksum is rejected |
//! | `topic`, `offset`, `born_ms`, `stored_ms`, `born_host`, `reconsumed` | where and when it was stored | set by the broker |
//! | `tag`, `keys` | never written | replace `TAGS` and `KEYS` of `properties` |

use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;

use client::message::{Damage, Message, ReceivedMessage, WRONG_CHECKSUM};
use client::resend::is_user_property;
use data_encoding::HEXLOWER_PERMISSIVE;
use flate2::write::ZlibEncoder;
use protocol::message::{SYS_COMPRESSED, SYS_COMPRESSION};
use protocol::properties::names;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

/// A body above this size is compressed again if it was stored compressed, because it might exceed the broker's limit
/// otherwise. Smaller bodies stay uncompressed, so that they can be sent in batches.
const RECOMPRESS_ABOVE_BYTES: usize = 1 << 20;
/// The compression bits of zlib, which every client can read.
const ZLIB: i32 = SYS_COMPRESSED | 3 << 8;
/// System properties that every send or pull sets again. Dropping them is not worth reporting.
const ROUTINE_PROPERTIES: [&str; 6] =
    [names::WAIT, names::CLUSTER, names::MSG_REGION, names::TRACE_ON, "MIN_OFFSET", "MAX_OFFSET"];

/// A stored message as it is exported.
#[derive(Debug, Serialize)]
pub struct Record<'a> {
    id: &'a str,
    topic: &'a str,
    broker: &'a str,
    queue: i32,
    offset: i64,
    born_ms: i64,
    stored_ms: i64,
    born_host: SocketAddr,
    reconsumed: i32,
    flag: i32,
    properties: BTreeMap<&'a str, &'a str>,
    body: Option<&'a str>,
    body_hex: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    compression: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    damage: Option<Damage>,
}

impl<'a> Record<'a> {
    /// Returns the record of a message.
    pub fn of(message: &'a ReceivedMessage) -> Record<'a> {
        let body = std::str::from_utf8(&message.body).ok();
        let mut properties = BTreeMap::new();
        properties.extend(message.properties.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        Record {
            id: &message.id,
            topic: &message.topic,
            broker: &message.broker_name,
            queue: message.queue_id,
            offset: message.queue_offset,
            born_ms: message.born_timestamp,
            stored_ms: message.store_timestamp,
            born_host: message.born_host,
            reconsumed: message.reconsume_times,
            flag: message.flag,
            properties,
            body,
            body_hex: body.is_none().then(|| HEXLOWER_PERMISSIVE.encode(&message.body)),
            compression: Some(message.compression).filter(|bits| bits & SYS_COMPRESSED != 0),
            damage: message.damage,
        }
    }
}

/// A [`Record`] as it is read, or an object that a user wrote with some of its keys.
#[derive(Debug, Deserialize)]
#[serde(expecting = "an object with the key \"body\" or \"body_hex\"")]
pub struct Import {
    id: Option<String>,
    broker: Option<String>,
    queue: Option<u32>,
    stored_ms: Option<i64>,
    flag: Option<i32>,
    tag: Option<String>,
    keys: Option<Vec<String>>,
    properties: Option<BTreeMap<String, String>>,
    body: Option<String>,
    body_hex: Option<String>,
    compression: Option<i32>,
    damage: Option<String>,
    #[serde(flatten)]
    other: BTreeMap<String, IgnoredAny>,
}

/// A message that is ready to be sent again.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Imported {
    pub message: Message,
    /// The message ID that it had.
    pub id: Option<String>,
    /// The broker group and the queue ID that it came from. The name is empty if the record has only a queue ID.
    pub source: Option<(String, u32)>,
    /// The system properties that were dropped, such as those of a delay, a retry or a transaction.
    pub dropped: Vec<String>,
}

impl Import {
    /// Returns whether Gantry wrote the object, as opposed to a user or an application.
    pub fn is_export(&self) -> bool {
        self.stored_ms.is_some() && self.id.is_some() && self.broker.is_some()
    }

    /// Converts the object to a message for `topic`.
    ///
    /// # Errors
    /// Names the key that is missing, unknown or invalid.
    pub fn into_message(self, topic: &str) -> Result<Imported, String> {
        self.check_keys()?;
        let body = match (self.body, self.body_hex) {
            (Some(text), None) => text.into_bytes(),
            (None, Some(hex)) => HEXLOWER_PERMISSIVE
                .decode(hex.as_bytes())
                .map_err(|_| "\"body_hex\" must be pairs of hexadecimal digits")?,
            (Some(_), Some(_)) => return Err("both \"body\" and \"body_hex\" are set; remove one".to_owned()),
            (None, None) => return Err("the key \"body\" or \"body_hex\" is missing".to_owned()),
        };
        let (body, compression) = match (self.damage.as_deref(), self.compression.unwrap_or(0)) {
            (Some(damage), _) if damage == WRONG_CHECKSUM.to_string() => {
                return Err(format!(
                    "the body is damaged ({WRONG_CHECKSUM}); remove the key \"damage\" to send it anyway"
                ));
            }
            // The export could not decompress this body, so it is still compressed.
            (Some(_), bits) => (body, bits & SYS_COMPRESSION),
            (None, 1..) if body.len() > RECOMPRESS_ABOVE_BYTES => (zlib(&body), ZLIB),
            (None, _) => (body, 0),
        };
        let mut properties = self.properties.unwrap_or_default();
        let tag = self.tag.or(properties.remove(names::TAGS));
        let joined_keys = properties.remove(names::KEYS);
        let keys = self.keys.or(joined_keys.map(|keys| keys.split(' ').map(str::to_owned).collect()));
        let id = self.id.or(properties.remove(names::UNIQ_KEY)).filter(|id| !id.is_empty());
        properties.retain(|name, _| !ROUTINE_PROPERTIES.contains(&name.as_str()));
        let (properties, dropped): (Vec<_>, Vec<_>) =
            properties.into_iter().partition(|(name, _)| is_user_property(name));
        let (keys, flag) = (keys.unwrap_or_default(), self.flag.unwrap_or(0));
        Ok(Imported {
            message: Message { topic: topic.to_owned(), body, tag, keys, properties, flag, compression },
            id,
            source: self.queue.map(|queue| (self.broker.unwrap_or_default(), queue)),
            dropped: dropped.into_iter().map(|(name, _)| name).collect(),
        })
    }

    /// Rejects unknown keys, except in an export, which a newer version may have written.
    fn check_keys(&self) -> Result<(), String> {
        const IGNORED: [&str; 5] = ["topic", "offset", "born_ms", "born_host", "reconsumed"];
        match self.other.keys().find(|key| !IGNORED.contains(&key.as_str())) {
            Some(key) if !self.is_export() => Err(format!(
                "unknown key \"{key}\"; expected body, body_hex, tag, keys, properties, flag, id, broker or queue"
            )),
            _ => Ok(()),
        }
    }
}

fn zlib(body: &[u8]) -> Vec<u8> {
    let mut encoder = ZlibEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(body).and_then(|()| encoder.finish()).expect("writing to memory cannot fail")
}

#[cfg(test)]
mod tests {
    use protocol::message::NewRecord;
    use serde_json::{Value, json};

    use super::*;
    use client::message::{MAX_DECOMPRESSED_BYTES, read_records};

    fn stored(body: &[u8], sys_flag: i32, properties: &str) -> ReceivedMessage {
        let mut bytes = Vec::new();
        let born_host = "10.0.0.1:5".parse().unwrap();
        NewRecord {
            flag: 7,
            sys_flag,
            properties,
            born_host,
            born_timestamp: 1,
            ..NewRecord::of("A", 3, body)
        }
        .encode(&mut bytes);
        protocol::message::assign(&mut bytes, 5, 0, 2);
        read_records(&bytes, "b").messages.remove(0)
    }

    fn export(message: &ReceivedMessage) -> Value {
        serde_json::to_value(Record::of(message)).unwrap()
    }

    fn import(object: Value) -> Result<Imported, String> {
        serde_json::from_value::<Import>(object).map_err(|error| error.to_string())?.into_message("B")
    }

    #[test]
    fn record_has_the_released_keys() {
        let expected = json!({
            "id": "K", "topic": "A", "broker": "b", "queue": 3, "offset": 5, "born_ms": 1, "stored_ms": 2,
            "born_host": "10.0.0.1:5", "reconsumed": 0, "flag": 7, "properties": { "UNIQ_KEY": "K", "a": "2" },
            "body": null, "body_hex": "ff000a",
        });
        assert_eq!(export(&stored(b"\xff\0\n", 0, "a\u{1}1\u{2}UNIQ_KEY\u{1}K\u{2}a\u{1}2")), expected);
    }

    #[test]
    fn import_keeps_what_the_application_set_and_drops_delay_retry_and_transaction() {
        let properties = "colour=red;TAGS=a;KEYS=k1 k2;__SHARDINGKEY=s;UNIQ_KEY=K;CLUSTER=c;WAIT=true;DELAY=3;\
                          TIMER_DELIVER_MS=9;RETRY_TOPIC=T;TRAN_MSG=true";
        let message = stored(b"\xff\0", 0, &properties.replace('=', "\u{1}").replace(';', "\u{2}"));
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let expected = Imported {
            message: Message {
                tag: Some("a".to_owned()),
                keys: vec!["k1".to_owned(), "k2".to_owned()],
                properties: vec![pair("__SHARDINGKEY", "s"), pair("colour", "red")],
                flag: 7,
                ..Message::new("B", b"\xff\0")
            },
            id: Some("K".to_owned()),
            source: Some(("b".to_owned(), 3)),
            dropped: ["DELAY", "RETRY_TOPIC", "TIMER_DELIVER_MS", "TRAN_MSG"].map(str::to_owned).into(),
        };
        let mut from_a_newer_version = export(&message);
        from_a_newer_version["new_key"] = json!([1]);
        assert_eq!(import(from_a_newer_version), Ok(expected));
    }

    #[test]
    fn compressed_body_reaches_consumers_unchanged() {
        let too_large_to_export = MAX_DECOMPRESSED_BYTES as usize + 1;
        for (size, bits) in
            [(100, 0), (RECOMPRESS_ABOVE_BYTES + 1, ZLIB), (too_large_to_export, SYS_COMPRESSED)]
        {
            let before = stored(&zlib(&vec![b'x'; size]), SYS_COMPRESSED, "");
            let sent = import(export(&before)).unwrap().message;
            assert_eq!(sent.compression, bits, "{size}");
            assert!(stored(&sent.body, sent.compression, "").body == before.body, "{size}");
        }
    }

    #[test]
    fn object_written_by_hand_is_checked() {
        let short = import(json!({ "body": "x", "tag": "a", "keys": ["k"] })).unwrap().message;
        assert_eq!(
            short,
            Message { tag: Some("a".into()), keys: vec!["k".into()], ..Message::new("B", "x") }
        );
        let cases = [
            (json!({}), "the key \"body\" or \"body_hex\" is missing"),
            (json!({ "body": "x", "tags": "a" }), "unknown key \"tags\""),
            (json!({ "body": "x", "body_hex": "78" }), "both \"body\" and \"body_hex\" are set"),
            (json!({ "body_hex": "abc" }), "\"body_hex\" must be pairs"),
            (json!({ "body_hex": "+1" }), "\"body_hex\" must be pairs"),
            (json!({ "body": "x", "damage": WRONG_CHECKSUM }), "the body is damaged"),
            (json!(7), "invalid type: integer `7`, expected an object with the key \"body\""),
        ];
        for (object, expected) in cases {
            let error = import(object).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
