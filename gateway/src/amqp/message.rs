//! Conversion between AMQP messages and stored messages. No I/O.
//!
//! Text and bytes are stored unwrapped, and application properties as text, so that other protocols can read them. For
//! AMQP consumers, the original is restored from the *envelope*, the property `__AMQP`: one letter, then the sections
//! before the body in Base64.
//!
//! | Letter | The stored body is |
//! |---|---|
//! | `T` | the string of a value section |
//! | `D` | the bytes of a data section |
//! | `S` | the remaining sections, as they were encoded |

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD as BASE64;
use bytes::Bytes;
use protocol::message::Record;
use protocol::properties::{self, names};

use super::code;
use super::encode::OutValue::{self, Binary, Bool, Composite, Described, Map, Null, Raw, Str, Symbol, UInt};
use super::error::{Error, ensure};
use super::selector::{Scalar, Selector};
use super::value::Value;
use crate::message::{CONTENT_TYPE, Outgoing, is_user_property};

/// Limit on the encoded message annotations that consumers add to a message.
pub const MAX_ADDED_ANNOTATIONS: usize = 4 << 10;

const CORRELATION_ID: &str = "JMSCorrelationID";
const TYPE: &str = "JMSType";
/// Values of `x-opt-jms-msg-type`.
const BYTES_MESSAGE: OutValue<'static> = Raw(&[0x51, 3]);
const TEXT_MESSAGE: OutValue<'static> = Raw(&[0x51, 5]);

#[derive(Default)]
pub struct Sections<'a> {
    header: Value<'a>,
    annotations: Value<'a>,
    properties: Value<'a>,
    application: Value<'a>,
    /// The first section of `rest`.
    pub body: Value<'a>,
    rest: &'a [u8],
}

impl<'a> Sections<'a> {
    pub fn read(mut input: &'a [u8]) -> Result<Sections<'a>, Error> {
        let (mut sections, mut last) = (Sections::default(), 0);
        while !input.is_empty() {
            let (rest, section) = (input, Value::read(&mut input)?);
            let kind = section.descriptor.unwrap_or(0);
            let is_in_order = kind > last || (kind == last && matches!(kind, code::DATA | code::SEQUENCE));
            ensure!(
                is_in_order && (code::HEADER..=code::FOOTER).contains(&kind),
                Decode,
                "unexpected message section {kind:#x}"
            );
            match kind {
                code::HEADER => sections.header = section,
                code::MESSAGE_ANNOTATIONS => sections.annotations = section,
                code::PROPERTIES => sections.properties = section,
                code::APPLICATION_PROPERTIES => sections.application = section,
                code::DATA.. if sections.rest.is_empty() => (sections.body, sections.rest) = (section, rest),
                _ => {}
            }
            last = kind;
        }
        Ok(sections)
    }

    pub fn to(&self) -> Option<&'a str> {
        self.properties.fields::<3>()[2].text()
    }

    /// Converts the message for storage. `whole` is the buffer that the sections were read from.
    pub fn to_outgoing(&self, whole: &Bytes, now_ms: i64) -> Result<Outgoing, Error> {
        let is_bare = self.body.raw.len() == self.rest.len() && self.body.described().descriptor.is_none();
        let (form, body) = match (self.body.descriptor, self.body.string(), self.body.binary()) {
            (Some(code::VALUE), Some(text), _) if is_bare => ('T', text.as_bytes()),
            (Some(code::DATA), _, Some(bytes)) if is_bare => ('D', bytes),
            _ => ('S', self.rest),
        };
        let mut message = Outgoing::new(whole.slice_ref(body));
        let header_sections = concat(&[self.header, self.annotations, self.properties, self.application]);
        message.set(names::AMQP_ENVELOPE, &format!("{form}{}", BASE64.encode(header_sections)))?;
        let delay = || Some(now_ms.saturating_add(self.annotations.get("x-opt-delivery-delay").long()?));
        if let Some(due) =
            self.annotations.get("x-opt-delivery-time").long().or_else(delay).filter(|due| *due > now_ms)
        {
            message.set(names::TIMER_DELIVER_MS, &due.to_string())?;
        }
        let [_, _, _, subject, _, correlation, content_type, _, _, _, group] = self.properties.fields();
        if let Some(group) = group.text().filter(|group| !group.is_empty()) {
            // The envelope has the exact name. Groups that differ only in these characters are ordered together.
            message.set(names::SHARDING_KEY, &group.replace(['\u{1}', '\u{2}'], " "))?;
        }
        let headers = [(CONTENT_TYPE, content_type), (CORRELATION_ID, correlation), (TYPE, subject)];
        let mut plain = BTreeMap::from_iter((form == 'T').then(|| (CONTENT_TYPE, "text/plain".to_owned())));
        plain.extend(
            headers
                .into_iter()
                .chain(self.application.entries())
                .filter_map(|(name, value)| Some((name, as_text(value)?))),
        );
        // Properties that RocketMQ reserves or cannot store are only in the envelope.
        let is_storable = |text: &str| !text.is_empty() && !text.contains(['\u{1}', '\u{2}']);
        plain.retain(|name, value| is_user_property(name) && is_storable(name) && is_storable(value));
        plain.iter().try_for_each(|(name, value)| message.set(name, value))?;
        Ok(message)
    }
}

/// A stored message with its envelope, which is synthesized for messages from other protocols.
pub struct Stored<'a> {
    record: Record<'a>,
    form: Option<u8>,
    header_sections: Vec<u8>,
}

impl<'a> Stored<'a> {
    pub fn new(record: Record<'a>) -> Stored<'a> {
        let opened = properties::get(record.properties, names::AMQP_ENVELOPE).and_then(|envelope| {
            let (form, header_sections) = envelope.as_bytes().split_first()?;
            Some((
                Some(*form),
                BASE64
                    .decode(header_sections)
                    .ok()
                    .filter(|header_sections| Sections::read(header_sections).is_ok())?,
            ))
        });
        let (form, header_sections) = opened.unwrap_or_else(|| (None, synthesize_header_sections(&record)));
        Stored { record, form, header_sections }
    }

    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expiry_ms().is_some_and(|at| at <= now_ms)
    }

    fn expiry_ms(&self) -> Option<i64> {
        let Sections { header, properties, .. } = self.sections();
        let by_ttl = || {
            header.fields::<3>()[2]
                .uint()
                .filter(|ttl| *ttl > 0)
                .map(|ttl| self.record.born_timestamp.saturating_add(ttl.into()))
        };
        properties.fields::<9>()[8].long().filter(|at| *at > 0).or_else(by_ttl)
    }

    pub fn is_selected(&self, selector: &Selector) -> bool {
        let sections = self.sections();
        let [durable, priority] = sections.header.fields();
        let [id, user, _, subject, _, correlation, _, _, expiry, created, group, sequence] =
            sections.properties.fields();
        selector.selects(&|name| match name {
            "JMSDeliveryMode" => {
                Scalar::Text(if durable.is_true() { "PERSISTENT" } else { "NON_PERSISTENT" })
            }
            "JMSPriority" => Scalar::Long(priority.long().unwrap_or(4).min(9)),
            "JMSMessageID" => scalar(id),
            "JMSTimestamp" => Scalar::Long(created.long().unwrap_or(0)),
            "JMSExpiration" => Scalar::Long(expiry.long().unwrap_or(0)),
            CORRELATION_ID => scalar(correlation),
            TYPE => scalar(subject),
            "JMSXUserID" => {
                user.binary().and_then(|user| str::from_utf8(user).ok()).map_or(Scalar::Unknown, Scalar::Text)
            }
            "JMSXGroupID" => scalar(group),
            "JMSXGroupSeq" => scalar(sequence),
            "JMSXDeliveryCount" => Scalar::Long(i64::from(self.record.reconsume_times) + 1),
            _ => match scalar(sections.application.get(name)) {
                Scalar::Text(text) if self.form.is_none() => Scalar::Untyped(text),
                typed => typed,
            },
        })
    }

    /// Encodes the message for delivery. `body` is decompressed, `failures` counts all failed deliveries, and `added` is
    /// the encoded map of annotations that consumers have added.
    pub fn encode(&self, body: &[u8], failures: u32, added: Option<&[u8]>, now_ms: i64) -> Vec<u8> {
        let (sections, mut out) =
            (self.sections(), Vec::with_capacity(self.header_sections.len() + body.len() + 80));
        let [durable, priority, ttl] = sections.header.fields();
        let remaining = match (ttl.uint(), self.expiry_ms()) {
            (Some(ttl @ 1..), Some(at)) => UInt(at.saturating_sub(now_ms).clamp(1, ttl.into()) as u32),
            _ => Raw(ttl.raw),
        };
        Composite(code::HEADER, &[Raw(durable.raw), Raw(priority.raw), remaining, Null, UInt(failures)])
            .write(&mut out);
        let is_text =
            self.form.map_or_else(|| is_marked_as_text(self.record.properties), |form| form == b'T');
        let text = is_text.then(|| str::from_utf8(body).ok()).flatten();
        let kind = if text.is_some() { TEXT_MESSAGE } else { BYTES_MESSAGE };
        let synthesized = self.form.is_none().then(|| Map(&[Symbol("x-opt-jms-msg-type"), kind]).to_vec());
        match (synthesized.as_deref(), added) {
            (None, None) => out.extend(concat(&[sections.annotations])),
            (Some(map), None) => Described(code::MESSAGE_ANNOTATIONS, &Raw(map)).write(&mut out),
            (map, Some(added)) => {
                let merged = merge_maps(map.unwrap_or(sections.annotations.raw), added);
                Described(code::MESSAGE_ANNOTATIONS, &Raw(&merged)).write(&mut out);
            }
        }
        out.extend(concat(&[sections.properties, sections.application]));
        // Any RocketMQ producer can set the envelope, or forward it with another body.
        let is_sections = || Sections::read(body).is_ok_and(|read| read.rest.len() == body.len());
        match text {
            Some(text) => Described(code::VALUE, &Str(text)).write(&mut out),
            None if self.form == Some(b'S') && is_sections() => out.extend_from_slice(body),
            None => Described(code::DATA, &Binary(body)).write(&mut out),
        }
        out
    }

    fn sections(&self) -> Sections<'_> {
        Sections::read(&self.header_sections).unwrap_or_default()
    }
}

/// Returns the encoded map with the entries of both. Those of `new` replace those of `old` that have the same key.
pub fn merge_maps(mut old: &[u8], mut new: &[u8]) -> Vec<u8> {
    let mut merged = BTreeMap::new();
    for map in [Value::read(&mut old), Value::read(&mut new)] {
        let mut items = map.unwrap_or_default().items();
        while let Some((key, value)) = items.next().zip(items.next()) {
            merged.insert((key.text(), key.long()), [Raw(key.raw), Raw(value.raw)]);
        }
    }
    Map(&Vec::from_iter(merged.into_values().flatten())).to_vec()
}

fn synthesize_header_sections(record: &Record<'_>) -> Vec<u8> {
    let mut all: BTreeMap<&str, &str> = properties::entries(record.properties).collect();
    let id =
        format!("ID:{}", all.remove(names::UNIQ_KEY).map_or_else(|| record.offset_msg_id(), str::to_owned));
    let [subject, correlation] = [TYPE, CORRELATION_ID].map(|name| all.remove(name).map_or(Null, Str));
    let created = OutValue::Timestamp(record.born_timestamp);
    let expiry = all.get("__MQTT_EXPIRES").and_then(|ms| ms.parse().ok()).map_or(Null, OutValue::Timestamp);
    let group = all.get(names::SHARDING_KEY).map_or(Null, |group| Str(group));
    let own = all
        .into_iter()
        .filter(|(name, _)| is_user_property(name))
        .flat_map(|(name, value)| [Str(name), Str(value)]);
    let mut header_sections = Composite(code::HEADER, &[Bool(true)]).to_vec();
    Composite(
        code::PROPERTIES,
        &[Str(&id), Null, Null, subject, Null, correlation, Null, Null, expiry, created, group],
    )
    .write(&mut header_sections);
    Described(code::APPLICATION_PROPERTIES, &Map(&Vec::from_iter(own))).write(&mut header_sections);
    header_sections
}

fn is_marked_as_text(all: &str) -> bool {
    let kind =
        properties::get(all, CONTENT_TYPE).and_then(|kind| kind.split(';').next()).unwrap_or("").trim();
    kind.starts_with("text/")
        || kind.ends_with("json")
        || kind.ends_with("xml")
        || properties::get(all, "__MQTT_UTF8") == Some("1")
}

fn concat(sections: &[Value<'_>]) -> Vec<u8> {
    Vec::from_iter(sections.iter().filter(|section| section.descriptor.is_some()).map(|section| section.raw))
        .concat()
}

fn scalar(value: Value<'_>) -> Scalar<'_> {
    let double = value.double().or(value.float().map(f64::from)).map(Scalar::Double);
    let others = value
        .text()
        .map(Scalar::Text)
        .or(value.long().map(Scalar::Long))
        .or(value.boolean().map(Scalar::Bool));
    double.or(others).unwrap_or(Scalar::Unknown)
}

fn as_text(value: Value<'_>) -> Option<String> {
    match scalar(value) {
        Scalar::Unknown => None,
        Scalar::Bool(truth) => Some(truth.to_string()),
        Scalar::Long(number) => Some(number.to_string()),
        Scalar::Double(number) => {
            Some(value.float().map_or(format!("{number:?}"), |float| format!("{float:?}")))
        }
        Scalar::Text(text) | Scalar::Untyped(text) => Some(text.to_owned()),
    }
}
