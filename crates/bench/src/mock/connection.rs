//! A client connection of the mock broker. All sends from one read are appended together, and their responses are
//! written together.

use std::borrow::Cow;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{self, CommandHead, Decoded, Decoder, FrameView};
use protocol::header::{FLAG_RESPONSE, Serialization};
use protocol::requests::{DecodeExt, NoFields, PullMessage, PullMessageReply, SendMessageReply};

use super::State;
use super::backlog::Backlog;
use super::log::{HOST, RecordOffsets};
use super::request::{self, Send};

const READ_SIZE: usize = 256 * 1024;
/// Maximum number of JSON sends per append. Each borrows its fields from a decoder until then.
const DECODERS: usize = 256;

/// Serves a connection until the client closes it.
pub fn serve(stream: TcpStream, state: &State) -> Result<()> {
    stream.set_nodelay(true)?;
    let stream = Arc::new(stream);
    let mut input = vec![0; READ_SIZE];
    let mut filled = 0;
    let mut out = Vec::with_capacity(READ_SIZE);
    let mut pulled = PullResponses::default();
    let mut decoders = Vec::from_iter((0..DECODERS).map(|_| Decoder::default()));
    loop {
        if filled == input.len() {
            input.resize(input.len() * 2, 0);
        }
        let read = (&*stream).read(&mut input[filled..]).context("read requests")?;
        if read == 0 {
            return Ok(());
        }
        filled += read;
        let mut used = 0;
        while used < filled {
            match handle_requests(&input[used..filled], &mut decoders, state, &mut out, &mut pulled)? {
                0 => break,
                length => used += length,
            }
        }
        input.copy_within(used..filled, 0);
        filled -= used;

        (&*stream).write_all(pulled.take()).context("write responses")?;
        match &state.ack_policy {
            Some(ack_policy) if !out.is_empty() => ack_policy.defer(&stream, std::mem::take(&mut out)),
            _ => {
                (&*stream).write_all(&out).context("write responses")?;
                out.clear();
            }
        }
    }
}

fn handle_requests(
    input: &[u8],
    decoders: &mut [Decoder],
    state: &State,
    out: &mut Vec<u8>,
    pulled: &mut PullResponses,
) -> Result<usize> {
    let mut sends = Vec::new();
    let mut decoders = decoders.iter_mut();
    let mut used = 0;
    loop {
        if let Some((send, length)) = request::read_binary(&input[used..]) {
            used += length;
            sends.push(send);
            continue;
        }
        let Some(decoder) = decoders.next() else { break };
        match decoder.decode(&input[used..]) {
            Decoded::NeedMore(_) => break,
            Decoded::Malformed(error) => return Err(anyhow!("malformed request: {error}")),
            Decoded::Frame(request, length) => {
                used += length;
                match RequestCode(request.header.code) {
                    RequestCode::SEND_MESSAGE_V2 => sends.push(request::read_any(&request)?),
                    RequestCode::PULL_MESSAGE => handle_pull(&request, state.backlog()?, pulled)?,
                    // Other requests, such as topic creation, succeed without doing anything.
                    _ => frame::encode(out, &CommandHead::response(&request.header, 0, None), &NoFields, &[]),
                }
            }
        }
    }
    if !sends.is_empty() {
        let mut offsets = Vec::with_capacity(sends.len());
        state.log.append(&sends, &mut offsets)?;
        for (send, at) in sends.iter().zip(offsets) {
            encode_send_response(send, at, out);
        }
    }
    Ok(used)
}

fn encode_send_response(send: &Send<'_>, at: RecordOffsets, out: &mut Vec<u8>) {
    let mut digits = [0; 32];
    let reply = SendMessageReply {
        msg_id: Cow::Borrowed(message_id(at.physical, &mut digits)),
        queue_id: send.queue_id,
        queue_offset: at.queue_offset,
        transaction_id: unique_key(&send.properties).map(Cow::Borrowed),
        region: Cow::Borrowed("DefaultRegion"),
        trace_on: Cow::Borrowed("true"),
    };
    let encoding = if send.json { Serialization::Json } else { Serialization::Binary };
    let head = CommandHead::request(encoding, ResponseCode::SUCCESS.0, send.opaque);
    frame::encode(out, &CommandHead { flag: FLAG_RESPONSE, ..head }, &reply, &[]);
}

fn handle_pull(request: &FrameView<'_>, backlog: &Backlog, pulled: &mut PullResponses) -> Result<()> {
    let pull = PullMessage::decode(&request.header.ext)?;
    let selection = backlog.select(&pull)?;
    let reply = PullMessageReply {
        suggest_which_broker_id: 0,
        next_begin_offset: pull.queue_offset + selection.count() as i64,
        min_offset: 0,
        max_offset: selection.max_offset,
    };

    let head = CommandHead::response(&request.header, ResponseCode::SUCCESS.0, None);
    backlog.read(&selection, pulled.add(&head, &reply, selection.bytes))
}

/// Responses to pulls. The buffer keeps its length, so that records are read into it without zeroing it first.
#[derive(Default)]
struct PullResponses {
    buffer: Vec<u8>,
    filled: usize,
    header: Vec<u8>,
}

impl PullResponses {
    /// Adds a response, and returns its body for the caller to fill.
    fn add(&mut self, head: &CommandHead<'_>, reply: &PullMessageReply, body_bytes: usize) -> &mut [u8] {
        self.header.clear();
        frame::begin(&mut self.header, head, reply);

        let start = self.filled;
        self.filled += self.header.len() + body_bytes;
        self.buffer.resize(self.buffer.len().max(self.filled), 0);

        let response = &mut self.buffer[start..self.filled];
        response[..self.header.len()].copy_from_slice(&self.header);
        frame::end(response, 0);
        &mut response[self.header.len()..]
    }

    fn take(&mut self) -> &[u8] {
        &self.buffer[..std::mem::take(&mut self.filled)]
    }
}

fn unique_key(properties: &[u8]) -> Option<&str> {
    let pair = properties.split(|byte| *byte == 2).find(|pair| pair.starts_with(b"UNIQ_KEY\x01"))?;
    std::str::from_utf8(&pair[9..]).ok()
}

fn message_id(physical: i64, digits: &mut [u8; 32]) -> &str {
    let bytes = HOST.into_iter().chain(physical.to_be_bytes());
    for (pair, byte) in digits.chunks_exact_mut(2).zip(bytes) {
        pair[0] = b"0123456789ABCDEF"[usize::from(byte >> 4)];
        pair[1] = b"0123456789ABCDEF"[usize::from(byte & 15)];
    }
    std::str::from_utf8(digits).unwrap_or_default()
}
