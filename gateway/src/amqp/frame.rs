//! AMQP frame encoding and decoding. No I/O.
//!
//! | 4 bytes | 1 | 1 | 2 | from the offset on |
//! |---|---|---|---|---|
//! | size | offset, in units of 4 bytes | AMQP or SASL | channel | performative, payload |

use super::code;
use super::encode::OutValue;
use super::error::{Error, ensure};
use super::value::Value;

pub const MIN_SIZE: u32 = 512;
pub const MAX_SIZE: u32 = 64 << 10;
pub const HEARTBEAT: [u8; 8] = [0, 0, 0, 8, 2, 0, 0, 0];

pub struct Frame<'a> {
    pub size: usize,
    pub channel: u16,
    /// `None` in a heartbeat.
    pub performative: Option<Value<'a>>,
    pub payload: &'a [u8],
}

/// Returns `None` if more bytes are needed.
pub fn decode(input: &[u8]) -> Result<Option<Frame<'_>>, Error> {
    let Some(&[a, b, c, d, offset, kind, high, low]) = input.first_chunk() else { return Ok(None) };
    let (size, offset) = (u32::from_be_bytes([a, b, c, d]) as usize, 4 * offset as usize);
    ensure!(size <= MAX_SIZE as usize, Framing, "a frame has {size} bytes, the limit is {MAX_SIZE}");
    ensure!((8..=size).contains(&offset), Framing, "a frame of {size} bytes has its body at {offset}");
    let Some(mut payload) = input.get(offset..size) else { return Ok(None) };
    let performative = (!payload.is_empty()).then(|| Value::read(&mut payload)).transpose()?;
    let descriptor = performative.and_then(|value| value.descriptor).unwrap_or(0);
    ensure!(kind == kind_of(descriptor), Framing, "a frame of type {kind} has performative {descriptor:#x}");
    Ok(Some(Frame { size, channel: u16::from_be_bytes([high, low]), performative, payload }))
}

pub fn encode(out: &mut Vec<u8>, channel: u16, performative: u64, fields: &[OutValue<'_>], payload: &[u8]) {
    let (start, [high, low]) = (out.len(), channel.to_be_bytes());
    out.extend([0, 0, 0, 0, 2, kind_of(performative), high, low]);
    OutValue::Composite(performative, fields).write(out);
    out.extend_from_slice(payload);
    let size = (out.len() - start) as u32;
    out[start..start + 4].copy_from_slice(&size.to_be_bytes());
}

fn kind_of(performative: u64) -> u8 {
    (performative >= code::SASL_MECHANISMS).into()
}
