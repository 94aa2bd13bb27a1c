//! One client's way to one broker group: follows the master, and holds requests while there is no connection.
//!
//! There is one connection at a time. After a switchover, the old one first gets its responses, so that no send overtakes
//! an earlier one.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::future::{BoxFuture, MaybeDone, maybe_done};
use protocol::codes::RequestCode;
use protocol::frame::{FrameView, OwnedFrame};
use protocol::polls::MAX_HIDDEN_OUTAGE;
use tokio::time::Instant;

use super::connection::Connection;
use super::failure::{Failure, Outage};
use super::heartbeats::is_announcement;
use super::held::{self, HeldRequest, HeldRequests};
use super::masters::Master;
use super::responder::{Recipient, Responder};
use crate::cluster::Health;

/// How long a former master has for its responses. After a switchover, it gets them from the new master.
const RESPONSE_GRACE_PERIOD: Duration = Duration::from_secs(1);
/// The delay before connecting again doubles from the first to the last.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
const LAST_RETRY_DELAY: Duration = Duration::from_secs(1);
/// A connection that ends sooner counts as a failed attempt. Brokers close a connection that exceeds a quota.
const MIN_LIFETIME: Duration = Duration::from_secs(5);

pub struct Upstream {
    pub group: Arc<str>,
    master: Option<Master>,
    state: State,
    held: HeldRequests,
    /// Set from the first sign of an outage until a master is connected and alive.
    outage: Option<(Instant, Outage)>,
    retry_at: Instant,
    retry_delay: Duration,
}

enum State {
    Closed,
    Connecting(Box<MaybeDone<BoxFuture<'static, Result<Connection, Outage>>>>),
    Open(Connection),
    /// The connection takes no more requests, and is closed at this time at the latest.
    Closing(Connection, Instant),
}

impl Upstream {
    pub fn new(group: Arc<str>, now: Instant) -> Upstream {
        Upstream {
            group,
            master: None,
            state: State::Closed,
            held: HeldRequests::default(),
            outage: Some((now, Outage::NoMaster)),
            retry_at: now,
            retry_delay: Duration::ZERO,
        }
    }

    /// Applies what the proxy now knows about the group's master.
    pub fn on_master(&mut self, master: Option<&Master>, now: Instant) {
        if self.master.as_ref() == master {
            return;
        }
        let previous = std::mem::replace(&mut self.master, master.cloned());
        let health = master.map(|master| master.health);

        let has_moved = previous.as_ref().map(|master| &master.addr) != master.map(|master| &master.addr);
        if has_moved || health == Some(Health::Lost) {
            let was_silent = previous.is_some_and(|master| is_silent(master.health));
            let grace = if was_silent || !has_moved { Duration::ZERO } else { RESPONSE_GRACE_PERIOD };
            self.begin_close(now + grace);
        }

        match health {
            None => self.begin_outage(Outage::NoMaster, now),
            Some(Health::Silent | Health::Lost) => self.begin_outage(Outage::Silent, now),
            Some(Health::Unlisted) => {}
            Some(Health::Alive) => {
                self.outage = None;
                self.retry_at = now;
                self.retry_delay = Duration::ZERO;
            }
        }
    }

    /// Sends a request, or holds it.
    ///
    /// # Errors
    /// There is no memory to hold it.
    #[inline]
    pub fn submit(
        &mut self,
        request: &FrameView<'_>,
        recipient: Recipient,
        responder: &Responder,
    ) -> Result<(), Failure> {
        // A silent master that recovers keeps its connection, and must not have missed an unregistration.
        let may_send = (self.held.is_empty() && self.outage.is_none()) || is_announcement(request);
        if may_send && let State::Open(connection) = &mut self.state {
            connection.send(request, recipient);
            return Ok(());
        }

        let frame = OwnedFrame::of(request);
        let memory = responder.peer.mailbox.reserve_buffer(held::memory_of(&frame));
        let limit = responder.port.limits.max_buffered_bytes;
        let memory = memory.ok_or(Failure::Busy { what: "maxBufferedBytes", limit })?;

        self.held.push(HeldRequest::new(frame, recipient, memory, Instant::now()));
        Ok(())
    }

    /// Does everything that is possible without waiting. Returns when it must be called again at the latest.
    pub fn advance(&mut self, responder: &mut Responder, now: Instant, out: &mut Vec<u8>) -> Option<Instant> {
        self.exchange(responder, now, out);
        if self.is_usable() && self.held.is_empty() {
            return None;
        }

        let retry_at = self.connect(responder, now);
        if let State::Open(connection) = &mut self.state
            && self.master.as_ref().is_some_and(|master| !is_silent(master.health))
        {
            self.outage = None;
            for request in self.held.take_all() {
                connection.send(&request.frame.view(), request.recipient);
            }
        }

        let closes_at = match self.state {
            State::Closing(_, at) => Some(at),
            _ => None,
        };
        [retry_at, closes_at, self.expire_held(responder, now, out)].into_iter().flatten().min()
    }

    /// Returns whether [`Upstream::advance`] has work, and otherwise wakes the task when it has.
    pub fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.state {
            State::Closed => Poll::Pending,
            State::Connecting(attempt) => Pin::new(&mut **attempt).poll(cx),
            State::Open(connection) | State::Closing(connection, _) => connection.poll_ready(cx),
        }
    }

    pub fn connection(&mut self) -> Option<&mut Connection> {
        match &mut self.state {
            State::Open(connection) | State::Closing(connection, _) => Some(connection),
            State::Closed | State::Connecting(_) => None,
        }
    }

    pub fn is_available(&self) -> bool {
        self.outage.is_none() && (self.is_listed() || self.is_usable())
    }

    /// Returns a key by which the best group for a request that any can serve sorts first. The master that has been
    /// connected for the longest time has had the most time to learn of the other consumers.
    pub fn rank(&self) -> (bool, bool, u64) {
        let connection_id = match &self.state {
            State::Open(connection) => connection.id,
            _ => u64::MAX,
        };
        (self.outage.is_some(), !self.is_available(), connection_id)
    }

    /// Returns whether the group gets the client's heartbeats as they arrive. Otherwise its next connection replays them.
    pub fn gets_announcements(&self) -> bool {
        self.is_listed() || matches!(self.state, State::Open(_)) || !self.held.is_empty()
    }

    /// Returns whether the group is unknown, and nothing refers to it.
    pub fn is_obsolete(&self) -> bool {
        self.master.is_none() && self.held.is_empty() && matches!(self.state, State::Closed)
    }

    /// Returns whether the client must wait before it sends more. A silent master does not make it wait, because the
    /// client's connection also serves the other groups.
    pub fn is_congested(&self, max_bytes: usize) -> bool {
        match &self.state {
            _ if self.held.bytes() >= max_bytes => true,
            State::Open(connection) => self.outage.is_none() && connection.is_congested(max_bytes),
            _ => false,
        }
    }

    /// Returns whether a request is unsent, or awaits a response and is not a long poll.
    pub fn is_working(&self) -> bool {
        match &self.state {
            _ if !self.held.is_empty() => true,
            State::Open(connection) | State::Closing(connection, _) => connection.is_working(),
            State::Closed | State::Connecting(_) => false,
        }
    }

    pub fn has_unsent(&self) -> bool {
        !self.held.is_empty() || matches!(&self.state, State::Open(connection) if connection.has_unsent())
    }

    /// Keeps only the one-way requests, after the client has closed its connection. It may be repeating the others
    /// through another proxy, and they must not arrive after their retries.
    pub fn on_client_closed(&mut self, responder: &mut Responder) {
        for mut request in self.held.take_all() {
            if !request.recipient.awaits_response() {
                request.recipient = Recipient::Nobody;
                self.held.push(request);
            }
        }

        if let Some(connection) = self.connection() {
            connection.abandon_calls();
        }
        if self.outage.is_some() {
            self.close(responder, &mut Vec::new());
        }
    }

    fn is_usable(&self) -> bool {
        self.outage.is_none() && matches!(self.state, State::Open(_))
    }

    fn is_listed(&self) -> bool {
        self.master.as_ref().is_some_and(|master| matches!(master.health, Health::Alive | Health::Silent))
    }

    fn exchange(&mut self, responder: &mut Responder, now: Instant, out: &mut Vec<u8>) {
        let (State::Open(connection) | State::Closing(connection, _)) = &mut self.state else { return };

        let has_ended = connection.exchange(&self.group, responder, out).is_err();
        if has_ended || connection.is_dismissed {
            let is_short_lived = now < connection.opened_at + MIN_LIFETIME;
            if matches!(self.state, State::Open(_)) {
                if !is_short_lived {
                    self.retry_delay = Duration::ZERO;
                }
                self.on_failed_attempt(responder, now);
            }
            self.begin_close(if has_ended { now } else { now + RESPONSE_GRACE_PERIOD });
        }

        if let State::Closing(connection, at) = &self.state
            && (now >= *at || connection.is_settled(now, RESPONSE_GRACE_PERIOD))
        {
            self.close(responder, out);
        }
    }

    /// Starts or completes an attempt to connect. Returns when the next one is due.
    fn connect(&mut self, responder: &Responder, now: Instant) -> Option<Instant> {
        if let State::Connecting(attempt) = &mut self.state {
            // A client that never pauses keeps the session from waiting, and so from polling the attempt.
            let _ = Pin::new(&mut **attempt).poll(&mut Context::from_waker(Waker::noop()));
            match Pin::new(&mut **attempt).take_output()? {
                Ok(connection) => self.on_connected(connection, responder, now),
                Err(outage) => {
                    self.state = State::Closed;
                    self.begin_outage(outage, now);
                    self.on_failed_attempt(responder, now);
                }
            }
        }

        let master = self.master.as_ref().filter(|master| !is_silent(master.health))?;
        // Without an attempt, the end of an outage would go unnoticed, and the next request would fail.
        let is_expected = self.outage.is_some() || responder.heartbeats.replay(now).is_some();
        let is_wanted = !self.held.is_empty() || (is_expected && master.health == Health::Alive);
        if !is_wanted || !matches!(self.state, State::Closed) {
            return None;
        }
        if now < self.retry_at {
            return Some(self.retry_at);
        }

        let open = Connection::open(responder.port.clone(), responder.peer.clone(), master.addr.clone());
        self.state = State::Connecting(Box::new(maybe_done(Box::pin(open))));
        None
    }

    fn on_connected(&mut self, mut connection: Connection, responder: &Responder, now: Instant) {
        // The response to a client's first heartbeat must wait until its new consumer groups are replicated. A master
        // waits only for the first copy.
        let holds_heartbeat = self.held.frames().any(|frame| frame.code() == RequestCode::HEART_BEAT);
        if let Some(frames) = responder.heartbeats.replay(now).filter(|_| !holds_heartbeat) {
            connection.queue().extend_from_slice(frames);
        }

        // A master rejects the pulls of a consumer that it does not know.
        for request in self.held.take_all() {
            let frame = request.frame.view();
            if is_announcement(&frame) {
                connection.send(&frame, request.recipient);
            } else {
                self.held.push(request);
            }
        }
        self.state = State::Open(connection);
    }

    fn on_failed_attempt(&mut self, responder: &Responder, now: Instant) {
        self.retry_at = now + self.retry_delay;
        self.retry_delay = (self.retry_delay * 2).clamp(FIRST_RETRY_DELAY, LAST_RETRY_DELAY);
        responder.port.proxy.cluster.on_connection_failed();
    }

    fn begin_outage(&mut self, outage: Outage, now: Instant) {
        let since = self.outage.as_ref().map_or(now, |(since, _)| *since);
        self.outage = Some((since, outage));
    }

    fn begin_close(&mut self, at: Instant) {
        self.state = match std::mem::replace(&mut self.state, State::Closed) {
            State::Closed | State::Connecting(_) => State::Closed,
            State::Open(connection) => State::Closing(connection, at),
            State::Closing(connection, earlier) => State::Closing(connection, earlier.min(at)),
        };
    }

    fn close(&mut self, responder: &mut Responder, out: &mut Vec<u8>) {
        if let State::Open(connection) | State::Closing(connection, _) =
            std::mem::replace(&mut self.state, State::Closed)
        {
            connection.close(&self.group, responder, out);
        }
    }

    fn expire_held(&mut self, responder: &mut Responder, now: Instant, out: &mut Vec<u8>) -> Option<Instant> {
        let since = self.outage.as_ref().map(|(since, _)| *since);
        let is_hidden = since.is_none_or(|since| now < since + MAX_HIDDEN_OUTAGE);

        self.held.expire(since, now, |recipient| {
            let outage = self.outage.as_ref().map_or(Outage::Changing, |(_, outage)| outage.clone());
            let failure = Failure::Unavailable { group: self.group.clone(), outage };
            if is_hidden {
                responder.interrupt(recipient, &failure, out);
            } else {
                responder.fail(recipient, &failure, out);
            }
        })
    }
}

fn is_silent(health: Health) -> bool {
    matches!(health, Health::Silent | Health::Lost)
}
