//! Zero-copy decoder for AMQP's type system (part 1 of the standard). Does not allocate, and limits nesting. No I/O.
//!
//! The high nibble of a format code gives the layout, so unknown types can be skipped and passed on:
//!
//! | 0 | 4 to 9 | A, B | C, D | E, F |
//! |---|---|---|---|---|
//! | descriptor, value | 0, 1, 2, 4, 8, 16 bytes | size, bytes | size, count, values | size, count, format code, elements |

use super::code;
use super::error::{Condition, Error};

const MAX_DEPTH: u8 = 32;
/// Limit on zero-width array elements, which cost the gateway nothing but which a consumer has to allocate.
const MAX_EMPTY_ELEMENTS: usize = 256;

/// A well-formed value. Accessors ignore its descriptor and return `None` for a different type.
#[derive(Debug, Clone, Copy)]
pub struct Value<'a> {
    /// The original encoding.
    pub raw: &'a [u8],
    /// The outermost descriptor; `u64::MAX` for an unknown symbol.
    pub descriptor: Option<u64>,
    format: u8,
    data: &'a [u8],
}

impl Default for Value<'_> {
    fn default() -> Self {
        Value { raw: &[0x40], descriptor: None, format: 0x40, data: &[] }
    }
}

impl<'a> Value<'a> {
    /// Consumes the next value from `input` and validates it recursively.
    pub fn read(input: &mut &'a [u8]) -> Result<Value<'a>, Error> {
        split(input).filter(|value| value.check(MAX_DEPTH).is_some()).ok_or_else(|| {
            Condition::Decode.error(format_args!("a value is malformed or nested more than {MAX_DEPTH} deep"))
        })
    }

    /// Returns the value without its outermost descriptor.
    pub fn described(self) -> Value<'a> {
        let Some(mut rest) = self.raw.strip_prefix(&[0]) else { return self };
        split(&mut rest).and_then(|_| split(&mut rest)).unwrap_or_default()
    }

    pub fn is_null(self) -> bool {
        self.format == 0x40
    }

    pub fn boolean(self) -> Option<bool> {
        matches!(self.format, 0x41 | 0x42 | 0x56).then(|| self.format == 0x41 || self.data == [1])
    }

    pub fn is_true(self) -> bool {
        self.boolean() == Some(true)
    }

    /// Reads an integer of any width, or a timestamp.
    pub fn long(self) -> Option<i64> {
        match self.format {
            0x43 | 0x44 | 0x50 | 0x52 | 0x53 | 0x60 | 0x70 | 0x80 => unsigned(self.data).try_into().ok(),
            0x51 | 0x54 | 0x55 | 0x61 | 0x71 | 0x81 | 0x83 => {
                let unused = 64 - 8 * self.data.len();
                Some(((unsigned(self.data) << unused) as i64) >> unused)
            }
            _ => None,
        }
    }

    pub fn uint(self) -> Option<u32> {
        self.long()?.try_into().ok()
    }

    /// Reads a mandatory field.
    pub fn required(self, name: &str) -> Result<u32, Error> {
        self.uint().ok_or_else(|| Condition::InvalidField.error(format_args!("{name} is missing")))
    }

    pub fn float(self) -> Option<f32> {
        (self.format == 0x72).then(|| f32::from_bits(unsigned(self.data) as u32))
    }

    pub fn double(self) -> Option<f64> {
        (self.format == 0x82).then(|| f64::from_bits(unsigned(self.data)))
    }

    pub fn binary(self) -> Option<&'a [u8]> {
        matches!(self.format, 0xa0 | 0xb0).then_some(self.data)
    }

    /// Reads a string or a symbol.
    pub fn text(self) -> Option<&'a str> {
        matches!(self.format, 0xa1 | 0xb1 | 0xa3 | 0xb3).then(|| str::from_utf8(self.data).ok())?
    }

    pub fn string(self) -> Option<&'a str> {
        self.text().filter(|_| matches!(self.format, 0xa1 | 0xb1))
    }

    /// Returns the first fields of a list; missing ones are null.
    pub fn fields<const N: usize>(self) -> [Value<'a>; N] {
        let mut items = self.items();
        std::array::from_fn(|_| items.next().unwrap_or_default())
    }

    /// Returns the entries of a map; a key that is not text is empty.
    pub fn entries(self) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        let mut items = self.items();
        std::iter::from_fn(move || Some((items.next()?.text().unwrap_or(""), items.next()?)))
    }

    pub fn get(self, key: &str) -> Value<'a> {
        self.entries().find(|(known, _)| *known == key).unwrap_or_default().1
    }

    /// Returns whether a field of one or more symbols contains `symbol`.
    pub fn has(self, symbol: &str) -> bool {
        match self.contents() {
            Some((_, [format @ (0xa3 | 0xb3), elements @ ..])) if self.format >= 0xe0 => {
                let mut rest = elements;
                std::iter::from_fn(|| data(*format, &mut rest)).any(|element| element == symbol.as_bytes())
            }
            _ => self.text() == Some(symbol),
        }
    }

    /// Returns the items of a list, or the alternating keys and values of a map.
    pub fn items(self) -> impl Iterator<Item = Value<'a>> {
        let (_, mut rest) = self.contents().filter(|_| self.format < 0xe0).unwrap_or_default();
        std::iter::from_fn(move || split(&mut rest))
    }

    /// Returns the count of a list, map or array, and what follows it.
    fn contents(self) -> Option<(usize, &'a [u8])> {
        let mut rest = (self.format >= 0xc0).then_some(self.data)?;
        Some((length(self.format, &mut rest)?, rest))
    }

    fn check(self, depth: u8) -> Option<()> {
        if self.format < 0xc0 {
            return Some(());
        }
        let ((count, mut rest), depth) = (self.contents()?, depth.checked_sub(1)?);
        let shared = if self.format >= 0xe0 { Some(constructor(&mut rest)?.1) } else { None };
        if matches!(shared, Some(0x40..=0x4f)) {
            return (rest.is_empty() && count <= MAX_EMPTY_ELEMENTS).then_some(());
        }
        // Each iteration consumes at least one byte, so a bogus count cannot prolong the loop.
        for _ in 0..count {
            let format = shared.or_else(|| Some(constructor(&mut rest)?.1))?;
            Value { format, data: data(format, &mut rest)?, ..self }.check(depth)?;
        }
        let is_odd_map = matches!(self.format, 0xc1 | 0xd1) && count % 2 == 1;
        (rest.is_empty() && !is_odd_map).then_some(())
    }
}

fn split<'a>(input: &mut &'a [u8]) -> Option<Value<'a>> {
    let all = *input;
    let (descriptor, format) = constructor(input)?;
    let data = data(format, input)?;
    Some(Value { raw: &all[..all.len() - input.len()], descriptor, format, data })
}

fn constructor(input: &mut &[u8]) -> Option<(Option<u64>, u8)> {
    let mut outermost = None;
    for _ in 0..MAX_DEPTH {
        if let format @ 1.. = *input.split_off_first()? {
            return Some((outermost, format));
        }
        let format = *input.split_off_first()?;
        let name = data(format, input)?;
        outermost.get_or_insert(match format {
            0x44 | 0x53 | 0x80 => unsigned(name),
            0xa3 | 0xb3 => code::SYMBOLS
                .iter()
                .find(|(symbol, _)| symbol.as_bytes() == name)
                .map_or(u64::MAX, |known| known.1),
            _ => return None,
        });
    }
    None
}

fn data<'a>(format: u8, input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let size = match format >> 4 {
        0..=3 => return None,
        4 => 0,
        fixed @ 5..=9 => 1 << (fixed - 5),
        _ => length(format, input)?,
    };
    input.split_off(..size)
}

fn length(format: u8, input: &mut &[u8]) -> Option<usize> {
    let width = if format & 0x10 == 0 { 1 } else { 4 };
    Some(unsigned(input.split_off(..width)?) as usize)
}

fn unsigned(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(mut bytes: &[u8]) -> Option<Value<'_>> {
        Value::read(&mut bytes).ok()
    }

    #[test]
    fn integers_keep_their_sign_at_every_width() {
        let cases: [&[u8]; 5] =
            [b"\x43", b"\x50\xff", b"\x54\xff", b"\x61\xff\xfe", b"\x81\x80\0\0\0\0\0\0\0"];
        assert_eq!(cases.map(|bytes| read(bytes).unwrap().long().unwrap()), [0, 255, -1, -2, i64::MIN]);
    }

    #[test]
    fn a_descriptor_may_be_a_symbol() {
        assert_eq!(read(b"\0\xa3\x0damqp:end:list\x45").unwrap().descriptor, Some(code::END));
    }

    #[test]
    fn inconsistent_sizes_and_counts_are_rejected() {
        let cases: [&[u8]; 5] = [
            b"\xb0\xff\xff\xff\xffx",
            b"\xd0\0\0\0\x05\xff\xff\xff\xff\x40",
            b"\xf0\0\0\0\x05\xff\xff\xff\xff\x40",
            b"\xc1\x02\x01\x40",
            b"\xc0\x03\x01\x40\x40",
        ];
        assert_eq!(cases.map(|bytes| read(bytes).is_some()), [false; 5]);
    }

    #[test]
    fn nesting_is_bounded() {
        let nested = |depth| {
            (0..depth).fold(vec![0x40], |inner, _| [vec![0xc0, inner.len() as u8 + 1, 1], inner].concat())
        };
        assert!(read(&nested(32)).is_some() && read(&nested(33)).is_none());
        assert!(read(&[[0, 0x44].repeat(100_000), vec![0x40]].concat()).is_none());
    }
}
