//! Converts a stored record to the message format of the SDKs.

use bytes::Bytes;
use frontend::receipt::record_at;
use md5::{Digest as _, Md5};
use protocol::message::{Record, SYS_COMPRESSED};
use protocol::properties::{self, names};

use super::{BORN_HOST, BORN_TIMESTAMP, TRACE_CONTEXT, is_reserved, type_of};
use crate::error::Result;
use crate::time::timestamp;
use crate::v2::{Digest, DigestType, Encoding, Message, Resource, SystemProperties};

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

    /// Converts the record to a message of `topic`, which differs from the record's topic for a retry.
    pub fn message(&self, topic: &str, receipt_handle: Option<String>) -> Message {
        let record = &self.record;
        let (body, encoding, checksum) = match self.content() {
            Some((body, encoding)) => (body.clone(), encoding, md5_hex(&body)),
            // A digest that cannot match makes the SDK treat it as corrupted.
            None => (self.bytes.slice_ref(record.body), Encoding::Identity, "0".repeat(32)),
        };
        let mut system = SystemProperties {
            body_digest: Some(Digest { r#type: DigestType::Md5.into(), checksum }),
            body_encoding: encoding.into(),
            message_type: type_of(record.properties).into(),
            born_timestamp: Some(timestamp(record.born_timestamp)),
            store_timestamp: Some(timestamp(record.store_timestamp)),
            store_host: record.store_host.to_string(),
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
        let topic = Resource { name: topic.to_owned(), ..Resource::default() };
        Message { topic: Some(topic), system_properties: Some(system), ..message }
    }

    /// Returns the body and its encoding, or `None` if it is corrupt. The gRPC API supports only gzip, so other
    /// compression by remoting producers is decompressed here.
    fn content(&self) -> Option<(Bytes, Encoding)> {
        let encoding = match self.record.body {
            _ if self.record.sys_flag & SYS_COMPRESSED == 0 => Encoding::Identity,
            [0x1f, 0x8b, ..] => Encoding::Gzip,
            _ => {
                let decoded = client::message::read_records(&self.bytes, "").messages.pop()?;
                return decoded.damage.is_none().then_some((decoded.body, Encoding::Identity));
            }
        };
        // Java brokers store no checksum with the messages of a batch.
        let is_intact = self.record.body_crc == 0 || self.record.intact();
        is_intact.then(|| (self.bytes.slice_ref(self.record.body), encoding))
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

/// Returns the MD5 digest in upper-case hexadecimal: the one body checksum that all SDKs agree on.
pub(super) fn md5_hex(bytes: &[u8]) -> String {
    format!("{:032X}", u128::from_be_bytes(Md5::digest(bytes).into()))
}
