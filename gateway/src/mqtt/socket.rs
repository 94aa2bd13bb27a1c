//! A socket with input and output buffers, which carries MQTT directly or in WebSocket frames. An idle socket keeps
//! only small buffers.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use daemon::tls::{Kind, Socket};
use frontend::budget::{Budget, Permit};
use frontend::error::Result;
use tokio::io::{AsyncWriteExt, Interest, copy, sink};
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, timeout};
use tungstenite::http::StatusCode;

use super::upgrade::{self, HttpError};
use super::websocket::WebSocket;
use crate::peer::Peer;

const READ_SIZE: usize = 16 << 10;
/// An empty buffer up to this capacity is kept, so that small packets need no allocation.
const MAX_IDLE_CAPACITY: usize = 256;
/// An HTTP request up to this size counts against no budget, so that others at the same address cannot prevent a login.
const SMALL_REQUEST: usize = 4096;
/// How long a client has to read the final packets. Closing with unread input would reset the connection and lose them.
const LINGER: Duration = Duration::from_secs(2);

thread_local! {
    /// Shared by the connections of a thread, so that a read does not have to initialize a buffer.
    static READ_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; READ_SIZE]);
}

/// Waits for a client's first bytes, and upgrades the connection to WebSocket if they are an HTTP request. Returns
/// `None` if the connection has ended. The input of the result may already hold whole packets.
pub async fn accept(socket: Socket, peer: &Peer) -> Option<BufferedSocket> {
    let mut stream = BufferedSocket::new(socket);
    let detected = tokio::select! {
        detected = timeout(peer.gateway.config.handshake_timeout, stream.detect_transport(peer)) => detected.ok()?,
        () = peer.close_requested() => return None,
    };
    let Err(error) = detected.ok()? else { return Some(stream) };
    let details = format!("HTTP client at {}: {}", peer.addr, error.message);
    peer.counters().record_rejection(error.reason(), details);
    stream.consume(stream.input().len());
    stream.out = error.response().into_bytes();
    stream.close().await;
    None
}

pub struct BufferedSocket {
    pub socket: Transport,
    input: Vec<u8>,
    consumed: usize,
    input_permit: Option<Permit>,
    /// Written before `out`, and already framed.
    queued: VecDeque<Bytes>,
    queued_bytes: usize,
    /// Packets are appended here.
    pub out: Vec<u8>,
    blocked_since: Option<Instant>,
}

/// The connection below the buffers.
pub struct Transport {
    socket: Socket,
    websocket: Option<Box<WebSocket>>,
}

impl BufferedSocket {
    pub fn new(socket: Socket) -> BufferedSocket {
        let (input, queued, out) = Default::default();
        BufferedSocket {
            socket: Transport { socket, websocket: None },
            input,
            consumed: 0,
            input_permit: None,
            queued,
            queued_bytes: 0,
            out,
            blocked_since: None,
        }
    }

    /// Reads the available bytes. End of stream is an error.
    pub fn read(&mut self) -> io::Result<()> {
        READ_BUFFER.with_borrow_mut(|buffer| {
            match self.socket.try_read(buffer) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(bytes) => self.on_received(&buffer[..bytes]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            Ok(())
        })
    }

    pub fn input(&self) -> &[u8] {
        &self.input[self.consumed..]
    }

    pub fn consume(&mut self, bytes: usize) {
        self.consumed += bytes;
        if self.input().is_empty() {
            clear(&mut self.input);
            (self.consumed, self.input_permit) = (0, None);
        } else if bytes > READ_SIZE {
            (self.input, self.consumed, self.input_permit) = (self.input().to_vec(), 0, None);
        }
    }

    /// Charges a partial packet to the budget. Only received bytes count, since announcing a large length costs a
    /// client nothing.
    pub fn charge_input(&mut self, budget: &Arc<Budget>) -> Result<()> {
        self.input_permit = None;
        if !self.input.is_empty() {
            self.input_permit = Some(budget.try_acquire(self.input.capacity())?);
        }
        Ok(())
    }

    /// Counts a partial packet that another limit has admitted.
    pub fn count_input(&mut self, budget: &Arc<Budget>) {
        self.input_permit = Some(budget.force_acquire(self.input.len()));
    }

    /// Makes room for a packet of `size` bytes and the read that completes it, so that the buffer need not double.
    pub fn expect(&mut self, size: usize) {
        self.input.reserve_exact((self.consumed + size + READ_SIZE).saturating_sub(self.input.len()));
    }

    /// Appends bytes without copying them.
    pub fn append_shared(&mut self, bytes: Bytes) {
        self.frame_out(bytes.len());
        self.enqueue_out(0);
        self.enqueue(bytes);
    }

    pub fn unwritten(&self) -> usize {
        self.queued_bytes + self.out.len()
    }

    /// Writes as much as the socket accepts.
    pub fn write(&mut self) -> io::Result<()> {
        while let Some(front) = self.queued.front_mut() {
            let written = self.socket.try_write(front)?;
            front.advance(written);
            self.queued_bytes -= written;
            self.queued.pop_front_if(|front| front.is_empty());
            if written == 0 {
                self.blocked_since.get_or_insert_with(Instant::now);
                return Ok(());
            }
            self.blocked_since = None;
        }
        self.frame_out(0);
        if self.out.is_empty() {
            return Ok(());
        }
        match self.socket.try_write(&self.out) {
            Ok(written) if written == self.out.len() => {
                clear(&mut self.out);
                Ok(())
            }
            // `out` is framed by now, so it must move to the queue even after an error.
            written => {
                self.enqueue_out(*written.as_ref().unwrap_or(&0));
                written.and_then(|_| self.write())
            }
        }
    }

    /// Returns how long writing has been blocked.
    pub fn stalled_for(&self) -> Duration {
        self.blocked_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    pub async fn close(&mut self) {
        if let Some(frame) = self.socket.websocket.as_ref().map(|websocket| websocket.close_frame()) {
            self.frame_out(0);
            self.out.extend(frame);
            self.enqueue_out(0);
        }
        let closing = async {
            while self.unwritten() > 0 {
                self.socket.writable().await?;
                self.write()?;
            }
            self.socket.socket.shutdown().await?;
            copy(&mut self.socket.socket, &mut sink()).await
        };
        let _ = timeout(LINGER, closing).await;
    }

    /// Reads until the transport is known. An HTTP request starts with a capital letter, and CONNECT does not.
    async fn detect_transport(&mut self, peer: &Peer) -> io::Result<Result<(), HttpError>> {
        loop {
            self.socket.readable().await?;
            self.read()?;
            let is_complete = match self.input().first() {
                Some(first) if first.is_ascii_uppercase() => self.try_upgrade(peer),
                first => Ok(first.is_some()),
            };
            if !matches!(is_complete, Ok(false)) {
                return self.write().map(|()| is_complete.map(drop));
            }
        }
    }

    /// Returns `false` while the request is incomplete.
    fn try_upgrade(&mut self, peer: &Peer) -> Result<bool, HttpError> {
        // With access control, a web page gains nothing without a password.
        let is_enforced = peer.gateway.permissions.are_enforced();
        let origins = if is_enforced { "*" } else { &peer.gateway.config.mqtt_allowed_origins };
        let Some(upgrade) = upgrade::decide(self.input(), origins)? else {
            if self.input().len() > SMALL_REQUEST {
                self.charge_input(&peer.bytes)
                    .map_err(|error| HttpError::new(StatusCode::SERVICE_UNAVAILABLE, error.message))?;
            }
            return Ok(false);
        };
        self.enqueue(upgrade.response.into());
        (self.socket.websocket, self.input_permit) = (Some(Box::default()), None);
        let received = std::mem::take(&mut self.input);
        self.on_received(&received[upgrade.request_size..]);
        Ok(true)
    }

    fn on_received(&mut self, bytes: &[u8]) {
        self.input.drain(..std::mem::take(&mut self.consumed));
        let Some(websocket) = &mut self.socket.websocket else { return self.input.extend_from_slice(bytes) };
        websocket.decode(bytes, &mut self.input);
        if websocket.owes_pong() {
            // The next read or write reports an error, after the caller has seen this input.
            let _ = self.write();
        }
    }

    /// Prepares `out` for the socket. `following` more bytes complete its last packet.
    fn frame_out(&mut self, following: usize) {
        if let Some(websocket) = &mut self.socket.websocket {
            websocket.encode(&mut self.out, following);
        }
    }

    fn enqueue_out(&mut self, written: usize) {
        let out = Bytes::from(std::mem::take(&mut self.out));
        self.enqueue(out.slice(written..));
    }

    fn enqueue(&mut self, bytes: Bytes) {
        if !bytes.is_empty() {
            self.queued_bytes += bytes.len();
            self.queued.push_back(bytes);
        }
    }
}

impl Transport {
    /// Resolves when [`BufferedSocket::read`] may find input or the end of the stream. Cancel safe.
    pub async fn readable(&self) -> io::Result<()> {
        if let Some(websocket) = &self.websocket {
            // Frames without MQTT packets count against no limit. The task must yield, or its timeouts never fire.
            consume_budget().await;
            if websocket.has_ended() {
                return Ok(());
            }
        }
        self.socket.readable().await
    }

    /// Resolves when [`BufferedSocket::write`] may make progress. Cancel safe.
    pub async fn writable(&self) -> io::Result<()> {
        self.socket.writable().await
    }

    fn try_read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.websocket.as_ref().is_some_and(|websocket| websocket.has_ended()) {
            return Ok(0);
        }
        if self.socket.kind() != Kind::Plain {
            return self.socket.try_read(buffer);
        }
        // A short read has drained the socket. Reporting `WouldBlock` to Tokio saves the system call that would find
        // that out.
        let (tcp, mut received) = (self.socket.tcp(), 0);
        let read = tcp.try_io(Interest::READABLE, || {
            received = tcp.try_read(buffer)?;
            if (1..buffer.len()).contains(&received) {
                Err(ErrorKind::WouldBlock.into())
            } else {
                Ok(received)
            }
        });
        if received > 0 { Ok(received) } else { read }
    }

    /// Returns 0 if the socket is full.
    fn try_write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.socket.try_write(bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(0),
            written => written,
        }
    }
}

fn clear(buffer: &mut Vec<u8>) {
    match buffer.capacity() {
        ..=MAX_IDLE_CAPACITY => buffer.clear(),
        _ => *buffer = Vec::new(),
    }
}
