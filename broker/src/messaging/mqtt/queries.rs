//! The requests that only read the MQTT state: retained messages, records by location, sessions and totals.

use std::io;
use std::ops::Bound;

use protocol::binary::Binary;
use protocol::mqtt::names::{literal_prefix, matches};
use protocol::mqtt::{
    ListRetained, ListSessions, Location, RetainedPage, SessionKey, SessionPage, SessionSummary, Status,
};
use store::{Entry, ReadError};

use super::change::{Retained, Session};
use super::state::State;
use super::{MqttContext, journal, when_durable};
use crate::base::clock::{blocking, now_ms};
use crate::base::error::{Medium, ResponseError};
use crate::messaging::reads::by_offset;
use crate::messaging::response::HandlerResult;

/// Maximum number of items in a page.
const MAX_PAGE: usize = 1000;
/// A page of messages ends at this size.
const PAGE_BYTES: usize = 256 << 10;
/// How many names one request compares with its filter, while writes wait.
const MAX_SCANNED: usize = 10_000;

pub fn retained(
    context: &MqttContext,
    request: &ListRetained,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let (generation, (rows, next)) = context
        .mqtt
        .with_state(context, |generation, state| (generation, select_retained(state, request, now_ms())))?;

    let mut page = RetainedPage { messages: Vec::new(), next };
    let mut read = |row: &Retained| {
        let Some(entry) = journal::find_copy(&context.store, row.copy)? else { return Ok(()) };
        if request.before.is_none_or(|before| published_at(row, &entry) < before) {
            let location = Location { offset: entry.physical, size: entry.size };
            page.messages.extend(
                journal::read_intact(&context.store, &entry)?.map(|record| (location, record.into())),
            );
        }
        io::Result::Ok(())
    };

    if !rows.is_empty() {
        if !may_block {
            return Err(ResponseError::pending(Medium::Disk));
        }
        blocking(|| rows.iter().try_for_each(&mut read)).map_err(ResponseError::failed)?;
    }
    Ok(when_durable(context, generation, &page))
}

/// Returns the physical offset at which a retained message was published. `copy` is the entry of its current copy.
pub fn published_at(row: &Retained, copy: &Entry) -> u64 {
    row.published_at.unwrap_or(copy.physical + u64::from(copy.size))
}

/// Returns the retained messages after a name that begin as the filter does, and whether each matches it.
pub fn candidates<'a>(
    state: &'a State,
    filter: Option<&'a String>,
    after: &'a str,
) -> impl Iterator<Item = (&'a str, &'a Retained, bool)> {
    let prefix = filter.map_or("", |filter| literal_prefix(filter));
    let start = if after < prefix { Bound::Included(prefix) } else { Bound::Excluded(after) };
    let is_exact = filter.is_some_and(|filter| filter == prefix);

    let rows = state.retained.range::<str, _>((start, Bound::Unbounded));
    rows.take_while(move |(name, _)| if is_exact { ***name == *prefix } else { name.starts_with(prefix) })
        .map(move |(name, retained)| {
            (&**name, &*retained.row, filter.is_none_or(|filter| matches(filter, name)))
        })
}

fn select_retained(state: &State, request: &ListRetained, now_ms: i64) -> (Vec<Retained>, Option<String>) {
    let limit = (request.limit as usize).clamp(1, MAX_PAGE);
    let mut rows = Vec::new();
    let mut bytes = 0;

    let mut candidates = candidates(state, request.filter.as_ref(), &request.after).enumerate().peekable();
    while let Some((scanned, (name, row, is_match))) = candidates.next() {
        if is_match && row.expires_ms.is_none_or(|expires_ms| expires_ms > now_ms) {
            bytes += row.size as usize;
            rows.push(row.clone());
        }
        if rows.len() >= limit || bytes >= PAGE_BYTES || scanned >= MAX_SCANNED {
            return (rows, candidates.peek().map(|_| name.to_owned()));
        }
    }
    (rows, None)
}

/// Responds with the records of the first locations, as many as fit in a page.
pub fn fetch(
    context: &MqttContext,
    locations: Vec<Location>,
    may_block: bool,
) -> Result<HandlerResult, ResponseError> {
    let mut records = Vec::new();
    let mut bytes = 0;
    for location in locations.into_iter().take(MAX_PAGE) {
        let record = match by_offset::read_record(&context.store, location.offset, may_block) {
            Ok(record) => Some(record.into_boxed_slice()),
            // Retention has deleted it, or a master has lost the end of its log.
            Err(ReadError::Outside { .. }) => None,
            Err(ReadError::Io { source, .. }) if source.kind() == io::ErrorKind::Other => None,
            Err(e) => return Err(e.into()),
        };

        bytes += record.as_ref().map_or(0, |record| record.len());
        if bytes > PAGE_BYTES && !records.is_empty() {
            break;
        }
        records.push(record.filter(|record| record.len() == location.size as usize));
    }
    Ok(HandlerResult::bytes(records.to_bytes()))
}

pub fn sessions(state: &State, request: &ListSessions) -> SessionPage {
    let first = SessionKey { client_id: request.client_id_prefix.clone(), user: String::new() };
    let start = request
        .after
        .as_ref()
        .filter(|after| **after >= first)
        .map_or(Bound::Included(&first), Bound::Excluded);
    let ids = state.session_ids.range::<SessionKey, _>((start, Bound::Unbounded));
    let mut ids = ids.take_while(|(key, _)| key.client_id.starts_with(&first.client_id));

    let summarize = |(_, id): (_, &u64)| {
        let Session { key, presence, state, .. } = state.session(*id);
        SessionSummary {
            key: SessionKey::clone(key),
            is_connected: presence.connection.is_some(),
            changed_ms: presence.changed_ms,
            expiry_s: presence.expiry_s,
            subscriptions: state.subscriptions.len() as u32,
            in_flight: state.in_flight.len() as u32,
            will: presence.will.as_ref().map(|will| will.message.name.clone()),
        }
    };

    let sessions = ids.by_ref().take((request.limit as usize).clamp(1, MAX_PAGE)).map(summarize).collect();
    SessionPage { sessions, has_more: ids.next().is_some() }
}

pub fn status(state: &State) -> Status {
    Status {
        is_home: state.place.offset > 0,
        gateways: state.gateways.len() as u64,
        sessions: state.session_ids.len() as u64,
        connected: state.connections.len() as u64,
        session_bytes: state.usage.session_bytes.used() as u64,
        retained: state.retained.len() as u64,
        retained_bytes: state.usage.retained_bytes.used() as u64,
        shares: state.shares.len() as u64,
        topics: state.topics.iter().cloned().collect(),
    }
}
