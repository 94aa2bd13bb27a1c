//! Renders a message body as UTF-8 or GBK text, indented JSON or a hex dump.

use encoding_rs::GB18030;
use serde::de::IgnoredAny;

use crate::text::{Text, t};

/// Maximum number of bytes shown on a page. The download contains the whole body.
pub const MAX_SHOWN: usize = 64 << 10;
/// Deeper levels are not indented further, which bounds the output.
const MAX_INDENT: usize = 12;

/// The name of the format for GB2312, GBK and GB18030, which one decoder reads.
pub const GBK: &str = "GBK";

/// Returns the formats in which a body can be shown, most suitable first.
pub fn formats(body: &[u8]) -> &'static [&'static str] {
    match str::from_utf8(body) {
        Ok(text) if is_json(text) => &["JSON", "Text", "Hex"],
        Ok(_) => &["Text", "Hex"],
        Err(_) if decode_gbk(body).is_some() => &[GBK, "Hex", "Text"],
        Err(_) => &["Hex", "Text", GBK],
    }
}

/// Returns the text of a body that is not UTF-8 and is probably GBK. Almost any two bytes are valid GBK, so it must also
/// be free of control characters, and have a character of GB2312, in which both bytes are above 0xA0.
pub fn decode_gbk(body: &[u8]) -> Option<String> {
    if str::from_utf8(body).is_ok() || !body.windows(2).any(|pair| pair[0] > 0xa0 && pair[1] > 0xa0) {
        return None;
    }
    let text = GB18030.decode_without_bom_handling_and_without_replacement(body)?;
    text.chars().all(|ch| !ch.is_control() || ch.is_ascii_whitespace()).then(|| text.into_owned())
}

/// Returns the name of one of [`formats`].
pub fn label(format: &str) -> Text {
    match format {
        "Text" => t!("Text", "文本"),
        "Hex" => t!("Hex", "十六进制"),
        name => Text::verbatim(name),
    }
}

pub fn render(body: &[u8], form: &str) -> String {
    let body = &body[..body.len().min(MAX_SHOWN)];
    match form {
        "JSON" => indent(&String::from_utf8_lossy(body)),
        GBK => {
            let (text, _) = GB18030.decode_without_bom_handling(body);
            if is_json(&text) { indent(&text) } else { text.into_owned() }
        }
        "Hex" => body.chunks(16).enumerate().map(|(line, bytes)| hex(line * 16, bytes)).collect(),
        _ => String::from_utf8_lossy(body).into_owned(),
    }
}

fn is_json(text: &str) -> bool {
    serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// Indents JSON by changing only white space, because parsing would round large numbers and reorder keys.
fn indent(json: &str) -> String {
    let (mut out, mut depth, mut in_string, mut is_escaped) = (String::new(), 0_usize, false, false);
    let new_line = |depth: usize| format!("\n{}", "  ".repeat(depth.min(MAX_INDENT)));
    for ch in json.chars() {
        match ch {
            _ if in_string => {
                (in_string, is_escaped) = (is_escaped || ch != '"', !is_escaped && ch == '\\');
                out.push(ch);
            }
            '{' | '[' | ',' => {
                depth += usize::from(ch != ',');
                out += &format!("{ch}{}", new_line(depth));
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                out.truncate(out.trim_end().len());
                out += &format!(
                    "{}{ch}",
                    if out.ends_with(['{', '[']) { String::new() } else { new_line(depth) }
                );
            }
            ':' => out += ": ",
            _ if ch.is_whitespace() => {}
            _ => {
                in_string = ch == '"';
                out.push(ch);
            }
        }
    }
    out
}

fn hex(offset: usize, bytes: &[u8]) -> String {
    let digits: String = bytes.iter().map(|byte| format!("{byte:02x} ")).collect();
    let text: String =
        bytes.iter().map(|byte| if (32..127).contains(byte) { char::from(*byte) } else { '.' }).collect();
    format!("{offset:04x}  {digits:48} {text}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_keeps_its_numbers_its_strings_and_its_order() {
        let body = br#"{"z":12345678901234567890.10, "a":["\",{\\",[]]}"#;
        assert_eq!(
            render(body, formats(body)[0]),
            "{\n  \"z\": 12345678901234567890.10,\n  \"a\": [\n    \"\\\",{\\\\\",\n    []\n  ]\n}"
        );
    }

    #[test]
    fn gbk_is_detected_and_other_encodings_are_not_taken_for_it() {
        let shown = |body: &[u8]| render(body, formats(body)[0]);
        // The second byte of the third character is a backslash in ASCII. The last character is only in GB18030.
        assert_eq!(
            shown(b"[\"\xb6\xa9\xb5\xa5\xd5\x5c\",\"\x95\x32\x82\x36\"]"),
            "[\n  \"订单誠\",\n  \"𠀀\"\n]"
        );
        assert_eq!(shown(b"\xb6\xa9\xb5\xa5 17\r\n"), "订单 17\r\n");
        let others: [&[u8]; 4] = ["订单".as_bytes(), b"\xfcber", b"\x08\x01\xb6\xa9", b"\xb6\xa9\xb5"];
        assert_eq!(others.map(|body| formats(body)[0]), ["Text", "Hex", "Hex", "Hex"]);
    }

    #[test]
    fn binary_body_is_shown_as_hex() {
        assert_eq!(render(b"a\xff", formats(b"a\xff")[0]), format!("0000  {:48} a.\n", "61 ff"));
    }
}
