//! Decodes frames from a byte stream and encodes them. Limits are checked before any allocation. See "Frame" in
//! docs/internals/protocol.md.

use crate::codes::RequestCode;
use crate::header::{
    self, ExtFields, FLAG_ONEWAY, FLAG_RESPONSE, Header, HeaderDecodeError, LANGUAGE_JAVA, Serialization,
    VERSION,
};
use crate::json_header::{self, needs_escape, plain_prefix};
use crate::requests::EncodeExt;

/// Maximum frame size, as in Java: 16 MiB, excluding the length word.
pub const MAX_FRAME: usize = 16 * 1024 * 1024;
/// Maximum header size: 1 MiB, far above any real header. Java has no such limit.
pub const MAX_HEADER: usize = 1024 * 1024;

/// Result of decoding the start of a byte stream.
#[derive(Debug)]
pub enum Decoded<'a> {
    /// A whole frame, and how many bytes it took.
    Frame(FrameView<'a>, usize),
    /// Not yet a whole frame; this many bytes from the start of the frame are needed at least.
    NeedMore(usize),
    /// Not a frame. The connection must be closed: the stream has no resynchronisation point.
    Malformed(MalformedFrame),
}

/// A frame in the read buffer.
#[derive(Debug, Clone)]
pub struct FrameView<'a> {
    /// Its decoded header.
    pub header: Header<'a>,
    /// Its body, possibly empty.
    pub body: &'a [u8],
}

impl FrameView<'_> {
    /// Returns the code of a request.
    pub fn code(&self) -> RequestCode {
        RequestCode(self.header.code)
    }
}

/// A request that outlives the read buffer.
#[derive(Debug)]
pub struct OwnedFrame {
    /// The header without its custom fields, which are in `json` or `binary`.
    header: Header<'static>,
    json: Option<String>,
    binary: Vec<u8>,
    body: Vec<u8>,
}

impl OwnedFrame {
    /// Copies a request, except for its remark, which is never read.
    pub fn of(frame: &FrameView<'_>) -> OwnedFrame {
        let (json, binary) = match frame.header.ext {
            ExtFields::None => (None, Vec::new()),
            ExtFields::Json(text) => (Some(text.to_owned()), Vec::new()),
            ExtFields::Binary(entries) => (None, entries.to_vec()),
        };
        let header = Header { remark: None, ext: ExtFields::None, ..frame.header };
        OwnedFrame { header, json, binary, body: frame.body.to_vec() }
    }

    /// Returns a borrowed view of the request.
    pub fn view(&self) -> FrameView<'_> {
        let ext = self.json.as_deref().map_or(ExtFields::Binary(&self.binary), ExtFields::Json);
        FrameView { header: Header { ext, ..self.header.clone() }, body: &self.body }
    }

    /// Returns the size of its fields and body in bytes.
    pub fn size(&self) -> usize {
        self.json.as_ref().map_or(self.binary.len(), String::len) + self.body.len()
    }
}

/// Why bytes are not a frame.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum MalformedFrame {
    /// The length word is negative, too small for its header, or over the limit.
    #[error("frame length {0} is not between 4 and {MAX_FRAME}")]
    Length(i64),
    /// The header length does not fit the frame.
    #[error("header length {header} does not fit a frame of {frame} bytes")]
    HeaderLength {
        /// The declared header length.
        header: usize,
        /// The frame's own length.
        frame: usize,
    },
    /// The top byte of the second word names no known encoding.
    #[error("header type {0} is neither 0 (JSON) nor 1 (ROCKETMQ)")]
    HeaderType(u8),
    /// The header cannot be read.
    #[error(transparent)]
    Header(#[from] HeaderDecodeError),
}

/// Decodes the frames of a stream. Reads JSON headers several times faster than [`decode`], and without allocating.
#[derive(Default)]
pub struct Decoder {
    /// The custom fields of the last JSON header.
    entries: Vec<u8>,
}

impl Decoder {
    /// Maximum size of the buffer that an idle connection retains.
    const MAX_IDLE_BYTES: usize = 2048;

    /// Decodes the frame at the front of `buf`.
    #[inline]
    pub fn decode<'a>(&'a mut self, buf: &'a [u8]) -> Decoded<'a> {
        decode_with(buf, Some(&mut self.entries))
    }

    /// Frees the memory of an unusually long header.
    #[inline]
    pub fn shrink(&mut self) {
        if self.entries.capacity() > Self::MAX_IDLE_BYTES {
            self.entries = Vec::new();
        }
    }
}

/// Decodes the frame at the front of `buf`. Connections use a [`Decoder`] instead.
#[inline]
pub fn decode(buf: &[u8]) -> Decoded<'_> {
    decode_with(buf, None)
}

#[inline(always)]
fn decode_with<'a>(buf: &'a [u8], entries: Option<&'a mut Vec<u8>>) -> Decoded<'a> {
    let Some((length, rest)) = buf.split_first_chunk::<4>() else { return Decoded::NeedMore(4) };
    let length = i32::from_be_bytes(*length);
    let frame = match usize::try_from(length) {
        Ok(n @ 4..=MAX_FRAME) => n,
        _ => return Decoded::Malformed(MalformedFrame::Length(length as i64)),
    };
    let Some((word, rest)) = rest.split_first_chunk::<4>() else { return Decoded::NeedMore(8) };
    let serialization = match word[0] {
        0 => Serialization::Json,
        1 => Serialization::Binary,
        other => return Decoded::Malformed(MalformedFrame::HeaderType(other)),
    };
    let header_len = u32::from_be_bytes([0, word[1], word[2], word[3]]) as usize;
    if header_len > frame - 4 || header_len > MAX_HEADER {
        return Decoded::Malformed(MalformedFrame::HeaderLength { header: header_len, frame });
    }
    let Some(content) = rest.get(..frame - 4) else { return Decoded::NeedMore(frame + 4) };
    let (head, body) = content.split_at(header_len);
    if serialization == Serialization::Json
        && let Some(header) = entries.and_then(|entries| json_header::decode(head, entries))
    {
        return Decoded::Frame(FrameView { header, body }, frame + 4);
    }
    match header::decode(serialization, head) {
        Ok(header) => Decoded::Frame(FrameView { header, body }, frame + 4),
        Err(e) => Decoded::Malformed(e.into()),
    }
}

/// The fixed fields of a frame to be written.
#[derive(Debug, Clone, Copy)]
pub struct CommandHead<'a> {
    /// Encoding of the header.
    pub serialization: Serialization,
    /// Request or response code.
    pub code: i32,
    /// Language code of the sender.
    pub language: u8,
    /// Version ordinal of the sender.
    pub version: i32,
    /// Correlation id.
    pub opaque: i32,
    /// Response and one-way bits.
    pub flag: i32,
    /// Human-readable text, usually an error message.
    pub remark: Option<&'a str>,
}

impl<'a> CommandHead<'a> {
    /// Returns the head of a response to `request`, with the same encoding and opaque id.
    pub fn response(request: &Header<'_>, code: i32, remark: Option<&'a str>) -> CommandHead<'a> {
        let head = CommandHead::request(request.serialization, code, request.opaque);
        CommandHead { flag: FLAG_RESPONSE, remark, ..head }
    }

    /// Returns the head of an outgoing request.
    pub fn request(serialization: Serialization, code: i32, opaque: i32) -> CommandHead<'static> {
        CommandHead {
            serialization,
            code,
            language: LANGUAGE_JAVA,
            version: VERSION,
            opaque,
            flag: 0,
            remark: None,
        }
    }

    /// Returns the same head with the one-way bit set.
    pub fn oneway(mut self) -> Self {
        self.flag |= FLAG_ONEWAY;
        self
    }
}

/// Appends one frame to `out`.
pub fn encode(out: &mut Vec<u8>, head: &CommandHead<'_>, ext: &(impl EncodeExt + ?Sized), body: &[u8]) {
    let start = begin(out, head, ext);
    out.extend_from_slice(body);
    end(out, start);
}

/// Starts a frame whose body the caller appends to `out` before calling [`end`] with the returned mark.
pub fn begin(out: &mut Vec<u8>, head: &CommandHead<'_>, ext: &(impl EncodeExt + ?Sized)) -> usize {
    let start = out.len();
    match head.serialization {
        Serialization::Json => encode_json(out, head, ext),
        Serialization::Binary => encode_binary(out, head, ext),
    }
    let header_len = (out.len() - start - 8) as u32;
    let word = header_len | ((head.serialization as u32) << 24);
    out[start + 4..start + 8].copy_from_slice(&word.to_be_bytes());
    start
}

/// Completes a frame begun at `start`: writes its length.
pub fn end(out: &mut [u8], start: usize) {
    let length = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

fn encode_json(out: &mut Vec<u8>, head: &CommandHead<'_>, ext: &(impl EncodeExt + ?Sized)) {
    out.extend_from_slice(b"\0\0\0\0\0\0\0\0{\"code\":");
    json_int(out, head.code as i64);
    let mut w = ExtWriter { out, json: true, first: true };
    ext.encode(&mut w);
    let any = !w.first;
    if any {
        out.push(b'}');
    } else if ext.always_present() {
        out.extend_from_slice(b",\"extFields\":{}");
    }
    out.extend_from_slice(b",\"flag\":");
    json_int(out, head.flag as i64);
    out.extend_from_slice(b",\"language\":\"");
    out.extend_from_slice(header::language_name(head.language).as_bytes());
    out.extend_from_slice(b"\",\"opaque\":");
    json_int(out, head.opaque as i64);
    if let Some(remark) = head.remark {
        out.extend_from_slice(b",\"remark\":");
        json_str(out, remark);
    }
    out.extend_from_slice(b",\"serializeTypeCurrentRPC\":\"JSON\",\"version\":");
    json_int(out, head.version as i64);
    out.push(b'}');
}

fn encode_binary(out: &mut Vec<u8>, head: &CommandHead<'_>, ext: &(impl EncodeExt + ?Sized)) {
    let remark = head.remark.unwrap_or("");
    // Length and header word come first and are filled in later; all fixed fields go out in one piece.
    let mut fixed = [0; 25];
    // Codes above 32,767 lose their high bits, as in Java.
    fixed[8..10].copy_from_slice(&(head.code as i16).to_be_bytes());
    fixed[10] = head.language;
    fixed[11..13].copy_from_slice(&(head.version as i16).to_be_bytes());
    fixed[13..17].copy_from_slice(&head.opaque.to_be_bytes());
    fixed[17..21].copy_from_slice(&head.flag.to_be_bytes());
    fixed[21..25].copy_from_slice(&(remark.len() as u32).to_be_bytes());
    out.extend_from_slice(&fixed);
    if !remark.is_empty() {
        out.extend_from_slice(remark.as_bytes());
    }
    let at = out.len();
    out.extend_from_slice(&[0; 4]);
    ext.encode(&mut ExtWriter { out, json: false, first: true });
    let len = (out.len() - at - 4) as u32;
    out[at..at + 4].copy_from_slice(&len.to_be_bytes());
}

/// Writes ext fields in the frame's encoding. The small methods are always inlined, so that with literal keys they
/// compile to a few stores.
pub struct ExtWriter<'w> {
    out: &'w mut Vec<u8>,
    json: bool,
    first: bool,
}

impl ExtWriter<'_> {
    /// Writes a text field.
    #[inline(always)]
    pub fn text(&mut self, key: &str, value: &str) {
        self.utf8(key, value.as_bytes());
    }

    /// Writes a text field of which the caller has only the bytes.
    #[inline(always)]
    pub fn utf8(&mut self, key: &str, value: &[u8]) {
        if self.json {
            self.json_key(key);
            json_bytes(self.out, value);
        } else {
            self.binary_entry(key, value);
        }
    }

    /// Writes fields that are already encoded.
    #[inline]
    pub fn prepared(&mut self, fields: &Prepared) {
        if fields.json.is_empty() {
            return;
        }
        if self.json {
            self.json_separator();
            self.out.extend_from_slice(&fields.json);
        } else {
            self.out.extend_from_slice(&fields.binary);
        }
        self.first = false;
    }

    /// Writes a number field.
    #[inline(always)]
    pub fn int(&mut self, key: &str, value: i64) {
        let mut digits = itoa::Buffer::new();
        let text = digits.format(value).as_bytes();
        if self.json {
            self.json_key(key);
            self.out.push(b'"');
            extend(self.out, text);
            self.out.push(b'"');
        } else {
            self.binary_entry(key, text);
        }
    }

    /// Writes a boolean field.
    pub fn bool(&mut self, key: &str, value: bool) {
        self.text(key, if value { "true" } else { "false" });
    }

    #[inline(always)]
    fn binary_entry(&mut self, key: &str, value: &[u8]) {
        self.first = false;
        // Assemble the prefix first, so that the buffer's capacity is checked once.
        let mut head = [0; 32];
        if let Some(head) = head.get_mut(..6 + key.len()) {
            head[..2].copy_from_slice(&(key.len() as u16).to_be_bytes());
            head[2..2 + key.len()].copy_from_slice(key.as_bytes());
            head[2 + key.len()..].copy_from_slice(&(value.len() as u32).to_be_bytes());
            self.out.extend_from_slice(head);
        } else {
            self.out.extend_from_slice(&(key.len() as u16).to_be_bytes());
            self.out.extend_from_slice(key.as_bytes());
            self.out.extend_from_slice(&(value.len() as u32).to_be_bytes());
        }
        extend(self.out, value);
    }

    #[inline(always)]
    fn json_key(&mut self, key: &str) {
        self.json_separator();
        // For a literal key, the compiler evaluates this condition.
        let mut quoted = [b'"'; 32];
        if let Some(quoted) = quoted.get_mut(..key.len() + 3).filter(|_| is_plain(key.as_bytes())) {
            quoted[1..=key.len()].copy_from_slice(key.as_bytes());
            quoted[key.len() + 2] = b':';
            self.out.extend_from_slice(quoted);
        } else {
            json_str(self.out, key);
            self.out.push(b':');
        }
    }

    #[inline(always)]
    fn json_separator(&mut self) {
        if std::mem::take(&mut self.first) {
            self.out.extend_from_slice(b",\"extFields\":{");
        } else {
            self.out.push(b',');
        }
    }
}

/// Constant response fields, pre-encoded in both encodings.
#[derive(Debug, Default, Clone)]
pub struct Prepared {
    json: Vec<u8>,
    binary: Vec<u8>,
}

impl Prepared {
    /// Encodes the fields.
    pub fn new(fields: &[(&str, &str)]) -> Prepared {
        let mut p = Prepared::default();
        for (key, value) in fields {
            if !p.json.is_empty() {
                p.json.push(b',');
            }
            json_str(&mut p.json, key);
            p.json.push(b':');
            json_str(&mut p.json, value);
            ExtWriter { out: &mut p.binary, json: false, first: true }.text(key, value);
        }
        p
    }
}

#[inline(always)]
fn extend(out: &mut Vec<u8>, bytes: &[u8]) {
    match bytes {
        // Fast path for one-digit numbers: avoids a `memcpy` call.
        [one] => out.push(*one),
        _ => out.extend_from_slice(bytes),
    }
}

#[inline(always)]
fn json_int(out: &mut Vec<u8>, value: i64) {
    match u8::try_from(value) {
        Ok(digit @ 0..10) => out.push(b'0' + digit),
        _ => out.extend_from_slice(itoa::Buffer::new().format(value).as_bytes()),
    }
}

/// Returns whether a JSON string can hold the bytes without escapes.
#[inline(always)]
fn is_plain(bytes: &[u8]) -> bool {
    let (words, rest) = bytes.as_chunks();
    words.iter().all(|word| plain_prefix(*word) == word.len()) && !rest.iter().any(|byte| needs_escape(*byte))
}

/// Appends a quoted JSON string.
fn json_str(out: &mut Vec<u8>, text: &str) {
    json_bytes(out, text.as_bytes());
}

fn json_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'"');
    if is_plain(bytes) {
        out.extend_from_slice(bytes);
    } else {
        push_escaped(out, bytes);
    }
    out.push(b'"');
}

#[inline(never)]
fn push_escaped(out: &mut Vec<u8>, bytes: &[u8]) {
    let mut plain = 0;
    for (i, b) in bytes.iter().enumerate().filter(|(_, byte)| needs_escape(**byte)) {
        out.extend_from_slice(&bytes[plain..i]);
        plain = i + 1;
        match *b {
            b'"' => out.extend_from_slice(b"\\\""),
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\t' => out.extend_from_slice(b"\\t"),
            low => out.extend_from_slice(&[b'\\', b'u', b'0', b'0', hex(low >> 4), hex(low & 15)]),
        }
    }
    out.extend_from_slice(&bytes[plain..]);
}

fn hex(nibble: u8) -> u8 {
    b"0123456789abcdef"[nibble as usize]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::Fields;

    fn sample(serialization: Serialization) -> Vec<u8> {
        let mut out = Vec::new();
        let head = CommandHead { remark: Some("r\"\u{1}ä"), ..CommandHead::request(serialization, 310, -7) };
        encode(&mut out, &head, &Fields(&[("a", "x\\y"), ("n", "42"), ("ü", "\n")]), b"body");
        out
    }

    #[test]
    fn frame_round_trips_in_both_encodings() {
        for s in [Serialization::Json, Serialization::Binary] {
            let bytes = sample(s);
            let Decoded::Frame(f, used) = decode(&bytes) else { panic!("{s:?}") };
            assert_eq!(used, bytes.len());
            assert_eq!((f.header.code, f.header.opaque, f.header.version), (310, -7, VERSION));
            assert_eq!(f.header.remark.as_deref(), Some("r\"\u{1}ä"));
            assert_eq!(f.header.ext.get("a").unwrap(), "x\\y");
            assert_eq!(f.header.ext.get("n").unwrap(), "42");
            assert_eq!(f.header.ext.get("ü").unwrap(), "\n");
            assert_eq!(f.body, b"body");
        }
    }

    #[test]
    fn json_response_matches_java_bytes() {
        let mut out = Vec::new();
        let head = CommandHead { flag: FLAG_RESPONSE, ..CommandHead::request(Serialization::Json, 0, 7) };
        encode(&mut out, &head, &Fields(&[]), b"");
        let text = r#"{"code":0,"flag":1,"language":"JAVA","opaque":7,"serializeTypeCurrentRPC":"JSON","version":479}"#;
        assert_eq!(&out[8..], text.as_bytes());
        assert_eq!(&out[..8], [0, 0, 0, (text.len() + 4) as u8, 0, 0, 0, text.len() as u8]);
    }

    #[test]
    fn partial_frame_reports_the_needed_length() {
        let bytes = sample(Serialization::Binary);
        for cut in 0..bytes.len() {
            match decode(&bytes[..cut]) {
                Decoded::NeedMore(n) => assert!(n > cut && n <= bytes.len(), "{cut}: {n}"),
                other => panic!("{cut}: {other:?}"),
            }
        }
    }

    #[test]
    fn lengths_outside_the_limits_are_malformed_before_anything_is_read() {
        let cases: [(&[u8], &str); 6] = [
            (&[0xff, 0xff, 0xff, 0xff], "negative"),
            (&[0, 0, 0, 3], "too small"),
            (&[1, 0, 0, 1], "16 MiB and one"),
            (&[0x16, 3, 1, 2], "a TLS hello"),
            (&[0, 0, 0, 8, 2, 0, 0, 0], "unknown header type"),
            (&[0, 0, 0, 8, 0, 0, 0, 5], "header longer than frame"),
        ];
        for (bytes, what) in cases {
            assert!(matches!(decode(bytes), Decoded::Malformed(_)), "{what}");
        }
    }

    #[test]
    fn prepared_fields_are_written_like_others() {
        struct Mixed(Prepared);
        impl EncodeExt for Mixed {
            fn encode(&self, w: &mut ExtWriter<'_>) {
                w.prepared(&self.0);
                w.int("n", 5);
                w.prepared(&self.0);
            }
        }
        for s in [Serialization::Json, Serialization::Binary] {
            let (mut a, mut b) = (Vec::new(), Vec::new());
            let head = CommandHead::request(s, 1, 1);
            encode(&mut a, &head, &Mixed(Prepared::new(&[("x", "\""), ("y", "2")])), b"");
            encode(
                &mut b,
                &head,
                &Fields(&[("x", "\""), ("y", "2"), ("n", "5"), ("x", "\""), ("y", "2")]),
                b"",
            );
            assert_eq!(a, b);
        }
    }

    #[test]
    fn integers_are_written_as_text() {
        for v in [0, 7, -1, 1234567890123, i64::MIN, i64::MAX] {
            let mut out = Vec::new();
            json_int(&mut out, v);
            assert_eq!(out, v.to_string().as_bytes());
        }
    }
}
