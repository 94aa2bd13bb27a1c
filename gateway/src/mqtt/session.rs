//! What the gateway knows about a client after its CONNECT, and the end of its connection at the home group.

use std::sync::Arc;
use std::time::Duration;

use frontend::budget::Permit;
use frontend::throttle::Throttle;
use protocol::mqtt::{SessionKey, Will};

use super::encode::Encoder;
use super::home::{Attachment, Round};
use super::reason::Rejection;
use super::{Mqtt, elsewhere};
use crate::login::Login;
use crate::peer::Peer;
use crate::state::Gateway;

pub const MAX_CLIENT_ID: usize = 256;

/// The parameters negotiated with a client.
pub struct Session<'a> {
    pub mqtt: &'a Arc<Mqtt>,
    pub client_id: Arc<str>,
    pub is_id_assigned: bool,
    pub attachment: Attachment<'a>,
    pub login: Login,
    /// The user's throttle at the time of the login.
    pub throttle: Throttle,
    pub encoder: Encoder,
    /// Whether the client is another MQTT 3 server, whose subscriptions have No Local and Retain As Published.
    pub is_bridge: bool,
    /// Maximum time without a packet from the client; zero for no limit.
    pub keep_alive_timeout: Duration,
    /// Maximum number of unacknowledged deliveries.
    pub window: usize,
    pub requested_expiry_s: u32,
    pub expiry_s: u32,
    pub will: Option<Box<StoredWill>>,
    /// Set if the session existed.
    pub resumed: Option<SessionKey>,
}

/// A will, which the home group also has.
pub struct StoredWill {
    will: Will,
    _permit: Permit,
}

impl Session<'_> {
    pub fn gateway(&self) -> &Gateway {
        &self.login.peer.gateway
    }

    /// Returns whether the session outlasts its connection.
    pub fn is_persistent(&self) -> bool {
        self.expiry_s > 0
    }

    pub fn report(&self, rejection: &Rejection) {
        report(&self.login.peer, &self.client_id, rejection);
    }

    /// Ends the connection at the home group, which publishes the will if the user still may.
    pub async fn detach(
        &self,
        last_entries: Round,
        publish_will: bool,
        expiry_s: Option<u32>,
        throttle: &Throttle,
    ) {
        let report = |cause: Rejection| {
            self.report(&cause.reason.error(format_args!("its will is lost: {}", cause.message)))
        };
        let is_allowed = |will: &&Will| {
            let allowed = self.login.authorize_mqtt_publish(&will.message.name, &self.client_id);
            allowed.map_err(|denied| report(denied.into())).is_ok()
        };
        let will = self.will.as_ref().map(|stored| &stored.will).filter(|_| publish_will).filter(is_allowed);
        will.inspect(|Will { message, .. }| throttle.on_sent(message.body.len() + message.properties.len()));
        let is_closed = self.attachment.close(last_entries, will.is_some(), expiry_s).await.is_ok();
        // A delayed will may never be published.
        let is_immediate = |will: &&Will| will.delay_s.min(expiry_s.unwrap_or(self.expiry_s)) == 0;
        if let Some(Will { message, .. }) = will.filter(|_| is_closed).filter(is_immediate) {
            let peer = &self.login.peer;
            let copy = async {
                elsewhere::store(peer, Vec::from_iter(elsewhere::copy_of(self.mqtt, message).await?)).await
            };
            copy.await.unwrap_or_else(report);
        }
    }
}

/// Counts and logs a rejection. For MQTT 3.1.1, the log is the only place that gives the reason.
pub fn report(peer: &Peer, client_id: &str, rejection: &Rejection) {
    let details =
        format_args!("MQTT client \"{client_id:.MAX_CLIENT_ID$}\" at {}: {}", peer.addr, rejection.message);
    peer.counters().record_rejection(rejection.reason.1, details);
}

/// Copies a will, and charges the connection for it.
pub fn keep_will(peer: &Peer, will: &Will) -> Result<Box<StoredWill>, Rejection> {
    let _permit = peer.bytes.try_acquire(will.message.body.len() + will.message.properties.len())?;
    Ok(Box::new(StoredWill { will: will.clone(), _permit }))
}
