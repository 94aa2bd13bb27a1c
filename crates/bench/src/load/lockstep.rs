//! A client whose caller decides what each write contains, so that every server gets the same requests in each read.

use std::net::SocketAddr;
use std::ops::Range;

use anyhow::{Context, Error, Result, bail, ensure};
use protocol::codes::RequestCode;
use protocol::frame::{self, CommandHead, Decoded, Decoder};
use protocol::header::Serialization;
use protocol::message;
use protocol::requests::PullMessage;

use super::connection::RESPONSE_TIMEOUT;
use super::pull::count_records;
use super::{Sender, Slot, Stream, Target, Workload, check_success};

/// Size of the input buffer, and so of the largest response.
const INPUT_BYTES: usize = 1 << 20;

/// A connection in plain text.
pub struct Lockstep {
    stream: Stream,
    out: Vec<u8>,
    input: Vec<u8>,
    unread: Range<usize>,
    decoder: Decoder,
}

/// The records in the response to a pull.
#[derive(Clone, Copy, Debug)]
pub struct Delivered {
    pub messages: usize,
    pub bytes: usize,
}

impl Lockstep {
    pub fn connect(address: SocketAddr) -> Result<Self> {
        let stream = Target::from(address).connect(RESPONSE_TIMEOUT)?;
        Ok(Self {
            stream,
            out: Vec::new(),
            input: vec![0; INPUT_BYTES],
            unread: 0..0,
            decoder: Decoder::default(),
        })
    }

    /// Sends `count` messages with `frames` in each write, and waits for their responses after each write.
    pub fn send(&mut self, sender: &mut Sender, count: usize, frames: usize) -> Result<()> {
        for sent in (0..count).step_by(frames) {
            let frames = frames.min(count - sent);
            (0..frames).for_each(|slot| self.add_send(sender, Slot::at(slot)));
            self.write()?;
            (0..frames).try_for_each(|_| self.receive().map(drop))?;
        }
        Ok(())
    }

    /// Pulls once, and checks that the response has whole records and starts with the requested one.
    pub fn pull(&mut self, pull: &PullMessage<'_>) -> Result<Delivered> {
        self.add_pull(pull);
        self.write()?;
        let body = self.receive()?;

        let message::Decoded::Record(first) = message::decode(body, body.len()) else {
            bail!("the response to a pull has no record");
        };
        let wanted = (pull.queue_id, pull.queue_offset);
        let found = (first.queue_id, first.queue_offset);
        ensure!(found == wanted, "a pull of queue and offset {wanted:?} returned {found:?}");

        let messages = count_records(body).context("the response to a pull does not end with a record")?;
        Ok(Delivered { messages: messages as usize, bytes: body.len() })
    }

    /// Adds a send to the next write.
    pub fn add_send(&mut self, sender: &mut Sender, slot: Slot) {
        sender.request(slot, &mut self.out);
    }

    /// Adds a pull to the next write. Each queue may have one in flight.
    pub fn add_pull(&mut self, pull: &PullMessage<'_>) {
        let head = CommandHead::request(Serialization::Json, RequestCode::PULL_MESSAGE.0, pull.queue_id);
        frame::encode(&mut self.out, &head, pull, &[]);
    }

    /// Writes the added requests at once.
    pub fn write(&mut self) -> Result<()> {
        self.stream.write_all(&self.out).context("write requests")?;
        self.out.clear();
        Ok(())
    }

    /// Waits for the next response, which must be a success, and returns its body.
    pub fn receive(&mut self) -> Result<&[u8]> {
        loop {
            match self.decoder.decode(&self.input[self.unread.clone()]) {
                Decoded::Frame(response, length) => {
                    check_success(&response).map_err(Error::msg)?;
                    self.unread.start += length;
                    let body = self.unread.start - response.body.len()..self.unread.start;
                    return Ok(&self.input[body]);
                }
                Decoded::Malformed(error) => bail!("malformed response: {error}"),
                Decoded::NeedMore(_) => {}
            }

            let filled = self.unread.len();
            ensure!(filled < INPUT_BYTES, "a response exceeds {INPUT_BYTES} bytes");
            self.input.copy_within(self.unread.clone(), 0);
            let read = self.stream.read(&mut self.input[filled..]).context("read responses")?;
            ensure!(read > 0, "the server closed the connection");
            self.unread = 0..filled + read;
        }
    }
}
