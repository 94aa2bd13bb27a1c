//! Application-level message types, record decoding, and unique keys (message ids).

use std::io::Read;
use std::net::SocketAddr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU16, Ordering};

use bytes::Bytes;
use flate2::read::{GzDecoder, ZlibDecoder};
use jiff::Timestamp;
use jiff::tz::Offset;
use lz4_flex::frame::FrameDecoder as Lz4Decoder;
use protocol::message::{self, Decoded, Record, SYS_COMPRESSED, SYS_COMPRESSION};
use protocol::properties::{self, names};
use ruzstd::decoding::StreamingDecoder as ZstdDecoder;
use serde::{Serialize, Serializer};

use crate::resend::is_user_property;

/// Maximum size of a decompressed body.
pub const MAX_DECOMPRESSED_BYTES: u64 = 16 << 20;
/// The only damage after which a body is not what its producer sent.
pub const WRONG_CHECKSUM: Damage = Damage::WrongChecksum;

/// Why a stored body cannot be decoded. The texts are the values of `damage` in exported files, so they never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    #[error("its checksum is wrong")]
    WrongChecksum,
    #[error("it is marked as compressed and cannot be decompressed")]
    InvalidCompression,
    #[error("it decompresses to more than 16 MiB")]
    TooLarge,
}

impl Serialize for Damage {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

/// A message to be sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub topic: String,
    /// The content.
    pub body: Vec<u8>,
    /// The tag that consumers can filter by.
    pub tag: Option<String>,
    /// Keys for message lookup.
    pub keys: Vec<String>,
    /// User properties. Reserved names are not allowed.
    pub properties: Vec<(String, String)>,
    /// Application-defined flag.
    pub flag: i32,
    /// Compression bits of `sysFlag`, if `body` is already compressed.
    pub compression: i32,
}

impl Message {
    /// Creates a message without tag, keys or properties.
    pub fn new(topic: impl Into<String>, body: impl Into<Vec<u8>>) -> Self {
        Self { topic: topic.into(), body: body.into(), ..Self::default() }
    }

    /// Checks that the tag, keys and properties can be encoded, so that a value cannot turn into another property.
    ///
    /// # Errors
    /// Describes what cannot be encoded.
    pub fn check_encodable(&self) -> Result<(), &'static str> {
        const SEPARATORS: [char; 2] = [properties::NAME_VALUE as char, properties::ENTRY_END as char];
        if self.properties.iter().any(|(name, _)| name.is_empty() || name.contains(SEPARATORS)) {
            return Err("a property name is empty or contains U+0001 or U+0002, which separate properties");
        }
        let mut values = self.properties.iter().map(|(_, value)| value).chain(&self.tag).chain(&self.keys);
        if values.any(|value| value.contains(properties::ENTRY_END as char)) {
            Err("the tag, a key or a property value contains U+0002, which separates properties")
        } else {
            Ok(())
        }
    }

    /// Returns whether the message can be part of a batch. Brokers do not decompress, delay or reroute the messages of
    /// a batch.
    pub fn is_batchable(&self) -> bool {
        let is_plain =
            |name: &str| name != names::PRIORITY && name != names::LITE_TOPIC && is_user_property(name);
        self.compression == 0 && self.properties.iter().all(|(name, _)| is_plain(name))
    }

    /// Encodes the properties in wire format, including `unique_key`.
    pub(crate) fn encode_properties(&self, unique_key: &str) -> String {
        let mut text = String::new();
        for (name, value) in &self.properties {
            properties::push(&mut text, name, value);
        }
        if let Some(tag) = &self.tag {
            properties::push(&mut text, names::TAGS, tag);
        }
        if !self.keys.is_empty() {
            properties::push(&mut text, names::KEYS, &self.keys.join(" "));
        }
        properties::push(&mut text, names::UNIQ_KEY, unique_key);
        properties::push(&mut text, names::WAIT, "true");
        text
    }
}

/// A received message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedMessage {
    pub topic: String,
    /// Broker group it came from.
    pub broker_name: String,
    pub queue_id: i32,
    /// Offset in the queue.
    pub queue_offset: i64,
    /// Physical offset of the record in the commit log.
    pub log_offset: i64,
    /// The body, decompressed if necessary.
    pub body: Bytes,
    /// Set if the body is corrupt or cannot be decompressed. `body` then holds the stored bytes.
    pub damage: Option<Damage>,
    /// All properties, the reserved ones too.
    pub properties: Vec<(String, String)>,
    /// The producer's address.
    pub born_host: SocketAddr,
    /// Creation time on the producer, in Unix ms.
    pub born_timestamp: i64,
    /// When the broker stored it, ms since 1970.
    pub store_timestamp: i64,
    /// The address of the broker that stored it first.
    pub store_host: SocketAddr,
    /// Application-defined flag.
    pub flag: i32,
    /// The content as it is stored.
    pub stored_body: Bytes,
    /// Compression bits of `sysFlag` for `stored_body`.
    pub compression: i32,
    /// Number of failed consumption attempts.
    pub reconsume_times: i32,
    /// The id shown to users: the unique key, or the offset message id if there is none.
    pub id: String,
}

impl ReceivedMessage {
    /// Returns a property. Of several with one name the last counts, as on brokers.
    pub fn property(&self, name: &str) -> Option<&str> {
        self.properties.iter().rfind(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Returns whether the application gave the message this key. RocketMQ separates keys with spaces, so a key with
    /// spaces matches if each of its words is a key.
    pub fn has_key(&self, key: &str) -> bool {
        let keys = self.property(names::KEYS).unwrap_or_default();
        let mut words = key.split(' ').filter(|word| !word.is_empty()).peekable();
        words.peek().is_some() && words.all(|word| keys.split(' ').any(|other| other == word))
    }

    /// Returns the tag.
    pub fn tag(&self) -> Option<&str> {
        self.property(names::TAGS)
    }

    /// Returns the offset message id, which encodes the store host and the physical offset.
    pub fn offset_id(&self) -> String {
        message::offset_msg_id(self.store_host, self.log_offset)
    }

    fn from_record(record: &Record<'_>, broker_name: &str) -> Self {
        let stored_body = Bytes::copy_from_slice(record.body);
        let content =
            if record.intact() { decompress(&stored_body, record.sys_flag) } else { Err(WRONG_CHECKSUM) };
        let (body, damage) = match content {
            Ok(body) => (body, None),
            Err(problem) => (stored_body.clone(), Some(problem)),
        };
        let entries = properties::entries(record.properties);
        Self {
            topic: record.topic.to_owned(),
            broker_name: broker_name.to_owned(),
            queue_id: record.queue_id,
            queue_offset: record.queue_offset,
            log_offset: record.physical_offset,
            body,
            damage,
            properties: entries.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            born_host: record.born_host,
            born_timestamp: record.born_timestamp,
            store_timestamp: record.store_timestamp,
            store_host: record.store_host,
            flag: record.flag,
            stored_body,
            compression: record.sys_flag & SYS_COMPRESSION,
            reconsume_times: record.reconsume_times,
            id: properties::get(record.properties, names::UNIQ_KEY)
                .map_or_else(|| record.offset_msg_id(), str::to_owned),
        }
    }
}

/// The records of a pull.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// The decoded messages, in offset order.
    pub messages: Vec<ReceivedMessage>,
    /// Records that could not be decoded and were skipped.
    pub unreadable: Option<UnreadableRecords>,
}

/// Invalid records in a pull response.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{count} of the records after queue offset {after_offset} cannot be read: {problem}")]
pub struct UnreadableRecords {
    /// Number of invalid records, as far as their boundaries are known.
    pub count: usize,
    /// Queue offset of the last message before the first invalid record, or -1 if there is none.
    pub after_offset: i64,
    /// What is wrong with the first.
    pub problem: &'static str,
}

/// Decodes the records of a pull response, skipping invalid ones.
pub fn read_records(records: &[u8], broker_name: &str) -> Records {
    let mut read = Records::default();
    let mut rest = records;
    while !rest.is_empty() {
        let size = match message::decode(rest, records.len()) {
            Decoded::Record(record) => {
                read.messages.push(ReceivedMessage::from_record(&record, broker_name));
                record.total_size
            }
            Decoded::Blank(_) | Decoded::NeedMore(_) | Decoded::Malformed(_) => {
                let after_offset = read.messages.last().map_or(-1, |message| message.queue_offset);
                let problem = "not a whole record";
                let first = UnreadableRecords { count: 0, after_offset, problem };
                read.unreadable.get_or_insert(first).count += 1;
                size_of(rest)
            }
        };
        rest = &rest[size..];
    }
    read
}

/// Decodes records lazily, so that only one body is decompressed at a time. Yields `None` for an invalid record.
pub fn each_record(mut records: &[u8], broker_name: &str) -> impl Iterator<Item = Option<ReceivedMessage>> {
    std::iter::from_fn(move || {
        let record = records.split_off(..size_of(records)).filter(|record| !record.is_empty())?;
        Some(read_records(record, broker_name).messages.pop())
    })
}

/// Returns a record's declared size, or the remaining length if that size is invalid.
fn size_of(record: &[u8]) -> usize {
    let declared = record.first_chunk().map(|size| u32::from_be_bytes(*size) as usize);
    declared.filter(|size| (4..=record.len()).contains(size)).unwrap_or(record.len())
}

/// Decompresses a body that is flagged as compressed. Detects the codec by its magic bytes, because some clients omit
/// the codec bits and gzip has none.
fn decompress(stored: &Bytes, sys_flag: i32) -> Result<Bytes, Damage> {
    if sys_flag & SYS_COMPRESSED == 0 {
        return Ok(stored.clone());
    }
    let body = &stored[..];
    match body {
        [0x1f, 0x8b, ..] => read_all(GzDecoder::new(body)),
        [0x04, 0x22, 0x4d, 0x18, ..] => read_all(Lz4Decoder::new(body)),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            read_all(ZstdDecoder::new(body).map_err(|_| Damage::InvalidCompression)?)
        }
        _ => read_all(ZlibDecoder::new(body)),
    }
    .map_err(|_| Damage::InvalidCompression)?
    .ok_or(Damage::TooLarge)
}

/// Reads a decoder to its end. Returns `None` if the output exceeds [`MAX_DECOMPRESSED_BYTES`].
fn read_all(decoder: impl Read) -> std::io::Result<Option<Bytes>> {
    let mut plain = Vec::new();
    let length = decoder.take(MAX_DECOMPRESSED_BYTES + 1).read_to_end(&mut plain)?;
    Ok((length as u64 <= MAX_DECOMPRESSED_BYTES).then(|| plain.into()))
}

/// Returns a new unique key in the Java client's format, from which tools read the time: 32 upper-case hex digits for
/// address and process (random here), milliseconds since the start of the month, and a counter.
pub fn unique_key() -> String {
    static PROCESS: OnceLock<u128> = OnceLock::new();
    static COUNT: AtomicU16 = AtomicU16::new(0);
    let process = PROCESS.get_or_init(|| rand::random::<u128>() << 48);
    let now = remoting::now_ms() as u64;
    let key =
        process | u128::from(ms_of_month(now)) << 16 | u128::from(COUNT.fetch_add(1, Ordering::Relaxed));
    format!("{key:032X}")
}

/// Derives a deterministic unique key from a text and a time (Unix ms), so that a sender can check later whether it has
/// sent the message. The derivation must never change.
pub fn unique_key_of(text: &str, time_ms: i64) -> String {
    // FNV-1a in 128 bits.
    const BASIS: u128 = 0x6C62_272E_07BB_0142_62B8_2175_6295_C58D;
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013B;
    let hash = text.bytes().fold(BASIS, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME));
    let time = u128::from(ms_of_month(u64::try_from(time_ms).unwrap_or(0)));
    // Put the time at the position where tools read it.
    format!("{:032X}", hash & !(0xFFFF_FFFF << 16) | time << 16)
}

const DAY_MS: u64 = 24 * 3600 * 1000;

fn ms_of_month(since_epoch_ms: u64) -> u32 {
    let time = Timestamp::from_second((since_epoch_ms / 1_000) as i64).unwrap_or_default();
    let full_days = Offset::UTC.to_datetime(time).day() as u64 - 1;
    (full_days * DAY_MS + since_epoch_ms % DAY_MS) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::message::NewRecord;
    use std::io::Write;

    fn record(body: &[u8], sys_flag: i32) -> Vec<u8> {
        let mut bytes = Vec::new();
        let host = "127.0.0.1:10911".parse().unwrap();
        let new = NewRecord {
            sys_flag,
            born_timestamp: 1,
            born_host: host,
            store_host: host,
            properties: "TAGS\u{1}a\u{2}UNIQ_KEY\u{1}K\u{2}",
            ..NewRecord::of("T", 3, body)
        };
        new.encode(&mut bytes);
        message::assign(&mut bytes, 7, 1000, 2);
        bytes
    }

    fn zlib(body: &[u8]) -> Vec<u8> {
        let mut zlib = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::default());
        zlib.write_all(body).unwrap();
        zlib.finish().unwrap()
    }

    /// The Java 5.x client uses zlib, LZ4 or zstd. gRPC producers use gzip.
    #[test]
    fn decompresses_all_codecs_of_official_clients() {
        let body = [b'x'; 50_000];
        let mut lz4 = lz4_flex::frame::FrameEncoder::new(Vec::new());
        lz4.write_all(&body).unwrap();
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        gzip.write_all(&body).unwrap();
        let zstd = ruzstd::encoding::compress_to_vec(&body[..], ruzstd::encoding::CompressionLevel::Fastest);
        let cases = [
            (body.to_vec(), 0),
            (zlib(&body), SYS_COMPRESSED),
            (zlib(&body), SYS_COMPRESSED | 3 << 8),
            (lz4.finish().unwrap(), SYS_COMPRESSED | 1 << 8),
            (zstd, SYS_COMPRESSED | 2 << 8),
            (gzip.finish().unwrap(), SYS_COMPRESSED),
        ];
        let records: Vec<u8> = cases.iter().flat_map(|(body, flag)| record(body, *flag)).collect();
        let read = read_records(&records, "broker-a");
        assert_eq!((read.messages.len(), read.unreadable), (cases.len(), None));
        for message in &read.messages {
            assert_eq!((message.queue_id, message.queue_offset, message.tag()), (3, 7, Some("a")));
            assert_eq!((message.log_offset, message.id.as_str(), message.damage), (1000, "K", None));
            assert!(message.body == body[..]);
        }
        for (message, (stored, flag)) in read.messages.iter().zip(&cases) {
            assert_eq!((&message.stored_body[..], message.compression), (&stored[..], *flag));
            assert_eq!(message.offset_id(), "7F00000100002A9F00000000000003E8");
        }
    }

    #[test]
    fn corrupt_record_is_returned_as_stored_and_later_records_are_read() {
        let mut damaged = record(b"hello", 0);
        damaged[88] ^= 1;
        let mut bad_magic = record(b"hello", 0);
        bad_magic[4] ^= 1;
        let bomb = zlib(&vec![0; MAX_DECOMPRESSED_BYTES as usize + 1]);
        let truncated = &record(b"hello", 0)[..90];
        let invalid = [damaged, record(b"plain", SYS_COMPRESSED), record(&bomb, SYS_COMPRESSED), bad_magic];
        let records = [invalid.concat(), record(b"last", 0), truncated.to_vec()].concat();
        let read = read_records(&records, "b");
        let damages = Vec::from_iter(read.messages.iter().map(|message| Some(message.damage?.to_string())));
        let expected = [
            Some("its checksum is wrong"),
            Some("it is marked as compressed and cannot be decompressed"),
            Some("it decompresses to more than 16 MiB"),
            None,
        ];
        assert_eq!(damages, expected.map(|text| text.map(str::to_owned)));
        assert_eq!((&read.messages[1].body[..], &read.messages[3].body[..]), (&b"plain"[..], &b"last"[..]));
        let unreadable = UnreadableRecords { count: 2, after_offset: 7, problem: "not a whole record" };
        assert_eq!(read.unreadable, Some(unreadable));
    }

    #[test]
    fn properties_carry_tag_keys_and_the_unique_key() {
        let message = Message {
            tag: Some("a".into()),
            keys: vec!["k1".into(), "k2".into()],
            properties: vec![("colour".into(), "red".into())],
            ..Message::new("T", "body")
        };
        let text = message.encode_properties("K");
        let expected =
            [("colour", "red"), ("TAGS", "a"), ("KEYS", "k1 k2"), ("UNIQ_KEY", "K"), ("WAIT", "true")];
        assert_eq!(properties::entries(&text).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn unique_keys_have_javas_form_and_differ() {
        let (a, b) = (unique_key(), unique_key());
        assert!(a.len() == 32 && a.bytes().all(|digit| digit.is_ascii_hexdigit()));
        assert_ne!(a, b);
    }

    #[test]
    fn derived_unique_key_is_stable() {
        let key = unique_key_of("7F00000100002A9F0000000000001267", 1_709_294_400_000);
        assert_eq!(key, "3AA640F6864A0B5BA76C02932E009F75");
        assert_eq!(key[20..28], format!("{:08X}", DAY_MS / 2));
        assert_ne!(unique_key_of("7F00000100002A9F0000000000001268", 1_709_294_400_000), key);
    }

    #[test]
    fn unique_key_encodes_time_since_start_of_month() {
        let cases = [
            (0, 0),
            (30 * DAY_MS + 5, 30 * DAY_MS + 5),
            (31 * DAY_MS, 0),
            // 29 February and 1 March 2024, noon.
            (1_709_208_000_000, 28 * DAY_MS + DAY_MS / 2),
            (1_709_294_400_000, DAY_MS / 2),
            // The last millisecond of 2025.
            (1_767_225_599_999, 31 * DAY_MS - 1),
        ];
        for (now, expected) in cases {
            assert_eq!(u64::from(ms_of_month(now)), expected, "{now}");
        }
    }
}
