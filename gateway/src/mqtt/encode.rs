//! Encodes packets for clients into a buffer. The codec's own encoder would copy each payload for each subscriber. No
//! I/O.

use super::fields::{is_allowed, property, push_length, push_property, push_string};
use super::outbox::Delivery;
use super::reason::Rejection;

pub const PINGRESP: [u8; 2] = [0xD0, 0];
const CONNACK: u8 = 0x20;
const PUBLISH: u8 = 0x30;
const SUBACK: u8 = 0x90;
const UNSUBACK: u8 = 0xB0;
const DISCONNECT: u8 = 0xE0;
/// Maximum number of characters in a reason string.
const MAX_REASON_CHARS: usize = 400;
/// Maximum size of the fixed header plus the property length.
const FRAMING: usize = 9;

/// The packets that follow a PUBLISH, by their first byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ack {
    /// PUBACK
    Acknowledge = 0x40,
    /// PUBREC
    Receive = 0x50,
    /// PUBREL
    Release = 0x62,
    /// PUBCOMP
    Complete = 0x70,
}

#[derive(Clone, Copy)]
pub struct PacketId {
    pub value: u16,
    /// The DUP flag.
    pub is_repeated: bool,
}

/// What a successful CONNACK says.
pub struct Accepted<'a> {
    pub is_resumed: bool,
    pub assigned_id: Option<&'a str>,
    /// Set if it is shorter than requested.
    pub expiry_s: Option<u32>,
    pub max_inflight: u16,
    pub max_packet: usize,
    pub max_topic_alias: u16,
}

/// Encodes packets according to one client's version and limits.
#[derive(Clone, Copy)]
pub struct Encoder {
    pub is_v5: bool,
    /// MQTT 3.1 has no Session Present flag in CONNACK.
    pub is_v3_1: bool,
    pub max_packet: usize,
    /// Whether PUBACK, PUBREC and SUBACK may carry a reason string.
    pub includes_reason: bool,
}

impl Encoder {
    pub fn accept(self, out: &mut Vec<u8>, accepted: &Accepted<'_>) {
        use property::*;
        let mut properties = vec![RECEIVE_MAXIMUM];
        properties.extend(accepted.max_inflight.to_be_bytes());
        properties.push(MAXIMUM_PACKET_SIZE);
        properties.extend((accepted.max_packet as u32).to_be_bytes());
        properties.push(TOPIC_ALIAS_MAXIMUM);
        properties.extend(accepted.max_topic_alias.to_be_bytes());
        if let Some(seconds) = accepted.expiry_s {
            properties.push(SESSION_EXPIRY);
            properties.extend(seconds.to_be_bytes());
        }
        if let Some(id) = accepted.assigned_id {
            push_property(&mut properties, ASSIGNED_CLIENT_ID, id.as_bytes());
        }
        self.packet(out, CONNACK, &[u8::from(accepted.is_resumed && !self.is_v3_1), 0], &properties, &[]);
    }

    pub fn reject(self, out: &mut Vec<u8>, rejection: &Rejection) {
        let code = if self.is_v5 { Some(rejection.reason.0) } else { rejection.reason.in_v3_connack() };
        if let Some(code) = code {
            self.packet_with_reason(out, CONNACK, &[0, code], Some(rejection), &[]);
        }
    }

    /// Writes an acknowledgement. Only an MQTT 5 client may be sent a rejection.
    pub fn ack(self, out: &mut Vec<u8>, ack: Ack, id: u16, rejection: Option<&Rejection>) {
        let [high, low] = id.to_be_bytes();
        match rejection {
            None => out.extend([ack as u8, 2, high, low]),
            Some(rejection) => self.packet_with_reason(
                out,
                ack as u8,
                &[high, low, rejection.reason.0],
                self.includes_reason.then_some(rejection),
                &[],
            ),
        }
    }

    pub fn suback(self, out: &mut Vec<u8>, id: u16, granted: &[Result<u8, Rejection>]) {
        let failure = |rejection: &Rejection| if self.is_v5 { rejection.reason.in_suback() } else { 0x80 };
        let codes: Vec<u8> =
            granted.iter().map(|qos| qos.as_ref().map_or_else(failure, |qos| *qos)).collect();
        let rejection = granted.iter().find_map(|qos| qos.as_ref().err()).filter(|_| self.includes_reason);
        self.packet_with_reason(out, SUBACK, &id.to_be_bytes(), rejection, &codes);
    }

    pub fn unsuback(self, out: &mut Vec<u8>, id: u16, existed: &[bool]) {
        let codes: Vec<u8> = existed.iter().map(|existed| if *existed { 0 } else { 0x11 }).collect();
        self.packet(out, UNSUBACK, &id.to_be_bytes(), &[], if self.is_v5 { &codes } else { &[] });
    }

    pub fn disconnect(self, out: &mut Vec<u8>, rejection: &Rejection) {
        if self.is_v5 {
            self.packet_with_reason(out, DISCONNECT, &[rejection.reason.0], Some(rejection), &[]);
        }
    }

    /// Writes a PUBLISH up to its payload. Returns false, with nothing written, if it is too large for the client.
    pub fn publish(
        self,
        out: &mut Vec<u8>,
        delivery: &Delivery,
        id: Option<PacketId>,
        expiry_s: Option<u32>,
    ) -> bool {
        let (message, start, mut own) = (&delivery.message.content, out.len(), Vec::new());
        if let Some(seconds) = expiry_s {
            own.push(property::MESSAGE_EXPIRY);
            own.extend(seconds.to_be_bytes());
        }
        for id in &delivery.subscription_ids {
            own.push(property::SUBSCRIPTION_ID);
            push_length(&mut own, *id as usize);
        }
        let properties = [&own[..], &message.properties];
        out.push(
            PUBLISH
                | u8::from(id.is_some_and(|id| id.is_repeated)) << 3
                | delivery.qos << 1
                | u8::from(delivery.retain),
        );
        let head = 2 + message.name.len() + id.map_or(0, |_| 2);
        push_length(out, head + self.size_of(&properties) + message.payload.len());
        push_string(out, message.name.as_bytes());
        out.extend(id.into_iter().flat_map(|id| id.value.to_be_bytes()));
        self.push_properties(out, &properties);
        let fits = out.len() - start + message.payload.len() <= self.max_packet;
        if !fits {
            out.truncate(start);
        }
        fits
    }

    fn packet_with_reason(
        self,
        out: &mut Vec<u8>,
        first: u8,
        head: &[u8],
        rejection: Option<&Rejection>,
        tail: &[u8],
    ) {
        let mut properties = Vec::new();
        if let Some(rejection) = rejection {
            let text: String =
                rejection.message.chars().filter(|c| is_allowed(*c)).take(MAX_REASON_CHARS).collect();
            push_property(&mut properties, property::REASON_STRING, text.as_bytes());
        }
        if FRAMING + head.len() + properties.len() + tail.len() > self.max_packet {
            properties.clear();
        }
        self.packet(out, first, head, &properties, tail);
    }

    fn packet(self, out: &mut Vec<u8>, first: u8, head: &[u8], properties: &[u8], tail: &[u8]) {
        out.push(first);
        push_length(out, head.len() + self.size_of(&[properties]) + tail.len());
        out.extend(head);
        self.push_properties(out, &[properties]);
        out.extend(tail);
    }

    fn size_of(self, properties: &[&[u8]]) -> usize {
        let length: usize = properties.iter().map(|part| part.len()).sum();
        if self.is_v5 { length + 1 + length.max(1).ilog2() as usize / 7 } else { 0 }
    }

    fn push_properties(self, out: &mut Vec<u8>, properties: &[&[u8]]) {
        if self.is_v5 {
            push_length(out, properties.iter().map(|part| part.len()).sum());
            properties.iter().for_each(|part| out.extend(*part));
        }
    }
}
