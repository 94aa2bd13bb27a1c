//! The task that serves one MQTT client, from its CONNACK to the end of its connection at the home group.

use std::collections::HashMap;
use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use daemon::tls::Socket;
use frontend::budget::Permit;
use frontend::error::{Code, ResponseError};
use frontend::now_ms;
use frontend::throttle::Throttle;
use futures::future::OptionFuture;
use mqtt_proto::v5::{Disconnect, DisconnectReasonCode, Packet, Publish};
use mqtt_proto::{QosPid, TopicName};
use protocol::mqtt::SessionState;
use remoting::transfers::{MAX_SMALL_BYTES, MIN_PROGRESS_BYTES};
use tokio::task::coop::consume_budget;
use tokio::time::{Instant, sleep_until};

use super::connect::{self, MAX_TOPIC_ALIAS};
use super::decode::{ENTRY_BYTES, Frame};
use super::deliveries::Deliveries;
use super::encode::{Ack, PINGRESP};
use super::inbound::{Inbound, Outcome, Request, Response};
use super::outbox::LAG_GRACE_PERIOD;
use super::reason::{Reason, Rejection, ensure};
use super::session::Session;
use super::socket::{self, BufferedSocket};
use super::subscriptions::Subscriptions;
use super::{Mqtt, mapping};
use crate::peer::Peer;
use crate::upload::{self, Upload};

/// Reading from a client pauses while this many bytes of responses wait to be written.
const MAX_RESPONSE_BYTES: usize = 64 << 10;
/// How many more reads a lost connection gets.
const LAST_READS: usize = 16;
/// How often a persistent session records how far it has read.
const POSITION_INTERVAL: Duration = Duration::from_secs(60);
const TOO_SLOW: &str = "the subscriber is too far behind (mqttMaxQueuedBytes, maxBufferedBytes)";

/// Serves one connection until it closes.
pub async fn serve(socket: Socket, peer: Peer, mqtt: &Arc<Mqtt>) {
    let Some(mut stream) = Box::pin(socket::accept(socket, &peer)).await else { return };
    if let Some(mut session) = Box::pin(connect::handshake(&mut stream, &peer, mqtt)).await {
        let resumed = session.resumed.take();
        let subscriptions = Subscriptions::new(&session);
        if let Some(state) = Box::pin(connect::accept(&mut stream, &session, &subscriptions, resumed)).await {
            let mut connection = Connection::new(&mut stream, &session, &subscriptions, state);
            let Err(end) = connection.serve().await;
            return Box::pin(connection.close(end)).await;
        }
        peer.slot.release_quotas();
    }
    stream.close().await;
}

pub struct Connection<'a> {
    stream: &'a mut BufferedSocket,
    session: &'a Session<'a>,
    subscriptions: &'a Subscriptions<'a>,
    inbound: Inbound<'a>,
    /// Set while a large packet is incomplete.
    upload: Option<Box<Upload>>,
    deliveries: Deliveries<'a>,
    aliases: HashMap<u16, (TopicName, Permit)>,
    /// Packet identifiers of an MQTT 5 client's QoS 2 messages that it has not released.
    unreleased: Vec<u16>,
    throttle: Throttle,
    last_activity: Instant,
    positions_recorded_at: Instant,
    /// The gateway's count of requests for positions, at that time.
    position_requests: u64,
}

enum End {
    /// The client sent a DISCONNECT.
    Requested {
        publish_will: bool,
        expiry_s: Option<u32>,
    },
    Lost,
    Rejected(Rejection),
}

impl From<io::Error> for End {
    fn from(_: io::Error) -> End {
        End::Lost
    }
}

impl From<Rejection> for End {
    fn from(rejection: Rejection) -> End {
        End::Rejected(rejection)
    }
}

impl<'a> Connection<'a> {
    fn new(
        stream: &'a mut BufferedSocket,
        session: &'a Session<'a>,
        subscriptions: &'a Subscriptions<'a>,
        state: SessionState,
    ) -> Connection<'a> {
        Connection {
            stream,
            session,
            subscriptions,
            inbound: Inbound::new(session, subscriptions),
            upload: None,
            deliveries: Deliveries::new(session, subscriptions, state.in_flight),
            aliases: HashMap::new(),
            unreleased: Vec::new(),
            throttle: session.throttle.clone(),
            last_activity: Instant::now(),
            positions_recorded_at: Instant::now(),
            position_requests: session.mqtt.position_requests.load(Relaxed),
        }
    }

    async fn serve(&mut self) -> Result<Infallible, End> {
        let (session, outbox) = (self.session, &self.subscriptions.outbox);
        let (mut close_requested, mut evicted) =
            (pin!(session.login.peer.close_requested()), pin!(session.attachment.evicted()));
        let mut tick = pin!(sleep_until(self.next_tick()));
        loop {
            // Readiness of a socket does not make a task yield.
            consume_budget().await;
            let wants_input = self.handle_packets()?;
            let has_more = self.encode_deliveries()?;
            self.stream.write()?;
            if !wants_input && self.accepts_packets() {
                continue;
            }
            let wake_at = self.deliveries.paused_until.into_iter().chain(self.inbound.stalls_at()).min();
            let pause = OptionFuture::from(wake_at.map(|at| Box::pin(sleep_until(at))));
            tokio::select! {
                ready = self.stream.socket.readable(), if wants_input => ready.and_then(|()| self.stream.read())?,
                ready = self.stream.socket.writable(), if has_more || self.stream.unwritten() > 0 => ready?,
                Some(response) = self.inbound.next() => self.on_response(response)?,
                Some(progress) = self.deliveries.progress() => progress?,
                Some(()) = pause => {}
                () = upload::changed(&mut self.upload) => {
                    // The time in which the packet waited for memory was the gateway's.
                    if !wants_input {
                        self.last_activity = Instant::now();
                    }
                    self.check_upload()?;
                }
                () = outbox.changed.notified() => {}
                () = &mut tick => {
                    self.catch_up()?;
                    self.on_tick().await?;
                    tick.as_mut().reset(self.next_tick());
                }
                () = &mut close_requested => Err(Reason::SHUTTING_DOWN.error("the gateway is stopping or now requires TLS"))?,
                rejection = &mut evicted => {
                    self.catch_up()?;
                    return Err(rejection.into());
                }
            }
        }
    }

    /// Applies the packets already read, and then ends the connection, for the client and at the home group.
    async fn close(&mut self, end: End) {
        let session = self.session;
        let (publish_will, expiry_s, mut rejection) = match self.read_rest(end) {
            End::Requested { publish_will, expiry_s } => (publish_will, expiry_s, None),
            End::Lost => (true, None, None),
            End::Rejected(rejection) => (true, None, Some(rejection)),
        };
        self.inbound.is_closing = true;
        self.subscriptions.outbox.set_may_pause(true);
        self.subscriptions.rewind();
        self.inbound.begin(&self.throttle);
        while let Some(response) = self.inbound.next().await {
            rejection = self.on_response(response).err().or(rejection);
            self.inbound.begin(&self.throttle);
        }
        self.deliveries.record_positions();
        self.subscriptions.clear();
        if let Some(rejection) = rejection {
            if rejection.reason != Reason::SHUTTING_DOWN {
                session.report(&rejection);
            }
            session.encoder.disconnect(&mut self.stream.out, &rejection);
        }
        // A successor that waits for this session may be at its user's quota of connections.
        session.login.peer.slot.release_quotas();
        let detach = async {
            let last_entries = self.deliveries.finish().await;
            session.detach(last_entries, publish_will, expiry_s, &self.throttle).await;
        };
        tokio::join!(self.stream.close(), detach);
    }

    /// Handles what arrived before the connection was lost. A client that closes its socket with unread deliveries resets
    /// it, and a write can notice that before its last packets and its DISCONNECT have been read.
    fn read_rest(&mut self, end: End) -> End {
        let End::Lost = end else { return end };
        for _ in 0..LAST_READS {
            match self.handle_packets() {
                Err(end @ End::Requested { .. }) => return end,
                Ok(true) if self.stream.read().is_ok() => {}
                _ => break,
            }
        }
        End::Lost
    }

    /// Processes pending input and output. Runs before a timeout or takeover is applied, so that the gateway's own
    /// delay does not count as the client's.
    fn catch_up(&mut self) -> Result<(), End> {
        if self.accepts_packets() {
            self.stream.read()?;
        }
        self.handle_packets()?;
        self.encode_deliveries()?;
        Ok(self.stream.write()?)
    }

    fn accepts_packets(&self) -> bool {
        !self.is_paused() && self.stream.out.len() < MAX_RESPONSE_BYTES
    }

    /// Returns whether the gateway keeps the client waiting.
    fn is_paused(&self) -> bool {
        self.inbound.is_full() || self.upload.as_ref().is_some_and(|upload| !upload.is_granted())
    }

    /// Accounts for an incomplete packet. Returns whether more of it may be read.
    fn on_incomplete(&mut self) -> Result<bool, Rejection> {
        let peer = &self.session.login.peer;
        let received = self.stream.input().len();
        let is_large = |size: &usize| *size > MAX_SMALL_BYTES && received >= MIN_PROGRESS_BYTES;

        if let Some(size) = Frame::announced_size(self.stream.input()).filter(is_large) {
            let upload = self.upload.get_or_insert_with(|| Upload::new(peer, size));
            if upload.is_granted() {
                upload.on_received(received);
                self.stream.expect(size);
            }
            self.stream.count_input(&peer.bytes);
            return Ok(upload.is_granted());
        }
        self.stream.charge_input(&peer.bytes)?;
        Ok(true)
    }

    #[cold]
    fn check_upload(&mut self) -> Result<(), End> {
        self.catch_up()?;

        let is_reading = self.accepts_packets();
        Ok(self.upload.as_mut().map_or(Ok(()), |upload| upload.check(is_reading)).map_err(Rejection::from)?)
    }

    /// Handles buffered packets. Returns whether it stopped because more input is needed.
    fn handle_packets(&mut self) -> Result<bool, End> {
        let (peer, mut wants_input) = (&self.session.login.peer, false);
        while !wants_input && self.accepts_packets() {
            let Some(mut frame) =
                Frame::split(self.stream.input(), Some(peer.gateway.config.max_message_size))?
            else {
                wants_input = self.on_incomplete()?;
                continue;
            };
            if self.session.encoder.is_v3_1 {
                frame.clear_control_dup();
            }
            let (packet, size) = (frame.decode(self.session.encoder.is_v5)?, frame.size);
            self.stream.consume(size);
            self.last_activity = Instant::now();
            self.inbound.claim = self.upload.take().map(|upload| upload.finish(size));
            self.on_packet(packet, size)?;
            self.inbound.claim = None;
        }
        if self.is_paused() {
            self.last_activity = Instant::now();
        }
        self.inbound.begin(&self.throttle);
        Ok(wants_input)
    }

    fn on_packet(&mut self, packet: Packet, size: usize) -> Result<(), End> {
        match packet {
            Packet::Publish(publish) => self.on_publish(publish)?,
            Packet::Puback(ack) => self.deliveries.on_ack(Ack::Acknowledge, ack.pid.value(), false),
            Packet::Pubrec(ack) => {
                self.deliveries.on_ack(Ack::Receive, ack.pid.value(), ack.reason_code as u8 >= 0x80)
            }
            Packet::Pubcomp(ack) => self.deliveries.on_ack(Ack::Complete, ack.pid.value(), false),
            Packet::Pubrel(release) => {
                self.unreleased.retain(|id| *id != release.pid.value());
                self.inbound.push(Request::Release(release.pid.value()), 0)?;
            }
            Packet::Subscribe(request) => {
                let entries = request.topics.len() + request.properties.user_properties.len();
                self.inbound.push(Request::Subscribe(Box::new(request)), size + ENTRY_BYTES * entries)?;
            }
            Packet::Unsubscribe(request) => {
                let entries = request.topics.len() + request.properties.user_properties.len();
                self.inbound.push(Request::Unsubscribe(Box::new(request)), size + ENTRY_BYTES * entries)?;
            }
            Packet::Pingreq => self.stream.out.extend(PINGRESP),
            Packet::Disconnect(disconnect) => return Err(self.on_disconnect(&disconnect)?),
            other => {
                return Err(Reason::PROTOCOL_ERROR
                    .error(format_args!("unexpected {}", other.get_type()))
                    .into());
            }
        }
        Ok(())
    }

    fn on_disconnect(&self, disconnect: &Disconnect) -> Result<End, Rejection> {
        let expiry_s = disconnect.properties.session_expiry_interval;
        ensure!(
            self.session.requested_expiry_s > 0 || expiry_s.unwrap_or(0) == 0,
            PROTOCOL_ERROR,
            "DISCONNECT cannot set a Session Expiry Interval if CONNECT had none"
        );
        let publish_will = disconnect.reason_code != DisconnectReasonCode::NormalDisconnect;
        Ok(End::Requested {
            publish_will,
            expiry_s: expiry_s.map(|seconds| connect::limit_expiry(self.session.gateway(), seconds)),
        })
    }

    fn on_publish(&mut self, mut publish: Publish) -> Result<(), Rejection> {
        let Session { login, client_id, encoder, .. } = self.session;
        let config = &self.session.gateway().config;
        if let Some(alias) = publish.properties.topic_alias {
            self.apply_alias(alias, &mut publish.topic_name)?;
        }
        let ack = match publish.qos_pid {
            QosPid::Level0 => None,
            QosPid::Level1(id) => Some((Ack::Acknowledge, id.value())),
            QosPid::Level2(id) => Some((Ack::Receive, id.value())),
        };
        // Some clients ignore the Receive Maximum. That is harmless at QoS 1, where it only pauses the reading.
        if let Some((Ack::Receive, id)) = ack.filter(|(_, id)| encoder.is_v5 && !self.unreleased.contains(id))
        {
            let limit = config.mqtt_max_inflight;
            ensure!(
                self.unreleased.len() < limit.into(),
                RECEIVE_MAXIMUM,
                "over {limit} QoS 2 messages are in flight (mqttMaxInflight)"
            );
            self.unreleased.push(id);
        }
        let message =
            mapping::inbound(&publish, client_id, config.max_message_size, now_ms()).and_then(|message| {
                Ok(login.authorize_mqtt_publish(&message.name, client_id).map(|()| message)?)
            });
        match message {
            Err(rejection) if !self.can_reject_in_ack(ack, &rejection) => Err(rejection),
            message => {
                let size =
                    message.as_ref().map_or(0, |message| message.body.len() + message.properties.len());
                self.inbound.push(Request::Publish { ack, message }, size)
            }
        }
    }

    /// Records the name of a topic alias, or replaces an empty name with it.
    fn apply_alias(&mut self, alias: u16, name: &mut TopicName) -> Result<(), Rejection> {
        ensure!(
            (1..=MAX_TOPIC_ALIAS).contains(&alias),
            TOPIC_ALIAS,
            "topic alias {alias} is not from 1 to {MAX_TOPIC_ALIAS}"
        );
        if name.is_empty() {
            let unknown =
                || Reason::PROTOCOL_ERROR.error(format_args!("topic alias {alias} has no name yet"));
            name.clone_from(&self.aliases.get(&alias).ok_or_else(unknown)?.0);
        } else {
            let budget = self.session.login.peer.share(&self.session.mqtt.filter_bytes);
            self.aliases.insert(alias, (name.clone(), budget.try_acquire(name.len() + ENTRY_BYTES)?));
        }
        Ok(())
    }

    /// Returns whether a PUBACK or PUBREC can carry the rejection. Otherwise the connection must be closed.
    fn can_reject_in_ack(&self, ack: Option<(Ack, u16)>, rejection: &Rejection) -> bool {
        self.session.encoder.is_v5 && ack.is_some() && rejection.reason.fits_puback()
    }

    fn on_response(&mut self, response: Result<Response, Rejection>) -> Result<(), Rejection> {
        let (encoder, out) = (self.session.encoder, &mut self.stream.out);
        let result = match response {
            Ok(Response::Stored(outcomes)) => {
                outcomes.into_iter().try_for_each(|outcome| self.on_stored(outcome))
            }
            Ok(Response::Subscribed(id, granted)) => {
                encoder.suback(out, id, &granted.qos);
                granted
                    .qos
                    .iter()
                    .filter_map(|qos| qos.as_ref().err())
                    .for_each(|rejection| self.session.report(rejection));
                granted.retained.into_iter().for_each(|(subscription, before)| {
                    self.deliveries.backlog.add_retained(subscription, before)
                });
                Ok(())
            }
            Ok(Response::Unsubscribed(id, filters, existed)) => {
                encoder.unsuback(out, id, &existed);
                filters.iter().for_each(|filter| self.deliveries.backlog.remove_retained(filter));
                Ok(())
            }
            Err(rejection) => Err(rejection),
        };
        result.inspect_err(|_| self.inbound.clear())
    }

    fn on_stored(&mut self, (ack, stored): Outcome) -> Result<(), Rejection> {
        match &stored {
            Err(rejection) if self.can_reject_in_ack(ack, rejection) => {
                self.session.report(rejection);
                self.unreleased.retain(|id| ack != Some((Ack::Receive, *id)));
            }
            Err(_) => return stored,
            Ok(()) => {}
        }
        if let Some((ack, id)) = ack {
            self.session.encoder.ack(&mut self.stream.out, ack, id, stored.as_ref().err());
        }
        Ok(())
    }

    /// Encodes pending deliveries. Returns whether it stopped because the output buffer is full.
    fn encode_deliveries(&mut self) -> Result<bool, Rejection> {
        self.deliveries.is_held = self.inbound.is_subscribing();
        let may_pause = self.session.is_persistent() || self.deliveries.is_outbox_held();
        ensure!(self.subscriptions.outbox.set_may_pause(may_pause), SLOW_SUBSCRIBER, "{TOO_SLOW}");
        Ok(self.deliveries.encode(self.stream, &self.throttle))
    }

    /// Returns when the keep-alive timeout expires.
    fn keep_alive_end(&self) -> Option<Instant> {
        (!self.session.keep_alive_timeout.is_zero() && !self.is_paused())
            .then(|| self.last_activity + self.session.keep_alive_timeout)
    }

    fn next_tick(&self) -> Instant {
        let recheck = Instant::now() + self.session.login.recheck_interval();
        self.keep_alive_end().map_or(recheck, |end| end.min(recheck))
    }

    async fn on_tick(&mut self) -> Result<(), Rejection> {
        let (gateway, login, now) = (self.session.gateway(), &self.session.login, Instant::now());
        ensure!(
            self.keep_alive_end().is_none_or(|end| now < end),
            KEEP_ALIVE,
            "no packet for {:?}",
            self.session.keep_alive_timeout
        );
        let holds_memory =
            self.stream.stalled_for() > LAG_GRACE_PERIOD || self.deliveries.backlog.is_lagging(now);
        ensure!(!holds_memory || !self.session.mqtt.is_memory_low(), SLOW_SUBSCRIBER, "{TOO_SLOW}");
        if self.subscriptions.outbox.enforce_limit(self.session.mqtt.backlog_limit(), now) {
            self.subscriptions.rewind();
        }
        self.deliveries.backlog.retry_postponed();
        let position_requests = self.session.mqtt.position_requests.load(Relaxed);
        if now >= self.positions_recorded_at + POSITION_INTERVAL
            || position_requests != self.position_requests
        {
            self.position_requests = position_requests;
            self.positions_recorded_at = now;
            self.deliveries.record_positions();
        }
        // DISCONNECT has no code for a wrong password.
        login.recheck().await.map_err(|error| match error.code {
            Code::Unauthorized => ResponseError { code: Code::Forbidden, ..error },
            _ => error,
        })?;
        login.refresh(&mut self.throttle);
        if gateway.permissions.are_enforced() {
            self.subscriptions.recheck()?;
        }
        Ok(())
    }
}
