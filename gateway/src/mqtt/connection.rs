//! The task that serves one MQTT client, from CONNACK to publishing its will.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;

use frontend::now_ms;
use frontend::refusal::{Code, Refusal};
use mqtt_proto::Pid;
use mqtt_proto::v5::{DisconnectReasonCode, Packet, Publish};
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep_until};

use super::connect::{Session, report};
use super::decode::Frame;
use super::encode::PINGRESP;
use super::feed::backlog_limit;
use super::mapping::{self, topic_of};
use super::outbox::{Delivery, GRACE};
use super::publishing::{self, Accepted, Outcome, Publishing};
use super::reason::{Reason, Rejection, ensure};
use super::subscriptions::Subscriptions;
use super::wire::Wire;
use crate::message::Outgoing;
use crate::server::Peer;

/// Deliveries are encoded until this many bytes wait for the socket.
const WRITE_SIZE: usize = 8 << 10;
/// A larger payload is written from the copy that all subscribers share.
const MAX_COPIED: usize = 2 << 10;
/// Reading from a client pauses while this many bytes of responses wait to be written.
const MAX_ANSWERS: usize = 64 << 10;
const TOO_SLOW: &str = "the subscriber is too far behind (mqttMaxQueuedBytes, maxBufferedBytes)";

pub struct Connection<'a> {
    wire: &'a mut Wire,
    peer: &'a Peer,
    session: &'a Session<'a>,
    publishing: Publishing<'a>,
    subscriptions: Subscriptions<'a>,
    /// Packet ids of deliveries that wait for their PUBACK.
    unacknowledged: VecDeque<Pid>,
    last_id: Pid,
    heard: Instant,
}

enum End {
    /// The client sent a normal DISCONNECT, which discards its will.
    Normal,
    Lost,
    Rejected(Rejection),
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> End {
        End::Lost
    }
}

impl From<Rejection> for End {
    fn from(why: Rejection) -> End {
        End::Rejected(why)
    }
}

impl<'a> Connection<'a> {
    pub fn new(wire: &'a mut Wire, peer: &'a Peer, session: &'a Session<'a>) -> Connection<'a> {
        Connection {
            wire,
            peer,
            session,
            publishing: Publishing::new(&peer.gateway),
            subscriptions: Subscriptions::new(peer, session.client_id.clone()),
            unacknowledged: VecDeque::new(),
            last_id: Pid::default(),
            heard: Instant::now(),
        }
    }

    /// Serves the connection. However it ends, messages already read are stored, followed by the will.
    pub async fn run(&mut self) {
        let Err(mut end) = self.serve().await;
        self.subscriptions = Subscriptions::new(self.peer, self.session.client_id.clone());
        let will = self.session.will.as_deref().filter(|_| !matches!(end, End::Normal));
        while let Some(outcomes) = self.publishing.next().await {
            if let Err(why) = self.on_stored(outcomes) {
                end = why.into();
            }
        }
        if let Some((will, _)) = will
            && let Err(why) = Box::pin(self.publish_will(will)).await
        {
            self.report(&why.reason.because(format_args!("its will is lost: {}", why.words)));
        }
        if let End::Rejected(why) = end {
            if why.reason != Reason::SHUTTING_DOWN {
                self.report(&why);
            }
            self.session.encoder.disconnect(&mut self.wire.out, &why);
        }
    }

    async fn serve(&mut self) -> Result<Infallible, End> {
        let (peer, session, outbox) = (self.peer, self.session, self.subscriptions.outbox.clone());
        let (mut dismissed, mut taken_over) = (pin!(peer.dismissed()), pin!(session.claim.taken_over()));
        let mut tick = pin!(sleep_until(self.next_tick()));
        loop {
            // Readiness of a socket does not make a task yield.
            consume_budget().await;
            let wants_input = self.take_packets()?;
            let has_more = self.take_deliveries()?;
            self.wire.write()?;
            if !wants_input && self.takes_packets() {
                continue;
            }
            tokio::select! {
                ready = self.wire.socket.readable(), if wants_input => ready.and_then(|()| self.wire.read())?,
                ready = self.wire.socket.writable(), if has_more || self.wire.unwritten() > 0 => ready?,
                Some(outcomes) = self.publishing.next() => self.on_stored(outcomes)?,
                Some((id, granted)) = self.subscriptions.granted() => {
                    granted.iter().filter_map(|qos| qos.as_ref().err()).for_each(|why| self.report(why));
                    session.encoder.suback(&mut self.wire.out, id, &granted);
                    self.heard = Instant::now();
                }
                () = outbox.changed.notified() => {}
                () = &mut tick => {
                    self.catch_up()?;
                    self.on_tick().await?;
                    tick.as_mut().reset(self.next_tick());
                }
                () = &mut dismissed => Err(Reason::SHUTTING_DOWN.because("the gateway is stopping or now requires TLS"))?,
                () = &mut taken_over => {
                    self.catch_up()?;
                    return Err(Reason::TAKEN_OVER.because("another connection uses this client id").into());
                }
            }
        }
    }

    /// Processes pending input and output. Runs before a timeout or takeover is applied, so that the gateway's own
    /// delay does not count as the client's.
    fn catch_up(&mut self) -> Result<(), End> {
        if self.takes_packets() {
            self.wire.read()?;
        }
        self.take_packets()?;
        self.take_deliveries()?;
        Ok(self.wire.write()?)
    }

    fn waits_for_brokers(&self) -> bool {
        self.publishing.is_full() || self.subscriptions.is_busy()
    }

    fn takes_packets(&self) -> bool {
        !self.waits_for_brokers() && self.wire.out.len() < MAX_ANSWERS
    }

    /// Handles buffered packets. Returns whether it stopped because more input is needed.
    fn take_packets(&mut self) -> Result<bool, End> {
        while self.takes_packets() {
            let Some(frame) =
                Frame::split(self.wire.input(), Some(self.peer.gateway.config.max_message_size))?
            else {
                self.wire.hold_input().map_err(Rejection::from)?;
                return Ok(true);
            };
            let packet = frame.decode(self.session.encoder.is_v5)?;
            self.wire.consume(frame.size);
            self.heard = Instant::now();
            self.on_packet(packet)?;
        }
        if self.waits_for_brokers() {
            self.heard = Instant::now();
            self.publishing.begin();
        }
        Ok(false)
    }

    fn on_packet(&mut self, packet: Packet) -> Result<(), End> {
        match packet {
            Packet::Publish(publish) => self.on_publish(publish)?,
            Packet::Puback(ack) => {
                if let Some(place) = self.unacknowledged.iter().position(|id| *id == ack.pid) {
                    self.unacknowledged.remove(place);
                }
            }
            Packet::Subscribe(request) => self.subscriptions.request(request, &self.session.login)?,
            Packet::Unsubscribe(request) => {
                let existed: Vec<_> =
                    request.topics.iter().map(|filter| self.subscriptions.remove(filter)).collect();
                self.session.encoder.unsuback(&mut self.wire.out, request.pid.value(), &existed);
            }
            Packet::Pingreq => self.wire.out.extend(PINGRESP),
            Packet::Disconnect(bye) if bye.reason_code == DisconnectReasonCode::NormalDisconnect => {
                return Err(End::Normal);
            }
            Packet::Disconnect(_) => return Err(End::Lost),
            other => {
                return Err(Reason::PROTOCOL_ERROR
                    .because(format_args!("unexpected {}", other.get_type()))
                    .into());
            }
        }
        Ok(())
    }

    fn on_publish(&mut self, publish: Publish) -> Result<(), Rejection> {
        let id = publish.qos_pid.pid().map(Pid::value);
        let verdict = self.check(&publish).and_then(|message| {
            let permit = self.peer.bytes.take(publishing::size_of(&message))?;
            Ok(Accepted { name: publish.topic_name, message, permit })
        });
        match verdict {
            Err(why) if !self.can_refuse(id, &why) => return Err(why),
            verdict => self.publishing.push(id, verdict),
        }
        Ok(())
    }

    fn check(&self, publish: &Publish) -> Result<Outgoing, Rejection> {
        let message = mapping::inbound(
            publish,
            &self.session.client_id,
            self.peer.gateway.config.max_message_size,
            now_ms(),
        )?;
        self.session.login.may_publish(topic_of(&publish.topic_name))?;
        Ok(message)
    }

    /// Returns whether a PUBACK can carry the rejection. Otherwise the connection must be closed.
    fn can_refuse(&self, id: Option<u16>, why: &Rejection) -> bool {
        self.session.encoder.is_v5 && id.is_some() && why.reason.fits_puback()
    }

    fn on_stored(&mut self, outcomes: Vec<Outcome>) -> Result<(), Rejection> {
        for (id, stored) in outcomes {
            match &stored {
                Err(why) if self.can_refuse(id, why) => self.report(why),
                Err(_) => {
                    // Drop the later messages, which would otherwise be stored out of order.
                    self.publishing = Publishing::new(&self.peer.gateway);
                    return stored;
                }
                Ok(()) => {}
            }
            if let Some(id) = id {
                self.session.encoder.puback(&mut self.wire.out, id, stored.as_ref().err());
            }
        }
        Ok(())
    }

    async fn publish_will(&mut self, will: &Publish) -> Result<(), Rejection> {
        let (message, name) = (self.check(will)?, &*will.topic_name);
        let sent = self.peer.gateway.send(self.peer.protocol, topic_of(name), Some(name), &[message]).await;
        sent.map_err(|refusal| Rejection::about(topic_of(name), refusal))
    }

    /// Encodes pending deliveries. Returns whether it stopped because the output buffer is full.
    fn take_deliveries(&mut self) -> Result<bool, Rejection> {
        ensure!(!self.subscriptions.outbox.is_cut_off(), SLOW_SUBSCRIBER, "{TOO_SLOW}");
        while self.wire.unwritten() < WRITE_SIZE {
            match self.subscriptions.outbox.pop(self.unacknowledged.len() < self.session.window) {
                Some(delivery) => self.deliver(delivery),
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    fn deliver(&mut self, delivery: Delivery) {
        let content = &delivery.message.content;
        let expiry_s = match content.expires_ms.map(|at| at.saturating_sub(now_ms())) {
            Some(..=0) => return,
            left_ms => left_ms.map(|ms| ms.unsigned_abs().div_ceil(1000).try_into().unwrap_or(u32::MAX)),
        };
        let id = (delivery.qos > 0).then(|| self.free_id());
        if !self.session.encoder.publish(&mut self.wire.out, &delivery, id.map(Pid::value), expiry_s) {
            return self
                .report(&Reason::TOO_LARGE.because("a message over its Maximum Packet Size is skipped"));
        }
        match content.payload.len() {
            ..=MAX_COPIED => self.wire.out.extend_from_slice(&content.payload),
            _ => self.wire.share(delivery.into_payload()),
        }
        self.unacknowledged.extend(id);
        self.peer.counters().messages_out.fetch_add(1, Relaxed);
    }

    fn free_id(&mut self) -> Pid {
        self.last_id += 1;
        while self.unacknowledged.contains(&self.last_id) {
            self.last_id += 1;
        }
        self.last_id
    }

    /// Returns when the keep-alive timeout expires.
    fn keep_alive_end(&self) -> Option<Instant> {
        (!self.session.silence.is_zero() && !self.waits_for_brokers())
            .then(|| self.heard + self.session.silence)
    }

    fn next_tick(&self) -> Instant {
        let recheck = Instant::now() + self.session.login.recheck_every();
        self.keep_alive_end().map_or(recheck, |end| end.min(recheck))
    }

    async fn on_tick(&mut self) -> Result<(), Rejection> {
        let (gateway, login, now) = (&self.peer.gateway, &self.session.login, Instant::now());
        ensure!(
            self.keep_alive_end().is_none_or(|end| now < end),
            KEEP_ALIVE,
            "no packet for {:?}",
            self.session.silence
        );
        ensure!(
            self.wire.stalled_for() <= GRACE || !gateway.mqtt.is_short_of_memory(),
            SLOW_SUBSCRIBER,
            "{TOO_SLOW}"
        );
        self.subscriptions.outbox.enforce(backlog_limit(gateway), now);
        // DISCONNECT has no code for a wrong password.
        login.recheck().await.map_err(|refusal| match refusal.code {
            Code::Unauthorized => Refusal { code: Code::Forbidden, ..refusal },
            _ => refusal,
        })?;
        if gateway.rights.are_enforced() {
            self.subscriptions.topics().try_for_each(|topic| login.may_subscribe(topic))?;
        }
        Ok(())
    }

    fn report(&self, why: &Rejection) {
        report(self.peer, &self.session.client_id, why);
    }
}
