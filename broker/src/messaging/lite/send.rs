//! Sends to a parent of lite topics. Stores the messages as usual, then their pointers, and responds after both. A
//! crash in between leaves an unacknowledged message in the parent topic only.

use std::collections::BTreeSet;
use std::time::Instant;

use protocol::message;
use protocol::properties::{self, MAX_PROPERTIES, names};
use protocol::requests::SendMessage;
use store::{Batch, Stored};

use super::{LiteContext, Name, State, checks, pointer, with_state};
use crate::base::error::{ResponseError, append_error};
use crate::base::share::Share;
use crate::log::writes::acks::AckCondition;
use crate::log::writes::append::append;
use crate::log::writes::checks::check_role;
use crate::messaging::schedule::checkpoint::partition_point;

/// Bytes reserved for a unique key and for the properties that a pop adds.
const ADDED_PROPERTIES: usize = 512;

/// Stores the validated records of a send, and the pointers of those that name a lite topic.
pub fn store_sent(
    context: &LiteContext,
    request: &SendMessage<'_>,
    body: &[u8],
    share: Option<Share>,
    batch: &mut Batch,
    received_at: Instant,
) -> Result<(Vec<Stored>, Option<AckCondition>), ResponseError> {
    let names = lite_topics(context, request, body).map_err(ResponseError::illegal_message)?;

    with_state(context, |state| store(context, state, &request.topic, &names, share, batch, received_at))
}

/// Stores a batch with one message from the archive in a lite topic.
pub(crate) fn store_again(
    context: &LiteContext,
    parent: &str,
    name: &str,
    batch: &mut Batch,
) -> Result<(), ResponseError> {
    check_role(context)?;
    with_state(context, |state| {
        store(context, state, parent, &[Some(name)], None, batch, Instant::now()).map(drop)
    })
}

/// Returns whether a lite topic has the message at a physical offset. Blocks on disk I/O.
pub(crate) fn has_message(
    context: &LiteContext,
    parent: &str,
    name: &str,
    physical: u64,
) -> Result<bool, ResponseError> {
    let topic = with_state(context, |state| Ok(state.directory.find(parent, name).cloned()))?;
    let Some(topic) = topic else { return Ok(false) };

    // The pointers of a batch follow all of its messages.
    let first =
        partition_point(&topic.slot, |entry| entry.physical < physical).map_err(ResponseError::failed)?;
    for offset in first..topic.slot.next() {
        match pointer::read(&context.store, &topic.slot, offset, true)? {
            Some((pointer, _)) if pointer.at >= physical => return Ok(pointer.at == physical),
            _ => {}
        }
    }
    Ok(false)
}

/// Returns the lite topic of each message, where it names one.
fn lite_topics<'a>(
    context: &LiteContext,
    request: &'a SendMessage<'_>,
    body: &'a [u8],
) -> Result<Vec<Option<&'a str>>, String> {
    if !request.batch {
        return Ok(vec![lite_topic(context, &request.properties)?]);
    }

    let items =
        std::iter::successors(message::next_batch_item(body), |(_, rest)| message::next_batch_item(rest));
    items.map(|(item, _)| lite_topic(context, item.properties)).collect()
}

fn lite_topic<'a>(context: &LiteContext, text: &'a str) -> Result<Option<&'a str>, String> {
    let Some(name) = properties::get(text, names::LITE_TOPIC).filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    checks::name(name)?;

    let delays = |(key, value)| match key {
        names::DELAY => value != "0",
        key => [names::TIMER_DELAY_MS, names::TIMER_DELAY_SEC, names::TIMER_DELIVER_MS].contains(&key),
    };
    if properties::reserved(text).transaction || properties::entries(text).any(delays) {
        return Err(format!("a message for lite topic [{name}] cannot be delayed or part of a transaction"));
    }

    let limit = MAX_PROPERTIES.saturating_sub(ADDED_PROPERTIES + context.extra_properties.len());
    if text.len() > limit {
        return Err(format!(
            "message properties length {} is more than {limit} for a lite topic",
            text.len()
        ));
    }
    Ok(Some(name))
}

fn store(
    context: &LiteContext,
    state: &mut State,
    parent: &str,
    names: &[Option<&str>],
    share: Option<Share>,
    batch: &mut Batch,
    received_at: Instant,
) -> Result<(Vec<Stored>, Option<AckCondition>), ResponseError> {
    let distinct: BTreeSet<&str> = names.iter().flatten().copied().collect();

    // End deleted lite topics first, so that a new message does not restore the messages of a deleted parent.
    let is_deleted = |name: &&str| {
        state.directory.find(parent, name).is_some_and(|topic| topic.is_deleted(&context.store, parent))
    };
    let deleted: Vec<Name> = distinct.iter().copied().filter(is_deleted).map(Name::from).collect();
    state.end(context, parent, &deleted)?;
    let assignments = state.directory.assign_slots(context, parent, &distinct, share)?;

    let appended = append(context, batch, received_at);
    let stored: Option<Vec<Stored>> = (0..batch.len()).map(|number| batch.stored(number)).collect();
    let stored = stored.ok_or_else(|| append_error(appended.failure.as_ref()))?;
    let messages: Vec<_> =
        names.iter().zip(&stored).filter_map(|(name, at)| Some(((*name)?, at.physical))).collect();
    if messages.is_empty() {
        return Ok((stored, appended.ack_condition));
    }

    let pointers = state.directory.append(context, parent, &assignments, &messages, received_at);
    for group in state.groups.of_parent(parent) {
        distinct.iter().for_each(|name| group.on_available(name));
    }
    if pointers.stored < messages.len() {
        return Err(append_error(pointers.failure.as_ref()));
    }
    Ok((stored, pointers.ack_condition))
}
