//! Decodes the text files that users write: manifests, settings, keys, passwords and certificates.

use std::io::{self, ErrorKind};

use encoding_rs::UTF_8;

/// Decodes UTF-8, or the encoding that a byte order mark names. Windows PowerShell writes UTF-16 when output is
/// redirected.
///
/// # Errors
/// The bytes are not valid text. The message has the line and the remedy, and the caller adds the file's name.
pub fn decode(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    try_decode(bytes.as_ref()).map_err(|malformed| io::Error::new(ErrorKind::InvalidData, malformed))
}

#[derive(Debug, thiserror::Error)]
#[error("line {line} is not valid {encoding}; save the file as UTF-8")]
pub(crate) struct Malformed {
    pub(crate) line: usize,
    encoding: &'static str,
}

pub(crate) fn try_decode(bytes: &[u8]) -> Result<String, Malformed> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    if is_malformed {
        let valid = text.chars().take_while(|letter| *letter != char::REPLACEMENT_CHARACTER);
        let line = valid.filter(|letter| *letter == '\n').count() + 1;
        return Err(Malformed { line, encoding: encoding.name() });
    }

    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_every_encoding_and_rejects_invalid_text() {
        let text = "kind: X\n# größer";
        let units = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let cases = [
            text.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [&b"\xff\xfe"[..], &units(u16::to_le_bytes)].concat(),
            [&b"\xfe\xff"[..], &units(u16::to_be_bytes)].concat(),
        ];
        for bytes in cases {
            assert_eq!(decode(&bytes).unwrap(), text);
        }

        let invalid: [(&[u8], &str); 3] = [
            (b"a\ngr\xf6\xdfer", "line 2 is not valid UTF-8"),
            (b"\xff\xfea\0b", "line 1 is not valid UTF-16LE"),
            (b"\xfe\xff\xd8\0\0a", "line 1 is not valid UTF-16BE"),
        ];
        for (bytes, problem) in invalid {
            assert_eq!(decode(bytes).unwrap_err().to_string(), format!("{problem}; save the file as UTF-8"));
        }
    }
}
