//! Authentication and authorization of a connection. Checks are repeated, because users, ACLs and the ACL mode can
//! change while connections are open.

use std::sync::Arc;
use std::time::Duration;

use access::{AccessDenied, Account, Actions, Authorizer, Decision, MqttAction, Requirement, Verified};
use daemon::tls::Kind;
use frontend::error::{Code, ResponseError, Result, require};
use frontend::now_ms;
use frontend::throttle::Throttle;
use frontend::users::MAX_USER_NAME;
use parking_lot::Mutex;
use protocol::signature::{Key, Secret};
use remoting::Caller;

use crate::peer::Peer;

/// The authorizer verifies signatures, not passwords, so a password is stored as its signature of this text.
const CHALLENGE: &[u8] = b"gantry-gateway";
const WRONG_LOGIN: &str = "wrong user name or password";
const NO_LOGIN: &str = "no user name was given.";
const PLAIN_PASSWORD: &str = "passwords are accepted only over TLS; use TLS or set allowPlainPasswords";

#[derive(Clone)]
pub struct Login {
    /// The connection, with the limits of its user.
    pub peer: Peer,
    /// Empty for an anonymous client.
    user: String,
    signature: [u8; 20],
    /// Saves an HMAC for each message.
    verified: Arc<Mutex<Option<Verified>>>,
}

impl Login {
    /// Logs in with a user and password, or anonymously.
    ///
    /// # Errors
    /// `Unauthorized` for wrong credentials, `Forbidden` for a password without TLS; other codes if no broker responds.
    pub async fn new(peer: &Peer, credentials: Option<(&str, &[u8])>) -> Result<Login> {
        let (user, password) =
            credentials.filter(|(user, _)| user.len() <= MAX_USER_NAME).unwrap_or_default();
        // No account has the empty password.
        let signature = Key::new(&Secret::new(str::from_utf8(password).unwrap_or(""))).mac(CHALLENGE);
        let mut login =
            Login { peer: peer.clone(), user: user.to_owned(), signature, verified: Arc::default() };
        let permissions = &peer.gateway.permissions;
        if permissions.are_enabled() {
            Box::pin(login.authenticate()).await?;
            if login.is_password_exposed() {
                peer.counters().record_rejection(
                    "plain_password",
                    format_args!("{} once ACLs are enforced: {PLAIN_PASSWORD}", peer.addr),
                );
            }
        }
        login.peer.caller = login.user().map(|user| Caller::User(user.into()));
        login.peer.bytes = login.peer.share(&peer.gateway.bytes).for_client();
        Ok(login)
    }

    /// Counts the connection for its user, and returns the user's throttle. Until then the connection can be evicted.
    ///
    /// # Errors
    /// `TooManyRequests` if the user has too many connections.
    pub fn admit(&self) -> Result<Throttle> {
        let throttle = self.throttle();
        self.peer.slot.log_in(self.peer.caller.as_ref(), &throttle).map(|()| throttle)
    }

    /// Replaces `throttle` if the user has got its first quota or lost its last one. Call it after [`Login::recheck`].
    pub fn refresh(&self, throttle: &mut Throttle) {
        let current = self.throttle();
        if current != *throttle {
            // A quota on connections rejects only new ones.
            let _ = self.peer.slot.log_in(self.peer.caller.as_ref(), &current);
            *throttle = current;
        }
    }

    /// Returns the user name if ACLs are enforced. Otherwise the name is unverified.
    pub fn user(&self) -> Option<&str> {
        self.peer.gateway.permissions.are_enforced().then_some(&self.user)
    }

    /// Returns how often a connection must call [`Login::recheck`], and [`Login::authorize`] for its subscriptions.
    pub fn recheck_interval(&self) -> Duration {
        self.peer.gateway.config.metadata_refresh / 2
    }

    /// Authenticates again. On error, the caller must close the connection.
    pub async fn recheck(&self) -> Result<()> {
        let gateway = &self.peer.gateway;
        if gateway.permissions.are_enforced() {
            Box::pin(self.authenticate()).await?;
        } else if gateway.permissions.are_enabled() && !self.user.is_empty() {
            Box::pin(gateway.permissions.load(&self.user)).await?;
        }
        Ok(())
    }

    /// Checks a permission against the cached ACL. Fails with `Forbidden`.
    pub fn authorize(&self, requirement: Requirement<'_>) -> Result<()> {
        self.check(|account| self.authorizer().authorize(account, &requirement, self.peer.source))
    }

    pub fn authorize_publish(&self, topic: &str) -> Result<()> {
        self.authorize(Requirement::topic(topic, Actions::PUB))
    }

    pub fn authorize_subscribe(&self, topic: &str) -> Result<()> {
        self.authorize(Requirement::topic(topic, Actions::SUB))
    }

    /// Checks the permission for an MQTT PUBLISH or a will. Fails with `Forbidden`.
    pub fn authorize_mqtt_publish(&self, name: &str, client_id: &str) -> Result<()> {
        self.authorize_mqtt(MqttAction::Publish(name), client_id)
    }

    /// Checks that the client may receive some of what a filter matches, so each message still needs
    /// [`Login::may_receive_mqtt`]. The filter has no `$share/NAME/` prefix. Fails with `Forbidden`.
    pub fn authorize_mqtt_subscribe(&self, filter: &str, client_id: &str) -> Result<()> {
        self.authorize_mqtt(MqttAction::Subscribe(filter), client_id)
    }

    /// Returns whether a message with this topic name may be delivered. Nothing is logged or counted.
    ///
    /// If the password is no longer accepted, the permissions from before apply until [`Login::recheck`] fails. Otherwise
    /// a persistent session would skip messages that its client may receive after it reconnects with the new password.
    pub fn may_receive_mqtt(&self, name: &str, client_id: &str) -> bool {
        if !self.peer.gateway.permissions.are_enforced() {
            return true;
        }
        let account = self.account().ok().or_else(|| Some(self.verified.lock().as_ref()?.account.clone()));
        // Only a login from before ACL enforcement has never had an account.
        account.is_none_or(|account| {
            self.authorizer().decide_mqtt(&account, client_id, MqttAction::Receive(name), self.peer.source)
                == Some(Decision::Allow)
        })
    }

    fn authorize_mqtt(&self, action: MqttAction<'_>, client_id: &str) -> Result<()> {
        self.check(|account| self.authorizer().authorize_mqtt(account, client_id, action, self.peer.source))
    }

    fn check(&self, authorize: impl FnOnce(&Account) -> Result<(), AccessDenied>) -> Result<()> {
        if !self.authorizer().is_on() {
            return Ok(());
        }
        // Authenticate again, since the login may predate ACL enforcement.
        match self.account().and_then(|account| authorize(&account)) {
            Err(denial) if self.is_enforced(&denial) => Err(ResponseError::new(Code::Forbidden, denial)),
            _ => Ok(()),
        }
    }

    fn account(&self) -> Result<Arc<Account>, AccessDenied> {
        let credentials = (self.user.as_str(), CHALLENGE, &self.signature[..]);
        self.authorizer().reauthenticate(&mut self.verified.lock(), credentials, now_ms).cloned()
    }

    fn authorizer(&self) -> &Authorizer {
        &self.peer.gateway.permissions.access.authorizer
    }

    async fn authenticate(&self) -> Result<()> {
        let permissions = &self.peer.gateway.permissions;
        require!(!self.is_password_exposed() || !permissions.are_enforced(), Forbidden, "{PLAIN_PASSWORD}");
        if !self.user.is_empty() {
            permissions.load(&self.user).await?;
        }
        match self.account() {
            // Only the audit log reveals whether the name or the password was wrong.
            Err(denial) if self.is_enforced(&denial) => {
                let hint = self.authorizer().credentials_hint().filter(|_| self.user.is_empty());
                let text = hint.map_or_else(|| WRONG_LOGIN.to_owned(), |hint| format!("{NO_LOGIN} {hint}"));
                Err(ResponseError::new(Code::Unauthorized, text))
            }
            _ => Ok(()),
        }
    }

    fn throttle(&self) -> Throttle {
        Throttle::of(self.authorizer().is_on().then(|| self.account().ok()).flatten().as_deref())
    }

    fn is_password_exposed(&self) -> bool {
        !self.user.is_empty()
            && self.peer.kind == Kind::Plain
            && !self.peer.gateway.config.allow_plain_passwords
    }

    fn is_enforced(&self, denial: &AccessDenied) -> bool {
        self.peer.gateway.permissions.access.on_denied(denial, self.peer.source, self.peer.protocol.label())
    }
}
