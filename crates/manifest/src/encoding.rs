//! Decodes the bytes of a file to text.

/// Decodes UTF-8, with or without a byte order mark, or UTF-16, which Windows PowerShell writes when output is
/// redirected.
///
/// # Errors
/// The bytes are not valid text. The message includes the remedy.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]]));
        let text: Result<String, _> = char::decode_utf16(units).collect();
        text.map_err(|_| "it is not valid UTF-16; save it as UTF-8".to_owned())
    };
    match bytes {
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => {
            std::str::from_utf8(text).map(str::to_owned).map_err(|wrong| {
                format!("byte {} is not valid UTF-8; save it as UTF-8 text", wrong.valid_up_to() + 1)
            })
        }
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
        let latin = decode(b"gr\xf6\xdfer").unwrap_err();
        assert_eq!(latin, "byte 3 is not valid UTF-8; save it as UTF-8 text");
    }
}
