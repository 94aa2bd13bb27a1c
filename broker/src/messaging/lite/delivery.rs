//! Selects the messages for a lite pop: the next batch of each subscribed lite topic, round-robin. Batches are chosen
//! under the lock, read without it, and marked in flight under the lock again if nothing has changed in between.

use std::sync::Arc;

use protocol::frame::MAX_FRAME;
use protocol::message::{NewRecord, Record};
use protocol::properties::{self, names};
use protocol::requests::PopLiteMessage;
use store::Queue;
use tracing::warn;

use super::directory::{Directory, LiteTopic};
use super::group::Group;
use super::{Name, offsets, pointer, queue_name};
use crate::base::error::ResponseError;
use crate::catalog::state::Catalog;
use crate::log::writes::copy::encode_copy;
use crate::messaging::pop::response::after_attempts;
use crate::messaging::pop_state::queue_state::{PopParams, QueueState};

/// Messages of one lite topic.
pub(super) struct Batch {
    name: Name,
    pub topic: LiteTopic,
    /// The POP state at the time the offsets were chosen.
    queue_state: QueueState,
    offsets: Vec<u64>,
    /// Records of the leading offsets that fit the response. `None` for a message that retention has removed.
    records: Vec<Option<Vec<u8>>>,
}

impl Batch {
    /// Returns the size of the records that were read.
    pub fn bytes(&self) -> usize {
        self.records.iter().flatten().map(Vec::len).sum()
    }
}

/// Conditions that withhold messages from a pop and clear without another request.
#[derive(Default)]
pub(super) struct Blocked {
    /// When the first batch in flight becomes visible again, in ms since the Unix epoch.
    pub until_ms: Option<i64>,
    /// Slots whose next message is not confirmed yet, with its offset.
    pub unconfirmed: Vec<(Arc<Queue>, u64)>,
}

/// Chooses the offsets to read, and reports what blocks the other lite topics.
pub(super) fn choose(
    catalog: &Catalog,
    directory: &Directory,
    group: &mut Group,
    request: &PopLiteMessage,
    params: &PopParams<'_>,
) -> (Vec<Batch>, Blocked) {
    let mut batches = Vec::new();
    let mut blocked = Blocked::default();
    let mut done = Vec::new();

    let Some(client) = group.clients.get_mut(request.client_id.as_str()) else { return (batches, blocked) };
    client.popped_ms = params.now_ms;

    let mut remaining = request.max_msg_num as usize;
    for name in group.round_robin(&request.client_id) {
        if remaining == 0 {
            break;
        }
        if let Some(until_ms) =
            group.queue_states.get(name).and_then(|queue_state| invisible_until(queue_state, params))
        {
            blocked.until_ms = Some(blocked.until_ms.map_or(until_ms, |other| other.min(until_ms)));
            continue;
        }
        let Some(topic) = directory.get(&catalog.store, &request.topic, name) else {
            done.push(name.clone());
            continue;
        };

        let queue_state = queue_state_of(catalog, group, request, name, topic);
        let offer = queue_state.offer(params, remaining);
        let fresh = (queue_state.next()..topic.confirmed()).take(offer.max_new);
        let offsets: Vec<u64> = offer.redeliver.into_iter().chain(fresh).collect();

        if !offsets.is_empty() {
            remaining -= offsets.len();
            batches.push(Batch {
                name: name.clone(),
                topic: topic.clone(),
                queue_state,
                offsets,
                records: Vec::new(),
            });
        } else if queue_state.next() < topic.slot.next() {
            blocked.unconfirmed.push((topic.slot.clone(), queue_state.next()));
        } else {
            done.push(name.clone());
        }
    }

    let inbox = group.inbox(&request.client_id);
    done.iter().for_each(|name| _ = inbox.pending.remove(name));
    (batches, blocked)
}

/// Moves the round-robin position past a batch that is not delivered, so that its lite topic does not block the others.
pub(super) fn pass_over(group: &mut Group, request: &PopLiteMessage, batch: &Batch) {
    if group.clients.contains_key(request.client_id.as_str()) {
        group.inbox(&request.client_id).last = batch.name.clone();
    }
}

/// Reads as many of the chosen messages as fit a response, at least one.
///
/// # Errors
/// The first message cannot be read. A later read error only shortens the response. Unless `wait` is set, the
/// result is pending if any message is not in memory.
pub(super) fn read(catalog: &Catalog, batches: &mut [Batch], wait: bool) -> Result<(), ResponseError> {
    let mut bytes = 0;
    let max_bytes = catalog.config.max_pull_bytes.min(MAX_FRAME / 2);
    for batch in batches {
        for offset in &batch.offsets {
            let record = match read_message(catalog, &batch.topic, *offset, wait) {
                Err(error) if bytes > 0 && error.pending.is_none() => {
                    warn!(lite_topic = &*batch.name, "pop: {}", error.remark);
                    return Ok(());
                }
                read => read?,
            };

            let size = record.as_ref().map_or(0, Vec::len);
            if bytes > 0 && bytes + size > max_bytes {
                return Ok(());
            }
            bytes += size;
            batch.records.push(record);
        }
    }
    Ok(())
}

/// Marks the messages that were read as in flight. Returns their records and their numbers of earlier deliveries.
pub(super) fn mark_in_flight(
    catalog: &Catalog,
    directory: &Directory,
    group: &mut Group,
    request: &PopLiteMessage,
    params: &PopParams<'_>,
    batches: Vec<Batch>,
) -> (Vec<u8>, Vec<i32>) {
    let mut body = Vec::new();
    let mut attempts = Vec::new();

    for Batch { name, topic, mut queue_state, offsets, records } in batches {
        let is_same = |now: &LiteTopic| (now.slot.uid, now.base) == (topic.slot.uid, topic.base);
        let is_unchanged = directory.get(&catalog.store, &request.topic, &name).is_some_and(is_same)
            && group.is_subscribed(&request.client_id, &name)
            && queue_state_of(catalog, group, request, &name, &topic) == queue_state;
        let Some(last) = offsets[..records.len()].last().filter(|_| is_unchanged) else { continue };

        let mut found = Vec::new();
        for (offset, record) in offsets.iter().zip(records) {
            match record {
                Some(record) => {
                    found.push(*offset);
                    body.extend(record);
                }
                None => queue_state.complete(*offset),
            }
        }

        attempts.extend(queue_state.mark_in_flight(params, &found, last + 1));
        offsets::commit(catalog, &request.consumer_group, &topic, queue_state.committed());
        group.inbox(&request.client_id).last = name.clone();
        match queue_state.in_flight() {
            0 => group.queue_states.remove(&name),
            _ => group.queue_states.insert(name, queue_state),
        };
    }

    if let Some(client) = group.clients.get_mut(request.client_id.as_str()).filter(|_| !body.is_empty()) {
        client.consumed_ms = params.now_ms;
    }
    (body, attempts)
}

fn invisible_until(queue_state: &QueueState, params: &PopParams<'_>) -> Option<i64> {
    let until_ms = queue_state.invisible().map(|(_, inflight)| inflight.until_ms).max()?;
    (until_ms > params.now_ms && !queue_state.is_repeated_by(params)).then_some(until_ms)
}

fn queue_state_of(
    catalog: &Catalog,
    group: &Group,
    request: &PopLiteMessage,
    name: &str,
    topic: &LiteTopic,
) -> QueueState {
    let idle = || QueueState::new(offsets::position(catalog, &request.consumer_group, topic));
    let mut queue_state = group.queue_states.get(name).cloned().unwrap_or_else(idle);
    queue_state.skip_to(topic.first());
    queue_state
}

fn read_message(
    catalog: &Catalog,
    topic: &LiteTopic,
    offset: u64,
    wait: bool,
) -> Result<Option<Vec<u8>>, ResponseError> {
    let Some((pointer, _)) = pointer::read(&catalog.store, &topic.slot, offset, wait)? else {
        return Ok(None);
    };
    pointer::with_record(&catalog.store, pointer.at, wait, |record| {
        encode(record, &pointer.name, topic.client_offset(offset))
    })
}

/// Returns a record with the two properties from which clients build its handle.
fn encode(record: &Record<'_>, name: &str, offset: i64) -> Vec<u8> {
    let text = properties::with(record.properties, names::MULTI_DISPATCH, &queue_name(record.topic, name));
    let text = properties::with(&text, names::MULTI_QUEUE_OFFSET, &offset.to_string());
    let copy = NewRecord { properties: &text, ..after_attempts(record, 0) };
    let mut bytes = Vec::new();
    encode_copy(&copy, record, &mut bytes);
    bytes
}
