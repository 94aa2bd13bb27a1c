//! The packets of one client that need the brokers, in their order. Messages are stored in rounds. A round starts only
//! after the previous one has ended, and a SUBSCRIBE or UNSUBSCRIBE takes effect between two rounds.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use frontend::budget::Permit;
use frontend::throttle::Throttle;
use futures::future::BoxFuture;
use mqtt_proto::TopicFilter;
use mqtt_proto::v5::{Subscribe, Unsubscribe};
use protocol::mqtt::{Action, Message};
use remoting::transfers::Claim;
use tokio::time::Instant;

use super::elsewhere;
use super::encode::Ack;
use super::home::{ROUND_ENTRIES, Round};
use super::reason::Rejection;
use super::session::Session;
use super::subscriptions::{Granted, Subscriptions};

/// Maximum size of a round, unless a single message is larger. Reading from the client pauses while this many bytes are
/// pending.
const ROUND_BYTES: usize = 128 << 10;
/// While a request takes longer than [`STALL_TIME`], reading continues up to this size, to find the client's PINGREQ.
const STALLED_BYTES: usize = 2 << 20;
const STALL_TIME: Duration = Duration::from_millis(250);
/// Per-packet overhead besides body and properties, in memory and in the commit log.
pub const OVERHEAD: usize = 512;

/// A packet that waits for its turn. Rejected messages wait too, because acknowledgements must be sent in order.
pub enum Request {
    Publish { ack: Option<(Ack, u16)>, message: Result<Message, Rejection> },
    Release(u16),
    Subscribe(Box<Subscribe>),
    Unsubscribe(Box<Unsubscribe>),
}

/// The acknowledgement that the client expects, and whether its packet has succeeded.
pub type Outcome = (Option<(Ack, u16)>, Result<(), Rejection>);

pub enum Response {
    Stored(Vec<Outcome>),
    Subscribed(u16, Granted),
    Unsubscribed(u16, Vec<TopicFilter>, Vec<bool>),
}

struct Waiting {
    request: Request,
    size: usize,
    _permit: Option<(Permit, Option<Claim>)>,
}

pub struct Inbound<'a> {
    session: &'a Session<'a>,
    subscriptions: &'a Subscriptions<'a>,
    /// Set when the connection has ended. A client that reconnects waits for the remaining rounds, so quotas no longer
    /// delay them.
    pub is_closing: bool,
    /// The claim of the packet that is being handled, if it is large. [`Inbound::push`] takes it.
    pub claim: Option<Claim>,
    waiting: VecDeque<Waiting>,
    waiting_bytes: usize,
    current: Option<BoxFuture<'a, Result<Response, Rejection>>>,
    is_subscribing: bool,
    /// When the current request counts as stalled.
    stalls_at: Instant,
}

impl<'a> Inbound<'a> {
    pub fn new(session: &'a Session<'a>, subscriptions: &'a Subscriptions<'a>) -> Inbound<'a> {
        let (is_closing, waiting, waiting_bytes, current, is_subscribing) = Default::default();
        Inbound {
            session,
            subscriptions,
            is_closing,
            claim: None,
            waiting,
            waiting_bytes,
            current,
            is_subscribing,
            stalls_at: Instant::now(),
        }
    }

    /// Adds a packet that takes `size` bytes besides [`OVERHEAD`].
    pub fn push(&mut self, request: Request, size: usize) -> Result<(), Rejection> {
        let size = size + OVERHEAD;
        let is_small = size == OVERHEAD;
        let bytes = &self.session.login.peer.bytes;
        let _permit = match self.claim.take() {
            Some(claim) => Some((bytes.force_acquire(size), Some(claim))),
            None if is_small => None,
            None => Some((bytes.try_acquire(size)?, None)),
        };
        self.waiting_bytes += size;
        self.waiting.push_back(Waiting { request, size, _permit });
        Ok(())
    }

    /// Discards what waits, which must not be stored after a failed packet.
    pub fn clear(&mut self) {
        (self.waiting, self.waiting_bytes) = Default::default();
    }

    pub fn is_full(&self) -> bool {
        if self.waiting_bytes < ROUND_BYTES {
            return false;
        }
        let gateway = self.session.gateway();
        let may_read_ahead = self.waiting_bytes < STALLED_BYTES.min(gateway.config.max_buffered_bytes / 16)
            && gateway.bytes.used() < gateway.config.max_buffered_bytes / 2;
        !(may_read_ahead && self.current.is_some() && Instant::now() >= self.stalls_at)
    }

    /// Returns when [`Inbound::is_full`] may change without a response.
    pub fn stalls_at(&self) -> Option<Instant> {
        Some(self.stalls_at).filter(|at| self.waiting_bytes >= ROUND_BYTES && Instant::now() < *at)
    }

    pub fn is_subscribing(&self) -> bool {
        self.is_subscribing
    }

    /// Returns the response to the next round or request, or `None` if nothing is pending. Cancel safe.
    pub async fn next(&mut self) -> Option<Result<Response, Rejection>> {
        let response = self.current.as_mut()?.await;
        (self.current, self.is_subscribing) = (None, false);
        Some(response)
    }

    /// Starts the next round or request if none is running, which frees capacity for more.
    pub fn begin(&mut self, throttle: &Throttle) {
        if self.current.is_some() || self.waiting.is_empty() {
            return;
        }
        let (subscriptions, mut delay) = (self.subscriptions, Duration::ZERO);
        let is_control =
            |next: &mut Waiting| matches!(next.request, Request::Subscribe(_) | Request::Unsubscribe(_));
        self.current = Some(match self.waiting.pop_front_if(is_control) {
            Some(Waiting { request, size, _permit }) => {
                (self.waiting_bytes, self.is_subscribing) =
                    (self.waiting_bytes - size, matches!(request, Request::Subscribe(_)));
                Box::pin(async move {
                    let _permit = _permit;
                    change_subscriptions(subscriptions, request).await
                })
            }
            None => {
                let (session, throttle, round) =
                    (self.session, throttle.clone(), self.take_round(throttle, &mut delay));
                Box::pin(async move {
                    throttle.wait_to_send(delay, &session.gateway().stopping).await;
                    store(session, round).await.map(Response::Stored)
                })
            }
        });
        self.stalls_at = Instant::now() + delay + STALL_TIME;
    }

    fn take_round(&mut self, throttle: &Throttle, delay: &mut Duration) -> Vec<Waiting> {
        let mut bytes = 0;
        let fitting = self.waiting.iter().take(ROUND_ENTRIES).take_while(|next| {
            bytes += next.size;
            bytes <= ROUND_BYTES && matches!(next.request, Request::Publish { .. } | Request::Release(_))
        });
        let fitting = fitting.count().max(1);
        let is_message = |next: &&Waiting| matches!(next.request, Request::Publish { .. });
        let mut count = fitting;
        if throttle.meter().is_some() {
            let messages: Vec<_> =
                self.waiting.range(..fitting).enumerate().filter(|(_, next)| is_message(next)).collect();
            let mut sizes = messages.iter().map(|(_, next)| next.size - OVERHEAD);
            let reserved;
            (reserved, *delay) = throttle.reserve_batch(&mut sizes);
            if self.is_closing {
                sizes.for_each(|size| throttle.on_sent(size))
            } else {
                count = messages.get(reserved).map_or(fitting, |(index, _)| *index);
            }
        }
        let round = Vec::from_iter(self.waiting.drain(..count));
        self.waiting_bytes -= round.iter().map(|taken| taken.size).sum::<usize>();
        self.waiting.shrink_to_fit();
        round
    }
}

async fn change_subscriptions(
    subscriptions: &Subscriptions<'_>,
    request: Request,
) -> Result<Response, Rejection> {
    match request {
        Request::Subscribe(request) => {
            Ok(Response::Subscribed(request.pid.value(), subscriptions.subscribe(*request).await?))
        }
        Request::Unsubscribe(request) => {
            let existed = subscriptions.unsubscribe(&request.topics).await?;
            Ok(Response::Unsubscribed(request.pid.value(), request.topics, existed))
        }
        Request::Publish { .. } | Request::Release(_) => unreachable!("these are stored in rounds"),
    }
}

async fn store(session: &Session<'_>, waiting: Vec<Waiting>) -> Result<Vec<Outcome>, Rejection> {
    let (attachment, peer) = (&session.attachment, &session.login.peer);
    let (mut round, mut outcomes, mut permits, mut copies) =
        (Round::default(), Vec::new(), Vec::new(), Vec::new());
    for Waiting { request, _permit, .. } in waiting {
        permits.extend(_permit);
        let (ack, action) = match request {
            Request::Publish { ack, message: Ok(message) } => {
                copies.extend(
                    elsewhere::copy_of(session.mqtt, &message).await?.map(|copy| (outcomes.len(), copy)),
                );
                let packet_id = ack.filter(|(ack, _)| *ack == Ack::Receive).map(|(_, id)| id);
                (ack, Ok(Action::Publish { message, packet_id }))
            }
            Request::Publish { ack, message: Err(rejection) } => (ack, Err(rejection)),
            Request::Release(packet_id) => {
                (Some((Ack::Complete, packet_id)), Ok(Action::Release { packet_id }))
            }
            Request::Subscribe(_) | Request::Unsubscribe(_) => unreachable!("a round ends before these"),
        };
        outcomes.push((ack, action.map(|action| attachment.push(&mut round, action))));
    }
    let is_message = |(ack, result): &&Outcome| result.is_ok() && !matches!(ack, Some((Ack::Complete, _)));
    let (counters, sent) = (peer.counters(), outcomes.iter().filter(is_message).count() as u64);
    let verdicts =
        attachment.write(round).await.inspect_err(|_| _ = counters.send_failures.fetch_add(sent, Relaxed))?;
    let written = outcomes.iter_mut().filter(|(_, result)| result.is_ok());
    written.zip(verdicts).for_each(|((_, result), verdict)| *result = Rejection::check(verdict).map(drop));
    counters.messages_in.fetch_add(outcomes.iter().filter(is_message).count() as u64, Relaxed);
    copies.retain(|(index, _)| outcomes[*index].1.is_ok());
    if !copies.is_empty() {
        Box::pin(elsewhere::store(peer, copies.into_iter().map(|(_, copy)| copy).collect())).await?;
    }
    Ok(outcomes)
}
