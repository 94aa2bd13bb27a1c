//! Parser and writer for the `java.util.Properties` text format: `key=value` lines, `#` and `!` comments, `\` escapes
//! and continuation lines.

use std::fmt::Write;

use crate::encoding::Decoded;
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

/// Parses settings that a running server receives, in the order of the text. The bytes are decoded as a file is.
///
/// Unlike [`parse_startup`], it rejects a line without a key or without a separator. Such a text may be truncated, and
/// the server has working settings to keep.
///
/// # Errors
/// The first invalid line.
pub fn parse(bytes: &(impl AsRef<[u8]> + ?Sized)) -> Result<Vec<(String, String)>, SyntaxError> {
    parse_lines(bytes.as_ref(), |line| match parse_line(line)? {
        (_, None) => Err(NO_SEPARATOR),
        (key, _) if key.is_empty() => Err("no key before the `=`"),
        (key, Some(value)) => Ok((key, value)),
    })
}

/// Parses the file that a server starts with, by the rules of `Properties.load`, in the order of the text.
///
/// The differences from Java all concern mistakes that are hard to see. Whitespace after a value is ignored, and every
/// Unicode space counts as whitespace. A word without a value is rejected if it is evidently a setting with a wrong or
/// missing separator.
///
/// # Errors
/// The first invalid line.
pub fn parse_startup(bytes: &(impl AsRef<[u8]> + ?Sized)) -> Result<Vec<(String, String)>, SyntaxError> {
    parse_lines(bytes.as_ref(), |line| match parse_line(line)? {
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
    trailing_comment_at(value).is_some()
}

fn trailing_comment_at(text: &str) -> Option<usize> {
    text.match_indices('#').map(|(at, _)| at).find(|&at| {
        let before = text[..at].chars().next_back();
        let after = text[at + 1..].chars().next();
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

/// Comments may be in any encoding, because many files for Apache RocketMQ have them in GBK.
fn parse_lines(
    bytes: &[u8],
    parse: impl Fn(&str) -> Result<(String, String), &'static str>,
) -> Result<Vec<(String, String)>, SyntaxError> {
    let decoded = Decoded::new(bytes);
    let mut pairs = Vec::new();
    let mut lines = decoded.text.lines().flat_map(|line| line.split('\r')).enumerate();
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
        // A comment after a value is reported later, and only if its setting has an effect.
        let setting = &logical[..trailing_comment_at(&logical).unwrap_or(logical.len())];
        // UTF-16 without a byte order mark is valid UTF-8, in which every key would be unknown.
        let pair = if logical.contains('\0') {
            Err("the file is binary, or UTF-16 without a byte order mark; save it as UTF-8")
        } else if decoded.is_damaged(setting) {
            Err("it is not valid UTF-8; save the file as UTF-8")
        } else {
            parse(&logical)
        };
        pairs.push(pair.map_err(|problem| SyntaxError { line: index + 1, problem })?);
    }
    Ok(pairs)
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
    let key = first_word(line);
    !key.is_empty() && line[key.len()..].trim_start().starts_with(['\u{ff1a}', '\u{ff1d}'])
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
        let lines = [
            "aclMode\u{ff1a}enforce",
            "flushDiskType\u{ff1d}SYNC_FLUSH",
            "flushDiskType-SYNC_FLUSH",
            "aclMode\u{ff1a}enforce #x",
            "brokerName \u{ff1d} broker-a",
            "storePathRootDir \u{ff1a} /data/store",
        ];
        for line in lines {
            assert_eq!(parse_startup(line).map_err(|error| error.line), Err(1), "{line}");
        }
        assert!(parse_startup("brokerName=\u{ff1a}").is_ok());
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
        let cases: [(&str, Pairs); 13] = [
            ("a=1\rb=2\r\nc=3\n\rd=4", &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4")]),
            ("#集群\0\na=1", &[("a", "1")]),
            ("# ends in 表\\\na=1", &[("a", "1")]),
            ("a=caf\u{e9}", &[("a", "caf\u{e9}")]),
            (
                "<!--\nSee the License\n-->\na=1",
                &[("<!--", ""), ("See", "the License"), ("-->", ""), ("a", "1")],
            ),
            ("=====\n[broker]", &[("", "===="), ("[broker]", "")]),
            ("a=1\\\r\n  #2\\\n\nb=3", &[("a", "1#2"), ("b", "3")]),
            ("\\\n#a=1\nb=2\\", &[("b", "2")]),
            ("a=1\\\\\nb=2", &[("a", "1\\"), ("b", "2")]),
            ("\x0c a \t:\x0c = b", &[("a", "= b")]),
            ("a\\=\\ b\\:=\\q", &[("a= b:", "q")]),
            ("a=\\u00\\\n e9\\ud83d\\ude00", &[("a", "\u{e9}\u{1f600}")]),
            ("a = b # c", &[("a", "b # c")]),
        ];
        for (text, expected) in cases {
            let expected: Vec<_> = expected.iter().map(|(key, value)| pair(key, value)).collect();
            assert_eq!(parse_startup(text), Ok(expected), "{text:?}");
        }
    }

    #[test]
    fn a_startup_file_is_rejected_where_java_would_silently_drop_a_setting() {
        let cases: [(&str, &str); 4] = [
            ("a=1\nlistenPort\u{ff1d}1", "line 2: the separator after the key is a full-width"),
            ("brokerName\u{ff1a}a", "line 1: the separator after the key is a full-width"),
            ("flushDiskType\nSYNC_FLUSH", "line 1: no `=` between key and value"),
            ("a\0=\x001\0", "line 1: the file is binary, or UTF-16 without a byte order mark"),
        ];
        for (text, expected) in cases {
            let error = parse_startup(text).unwrap_err().to_string();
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
    fn invalid_bytes_are_allowed_only_in_comments() {
        let expected = SyntaxError { line: 2, problem: "it is not valid UTF-8; save the file as UTF-8" };
        for bytes in [&b"a=1\nb=caf\xe9"[..], b"a=1\naclMode\xa3\xbaenforce", b"a=1\nb=\\\n\xbc\xaf"] {
            assert_eq!(parse_startup(bytes).unwrap_err(), expected);
            assert_eq!(parse(bytes).unwrap_err(), expected);
        }

        for bytes in [&b"#\xbc\xaf\xc8\xba\0\xff\na=1"[..], b"# ends in \x95\\\na=1", b"! \xe9\ra=1"] {
            assert_eq!(parse_startup(bytes), Ok(vec![pair("a", "1")]), "{}", bytes.escape_ascii());
        }
        assert_eq!(parse(b"a=1 #\xbc"), Ok(vec![pair("a", "1 #\u{fffd}")]));
        assert_eq!(parse("a=\u{fffd}"), Ok(vec![pair("a", "\u{fffd}")]));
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
