//! Sends messages to one client, and tracks those that it has not completed. A persistent session records each step at
//! the home group before the client sees it, so that any gateway can continue with the same packet identifiers.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;

use frontend::now_ms;
use frontend::throttle::Throttle;
use futures::future::BoxFuture;
use protocol::mqtt::{Action, InFlight};
use tokio::time::Instant;

use super::backlog::Backlog;
use super::encode::{Ack, PacketId};
use super::home::{ROUND_ENTRIES, Round};
use super::outbox::{Delivery, Source};
use super::popped::Popped;
use super::reason::{Reason, Rejection};
use super::session::Session;
use super::socket::BufferedSocket;
use super::subscriptions::Subscriptions;

/// Deliveries are encoded until this many bytes wait for the socket.
const WRITE_SIZE: usize = 8 << 10;
/// A larger payload is written from the copy that all subscribers share.
const MAX_COPIED: usize = 2 << 10;
/// Limits on the packets that wait for the home group. Their messages can no longer be freed when memory is low.
const MAX_STAGED: usize = ROUND_ENTRIES / 2;
const MAX_STAGED_BYTES: usize = 256 << 10;

pub struct Deliveries<'a> {
    session: &'a Session<'a>,
    subscriptions: &'a Subscriptions<'a>,
    pub backlog: Backlog<'a>,
    /// Set while a SUBSCRIBE is in progress, because its retained messages come before the outbox.
    pub is_held: bool,
    /// Set while deliveries wait for the quota.
    pub paused_until: Option<Instant>,
    in_flight: VecDeque<Unfinished>,
    last_id: u16,
    /// Packets in order, each with the number of the write that must be durable first.
    staged: VecDeque<(Packet, u64)>,
    staged_bytes: usize,
    journal: Journal<'a>,
}

/// The writes of a persistent session, one at a time.
#[derive(Default)]
struct Journal<'a> {
    next: Round,
    write: Option<BoxFuture<'a, Result<(), Rejection>>>,
    durable: u64,
    has_failed: bool,
}

struct Unfinished {
    packet_id: u16,
    /// What the client must send next.
    expected: Ack,
    /// The session does not record the deliveries of shared subscriptions; their consumer group does.
    popped: Option<Box<Popped>>,
}

enum Packet {
    Publish(Delivery, Option<PacketId>),
    Release(u16),
}

impl<'a> Deliveries<'a> {
    pub fn new(
        session: &'a Session<'a>,
        subscriptions: &'a Subscriptions<'a>,
        in_flight: Vec<InFlight>,
    ) -> Deliveries<'a> {
        let last_id = in_flight.last().map_or(0, |last| last.packet_id);
        let (received, repeats): (VecDeque<_>, VecDeque<_>) =
            in_flight.into_iter().partition(|delivery| delivery.is_received);
        let released = || received.iter().map(|delivery| delivery.packet_id);
        Deliveries {
            session,
            subscriptions,
            backlog: Backlog::new(session.mqtt, repeats),
            is_held: false,
            paused_until: None,
            in_flight: released()
                .map(|packet_id| Unfinished { packet_id, expected: Ack::Complete, popped: None })
                .collect(),
            last_id,
            staged: released().map(|packet_id| (Packet::Release(packet_id), 0)).collect(),
            staged_bytes: 0,
            journal: Journal::default(),
        }
    }

    /// Encodes pending packets. Returns whether it stopped because the output buffer is full.
    pub fn encode(&mut self, stream: &mut BufferedSocket, throttle: &Throttle) -> bool {
        self.paused_until = None;
        while stream.unwritten() < WRITE_SIZE {
            if let Some((packet, _)) = self.staged.pop_front_if(|(_, write)| *write <= self.journal.durable) {
                self.send(packet, stream);
            } else if !self.stage_next(throttle) {
                return false;
            }
        }
        true
    }

    /// Handles a PUBACK, PUBREC or PUBCOMP. `is_rejected` is set for a PUBREC with an error.
    pub fn on_ack(&mut self, ack: Ack, packet_id: u16, is_rejected: bool) {
        let Some(index) =
            self.in_flight.iter().position(|known| known.packet_id == packet_id && known.expected == ack)
        else {
            return;
        };
        if ack == Ack::Receive && !is_rejected {
            self.in_flight[index].expected = Ack::Complete;
            let write = self.record(Action::Received { packet_id });
            return self.staged.push_back((Packet::Release(packet_id), write));
        }
        self.complete(index, Popped::acknowledge);
    }

    /// Waits for a write to the home group or a fetch of the backlog. Returns `None` if neither is needed. Cancel safe.
    pub async fn progress(&mut self) -> Option<Result<(), Rejection>> {
        let filled = tokio::select! {
            Some(written) = self.journal.flush(self.session) => return Some(written),
            Some(filled) = self.backlog.fill() => filled,
            else => return None,
        };
        Some(filled.map(|deleted| {
            for (packet_id, qos) in deleted {
                self.session
                    .report(&Reason::DELETED.error("retention has deleted a message that was in flight"));
                self.skip_repeat(packet_id, qos);
            }
        }))
    }

    /// Records how far the session has read, so that the next connection does not scan the log from its last delivery.
    pub fn record_positions(&mut self) {
        // After a failed write, the positions could be past deliveries that are not recorded.
        let is_exact = self.session.is_persistent() && !self.journal.has_failed;
        if let Some(positions) = is_exact.then(|| self.subscriptions.positions()).flatten() {
            self.record(Action::Advance { positions });
        }
    }

    /// Stops delivering, and returns the entries that the home group still lacks.
    pub async fn finish(&mut self) -> Round {
        if let Some(write) = self.journal.write.take() {
            self.journal.has_failed |= write.await.is_err();
        }
        (self.staged, self.in_flight) = Default::default();
        if self.journal.has_failed { Round::default() } else { std::mem::take(&mut self.journal.next) }
    }

    /// Returns whether the outbox waits for the backlog, so that its subscriber is not to blame for a lag.
    pub fn is_outbox_held(&self) -> bool {
        self.is_held || !self.backlog.is_empty()
    }

    /// Takes the next delivery. Returns false if there is none, or it must wait.
    fn stage_next(&mut self, throttle: &Throttle) -> bool {
        let outbox = &self.subscriptions.outbox;
        if self.staged.len().max(self.journal.next.len()) >= MAX_STAGED
            || self.staged_bytes >= MAX_STAGED_BYTES
        {
            return false;
        }
        // Stored before any later delivery, or the next connection would move back again and repeat it.
        if outbox.take_truncated() {
            self.record_positions();
        }
        if let Some(until) = throttle.receive_paused_until() {
            self.subscriptions.resume_if_drained();
            self.paused_until = Some(until).filter(|_| !outbox.is_empty() || !self.backlog.is_empty());
            return false;
        }
        let used = self.in_flight.len();
        let has_room = used < self.session.window && used + self.backlog.postponed() < ROUND_ENTRIES;
        let next = if self.is_outbox_held() {
            self.backlog.pop(has_room)
        } else {
            outbox
                .pop_if(|next| !self.backlog.retry_before(&next.message) && (has_room || next.qos == 0))
                .map(|delivery| (delivery, None))
        };
        let Some((delivery, repeated_id)) = next else {
            if has_room && !self.is_outbox_held() {
                self.subscriptions.resume_if_drained();
            }
            return false;
        };
        self.stage(delivery, repeated_id, throttle);
        true
    }

    fn stage(&mut self, mut delivery: Delivery, repeated_id: Option<u16>, throttle: &Throttle) {
        let (Session { login, client_id, .. }, content) = (self.session, &delivery.message.content);
        let is_allowed = login.may_receive_mqtt(&content.name, client_id);
        let is_expired = repeated_id.is_none() && content.expires_ms.is_some_and(|at| at <= now_ms());
        let is_from_retained = matches!(delivery.source, Source::Retained);
        let popped = match std::mem::replace(&mut delivery.source, Source::Repeated) {
            Source::Shared(popped) => Some(popped),
            _ => None,
        };
        if !is_allowed || is_expired {
            popped.into_iter().for_each(if is_allowed { Popped::acknowledge } else { Popped::pass_on });
            repeated_id.into_iter().for_each(|packet_id| self.skip_repeat(packet_id, delivery.qos));
            return;
        }
        throttle.on_delivered(content.name.len() + content.properties.len() + content.payload.len());
        self.staged_bytes += content.size();
        if delivery.qos == 0 {
            popped.into_iter().for_each(Popped::acknowledge);
            return self.staged.push_back((Packet::Publish(delivery, None), 0));
        }
        let packet_id = repeated_id.unwrap_or_else(|| self.free_id());
        let is_recorded = self.session.is_persistent() && repeated_id.is_none() && popped.is_none();
        let write = is_recorded.then(|| {
            let sent = InFlight {
                packet_id,
                qos: delivery.qos,
                broker: delivery.message.broker.to_string(),
                location: delivery.message.location,
                is_from_retained,
                retain: delivery.retain,
                subscription_ids: delivery.subscription_ids.clone(),
                is_received: false,
            };
            self.record(Action::Sent { delivery: sent })
        });
        let expected = if delivery.qos == 1 { Ack::Acknowledge } else { Ack::Receive };
        self.in_flight.push_back(Unfinished { packet_id, expected, popped });
        let id = PacketId { value: packet_id, is_repeated: repeated_id.is_some() };
        self.staged.push_back((Packet::Publish(delivery, Some(id)), write.unwrap_or(0)));
    }

    fn send(&mut self, packet: Packet, stream: &mut BufferedSocket) {
        let encoder = self.session.encoder;
        let (delivery, id) = match packet {
            Packet::Release(packet_id) => return encoder.ack(&mut stream.out, Ack::Release, packet_id, None),
            Packet::Publish(delivery, id) => (delivery, id),
        };
        let content = &delivery.message.content;
        self.staged_bytes -= content.size();
        let left_ms = content.expires_ms.map(|at| at.saturating_sub(now_ms()).max(1).unsigned_abs());
        let expiry_s = left_ms.map(|ms| ms.div_ceil(1000).try_into().unwrap_or(u32::MAX));
        if !encoder.publish(&mut stream.out, &delivery, id, expiry_s) {
            self.session
                .report(&Reason::TOO_LARGE.error("a message over its Maximum Packet Size is skipped"));
            if let Some(id) = id.filter(|id| id.is_repeated && delivery.qos == 2) {
                self.on_ack(Ack::Receive, id.value, false);
            } else if let Some(index) =
                id.and_then(|id| self.in_flight.iter().position(|known| known.packet_id == id.value))
            {
                self.complete(index, Popped::pass_on);
            }
            return;
        }
        match content.payload.len() {
            ..=MAX_COPIED => stream.out.extend_from_slice(&content.payload),
            _ => stream.append_shared(delivery.message.payload()),
        }
        self.session.login.peer.counters().messages_out.fetch_add(1, Relaxed);
    }

    /// Ends a delivery that cannot be repeated. At QoS 2 the client may hold its packet identifier, and without a PUBREL
    /// it would take the next message with that identifier for a duplicate.
    fn skip_repeat(&mut self, packet_id: u16, qos: u8) {
        let expected = if qos == 1 { Ack::Acknowledge } else { Ack::Receive };
        self.in_flight.push_back(Unfinished { packet_id, expected, popped: None });
        self.on_ack(expected, packet_id, false);
    }

    fn complete(&mut self, index: usize, settle: fn(Box<Popped>)) {
        match self.in_flight.remove(index) {
            Some(Unfinished { popped: Some(popped), .. }) => settle(popped),
            Some(Unfinished { packet_id, .. }) => _ = self.record(Action::Completed { packet_id }),
            None => {}
        }
    }

    /// Records a step if the session is persistent. Returns the number of the write that has it.
    fn record(&mut self, action: Action) -> u64 {
        if !self.session.is_persistent() {
            return 0;
        }
        self.session.attachment.push(&mut self.journal.next, action);
        self.journal.durable + 1 + u64::from(self.journal.write.is_some())
    }

    fn free_id(&mut self) -> u16 {
        loop {
            self.last_id = self.last_id.checked_add(1).unwrap_or(1);
            let id = self.last_id;
            if !self.in_flight.iter().any(|known| known.packet_id == id) && !self.backlog.is_reserved(id) {
                return id;
            }
        }
    }
}

impl<'a> Journal<'a> {
    /// Waits for the current write, after starting one if there are entries. Cancel safe.
    async fn flush(&mut self, session: &'a Session<'a>) -> Option<Result<(), Rejection>> {
        if self.write.is_none() && self.next.len() > 0 {
            self.write = Some(Box::pin(session.attachment.write_all(std::mem::take(&mut self.next))));
        }
        let written = self.write.as_mut()?.await;
        self.write = None;
        self.durable += u64::from(written.is_ok());
        self.has_failed |= written.is_err();
        Some(written)
    }
}
