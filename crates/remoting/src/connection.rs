//! The server side of one connection. Passes every complete frame of a read to the session and sends the responses in
//! one write. There is no task, channel or lock between the socket and the session.

use std::future::poll_fn;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, FrameView, MalformedFrame};
use protocol::header::FLAG_ACCEPTS_PARTS;
use protocol::requests::NoFields;
use rustix::net::sockopt::set_socket_linger;
use tls::{Admission, Reason, Rejected, Socket};
use tokio::runtime::Handle;
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tracing::{debug, warn};

use crate::Shutdown;
use crate::fairness::Fairness;
use crate::holders::Caller;
use crate::limits::Stats;
use crate::mailbox::Mailbox;
use crate::memory::{Pool, Reservation};
use crate::parts::{self, Budget};
use crate::read_buffer::ReadBuffer;
use crate::server::{ConnectionGuard, Shared};
use crate::slots::PeerClass;
use crate::transfers::{MAX_SMALL_BYTES, STALL_TIMEOUT};
use crate::wake_chain;

/// How long a connection waits for pending responses during shutdown.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an active connection is still read during shutdown; see [`Session::follows_go_away`] and
/// [`Session::repeats_polls`].
const GO_AWAY: Duration = Duration::from_millis(500);
/// Number of response bytes at which a connection writes before it builds more, so that small responses add up to no
/// large buffer.
const BYTES_BEFORE_WRITE: usize = MAX_SMALL_BYTES;
/// How often a blocked write checks whether its peer has stalled, after the first time.
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The other end of a connection.
#[derive(Clone)]
pub struct Peer {
    /// The connection id, unique in this process.
    pub id: u64,
    /// Address of the other end.
    pub addr: SocketAddr,
    /// Our own address on this connection.
    pub local: SocketAddr,
    /// Lets other tasks queue frames and wake-up tokens for this connection.
    pub mailbox: Arc<Mailbox>,
    /// The source IP of the socket, ignoring any PROXY header.
    pub socket_ip: IpAddr,
    /// Whether the connection is encrypted, and whether its certificate identifies a server of this cluster.
    pub tls: Admission,
}

impl Peer {
    /// Returns the address to use for access control. A PROXY header is trusted only if `proxies` was configured
    /// explicitly, because by default any host in a private network may send one.
    pub fn source(&self, proxies: &crate::Networks) -> IpAddr {
        if self.addr.ip() == self.socket_ip || proxies.is_default() { self.socket_ip } else { self.addr.ip() }
    }

    /// Returns a peer that is connected directly and in plain text.
    pub fn new(id: u64, addr: SocketAddr, local: SocketAddr, mailbox: Arc<Mailbox>) -> Peer {
        Peer { id, addr, local, mailbox, socket_ip: addr.ip(), tls: Admission::default() }
    }
}

/// The server's logic for one connection. Runs only on the connection's task. Methods append whole frames to `out`,
/// which is written once after all frames of a read. They may block only through [`wake_chain::blocking`].
pub trait Session: Send {
    /// Classifies the peer as a client or as a member (a server of this cluster). Called before [`Session::on_frame`]
    /// until the connection has a slot.
    fn classify(&self, _frame: &FrameView<'_>) -> PeerClass {
        PeerClass::Client
    }

    /// Returns the caller that a frame authenticates. Called before [`Session::on_frame`], only for a few frames per
    /// minute, and only until it returns a caller.
    fn identify(&self, _frame: &FrameView<'_>) -> Option<Caller> {
        None
    }

    /// Returns whether to believe a frame with [`protocol::header::FLAG_MAY_PAUSE`]. The peer then never counts as
    /// stalled, and only the write timeout applies. Called only for a few frames per minute.
    fn may_pause(&self, _frame: &FrameView<'_>) -> bool {
        false
    }

    /// Handles one frame.
    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>);

    /// Called after all frames of a read have been handled, to finish work that was batched across them.
    fn on_read_end(&mut self, _out: &mut Vec<u8>) {}

    /// Handles a token from the mailbox.
    fn on_token(&mut self, _token: u64, _out: &mut Vec<u8>) {}

    /// Resolves when [`Session::on_progress`] has work to do. Must be cancel safe: it may be dropped and called again
    /// at any time.
    fn progress(&mut self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }

    /// Appends the responses that have become ready. Called after every event, so it must be cheap when there are none.
    /// Returns true if it stopped early so that `out` can be written; it is then called again.
    fn on_progress(&mut self, _out: &mut Vec<u8>) -> bool {
        false
    }

    /// Returns whether more frames may be read. Returning false applies backpressure.
    fn may_read(&self) -> bool {
        true
    }

    /// Returns whether the remaining frames of a read must wait. Called after every frame, and after every event
    /// while they wait. Shutdown ignores it.
    fn holds_frames(&self) -> bool {
        false
    }

    /// Called before frames that were held back are handled, with the time of their read. [`Session::on_read_end`] follows.
    fn on_resume(&mut self, _read_at: std::time::Instant) {}

    /// Called when the server starts to shut down. Suspended requests should be completed immediately. Further requests
    /// arrive only with [`Session::repeats_polls`].
    fn on_stop(&mut self, _out: &mut Vec<u8>) {}

    /// Returns whether the peer should get `GO_AWAY` responses for a short time before shutdown closes the connection.
    /// It then retries the request on a new connection. Otherwise a Java client may wait its full timeout for a request
    /// that raced with the close.
    fn follows_go_away(&self) -> bool {
        false
    }

    /// Returns whether the peer sends a new poll after each response, which would race with the close. Shutdown then
    /// reads on for a short time. The session must reject those polls, so that none is in flight at the close.
    fn repeats_polls(&self) -> bool {
        false
    }

    /// Returns whether others wait for the news that this peer is dead; see [`Socket::shorten_dead_peer_timeout`].
    /// Called after each read.
    fn needs_short_dead_peer_timeout(&self) -> bool {
        false
    }

    /// Returns whether responses are pending. Shutdown waits for them.
    fn has_pending_responses(&self) -> bool {
        false
    }

    /// Called exactly once when the connection has closed, for any reason.
    fn on_close(&mut self) {}
}

/// Calls `on_close` even when a handler panics.
struct CloseGuard<S: Session>(S);

impl<S: Session> Drop for CloseGuard<S> {
    fn drop(&mut self) {
        self.0.on_close();
    }
}

/// The reason why a connection was closed, for the debug log and the counters.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CloseReason {
    #[error("closed by peer")]
    Eof,
    #[error("closed by us")]
    Requested,
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("malformed frame: {0}")]
    Malformed(#[from] MalformedFrame),
    #[error("a PROXY header from an address that is not in proxyProtocolFrom")]
    UntrustedProxy,
    #[error("neither a frame nor a PROXY header")]
    Unknown,
    #[error(transparent)]
    Tls(#[from] Box<Rejected>),
    #[error("idle for too long")]
    Idle,
    #[error("frame incomplete for too long")]
    SlowFrame,
    #[error("response not read for too long")]
    SlowReader,
    #[error("no budget left to hold {0} bytes")]
    Budget(usize),
    #[error("too many connections")]
    TooManyConnections,
    #[error("server is shutting down")]
    Stopping,
}

impl CloseReason {
    pub fn record(&self, peer: &Peer, stats: &Stats) {
        match self {
            // The eviction has been counted.
            _ if peer.mailbox.is_evicted() => {}
            CloseReason::Malformed(_) | CloseReason::UntrustedProxy | CloseReason::Unknown => {
                _ = stats.malformed.fetch_add(1, Ordering::Relaxed)
            }
            // On a port without TLS, a handshake is just a malformed frame.
            CloseReason::Tls(rejected) if rejected.reason == Reason::Disabled => {
                _ = stats.malformed.fetch_add(1, Ordering::Relaxed)
            }
            CloseReason::Idle | CloseReason::SlowFrame | CloseReason::SlowReader | CloseReason::Budget(_) => {
                stats.evicted.fetch_add(1, Ordering::Relaxed);
            }
            _ => {}
        }
        debug!(peer = %peer.addr, "connection ended: {self}");
    }
}

/// Runs a connection until it closes.
pub(crate) async fn run(
    stream: Socket,
    peer: &Peer,
    session: impl Session,
    open: ConnectionGuard,
    shared: Arc<Shared>,
    shutdown: Shutdown,
) {
    stream.bound_client();
    let mut session = CloseGuard(session);
    let mut c = Connection {
        stream,
        mailbox: peer.mailbox.clone(),
        input: ReadBuffer::new(shared.clone(), peer.mailbox.clone(), peer.mailbox.claimant().clone()),
        out: Vec::new(),
        fairness: Fairness::new(Handle::current().metrics().num_workers()),
        shared,
        shutdown,
        stopping: None,
        going_away: None,
        held_since: None,
        peer_closed: false,
        open,
        flags: 0,
        peer: peer.addr,
    };
    // Make the kernel reset the connection if this process is killed. Java 4.x clients fail their pending requests on a
    // reset, but after a normal close they wait for the timeout, which stalls a consumer for 30 s.
    let _ = set_socket_linger(c.stream.tcp(), Some(Duration::ZERO));
    let reason = c.drive(&mut session).await.expect_err("drive ends only with a reason");
    // The same holds for a drained connection, whose consumer repeats its pull at once.
    if !c.mailbox.is_draining() {
        let _ = set_socket_linger(c.stream.tcp(), None);
    }
    reason.record(peer, &c.shared.stats);
}

#[cold]
fn go_away(request: &FrameView<'_>, out: &mut Vec<u8>) {
    let head = CommandHead::response(&request.header, ResponseCode::GO_AWAY.0, Some("this server stops"));
    frame::encode(out, &head, &NoFields, &[]);
}

/// Makes the timer fire when a large frame would count as stalled, and from then on at the same interval.
#[cold]
fn advance_to_stall(progressed_at: Instant, timer: Pin<&mut Sleep>) {
    let now = Instant::now();
    let stalls_at = progressed_at + STALL_TIMEOUT;
    let due = if now < stalls_at { stalls_at } else { now + STALL_TIMEOUT };

    if due < timer.deadline() {
        timer.reset(due);
    }
}

enum Event {
    Readable,
    Resume,
    Other,
    Timer,
    Stop,
}

struct Connection {
    stream: Socket,
    mailbox: Arc<Mailbox>,
    input: ReadBuffer,
    /// Borrowed from the pool for one event. Other connections use it next, so it goes back empty.
    out: Vec<u8>,
    fairness: Fairness,
    shared: Arc<Shared>,
    shutdown: Shutdown,
    /// During shutdown: the deadline at which the connection closes, even with pending responses.
    stopping: Option<Instant>,
    /// During shutdown: until when requests still get a response.
    going_away: Option<Instant>,
    /// When the frames that the session holds back were read.
    held_since: Option<Instant>,
    /// The peer has closed and receives no more responses. Frames that it already sent are still handled, because a
    /// stopping consumer commits its offsets and closes without waiting.
    peer_closed: bool,
    open: ConnectionGuard,
    /// The union of the flags of all frames that have arrived.
    flags: i32,
    peer: SocketAddr,
}

impl Connection {
    async fn drive(
        &mut self,
        session: &mut CloseGuard<impl Session>,
    ) -> Result<std::convert::Infallible, CloseReason> {
        let mut last_activity = Instant::now();
        let timer = sleep_until(
            last_activity + self.shared.limits.idle_timeout.min(self.shared.limits.frame_timeout),
        );
        tokio::pin!(timer);
        let mut stop_notified = false;
        loop {
            let event = self.next_event(&mut session.0, timer.as_mut()).await?;
            // A peer that never pauses must not monopolize this thread or delay the shutdown signal.
            let must_stop =
                self.fairness.yield_if_due().await && self.stopping.is_none() && *self.shutdown.borrow();
            let event = if must_stop { Event::Stop } else { event };

            self.out = self.shared.write_buffers.take();
            // If set, the loop reads again before it goes idle.
            let mut may_have_input = false;
            match event {
                Event::Readable => {
                    if let Some(is_drained) = self.input.read(&mut self.stream)? {
                        last_activity = Instant::now();
                        self.fairness.on_read(is_drained);
                        self.handle_frames(session, last_activity, false).await?;
                        may_have_input = !is_drained;
                    }
                }
                Event::Resume => {
                    // Very short holds end before the task has waited for anything.
                    tokio::task::coop::consume_budget().await;
                    last_activity = Instant::now();
                    self.resume(session).await?;
                }
                Event::Other => {}
                Event::Timer => {
                    let may_read = self.stopping.is_none() && session.0.may_read();
                    self.check_timeouts(last_activity, may_read, timer.as_mut())?;
                    self.open.identify_again();
                }
                Event::Stop => self.begin_stop(),
            }
            if let Some(deadline) = self.stopping {
                let now = Instant::now();
                if !std::mem::replace(&mut stop_notified, true) {
                    // Otherwise the clients of held requests would wait for their timeout, or never notice.
                    self.resume(session).await?;
                    session.0.on_stop(&mut self.out);
                    let is_in_use = now < last_activity + GO_AWAY;
                    let reads_on = (is_in_use && session.0.follows_go_away()) || session.0.repeats_polls();
                    self.going_away = reads_on.then_some(now + GO_AWAY);
                }
                self.going_away.take_if(|until| now >= *until);
                timer.as_mut().reset(self.going_away.unwrap_or(deadline));
            }
            self.handle_mailbox(&mut session.0).await?;
            while session.0.on_progress(&mut self.out) {
                self.write_before_more().await?;
            }
            if !self.out.is_empty() {
                self.write().await?;
                last_activity = Instant::now();
            }
            self.shared.write_buffers.put(std::mem::take(&mut self.out));
            self.mailbox.release_covers();
            if !may_have_input {
                // After the write: this can close the connection, and sends that are stored must get their responses.
                self.input.shrink()?;
            }
            if let Some(at) = self.input.progressed_at() {
                advance_to_stall(at, timer.as_mut());
            }
            if self.mailbox.is_closing() {
                return Err(CloseReason::Requested);
            }
            if stop_notified
                && self.going_away.is_none()
                && (!session.0.has_pending_responses()
                    || self.stopping.is_some_and(|deadline| Instant::now() >= deadline))
            {
                return Err(CloseReason::Stopping);
            }
        }
    }

    async fn next_event(
        &mut self,
        session: &mut impl Session,
        timer: Pin<&mut Sleep>,
    ) -> Result<Event, CloseReason> {
        let stopping = self.stopping.is_some();
        let is_holding = self.held_since.is_some();
        if is_holding && !session.holds_frames() {
            return Ok(Event::Resume);
        }
        let may_read = !is_holding && (!stopping || self.going_away.is_some()) && session.may_read();
        if !may_read {
            // A throttled connection pauses for seconds, so its frames must count against the budget.
            self.input.shrink()?;
        }

        let awaits_memory = self.input.awaits_memory();
        let event = pin!(async {
            Ok(tokio::select! {
                biased;
                // Fails immediately, and every time, after the runtime has shut down.
                ready = self.stream.readable(), if may_read && !awaits_memory => ready.map(|()| Event::Readable)?,
                () = poll_fn(|cx| self.input.poll_memory(cx.waker())), if may_read && awaits_memory => Event::Readable,
                _ = self.mailbox.filled() => Event::Other,
                _ = session.progress() => Event::Other,
                _ = timer => Event::Timer,
                _ = self.shutdown.wait_for(|stop| *stop), if !stopping => Event::Stop,
            })
        });
        self.fairness.wait(event).await
    }

    /// Handles the frames that were held back, if any.
    async fn resume(&mut self, session: &mut CloseGuard<impl Session>) -> Result<(), CloseReason> {
        let Some(read_at) = self.held_since.take() else { return Ok(()) };
        self.handle_frames(session, read_at, true).await
    }

    async fn handle_frames(
        &mut self,
        session: &mut CloseGuard<impl Session>,
        read_at: Instant,
        were_held: bool,
    ) -> Result<(), CloseReason> {
        let limit = self.shared.limits.max_unanswered_bytes.min(BYTES_BEFORE_WRITE);
        loop {
            if were_held {
                session.0.on_resume(read_at.into_std());
            }
            let mut is_rejected = false;
            let (used, more) = self.input.each_frame(|frame| {
                if self.open.inspects_frames() && !self.open.admit(&session.0, &frame, &self.stream) {
                    is_rejected = true;
                    return false;
                }
                self.flags |= frame.header.flag;
                if self.going_away.is_some()
                    && session.0.follows_go_away()
                    && !frame.header.is_oneway()
                    && !frame.header.is_response()
                {
                    go_away(&frame, &mut self.out);
                } else {
                    session.0.on_frame(frame, &mut self.out);
                }
                self.out.len() < limit && !session.0.holds_frames()
            })?;
            session.0.on_read_end(&mut self.out);
            if session.0.needs_short_dead_peer_timeout() {
                self.stream.shorten_dead_peer_timeout();
            }
            if is_rejected {
                return Err(CloseReason::TooManyConnections);
            }
            if more && session.0.holds_frames() && self.stopping.is_none() {
                self.input.hold(used);
                self.held_since = Some(read_at);
                return Ok(());
            }
            self.input.consume(used);
            if !more {
                return Ok(());
            }
            // The responses so far are large: write them before handling more frames.
            self.write_before_more().await?;
        }
    }

    async fn handle_mailbox(&mut self, session: &mut impl Session) -> Result<(), CloseReason> {
        if !self.mailbox.has_items() {
            return Ok(());
        }
        let mut tokens = Vec::new();
        self.mailbox.take(&mut self.out, &mut tokens);
        if self.mailbox.is_draining() && self.stopping.is_none() {
            self.begin_stop();
            // The next turn of the loop tells the session.
            self.mailbox.wake();
        }
        for token in tokens {
            session.on_token(token, &mut self.out);
            if self.out.len() >= self.shared.limits.max_unanswered_bytes.min(BYTES_BEFORE_WRITE) {
                self.write_before_more().await?;
            }
        }
        Ok(())
    }

    fn begin_stop(&mut self) {
        self.stopping.get_or_insert_with(|| Instant::now() + DRAIN_TIMEOUT);
    }

    fn check_timeouts(
        &self,
        last_activity: Instant,
        may_read: bool,
        timer: Pin<&mut Sleep>,
    ) -> Result<(), CloseReason> {
        let now = Instant::now();
        let limits = &self.shared.limits;
        if self.input.frame_started.is_some_and(|t| now >= t + limits.frame_timeout) {
            return Err(CloseReason::SlowFrame);
        }
        // The timer fires only while the socket is empty, unless this server has stopped reading it.
        let has_stalled = self.input.progressed_at().is_some_and(|at| now >= at + STALL_TIMEOUT);
        if has_stalled && may_read && self.stream.is_client() && self.mailbox.claimant().blocks_others() {
            return Err(CloseReason::SlowFrame);
        }
        if now >= last_activity + limits.idle_timeout {
            return Err(CloseReason::Idle);
        }
        let idle = last_activity + limits.idle_timeout;
        let next = self.input.frame_started.map_or(now + limits.frame_timeout, |t| t + limits.frame_timeout);
        timer.reset(idle.min(next));
        Ok(())
    }

    /// Writes large responses while more are ready to be built.
    async fn write_before_more(&mut self) -> Result<(), CloseReason> {
        wake_chain::release();
        self.write().await?;
        self.fairness.yield_within_event().await;
        Ok(())
    }

    async fn write(&mut self) -> Result<(), CloseReason> {
        let split = parts::may_be_oversized(&self.out).then(|| self.fit_frames());
        let mut at = 0;
        let mut reserved = None;
        while at < self.out.len() && !self.peer_closed {
            match self.stream.try_write(&self.out[at..]) {
                Ok(0) => return Err(CloseReason::Eof),
                Ok(n) => at += n,
                Err(e) if e.kind() == ErrorKind::WouldBlock => {
                    if reserved.is_none() {
                        reserved = Some(self.reserve_output(split.as_ref().map_or(0, |split| split.bytes))?);
                    }
                    self.writable().await?;
                }
                Err(e) if matches!(e.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => {
                    self.peer_closed = true;
                }
                Err(e) => return Err(e.into()),
            }
        }
        self.shared.stats.bytes_out.fetch_add(at as u64, Ordering::Relaxed);
        self.out.clear();
        if split.is_some() {
            self.out = Vec::new();
        }
        self.mailbox.release_covers();
        self.fairness.on_written(at);
        Ok(())
    }

    /// Accounts for the buffers of a connection that has to wait for its peer, except for what claims already cover.
    #[cold]
    fn reserve_output(&mut self, split_bytes: usize) -> Result<Reservation, CloseReason> {
        self.return_spare_capacity();
        let bytes = self.out.len().saturating_sub(split_bytes + self.mailbox.covered_bytes());

        self.input.shrink()?;
        self.mailbox.reserve(Pool::Buffers, bytes, 0).ok_or(CloseReason::Budget(bytes))
    }

    /// Keeps a slow reader from holding a large pooled buffer, of which the memory budget covers only the content.
    #[cold]
    fn return_spare_capacity(&mut self) {
        if self.out.len() < self.out.capacity() / 2 {
            let content = self.out.clone();
            self.out.clear();
            self.shared.write_buffers.put(std::mem::replace(&mut self.out, content));
        }
    }

    /// Splits or rejects frames that are too large for the peer.
    #[cold]
    fn fit_frames(&mut self) -> Budget {
        let mut budget = Budget::new(self.mailbox.clone());
        let accepts_parts = self.flags & FLAG_ACCEPTS_PARTS != 0;
        if let Some(bytes) = parts::fit(&mut self.out, accepts_parts.then_some(&mut budget))
            && let Some(times) = self.shared.oversized_log.lock().record(1, std::time::Instant::now())
        {
            warn!(peer = %self.peer, bytes, times, "a frame was too large for its peer and was not sent");
        }
        budget
    }

    /// Waits until the socket is writable, at most until an eviction, the write timeout or the shutdown deadline. A
    /// client that reads nothing gets less time while others may wait for its memory.
    async fn writable(&mut self) -> Result<(), CloseReason> {
        let (shutdown, stopping) = (&mut self.shutdown, &mut self.stopping);
        let stopped = async {
            if stopping.is_none() {
                let _ = shutdown.wait_for(|stop| *stop).await;
            }
            sleep_until(*stopping.get_or_insert_with(|| Instant::now() + DRAIN_TIMEOUT)).await;
        };
        let stalled = async {
            sleep(STALL_TIMEOUT).await;
            let has_stalled = self.stream.stall_check();
            while !(self.stream.is_client() && self.mailbox.blocks_others() && has_stalled()) {
                sleep(STALL_CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            ready = self.stream.writable() => Ok(ready?),
            () = stalled => Err(CloseReason::SlowReader),
            () = sleep(self.shared.limits.write_timeout) => Err(CloseReason::SlowReader),
            () = self.mailbox.evicted() => Err(CloseReason::Requested),
            () = stopped => Err(CloseReason::Stopping),
        }
    }
}
