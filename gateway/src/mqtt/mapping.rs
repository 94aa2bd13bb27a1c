//! Conversion between MQTT PUBLISH packets and stored messages. No I/O.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use mqtt_proto::v5::{LastWill, Publish, PublishProperties, UserProperty};
use mqtt_proto::{Pid, QoS, QosPid};
use protocol::binary::Binary;
use protocol::mqtt::names::property::{EXPIRES, NAME, QOS};
use protocol::mqtt::names::{DEFAULT_TOPIC, first_level, topic_of};
use protocol::mqtt::{Message, Will};
use protocol::properties;

use super::fields::{is_text, property, push_property, push_string};
use super::reason::{Rejection, ensure};
use crate::message::{CONTENT_TYPE, Outgoing, is_user_property};

const CLIENT: &str = "__MQTT_CLIENT";
const UTF8: &str = "__MQTT_UTF8";
const RETAIN: &str = "__MQTT_RETAIN";
/// Marks a copy that MQTT subscribers skip; see [`super::elsewhere`].
pub const COPY: &str = "__MQTT_COPY";
/// [`Verbatim`] in Base64. Present only if RocketMQ's properties cannot hold all of it.
const VERBATIM: &str = "__MQTT_PROPERTIES";
const RESPONSE_TOPIC: &str = "__MQTT_RESPONSE_TOPIC";
/// Correlation data in hexadecimal.
const CORRELATION: &str = "__MQTT_CORRELATION";

/// Maximum size in bytes of a topic name or filter.
pub const MAX_NAME: usize = 8192;
/// The only names below `$SYS` to which clients may publish. Bridges report their state there.
const BRIDGE_STATES: &str = "$SYS/broker/connection/";

/// The content type and the user properties, exactly as the publisher gave them.
type Verbatim = (Option<String>, Vec<(String, String)>);

pub fn inbound(
    publish: &Publish,
    client_id: &str,
    max_payload: usize,
    now_ms: i64,
) -> Result<Message, Rejection> {
    let Publish { topic_name: name, payload, properties, retain, .. } = publish;
    let size = payload.len();
    ensure!(
        properties.subscription_id.is_none(),
        PROTOCOL_ERROR,
        "only servers publish with a subscription id"
    );
    ensure!(size <= max_payload, TOO_LARGE, "the payload has {size} bytes, maxMessageSize is {max_payload}");
    ensure!(is_name(name), TOPIC, "a topic name is 1 to {MAX_NAME} bytes of printable text");
    ensure!(
        first_level(name) != "$SYS" || name.starts_with(BRIDGE_STATES),
        NOT_AUTHORIZED,
        "below $SYS, clients may publish only to {BRIDGE_STATES}#"
    );

    let mut message = Outgoing::new(Bytes::new());
    message.set(NAME, name)?;
    message.set(QOS, ["0", "1", "2"][publish.qos_pid.qos() as usize])?;
    message.set(CLIENT, client_id)?;
    if *retain {
        message.set(RETAIN, "1")?;
    }
    set_properties(&mut message, properties, now_ms)?;
    set_application_properties(&mut message, properties)?;
    Ok(Message {
        name: name.to_string(),
        retain: *retain,
        properties: message.properties,
        body: payload[..].into(),
    })
}

/// Stores the content type and the user properties under their own names, as far as RocketMQ allows.
fn set_application_properties(message: &mut Outgoing, given: &PublishProperties) -> Result<(), Rejection> {
    let is_storable = |UserProperty { name, value }: &&UserProperty| {
        let is_free = is_user_property(name) && !["", NAME, QOS, CONTENT_TYPE].contains(&&**name);
        is_free && is_text(name) && is_text(value)
    };
    let kind = given.content_type.as_deref();
    if given.user_properties.iter().any(|property| !is_storable(&property)) || !kind.is_none_or(is_text) {
        let pairs = given
            .user_properties
            .iter()
            .map(|UserProperty { name, value }| (name.to_string(), value.to_string()));
        let verbatim: Verbatim = (kind.map(str::to_owned), pairs.collect());
        message.set(VERBATIM, &BASE64.encode(verbatim.to_bytes()))?;
    }
    // RocketMQ consumers see a user property of that name as the content type.
    let is_content_type =
        |property: &&UserProperty| *property.name == *CONTENT_TYPE && is_text(&property.value);
    for UserProperty { name, value } in
        given.user_properties.iter().filter(|property| is_storable(property) || is_content_type(property))
    {
        message.set_user(name, value)?;
    }
    kind.filter(|kind| is_text(kind)).map_or(Ok(()), |kind| Ok(message.set(CONTENT_TYPE, kind)?))
}

fn set_properties(message: &mut Outgoing, given: &PublishProperties, now_ms: i64) -> Result<(), Rejection> {
    if let Some(name) = &given.response_topic {
        ensure!(is_name(name), PROPERTIES, "a response topic is 1 to {MAX_NAME} bytes of printable text");
        message.set(RESPONSE_TOPIC, name)?;
    }
    if let Some(data) = &given.correlation_data {
        message.set(CORRELATION, &HEXLOWER_PERMISSIVE.encode(data))?;
    }
    if let Some(seconds) = given.message_expiry_interval {
        message.set(EXPIRES, &(now_ms + i64::from(seconds) * 1000).to_string())?;
    }
    if given.payload_is_utf8 == Some(true) {
        message.set(UTF8, "1")?;
    }
    Ok(())
}

pub fn will(will: LastWill, client_id: &str, max_payload: usize) -> Result<Will, Rejection> {
    let LastWill { qos, retain, topic_name, payload, properties } = will;
    let (delay_s, expiry_s) = (properties.delay_interval.unwrap_or(0), properties.message_expiry_interval);
    let properties = PublishProperties {
        payload_is_utf8: properties.payload_is_utf8,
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
    let publish = Publish { dup: false, retain, qos_pid, topic_name, payload, properties };
    Ok(Will { message: inbound(&publish, client_id, max_payload, 0)?, delay_s, expiry_s })
}

/// The properties of a stored message that determine its recipients.
pub struct Envelope<'a> {
    pub name: &'a str,
    /// Whether the name is the publisher's, and not just that of the topic.
    pub is_named: bool,
    pub qos: u8,
    pub retain: bool,
    pub publisher: &'a str,
    pub is_copy: bool,
}

impl<'a> Envelope<'a> {
    /// Any producer can set any property, so a name outside the message's own topic is ignored. Only gateways write to
    /// the default topic.
    pub fn read(topic: &'a str, stored: &'a str) -> Envelope<'a> {
        let mut envelope =
            Envelope { name: topic, is_named: false, qos: 1, retain: false, publisher: "", is_copy: false };
        let is_trusted = |name| topic == DEFAULT_TOPIC || topic_of(name).is_some_and(|own| own == topic);
        for (name, value) in properties::entries(stored) {
            match name {
                NAME if is_trusted(value) && is_name(value) => {
                    (envelope.name, envelope.is_named) = (value, true)
                }
                QOS => envelope.qos = value.parse().map_or(1, |qos: u8| qos.min(2)),
                RETAIN => envelope.retain = true,
                COPY => envelope.is_copy = true,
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
    /// Builds the content from stored properties, omitting those that would make the packet invalid. A repeat also omits
    /// control characters: some clients disconnect on them, and would otherwise get the same message forever.
    pub fn new(name: &str, stored: &str, payload: Bytes, is_repeat: bool) -> Content {
        let (mut out, mut expires_ms, mut is_utf8) = (Vec::new(), None, false);
        let (mut kind, mut response, mut correlation, mut verbatim) = (None, None, None, None);
        for (name, value) in properties::entries(stored) {
            match name {
                NAME | QOS => {}
                EXPIRES => expires_ms = value.parse().ok(),
                VERBATIM => verbatim = read_verbatim(value),
                UTF8 => is_utf8 = true,
                CORRELATION => correlation = HEXLOWER_PERMISSIVE.decode(value.as_bytes()).ok(),
                CONTENT_TYPE if is_text(value) => kind = Some(value.as_bytes()),
                RESPONSE_TOPIC if is_name(value) => response = Some(value.as_bytes()),
                _ if is_user_property(name) && is_text(name) && is_text(value) => {
                    push_property(&mut out, property::USER, name.as_bytes());
                    push_string(&mut out, value.as_bytes());
                }
                _ => {}
            }
        }
        if let Some((given_kind, pairs)) = &verbatim {
            out.clear();
            let is_sent = |text: &str| !is_repeat || is_text(text);
            kind = given_kind.as_deref().filter(|kind| is_sent(kind)).map(str::as_bytes);
            for (name, value) in pairs.iter().filter(|(name, value)| is_sent(name) && is_sent(value)) {
                push_property(&mut out, property::USER, name.as_bytes());
                push_string(&mut out, value.as_bytes());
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

/// Decodes [`VERBATIM`], unless a producer has put something there that MQTT forbids.
fn read_verbatim(text: &str) -> Option<Verbatim> {
    let (kind, pairs) = Verbatim::from_bytes(&BASE64.decode(text).ok()?).ok()?;
    let is_valid = kind
        .iter()
        .chain(pairs.iter().flat_map(|(name, value)| [name, value]))
        .all(|text| !text.contains('\0'));
    is_valid.then_some((kind, pairs))
}

fn is_name(name: &str) -> bool {
    (1..=MAX_NAME).contains(&name.len()) && !name.contains(['+', '#']) && is_text(name)
}
