//! The MQTT state of the home group, which is the result of applying the journal's changes. No I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use protocol::mqtt::{InFlight, Limits, Positions, SessionKey, Share, Subscription, Will};
use remoting::shares::Shares;

use super::change::{Change, ConnectionId, GatewayRow, Presence, Retained, Session};
use super::places::{Places, Rows};
use crate::base::wake::WakeHandle;
use crate::messaging::mqtt::places::{Place, RowKey};

/// Approximate memory of a session and of a retained message, besides their parts of variable size.
const SESSION_BYTES: usize = 512;
pub const RETAINED_BYTES: usize = 256;
/// Approximate memory of an unreleased packet identifier in its tree.
pub const UNRELEASED_BYTES: usize = 8;

/// Rows change only through [`State::apply`].
#[derive(Default)]
pub struct State {
    /// The place of the record whose changes are being applied, or else of the next one.
    pub place: Place,
    /// Whether a record has been appended since the replay.
    pub has_appended: bool,
    pub gateways: BTreeMap<u64, Gateway>,
    sessions: HashMap<u64, Placed<Session>>,
    pub session_ids: BTreeMap<Arc<SessionKey>, u64>,
    pub connections: BTreeMap<ConnectionId, u64>,
    /// Sessions without a connection, by [`Presence::due_ms`].
    pub due: BTreeSet<(i64, u64)>,
    pub next_session_id: u64,
    pub retained: BTreeMap<Box<str>, Placed<Retained>>,
    pub topics: BTreeSet<String>,
    /// Changes whenever a topic is added.
    pub topics_version: u64,
    pub share_groups: BTreeSet<String>,
    /// By user and filter: the shared subscription, and its number of sessions.
    pub shares: HashMap<(String, String), (Share, usize)>,
    /// Those of `share_groups` that gateways must delete. Not stored.
    pub unused_shares: Vec<String>,
    pub usage: Usage,
    /// Those of the last write, for the wills that no write causes. Not stored.
    pub limits: Option<Limits>,
    /// The places of the rows that are not [`Placed`]. They are few.
    other_places: HashMap<RowKey, Place>,
    places: Places,
}

/// A row and the place of its last `Put`. The row is boxed, because the slots of a map are about half empty.
pub struct Placed<T> {
    pub row: Box<T>,
    place: Place,
}

/// What each user holds of the limits.
#[derive(Default)]
pub struct Usage {
    pub sessions: Shares<String>,
    pub session_bytes: Shares<String>,
    pub retained_bytes: Shares<String>,
}

/// A gateway's row, and its lease, which a new master grants again.
#[derive(Default)]
pub struct Gateway {
    pub row: GatewayRow,
    pub silent_ms: u32,
    /// Connections whose sessions another connection waits for.
    pub contested: BTreeSet<u64>,
    /// Whether its next MQTT_LEASE must respond without waiting.
    pub has_news: bool,
    pub waker: Option<WakeHandle>,
}

impl State {
    pub fn session(&self, id: u64) -> &Session {
        &self.sessions[&id].row
    }

    pub fn find(&self, key: &SessionKey) -> Option<(u64, &Session)> {
        self.session_ids.get(key).map(|id| (*id, self.session(*id)))
    }

    pub fn sessions(&self) -> impl Iterator<Item = &Session> {
        self.sessions.values().map(|session| &*session.row)
    }

    /// Returns the row whose last `Put` is oldest.
    pub fn oldest_row(&mut self) -> Option<RowKey> {
        let mut places = std::mem::take(&mut self.places);
        let key = places.oldest_row(self);
        self.places = places;
        key
    }

    /// Returns the place at which a replay must begin.
    pub fn base(&self) -> Place {
        self.places.first().unwrap_or(self.place)
    }

    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Expect { .. } | Change::Nothing => {}

            Change::PutGateway { id, row } => {
                let gateway = self.gateways.entry(id).or_default();
                gateway.has_news |= !row.evicted.is_empty();
                gateway.row = row;
                self.on_put(RowKey::Gateway(id));
            }
            Change::RemoveGateway { id } => {
                self.gateways.remove(&id);
                self.on_removed(&RowKey::Gateway(id));
            }
            Change::BeginWrite { gateway, number } => self.edit_gateway(gateway, |gateway| {
                gateway.row.write = number;
                gateway.row.verdicts.clear();
            }),
            Change::AddVerdict { gateway, verdict } => {
                self.edit_gateway(gateway, |gateway| gateway.row.verdicts.push(verdict))
            }
            Change::AddEvicted { connection } => self.edit_gateway(connection.gateway, |gateway| {
                gateway.row.evicted.push(connection.number);
                gateway.has_news = true;
            }),
            Change::RemoveEvicted { connection } => self.edit_gateway(connection.gateway, |gateway| {
                gateway.row.evicted.retain(|number| *number != connection.number)
            }),

            Change::PutSession { id, row } => self.put_session(id, row),
            Change::RemoveSession { id } => self.remove_session(id),
            Change::SetPresence { id, presence } => self.set_presence(id, presence),
            Change::Subscribe { id, subscription } => {
                let filter = subscription.filter.clone();
                self.set_subscription(id, &filter, Some(*subscription));
            }
            Change::Unsubscribe { id, filter } => self.set_subscription(id, &filter, None),
            Change::AddUnreleased { id, packet_id } => self.edit_progress(id, |session| {
                session.state.unreleased.insert(packet_id);
            }),
            Change::Release { id, packet_id } => self.edit_progress(id, |session| {
                session.state.unreleased.remove(&packet_id);
            }),
            Change::Sent { id, delivery } => self.edit_progress(id, |session| {
                let InFlight { broker, location, is_from_retained, .. } = &delivery;
                if !is_from_retained {
                    session.state.positions.set(broker, location.offset.saturating_add(location.size.into()));
                }
                session.state.in_flight.push(delivery);
            }),
            Change::Received { id, packet_id } => self.edit_progress(id, |session| {
                let deliveries = session.state.in_flight.iter_mut();
                deliveries
                    .filter(|known| known.packet_id == packet_id)
                    .for_each(|known| known.is_received = true);
            }),
            Change::Completed { id, packet_id } => self.edit_progress(id, |session| {
                session.state.in_flight.retain(|known| known.packet_id != packet_id);
            }),
            Change::Advance { id, positions } => {
                self.edit_progress(id, |session| session.state.positions = positions)
            }

            Change::PutRetained { name, row } => {
                self.remove_retained(&name);
                self.usage.retained_bytes.add(row.user.clone(), row.size as usize);
                self.retained.insert(name.into(), Placed { row: Box::new(row), place: self.place });
                self.places.add(self.place);
            }
            Change::RemoveRetained { name } => self.remove_retained(&name),
            Change::PutTopic { topic } => {
                self.on_put(RowKey::Topic(topic.clone()));
                self.topics_version += u64::from(self.topics.insert(topic));
            }
            Change::RemoveTopic { topic } => {
                self.topics.remove(&topic);
                self.on_removed(&RowKey::Topic(topic));
            }
            Change::PutShare { group } => {
                self.on_put(RowKey::Share(group.clone()));
                self.share_groups.insert(group);
            }
            Change::RemoveShare { group } => {
                self.share_groups.remove(&group);
                self.unused_shares.retain(|unused| *unused != group);
                self.on_removed(&RowKey::Share(group));
            }
        }
    }

    fn edit_gateway(&mut self, id: u64, edit: impl FnOnce(&mut Gateway)) {
        self.gateways.get_mut(&id).map(edit);
    }

    fn put_session(&mut self, id: u64, session: Box<Session>) {
        self.remove_session(id);

        let user = &session.key.user;
        self.usage.sessions.add(user.clone(), 1);
        self.usage.session_bytes.add(user.clone(), session_bytes(&session));
        session.state.subscriptions.iter().for_each(|subscription| self.join_share(user, subscription));

        self.index_presence(id, &session.presence);
        self.session_ids.insert(session.key.clone(), id);
        self.sessions.insert(id, Placed { row: session, place: self.place });
        self.next_session_id = self.next_session_id.max(id + 1);
        self.places.add(self.place);
    }

    fn remove_session(&mut self, id: u64) {
        let Some(Placed { row: session, place }) = self.sessions.remove(&id) else { return };

        let user = &session.key.user;
        self.usage.sessions.remove(user, 1);
        self.usage.session_bytes.remove(user, session_bytes(&session));
        session.state.subscriptions.iter().for_each(|subscription| self.leave_share(user, subscription));

        self.unindex_presence(id, &session.presence);
        self.session_ids.remove(&session.key);
        self.places.remove(place);
    }

    fn set_presence(&mut self, id: u64, presence: Presence) {
        let Some(Placed { row: mut session, place }) = self.sessions.remove(&id) else { return };
        self.unindex_presence(id, &session.presence);
        self.index_presence(id, &presence);

        let [before, after] =
            [&session.presence, &presence].map(|presence| will_bytes(presence.will.as_deref()));
        self.usage.resize_session(&session.key.user, before, after);

        session.presence = presence;
        self.sessions.insert(id, Placed { row: session, place });
    }

    fn index_presence(&mut self, id: u64, presence: &Presence) {
        self.connections.extend(presence.connection.map(|connection| (connection, id)));
        self.due.extend(presence.due_ms().map(|due_ms| (due_ms, id)));
    }

    fn unindex_presence(&mut self, id: u64, presence: &Presence) {
        if let Some(connection) = presence.connection {
            self.connections.remove(&connection);
            self.edit_gateway(connection.gateway, |gateway| _ = gateway.contested.remove(&connection.number));
        }
        presence.due_ms().map(|due_ms| self.due.remove(&(due_ms, id)));
    }

    fn set_subscription(&mut self, id: u64, filter: &str, new: Option<Subscription>) {
        let Some(Placed { row: mut session, place }) = self.sessions.remove(&id) else { return };
        let user = &session.key.user;
        let all = &mut session.state.subscriptions;
        let found = all.binary_search_by(|known| known.filter.as_str().cmp(filter));
        let old = found.ok().map(|index| all.remove(index));

        let [before, after] = [&old, &new].map(|one| one.as_ref().map_or(0, subscription_bytes));
        self.usage.resize_session(user, before, after);
        old.iter().for_each(|old| self.leave_share(user, old));

        if let Some(new) = new {
            self.join_share(user, &new);
            // Most sessions have one or two subscriptions, for which the usual growth would double the memory.
            all.reserve_exact(usize::from(all.len() < 4));
            all.insert(found.unwrap_or_else(|index| index), new);
        }
        self.sessions.insert(id, Placed { row: session, place });
    }

    fn join_share(&mut self, user: &str, subscription: &Subscription) {
        if let Some(share) = &subscription.share {
            let key = (user.to_owned(), subscription.filter.clone());
            self.shares.entry(key).or_insert_with(|| (Share::clone(share), 0)).1 += 1;
        }
    }

    fn leave_share(&mut self, user: &str, subscription: &Subscription) {
        if subscription.share.is_some() {
            let key = (user.to_owned(), subscription.filter.clone());
            match self.shares.get_mut(&key) {
                Some((_, sessions @ 2..)) => *sessions -= 1,
                _ => _ = self.shares.remove(&key),
            }
        }
    }

    /// Changes the positions, deliveries or unreleased packet identifiers of a session.
    fn edit_progress(&mut self, id: u64, edit: impl FnOnce(&mut Session)) {
        let Some(Placed { row: session, .. }) = self.sessions.get_mut(&id) else { return };
        let before = progress_bytes(session);
        edit(session);
        if session.state.in_flight.is_empty() {
            session.state.in_flight = Vec::new();
        }
        self.usage.resize_session(&session.key.user, before, progress_bytes(session));
    }

    fn remove_retained(&mut self, name: &str) {
        if let Some(Placed { row, place }) = self.retained.remove(name) {
            self.usage.retained_bytes.remove(&row.user, row.size as usize);
            self.places.remove(place);
        }
    }

    fn on_put(&mut self, key: RowKey) {
        self.on_removed(&key);
        self.other_places.insert(key, self.place);
        self.places.add(self.place);
    }

    fn on_removed(&mut self, key: &RowKey) {
        if let Some(place) = self.other_places.remove(key) {
            self.places.remove(place);
        }
    }
}

impl Rows for State {
    fn place_of(&self, key: &RowKey) -> Option<Place> {
        match key {
            RowKey::Session(id) => self.sessions.get(id).map(|session| session.place),
            RowKey::Retained(name) => self.retained.get(name.as_str()).map(|retained| retained.place),
            other => self.other_places.get(other).copied(),
        }
    }

    fn up_to(&self, last: Place) -> Vec<(Place, RowKey)> {
        let sessions = self.sessions.iter().filter(|(_, session)| session.place <= last);
        let retained = self.retained.iter().filter(|(_, retained)| retained.place <= last);
        let others = self.other_places.iter().filter(|(_, place)| **place <= last);
        sessions
            .map(|(id, session)| (session.place, RowKey::Session(*id)))
            .chain(retained.map(|(name, retained)| (retained.place, RowKey::Retained(name.to_string()))))
            .chain(others.map(|(key, place)| (*place, key.clone())))
            .collect()
    }
}

impl Usage {
    fn resize_session(&mut self, user: &str, before: usize, after: usize) {
        match after.checked_sub(before) {
            Some(growth) => self.session_bytes.add(user.to_owned(), growth),
            None => self.session_bytes.remove(user, before - after),
        }
    }
}

/// Returns what a session counts against `mqttMaxSessionBytes`.
pub fn session_bytes(session: &Session) -> usize {
    let Session { key, login, presence, state } = session;
    SESSION_BYTES
        + 2 * (key.client_id.len() + key.user.len())
        + login.len()
        + will_bytes(presence.will.as_deref())
        + state.subscriptions.iter().map(subscription_bytes).sum::<usize>()
        + progress_bytes(session)
}

pub fn will_bytes(will: Option<&Will>) -> usize {
    will.map_or(0, |Will { message, .. }| {
        size_of::<Will>() + message.name.len() + message.properties.len() + message.body.len()
    })
}

pub fn subscription_bytes(subscription: &Subscription) -> usize {
    size_of::<Subscription>() + subscription.filter.len() + positions_bytes(&subscription.start)
}

fn progress_bytes(Session { state, .. }: &Session) -> usize {
    positions_bytes(&state.positions)
        + 2 * size_of::<InFlight>() * state.in_flight.len()
        + UNRELEASED_BYTES * state.unreleased.len()
}

fn positions_bytes(positions: &Positions) -> usize {
    positions.offsets.iter().map(|(broker, _)| size_of::<(String, u64)>() + broker.len()).sum()
}
