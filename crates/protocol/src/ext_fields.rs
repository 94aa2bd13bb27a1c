//! The raw custom fields of a header, in both encodings. They are visited in one pass, without building a map or
//! decoding unused values.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};

use crate::header::HeaderDecodeError;

/// The custom fields of a header, not yet interpreted.
#[derive(Clone, Copy, Default)]
pub enum ExtFields<'a> {
    /// The header has none (`extFields` absent).
    #[default]
    None,
    /// The text of a JSON object, known to be well formed.
    Json(&'a str),
    /// The entries of a binary header, or those of a JSON header that the fast path has rewritten. Their lengths are
    /// known to be right.
    Binary(&'a [u8]),
}

/// The raw value of a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldValue<'a> {
    /// Text from the general JSON parser.
    Text(Cow<'a, str>),
    /// Bytes of a binary entry, not yet known to be text.
    Bytes(&'a [u8]),
}

impl<'a> FieldValue<'a> {
    /// Returns the text; `None` if it is not UTF-8.
    #[inline]
    pub fn text(self) -> Option<Cow<'a, str>> {
        match self {
            FieldValue::Text(text) => Some(text),
            FieldValue::Bytes(bytes) => std::str::from_utf8(bytes).ok().map(Cow::Borrowed),
        }
    }

    /// Creates a value that borrows `text`.
    pub fn of(text: &'a str) -> FieldValue<'a> {
        FieldValue::Text(Cow::Borrowed(text))
    }

    /// Returns the bytes.
    pub fn bytes(&self) -> &[u8] {
        match self {
            FieldValue::Text(text) => text.as_bytes(),
            FieldValue::Bytes(bytes) => bytes,
        }
    }

    /// Parses the value as a decimal integer. Returns `None` if it is invalid or out of range.
    #[inline(always)]
    pub fn int(&self) -> Option<i64> {
        match self.bytes() {
            // Fast path: most numbers in a send have one digit.
            [digit @ b'0'..=b'9'] => Some(i64::from(digit - b'0')),
            bytes => Self::parse_int(bytes),
        }
    }

    fn parse_int(bytes: &[u8]) -> Option<i64> {
        let (negative, digits) = match bytes {
            [b'-', digits @ ..] => (true, digits),
            [b'+', digits @ ..] => (false, digits),
            digits => (false, digits),
        };
        // Nineteen digits fit 64 bits without a sign.
        if digits.is_empty() || digits.len() > 19 {
            return None;
        }
        let (eights, rest) = digits.as_chunks();
        let mut number = 0;
        for digits in eights {
            number = number * 100_000_000 + eight_digits(*digits)?;
        }
        for digit in rest {
            number = number * 10 + u64::from(char::from(*digit).to_digit(10)?);
        }
        if negative { 0i64.checked_sub_unsigned(number) } else { number.try_into().ok() }
    }

    /// Returns whether the value is `true` in any letter case, as in Java, or `1`, as older C++ clients write it. Java
    /// reads `1` as false and stores their batches as one unreadable message.
    #[inline]
    pub fn is_true(&self) -> bool {
        self.bytes() == b"1" || self.bytes().eq_ignore_ascii_case(b"true")
    }
}

/// Parses eight decimal digits at once in a `u64` (SWAR). Speeds up the timestamp that every send has.
fn eight_digits(digits: [u8; 8]) -> Option<u64> {
    const EACH: u64 = 0x0101_0101_0101_0101;
    let values = u64::from_le_bytes(digits) ^ (EACH * u64::from(b'0'));
    // A byte above 9 has its top bit set, either already or after the addition.
    if (values | values.wrapping_add(EACH * (0x80 - 10))) & (EACH * 0x80) != 0 {
        return None;
    }
    let pairs = (values * 10 + (values >> 8)) & 0x00FF_00FF_00FF_00FF;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_FFFF_0000_FFFF;
    Some((fours & 0xFFFF) * 10_000 + (fours >> 32))
}

impl<'a> ExtFields<'a> {
    /// Calls `each` for every field in the order of the wire, names as bytes. Values that JSON writes as numbers or
    /// booleans arrive as their text; nulls are skipped, as Java never writes them.
    pub fn visit_raw(&self, mut each: impl FnMut(&[u8], FieldValue<'a>)) {
        match *self {
            ExtFields::None => {}
            ExtFields::Json(text) => {
                // Checked when the header was decoded, so it cannot fail here.
                let _ = visit_json(text, |key, value| each(key.as_bytes(), FieldValue::Text(value)));
            }
            ExtFields::Binary(_) => {
                self.binary_entries().for_each(|(key, value)| each(key, FieldValue::Bytes(value)));
            }
        }
    }

    /// Returns the names and values of [`ExtFields::Binary`], and nothing for the other variants.
    pub(crate) fn binary_entries(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        let mut left = match *self {
            ExtFields::Binary(bytes) => bytes,
            _ => &[],
        };
        std::iter::from_fn(move || {
            let (key, value, rest) = binary_entry(left)?;
            left = rest;
            Some((key, value))
        })
    }

    /// Calls `each` for every field that is text.
    pub fn visit(&self, mut each: impl FnMut(&str, Cow<'a, str>)) {
        self.visit_raw(|key, value| {
            if let (Ok(key), Some(value)) = (std::str::from_utf8(key), value.text()) {
                each(key, value);
            }
        });
    }

    /// Returns one field by name. Each call visits all fields, so use a typed header to read several.
    pub fn get(&self, name: &str) -> Option<Cow<'a, str>> {
        let mut found = None;
        self.visit_raw(|key, value| {
            if key == name.as_bytes()
                && let Some(value) = value.text()
            {
                found = Some(value);
            }
        });
        found
    }
}

impl fmt::Debug for ExtFields<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        self.visit(|key, value| {
            map.entry(&key, &value);
        });
        map.finish()
    }
}

/// Splits one entry off a block; `None` at its end, or where a length points outside.
#[inline(always)]
fn binary_entry(bytes: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let (key_len, rest) = bytes.split_first_chunk::<2>()?;
    let (key, rest) = rest.split_at_checked(i16::from_be_bytes(*key_len).try_into().ok()?)?;
    let (value_len, rest) = rest.split_first_chunk::<4>()?;
    let (value, rest) = rest.split_at_checked(i32::from_be_bytes(*value_len).try_into().ok()?)?;
    Some((key, value, rest))
}

/// Fast path of [`binary_entry`] for one-letter names, which sends use. All offsets are then fixed.
#[inline(always)]
pub(crate) fn letter_entry(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (head, rest) = bytes.split_first_chunk::<7>()?;
    let (key_len, value_len) = (head.first_chunk()?, head.last_chunk()?);
    if *key_len != 1u16.to_be_bytes() {
        return None;
    }
    // Read as unsigned, a negative length exceeds any header.
    let (value, rest) = rest.split_at_checked(u32::from_be_bytes(*value_len) as usize)?;
    Some((head[2], value, rest))
}

/// Checks that all lengths of a block are right.
pub(crate) fn check_binary_entries(mut bytes: &[u8]) -> Result<(), HeaderDecodeError> {
    while let Some((_, _, rest)) = letter_entry(bytes) {
        bytes = rest;
    }
    while !bytes.is_empty() {
        (_, _, bytes) =
            binary_entry(bytes).ok_or(HeaderDecodeError::Length("ext field", bytes.len() as i64))?;
    }
    Ok(())
}

/// A string that borrows from the text unless it holds escapes.
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct CowStr<'a>(#[serde(borrow)] pub Cow<'a, str>);

/// A field's value: text, or a scalar turned into its text, or null.
struct ExtValue<'a>(Option<Cow<'a, str>>);

impl<'de: 'a, 'a> Deserialize<'de> for ExtValue<'a> {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        struct V;
        impl<'de> Visitor<'de> for V {
            type Value = ExtValue<'de>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string, number, boolean or null")
            }
            fn visit_borrowed_str<E>(self, v: &'de str) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Borrowed(v))))
            }
            fn visit_str<E>(self, v: &str) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Owned(v.to_owned()))))
            }
            fn visit_i64<E>(self, v: i64) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Owned(v.to_string()))))
            }
            fn visit_u64<E>(self, v: u64) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Owned(v.to_string()))))
            }
            fn visit_f64<E>(self, v: f64) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Owned(v.to_string()))))
            }
            fn visit_bool<E>(self, v: bool) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(Some(Cow::Borrowed(if v { "true" } else { "false" }))))
            }
            fn visit_unit<E>(self) -> Result<ExtValue<'de>, E> {
                Ok(ExtValue(None))
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<ExtValue<'de>, A::Error> {
                while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
                Ok(ExtValue(None))
            }
            fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut seq: A) -> Result<ExtValue<'de>, A::Error> {
                while seq.next_element::<IgnoredAny>()?.is_some() {}
                Ok(ExtValue(None))
            }
        }
        d.deserialize_any(V)
    }
}

/// Calls `each` for every field of the JSON object `text` that has a scalar value.
pub(crate) fn visit_json<'a>(text: &'a str, each: impl FnMut(&str, Cow<'a, str>)) -> serde_json::Result<()> {
    serde_json::Deserializer::from_str(text).deserialize_map(FieldVisitor(each))
}

struct FieldVisitor<F>(F);

impl<'de, F: FnMut(&str, Cow<'de, str>)> Visitor<'de> for FieldVisitor<F> {
    type Value = ();
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of strings")
    }
    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<CowStr<'de>>()? {
            if let ExtValue(Some(value)) = map.next_value::<ExtValue<'de>>()? {
                (self.0)(&key.0, value);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::header::{Serialization, decode};

    #[test]
    fn numbers_are_read_within_their_limits() {
        let int = |text: &str| FieldValue::Bytes(text.as_bytes()).int();
        for n in [0, 7, -1, i64::MAX, i64::MIN] {
            assert_eq!(int(&n.to_string()), Some(n));
        }
        assert_eq!(int("+5"), Some(5));
        for bad in [
            "",
            "-",
            "1a",
            " 1",
            "9223372036854775808",
            "-9223372036854775809",
            "99999999999999999999",
            "1.0",
        ] {
            assert_eq!(int(bad), None, "{bad}");
        }
    }

    #[test]
    fn any_byte_at_any_place_of_a_long_number_is_read_as_the_standard_library_does() {
        for (at, byte) in (0..18).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut text = *b"198765432109876543";
            text[at] = byte;
            let expected = std::str::from_utf8(&text).ok().and_then(|text| text.parse().ok());
            assert_eq!(FieldValue::Bytes(&text).int(), expected, "{text:?}");
        }
    }

    #[test]
    fn non_utf8_field_is_treated_as_absent() {
        let header: &[u8] =
            &[0, 11, 0, 1, 223, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 1, b'a', 0, 0, 0, 1, 0xff];
        let h = decode(Serialization::Binary, header).unwrap();
        assert_eq!(h.ext.get("a"), None);
    }
}
