//! Selects the messages for a lite pop: the next batch of each subscribed lite topic, round-robin. Batches are chosen
//! under the lock, read without it, and marked in flight under the lock again if nothing has changed in between.

use std::sync::Arc;

use protocol::frame::MAX_FRAME;
use protocol::message::{self, NewRecord, Record};
use protocol::properties::{self, names};
use protocol::requests::PopLiteMessage;
use store::Queue;
use tracing::warn;

use super::directory::{Directory, LiteTopic};
use super::group::Group;
use super::{Name, offsets, pointer, queue_name};
use crate::broker::Broker;
use crate::pop::haul::after_attempts;
use crate::pop::share::{Share, Taker};
use crate::refusal::Refusal;

/// Messages of one lite topic.
pub(super) struct Batch {
    name: Name,
    topic: LiteTopic,
    /// The POP state at the time the offsets were chosen.
    share: Share,
    offsets: Vec<u64>,
    /// Records of the leading offsets that fit the response. `None` for a message that retention has removed.
    records: Vec<Option<Vec<u8>>>,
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
    broker: &Broker,
    directory: &Directory,
    group: &mut Group,
    request: &PopLiteMessage,
    taker: &Taker<'_>,
) -> (Vec<Batch>, Blocked) {
    let (mut batches, mut blocked, mut done) = (Vec::new(), Blocked::default(), Vec::new());
    let Some(client) = group.clients.get_mut(request.client_id.as_str()) else { return (batches, blocked) };
    client.popped_ms = taker.now_ms;
    let mut room = request.max_msg_num as usize;
    for name in group.in_turn(&request.client_id) {
        if room == 0 {
            break;
        }
        if let Some(until_ms) = group.shares.get(name).and_then(|share| invisible_until(share, taker)) {
            blocked.until_ms = Some(blocked.until_ms.map_or(until_ms, |other| other.min(until_ms)));
            continue;
        }
        let Some(topic) = directory.get(&broker.store, &request.topic, name) else {
            done.push(name.clone());
            continue;
        };
        let share = share_of(broker, group, request, name, topic);
        let offer = share.offer(taker, room);
        let fresh = (share.next()..topic.confirmed()).take(offer.fresh);
        let offsets: Vec<u64> = offer.again.into_iter().chain(fresh).collect();
        if !offsets.is_empty() {
            room -= offsets.len();
            batches.push(Batch {
                name: name.clone(),
                topic: topic.clone(),
                share,
                offsets,
                records: Vec::new(),
            });
        } else if share.next() < topic.slot.next() {
            blocked.unconfirmed.push((topic.slot.clone(), share.next()));
        } else {
            done.push(name.clone());
        }
    }
    let inbox = group.inbox(&request.client_id);
    done.iter().for_each(|name| _ = inbox.pending.remove(name));
    // Advance the round-robin position before reading, so that an unreadable lite topic does not block the others.
    if let Some(first) = batches.first() {
        inbox.last = first.name.clone();
    }
    (batches, blocked)
}

/// Reads as many of the chosen messages as fit a response, at least one. Blocks on disk I/O.
///
/// # Errors
/// The first message cannot be read. A later read error only shortens the response.
pub(super) fn read(broker: &Broker, batches: &mut [Batch]) -> Result<(), Refusal> {
    let (mut bytes, most) = (0, broker.config.max_pull_bytes.min(MAX_FRAME / 2));
    for batch in batches {
        for offset in &batch.offsets {
            let record = match read_message(broker, &batch.topic, *offset) {
                Err(refusal) if bytes > 0 => {
                    warn!(lite_topic = &*batch.name, "pop: {}", refusal.remark);
                    return Ok(());
                }
                read => read?,
            };
            let size = record.as_ref().map_or(0, Vec::len);
            if bytes > 0 && bytes + size > most {
                return Ok(());
            }
            bytes += size;
            batch.records.push(record);
        }
    }
    Ok(())
}

/// Marks the messages that were read as in flight. Returns their records and their numbers of earlier deliveries.
pub(super) fn hand_out(
    broker: &Broker,
    directory: &Directory,
    group: &mut Group,
    request: &PopLiteMessage,
    taker: &Taker<'_>,
    batches: Vec<Batch>,
) -> (Vec<u8>, Vec<i32>) {
    let (mut body, mut attempts) = (Vec::new(), Vec::new());
    for Batch { name, topic, mut share, offsets, records } in batches {
        let is_same = |now: &LiteTopic| (now.slot.uid, now.base) == (topic.slot.uid, topic.base);
        let is_unchanged = directory.get(&broker.store, &request.topic, &name).is_some_and(is_same)
            && group.is_subscribed(&request.client_id, &name)
            && share_of(broker, group, request, &name, &topic) == share;
        let Some(last) = offsets[..records.len()].last().filter(|_| is_unchanged) else { continue };
        let mut found = Vec::new();
        for (offset, record) in offsets.iter().zip(records) {
            match record {
                Some(record) => {
                    found.push(*offset);
                    body.extend(record);
                }
                None => share.settle(*offset),
            }
        }
        attempts.extend(share.hand_out(taker, &found, last + 1));
        offsets::commit(broker, &request.consumer_group, &topic, share.committed());
        group.inbox(&request.client_id).last = name.clone();
        match share.in_flight() {
            0 => group.shares.remove(&name),
            _ => group.shares.insert(name, share),
        };
    }
    if let Some(client) = group.clients.get_mut(request.client_id.as_str()).filter(|_| !body.is_empty()) {
        client.consumed_ms = taker.now_ms;
    }
    (body, attempts)
}

fn invisible_until(share: &Share, taker: &Taker<'_>) -> Option<i64> {
    let until_ms = share.leases().map(|(_, lease)| lease.until_ms).max()?;
    (until_ms > taker.now_ms && !share.is_repeated_by(taker)).then_some(until_ms)
}

fn share_of(
    broker: &Broker,
    group: &Group,
    request: &PopLiteMessage,
    name: &str,
    topic: &LiteTopic,
) -> Share {
    let idle = || Share::new(offsets::position(broker, &request.consumer_group, topic));
    let mut share = group.shares.get(name).cloned().unwrap_or_else(idle);
    share.skip_to(topic.first());
    share
}

fn read_message(broker: &Broker, topic: &LiteTopic, offset: u64) -> Result<Option<Vec<u8>>, Refusal> {
    let Some((pointer, _)) = pointer::read(&broker.store, &topic.slot, offset)? else { return Ok(None) };
    pointer::with_record(&broker.store, pointer.at, |record| {
        encode(record, &pointer.name, topic.shown(offset))
    })
}

/// Returns a record with the two properties from which clients build its handle.
fn encode(record: &Record<'_>, name: &str, offset: i64) -> Vec<u8> {
    let text = properties::with(record.properties, names::MULTI_DISPATCH, &queue_name(record.topic, name));
    let text = properties::with(&text, names::MULTI_QUEUE_OFFSET, &offset.to_string());
    let copy = NewRecord { properties: &text, ..after_attempts(record, 0) };
    let mut bytes = Vec::new();
    copy.encode(&mut bytes);
    message::assign(&mut bytes, record.queue_offset, record.physical_offset, record.store_timestamp);
    bytes
}
