//! Encodes AMQP 1.0 values and frames by hand, for tests that need more control than a JMS client gives.

pub const NULL: &[u8] = b"\x40";
pub const YES: &[u8] = b"\x41";
pub const NO: &[u8] = b"\x42";
pub const ZERO: &[u8] = b"\x43";
pub const ONE: &[u8] = b"\x52\x01";
pub const TWO: &[u8] = b"\x52\x02";
pub const MANY: &[u8] = b"\x52\xff";

pub fn attach(name: &str, handle: &[u8], role: &[u8], source: &[u8], target: &[u8]) -> Vec<u8> {
    frame(0, &list(0x12, &[&text(name), handle, role, NULL, NULL, source, target, NULL, NULL, ZERO]))
}

pub fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32 + 8).to_be_bytes(), &[2, kind, 0, 0], body].concat()
}

pub fn list(descriptor: u8, fields: &[&[u8]]) -> Vec<u8> {
    let all = fields.concat();
    [
        &[0, 0x53, descriptor, 0xd0],
        &(all.len() as u32 + 4).to_be_bytes(),
        &[0, 0, 0, fields.len() as u8],
        &all[..],
    ]
    .concat()
}

pub fn value(inner: &[u8]) -> Vec<u8> {
    [b"\0\x53\x77", inner].concat()
}

pub fn text(text: &str) -> Vec<u8> {
    [&[0xa1, text.len() as u8], text.as_bytes()].concat()
}
