//! Decodes the text files that users write: manifests, settings, keys, passwords and certificates.

use std::io::{self, ErrorKind};

use encoding_rs::UTF_8;

/// Decodes UTF-8, or the encoding that a byte order mark names. Windows PowerShell writes UTF-16 when output is
/// redirected.
///
/// # Errors
/// The bytes are not valid text. The message has the line and the remedy, and the caller adds the file's name.
pub fn decode(bytes: impl AsRef<[u8]>) -> io::Result<String> {
    let decoded = Decoded::new(bytes.as_ref());

    match decoded.text.split('\n').position(|line| decoded.is_damaged(line)) {
        None => Ok(decoded.text),
        Some(index) => {
            let message =
                format!("line {} is not valid {}; save the file as UTF-8", index + 1, decoded.encoding);
            Err(io::Error::new(ErrorKind::InvalidData, message))
        }
    }
}

/// A text whose invalid bytes have been replaced, for formats whose comments may be in any encoding.
pub struct Decoded {
    /// The text, with U+FFFD for invalid bytes.
    pub text: String,
    encoding: &'static str,
    is_malformed: bool,
}

impl Decoded {
    /// Decodes like [`decode`], and leaves it to the caller to reject the parts that matter.
    pub fn new(bytes: &[u8]) -> Decoded {
        let (text, encoding, is_malformed) = UTF_8.decode(bytes);
        Decoded { text: text.into_owned(), encoding: encoding.name(), is_malformed }
    }

    /// Returns whether a part of the text stands for invalid bytes.
    pub fn is_damaged(&self, part: &str) -> bool {
        self.is_malformed && part.contains(char::REPLACEMENT_CHARACTER)
    }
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
