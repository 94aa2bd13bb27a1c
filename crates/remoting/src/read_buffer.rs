//! The read buffer of a server connection. A connection holds a full-size buffer only while it is being read. A small
//! incomplete frame uses memory in proportion to the bytes received, which counts against the budget shared by all
//! connections. A large one waits until it has a claim for its whole length, so every frame that has memory can finish.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Poll, Waker};

use protocol::frame::{Decoded, Decoder, FrameView, MalformedFrame};
use tls::Socket;
use tokio::time::Instant;

use crate::connection::CloseReason;
use crate::mailbox::Mailbox;
use crate::memory::{Pool, Reservation};
use crate::server::Shared;
use crate::transfers::{Claim, Claimant, MAX_SMALL_BYTES, MIN_PROGRESS_BYTES};

/// Bytes that were read from a connection and not handled yet.
pub(crate) struct ReadBuffer {
    buffer: Vec<u8>,
    decoder: Decoder,
    /// Where the frames that are held back begin. It is 0 before every read.
    start: usize,
    filled: usize,
    /// The buffer's share of the memory budget. `None` while it is a pooled read buffer in use.
    reserved: Option<Reservation>,
    /// The length of the first incomplete frame, as far as it is known.
    wanted: usize,
    large: Option<Box<LargeFrame>>,
    /// When the first bytes of the incomplete frame arrived.
    pub frame_started: Option<Instant>,
    shared: Arc<Shared>,
    mailbox: Arc<Mailbox>,
    claimant: Arc<Claimant>,
}

/// An incomplete frame that needs a claim.
struct LargeFrame {
    claim: Claim,
    /// Whether the claim is granted, and the buffer has the frame's length.
    has_buffer: bool,
    /// How many bytes had arrived at `progressed_at`.
    progress: usize,
    progressed_at: Instant,
}

impl ReadBuffer {
    pub fn new(shared: Arc<Shared>, mailbox: Arc<Mailbox>, claimant: Arc<Claimant>) -> ReadBuffer {
        ReadBuffer {
            buffer: Vec::new(),
            decoder: Decoder::default(),
            start: 0,
            filled: 0,
            reserved: None,
            wanted: 0,
            large: None,
            frame_started: None,
            shared,
            mailbox,
            claimant,
        }
    }

    /// Returns whether reading has to wait for a claim; see [`ReadBuffer::poll_memory`].
    #[inline]
    pub fn awaits_memory(&self) -> bool {
        self.large.as_ref().is_some_and(|large| !large.has_buffer)
    }

    /// Returns whether [`ReadBuffer::read`] has the memory to continue, and otherwise wakes `waker` when it has.
    pub fn poll_memory(&mut self, waker: &Waker) -> Poll<()> {
        self.large.as_mut().map_or(Poll::Ready(()), |large| large.claim.poll(waker))
    }

    /// Returns when the peer last made progress with a frame that holds a claim.
    #[inline]
    pub fn progressed_at(&self) -> Option<Instant> {
        self.large.as_ref().filter(|large| large.has_buffer).map(|large| large.progressed_at)
    }

    /// Reads once. Returns `None` if no data was available, and otherwise whether the socket is now known to be empty.
    pub fn read(&mut self, stream: &mut Socket) -> Result<Option<bool>, CloseReason> {
        if (self.filled == self.buffer.len() || self.needs_claim()) && !self.grow()? {
            return Ok(None);
        }

        let mut space = &mut self.buffer[self.filled..];
        if self.claimant.is_contended() && self.large.is_none() {
            // The frame may have to wait, and would keep whatever was read of it.
            let bytes = space.len().min(MIN_PROGRESS_BYTES);
            space = &mut space[..bytes];
        }

        match stream.try_drain(space) {
            Ok((0, _)) => Err(CloseReason::Eof),
            Ok((n, is_drained)) => {
                self.filled += n;
                self.shared.stats.bytes_in.fetch_add(n as u64, Ordering::Relaxed);
                if self.large.is_some() {
                    self.on_large_read();
                }
                Ok(Some(is_drained))
            }
            Err(e) if e.kind() == std::io::ErrorKind::WouldBlock => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    #[cold]
    fn on_large_read(&mut self) {
        if let Some(large) = self.large.take_if(|_| self.filled == self.wanted) {
            self.mailbox.cover(large.claim);
        } else if let Some(large) = &mut self.large
            && self.filled >= large.progress + MIN_PROGRESS_BYTES
        {
            large.progress = self.filled;
            large.progressed_at = Instant::now();
        }
    }

    /// Makes room for a read. Returns false if a large frame has to wait for that.
    fn grow(&mut self) -> Result<bool, CloseReason> {
        if self.needs_claim() {
            return self.claim_frame();
        }

        let min_len = self.shared.limits.read_buffer;
        if self.buffer.len() < min_len {
            let mut buffer = self.shared.read_buffers.take();
            buffer.resize(min_len, 0);
            buffer[..self.filled].copy_from_slice(&self.buffer[..self.filled]);
            self.replace(buffer);
            return Ok(true);
        }
        let size = (self.buffer.len() * 2).min(self.wanted.max(self.buffer.len() + 1));
        self.reserve(size)?;
        self.buffer.resize(size, 0);
        Ok(true)
    }

    #[inline]
    fn needs_claim(&self) -> bool {
        self.wanted > MAX_SMALL_BYTES && self.filled >= MIN_PROGRESS_BYTES
    }

    /// Claims the length of the incomplete frame, unless that is done. Returns whether the frame has its buffer.
    #[cold]
    fn claim_frame(&mut self) -> Result<bool, CloseReason> {
        let bytes = self.wanted;
        if bytes > self.shared.limits.max_buffered_bytes {
            return Err(CloseReason::Budget(bytes));
        }

        let now = Instant::now();
        let large = self.large.get_or_insert_with(|| {
            let claim = self.claimant.claim(bytes);
            Box::new(LargeFrame { claim, has_buffer: false, progress: self.filled, progressed_at: now })
        });
        if large.has_buffer {
            return Ok(true);
        }
        if !large.claim.is_granted() {
            // It is not the peer that delays the frame.
            self.frame_started = None;
            return Ok(false);
        }

        large.has_buffer = true;
        large.progressed_at = now;
        self.frame_started.get_or_insert(now);
        let mut buffer = vec![0; bytes];
        buffer[..self.filled].copy_from_slice(&self.buffer[..self.filled]);
        self.replace(buffer);

        // The claim may have taken the total over the limit. Any reservation then evicts those that hold more.
        drop(self.mailbox.reserve(Pool::Buffers, 1, bytes));
        Ok(true)
    }

    /// Shrinks the buffer to the bytes that are not handled yet. Called when the socket is empty or reading pauses.
    pub fn shrink(&mut self) -> Result<(), CloseReason> {
        if self.filled == 0 {
            self.replace(Vec::new());
        } else if self.needs_claim() && self.claim_frame()? {
            // The claim covers the buffer.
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
        let reserved = self.mailbox.reserve(
            Pool::Buffers,
            bytes,
            self.wanted.min(MAX_SMALL_BYTES).saturating_sub(bytes),
        );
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
                        self.wanted = 0;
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
