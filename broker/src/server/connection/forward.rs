//! Per-connection forwarding of requests to the master in controller mode.
//!
//! Clients refresh routes only every 30 s, so the address of a former master must keep working. A member that is not
//! the master forwards the requests that only the master serves. While there is no master, it queues them for up to
//! `slaveTimeout`. Requests keep their order.
//!
//! - `classify`: selects the requests to forward; `upstream`: the connection to the master
//! - `replies`: relays reply messages from the master; `producers`: relays heartbeats and transaction checks

mod classify;
mod producers;
mod replies;
mod upstream;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use protocol::codes::RequestCode;
use protocol::frame::{FrameView, OwnedFrame};
use protocol::polls::{MAX_HIDDEN_OUTAGE, Poll};
use protocol::requests::{DecodeExt, ForwardedFor};
use remoting::Peer;
use remoting::transfers::{Claim, MAX_SMALL_BYTES};
use tokio::sync::watch;

use crate::base::caller::Caller;
use crate::base::clock::sleep_until;
use crate::base::error::ResponseError;
use crate::log::role::failover::{Failover, ReplicaState, Route};
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::connection::origin;
use crate::server::handlers::pull_message;
use crate::server::request::auth;
use classify::{MasterNeed, need};
use upstream::Upstream;

/// Timeout of a forwarded request. Clients time out earlier, even for suspended pulls.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(90);

/// Queues and forwards the requests of one connection that this member cannot currently serve.
pub struct Forwarder {
    broker: Arc<Broker>,
    failover: Arc<Failover>,
    replica_state: watch::Receiver<ReplicaState>,
    queued: VecDeque<QueuedRequest>,
    queued_bytes: usize,
    upstream: Upstream,
    /// If the peer is another forwarding member: the epoch in which it considers this broker the master, else 0.
    /// Requests are forwarded only to the master of a later epoch, which prevents loops.
    peer_epoch: u64,
    /// Whether this connection has an open [`Failover::enter`] call.
    has_entered: bool,
    /// When the first long poll timed out since a request last reached a master.
    polls_failing_since: Option<Instant>,
}

struct QueuedRequest {
    frame: OwnedFrame,
    need: MasterNeed,
    received_at: Instant,
    /// Covers a large frame.
    claim: Option<Claim>,
}

/// Next action for the session.
pub enum ForwardAction {
    /// Serve this request locally.
    Serve(OwnedFrame),
    /// Send this response to a request that arrived at the given time.
    Respond(Caller, Instant, Result<HandlerResult, ResponseError>),
}

impl Forwarder {
    /// Creates a forwarder, or returns `None` outside controller mode.
    pub fn new(broker: &Arc<Broker>, peer: &Peer) -> Option<Box<Forwarder>> {
        let failover = broker.failover.clone()?;
        let options = remoting::ClientOptions {
            on_request: Some(replies::master_request_handler(broker.clone(), peer)),
            claimant: Some(peer.mailbox.upstream_claimant().clone()),
            ..broker.client_options()
        };
        Some(Box::new(Forwarder {
            broker: broker.clone(),
            replica_state: failover.replica_state(),
            upstream: Upstream::new(failover.replica_state(), options),
            failover,
            queued: VecDeque::new(),
            queued_bytes: 0,
            peer_epoch: 0,
            has_entered: false,
            polls_failing_since: None,
        }))
    }

    /// Queues a request for forwarding. Returns false if the session must serve it locally.
    pub fn intercept(&mut self, frame: &FrameView<'_>, peer: &mut Peer) -> bool {
        if RequestCode(frame.header.code) == RequestCode::FORWARDED_FOR && frame.header.is_oneway() {
            self.on_forwarded_for(frame, peer);
            return true;
        }
        if matches!(RequestCode(frame.header.code), RequestCode::HEART_BEAT | RequestCode::UNREGISTER_CLIENT)
        {
            self.upstream.announce(frame);
        }

        if self.queued.is_empty() && self.enter() {
            return false;
        }
        let Some(need) = need(&self.broker, frame) else { return false };

        replies::record_requester(&self.broker, peer, frame);
        let claim = (frame.body.len() > MAX_SMALL_BYTES).then(|| peer.mailbox.take_frame_claim()).flatten();
        let frame = OwnedFrame::of(frame);
        self.queued_bytes += frame.size();
        self.queued.push_back(QueuedRequest { frame, need, received_at: Instant::now(), claim });
        true
    }

    /// Signals that everything the session has served is appended, which lets a role change proceed.
    pub fn on_committed(&mut self) {
        if std::mem::take(&mut self.has_entered) {
            self.failover.leave();
        }
    }

    /// Forwards queued requests where possible and returns the session's next action.
    pub fn release(&mut self, peer: &Peer) -> Option<ForwardAction> {
        if let Some(action) = self.upstream.next_response(&peer.mailbox) {
            return Some(action);
        }

        while !self.queued.is_empty() {
            let route = self.replica_state.borrow_and_update().route.clone();
            if self.enter() {
                self.polls_failing_since = None;
                return self.pop().map(|queued| ForwardAction::Serve(queued.frame));
            }
            if let Route::Forward { epoch, address } = &route
                && *epoch > self.peer_epoch
                && let Some(master) =
                    self.upstream.connection(*epoch, address, peer.addr, auth::source(&self.broker, peer))
            {
                let QueuedRequest { frame, received_at, claim, .. } = self.pop()?;
                self.polls_failing_since = None;
                self.failover.forwarded.fetch_add(1, Relaxed);
                self.upstream.forward(
                    &master,
                    &frame,
                    claim,
                    received_at,
                    self.broker.live.load().slave_timeout,
                );
                continue;
            }

            self.deadline().filter(|at| Instant::now() >= *at)?;
            if let Some(action) = self.time_out_oldest(route) {
                return Some(action);
            }
        }
        None
    }

    /// Resolves when [`Forwarder::release`] may have work. Cancel safe.
    pub async fn progress(&mut self) {
        let deadline = self.deadline();
        tokio::select! {
            () = self.upstream.progress() => {}
            () = sleep_until(deadline) => {}
            Ok(()) = self.replica_state.changed(), if deadline.is_some() => {}
        }
    }

    /// Ends the forwarded long polls with empty responses, because the connection is about to close.
    pub fn end_polls(&self) {
        self.upstream.end_polls();
    }

    /// Returns whether more requests fit within `maxUnansweredSends` and `maxUnansweredBytes`.
    pub fn has_room(&self) -> bool {
        let config = &self.broker.config;
        let (requests, bytes) = self.upstream.load();
        self.queued.len() + requests < config.max_pending_sends
            && ((self.queued_bytes + bytes) as u64) < config.limits.unanswered
    }

    /// Returns whether any request is queued or awaits the master's response.
    pub fn has_pending(&self) -> bool {
        !self.queued.is_empty() || self.upstream.load().0 > 0
    }

    /// Like [`Forwarder::has_pending`], but without the long polls that the master holds.
    pub fn has_pending_work(&self) -> bool {
        !self.queued.is_empty() || self.upstream.load().0 > self.upstream.polls()
    }

    /// Returns whether the peer is another member that forwards a client's requests.
    pub fn is_peer_forwarding(&self) -> bool {
        self.peer_epoch > 0
    }

    fn on_forwarded_for(&mut self, frame: &FrameView<'_>, peer: &mut Peer) {
        let Ok(ForwardedFor { client, source, epoch }) = ForwardedFor::decode(&frame.header.ext) else {
            return;
        };
        self.peer_epoch = epoch as u64;
        origin::adopt(&self.broker, peer, frame, &client, source.as_deref());
    }

    fn enter(&mut self) -> bool {
        self.has_entered = self.has_entered || self.failover.enter();
        self.has_entered
    }

    fn pop(&mut self) -> Option<QueuedRequest> {
        self.queued.pop_front().inspect(|queued| self.queued_bytes -= queued.frame.size())
    }

    /// Returns when the oldest queued request times out. The timeout counts from the loss of the master at the latest,
    /// so that in a long outage clients move to another broker group at once.
    fn deadline(&self) -> Option<Instant> {
        let received_at = self.queued.front()?.received_at;
        let from = match &*self.replica_state.borrow() {
            ReplicaState { route: Route::Unavailable(_), since, .. } => received_at.min(*since),
            _ => received_at,
        };
        Some(from + self.broker.live.load().slave_timeout)
    }

    /// Returns `None` if the request gets its response later.
    fn time_out_oldest(&mut self, route: Route) -> Option<ForwardAction> {
        let QueuedRequest { frame, need, received_at, .. } = self.pop()?;
        if let Some(poll) = Poll::of(&frame.view())
            && (need == MasterNeed::Required || pull_message::is_master_only(&self.broker))
            && self.polls_failing_since.get_or_insert_with(Instant::now).elapsed() < MAX_HIDDEN_OUTAGE
        {
            self.upstream.respond_empty(poll, Caller::of(&frame.view()), received_at);
            return None;
        }
        if need == MasterNeed::Preferred {
            return Some(ForwardAction::Serve(frame));
        }

        let reason = match route {
            Route::Unavailable(reason) => reason,
            Route::Forward { address, .. } => format!("the master at {address} is unreachable"),
            Route::Local => "the master is changing".to_owned(),
        };
        let error = ResponseError::unavailable(reason);
        Some(ForwardAction::Respond(Caller::of(&frame.view()), received_at, Err(error)))
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        self.on_committed();
    }
}
