//! WebSocket frames (RFC 6455) as a transport for MQTT's byte stream. No I/O.
//!
//! `tungstenite` parses the frame headers. Its `WebSocket` is not used, because it collects each message in a buffer
//! that no budget covers. Here a payload is passed on as it arrives, so a frame of any length needs no memory.

use std::io::Cursor;

use tungstenite::protocol::frame::FrameHeader;
use tungstenite::protocol::frame::coding::{CloseCode, Control, Data, OpCode};

const MAX_HEADER: usize = 14;
const MAX_CONTROL_PAYLOAD: u64 = 125;

/// The status code and reason of a close frame.
type Closure = (CloseCode, &'static str);
const NORMAL: Closure = (CloseCode::Normal, "");

/// The state of a connection after its upgrade.
#[derive(Default)]
pub struct WebSocket {
    /// The received part of a frame header, or of a control frame's payload.
    partial: Vec<u8>,
    /// The frame whose payload is arriving.
    frame: Option<Frame>,
    expects_continuation: bool,
    /// The payload of the latest ping without a pong. Earlier pings need none, which bounds the output.
    ping: Option<Vec<u8>>,
    /// Set once the client has sent a close frame or an invalid frame.
    closure: Option<Closure>,
}

struct Frame {
    opcode: OpCode,
    /// Rotated so that its first byte applies to the next byte of the payload.
    mask: [u8; 4],
    remaining: u64,
}

impl WebSocket {
    /// Appends the payloads of binary frames to `input`. Bytes after the end of the stream are ignored.
    pub fn decode(&mut self, mut bytes: &[u8], input: &mut Vec<u8>) {
        while !bytes.is_empty() && self.closure.is_none() {
            self.closure = self.decode_frame(&mut bytes, input).err();
        }
    }

    /// Returns whether the client has ended the stream, with a close frame or an invalid frame.
    pub fn has_ended(&self) -> bool {
        self.closure.is_some()
    }

    pub fn owes_pong(&self) -> bool {
        self.ping.is_some()
    }

    /// Turns `out` into frames: a pending pong, then one binary frame with `out` and `following` more bytes.
    pub fn encode(&mut self, out: &mut Vec<u8>, following: usize) {
        let mut prefix = Vec::new();
        if let Some(payload) = self.ping.take() {
            put_header(&mut prefix, OpCode::Control(Control::Pong), payload.len());
            prefix.extend(payload);
        }
        if out.len() + following > 0 {
            put_header(&mut prefix, OpCode::Data(Data::Binary), out.len() + following);
        }
        out.splice(..0, prefix);
    }

    /// Returns the last frame to send. After an invalid frame, it tells the client what was wrong.
    pub fn close_frame(&self) -> Vec<u8> {
        let ((code, reason), mut frame) = (self.closure.unwrap_or(NORMAL), Vec::new());
        put_header(&mut frame, OpCode::Control(Control::Close), 2 + reason.len());
        frame.extend(u16::from(code).to_be_bytes());
        frame.extend(reason.as_bytes());
        frame
    }

    /// Consumes `bytes` up to the end of the current frame.
    fn decode_frame(&mut self, bytes: &mut &[u8], input: &mut Vec<u8>) -> Result<(), Closure> {
        if self.frame.is_none() {
            self.frame = self.decode_header(bytes)?;
        }
        let Some(frame) = &mut self.frame else { return Ok(()) };
        frame.unmask(bytes, if matches!(frame.opcode, OpCode::Data(_)) { input } else { &mut self.partial });
        match self.frame.take_if(|frame| frame.remaining == 0).map(|frame| frame.opcode) {
            Some(OpCode::Control(Control::Close)) => return Err(NORMAL),
            Some(OpCode::Control(Control::Ping)) => self.ping = Some(std::mem::take(&mut self.partial)),
            Some(_) => self.partial.clear(),
            None => {}
        }
        Ok(())
    }

    /// Returns `None` if `bytes` ends within the header.
    fn decode_header(&mut self, bytes: &mut &[u8]) -> Result<Option<Frame>, Closure> {
        let known = self.partial.len();
        self.partial.extend_from_slice(&bytes[..bytes.len().min(MAX_HEADER - known)]);
        let mut cursor = Cursor::new(&self.partial);
        let parsed = FrameHeader::parse(&mut cursor).or(Err((CloseCode::Protocol, "unknown opcode")))?;
        let Some((header, length)) = parsed else {
            *bytes = &[];
            return Ok(None);
        };
        *bytes = &bytes[cursor.position() as usize - known..];
        self.partial.clear();
        self.check(&header, length)?;
        if let OpCode::Data(_) = header.opcode {
            self.expects_continuation = !header.is_final;
        }
        let mask = header.mask.ok_or((CloseCode::Protocol, "a client must mask its frames"))?;
        Ok(Some(Frame { opcode: header.opcode, mask, remaining: length }))
    }

    fn check(&self, header: &FrameHeader, length: u64) -> Result<(), Closure> {
        let problem = match header.opcode {
            _ if header.rsv1 || header.rsv2 || header.rsv3 => "no extension was negotiated",
            OpCode::Data(Data::Text) => return Err((CloseCode::Unsupported, "MQTT needs binary frames")),
            OpCode::Data(data) if (data == Data::Continue) != self.expects_continuation => {
                "fragments are out of sequence"
            }
            OpCode::Control(_) if !header.is_final || length > MAX_CONTROL_PAYLOAD => {
                "a control frame is one fragment of at most 125 bytes"
            }
            _ => return Ok(()),
        };
        Err((CloseCode::Protocol, problem))
    }
}

impl Frame {
    /// Moves the part of `bytes` that belongs to this frame to `payload`.
    fn unmask(&mut self, bytes: &mut &[u8], payload: &mut Vec<u8>) {
        let (length, start) = (self.remaining.min(bytes.len() as u64) as usize, payload.len());
        payload.extend_from_slice(&bytes[..length]);
        let (words, rest) = payload[start..].as_chunks_mut();
        for word in words {
            *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(self.mask)).to_ne_bytes();
        }
        rest.iter_mut().zip(self.mask).for_each(|(byte, mask)| *byte ^= mask);
        self.mask.rotate_left(length % 4);
        self.remaining -= length as u64;
        *bytes = &bytes[length..];
    }
}

fn put_header(out: &mut Vec<u8>, opcode: OpCode, length: usize) {
    let header = FrameHeader { opcode, ..FrameHeader::default() };
    header.format(length as u64, out).expect("writing to a Vec cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a client's frame from its first byte and its payload.
    fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
        let (mask, mut bytes) = ([1, 2, 4, 8], Vec::new());
        FrameHeader { mask: Some(mask), ..FrameHeader::default() }
            .format(payload.len() as u64, &mut bytes)
            .unwrap();
        bytes[0] = first;
        bytes.extend(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask));
        bytes
    }

    #[test]
    fn payloads_are_the_same_however_the_stream_is_split() {
        let long = Vec::from_iter((0..70_000).map(|number| number as u8));
        let stream = [
            frame(0x82, b"one"),
            frame(0x02, &long[..301]),
            frame(0x89, b"first ping"),
            frame(0x00, b""),
            frame(0x8A, b"pong"),
            frame(0x80, &long),
            frame(0x89, b"ping"),
            frame(0x88, b"\x03\xe8"),
            frame(0x82, b"ignored"),
        ]
        .concat();
        for size in (1..=17).chain([1000, stream.len()]) {
            let (mut websocket, mut input, mut out) = (WebSocket::default(), Vec::new(), b"ab".to_vec());
            stream.chunks(size).for_each(|bytes| websocket.decode(bytes, &mut input));
            assert!(input == [b"one", &long[..301], &long].concat(), "{size}");
            websocket.encode(&mut out, 3);
            assert_eq!((websocket.closure, &*out), (Some(NORMAL), &b"\x8a\x04ping\x82\x05ab"[..]), "{size}");
        }
    }

    #[test]
    fn invalid_frames_end_the_stream_and_the_close_frame_says_why() {
        let control = "a control frame is one fragment of at most 125 bytes";
        for (bytes, code, reason) in [
            (frame(0x81, b"text"), 1003u16, "MQTT needs binary frames"),
            (frame(0x83, b"x"), 1002, "unknown opcode"),
            (frame(0xC2, b"x"), 1002, "no extension was negotiated"),
            (b"\x82\x01x".to_vec(), 1002, "a client must mask its frames"),
            (frame(0x80, b"x"), 1002, "fragments are out of sequence"),
            ([frame(0x02, b""), frame(0x82, b"x")].concat(), 1002, "fragments are out of sequence"),
            (frame(0x09, b"x"), 1002, control),
            (frame(0x89, &[0; 126]), 1002, control),
        ] {
            let (mut websocket, mut input) = (WebSocket::default(), Vec::new());
            websocket.decode(&[frame(0x82, b"valid"), bytes].concat(), &mut input);
            let expected = [&[0x88, 2 + reason.len() as u8], &code.to_be_bytes(), reason.as_bytes()].concat();
            assert_eq!((&*input, websocket.close_frame()), (&b"valid"[..], expected), "{reason}");
        }
    }
}
