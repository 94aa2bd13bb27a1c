//! Per-connection forwarding of requests to the master in controller mode.
//!
//! Clients refresh routes only every 30 s, so the address of a former master must keep working. A member that is not
//! the master forwards the requests that only the master serves. While there is no master, it queues them for up to
//! `slaveTimeout`. Requests keep their order.
//!
//! - `classify`: selects the requests to forward; `upstream`: the connection to the master
//! - `replies`: relays reply messages from the master; `producers`: relays heartbeats and transaction checks

mod producers;
mod replies;
mod upstream;
mod which;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::codes::{RequestCode, ResponseCode};
use protocol::frame::{FrameView, OwnedFrame};
use protocol::requests::{DecodeExt, ForwardedFor};
use remoting::Peer;
use tokio::sync::watch;

use crate::admission;
use crate::broker::Broker;
use crate::caller::Caller;
use crate::clock::sleep_until;
use crate::owed::Answer;
use crate::refusal::Refusal;
use crate::role::elected::{Failover, Route, Standing};
use upstream::Upstream;
use which::{Need, need};

/// Queues and forwards the requests of one connection that this member cannot currently serve.
pub struct Forwarder {
    broker: Arc<Broker>,
    failover: Arc<Failover>,
    standing: watch::Receiver<Standing>,
    held: VecDeque<Held>,
    held_bytes: usize,
    upstream: Upstream,
    /// If the peer is another forwarding member: the epoch in which it considers this broker the master, else 0.
    /// Requests are forwarded only to the master of a later epoch, which prevents loops.
    came_for: u64,
    /// Whether this connection has an open [`Failover::enter`] call.
    has_entered: bool,
}

struct Held {
    frame: OwnedFrame,
    need: Need,
    begun: Instant,
}

/// Next action for the session.
pub enum Released {
    /// Serve this request locally.
    Serve(OwnedFrame),
    /// Send this response to a request that arrived at the given time.
    Answer(Caller, Instant, Result<Answer, Refusal>),
}

impl Forwarder {
    /// Creates a forwarder, or returns `None` outside controller mode.
    pub fn new(broker: &Arc<Broker>, peer: &Peer) -> Option<Box<Forwarder>> {
        let failover = broker.failover.clone()?;
        let options = remoting::ClientOptions {
            on_request: Some(replies::pass_on(broker.clone(), peer.mailbox.clone())),
            ..broker.client_options()
        };
        Some(Box::new(Forwarder {
            broker: broker.clone(),
            standing: failover.standing(),
            upstream: Upstream::new(failover.standing(), options),
            failover,
            held: VecDeque::new(),
            held_bytes: 0,
            came_for: 0,
            has_entered: false,
        }))
    }

    /// Queues a request for forwarding. Returns false if the session must serve it locally.
    pub fn takes(&mut self, frame: &FrameView<'_>, peer: &mut Peer) -> bool {
        if RequestCode(frame.header.code) == RequestCode::FORWARDED_FOR && frame.header.is_oneway() {
            self.on_introduction(frame, peer);
            return true;
        }
        if matches!(RequestCode(frame.header.code), RequestCode::HEART_BEAT | RequestCode::UNREGISTER_CLIENT)
        {
            self.upstream.announce(frame, self.broker.access.gate.is_on());
        }
        if self.held.is_empty() && self.enter() {
            return false;
        }
        let Some(need) = need(&self.broker, frame) else { return false };
        replies::note_requester(&self.broker, peer, frame);
        let frame = OwnedFrame::of(frame);
        self.held_bytes += frame.size();
        self.held.push_back(Held { frame, need, begun: Instant::now() });
        true
    }

    /// Signals that everything the session has served is appended, which lets a role change proceed.
    pub fn on_committed(&mut self) {
        if std::mem::take(&mut self.has_entered) {
            self.failover.leave();
        }
    }

    /// Forwards queued requests where possible and returns the session's next action.
    pub fn release(&mut self, peer: &Peer) -> Option<Released> {
        if let Some(answered) = self.upstream.answered() {
            return Some(answered);
        }
        while !self.held.is_empty() {
            let route = self.standing.borrow_and_update().route.clone();
            if self.enter() {
                return self.pop().map(|held| Released::Serve(held.frame));
            }
            if let Route::To { epoch, address } = &route
                && *epoch > self.came_for
                && let Some(master) =
                    self.upstream.to(*epoch, address, peer.addr, admission::source(&self.broker, peer))
            {
                let Held { frame, begun, .. } = self.pop()?;
                self.failover.forwarded.fetch_add(1, Relaxed);
                self.upstream.forward(&master, &frame, begun, self.broker.live.load().slave_timeout);
                continue;
            }
            return self.deadline().filter(|at| Instant::now() >= *at).and_then(|_| self.give_up(route));
        }
        None
    }

    /// Resolves when [`Forwarder::release`] may have work. Cancel safe.
    pub async fn progress(&mut self) {
        let deadline = self.deadline();
        tokio::select! {
            () = self.upstream.progress() => {}
            () = sleep_until(deadline) => {}
            Ok(()) = self.standing.changed(), if deadline.is_some() => {}
        }
    }

    /// Returns whether more requests fit within `maxUnansweredSends` and `maxUnansweredBytes`.
    pub fn has_room(&self) -> bool {
        let (config, (requests, bytes)) = (&self.broker.config, self.upstream.load());
        self.held.len() + requests < config.max_unanswered_sends
            && ((self.held_bytes + bytes) as u64) < config.limits.unanswered
    }

    /// Returns whether any request is queued or awaits the master's response.
    pub fn owes(&self) -> bool {
        !self.held.is_empty() || self.upstream.load().0 > 0
    }

    /// Returns whether the peer is another member that forwards a client's requests.
    pub fn serves_a_member(&self) -> bool {
        self.came_for > 0
    }

    fn on_introduction(&mut self, frame: &FrameView<'_>, peer: &mut Peer) {
        let Ok(ForwardedFor { client, source, epoch }) = ForwardedFor::decode(&frame.header.ext) else {
            return;
        };
        self.came_for = epoch as u64;
        if peer.tls.may_act_as_member() && admission::is_inner(&self.broker, peer, frame) {
            peer.addr = client.parse().unwrap_or(peer.addr);
            peer.socket_ip = source.and_then(|source| source.parse().ok()).unwrap_or(peer.socket_ip);
            return;
        }
        // A peer that is trusted to send a PROXY header may also set the address that is stored with messages.
        if peer.tls.may_act_as_member()
            && self.broker.config.limits.proxy_protocol_from.contain(peer.addr.ip())
        {
            peer.addr = client.parse().unwrap_or(peer.addr);
        }
    }

    fn enter(&mut self) -> bool {
        self.has_entered = self.has_entered || self.failover.enter();
        self.has_entered
    }

    fn pop(&mut self) -> Option<Held> {
        self.held.pop_front().inspect(|held| self.held_bytes -= held.frame.size())
    }

    /// Returns when the oldest queued request times out. The timeout counts from the loss of the master at the latest,
    /// so that in a long outage clients move to another broker group at once.
    fn deadline(&self) -> Option<Instant> {
        let begun = self.held.front()?.begun;
        let from = match &*self.standing.borrow() {
            Standing { route: Route::Nowhere(_), since, .. } => begun.min(*since),
            _ => begun,
        };
        Some(from + self.broker.live.load().slave_timeout)
    }

    fn give_up(&mut self, route: Route) -> Option<Released> {
        let Held { frame, need, begun } = self.pop()?;
        if need == Need::Preferred {
            return Some(Released::Serve(frame));
        }
        let why = match route {
            Route::Nowhere(why) => why,
            Route::To { address, .. } => format!("the master at {address} is not reached"),
            Route::Here => "the master changes".to_owned(),
        };
        Some(Released::Answer(Caller::of(&frame.view()), begun, Err(unavailable(why))))
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        self.on_committed();
    }
}

/// With this code clients of all versions try again, with another group where there is one.
fn unavailable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(ResponseCode::SERVICE_NOT_AVAILABLE, format!("service not available now: {why}"))
}
