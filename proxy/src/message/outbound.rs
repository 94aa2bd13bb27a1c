//! Converts a stored record to the message format of the SDKs.

use std::net::SocketAddr;

use bytes::Bytes;
use frontend::receipt::record_at;
use protocol::message::{BODY_CRC_MASK, Record, SYS_COMPRESSED, crc32};
use protocol::properties::{self, names};

use super::digest::{self, DigestFormat};
use super::{BORN_HOST, BORN_TIMESTAMP, TRACE_CONTEXT, is_reserved, type_of};
use crate::error::Result;
use crate::time::timestamp;
use crate::v2::{Digest, Encoding, Message, Resource, SystemProperties};

/// A record and its bytes.
pub struct Stored<'a> {
    pub record: Record<'a>,
    bytes: Bytes,
}

impl<'a> Stored<'a> {
    /// Decodes the record at `position` in a broker's response body.
    pub fn at(body: &'a Bytes, position: usize) -> Result<Stored<'a>> {
        let record = record_at(body, position)?;
        Ok(Stored { record, bytes: body.slice(position..position + record.total_size) })
    }

    /// Converts the record to a message of `topic` that has no receipt handle, and that every SDK accepts.
    pub fn message(&self, topic: &str) -> Message {
        Converter::new(topic, DigestFormat::Md5).message(self, None)
    }

    /// Returns the body to send, or `None` if it is corrupt. The gRPC API supports only gzip, so other compression by
    /// remoting producers is decompressed here.
    fn content(&self, format: DigestFormat) -> Option<Content> {
        let Record { body, body_crc, sys_flag, .. } = self.record;
        let encoding = match body {
            _ if sys_flag & SYS_COMPRESSED == 0 => Encoding::Identity,
            [0x1f, 0x8b, ..] => Encoding::Gzip,
            _ => return self.decompressed(format),
        };

        let crc = crc32(body);
        // Java brokers store no checksum with the messages of a batch.
        let is_intact = body_crc == 0 || body_crc == crc & BODY_CRC_MASK;
        is_intact.then(|| Content {
            body: self.bytes.slice_ref(body),
            encoding,
            digest: format.digest(body, || crc),
        })
    }

    fn decompressed(&self, format: DigestFormat) -> Option<Content> {
        let decoded = client::message::read_records(&self.bytes, "").messages.pop()?;
        let body = decoded.damage.is_none().then_some(decoded.body)?;
        let digest = format.digest(&body, || crc32(&body));
        Some(Content { body, encoding: Encoding::Identity, digest })
    }
}

struct Content {
    body: Bytes,
    encoding: Encoding,
    digest: Digest,
}

/// Converts the records of one response.
pub struct Converter<'a> {
    /// The requested topic, which differs from the record's topic for a retry.
    topic: &'a str,
    format: DigestFormat,
    /// Formatting an address is slow, and the records of a response nearly always have the same one.
    last_store_host: Option<(SocketAddr, String)>,
}

impl<'a> Converter<'a> {
    pub fn new(topic: &'a str, format: DigestFormat) -> Converter<'a> {
        Converter { topic, format, last_store_host: None }
    }

    pub fn message(&mut self, stored: &Stored<'_>, receipt_handle: Option<String>) -> Message {
        let record = &stored.record;
        let Content { body, encoding, digest } = stored.content(self.format).unwrap_or_else(|| Content {
            body: stored.bytes.slice_ref(record.body),
            encoding: Encoding::Identity,
            digest: digest::mismatching(),
        });

        let mut system = SystemProperties {
            body_digest: Some(digest),
            body_encoding: encoding.into(),
            message_type: type_of(record.properties).into(),
            born_timestamp: Some(timestamp(record.born_timestamp)),
            store_timestamp: Some(timestamp(record.store_timestamp)),
            store_host: self.store_host(record.store_host),
            receipt_handle,
            queue_id: record.queue_id,
            queue_offset: Some(record.queue_offset),
            delivery_attempt: Some(record.reconsume_times.saturating_add(1)),
            ..SystemProperties::default()
        };
        let mut message = Message { body, ..Message::default() };
        for (name, value) in properties::entries(record.properties) {
            set(&mut system, name, value);
            if !is_reserved(name) {
                message.user_properties.insert(name.to_owned(), value.to_owned());
            }
        }
        if let Some(dead) = &mut system.dead_letter_queue {
            let group = properties::get(record.properties, names::ORIGIN_GROUP);
            dead.topic = protocol::pop::resolve_origin(&dead.topic, record.topic, group).to_owned();
        }
        if system.message_id.is_empty() {
            system.message_id = record.offset_msg_id();
        }
        if system.born_host.is_empty() {
            system.born_host = record.born_host.ip().to_string();
        }
        let topic = Resource { name: self.topic.to_owned(), ..Resource::default() };
        Message { topic: Some(topic), system_properties: Some(system), ..message }
    }

    fn store_host(&mut self, addr: SocketAddr) -> String {
        self.last_store_host.take_if(|(known, _)| *known != addr);
        let (_, text) = self.last_store_host.get_or_insert_with(|| (addr, addr.to_string()));
        text.clone()
    }
}

fn set(system: &mut SystemProperties, name: &str, value: &str) {
    let time = || value.parse().ok().map(timestamp);
    match name {
        names::UNIQ_KEY => system.message_id = value.to_owned(),
        names::TAGS => system.tag = Some(value.to_owned()),
        names::KEYS => {
            system.keys = value.split(' ').filter(|key| !key.is_empty()).map(str::to_owned).collect()
        }
        names::SHARDING_KEY => system.message_group = Some(value.to_owned()),
        names::LITE_TOPIC => system.lite_topic = Some(value.to_owned()),
        names::PRIORITY => system.priority = value.parse().ok(),
        names::TIMER_DELIVER_MS => system.delivery_timestamp = time(),
        names::TIMER_OUT_MS => system.delivery_timestamp = system.delivery_timestamp.or_else(time),
        names::DLQ_ORIGIN_TOPIC => system.dead_letter_queue.get_or_insert_default().topic = value.to_owned(),
        names::DLQ_ORIGIN_MESSAGE_ID => {
            system.dead_letter_queue.get_or_insert_default().message_id = value.to_owned()
        }
        TRACE_CONTEXT => system.trace_context = Some(value.to_owned()),
        BORN_HOST => system.born_host = value.to_owned(),
        BORN_TIMESTAMP => system.born_timestamp = time().or(system.born_timestamp),
        _ => {}
    }
}
