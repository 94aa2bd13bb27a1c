//! The MQTT handshake, from a client's first packet to its CONNACK.

use std::sync::Arc;
use std::time::Duration;

use frontend::budget::Permit;
use mqtt_proto::v5::{Connect, Packet};
use protocol::binary::Binary;
use protocol::codes::RequestCode;
use protocol::mqtt::{self, Action, SessionKey, SessionState, Verdict};
use tokio::time::{Instant, sleep, timeout};

use super::decode::{ENTRY_BYTES, Frame, MAX_CONTROL};
use super::encode::{Accepted, Encoder};
use super::fields::is_text;
use super::home::{self, Attachment, Round};
use super::reason::{Reason, Rejection, ensure};
use super::session::{MAX_CLIENT_ID, Session, keep_will, report};
use super::socket::BufferedSocket;
use super::subscriptions::Subscriptions;
use super::{Mqtt, mapping, reader};
use crate::login::Login;
use crate::peer::Peer;
use crate::state::Gateway;

pub const MAX_TOPIC_ALIAS: u16 = 64;
/// A CONNECT up to this size counts against no budget, so that others at the same address cannot prevent a login.
const SMALL_CONNECT: usize = 4096;
/// How long the previous connection of a session may take to store its last messages. Then the master ends it.
const TAKEOVER_TIME: Duration = Duration::from_secs(2);
/// The first and the longest pause between the attempts of a takeover.
const TAKEOVER_PAUSE: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(200));

/// Reads the CONNECT, and attaches the connection to its session or rejects it.
pub async fn handshake<'a>(
    stream: &mut BufferedSocket,
    peer: &Peer,
    mqtt: &'a Arc<Mqtt>,
) -> Option<Session<'a>> {
    let mut encoder = Encoder { is_v5: false, is_v3_1: false, max_packet: usize::MAX, includes_reason: true };
    let connect = tokio::select! {
        read = timeout(peer.gateway.config.handshake_timeout, read(stream, peer, &mut encoder)) => read.ok()?.transpose()?,
        () = peer.close_requested() => return None,
    };
    let (id, session) = match connect {
        Ok((connect, is_bridge, _buffered)) => {
            (connect.client_id.clone(), open(connect, is_bridge, peer, mqtt, encoder).await)
        }
        Err(rejection) => (Arc::default(), Err(rejection)),
    };
    if let Err(rejection) = &session {
        report(peer, &id, rejection);
        encoder.reject(&mut stream.out, rejection);
    }
    session.ok()
}

/// Continues the session if it is `resumed`, and sends the CONNACK. Returns the state, without its subscriptions.
pub async fn accept(
    stream: &mut BufferedSocket,
    session: &Session<'_>,
    subscriptions: &Subscriptions<'_>,
    resumed: Option<SessionKey>,
) -> Option<SessionState> {
    let (config, encoder) = (&session.gateway().config, session.encoder);
    subscriptions.outbox.set_may_pause(true);
    let state = match &resumed {
        Some(key) => resume(session.mqtt, key, subscriptions).await,
        None => Ok(SessionState::default()),
    };
    match &state {
        Ok(_) => encoder.accept(
            &mut stream.out,
            &Accepted {
                is_resumed: resumed.is_some(),
                assigned_id: session.is_id_assigned.then_some(&session.client_id),
                expiry_s: Some(session.expiry_s).filter(|seconds| *seconds != session.requested_expiry_s),
                max_inflight: config.mqtt_max_inflight,
                max_packet: config.max_message_size + MAX_CONTROL,
                max_topic_alias: MAX_TOPIC_ALIAS,
            },
        ),
        Err(rejection) => {
            session.report(rejection);
            encoder.reject(&mut stream.out, rejection);
        }
    }
    state.ok()
}

/// Returns a session expiry interval within `mqttMaxSessionExpiryMillis`.
pub fn limit_expiry(gateway: &Gateway, seconds: u32) -> u32 {
    u64::from(seconds).min(gateway.config.mqtt_max_session_expiry.as_secs()) as u32
}

/// Reads the CONNECT packet, and whether it is a bridge's. Returns `None` if the client has disconnected.
async fn read(
    stream: &mut BufferedSocket,
    peer: &Peer,
    encoder: &mut Encoder,
) -> Result<Option<(Connect, bool, Option<Permit>)>, Rejection> {
    while Frame::split(stream.input(), None)?.is_none() {
        if stream.input().len() > SMALL_CONNECT {
            stream.charge_input(&peer.bytes)?;
        }
        if stream.socket.readable().await.and_then(|()| stream.read()).is_err() {
            return Ok(None);
        }
    }
    let Some(frame) = Frame::split(stream.input(), None)? else { return Ok(None) };
    (encoder.is_v5, encoder.is_v3_1) = (frame.is_v5(), frame.is_v3_1());
    let (Packet::Connect(connect), is_bridge) = frame.decode_connect()? else {
        return Err(Reason::PROTOCOL_ERROR.error("expected CONNECT"));
    };
    let of_will = connect.last_will.as_ref().map_or(0, |will| will.properties.user_properties.len());
    let size = frame.size + ENTRY_BYTES * (connect.properties.user_properties.len() + of_will);
    stream.consume(frame.size);
    let permit = (size > SMALL_CONNECT).then(|| peer.bytes.try_acquire(size)).transpose()?;
    encoder.max_packet = connect.properties.max_packet_size.map_or(usize::MAX, |size| size as usize);
    encoder.includes_reason = connect.properties.request_problem_info.unwrap_or(true);
    Ok(Some((connect, is_bridge, permit)))
}

async fn open<'a>(
    connect: Connect,
    is_bridge: bool,
    peer: &Peer,
    mqtt: &'a Arc<Mqtt>,
    encoder: Encoder,
) -> Result<Session<'a>, Rejection> {
    check(&connect, encoder.is_v5)?;
    let (gateway, password) = (&peer.gateway, connect.password.as_deref().unwrap_or_default());
    let login = Login::new(peer, connect.username.as_deref().map(|user| (user, password))).await?;
    let is_id_assigned = connect.client_id.is_empty();
    let client_id = if is_id_assigned { client::message::unique_key().into() } else { connect.client_id };
    let will = connect
        .last_will
        .map(|will| mapping::will(will, &client_id, gateway.config.max_message_size))
        .transpose()?;
    if let Some(will) = &will {
        login.authorize_mqtt_publish(&will.message.name, &client_id)?;
    }
    let requested_expiry_s = if encoder.is_v5 {
        connect.properties.session_expiry_interval.unwrap_or(0)
    } else {
        if connect.clean_start { 0 } else { mqtt::NEVER_EXPIRES_S }
    };
    let key = SessionKey { client_id: client_id.to_string(), user: login.user().unwrap_or("").to_owned() };
    let given_user = connect.username.as_deref().filter(|user| user.len() <= frontend::users::MAX_USER_NAME);
    let request = mqtt::Connect {
        key: key.clone(),
        login: given_user.unwrap_or("").to_owned(),
        clean_start: connect.clean_start,
        expiry_s: limit_expiry(gateway, requested_expiry_s),
        will: will.map(Box::new),
        force: false,
    };
    // Everything that can reject the client comes first, because attaching changes the session.
    let will = request.will.as_deref().map(|will| keep_will(&login.peer, will)).transpose()?;
    let attachment = Attachment::new(mqtt);
    let throttle = match login.admit() {
        Ok(throttle) => throttle,
        Err(error) if is_id_assigned => return Err(error.into()),
        // A client at its quota of connections may replace its own.
        Err(_) => {
            take_over(&attachment, |force| Action::Vacate { key: key.clone(), force }).await?;
            login.admit()?
        }
    };
    let attach = |force| Action::Connect { request: Box::new(mqtt::Connect { force, ..request.clone() }) };
    let is_resumed = take_over(&attachment, attach).await? == Verdict::Connected { is_resumed: true };
    Ok(Session {
        mqtt,
        throttle,
        keep_alive_timeout: Duration::from_millis(1500) * connect.keep_alive.into(),
        window: connect
            .properties
            .receive_max
            .unwrap_or(u16::MAX)
            .min(gateway.config.mqtt_max_inflight)
            .into(),
        expiry_s: request.expiry_s,
        resumed: is_resumed.then_some(key),
        requested_expiry_s,
        client_id,
        is_id_assigned,
        attachment,
        login,
        encoder,
        is_bridge,
        will,
    })
}

fn check(Connect { client_id, clean_start, properties, .. }: &Connect, is_v5: bool) -> Result<(), Rejection> {
    ensure!(
        client_id.len() <= MAX_CLIENT_ID && is_text(client_id),
        CLIENT_ID,
        "a client id is at most {MAX_CLIENT_ID} bytes of printable text"
    );
    // Only MQTT 5 can tell a client the id under which it can resume the session.
    ensure!(
        is_v5 || *clean_start || !client_id.is_empty(),
        CLIENT_ID,
        "a persistent session needs a client id"
    );
    ensure!(properties.auth_method.is_none(), AUTH_METHOD, "log in with a user name and a password");
    ensure!(
        properties.receive_max != Some(0) && properties.max_packet_size != Some(0),
        PROTOCOL_ERROR,
        "Receive Maximum and Maximum Packet Size must not be 0"
    );
    Ok(())
}

/// Repeats an entry until the session's previous connection has ended. `action` is told when to force that.
async fn take_over(
    attachment: &Attachment<'_>,
    action: impl Fn(bool) -> Action,
) -> Result<Verdict, Rejection> {
    let (mut pause, mut force_at) = (TAKEOVER_PAUSE.0, None);
    loop {
        let mut round = Round::default();
        attachment.push(&mut round, action(force_at.is_some_and(|at| Instant::now() >= at)));
        match attachment.write(round).await?.pop().unwrap_or(Verdict::Fenced) {
            Verdict::Busy => _ = force_at.get_or_insert_with(|| Instant::now() + TAKEOVER_TIME),
            // The gateway registers again.
            Verdict::LeaseExpired => {}
            verdict => return Rejection::check(verdict),
        }
        sleep(pause).await;
        pause = TAKEOVER_PAUSE.1.min(2 * pause);
    }
}

async fn resume(
    mqtt: &Mqtt,
    key: &SessionKey,
    subscriptions: &Subscriptions<'_>,
) -> Result<SessionState, Rejection> {
    let (home, time) = (mqtt.home.name(), mqtt.gateway.config.send_timeout);
    let state: Option<SessionState> =
        home::call_for(&mqtt.gateway.cluster, home, RequestCode::MQTT_GET_SESSION, &key.to_bytes(), time)
            .await
            .map_err(Rejection::unavailable)?;
    let mut state = state
        .ok_or_else(|| Reason::UNAVAILABLE.error("the session was deleted while its client connected"))?;
    let mut stored = std::mem::take(&mut state.subscriptions);
    subscriptions.remove_forbidden(&mut stored).await?;
    if !stored.is_empty() {
        let ends = reader::ends(mqtt).await?;
        let starts = stored.iter_mut().map(|subscription| &mut subscription.start);
        reader::clamp(mqtt, starts.chain([&mut state.positions]).collect(), &ends).await;
        mqtt.hub.lock().forget_lost(&mut state);
        subscriptions.resume(stored, state.positions.clone(), ends)?;
    }
    Ok(state)
}
