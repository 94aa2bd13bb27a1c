//! Decodes client packets. MQTT 3.1.1 packets are converted to MQTT 5, so other modules handle only one version. No
//! I/O.

use mqtt_proto::v5::{self, ErrorV5, Packet};
use mqtt_proto::{Error, PollHeader, v3};

use super::reason::{Reason, Rejection, ensure};

/// Maximum size of a packet, excluding the payload of a PUBLISH.
pub const MAX_CONTROL: usize = 128 << 10;
/// Approximate memory use of a decoded user property or filter, besides its text.
pub const ENTRY_BYTES: usize = 128;
const QOS_BITS: u8 = 0b110;
const DUP_BIT: u8 = 0b1000;
/// Mosquitto sets this bit in the protocol level of a bridge.
const BRIDGE_BIT: u8 = 0x80;
const CONNECT: u8 = 1;
const PUBLISH: u8 = 3;
const PUBREL: u8 = 6;
const SUBSCRIBE: u8 = 8;
const UNSUBSCRIBE: u8 = 10;
const PINGREQ: u8 = 12;
const PINGRESP: u8 = 13;
const DISCONNECT: u8 = 14;

/// A whole packet, not yet decoded.
pub struct Frame<'a> {
    first: u8,
    body: &'a [u8],
    pub size: usize,
}

impl Frame<'_> {
    /// Returns the first packet, or `None` while bytes are missing. Without `max_payload` it must be a CONNECT.
    pub fn split(bytes: &[u8], max_payload: Option<usize>) -> Result<Option<Frame<'_>>, Rejection> {
        let Some((&first, rest)) = bytes.split_first() else { return Ok(None) };
        let is_expected = (first >> 4 == CONNECT) == max_payload.is_none();
        ensure!(is_expected, PROTOCOL_ERROR, "the first packet, and only that, must be CONNECT");
        let Some((length, last)) = read_length(rest) else {
            ensure!(rest.len() < 4, MALFORMED, "the remaining length has more than four bytes");
            return Ok(None);
        };
        let size = 2 + last + length;
        let limit = MAX_CONTROL + max_payload.filter(|_| first >> 4 == PUBLISH).unwrap_or(0);
        ensure!(size <= limit, TOO_LARGE, "the packet has {size} bytes, the limit is {limit}");
        Ok(bytes.get(2 + last..size).map(|body| Frame { first, body, size }))
    }

    /// Returns the size of the first packet, once its fixed header has arrived.
    pub fn announced_size(bytes: &[u8]) -> Option<usize> {
        read_length(bytes.get(1..)?).map(|(length, last)| 2 + last + length)
    }

    /// Returns whether a CONNECT requests MQTT 5.
    pub fn is_v5(&self) -> bool {
        self.body.starts_with(b"\0\x04MQTT\x05")
    }

    /// Returns whether a CONNECT requests MQTT 3.1.
    pub fn is_v3_1(&self) -> bool {
        self.body.starts_with(b"\0\x06MQIsdp")
    }

    /// Clears the DUP flag that MQTT 3.1 sets on repeated control packets. Later versions forbid it.
    pub fn clear_control_dup(&mut self) {
        if matches!(self.first >> 4, PUBREL | SUBSCRIBE | UNSUBSCRIBE) {
            self.first &= !DUP_BIT;
        }
    }

    /// Decodes a CONNECT, and returns whether it comes from a bridge.
    pub fn decode_connect(&self) -> Result<(Packet, bool), Rejection> {
        let level_at = if self.is_v3_1() { 8 } else { 6 };
        if !matches!(self.body.get(level_at), Some(level) if matches!(level ^ BRIDGE_BIT, 3 | 4)) {
            return Ok((self.decode(self.is_v5())?, false));
        }
        let mut body = self.body.to_vec();
        body[level_at] ^= BRIDGE_BIT;
        Ok((Frame { body: &body, ..*self }.decode(false)?, true))
    }

    pub fn decode(&self, is_v5: bool) -> Result<Packet, Rejection> {
        let has_no_body = matches!((self.first >> 4, is_v5), (PINGREQ | PINGRESP, _) | (DISCONNECT, false));
        ensure!(!has_no_body || self.body.is_empty(), MALFORMED, "this type of packet has no body");
        if is_v5 && self.size > MAX_CONTROL {
            // Decoded properties are many times as large.
            let size = self.publish_properties_size().unwrap_or(0);
            ensure!(
                size <= MAX_CONTROL,
                TOO_LARGE,
                "the properties have {size} bytes, the limit is {MAX_CONTROL}"
            );
        }
        if is_v5 {
            self.read::<v5::Header>().map_err(rejection)
        } else {
            upgrade(self.read::<v3::Header>().map_err(|error| rejection(error.into()))?)
        }
    }

    fn publish_properties_size(&self) -> Option<usize> {
        let (name_size, rest) = self.body.split_first_chunk()?;
        let id_size = if self.first & QOS_BITS == 0 { 0 } else { 2 };
        Some(read_length(rest.get(usize::from(u16::from_be_bytes(*name_size)) + id_size..)?)?.0)
    }

    fn read<H: PollHeader>(&self) -> Result<H::Packet, H::Error> {
        let (header, mut used) = (H::new_with(self.first, self.body.len() as u32, self.size as u32)?, 0);
        let packet = match header.build_empty_packet() {
            Some(packet) => packet,
            None => header.decode_buffer(self.body, &mut used)?,
        };
        if used == self.body.len() { Ok(packet) } else { Err(Error::InvalidRemainingLength.into()) }
    }
}

/// Returns a variable byte integer and the index of its last byte.
fn read_length(bytes: &[u8]) -> Option<(usize, usize)> {
    let last = bytes.iter().take(4).position(|byte| byte & 0x80 == 0)?;
    Some((bytes[..=last].iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7F)), last))
}

fn rejection(error: ErrorV5) -> Rejection {
    let reason = match error {
        ErrorV5::Common(Error::InvalidProtocol(..)) => Reason::VERSION,
        ErrorV5::Common(Error::InvalidTopicName(_)) => Reason::TOPIC,
        ErrorV5::Common(Error::InvalidTopicFilter(_)) => Reason::FILTER,
        ErrorV5::InvalidPayloadFormat => Reason::PAYLOAD_FORMAT,
        _ => Reason::MALFORMED,
    };
    reason.error(error)
}

fn upgrade(packet: v3::Packet) -> Result<Packet, Rejection> {
    Ok(match packet {
        v3::Packet::Connect(old) => Packet::Connect(v5::Connect {
            clean_start: old.clean_session,
            last_will: old.last_will.map(|will| v5::LastWill {
                retain: will.retain,
                ..v5::LastWill::new(will.qos, will.topic_name, will.message)
            }),
            username: old.username,
            password: old.password,
            ..v5::Connect::new(old.client_id, old.keep_alive)
        }),
        v3::Packet::Publish(old) => {
            v5::Publish { retain: old.retain, ..v5::Publish::new(old.qos_pid, old.topic_name, old.payload) }
                .into()
        }
        v3::Packet::Puback(id) => v5::Puback::new_success(id).into(),
        v3::Packet::Pubrec(id) => v5::Pubrec::new_success(id).into(),
        v3::Packet::Pubrel(id) => v5::Pubrel::new_success(id).into(),
        v3::Packet::Pubcomp(id) => v5::Pubcomp::new_success(id).into(),
        v3::Packet::Subscribe(old) => {
            let filters = old.topics.into_iter().map(|(filter, qos)| {
                (
                    filter,
                    v5::SubscriptionOptions {
                        retain_as_published: false,
                        ..v5::SubscriptionOptions::new(qos)
                    },
                )
            });
            v5::Subscribe::new(old.pid, filters.collect()).into()
        }
        v3::Packet::Unsubscribe(old) => v5::Unsubscribe::new(old.pid, old.topics).into(),
        v3::Packet::Pingreq => Packet::Pingreq,
        v3::Packet::Disconnect => v5::Disconnect::new_normal().into(),
        other => {
            return Err(Reason::PROTOCOL_ERROR.error(format_args!("unexpected {:?}", other.get_type())));
        }
    })
}
