//! Encoder for the AMQP types that the gateway writes. No I/O.

/// An AMQP value to encode. Decoded values are of type [`super::value::Value`].
#[derive(Debug, Clone, Copy)]
pub enum OutValue<'a> {
    Null,
    Bool(bool),
    UByte(u8),
    UShort(u16),
    UInt(u32),
    ULong(u64),
    Timestamp(i64),
    Binary(&'a [u8]),
    Str(&'a str),
    Symbol(&'a str),
    /// An array of symbols, each shorter than 256 bytes.
    Symbols(&'a [&'a str]),
    /// Alternating keys and values.
    Map(&'a [OutValue<'a>]),
    /// A described list.
    Composite(u64, &'a [OutValue<'a>]),
    Described(u64, &'a OutValue<'a>),
    /// An already encoded value.
    Raw(&'a [u8]),
}

impl OutValue<'_> {
    pub fn to_vec(self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(&mut out);
        out
    }

    pub fn write(self, out: &mut Vec<u8>) {
        match self {
            OutValue::Null => out.push(0x40),
            OutValue::Bool(value) => out.push(if value { 0x41 } else { 0x42 }),
            OutValue::UByte(number) => out.extend([0x50, number]),
            OutValue::UShort(number) => fixed(out, 0x60, &number.to_be_bytes()),
            OutValue::UInt(number) => fixed(out, 0x70, &number.to_be_bytes()),
            OutValue::ULong(number @ ..256) => out.extend([0x53, number as u8]),
            OutValue::ULong(number) => fixed(out, 0x80, &number.to_be_bytes()),
            OutValue::Timestamp(ms) => fixed(out, 0x83, &ms.to_be_bytes()),
            OutValue::Binary(bytes) => variable(out, 0xa0, bytes),
            OutValue::Str(text) => variable(out, 0xa1, text.as_bytes()),
            OutValue::Symbol(text) => variable(out, 0xa3, text.as_bytes()),
            OutValue::Symbols(symbols) => compound(out, 0xf0, symbols.len(), |out| {
                out.push(0xa3);
                symbols.iter().for_each(|symbol| fixed(out, symbol.len() as u8, symbol.as_bytes()));
            }),
            OutValue::Map(items) => {
                compound(out, 0xd1, items.len(), |out| items.iter().for_each(|item| item.write(out)))
            }
            OutValue::Composite(descriptor, items) => {
                describe(out, descriptor);
                compound(out, 0xd0, items.len(), |out| items.iter().for_each(|item| item.write(out)));
            }
            OutValue::Described(descriptor, value) => {
                describe(out, descriptor);
                value.write(out);
            }
            OutValue::Raw(bytes) => out.extend_from_slice(bytes),
        }
    }
}

fn describe(out: &mut Vec<u8>, descriptor: u64) {
    out.push(0);
    OutValue::ULong(descriptor).write(out);
}

fn fixed(out: &mut Vec<u8>, first: u8, bytes: &[u8]) {
    out.push(first);
    out.extend_from_slice(bytes);
}

fn variable(out: &mut Vec<u8>, short_format: u8, bytes: &[u8]) {
    match u8::try_from(bytes.len()) {
        Ok(size) => out.extend([short_format, size]),
        Err(_) => fixed(out, short_format | 0x10, &(bytes.len() as u32).to_be_bytes()),
    }
    out.extend_from_slice(bytes);
}

fn compound(out: &mut Vec<u8>, format: u8, count: usize, contents: impl FnOnce(&mut Vec<u8>)) {
    fixed(out, format, &[0; 4]);
    let start = out.len();
    out.extend((count as u32).to_be_bytes());
    contents(out);
    let size = (out.len() - start) as u32;
    out[start - 4..start].copy_from_slice(&size.to_be_bytes());
}
