//! The fast path for JSON headers. One pass reads the fixed fields, and rewrites the custom fields as the entries of a
//! binary header, with their escapes resolved. Later steps therefore neither parse JSON nor allocate.
//!
//! It accepts what Java and Go clients write: no white space, known keys in any order, and strings as custom values.
//! For everything else, malformed text included, it returns `None`, and the general parser in `header.rs` decides.

use std::borrow::Cow;

use crate::header::{ExtFields, Header, LANGUAGE_JAVA, Serialization, language_byte};

/// Strings are scanned and copied a word at a time. Most have under 16 bytes, too few for a call of `memchr` to pay.
const WORD: usize = 8;

/// Decodes a header. Its custom fields borrow from `entries`, whose content is overwritten.
// Inlined into a connection's loop, it takes about 5 % more instructions.
#[inline(never)]
pub(crate) fn decode<'a>(text: &'a [u8], entries: &'a mut Vec<u8>) -> Option<Header<'a>> {
    if !text.is_ascii() && str::from_utf8(text).is_err() {
        return None;
    }
    // An entry is never longer than its JSON form. The last word that is copied may overhang.
    if entries.len() < text.len() + WORD {
        entries.resize(text.len() + WORD, 0);
    }
    let (mut code, mut flag, mut opaque, mut version) = (None, None, None, None);
    let (mut language, mut remark, mut entries_len) = (None, None, None);
    let mut input = Input(text);
    input.expect(b"{")?;
    loop {
        let is_first = if input.skip(b"\"code\":") {
            code.replace(input.number()?).is_none()
        } else if input.skip(b"\"extFields\":{") {
            entries_len.replace(input.copy_fields(entries)?).is_none()
        } else if input.skip(b"\"flag\":") {
            flag.replace(input.number()?).is_none()
        } else if input.skip(b"\"language\":\"") {
            let byte =
                if input.skip(b"JAVA\"") { LANGUAGE_JAVA } else { language_byte(input.plain_string()?) };
            language.replace(byte).is_none()
        } else if input.skip(b"\"opaque\":") {
            opaque.replace(input.number()?).is_none()
        } else if input.skip(b"\"version\":") {
            version.replace(input.number()?).is_none()
        } else if input.skip(b"\"remark\":\"") {
            remark.replace(input.plain_string()?).is_none()
        } else {
            input.skip(b"\"serializeTypeCurrentRPC\":\"JSON\"")
        };
        if !is_first {
            return None;
        }
        if !input.skip(b",") {
            break;
        }
    }
    (input.0 == b"}").then(|| Header {
        code: code.unwrap_or(0),
        language: language.unwrap_or(LANGUAGE_JAVA),
        version: version.unwrap_or(0),
        opaque: opaque.unwrap_or(0),
        flag: flag.unwrap_or(0),
        remark: remark.map(Cow::Borrowed),
        ext: entries_len.map_or(ExtFields::None, |len| ExtFields::Binary(&entries[..len])),
        serialization: Serialization::Json,
    })
}

/// The text that has not been read yet.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    /// Advances past `literal` if it comes next, and returns whether it did.
    #[inline(always)]
    fn skip<const N: usize>(&mut self, literal: &[u8; N]) -> bool {
        let rest = self.0.split_first_chunk().filter(|(next, _)| *next == literal);
        rest.map(|(_, rest)| self.0 = rest).is_some()
    }

    #[inline(always)]
    fn expect<const N: usize>(&mut self, literal: &[u8; N]) -> Option<()> {
        self.skip(literal).then_some(())
    }

    /// Reads an integer in its shortest form.
    #[inline(always)]
    fn number(&mut self) -> Option<i32> {
        if self.skip(b"0") {
            return Some(0);
        }
        let sign = if self.skip(b"-") { -1 } else { 1 };
        let [b'1'..=b'9', ..] = self.0 else { return None };
        let mut number = 0;
        while let [digit @ b'0'..=b'9', rest @ ..] = self.0
            && number <= i64::from(i32::MAX)
        {
            (number, self.0) = (number * 10 + i64::from(digit - b'0'), rest);
        }
        (sign * number).try_into().ok()
    }

    /// Reads the rest of a string that has no escapes, and its closing quote.
    fn plain_string(&mut self) -> Option<&'a str> {
        let text = self.0.split_off(..self.0.iter().position(|byte| needs_escape(*byte))?)?;
        self.expect(b"\"")?;
        str::from_utf8(text).ok()
    }

    /// Reads the rest of an object of strings, and writes its entries to the start of `out`. Returns their length.
    #[inline(always)]
    fn copy_fields(&mut self, out: &mut [u8]) -> Option<usize> {
        if self.skip(b"}") {
            return Some(0);
        }
        let (read, written) = copy_fields(self.0, out)?;
        self.0 = self.0.get(read as usize..)?;
        Some(written as usize)
    }
}

/// Positions in the text and in the entries. Adding to a widened `u32` cannot overflow, which halves the bounds checks.
type Positions = (u32, u32);

#[inline(always)]
fn copy_fields(text: &[u8], out: &mut [u8]) -> Option<Positions> {
    let (mut from, mut to) = (0, 0);
    loop {
        let word = word_at(text, from);
        let key_end;
        if let [b'"', letter @ b'a'..=b'z', b'"', b':', b'"', ..] = word {
            // The fields of a send have one-letter names.
            put(out, to, [0, 1, letter])?;
            (from, key_end) = (from + 5, to + 3);
        } else {
            (word[0] == b'"').then_some(())?;
            (from, key_end) = copy_string(text, out, (from + 1, to + 2))?;
            put(out, to, i16::try_from(key_end - to - 2).ok()?.to_be_bytes())?;
            word_at(text, from).starts_with(b":\"").then_some(())?;
            from += 2;
        }
        (from, to) = copy_string(text, out, (from, key_end + 4))?;
        put(out, key_end, (to - key_end - 4).to_be_bytes())?;
        let next = *text.get(from as usize)?;
        from += 1;
        if next != b',' {
            return (next == b'}').then_some((from, to));
        }
    }
}

/// Copies the value of a string whose opening quote has been read. Returns the positions after it.
#[inline(always)]
fn copy_string(text: &[u8], out: &mut [u8], (mut from, mut to): Positions) -> Option<Positions> {
    loop {
        let word = word_at(text, from);
        put(out, to, word)?;
        let plain = plain_prefix(word);
        if plain == WORD {
            (from, to) = (from + WORD as u32, to + WORD as u32);
            continue;
        }
        (from, to) = (from + plain as u32, to + plain as u32);
        if (u64::from_le_bytes(word) >> (plain * 8)) as u8 == b'"' {
            return Some((from + 1, to));
        }
        (from, to) = match word_at(text, from) {
            // The separators of a message's properties.
            [b'\\', b'u', b'0', b'0', b'0', digit @ b'1'..=b'2', ..] => {
                put(out, to, [digit - b'0'])?;
                (from + 6, to + 1)
            }
            escape => copy_escape(escape, out, (from, to))?,
        };
    }
}

/// Resolves an escape sequence, other than a surrogate pair.
#[inline(never)]
fn copy_escape(word: [u8; WORD], out: &mut [u8], (from, to): Positions) -> Option<Positions> {
    let (character, len) = match word {
        [b'\\', b'u', digits @ .., _, _] => {
            let add = |code, digit: &u8| Some(code * 16 + char::from(*digit).to_digit(16)?);
            (char::from_u32(digits.iter().try_fold(0, add)?)?, 6)
        }
        [b'\\', itself @ (b'"' | b'\\' | b'/'), ..] => (itself.into(), 2),
        [b'\\', b'n', ..] => ('\n', 2),
        [b'\\', b'r', ..] => ('\r', 2),
        [b'\\', b't', ..] => ('\t', 2),
        _ => return None,
    };
    let mut bytes = [0; 4];
    let written = character.encode_utf8(&mut bytes).len() as u32;
    put(out, to, bytes).map(|()| (from + len, to + written))
}

/// Returns the word at a position. Past the end of the text it has zeros, which no string may contain.
#[inline(always)]
fn word_at(text: &[u8], at: u32) -> [u8; WORD] {
    #[cold]
    fn padded(text: &[u8], at: usize) -> [u8; WORD] {
        std::array::from_fn(|index| text.get(at + index).copied().unwrap_or(0))
    }
    let at = at as usize;
    text.get(at..at + WORD).and_then(|word| word.try_into().ok()).unwrap_or_else(|| padded(text, at))
}

#[inline(always)]
fn put<const N: usize>(out: &mut [u8], at: u32, bytes: [u8; N]) -> Option<()> {
    out.get_mut(at as usize..at as usize + N).map(|out| out.copy_from_slice(&bytes))
}

#[inline(always)]
pub(crate) fn needs_escape(byte: u8) -> bool {
    byte < 0x20 || byte == b'"' || byte == b'\\'
}

/// Returns how many bytes precede the first one that [`needs_escape`].
#[inline(always)]
pub(crate) fn plain_prefix(word: [u8; WORD]) -> usize {
    const EACH: u64 = 0x0101_0101_0101_0101;
    let word = u64::from_le_bytes(word);
    // Flipping bit 1 moves the quote to 0x20, next to the control characters. A byte below the subtrahend gets its top
    // bit set. A borrow can mark further bytes, but only after the first match.
    let is_low = (word ^ (EACH * 2)).wrapping_sub(EACH * 0x21);
    let is_backslash = (word ^ (EACH * u64::from(b'\\'))).wrapping_sub(EACH);
    ((is_low | is_backslash) & !word & (EACH * 0x80)).trailing_zeros() as usize / 8
}

#[cfg(test)]
mod tests {
    use testkit::campaign::Seeds;
    use testkit::random::Random;

    use super::*;
    use crate::header;

    /// The send of a Java client and the pull of a Go client.
    const SAMPLES: [&str; 2] = [
        r#"{"code":310,"extFields":{"a":"P","b":"订单","c":"TBW102","d":"4","e":"0","f":"0","g":"1700000000000","h":"0","i":"UNIQ_KEY\u00017F000001\u0002WAIT\u0001true\u0002","j":"0","k":"false","m":"false","n":"broker-a"},"flag":0,"language":"JAVA","opaque":-7,"serializeTypeCurrentRPC":"JSON","version":479}"#,
        r#"{"code":11,"language":"GO","version":317,"opaque":2147483647,"flag":0,"remark":"","extFields":{"subscription":"a \u003e 1","topic":"T"}}"#,
    ];

    fn describe(header: &Header<'_>) -> String {
        let mut fields = Vec::new();
        header.ext.visit_raw(|name, value| fields.push((name.to_vec(), value.bytes().to_vec())));
        format!("{:?} {fields:?}", Header { ext: ExtFields::None, ..header.clone() })
    }

    /// Returns whether the fast path accepted the text, and checks that the general parser then agrees.
    fn is_accepted(text: &[u8], entries: &mut Vec<u8>) -> bool {
        let Some(fast) = decode(text, entries) else { return false };
        let general = header::decode(Serialization::Json, text).map(|header| describe(&header));
        assert_eq!(Ok(describe(&fast)), general, "{}", text.escape_ascii());
        true
    }

    fn random_header(random: &mut Random) -> String {
        let number = |random: &mut Random| {
            let edges =
                ["0", "-0", "01", "1.0", "1e2", "2147483647", "2147483648", "-2147483648", "-2147483649"];
            let any = (random.bits() as i32 >> random.below(32)).to_string();
            if random.one_in(12) { random.pick(&edges).to_string() } else { any }
        };
        let string = |random: &mut Random| -> String {
            let usual = [
                "a",
                "i",
                "topic",
                "0123456789",
                " !",
                "é",
                "消",
                "😀",
                "\\u0001",
                "\\u0002",
                "\\\"",
                "\\\\",
            ];
            let rare = [
                "\\/",
                "\\n",
                "\\r",
                "\\t",
                "\\b",
                "\\u0000",
                "\\u00E9",
                "\\u6d88",
                "\\ud83d\\ude00",
                "\\ud83d",
            ];
            let pieces = (0..random.below(5))
                .map(|_| if random.one_in(12) { *random.pick(&rare) } else { *random.pick(&usual) });
            format!("\"{}\"", pieces.collect::<String>())
        };
        let fields = Vec::from_iter((0..random.below(6)).map(|_| {
            let value = if random.one_in(40) { number(random) } else { string(random) };
            format!("{}:{value}", string(random))
        }));
        let mut members = vec![
            format!("\"extFields\":{{{}}}", fields.join(",")),
            format!("\"language\":{}", random.pick(&["\"JAVA\"", "\"GO\"", "\"JAVAC\"", "\"\""])),
            "\"serializeTypeCurrentRPC\":\"JSON\"".to_owned(),
        ];
        members
            .extend(["code", "flag", "opaque", "version"].map(|key| format!("\"{key}\":{}", number(random))));
        members.extend(random.one_in(4).then(|| format!("\"remark\":{}", string(random))));
        members.extend(random.one_in(20).then(|| random.pick(&members).clone()));
        members.retain(|_| !random.one_in(10));
        members.sort_by_cached_key(|_| random.bits());
        format!("{{{}}}", members.join(","))
    }

    #[test]
    fn headers_of_real_clients_take_the_fast_path() {
        for sample in SAMPLES {
            assert!(is_accepted(sample.as_bytes(), &mut Vec::new()), "{sample}");
        }
    }

    #[test]
    fn both_parsers_agree_on_random_headers() {
        Seeds::new(0..1, 100).run(compare_random_headers);
    }

    fn compare_random_headers(seed: u64) {
        let (mut accepted, mut entries) = (0, Vec::new());
        for index in 0..20_000 {
            let mut random = Random::new(seed.wrapping_mul(20_000).wrapping_add(index));
            let mut text = random_header(&mut random).into_bytes();
            if random.one_in(3) {
                let at = random.below(text.len());
                text.splice(at..at + random.below(2_usize), random.one_of(b"\"\\,:{}0u \0\xff"));
            }
            // An empty buffer has no spare room from earlier headers.
            entries.truncate(if random.one_in(2) { 0 } else { usize::MAX });
            accepted += usize::from(is_accepted(&text, &mut entries));
        }
        assert!((6_000..16_000).contains(&accepted), "both paths must be exercised: {accepted}");
    }

    #[test]
    fn both_parsers_agree_on_any_byte_at_any_position_and_any_truncation() {
        for sample in SAMPLES.map(str::as_bytes) {
            for at in 0..sample.len() {
                assert!(!is_accepted(&sample[..at], &mut Vec::new()));
                for byte in 0..=u8::MAX {
                    is_accepted(&[&sample[..at], &[byte], &sample[at + 1..]].concat(), &mut Vec::new());
                }
            }
        }
    }

    #[test]
    fn a_name_too_long_for_a_binary_entry_is_left_to_the_general_parser() {
        let header = |len| format!(r#"{{"extFields":{{"{}":"v"}}}}"#, "k".repeat(len));
        let accepted = [32_767, 32_768].map(|len| is_accepted(header(len).as_bytes(), &mut Vec::new()));
        assert_eq!(accepted, [true, false]);
    }
}
