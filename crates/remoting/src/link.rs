//! An outgoing connection that belongs to a server's connection, for a [`Session`](crate::Session) that passes frames on.
//! It has no task: the session writes and reads it between its peer's frames, so a frame never changes threads, and a
//! peer that reads slowly also slows the other server. Its buffers count against the peer's share of
//! `maxBufferedBytes`. It does not match responses to requests.

use std::io::ErrorKind;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use protocol::frame::FrameView;
use rustix::net::sockopt::set_socket_linger;
use tls::{Acceptor, Socket};
use tokio::io::Interest;

use crate::client::{self, CallError, ClientOptions};
use crate::connection::{CloseReason, Peer};
use crate::limits::{Limits, Stats};
use crate::mailbox::Mailbox;
use crate::memory::Reservation;
use crate::read_buffer::ReadBuffer;
use crate::server::Shared;
use crate::transfers::{Claim, MAX_SMALL_BYTES};

/// The buffers that all links of a server borrow.
pub struct LinkBuffers(Arc<Shared>);

/// Why a link has ended. The owner must drop it.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct LinkError(#[from] CloseReason);

pub struct Link {
    socket: Socket,
    input: ReadBuffer,
    /// Whether input may be left that the socket does not announce again.
    may_have_input: bool,
    /// The frames that the socket has not accepted yet.
    unsent: Vec<u8>,
    /// Covers `unsent` while the socket is full, with the number of bytes.
    reserved: Option<(Reservation, usize)>,
    /// Cover the large frames in `unsent`.
    claims: Vec<Claim>,
    shared: Arc<Shared>,
    owner: Arc<Mailbox>,
}

impl LinkBuffers {
    /// Takes the limits and statistics of the server whose sessions own the links.
    pub fn new(limits: Limits, stats: Arc<Stats>) -> LinkBuffers {
        LinkBuffers(Shared::new(Acceptor::default(), limits, stats))
    }
}

impl Link {
    /// Connects to `host:port` on behalf of `owner`.
    ///
    /// # Errors
    /// [`CallError::Connect`].
    pub async fn connect(
        addr: &str,
        options: &ClientOptions,
        buffers: &LinkBuffers,
        owner: &Peer,
    ) -> Result<Link, CallError> {
        let (socket, _) = client::open(addr, options).await?;
        socket.bound_buffers();
        owner.mailbox.add_link(&socket);
        Ok(Link {
            socket,
            input: ReadBuffer::new(
                buffers.0.clone(),
                owner.mailbox.clone(),
                owner.mailbox.upstream_claimant().clone(),
            ),
            may_have_input: true,
            unsent: Vec::new(),
            reserved: None,
            claims: Vec::new(),
            shared: buffers.0.clone(),
            owner: owner.mailbox.clone(),
        })
    }

    /// Returns the buffer to which whole frames are appended. [`Link::exchange`] sends them.
    pub fn queue(&mut self) -> &mut Vec<u8> {
        if self.unsent.capacity() == 0 {
            self.unsent = self.shared.write_buffers.take();
        }
        &mut self.unsent
    }

    /// Keeps the claim of the owner's frame, if it has one, until its copy in [`Link::queue`] is sent.
    #[inline]
    pub fn cover(&mut self, frame: &FrameView<'_>) {
        if frame.body.len() > MAX_SMALL_BYTES {
            self.claims.extend(self.owner.take_frame_claim());
        }
    }

    pub fn unsent_bytes(&self) -> usize {
        self.unsent.len()
    }

    /// Writes what the socket accepts, reads once, and calls `each` for every complete frame. Never waits.
    ///
    /// # Errors
    /// The connection has ended, or `maxBufferedBytes` has no room for it.
    pub fn exchange(&mut self, mut each: impl FnMut(FrameView<'_>)) -> Result<(), LinkError> {
        if !self.unsent.is_empty() {
            self.write()?;
        }
        if !self.may_have_input
            && !self.input.awaits_memory()
            && self.socket.tcp().try_io(Interest::READABLE, || Ok(())).is_err()
        {
            return Ok(());
        }

        self.may_have_input = self.input.read(&mut self.socket)? == Some(false);
        let handled = self.input.each_frame(|frame| {
            each(frame);
            true
        });
        let (used, _) = handled.map_err(CloseReason::from)?;

        self.input.consume(used);

        // With TLS, the rest of a frame that has just got its memory may already be decrypted.
        let was_waiting = self.input.awaits_memory();
        self.input.shrink()?;
        self.may_have_input |= was_waiting && !self.input.awaits_memory();
        Ok(())
    }

    /// Returns whether [`Link::exchange`] may make progress, and otherwise wakes the task when it may.
    pub fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let tcp = self.socket.tcp();
        let may_read = if self.input.awaits_memory() {
            self.input.poll_memory(cx.waker()).is_ready()
        } else {
            self.may_have_input || tcp.poll_read_ready(cx).is_ready()
        };
        let is_ready = may_read || (!self.unsent.is_empty() && tcp.poll_write_ready(cx).is_ready());
        if is_ready { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Resets the connection. Frames that have not left this host are discarded, so they cannot overtake their retries
    /// once the server is reachable again.
    pub fn abort(self) {
        let _ = set_socket_linger(self.socket.tcp(), Some(Duration::ZERO));
    }

    fn write(&mut self) -> Result<(), CloseReason> {
        let mut written = 0;
        while written < self.unsent.len() {
            match self.socket.try_write(&self.unsent[written..]) {
                Ok(0) => return Err(CloseReason::Eof),
                Ok(bytes) => written += bytes,
                Err(e) if e.kind() == ErrorKind::WouldBlock => return self.keep_unsent(written),
                // The server's last responses can still be read. The read after them ends the link.
                Err(e) if matches!(e.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => break,
                Err(e) => return Err(e.into()),
            }
        }

        self.unsent.clear();
        self.shared.write_buffers.put(std::mem::take(&mut self.unsent));
        self.reserved = None;
        self.claims.clear();
        Ok(())
    }

    #[cold]
    fn keep_unsent(&mut self, written: usize) -> Result<(), CloseReason> {
        self.unsent.drain(..written);
        let bytes = self.unsent.len().saturating_sub(self.claims.iter().map(Claim::bytes).sum());
        if self.reserved.as_ref().is_some_and(|(_, reserved)| *reserved == bytes) {
            return Ok(());
        }

        // The budget covers only the content of the buffer.
        self.unsent.shrink_to(2 * self.unsent.len());
        self.reserved = None;
        let reservation = self.owner.reserve_buffer(bytes).ok_or(CloseReason::Budget(bytes))?;
        self.reserved = Some((reservation, bytes));
        Ok(())
    }
}
