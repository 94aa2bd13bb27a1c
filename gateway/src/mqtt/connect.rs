//! The MQTT handshake, from a client's first byte to its CONNACK.

use std::sync::Arc;
use std::time::Duration;

use frontend::budget::Permit;
use frontend::now_ms;
use mqtt_proto::v5::{Connect, Packet, Publish};
use tokio::time::timeout;

use super::clients::Claim;
use super::decode::{Frame, MAX_CONTROL};
use super::encode::{Encoder, is_text};
use super::mapping::{self, topic_of};
use super::reason::{Reason, Rejection, ensure};
use super::wire::Wire;
use crate::login::Login;
use crate::server::Peer;

const MAX_CLIENT_ID: usize = 256;

/// The parameters negotiated with a client.
pub struct Session<'a> {
    pub client_id: Arc<str>,
    pub claim: Claim<'a>,
    pub login: Login,
    pub encoder: Encoder,
    /// Maximum time without a packet from the client; zero for no limit.
    pub silence: Duration,
    /// Maximum number of unacknowledged deliveries.
    pub window: usize,
    pub will: Option<Box<(Publish, Permit)>>,
}

/// Responds to the CONNECT and returns the session if it is accepted.
pub async fn admit<'a>(wire: &mut Wire, peer: &'a Peer) -> Option<Session<'a>> {
    let mut encoder = Encoder { is_v5: false, max_packet: usize::MAX, explains: true };
    let connect = tokio::select! {
        read = timeout(peer.gateway.config.handshake_timeout, read(wire, &mut encoder)) => read.ok()?.transpose()?,
        () = peer.dismissed() => return None,
    };
    let (id, session) = match connect {
        Ok(connect) => (connect.client_id.clone(), open(connect, peer, encoder).await),
        Err(why) => (Arc::default(), Err(why)),
    };
    match &session {
        Ok(session) => {
            let (config, assigned) = (&peer.gateway.config, id.is_empty().then_some(&*session.client_id));
            encoder.accept(
                &mut wire.out,
                assigned,
                config.mqtt_max_inflight,
                config.max_message_size + MAX_CONTROL,
            );
        }
        Err(why) => {
            report(peer, &id, why);
            encoder.reject(&mut wire.out, why);
        }
    }
    session.ok()
}

/// Counts and logs a rejection. For MQTT 3.1.1, the log is the only place that gives the reason.
pub fn report(peer: &Peer, client_id: &str, why: &Rejection) {
    let what = format_args!("MQTT client \"{client_id:.MAX_CLIENT_ID$}\" at {}: {}", peer.addr, why.words);
    peer.counters().refuse(why.reason.1, what);
}

/// Reads the CONNECT packet. Returns `None` if the client has disconnected.
async fn read(wire: &mut Wire, encoder: &mut Encoder) -> Result<Option<Connect>, Rejection> {
    while wire.socket.readable().await.and_then(|()| wire.read()).is_ok() {
        let Some(frame) = Frame::split(wire.input(), None)? else {
            wire.hold_input()?;
            continue;
        };
        encoder.is_v5 = frame.is_v5();
        let Packet::Connect(connect) = frame.decode(encoder.is_v5)? else {
            return Err(Reason::PROTOCOL_ERROR.because("expected CONNECT"));
        };
        wire.consume(frame.size);
        encoder.max_packet = connect.properties.max_packet_size.map_or(usize::MAX, |size| size as usize);
        encoder.explains = connect.properties.request_problem_info.unwrap_or(true);
        return Ok(Some(connect));
    }
    Ok(None)
}

async fn open(connect: Connect, peer: &Peer, encoder: Encoder) -> Result<Session<'_>, Rejection> {
    check(&connect, encoder.is_v5)?;
    let password = connect.password.as_deref().unwrap_or_default();
    let login = Login::new(peer, connect.username.as_deref().map(|user| (user, password))).await?;
    let client_id = match &*connect.client_id {
        "" => client::message::unique_key().into(),
        _ => connect.client_id,
    };
    let will = match connect.last_will.map(mapping::will) {
        Some(will) => {
            let permit = check_will(&will, &client_id, peer, &login).await?;
            Some(Box::new((will, permit)))
        }
        None => None,
    };
    Ok(Session {
        claim: peer.gateway.mqtt.clients.claim(login.user().unwrap_or(""), client_id.clone()).await,
        silence: Duration::from_millis(1500) * connect.keep_alive.into(),
        window: connect
            .properties
            .receive_max
            .unwrap_or(u16::MAX)
            .min(peer.gateway.config.mqtt_max_inflight)
            .into(),
        client_id,
        login,
        encoder,
        will,
    })
}

fn check(Connect { client_id, clean_start, properties, .. }: &Connect, is_v5: bool) -> Result<(), Rejection> {
    ensure!(
        client_id.len() <= MAX_CLIENT_ID && is_text(client_id),
        CLIENT_ID,
        "a client id is at most {MAX_CLIENT_ID} bytes of printable text"
    );
    // CONNACK informs an MQTT 5 client that its session ends with the connection. An older client would rely on a
    // persistent session.
    if !is_v5 && !clean_start {
        let reason = if client_id.is_empty() { Reason::CLIENT_ID } else { Reason::KEPT_SESSION };
        return Err(reason.because("sessions are not kept; connect with a clean session"));
    }
    ensure!(properties.auth_method.is_none(), AUTH_METHOD, "log in with a user name and a password");
    ensure!(
        properties.receive_max != Some(0) && properties.max_packet_size != Some(0),
        PROTOCOL_ERROR,
        "Receive Maximum and Maximum Packet Size must not be 0"
    );
    Ok(())
}

/// Rejects a will that could not be published, while CONNACK can still report the error.
async fn check_will(
    will: &Publish,
    client_id: &str,
    peer: &Peer,
    login: &Login,
) -> Result<Permit, Rejection> {
    let message = mapping::inbound(will, client_id, peer.gateway.config.max_message_size, now_ms())?;
    let topic = topic_of(&will.topic_name);
    login.may_publish(topic)?;
    peer.gateway.cluster.topic(topic).await.map_err(|refusal| Rejection::about(topic, refusal))?;
    Ok(peer.bytes.take(message.body.len() + message.properties.len())?)
}
