//! The read buffer of a server connection. A connection holds a full-size buffer only while it is being read. An
//! incomplete frame uses memory in proportion to the bytes received, which counts against the budget shared by all
//! connections.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use protocol::frame::{Decoded, Decoder, FrameView, MalformedFrame};
use tls::Socket;
use tokio::time::Instant;

use crate::connection::CloseReason;
use crate::mailbox::Mailbox;
use crate::memory::{Pool, Reservation};
use crate::server::Shared;

/// Bytes that were read from a connection and not handled yet.
pub(crate) struct ReadBuffer {
    buffer: Vec<u8>,
    decoder: Decoder,
    /// Where the frames that are held back begin. It is 0 before every read.
    start: usize,
    filled: usize,
    /// The buffer's share of the memory budget. `None` while it is a pooled read buffer in use.
    reserved: Option<Reservation>,
    /// The length of the first incomplete frame, if it is larger than the buffer.
    wanted: usize,
    /// When the first bytes of the incomplete frame arrived.
    pub frame_started: Option<Instant>,
    shared: Arc<Shared>,
    mailbox: Arc<Mailbox>,
}

impl ReadBuffer {
    pub fn new(shared: Arc<Shared>, mailbox: Arc<Mailbox>) -> ReadBuffer {
        ReadBuffer {
            buffer: Vec::new(),
            decoder: Decoder::default(),
            start: 0,
            filled: 0,
            reserved: None,
            wanted: 0,
            frame_started: None,
            shared,
            mailbox,
        }
    }

    /// Returns the size of the buffer if it does not count against the memory budget.
    pub fn unreserved_bytes(&self) -> usize {
        if self.reserved.is_none() { self.buffer.len() } else { 0 }
    }

    /// Reads once. Returns `None` if no data was available, and otherwise whether the socket is now known to be empty.
    pub fn read(&mut self, stream: &mut Socket) -> Result<Option<bool>, CloseReason> {
        if self.filled == self.buffer.len() {
            self.grow()?;
        }
        match stream.try_drain(&mut self.buffer[self.filled..]) {
            Ok((0, _)) => Err(CloseReason::Eof),
            Ok((n, is_drained)) => {
                self.filled += n;
                self.shared.stats.bytes_in.fetch_add(n as u64, Ordering::Relaxed);
                Ok(Some(is_drained))
            }
            Err(e) if e.kind() == std::io::ErrorKind::WouldBlock => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    /// Takes a pooled read buffer or doubles the current one, but never beyond the size of the incomplete frame. Memory
    /// therefore stays proportional to the bytes received.
    fn grow(&mut self) -> Result<(), CloseReason> {
        let min_len = self.shared.limits.read_buffer;
        if self.buffer.len() < min_len {
            let mut buffer = self.shared.read_buffers.take();
            buffer.resize(min_len, 0);
            buffer[..self.filled].copy_from_slice(&self.buffer[..self.filled]);
            self.replace(buffer);
            return Ok(());
        }
        let size = (self.buffer.len() * 2).min(self.wanted.max(self.buffer.len() + 1));
        self.reserve(size)?;
        self.buffer.resize(size, 0);
        Ok(())
    }

    /// Shrinks the buffer to the bytes that are not handled yet. Called when the socket is empty or reading pauses.
    pub fn shrink(&mut self) -> Result<(), CloseReason> {
        if self.filled == 0 {
            self.replace(Vec::new());
        } else if self.filled - self.start <= self.buffer.len() / 2 {
            let rest = self.buffer[self.start..self.filled].to_vec();
            (self.start, self.filled) = (0, rest.len());
            self.replace(rest);
            self.reserve(self.filled)?;
        } else if self.reserved.is_none() {
            self.reserve(self.buffer.len())?;
        }
        Ok(())
    }

    /// Sets the buffer's share of the memory budget to `bytes`.
    fn reserve(&mut self, bytes: usize) -> Result<(), CloseReason> {
        self.reserved = None;
        let reserved = self.mailbox.reserve(Pool::Buffers, bytes, self.wanted.saturating_sub(bytes));
        self.reserved = Some(reserved.ok_or(CloseReason::Budget(bytes))?);
        Ok(())
    }

    fn replace(&mut self, buffer: Vec<u8>) {
        let old = std::mem::replace(&mut self.buffer, buffer);
        self.shared.read_buffers.put(old);
        self.reserved = None;
    }

    /// Calls `each` for every complete frame until it returns false. Returns the end of the handled frames and whether
    /// more complete frames may follow.
    pub fn each_frame(
        &mut self,
        mut each: impl FnMut(FrameView<'_>) -> bool,
    ) -> Result<(usize, bool), MalformedFrame> {
        let mut at = self.start;
        let handled = loop {
            match self.decoder.decode(&self.buffer[at..self.filled]) {
                Decoded::Frame(frame, used) => {
                    at += used;
                    if !each(frame) {
                        break Ok((at, at < self.filled));
                    }
                }
                Decoded::NeedMore(wanted) => {
                    self.wanted = wanted;
                    break Ok((at, false));
                }
                Decoded::Malformed(reason) => break Err(reason),
            }
        };
        self.decoder.shrink();
        handled
    }

    /// Skips the handled frames without moving the others, because a throttled connection may handle one at a time. The
    /// frame timeout stops, since it is not the peer that delays them.
    pub fn hold(&mut self, used: usize) {
        (self.start, self.frame_started) = (used, None);
    }

    /// Discards the bytes of handled frames.
    pub fn consume(&mut self, used: usize) {
        if used > 0 {
            self.buffer.copy_within(used..self.filled, 0);
            (self.start, self.filled) = (0, self.filled - used);
            self.frame_started = None;
        }
        if self.filled == 0 {
            self.replace(Vec::new());
        } else if self.frame_started.is_none() {
            self.frame_started = Some(Instant::now());
        }
    }
}

impl Drop for ReadBuffer {
    fn drop(&mut self) {
        self.replace(Vec::new());
    }
}
