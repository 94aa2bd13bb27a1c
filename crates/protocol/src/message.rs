//! The record format of a stored message, used both in the commit log and in pull responses. Encoding leaves three
//! fields to be set at append time: queue offset, physical offset and store timestamp. See "Record" in
//! docs/internals/protocol.md.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::properties::{self, ENTRY_END, names};

/// Magic of a record with a one-byte topic length.
pub const MAGIC_V1: u32 = 0xDAA3_20A7;
/// Magic of a record with a two-byte topic length.
pub const MAGIC_V2: u32 = 0xDAA3_20AB;
/// Magic of the blank (padding) at the end of a segment.
pub const MAGIC_BLANK: u32 = 0xCBD4_3194;
/// Length of the header of an end-of-segment blank: its size and its magic.
pub const BLANK_HEAD: usize = 8;
/// Topics longer than this are written in V2 records.
pub const MAX_TOPIC_V1: usize = i8::MAX as usize;

/// `sysFlag`: the body is compressed.
pub const SYS_COMPRESSED: i32 = 1;
/// `sysFlag`: whether the body is compressed, and how.
pub const SYS_COMPRESSION: i32 = SYS_COMPRESSED | 7 << 8;
/// `sysFlag`: bits of the transaction state; 0 none, 4 prepared, 8 commit, 12 rollback.
pub const SYS_TRANSACTION: i32 = 12;
/// `sysFlag`: the state of a message whose transaction was committed.
pub const SYS_COMMITTED: i32 = 8;
/// `sysFlag`: `bornHost` is IPv6.
pub const SYS_BORN_V6: i32 = 16;
/// `sysFlag`: `storeHost` is IPv6.
pub const SYS_STORE_V6: i32 = 32;

/// The bits of a body's CRC-32 that a record stores.
pub const BODY_CRC_MASK: u32 = 0x7FFF_FFFF;

const BODY_CRC: usize = 8;
const QUEUE_OFFSET: usize = 20;
const PHYSICAL_OFFSET: usize = 28;
const SYS_FLAG: usize = 36;
const BORN_HOST: usize = 48;

/// A message about to be stored.
#[derive(Debug, Clone, Copy)]
pub struct NewRecord<'a> {
    /// Topic, at most 255 bytes.
    pub topic: &'a str,
    /// Queue.
    pub queue_id: i32,
    /// Application-defined flag.
    pub flag: i32,
    /// `SYS_*` bits. The encoder sets the two IPv6 bits.
    pub sys_flag: i32,
    /// Creation time on the producer, in Unix ms.
    pub born_timestamp: i64,
    /// The producer's address.
    pub born_host: SocketAddr,
    /// The broker's address.
    pub store_host: SocketAddr,
    /// Number of failed consumption attempts.
    pub reconsume_times: i32,
    /// Physical offset of the half message, 0 otherwise.
    pub prepared_transaction_offset: i64,
    /// The body as received.
    pub body: &'a [u8],
    /// The properties as received.
    pub properties: &'a str,
    /// Entries the broker adds, each ending in 0x02.
    pub more_properties: &'a str,
}

impl<'a> NewRecord<'a> {
    /// Creates a record with zero or empty values in all other fields, as a base for struct update syntax.
    pub fn of(topic: &'a str, queue_id: i32, body: &'a [u8]) -> NewRecord<'a> {
        const UNSPECIFIED: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);
        NewRecord {
            topic,
            queue_id,
            flag: 0,
            sys_flag: 0,
            born_timestamp: 0,
            born_host: UNSPECIFIED,
            store_host: UNSPECIFIED,
            reconsume_times: 0,
            prepared_transaction_offset: 0,
            body,
            properties: "",
            more_properties: "",
        }
    }

    fn separator(&self) -> bool {
        !self.more_properties.is_empty()
            && !self.properties.is_empty()
            && self.properties.as_bytes().last() != Some(&ENTRY_END)
    }

    /// Returns the encoded length of the properties in bytes.
    pub fn properties_len(&self) -> usize {
        self.properties.len() + self.separator() as usize + self.more_properties.len()
    }

    /// Appends the record to `out`, with zeros in the fields that [`assign`] sets. The caller must have checked the
    /// sizes (see "Limits" in docs/internals/protocol.md).
    pub fn encode(&self, out: &mut Vec<u8>) {
        // Monomorphize per address family, so that every field has a constant offset.
        match (self.born_host.ip(), self.store_host.ip()) {
            (IpAddr::V4(born), IpAddr::V4(store)) => self.encode_with(born.octets(), store.octets(), out),
            (IpAddr::V4(born), IpAddr::V6(store)) => self.encode_with(born.octets(), store.octets(), out),
            (IpAddr::V6(born), IpAddr::V4(store)) => self.encode_with(born.octets(), store.octets(), out),
            (IpAddr::V6(born), IpAddr::V6(store)) => self.encode_with(born.octets(), store.octets(), out),
        }
    }

    fn encode_with<const B: usize, const S: usize>(&self, born: [u8; B], store: [u8; S], out: &mut Vec<u8>) {
        let long_topic = self.topic.len() > MAX_TOPIC_V1;
        let properties_len = self.properties_len();
        let sys_flag = (self.sys_flag & !(SYS_BORN_V6 | SYS_STORE_V6))
            | if B > 4 { SYS_BORN_V6 } else { 0 }
            | if S > 4 { SYS_STORE_V6 } else { 0 };
        let (head_len, topic_len) = (HEAD_WITHOUT_IPS + B + S, if long_topic { 2 } else { 1 });
        let total = head_len + self.body.len() + topic_len + self.topic.len() + 2 + properties_len;
        let crc = body_crc(self.body);
        out.reserve(total);
        let start = out.len();
        // Constant lengths avoid `memcpy` calls.
        out.extend_from_slice(&[0; HEAD_WITHOUT_IPS]);
        out.extend_from_slice(&[0; B]);
        out.extend_from_slice(&[0; S]);
        let mut head = Head(&mut out[start..][..head_len]);
        head.put((total as u32).to_be_bytes());
        head.put((if long_topic { MAGIC_V2 } else { MAGIC_V1 }).to_be_bytes());
        head.put(crc.to_be_bytes());
        head.put(self.queue_id.to_be_bytes());
        head.put(self.flag.to_be_bytes());
        head.put([0; 16]);
        head.put(sys_flag.to_be_bytes());
        head.put(self.born_timestamp.to_be_bytes());
        head.put(born);
        head.put(u32::from(self.born_host.port()).to_be_bytes());
        head.put([0; 8]);
        head.put(store);
        head.put(u32::from(self.store_host.port()).to_be_bytes());
        head.put(self.reconsume_times.to_be_bytes());
        head.put(self.prepared_transaction_offset.to_be_bytes());
        head.put((self.body.len() as u32).to_be_bytes());
        out.extend_from_slice(self.body);
        if long_topic {
            out.push((self.topic.len() >> 8) as u8);
        }
        out.push(self.topic.len() as u8);
        out.extend_from_slice(self.topic.as_bytes());
        out.extend_from_slice(&(properties_len as u16).to_be_bytes());
        out.extend_from_slice(self.properties.as_bytes());
        if self.separator() {
            out.push(ENTRY_END);
        }
        out.extend_from_slice(self.more_properties.as_bytes());
    }
}

/// Bytes before the body, less the two IP addresses.
const HEAD_WITHOUT_IPS: usize = 80;

/// The unwritten rest of a record's fixed-size part.
struct Head<'a>(&'a mut [u8]);

impl Head<'_> {
    #[inline(always)]
    fn put<const N: usize>(&mut self, field: [u8; N]) {
        let (place, rest) = std::mem::take(&mut self.0).split_at_mut(N);
        place.copy_from_slice(&field);
        self.0 = rest;
    }
}

/// Sets the fields of an encoded record that are known only at append time.
#[inline]
pub fn assign(record: &mut [u8], queue_offset: i64, physical_offset: i64, store_timestamp: i64) {
    record[QUEUE_OFFSET..QUEUE_OFFSET + 8].copy_from_slice(&queue_offset.to_be_bytes());
    record[PHYSICAL_OFFSET..PHYSICAL_OFFSET + 8].copy_from_slice(&physical_offset.to_be_bytes());
    let at = store_timestamp_at(record);
    record[at..at + 8].copy_from_slice(&store_timestamp.to_be_bytes());
}

fn store_timestamp_at(record: &[u8]) -> usize {
    BORN_HOST + if int_at(record, SYS_FLAG) as i32 & SYS_BORN_V6 != 0 { 20 } else { 8 }
}

/// Bytes from the start of a record that suffice to call [`store_timestamp`].
pub const TIMESTAMP_PREFIX: usize = BORN_HOST + 20 + 8;

/// Reads the store timestamp from the first [`TIMESTAMP_PREFIX`] bytes of a record.
pub fn store_timestamp(prefix: &[u8]) -> Option<i64> {
    if prefix.len() < BORN_HOST {
        return None;
    }
    let at = store_timestamp_at(prefix);
    prefix.get(at..at + 8).map(|b| i64::from_be_bytes(b.try_into().unwrap_or_default()))
}

/// An encoded record, split around its body.
pub struct RecordParts<'a> {
    /// The fixed fields, up to the length of the body.
    pub head: &'a [u8],
    /// The body.
    pub body: &'a [u8],
    /// The topic and the properties.
    pub trailer: &'a [u8],
    /// The CRC that the head states for the body.
    pub body_crc: u32,
}

/// Splits an encoded record without validating it. `None` if its body would end outside of it.
#[inline]
pub fn split_record(record: &[u8]) -> Option<RecordParts<'_>> {
    if record.len() < MIN_RECORD {
        return None;
    }

    let store_host_len = if int_at(record, SYS_FLAG) as i32 & SYS_STORE_V6 != 0 { 20 } else { 8 };
    // The store time, the store host, the reconsume times and the offset of the half message precede the length.
    let body_len_at = store_timestamp_at(record) + 8 + store_host_len + 4 + 8;
    let (head, rest) = record.split_at_checked(body_len_at + 4)?;
    let (body, trailer) = rest.split_at_checked(u32::from_be_bytes(*head.last_chunk()?) as usize)?;
    Some(RecordParts { head, body, trailer, body_crc: int_at(record, BODY_CRC) })
}

/// Returns the CRC-32 of a body with the sign bit cleared.
#[inline]
pub fn body_crc(body: &[u8]) -> u32 {
    crc32(body) & BODY_CRC_MASK
}

/// Returns all 32 bits of the CRC-32 of a body.
#[inline]
pub fn crc32(body: &[u8]) -> u32 {
    crc32fast::hash(body)
}

fn int_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// A decoded record.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Record<'a> {
    /// Bytes of the whole record.
    pub total_size: usize,
    /// CRC the record carries.
    pub body_crc: u32,
    /// Queue.
    pub queue_id: i32,
    /// Application-defined flag.
    pub flag: i32,
    /// Position in its queue.
    pub queue_offset: i64,
    /// Position in the log.
    pub physical_offset: i64,
    /// `SYS_*` bits.
    pub sys_flag: i32,
    /// Creation time on the producer, in Unix ms.
    pub born_timestamp: i64,
    /// The producer's address.
    pub born_host: SocketAddr,
    /// When the broker stored it, ms since 1970.
    pub store_timestamp: i64,
    /// The broker's address.
    pub store_host: SocketAddr,
    /// Number of failed consumption attempts.
    pub reconsume_times: i32,
    /// Physical offset of the half message.
    pub prepared_transaction_offset: i64,
    /// Body, perhaps compressed.
    pub body: &'a [u8],
    /// Topic.
    pub topic: &'a str,
    /// Encoded properties, see [`properties`].
    pub properties: &'a str,
}

/// Result of decoding at a position of the commit log.
#[derive(Debug, PartialEq)]
pub enum Decoded<'a> {
    /// A record.
    Record(Record<'a>),
    /// The blank (padding) at the end of a segment, with its size.
    Blank(usize),
    /// Only a part of it is in the buffer; this many bytes are needed.
    NeedMore(usize),
    /// Zeros, or bytes that are not a record.
    Malformed(&'static str),
}

/// The smallest possible record: no body, no topic, no properties.
pub const MIN_RECORD: usize = 91;

/// Decodes the record at the start of `bytes`. Does not check the body's CRC, see [`Record::intact`].
pub fn decode(bytes: &[u8], max_size: usize) -> Decoded<'_> {
    if bytes.len() < BLANK_HEAD {
        return Decoded::NeedMore(BLANK_HEAD);
    }
    let total = int_at(bytes, 0) as usize;
    let long_topic = match int_at(bytes, 4) {
        MAGIC_BLANK => {
            return if total >= BLANK_HEAD {
                Decoded::Blank(total)
            } else {
                Decoded::Malformed("blank size")
            };
        }
        MAGIC_V1 => false,
        MAGIC_V2 => true,
        0 if total == 0 => return Decoded::Malformed("zeros"),
        _ => return Decoded::Malformed("magic"),
    };
    if !(MIN_RECORD..=max_size).contains(&total) {
        return Decoded::Malformed("size");
    }
    let Some(bytes) = bytes.get(..total) else { return Decoded::NeedMore(total) };
    match fields(bytes, long_topic) {
        Some(record) => Decoded::Record(record),
        None => Decoded::Malformed("lengths"),
    }
}

fn fields(bytes: &[u8], long_topic: bool) -> Option<Record<'_>> {
    let mut c = Cursor { bytes, at: 8 };
    let body_crc = c.u32()?;
    let queue_id = c.i32()?;
    let flag = c.i32()?;
    let queue_offset = c.i64()?;
    let physical_offset = c.i64()?;
    let sys_flag = c.i32()?;
    let born_timestamp = c.i64()?;
    let born_host = c.host(sys_flag & SYS_BORN_V6 != 0)?;
    let store_timestamp = c.i64()?;
    let store_host = c.host(sys_flag & SYS_STORE_V6 != 0)?;
    let reconsume_times = c.i32()?;
    let prepared_transaction_offset = c.i64()?;
    let body_len = c.u32()? as usize;
    let body = c.take(body_len)?;
    let topic_len = if long_topic { u16::from_be_bytes(c.array()?) as usize } else { c.take(1)?[0] as usize };
    let topic = std::str::from_utf8(c.take(topic_len)?).ok()?;
    let properties_len = u16::from_be_bytes(c.array()?) as usize;
    let properties = std::str::from_utf8(c.take(properties_len)?).ok()?;
    (c.at == bytes.len()).then_some(Record {
        total_size: bytes.len(),
        body_crc,
        queue_id,
        flag,
        queue_offset,
        physical_offset,
        sys_flag,
        born_timestamp,
        born_host,
        store_timestamp,
        store_host,
        reconsume_times,
        prepared_transaction_offset,
        body,
        topic,
        properties,
    })
}

impl Record<'_> {
    /// Returns whether the body matches the stored CRC.
    pub fn intact(&self) -> bool {
        body_crc(self.body) == self.body_crc
    }

    /// Returns the record's offset message id, which encodes its store host and physical offset.
    pub fn offset_msg_id(&self) -> String {
        offset_msg_id(self.store_host, self.physical_offset)
    }

    /// Returns whether one of `ids` is this record's unique key, offset message id or origin message id. Also true if
    /// all ids are absent or empty.
    pub fn matches_ids(&self, ids: &[Option<&str>]) -> bool {
        let own = |id: &str| {
            let has = |name| properties::get(self.properties, name) == Some(id);
            has(names::UNIQ_KEY) || has(names::ORIGIN_MESSAGE_ID) || self.offset_msg_id() == id
        };
        let mut given = ids.iter().flatten().copied().filter(|id| !id.is_empty()).peekable();
        given.peek().is_none() || given.any(own)
    }
}

struct Cursor<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Cursor<'a> {
    fn take(&mut self, n: usize) -> Option<&'a [u8]> {
        let part = self.bytes.get(self.at..self.at.checked_add(n)?)?;
        self.at += n;
        Some(part)
    }
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }
    fn u32(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.array()?))
    }
    fn i32(&mut self) -> Option<i32> {
        Some(i32::from_be_bytes(self.array()?))
    }
    fn i64(&mut self) -> Option<i64> {
        Some(i64::from_be_bytes(self.array()?))
    }
    fn host(&mut self, v6: bool) -> Option<SocketAddr> {
        let ip: IpAddr = if v6 {
            Ipv6Addr::from(self.array::<16>()?).into()
        } else {
            Ipv4Addr::from(self.array::<4>()?).into()
        };
        Some(SocketAddr::new(ip, self.u32()? as u16))
    }
}

/// Returns the offset message id for a broker address and a physical offset: 32 or 56 upper-case hex digits.
pub fn offset_msg_id(store_host: SocketAddr, physical_offset: i64) -> String {
    let mut text = String::with_capacity(56);
    push_offset_msg_id(&mut text, store_host, physical_offset);
    text
}

/// Appends [`offset_msg_id`] to a string.
pub fn push_offset_msg_id(out: &mut String, store_host: SocketAddr, physical_offset: i64) {
    let (text, len) = offset_msg_id_digits(store_host, physical_offset);
    out.push_str(std::str::from_utf8(&text[..len]).unwrap_or_default());
}

/// Returns the digits of [`offset_msg_id`] and their count, without allocating.
#[inline]
pub fn offset_msg_id_digits(store_host: SocketAddr, physical_offset: i64) -> ([u8; 56], usize) {
    let mut text = [0; 56];
    let ip = match store_host.ip() {
        IpAddr::V4(ip) => put_hex(&mut text, ip.octets()),
        IpAddr::V6(ip) => put_hex(&mut text, ip.octets()),
    };
    put_hex(&mut text[ip..], u32::from(store_host.port()).to_be_bytes());
    put_hex(&mut text[ip + 8..], physical_offset.to_be_bytes());
    (text, ip + 24)
}

/// Writes two hex digits per byte and returns the number of digits.
#[inline(always)]
fn put_hex<const N: usize>(text: &mut [u8], bytes: [u8; N]) -> usize {
    static PAIRS: [[u8; 2]; 256] = {
        let (digits, mut pairs, mut byte) = (b"0123456789ABCDEF", [[0; 2]; 256], 0);
        while byte < 256 {
            pairs[byte] = [digits[byte >> 4], digits[byte & 15]];
            byte += 1;
        }
        pairs
    };
    for (pair, byte) in text[..2 * N].chunks_exact_mut(2).zip(bytes) {
        pair.copy_from_slice(&PAIRS[usize::from(byte)]);
    }
    2 * N
}

/// Parses an [`offset_msg_id`] into the broker address and physical offset. Returns `None` for other text, including
/// most unique keys, which have the same form but no valid port.
pub fn read_offset_msg_id(id: &str) -> Option<(SocketAddr, i64)> {
    let (ip, rest) = match id.len() {
        32 => id.split_at_checked(8)?,
        56 => id.split_at_checked(32)?,
        _ => return None,
    };
    if !id.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let ip: IpAddr = match ip.len() {
        8 => Ipv4Addr::from_bits(u32::from_str_radix(ip, 16).ok()?).into(),
        _ => Ipv6Addr::from_bits(u128::from_str_radix(ip, 16).ok()?).into(),
    };
    let port = u16::try_from(u32::from_str_radix(&rest[..8], 16).ok()?).ok()?;
    Some((SocketAddr::new(ip, port), i64::from_str_radix(&rest[8..], 16).ok()?))
}

/// One message in the body of a batch send. See "Batches" in docs/internals/protocol.md.
#[derive(Debug, PartialEq, Eq, Clone, Copy)]
pub struct BatchItem<'a> {
    /// Application-defined flag.
    pub flag: i32,
    /// Body.
    pub body: &'a [u8],
    /// Properties.
    pub properties: &'a str,
}

/// Splits the front item off a batch body; `None` when it is malformed.
pub fn next_batch_item(bytes: &[u8]) -> Option<(BatchItem<'_>, &[u8])> {
    let total = int_at(bytes.get(..4)?, 0) as usize;
    let (item, rest) = bytes.split_at_checked(total)?;
    let mut c = Cursor { bytes: item, at: 12 };
    let flag = c.i32()?;
    let body_len = c.u32()? as usize;
    let body = c.take(body_len)?;
    let properties_len = u16::from_be_bytes(c.array()?) as usize;
    let properties = std::str::from_utf8(c.take(properties_len)?).ok()?;
    (c.at == item.len()).then_some((BatchItem { flag, body, properties }, rest))
}

/// Appends one item to a batch body.
pub fn push_batch_item(out: &mut Vec<u8>, item: &BatchItem<'_>) {
    let total = 4 + 4 + 4 + 4 + 4 + item.body.len() + 2 + item.properties.len();
    out.extend_from_slice(&(total as u32).to_be_bytes());
    out.extend_from_slice(&[0; 8]);
    out.extend_from_slice(&item.flag.to_be_bytes());
    out.extend_from_slice(&(item.body.len() as u32).to_be_bytes());
    out.extend_from_slice(item.body);
    out.extend_from_slice(&(item.properties.len() as u16).to_be_bytes());
    out.extend_from_slice(item.properties.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new<'a>(topic: &'a str, properties: &'a str, v6: bool) -> NewRecord<'a> {
        NewRecord {
            topic,
            queue_id: 3,
            flag: 7,
            sys_flag: SYS_COMPRESSED,
            born_timestamp: 1_700_000_000_001,
            born_host: if v6 { "[fe80::1]:5555".parse().unwrap() } else { "10.0.0.9:5555".parse().unwrap() },
            store_host: "10.0.0.1:10911".parse().unwrap(),
            reconsume_times: 2,
            prepared_transaction_offset: 99,
            body: b"hello",
            properties,
            more_properties: "CLUSTER\u{1}C1\u{2}",
        }
    }

    #[test]
    fn v1_record_has_the_documented_layout() {
        let mut out = Vec::new();
        new("T1", "TAGS\u{1}a", false).encode(&mut out);
        assign(&mut out, 11, 22, 33);
        let mut want = Vec::new();
        want.extend_from_slice(&(91u32 + 5 + 2 + 7 + 11).to_be_bytes());
        want.extend_from_slice(&[0xDA, 0xA3, 0x20, 0xA7]);
        want.extend_from_slice(&(0x3610A686u32 & 0x7FFF_FFFF).to_be_bytes());
        want.extend_from_slice(&[0, 0, 0, 3, 0, 0, 0, 7]);
        want.extend_from_slice(&11i64.to_be_bytes());
        want.extend_from_slice(&22i64.to_be_bytes());
        want.extend_from_slice(&1i32.to_be_bytes());
        want.extend_from_slice(&1_700_000_000_001i64.to_be_bytes());
        want.extend_from_slice(&[10, 0, 0, 9, 0, 0, 0x15, 0xB3]);
        want.extend_from_slice(&33i64.to_be_bytes());
        want.extend_from_slice(&[10, 0, 0, 1, 0, 0, 0x2A, 0x9F]);
        want.extend_from_slice(&2i32.to_be_bytes());
        want.extend_from_slice(&99i64.to_be_bytes());
        want.extend_from_slice(&5u32.to_be_bytes());
        want.extend_from_slice(b"hello");
        want.extend_from_slice(b"\x02T1");
        want.extend_from_slice(&18u16.to_be_bytes());
        want.extend_from_slice(b"TAGS\x01a\x02CLUSTER\x01C1\x02");
        assert_eq!(out, want);
    }

    #[test]
    fn records_decode_to_what_was_encoded() {
        let long = "T".repeat(200);
        for (topic, v6) in [("T1", false), ("T1", true), (long.as_str(), false)] {
            let mut out = Vec::new();
            new(topic, "", v6).encode(&mut out);
            assign(&mut out, 1, 2, 3);
            let Decoded::Record(r) = decode(&out, 1 << 20) else { panic!() };
            assert_eq!((r.queue_offset, r.physical_offset, r.store_timestamp), (1, 2, 3));
            assert_eq!((r.topic, r.body, r.properties), (topic, &b"hello"[..], "CLUSTER\u{1}C1\u{2}"));
            assert_eq!(r.sys_flag, SYS_COMPRESSED | if v6 { SYS_BORN_V6 } else { 0 });
            assert_eq!(store_timestamp(&out[..TIMESTAMP_PREFIX]), Some(3));
            assert!(r.intact());
        }
    }

    #[test]
    fn truncation_and_corruption_are_detected() {
        let mut out = Vec::new();
        new("T1", "", false).encode(&mut out);
        for cut in 0..out.len() {
            assert!(matches!(decode(&out[..cut], 1 << 20), Decoded::NeedMore(_)), "{cut}");
        }
        assert_eq!(decode(&[0; 100], 1 << 20), Decoded::Malformed("zeros"));
        assert_eq!(decode(&out, 100), Decoded::Malformed("size"));
        let mut bad = out.clone();
        bad[89] ^= 1;
        let Decoded::Record(r) = decode(&bad, 1 << 20) else { panic!() };
        assert!(!r.intact());
        bad = out;
        bad[87] = 200;
        assert_eq!(decode(&bad, 1 << 20), Decoded::Malformed("lengths"));
    }

    #[test]
    fn the_offset_id_is_address_and_position_in_hex() {
        assert_eq!(offset_msg_id("10.0.0.1:10911".parse().unwrap(), 255), "0A00000100002A9F00000000000000FF");
    }

    #[test]
    fn record_matches_any_of_its_ids_or_an_empty_list() {
        let mut bytes = Vec::new();
        new("T1", "UNIQ_KEY\u{1}u\u{2}ORIGIN_MESSAGE_ID\u{1}first", false).encode(&mut bytes);
        let Decoded::Record(record) = decode(&bytes, 1 << 20) else { panic!() };
        let offset_id = record.offset_msg_id();
        for ids in [
            [None, None],
            [Some(""), None],
            [Some("u"), None],
            [Some("x"), Some("first")],
            [None, Some(&*offset_id)],
        ] {
            assert!(record.matches_ids(&ids), "{ids:?}");
        }
        assert!(!record.matches_ids(&[Some("x"), None]) && !record.matches_ids(&[Some("x"), Some("U")]));
    }

    #[test]
    fn an_offset_id_is_read_back_and_a_unique_key_is_none() {
        for host in ["127.0.0.1:10911", "[2001:db8::7]:65535"] {
            let host: SocketAddr = host.parse().unwrap();
            assert_eq!(read_offset_msg_id(&offset_msg_id(host, 4711)), Some((host, 4711)));
        }
        let others = [
            "",
            "order-17",
            "7F0000012A9F18B4AAC2A2D5C31B0001",
            "7F00000100002A9FFFFFFFFFFFFFFFFF",
            "7F00000100002A9F000000000000126+",
            "ééééééééééééééé7",
        ];
        for id in others {
            assert_eq!(read_offset_msg_id(id), None, "{id}");
        }
    }

    #[test]
    fn batch_items_round_trip_and_invalid_ones_are_rejected() {
        let item = BatchItem { flag: 5, body: b"xy", properties: "a\u{1}b\u{2}" };
        let mut body = Vec::new();
        push_batch_item(&mut body, &item);
        let (got, rest) = next_batch_item(&body).unwrap();
        assert_eq!((got, rest.len()), (item, 0));
        for cut in 0..body.len() {
            assert!(next_batch_item(&body[..cut]).is_none());
        }
        body[3] += 1;
        body.push(0);
        assert!(next_batch_item(&body).is_none());
    }
}
