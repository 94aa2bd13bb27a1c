//! One connection: reads, hands every complete frame of a read to its session, and writes their answers at once.
//! No task, channel or lock stands between the socket and the session.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::codes::ResponseCode;
use protocol::frame::{self, CommandHead, FrameView, MalformedFrame};
use protocol::header::FLAG_ACCEPTS_PARTS;
use protocol::requests::NoFields;
use rustix::net::sockopt::set_socket_linger;
use tls::{Admission, Reason, Refused, Socket};
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tracing::{debug, warn};

use crate::Shutdown;
use crate::input::Input;
use crate::limits::{Reserved, Stats};
use crate::mailbox::Mailbox;
use crate::parts::{self, Budget};
use crate::server::{Open, Shared};
use crate::slots::Class;

/// How long a stopping connection waits for answers that are still due.
pub const DRAIN: Duration = Duration::from_secs(3);
/// How long a stopping connection that is in use tells its peer to go away; see [`Session::follows_go_away`].
const GO_AWAY: Duration = Duration::from_millis(500);
/// Reads after which a connection lets others run, though there is more to read.
const READS_IN_A_ROW: u32 = 8;
/// Bytes of answers after which it writes them and lets others run. A consumer with a backlog would otherwise keep its thread
/// for milliseconds, and the sends on that thread would wait.
const ANSWERS_IN_A_ROW: usize = 64 * 1024;
/// A connection without anything to say keeps no larger buffer for answers.
const MAX_IDLE_OUT: usize = 16 * 1024;

/// The other end of a connection.
#[derive(Clone)]
pub struct Peer {
    /// Number of the connection, unique in this process.
    pub id: u64,
    /// Address of the other end.
    pub addr: SocketAddr,
    /// Our own address on this connection.
    pub local: SocketAddr,
    /// Where other tasks leave frames and tokens.
    pub mailbox: Arc<Mailbox>,
    /// Where the socket comes from, whatever a PROXY header says.
    pub socket_ip: IpAddr,
    /// Whether the connection is encrypted, and whether it is a member's.
    pub tls: Admission,
}

impl Peer {
    /// Returns the address that rights go by. A PROXY header counts only once `proxies` were named: by default every host
    /// of a private network may send one.
    pub fn source(&self, proxies: &crate::Networks) -> IpAddr {
        if self.addr.ip() == self.socket_ip || proxies.are_private() {
            self.socket_ip
        } else {
            self.addr.ip()
        }
    }

    /// Returns a peer that is connected directly and in plain text.
    pub fn new(id: u64, addr: SocketAddr, local: SocketAddr, mailbox: Arc<Mailbox>) -> Peer {
        Peer { id, addr, local, mailbox, socket_ip: addr.ip(), tls: Admission::default() }
    }
}

/// What a server does on one connection. Runs on the connection's task only; `out` collects whole frames, written in
/// one go after all frames of a read.
pub trait Session: Send {
    /// Says whose the connection is. Called before [`Session::on_frame`] until the connection has a slot.
    fn classify(&self, _frame: &FrameView<'_>) -> Class {
        Class::Client
    }

    /// Handles one frame.
    fn on_frame(&mut self, frame: FrameView<'_>, out: &mut Vec<u8>);

    /// All frames of a read have been handled: finish what was gathered over them.
    fn on_read_end(&mut self, _out: &mut Vec<u8>) {}

    /// A token that was left in the mailbox.
    fn on_token(&mut self, _token: u64, _out: &mut Vec<u8>) {}

    /// Resolves when [`Session::on_progress`] has something to do. Dropped and called anew at any time.
    fn progress(&mut self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }

    /// Releases answers whose time has come. Called after every event, so it must be cheap when there are none.
    /// Returns true when it stopped early to have `out` written first; it is called again then.
    fn on_progress(&mut self, _out: &mut Vec<u8>) -> bool {
        false
    }

    /// Says whether more frames may be read now; false is back-pressure.
    fn may_read(&self) -> bool {
        true
    }

    /// The server stops: nothing more is served. What is held without need is to be answered now.
    fn on_stop(&mut self, _out: &mut Vec<u8>) {}

    /// Says whether the peer is to be answered `GO_AWAY` for a moment before a stopping server closes; it then repeats the
    /// request on a new connection. A Java client may wait its whole timeout for a request that crossed the close.
    fn follows_go_away(&self) -> bool {
        false
    }

    /// Says whether answers are still due; a stopping server waits for them.
    fn owes(&self) -> bool {
        false
    }

    /// The connection is gone, for whatever reason. Called exactly once.
    fn on_close(&mut self) {}
}

/// Calls `on_close` even when a handler panics.
struct Closing<S: Session>(S);

impl<S: Session> Drop for Closing<S> {
    fn drop(&mut self) {
        self.0.on_close();
    }
}

/// Why a connection ended; for the debug log and the counters.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Ended {
    #[error("closed by peer")]
    Eof,
    #[error("closed by us")]
    Asked,
    #[error("{0}")]
    Io(#[from] std::io::Error),
    #[error("malformed frame: {0}")]
    Malformed(#[from] MalformedFrame),
    #[error("a PROXY header from an address that is not in proxyProtocolFrom")]
    Claim,
    #[error("neither a frame nor a PROXY header")]
    Unknown,
    #[error(transparent)]
    Tls(#[from] Box<Refused>),
    #[error("idle for too long")]
    Idle,
    #[error("frame incomplete for too long")]
    SlowFrame,
    #[error("answer not taken for too long")]
    SlowReader,
    #[error("no budget left to hold {0} bytes")]
    Budget(usize),
    #[error("too many connections")]
    Refused,
    #[error("server stops")]
    Stopping,
}

impl Ended {
    pub fn note(&self, peer: &Peer, stats: &Stats) {
        match self {
            Ended::Malformed(_) | Ended::Claim | Ended::Unknown => {
                _ = stats.malformed.fetch_add(1, Ordering::Relaxed)
            }
            // To a port without TLS, a handshake is just bytes that are no frame.
            Ended::Tls(refused) if refused.reason == Reason::Disabled => {
                _ = stats.malformed.fetch_add(1, Ordering::Relaxed)
            }
            Ended::Idle | Ended::SlowFrame | Ended::SlowReader | Ended::Budget(_) => {
                stats.expelled.fetch_add(1, Ordering::Relaxed);
            }
            _ => {}
        }
        debug!(peer = %peer.addr, "connection ended: {self}");
    }
}

/// Runs a connection to its end.
pub(crate) async fn run(
    stream: Socket,
    peer: &Peer,
    session: impl Session,
    open: Open,
    shared: Arc<Shared>,
    shutdown: Shutdown,
) {
    let mut session = Closing(session);
    let mut c = Connection {
        stream,
        mailbox: peer.mailbox.clone(),
        input: Input::new(shared.clone()),
        out: Vec::new(),
        written_in_a_row: 0,
        shared,
        shutdown,
        stopping: None,
        going_away: None,
        has_left: false,
        open,
        flags: 0,
        peer: peer.addr,
    };
    // In case this process is killed. Java clients 4.x fail their open requests at a reset; after an ordinary close they
    // wait for the timeout, which stops a consumer for 30 s.
    let _ = set_socket_linger(c.stream.tcp(), Some(Duration::ZERO));
    let ended = c.drive(&mut session).await.expect_err("drive ends only with a reason");
    let _ = set_socket_linger(c.stream.tcp(), None);
    ended.note(peer, &c.shared.stats);
}

#[cold]
fn go_away(request: &FrameView<'_>, out: &mut Vec<u8>) {
    let head = CommandHead::answer(&request.header, ResponseCode::GO_AWAY.0, Some("this server stops"));
    frame::encode(out, &head, &NoFields, &[]);
}

enum Event {
    Readable,
    Other,
    Timer,
    Stop,
}

struct Connection {
    stream: Socket,
    mailbox: Arc<Mailbox>,
    input: Input,
    out: Vec<u8>,
    /// Bytes since it last let others run for that reason.
    written_in_a_row: usize,
    shared: Arc<Shared>,
    shutdown: Shutdown,
    /// When a stopping connection ends, whatever is due.
    stopping: Option<Instant>,
    /// Until when it answers `GO_AWAY`.
    going_away: Option<Instant>,
    /// The peer has left and takes no more answers. What it sent before is still handled: a consumer that stops commits its
    /// offsets without waiting, and closes.
    has_left: bool,
    open: Open,
    /// The union of the flags of all frames that have arrived.
    flags: i32,
    peer: SocketAddr,
}

impl Connection {
    async fn drive(
        &mut self,
        session: &mut Closing<impl Session>,
    ) -> Result<std::convert::Infallible, Ended> {
        let mut last_activity = Instant::now();
        let timer = sleep_until(
            last_activity + self.shared.limits.idle_timeout.min(self.shared.limits.frame_timeout),
        );
        tokio::pin!(timer);
        let mut told_to_stop = false;
        let mut reads = 0;
        loop {
            // Then it reads again before it rests.
            let mut has_read = false;
            match self.next_event(&mut session.0, timer.as_mut()).await? {
                Event::Readable => {
                    has_read = self.input.read(&mut self.stream)?;
                    if has_read {
                        last_activity = Instant::now();
                        self.handle_frames(session).await?;
                        reads += 1;
                    } else {
                        reads = 0;
                    }
                    // A peer that never pauses must neither keep this thread nor the stop signal out.
                    if reads >= READS_IN_A_ROW {
                        reads = 0;
                        tokio::task::yield_now().await;
                        if *self.shutdown.borrow() {
                            self.begin_stop();
                        }
                    }
                }
                Event::Other => {}
                Event::Timer => self.check_time(last_activity, timer.as_mut())?,
                Event::Stop => self.begin_stop(),
            }
            if let Some(deadline) = self.stopping {
                let now = Instant::now();
                if !std::mem::replace(&mut told_to_stop, true) {
                    session.0.on_stop(&mut self.out);
                    let is_in_use = now < last_activity + GO_AWAY;
                    self.going_away = (is_in_use && session.0.follows_go_away()).then_some(now + GO_AWAY);
                }
                self.going_away.take_if(|until| now >= *until);
                timer.as_mut().reset(self.going_away.unwrap_or(deadline));
            }
            self.handle_mailbox(&mut session.0).await?;
            while session.0.on_progress(&mut self.out) {
                self.write().await?;
            }
            if !self.out.is_empty() {
                self.write().await?;
                last_activity = Instant::now();
            }
            if !has_read && self.out.capacity() > MAX_IDLE_OUT {
                // Not an empty one, which would be copied at every doubling for the next batch.
                self.out = Vec::with_capacity(MAX_IDLE_OUT);
            }
            if self.mailbox.is_closing() {
                return Err(Ended::Asked);
            }
            if told_to_stop
                && self.going_away.is_none()
                && (!session.0.owes() || self.stopping.is_some_and(|deadline| Instant::now() >= deadline))
            {
                return Err(Ended::Stopping);
            }
        }
    }

    async fn next_event(
        &mut self,
        session: &mut impl Session,
        timer: Pin<&mut Sleep>,
    ) -> Result<Event, Ended> {
        let stopping = self.stopping.is_some();
        let may_read = (!stopping || self.going_away.is_some()) && session.may_read();
        Ok(tokio::select! {
            biased;
            // Fails at once, and every time, after the runtime has shut down.
            ready = self.stream.readable(), if may_read => ready.map(|()| Event::Readable)?,
            _ = self.mailbox.filled() => Event::Other,
            _ = session.progress() => Event::Other,
            _ = timer => Event::Timer,
            _ = self.shutdown.wait_for(|stop| *stop), if !stopping => Event::Stop,
        })
    }

    async fn handle_frames(&mut self, session: &mut Closing<impl Session>) -> Result<(), Ended> {
        let most = self.shared.limits.max_unanswered_bytes.min(ANSWERS_IN_A_ROW);
        loop {
            let mut is_refused = false;
            let (used, more) = self.input.each_frame(|frame| {
                if self.open.is_pending() && !self.open.admit(session.0.classify(&frame)) {
                    is_refused = true;
                    return false;
                }
                self.flags |= frame.header.flag;
                if self.going_away.is_some() && !frame.header.is_oneway() && !frame.header.is_response() {
                    go_away(&frame, &mut self.out);
                } else {
                    session.0.on_frame(frame, &mut self.out);
                }
                self.out.len() < most
            })?;
            session.0.on_read_end(&mut self.out);
            self.input.consume(used);
            if is_refused {
                return Err(Ended::Refused);
            }
            if !more {
                return Ok(());
            }
            // The answers to the first frames are large: write them before the next ones are handled.
            self.write().await?;
        }
    }

    async fn handle_mailbox(&mut self, session: &mut impl Session) -> Result<(), Ended> {
        if !self.mailbox.is_full() {
            return Ok(());
        }
        let mut tokens = Vec::new();
        self.mailbox.take(&mut self.out, &mut tokens);
        for token in tokens {
            session.on_token(token, &mut self.out);
            if self.out.len() >= self.shared.limits.max_unanswered_bytes {
                self.write().await?;
            }
        }
        Ok(())
    }

    fn begin_stop(&mut self) {
        self.stopping.get_or_insert_with(|| Instant::now() + DRAIN);
    }

    fn check_time(&self, last_activity: Instant, timer: Pin<&mut Sleep>) -> Result<(), Ended> {
        let now = Instant::now();
        let limits = &self.shared.limits;
        if self.input.begun.is_some_and(|t| now >= t + limits.frame_timeout) {
            return Err(Ended::SlowFrame);
        }
        if now >= last_activity + limits.idle_timeout {
            return Err(Ended::Idle);
        }
        let idle = last_activity + limits.idle_timeout;
        let next = self.input.begun.map_or(now + limits.frame_timeout, |t| t + limits.frame_timeout);
        timer.reset(idle.min(next));
        Ok(())
    }

    async fn write(&mut self) -> Result<(), Ended> {
        let split = parts::may_be_oversized(&self.out).then(|| self.fit_frames());
        let mut at = 0;
        let mut held = None;
        while at < self.out.len() && !self.has_left {
            match self.stream.try_write(&self.out[at..]) {
                Ok(0) => return Err(Ended::Eof),
                Ok(n) => at += n,
                Err(e) if e.kind() == ErrorKind::WouldBlock => {
                    if held.is_none() {
                        let bytes =
                            self.out.len().saturating_sub(split.as_ref().map_or(0, |split| split.bytes));
                        held = Some(Reserved::take(&self.shared, bytes).ok_or(Ended::Budget(bytes))?);
                    }
                    self.writable().await?;
                }
                Err(e) if matches!(e.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => {
                    self.has_left = true;
                }
                Err(e) => return Err(e.into()),
            }
        }
        self.shared.stats.bytes_out.fetch_add(at as u64, Ordering::Relaxed);
        self.out.clear();
        if split.is_some() {
            self.out = Vec::new();
        }
        self.written_in_a_row += at;
        if self.written_in_a_row >= ANSWERS_IN_A_ROW {
            self.written_in_a_row = 0;
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Splits or refuses the frames that the peer could not read.
    #[cold]
    fn fit_frames(&mut self) -> Budget {
        let mut budget = Budget::new(self.shared.stats.clone());
        let accepts_parts = self.flags & FLAG_ACCEPTS_PARTS != 0;
        if let Some(bytes) = parts::fit(&mut self.out, accepts_parts.then_some(&mut budget))
            && let Some(times) = self.shared.oversized.lock().note(1, std::time::Instant::now())
        {
            warn!(peer = %self.peer, bytes, times, "a frame was too large for its peer and was not sent");
        }
        budget
    }

    /// Waits until the peer takes more. A stopping server does not wait for long.
    async fn writable(&mut self) -> Result<(), Ended> {
        let (shutdown, stopping) = (&mut self.shutdown, &mut self.stopping);
        let stopped = async {
            if stopping.is_none() {
                let _ = shutdown.wait_for(|stop| *stop).await;
            }
            sleep_until(*stopping.get_or_insert_with(|| Instant::now() + DRAIN)).await;
        };
        tokio::select! {
            ready = self.stream.writable() => Ok(ready?),
            () = sleep(self.shared.limits.write_timeout) => Err(Ended::SlowReader),
            () = stopped => Err(Ended::Stopping),
        }
    }
}
