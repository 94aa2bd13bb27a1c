//! Conversion between MQTT PUBLISH packets and stored messages. No I/O.

use bytes::Bytes;
use frontend::names::topic_name;
use mqtt_proto::v5::{LastWill, Publish, PublishProperties, UserProperty};
use mqtt_proto::{Pid, QoS, QosPid};
use protocol::properties;

use super::encode::{is_text, property, push_property, push_string};
use super::reason::{Rejection, ensure};
use crate::message::{CONTENT_TYPE, Outgoing, is_user_property};

/// This property and `QOS` have the same names as in Apache's rocketmq-mqtt.
const NAME: &str = "originMqttTopic";
const QOS: &str = "qosLevel";
const CLIENT: &str = "__MQTT_CLIENT";
const UTF8: &str = "__MQTT_UTF8";
/// Expiry time in milliseconds since the Unix epoch.
const EXPIRES: &str = "__MQTT_EXPIRES";
const RESPONSE_TOPIC: &str = "__MQTT_RESPONSE_TOPIC";
/// Correlation data in hexadecimal.
const CORRELATION: &str = "__MQTT_CORRELATION";

/// Maximum size in bytes of a topic name or filter.
pub const MAX_NAME: usize = 1024;

/// Returns the RocketMQ topic of a name or filter: its first level.
pub fn topic_of(name: &str) -> &str {
    name.split_once('/').map_or(name, |(topic, _)| topic)
}

pub fn inbound(
    publish: &Publish,
    client_id: &str,
    max_payload: usize,
    now_ms: i64,
) -> Result<Outgoing, Rejection> {
    let Publish { topic_name: name, payload, properties, .. } = publish;
    let (qos, size) = (publish.qos_pid.qos(), payload.len());
    ensure!(qos != QoS::Level2, QOS_2, "QoS 2 is not supported; use QoS 1");
    ensure!(!publish.retain, RETAIN, "retained messages are not supported; clear the retain flag");
    ensure!(properties.topic_alias.is_none(), TOPIC_ALIAS, "topic aliases are not supported");
    ensure!(
        properties.subscription_id.is_none(),
        PROTOCOL_ERROR,
        "only servers publish with a subscription id"
    );
    ensure!(size <= max_payload, TOO_LARGE, "the payload has {size} bytes, maxMessageSize is {max_payload}");
    ensure!(is_name(name), TOPIC, "a topic name is 1 to {MAX_NAME} bytes of printable text");
    topic_name(topic_of(name))?;

    let mut message = Outgoing::new(payload.clone());
    message.set(NAME, name)?;
    message.set(QOS, if qos == QoS::Level0 { "0" } else { "1" })?;
    message.set(CLIENT, client_id)?;
    set_properties(&mut message, properties, now_ms)?;
    Ok(message)
}

fn set_properties(message: &mut Outgoing, given: &PublishProperties, now_ms: i64) -> Result<(), Rejection> {
    for UserProperty { name, value } in &given.user_properties {
        ensure!(![NAME, QOS].contains(&&**name), PROPERTIES, "property name \"{name}\" is reserved");
        ensure!(
            is_text(name) && is_text(value),
            PROPERTIES,
            "property \"{name:.100}\" is not printable text"
        );
        message.set_user(name, value)?;
    }
    if let Some(kind) = &given.content_type {
        ensure!(is_text(kind), PROPERTIES, "the content type is not printable text");
        message.set(CONTENT_TYPE, kind)?;
    }
    if let Some(name) = &given.response_topic {
        ensure!(is_name(name), PROPERTIES, "a response topic is 1 to {MAX_NAME} bytes of printable text");
        message.set(RESPONSE_TOPIC, name)?;
    }
    if let Some(data) = &given.correlation_data {
        let digits = data.iter().flat_map(|byte| [byte >> 4, byte & 15]);
        message.set(
            CORRELATION,
            &digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect::<String>(),
        )?;
    }
    if let Some(seconds) = given.message_expiry_interval {
        message.set(EXPIRES, &(now_ms + i64::from(seconds) * 1000).to_string())?;
    }
    if given.payload_is_utf8 == Some(true) {
        message.set(UTF8, "1")?;
    }
    Ok(())
}

/// Converts a will to a PUBLISH. The will delay is ignored, because it ends with the session, which ends with the
/// connection.
pub fn will(LastWill { qos, retain, topic_name, payload, properties }: LastWill) -> Publish {
    let properties = PublishProperties {
        payload_is_utf8: properties.payload_is_utf8,
        message_expiry_interval: properties.message_expiry_interval,
        response_topic: properties.response_topic,
        correlation_data: properties.correlation_data,
        user_properties: properties.user_properties,
        content_type: properties.content_type,
        ..PublishProperties::default()
    };
    let qos_pid = match qos {
        QoS::Level0 => QosPid::Level0,
        QoS::Level1 => QosPid::Level1(Pid::default()),
        QoS::Level2 => QosPid::Level2(Pid::default()),
    };
    Publish { dup: false, retain, qos_pid, topic_name, payload, properties }
}

/// The properties of a stored message that determine its recipients.
pub struct Envelope<'a> {
    pub name: &'a str,
    pub qos: u8,
    pub publisher: &'a str,
}

impl<'a> Envelope<'a> {
    /// Any producer can set any property, so a name outside the message's own topic is ignored.
    pub fn read(topic: &'a str, stored: &'a str) -> Envelope<'a> {
        let mut envelope = Envelope { name: topic, qos: 1, publisher: "" };
        for (name, value) in properties::entries(stored) {
            match name {
                NAME if topic_of(value) == topic && is_name(value) => envelope.name = value,
                QOS => envelope.qos = u8::from(value != "0"),
                CLIENT => envelope.publisher = value,
                _ => {}
            }
        }
        envelope
    }
}

/// The part of a PUBLISH that is the same for all subscribers.
#[derive(Default)]
pub struct Content {
    pub name: Box<str>,
    /// Encoded for MQTT 5.
    pub properties: Vec<u8>,
    pub payload: Bytes,
    pub expires_ms: Option<i64>,
}

impl Content {
    /// Builds the content from stored properties, omitting those that would make the packet invalid.
    pub fn new(name: &str, stored: &str, payload: Bytes) -> Content {
        let (mut out, mut expires_ms, mut is_utf8) = (Vec::new(), None, false);
        let (mut kind, mut response, mut correlation) = (None, None, None);
        for (name, value) in properties::entries(stored) {
            match name {
                NAME | QOS => {}
                EXPIRES => expires_ms = value.parse().ok(),
                UTF8 => is_utf8 = true,
                CORRELATION => correlation = unhex(value),
                CONTENT_TYPE if is_text(value) => kind = Some(value.as_bytes()),
                RESPONSE_TOPIC if is_name(value) => response = Some(value.as_bytes()),
                _ if is_user_property(name) && is_text(name) && is_text(value) => {
                    push_property(&mut out, property::USER, name.as_bytes());
                    push_string(&mut out, value.as_bytes());
                }
                _ => {}
            }
        }
        for (id, value) in [
            (property::CONTENT_TYPE, kind),
            (property::RESPONSE_TOPIC, response),
            (property::CORRELATION_DATA, correlation.as_deref()),
        ] {
            if let Some(value) = value {
                push_property(&mut out, id, value);
            }
        }
        if is_utf8 && str::from_utf8(&payload).is_ok() {
            out.extend([property::PAYLOAD_FORMAT, 1]);
        }
        Content { name: name.into(), properties: out, payload, expires_ms }
    }

    pub fn size(&self) -> usize {
        size_of::<Content>() + self.name.len() + self.properties.len() + self.payload.len()
    }
}

fn is_name(name: &str) -> bool {
    (1..=MAX_NAME).contains(&name.len()) && !name.contains(['+', '#']) && is_text(name)
}

fn unhex(text: &str) -> Option<Vec<u8>> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
}
