//! Turns writes, timeouts and deletions into changes and messages, and applies the changes. No I/O.
//!
//! An append can be torn after any record. So a message is expected *before* the changes that depend on it, and the
//! changes between two expectations leave the state consistent.

use std::sync::Arc;

use protocol::binary::Binary;
use protocol::mqtt::names::{SHARE_GROUP_PREFIX, property, split_share};
use protocol::mqtt::{
    Action, Connect, Entry, Limits, MAX_IN_FLIGHT, MAX_SESSION_BYTES, MAX_SHARES, Message, Positions,
    SessionKey, SessionState, Share, Subscription, Verdict, Will, WriteHeader,
};
use protocol::properties::{self, MAX_PROPERTIES, names};
use remoting::shares::{self, Shares};
use store::Queue;

use super::change::{Change, ConnectionId, GatewayRow, Presence, Retained, Session};
use super::renamed;
use super::state::{RETAINED_BYTES, State, UNRELEASED_BYTES, session_bytes, subscription_bytes, will_bytes};

/// Maximum number of gateways with a lease.
const MAX_GATEWAYS: usize = 4096;
/// Unreleased packet identifiers that a session may have even when `mqttMaxSessionBytes` is reached.
const GUARANTEED_UNRELEASED: usize = 1024;
/// Bytes of a record's properties that are reserved for the broker.
const PROPERTIES_HEADROOM: usize = 512;
/// How many characters of a share name appear in the name of its consumer group.
const SHARE_NAME_CHARS: usize = 64;

/// The queues that store messages.
pub trait Router {
    /// Returns the queue for a topic name, or `None` if its topic accepts no messages.
    fn queue(&mut self, name: &str) -> Option<Arc<Queue>>;
    /// Returns the queue of the default topic for a name.
    fn default_queue(&mut self, name: &str) -> Option<Arc<Queue>>;
}

/// One append to the log in the making.
pub struct Decision<'a> {
    pub state: &'a mut State,
    pub router: &'a mut dyn Router,
    pub broker_name: &'a str,
    pub now_ms: i64,
    pub max_body: usize,
    /// Whether clients may publish. Wills are stored regardless.
    pub accepts_messages: bool,
    /// The offset that the next copy of a retained message gets.
    pub next_copy: u64,
    pub output: Output,
}

#[derive(Default)]
pub struct Output {
    /// The encoded changes.
    pub changes: Vec<u8>,
    /// The records that follow the journal's, in order.
    pub records: Vec<(Target, Message)>,
    /// Their approximate size.
    pub record_bytes: usize,
    pub wills: u64,
    /// Topic names of wills for which there was no queue.
    pub lost_wills: Vec<String>,
}

pub enum Target {
    Queue(Arc<Queue>),
    /// The journal's queue of copies of retained messages.
    Copy {
        published_ms: i64,
    },
}

/// Returns the value by which [`Change::Expect`] identifies a record.
pub fn key_of(properties: &str) -> u32 {
    crc32fast::hash(properties::get(properties, names::UNIQ_KEY).unwrap_or("").as_bytes())
}

impl Decision<'_> {
    pub fn change(&mut self, change: Change) {
        change.put(&mut self.output.changes);
        self.state.apply(change);
    }

    /// Applies the entries of a write that have not been applied yet, and returns the verdicts of all.
    pub fn write(&mut self, header: WriteHeader, entries: Vec<Entry>) -> Result<Vec<Verdict>, String> {
        let id = header.gateway;
        let number = header.number;
        let count = entries.len();

        if number == 1 && !self.state.gateways.contains_key(&id) {
            if self.state.gateways.len() >= MAX_GATEWAYS {
                return Err(format!("{MAX_GATEWAYS} gateways already hold a lease"));
            }
            let row = GatewayRow { lease_ms: header.lease_ms, ..GatewayRow::default() };
            self.change(Change::PutGateway { id, row });
        }

        match self.state.gateways.get(&id).map(|gateway| gateway.row.write) {
            Some(last) if number < last => return Err(format!("write {number} arrived after write {last}")),
            Some(last) if number == last => {}
            Some(last) if number == last + 1 => self.change(Change::BeginWrite { gateway: id, number }),
            // A failover has lost confirmed writes, so the gateway and the journal disagree about its connections.
            Some(_) => self.change(Change::RemoveGateway { id }),
            None => {}
        }

        let Some(gateway) = self.state.gateways.get_mut(&id) else {
            return Ok(vec![Verdict::LeaseExpired; count]);
        };
        gateway.silent_ms = 0;
        self.state.limits = Some(header.limits);

        for Entry { connection, action } in entries.into_iter().skip(gateway.row.verdicts.len()) {
            let connection = ConnectionId { gateway: id, number: connection };
            let verdict =
                self.entry(connection, action, &header.limits).unwrap_or_else(|rejection| rejection);
            self.change(Change::AddVerdict { gateway: id, verdict });
        }
        Ok(self.state.gateways[&id].row.verdicts.clone())
    }

    /// Ends a session's connection, which its gateway has not reported as closed.
    pub fn evict(&mut self, id: u64) {
        let Some(connection) = self.state.session(id).presence.connection else { return };
        self.disconnect(id, true, None);
        self.change(Change::AddEvicted { connection });
    }

    /// Publishes the will of a session without a connection, and ends the session if it has expired.
    pub fn on_due(&mut self, id: u64) {
        let presence = self.state.session(id).presence.clone();
        if presence.expires_ms() <= self.now_ms {
            return self.end_session(id);
        }
        self.publish_will(id);
        self.change(Change::SetPresence { id, presence: Presence { will: None, ..presence } });
    }

    /// Deletes a session, with or without a connection. Returns whether it existed.
    pub fn delete_session(&mut self, key: &SessionKey) -> bool {
        let Some((id, _)) = self.state.find(key) else { return false };
        self.evict(id);
        if self.state.find(key).is_some() {
            self.end_session(id);
        }
        true
    }

    /// Adds a copy of a retained message to the append, and returns its queue offset.
    pub fn copy(&mut self, message: Message, published_ms: i64) -> u64 {
        self.push(Target::Copy { published_ms }, message);
        self.next_copy += 1;
        self.next_copy - 1
    }

    fn entry(
        &mut self,
        connection: ConnectionId,
        action: Action,
        limits: &Limits,
    ) -> Result<Verdict, Verdict> {
        let attached = self.state.connections.get(&connection).copied().ok_or(Verdict::Fenced);
        match action {
            Action::Connect { request } if attached.is_err() => {
                return self.connect(connection, *request, limits);
            }
            Action::Connect { .. } => return Err(Verdict::Fenced),
            Action::Disconnect { publish_will, expiry_s } => match attached {
                Ok(id) => self.disconnect(id, publish_will, expiry_s),
                Err(_) => self.change(Change::RemoveEvicted { connection }),
            },
            Action::Publish { message, packet_id } => self.publish(attached?, message, packet_id, limits)?,
            Action::Release { packet_id } => self.change(Change::Release { id: attached?, packet_id }),
            Action::Subscribe { subscription } => return self.subscribe(attached?, subscription, limits),
            Action::Unsubscribe { filter } => self.change(Change::Unsubscribe { id: attached?, filter }),
            Action::Sent { delivery } => {
                let id = attached?;
                if self.state.session(id).state.in_flight.len() >= MAX_IN_FLIGHT {
                    return Err(Verdict::SessionsFull);
                }
                self.change(Change::Sent { id, delivery });
            }
            Action::Received { packet_id } => self.change(Change::Received { id: attached?, packet_id }),
            Action::Completed { packet_id } => self.change(Change::Completed { id: attached?, packet_id }),
            Action::Advance { positions } => self.change(Change::Advance { id: attached?, positions }),
            Action::Vacate { key, force } => {
                if let Some((id, _)) = self.state.find(&key) {
                    self.take_over(id, force)?;
                }
            }
            Action::ForgetShare { group } => self.change(Change::RemoveShare { group }),
        }
        Ok(Verdict::Done)
    }

    fn connect(
        &mut self,
        connection: ConnectionId,
        request: Connect,
        limits: &Limits,
    ) -> Result<Verdict, Verdict> {
        let Connect { key, login, clean_start, expiry_s, will, force } = request;
        if let Some(will) = &will {
            self.check_size(&will.message)?;
        }

        let presence = Presence { connection: Some(connection), changed_ms: self.now_ms, expiry_s, will };
        let positions = Positions { offsets: Vec::new(), since_ms: self.now_ms };
        let new = Session {
            key: key.into(),
            login,
            presence,
            state: SessionState { positions, ..SessionState::default() },
        };

        if let Some(old) = self.find_predecessor(&new) {
            let is_resumed = !clean_start && self.state.session(old).presence.expiry_s > 0;
            let growth = if is_resumed {
                will_bytes(new.presence.will.as_deref())
                    .saturating_sub(will_bytes(self.state.session(old).presence.will.as_deref()))
            } else {
                session_bytes(&new).saturating_sub(session_bytes(self.state.session(old)))
            };
            self.check_session_growth(&new.key.user, growth, limits)?;
            self.take_over(old, force)?;
        } else {
            check_share(
                &self.state.usage.sessions,
                &new.key.user,
                1,
                limits.sessions,
                Verdict::TooManySessions,
            )?;
            self.check_session_growth(&new.key.user, session_bytes(&new), limits)?;
        }

        if let Some(id) = self.find_predecessor(&new) {
            let old = self.state.session(id);
            if clean_start || old.presence.expires_ms() <= self.now_ms {
                self.end_session(id);
            } else {
                self.resume(id, new);
                return Ok(Verdict::Connected { is_resumed: true });
            }
        }

        self.change(Change::PutSession { id: self.state.next_session_id, row: Box::new(new) });
        Ok(Verdict::Connected { is_resumed: false })
    }

    /// Returns the session with the same key, or the one that the same user had before access control was enforced.
    fn find_predecessor(&self, new: &Session) -> Option<u64> {
        let unverified = || {
            let key = SessionKey { client_id: new.key.client_id.clone(), user: String::new() };
            self.state.find(&key).filter(|(_, old)| old.login == new.key.user)
        };
        self.state.find(&new.key).or_else(unverified).map(|(id, _)| id)
    }

    /// Ends the connection of a session, or asks its gateway to do so.
    fn take_over(&mut self, id: u64, force: bool) -> Result<(), Verdict> {
        let Some(connection) = self.state.session(id).presence.connection else { return Ok(()) };
        match self.state.gateways.get_mut(&connection.gateway) {
            Some(gateway) if !force => {
                gateway.has_news |= gateway.contested.insert(connection.number);
                Err(Verdict::Busy)
            }
            _ => {
                self.evict(id);
                Ok(())
            }
        }
    }

    fn resume(&mut self, id: u64, new: Session) {
        // The maintenance task may not have seen yet that the will's delay is over.
        if self.state.session(id).presence.due_ms().is_some_and(|due_ms| due_ms <= self.now_ms) {
            self.publish_will(id);
        }

        let old = self.state.session(id);
        let adapted = renamed::adapt(&old.state, self.broker_name);
        if adapted.is_none() && (&old.key, &old.login) == (&new.key, &new.login) {
            self.change(Change::SetPresence { id, presence: new.presence });
        } else {
            let row = Box::new(Session { state: adapted.unwrap_or_else(|| old.state.clone()), ..new });
            self.change(Change::PutSession { id, row });
        }
    }

    fn disconnect(&mut self, id: u64, publish_will: bool, expiry_s: Option<u32>) {
        let presence = &self.state.session(id).presence;
        let expiry_s = expiry_s.unwrap_or(presence.expiry_s);
        let is_delayed = |will: &&Will| publish_will && will.delay_s.min(expiry_s) > 0;
        let will = presence.will.as_deref().filter(is_delayed).cloned().map(Box::new);

        if publish_will && will.is_none() {
            self.publish_will(id);
        }

        let presence = Presence { connection: None, changed_ms: self.now_ms, expiry_s, will };
        self.change(if expiry_s == 0 {
            Change::RemoveSession { id }
        } else {
            Change::SetPresence { id, presence }
        });
    }

    fn end_session(&mut self, id: u64) {
        self.publish_will(id);
        self.change(Change::RemoveSession { id });
    }

    /// Stores a session's will. The caller's next change must remove it from the session.
    fn publish_will(&mut self, id: u64) {
        let session = self.state.session(id);
        let Some(Will { mut message, expiry_s, .. }) = session.presence.will.as_deref().cloned() else {
            return;
        };

        let user = session.key.user.clone();
        if let Some(seconds) = expiry_s {
            let expires_ms = self.now_ms + i64::from(seconds) * 1000;
            properties::push(&mut message.properties, property::EXPIRES, &expires_ms.to_string());
        }

        // Nobody could be told of a rejection, and subscribers also read the default topic.
        match self.router.queue(&message.name).or_else(|| self.router.default_queue(&message.name)) {
            Some(queue) => {
                self.output.wills += 1;
                let limits = self.state.limits.filter(|_| message.retain);
                // Without room, the name's old message is deleted, because it would contradict the will.
                let has_room =
                    limits.is_none_or(|limits| self.check_retained(&message, &user, &limits).is_ok());
                self.store(queue, message, has_room.then_some(user));
            }
            None => self.output.lost_wills.push(message.name),
        }
    }

    fn publish(
        &mut self,
        id: u64,
        message: Message,
        packet_id: Option<u16>,
        limits: &Limits,
    ) -> Result<(), Verdict> {
        let session = self.state.session(id);
        if let Some(packet_id) = packet_id {
            if session.state.unreleased.contains(&packet_id) {
                return Ok(());
            }
            if session.state.unreleased.len() >= GUARANTEED_UNRELEASED {
                self.check_session_growth(&session.key.user, UNRELEASED_BYTES, limits)?;
            }
        }

        if !self.accepts_messages {
            return Err(Verdict::Unavailable);
        }
        self.check_size(&message)?;

        let mut user = String::new();
        if message.retain && !message.body.is_empty() {
            user.clone_from(&session.key.user);
            self.check_retained(&message, &user, limits)?;
        }

        let queue = self.router.queue(&message.name).ok_or(Verdict::NotWritable)?;
        self.store(queue, message, Some(user));
        if let Some(packet_id) = packet_id {
            self.change(Change::AddUnreleased { id, packet_id });
        }
        Ok(())
    }

    /// Adds a message to the append. If it is retained, it counts for `owner`; without one, it only deletes the old one.
    fn store(&mut self, queue: Arc<Queue>, message: Message, owner: Option<String>) {
        if !self.state.topics.contains(&*queue.topic) {
            self.change(Change::PutTopic { topic: queue.topic.to_string() });
        }

        let retained = message.retain.then(|| {
            let name = message.name.clone();
            let Some(user) = owner.filter(|_| !message.body.is_empty()) else {
                return Change::RemoveRetained { name };
            };
            let expires_ms =
                properties::get(&message.properties, property::EXPIRES).and_then(|ms| ms.parse().ok());
            let size = retained_bytes(&message) as u32;
            let copy = self.copy(message.clone(), self.now_ms);
            Change::PutRetained { name, row: Retained { copy, size, user, expires_ms, published_at: None } }
        });

        self.push(Target::Queue(queue), message);
        retained.into_iter().for_each(|change| self.change(change));
    }

    fn push(&mut self, target: Target, message: Message) {
        self.change(Change::Expect { key: key_of(&message.properties) });
        self.output.record_bytes += message.body.len() + message.properties.len();
        self.output.records.push((target, message));
    }

    fn subscribe(
        &mut self,
        id: u64,
        mut subscription: Box<Subscription>,
        limits: &Limits,
    ) -> Result<Verdict, Verdict> {
        let session = self.state.session(id);
        let user = session.key.user.clone();
        let known = &session.state.subscriptions;
        if known.binary_search_by(|known| known.filter.cmp(&subscription.filter)).is_err() {
            let growth = subscription_bytes(&subscription);
            if session_bytes(session) + growth > MAX_SESSION_BYTES {
                return Err(Verdict::SessionsFull);
            }
            self.check_session_growth(&user, growth, limits)?;
        }

        subscription.share = match split_share(&subscription.filter) {
            Some((name, _)) => Some(Box::new(self.share(user, &subscription.filter, name)?)),
            None => None,
        };

        let verdict =
            subscription.share.clone().map_or(Verdict::Done, |share| Verdict::Shared { share: *share });
        self.change(Change::Subscribe { id, subscription });
        Ok(verdict)
    }

    /// Returns the share of a user and a filter, and creates it if no session has it.
    fn share(&mut self, user: String, filter: &str, name: &str) -> Result<Share, Verdict> {
        if let Some((share, _)) = self.state.shares.get(&(user, filter.to_owned())) {
            return Ok(share.clone());
        }
        if self.state.share_groups.len() >= MAX_SHARES {
            return Err(Verdict::TooManySessions);
        }

        let legal = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
        let name: String = name.chars().map(legal).take(SHARE_NAME_CHARS).collect();
        // The place in the journal makes the name unique, so a deletion never hits a newer subscription's group.
        let group =
            format!("{SHARE_GROUP_PREFIX}{name}-{}-{}", self.state.place.offset, self.output.changes.len());
        self.change(Change::PutShare { group: group.clone() });
        Ok(Share { group, since_ms: self.now_ms })
    }

    fn check_size(&self, message: &Message) -> Result<(), Verdict> {
        let fits = message.body.len() <= self.max_body
            && message.properties.len() <= MAX_PROPERTIES - PROPERTIES_HEADROOM
            && !message.properties.ends_with('\0');
        if fits { Ok(()) } else { Err(Verdict::TooLarge) }
    }

    fn check_retained(&self, message: &Message, user: &str, limits: &Limits) -> Result<(), Verdict> {
        let replaced = self.state.retained.get(&*message.name).map_or(0, |old| old.row.size as usize);
        let growth = retained_bytes(message).saturating_sub(replaced);
        check_share(
            &self.state.usage.retained_bytes,
            user,
            growth,
            limits.retained_bytes,
            Verdict::RetainedFull,
        )
    }

    fn check_session_growth(&self, user: &str, growth: usize, limits: &Limits) -> Result<(), Verdict> {
        check_share(
            &self.state.usage.session_bytes,
            user,
            growth,
            limits.session_bytes,
            Verdict::SessionsFull,
        )
    }
}

fn retained_bytes(message: &Message) -> usize {
    RETAINED_BYTES + message.name.len() + message.properties.len() + message.body.len()
}

/// Checks that a user may take `amount` more of a limit. Without access control there is one user, who may take all.
fn check_share(
    usage: &Shares<String>,
    user: &str,
    amount: usize,
    limit: u64,
    full: Verdict,
) -> Result<(), Verdict> {
    let held = || (!user.is_empty()).then(|| usage.held(user));
    shares::decide(limit as usize, usage.used(), held, amount).map_err(|_| full)
}
