//! Parser and writer for the `java.util.Properties` text format: `key=value` lines, `#` and `!` comments, `\` escapes
//! and continuation lines.

use std::borrow::Cow;
use std::fmt::Write;

use crate::unknown::critical_key_like;

/// A line that is not a setting.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct SyntaxError {
    /// The line number, starting at 1. For a continued line, the number of its first line.
    pub line: usize,
    /// A description of the error.
    pub problem: &'static str,
}

/// Parses settings that a running server receives, in the order of the text.
///
/// Unlike [`parse_startup`], it rejects a line without a key or without a separator. Such a text may be truncated, and
/// the server has working settings to keep.
///
/// # Errors
/// The first invalid line.
pub fn parse(text: &(impl AsRef<[u8]> + ?Sized)) -> Result<Vec<(String, String)>, SyntaxError> {
    parse_lines(text.as_ref(), |line| match parse_line(line)? {
        (_, None) => Err(NO_SEPARATOR),
        (key, _) if key.is_empty() => Err("no key before the `=`"),
        (key, Some(value)) => Ok((key, value)),
    })
}

/// Parses the file that a server starts with, by the rules of `Properties.load`, in the order of the text.
///
/// The differences from Java all concern mistakes that are hard to see. A byte-order mark and whitespace after a value
/// are ignored, every Unicode space counts as whitespace, and a line that is valid UTF-8 is read as UTF-8. A word
/// without a value is rejected if it is evidently a setting with a wrong or missing separator.
///
/// # Errors
/// The first invalid line.
pub fn parse_startup(bytes: &[u8]) -> Result<Vec<(String, String)>, SyntaxError> {
    parse_lines(bytes, |line| match parse_line(line)? {
        _ if has_full_width_separator(line) => {
            Err("the separator after the key is a full-width character (U+FF1A or U+FF1D); type `=` instead")
        }
        (key, None) if [&key, first_word(&key)].into_iter().any(|key| critical_key_like(key).is_some()) => {
            Err(NO_SEPARATOR)
        }
        (key, value) => Ok((key, value.unwrap_or_default())),
    })
}

/// Returns whether a value ends in what looks like a comment. The format has no comments after a value. A `#` between
/// two ASCII words does not count, because a secret or a path may have one.
pub fn has_trailing_comment(value: &str) -> bool {
    value.match_indices('#').any(|(at, _)| {
        let (before, after) = (value[..at].chars().next_back(), value[at + 1..].chars().next());
        before.is_none_or(char::is_whitespace) || after.is_some_and(|next| !next.is_ascii_graphic())
    })
}

/// Formats settings so that both [`parse`] and Java read them back unchanged.
pub fn write(pairs: &[(String, String)]) -> String {
    let mut text = String::new();
    for (key, value) in pairs {
        escape(&mut text, key, |c| matches!(c, '=' | ':' | ' ' | '#' | '!'));
        text.push('=');
        let blank_at_end = value.len() - value.trim_end_matches(' ').len();
        let (body, end) = value.split_at(value.len() - blank_at_end);
        let leading = body.len() - body.trim_start_matches(' ').len();
        text.push_str(&"\\ ".repeat(leading));
        escape(&mut text, &body[leading..], |_| false);
        text.push_str(&"\\ ".repeat(end.len()));
        text.push('\n');
    }
    text
}

const NO_SEPARATOR: &str = "no `=` between key and value";

fn parse_lines(
    bytes: &[u8],
    parse: impl Fn(&str) -> Result<(String, String), &'static str>,
) -> Result<Vec<(String, String)>, SyntaxError> {
    let mut pairs = Vec::new();
    let mut lines = physical_lines(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)).enumerate();
    while let Some((index, first)) = lines.next() {
        let first = first.trim_start();
        // A lone backslash continues nothing, so the next line may still be a comment.
        if first.is_empty() || first == "\\" || first.starts_with(['#', '!']) {
            continue;
        }
        let mut logical = first.to_owned();
        while ends_with_continuation(&logical) {
            logical.pop();
            logical.push_str(lines.next().unwrap_or_default().1.trim_start());
        }
        // UTF-16 has a zero byte next to every ASCII character.
        let pair = if logical.contains('\0') {
            Err("the file is UTF-16 or binary; save it as UTF-8")
        } else {
            parse(&logical)
        };
        pairs.push(pair.map_err(|problem| SyntaxError { line: index + 1, problem })?);
    }
    Ok(pairs)
}

/// Splits at `\n`, `\r` and `\r\n`. A line that is not UTF-8 is decoded as Latin-1, as Java decodes every line.
fn physical_lines(bytes: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let lines = bytes.split(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    lines.flat_map(|line| line.split(|byte| *byte == b'\r')).map(|line| match std::str::from_utf8(line) {
        Ok(text) => Cow::Borrowed(text),
        Err(_) => line.iter().copied().map(char::from).collect(),
    })
}

fn ends_with_continuation(line: &str) -> bool {
    line.bytes().rev().take_while(|&b| b == b'\\').count() % 2 == 1
}

/// Returns the key, and the value if the line has a separator.
fn parse_line(line: &str) -> Result<(String, Option<String>), &'static str> {
    let Some(end_of_key) = end_of_key(line) else { return Ok((unescape(line)?, None)) };
    let rest = line[end_of_key..].trim_start();
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start();
    Ok((unescape(&line[..end_of_key])?, Some(unescape(trim_end(value))?)))
}

/// Returns the start of a line that can be a key.
fn first_word(line: &str) -> &str {
    line.split(|c: char| !c.is_ascii_alphanumeric() && !['.', '_'].contains(&c)).next().unwrap_or_default()
}

fn has_full_width_separator(line: &str) -> bool {
    // The last two are the same characters in GBK, decoded as Latin-1.
    let (key, separators) = (first_word(line), ["\u{ff1a}", "\u{ff1d}", "\u{a3}\u{ba}", "\u{a3}\u{bd}"]);
    !key.is_empty()
        && separators.iter().any(|separator| line[key.len()..].trim_start().starts_with(separator))
}

// Returns the position of the first unescaped separator.
fn end_of_key(line: &str) -> Option<usize> {
    let mut escaped = false;
    for (at, c) in line.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '=' | ':' => return Some(at),
            c if c.is_whitespace() => return Some(at),
            _ => {}
        }
    }
    None
}

// Trims trailing whitespace, but keeps an escaped whitespace character, which may have several bytes.
fn trim_end(value: &str) -> &str {
    let trimmed = value.trim_end();
    if trimmed.len() < value.len() && ends_with_continuation(trimmed) {
        &value[..value.ceil_char_boundary(trimmed.len() + 1)]
    } else {
        trimmed
    }
}

fn unescape(text: &str) -> Result<String, &'static str> {
    // `\uXXXX` is a UTF-16 code unit, and some characters take two of them.
    let mut units = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let plain = match (c, (c == '\\').then(|| chars.next()).flatten()) {
            (_, Some('u')) => {
                units.push(utf16_unit(&mut chars).ok_or("\\u needs four hexadecimal digits")?);
                continue;
            }
            (_, Some('n')) => '\n',
            (_, Some('t')) => '\t',
            (_, Some('r')) => '\r',
            (_, Some('f')) => '\u{c}',
            (_, Some(other)) | (other, None) => other,
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    Ok(String::from_utf16_lossy(&units))
}

fn utf16_unit(chars: &mut std::str::Chars<'_>) -> Option<u16> {
    (0..4).try_fold(0, |unit, _| Some(unit << 4 | chars.next()?.to_digit(16)? as u16))
}

fn escape(out: &mut String, plain: &str, special: impl Fn(char) -> bool) {
    for c in plain.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if special(c) => {
                out.push('\\');
                out.push(c);
            }
            // Java reads properties as Latin-1 by default, so everything else is escaped.
            c if !c.is_ascii() || c.is_ascii_control() => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    let _ = write!(out, "\\u{unit:04X}");
                }
            }
            c => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_separator_never_leaves_a_setting_at_its_default() {
        let lines: [&[u8]; 6] = [
            b"aclMode\xa3\xbaenforce",
            b"flushDiskType\xa3\xbdSYNC_FLUSH",
            b"flushDiskType-SYNC_FLUSH",
            "aclMode\u{ff1a}enforce #x".as_bytes(),
            "brokerName \u{ff1d} broker-a".as_bytes(),
            "storePathRootDir \u{ff1a} /data/store".as_bytes(),
        ];
        for line in lines {
            assert_eq!(parse_startup(line).map_err(|error| error.line), Err(1), "{}", line.escape_ascii());
        }
        assert!(parse_startup("brokerName=\u{ff1a}".as_bytes()).is_ok());
    }

    fn pair(key: &str, value: &str) -> (String, String) {
        (key.to_owned(), value.to_owned())
    }

    #[test]
    fn lines_are_read_as_java_reads_them() {
        let text = "# a comment\n! another\n\n  brokerName=broker-a  \nlistenPort : 10911\n\
                    namesrvAddr a:1;b:2\nempty=\nlong=one,\\\n   two\npath=C:\\\\store\nname=\\u00e9\\t!\n";
        let expected = [
            pair("brokerName", "broker-a"),
            pair("listenPort", "10911"),
            pair("namesrvAddr", "a:1;b:2"),
            pair("empty", ""),
            pair("long", "one,two"),
            pair("path", "C:\\store"),
            pair("name", "é\t!"),
        ];
        assert_eq!(parse(text).unwrap(), expected);
    }

    /// The expected pairs are those of `Properties.load` in OpenJDK 17.
    #[test]
    fn a_startup_file_follows_every_line_rule_of_java() {
        type Pairs = &'static [(&'static str, &'static str)];
        let cases: [(&[u8], Pairs); 13] = [
            (b"a=1\rb=2\r\nc=3\n\rd=4", &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4")]),
            (b"#\xbc\xaf\xc8\xba\0\xff\na=1", &[("a", "1")]),
            (b"# ends in \x95\\\na=1", &[("a", "1")]),
            (b"a=caf\xe9", &[("a", "caf\u{e9}")]),
            (
                b"<!--\nSee the License\n-->\na=1",
                &[("<!--", ""), ("See", "the License"), ("-->", ""), ("a", "1")],
            ),
            (b"=====\n[broker]", &[("", "===="), ("[broker]", "")]),
            (b"a=1\\\r\n  #2\\\n\nb=3", &[("a", "1#2"), ("b", "3")]),
            (b"\\\n#a=1\nb=2\\", &[("b", "2")]),
            (b"a=1\\\\\nb=2", &[("a", "1\\"), ("b", "2")]),
            (b"\x0c a \t:\x0c = b", &[("a", "= b")]),
            (b"a\\=\\ b\\:=\\q", &[("a= b:", "q")]),
            (b"a=\\u00\\\n e9\\ud83d\\ude00", &[("a", "\u{e9}\u{1f600}")]),
            (b"a = b # c", &[("a", "b # c")]),
        ];
        for (bytes, expected) in cases {
            let expected: Vec<_> = expected.iter().map(|(key, value)| pair(key, value)).collect();
            assert_eq!(parse_startup(bytes), Ok(expected), "{}", bytes.escape_ascii());
        }
    }

    #[test]
    fn a_startup_file_is_rejected_where_java_would_silently_drop_a_setting() {
        let utf16: Vec<u8> = "#c\r\na=1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let cases: [(&[u8], &str); 5] = [
            ("a=1\nlistenPort\u{ff1d}1".as_bytes(), "line 2: the separator after the key is a full-width"),
            ("brokerName\u{ff1a}a".as_bytes(), "line 1: the separator after the key is a full-width"),
            (b"flushDiskType\nSYNC_FLUSH", "line 1: no `=` between key and value"),
            (&utf16, "line 2: the file is UTF-16"),
            (&[b"\xff\xfe", &utf16[..]].concat(), "line 1: the file is UTF-16"),
        ];
        for (bytes, expected) in cases {
            let error = parse_startup(bytes).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn a_trailing_comment_is_told_from_a_hash_inside_a_word() {
        for value in ["a # master", "a\t#master", "a# master", "a#主节点", "# none"] {
            assert!(has_trailing_comment(value), "{value}");
        }
        for value in ["a", "", "s3c#ret", "secret#"] {
            assert!(!has_trailing_comment(value), "{value}");
        }
    }

    #[test]
    fn a_byte_order_mark_does_not_hide_the_first_key() {
        assert_eq!(
            parse("\u{feff}brokerClusterName=Orders\n").unwrap(),
            [pair("brokerClusterName", "Orders")]
        );
    }

    #[test]
    fn syntax_error_reports_the_line_number() {
        let cases = [
            ("a=1\nlistenPort\n", 2, "no `=` between key and value"),
            ("=1", 1, "no key before the `=`"),
            ("a=\\u00g1", 1, "\\u needs four hexadecimal digits"),
            ("a=\\u00", 1, "\\u needs four hexadecimal digits"),
            ("a=\\u+123", 1, "\\u needs four hexadecimal digits"),
        ];
        for (text, line, problem) in cases {
            assert_eq!(parse(text), Err(SyntaxError { line, problem }), "{text}");
        }
    }

    #[test]
    fn written_properties_round_trip() {
        let pairs = [
            pair("plain", "a=b:c #d"),
            pair("odd key=:", "  blanks around  "),
            pair("lines", "one\ntwo\r\n\ttab"),
            pair("unicode", "é 漢 😀 \u{1}"),
            pair("backslash", "C:\\store\\"),
            pair("blanks", "   "),
            pair("empty", ""),
        ];
        assert_eq!(parse(&write(&pairs)).unwrap(), pairs);
    }

    #[test]
    fn escaped_multibyte_space_at_the_end_of_a_value_is_kept() {
        assert_eq!(parse("a=b\\\u{3000} "), Ok(vec![("a".to_owned(), "b\u{3000}".to_owned())]));
    }
}
