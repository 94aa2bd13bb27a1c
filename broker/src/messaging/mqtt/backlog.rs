//! What persistent sessions have yet to read of a broker group's log.
//!
//! A session needs the log from its first unread message in a topic that it may receive from. Comparing that message
//! with its filters would take a read of the log per session.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::mqtt::names::{DEFAULT_TOPIC, PUBLISHED_TOPICS, has_root_wildcard, split_share, topic_of};
use protocol::mqtt::{Backlog, IN_FLIGHT, ReadFrom, SessionKey, Truncations};
use store::Store;

use super::change::Session;
use super::state::State;
use crate::base::error::ResponseError;
use crate::log::cursor::{first_entry, first_physical_since};

/// Where the slowest session will read a topic. A topic can have two: one with an offset, and one with a time.
pub struct Cursor {
    /// Or another entry of a [`Backlog`].
    pub topic: String,
    pub from: ReadFrom,
    pub session: Arc<SessionKey>,
}

/// Returns the entries of a [`Backlog`]. A shared subscription has consumer offsets instead of a position, and is listed
/// as `TOPIC@GROUP`.
pub fn of_named_topics(state: &State, broker: &str, truncations: &Truncations) -> Vec<Cursor> {
    let mut slowest = Slowest::default();
    for session in state.sessions() {
        slowest.add_session(session, broker, truncations, topic_of);

        for subscription in &session.state.subscriptions {
            if let Some(share) = &subscription.share
                && let Some(topic) =
                    split_share(&subscription.filter).and_then(|(_, filter)| topic_of(filter))
            {
                let entry = format!("{topic}@{}", share.group).into();
                slowest.add(entry, ReadFrom::Time { ms: share.since_ms }, &session.key);
            }
        }
    }
    slowest.cursors()
}

/// Returns the cursors in the home group. Only it has the default topic, and serves filters with a root wildcard.
pub fn of_home_group(state: &State, broker: &str, truncations: &Truncations) -> Vec<Cursor> {
    let mut slowest = Slowest::default();
    for session in state.sessions() {
        slowest.add_session(session, broker, truncations, |filter| {
            if has_root_wildcard(filter) { Some(PUBLISHED_TOPICS.into()) } else { topic_of(filter) }
        });
        // Any name is stored there while its topic does not exist.
        slowest.add_session(session, broker, truncations, |_| Some(DEFAULT_TOPIC.into()));
    }

    let mut cursors = slowest.cursors();
    let wildcards = Vec::from_iter(cursors.extract_if(.., |cursor| cursor.topic == PUBLISHED_TOPICS));
    for Cursor { from, session, .. } in wildcards {
        let cursor_in = |topic: &String| Cursor { topic: topic.clone(), from, session: session.clone() };
        cursors.extend(state.topics.iter().map(cursor_in));
    }
    cursors
}

/// Returns cursors without their sessions.
pub fn listed(cursors: Vec<Cursor>) -> Backlog {
    cursors.into_iter().map(|cursor| (cursor.topic, cursor.from)).collect()
}

/// Returns the physical offset of the first record that a cursor will read. Blocks on disk I/O.
pub fn first_record(store: &Store, topic: &str, from: ReadFrom) -> Result<Option<u64>, ResponseError> {
    match from {
        ReadFrom::End => Ok(None),
        ReadFrom::Time { ms } => first_physical_since(store, &store.queues_of(topic), ms),
        ReadFrom::Offset { offset } if topic == IN_FLIGHT => Ok(Some(offset)),
        ReadFrom::Offset { offset } => {
            let mut first = None;
            for queue in store.queues_of(topic) {
                let entry = first_entry(&queue, queue.offset_at(offset)).map_err(ResponseError::failed)?;
                first = entry.map(|entry| entry.physical).into_iter().chain(first).min();
            }
            Ok(first)
        }
    }
}

/// The lowest place of each topic, and its session. Of equal ones, the first key wins, so that reports do not alternate.
#[derive(Default)]
struct Slowest<'s> {
    offsets: BTreeMap<Cow<'s, str>, (u64, &'s Arc<SessionKey>)>,
    times: BTreeMap<Cow<'s, str>, (i64, &'s Arc<SessionKey>)>,
}

impl<'s> Slowest<'s> {
    /// Adds a session's deliveries in flight, and its place for the topic of each unshared filter.
    fn add_session(
        &mut self,
        Session { key, state, .. }: &'s Session,
        broker: &str,
        truncations: &Truncations,
        topic_of_filter: impl Fn(&'s str) -> Option<Cow<'s, str>>,
    ) {
        let deliveries = state.in_flight.iter().filter(|it| it.broker == broker && !it.is_received);
        let in_flight = deliveries.map(|delivery| delivery.location.offset).min();
        if let Some(offset) = in_flight {
            self.add(IN_FLIGHT.into(), ReadFrom::Offset { offset }, key);
        }

        // A drain looks only at topics, and must wait for deliveries in flight too.
        let offset = state.positions.valid_offset(broker, truncations).into_iter().chain(in_flight).min();
        let since = ReadFrom::Time { ms: state.positions.since_ms };
        let from = offset.map_or(since, |offset| ReadFrom::Offset { offset });

        let unshared = state.subscriptions.iter().filter(|subscription| subscription.share.is_none());
        for topic in unshared.filter_map(|subscription| topic_of_filter(&subscription.filter)) {
            self.add(topic, from, key);
        }
    }

    fn add(&mut self, topic: Cow<'s, str>, from: ReadFrom, key: &'s Arc<SessionKey>) {
        match from {
            ReadFrom::Offset { offset } => keep_lower(&mut self.offsets, topic, (offset, key)),
            ReadFrom::Time { ms } => keep_lower(&mut self.times, topic, (ms, key)),
            ReadFrom::End => {}
        }
    }

    fn cursors(self) -> Vec<Cursor> {
        let offsets =
            self.offsets.into_iter().map(|(topic, (offset, key))| (topic, ReadFrom::Offset { offset }, key));
        let times = self.times.into_iter().map(|(topic, (ms, key))| (topic, ReadFrom::Time { ms }, key));

        let all = offsets.chain(times);
        all.map(|(topic, from, key)| Cursor { topic: topic.into_owned(), from, session: key.clone() })
            .collect()
    }
}

fn keep_lower<K: Ord, V: Ord + Copy>(map: &mut BTreeMap<K, V>, key: K, value: V) {
    map.entry(key).and_modify(|lowest| *lowest = value.min(*lowest)).or_insert(value);
}
