//! Changes of the catalog that cascade to the state of POP and lite topics: deletions and offset resets.

use std::io;

use super::ConsumptionContext;
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::base::offsets;
use crate::base::offsets::Queues;
use crate::catalog::limits;
use crate::catalog::metadata::Change as MetadataChange;
use crate::messaging::consumption::scan;
use crate::messaging::pop::revive;
use crate::messaging::pop_state::Scope;

/// Selects whether deleting a group also deletes its offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteOffsets {
    /// Delete the offsets.
    Yes,
    /// Keep the offsets.
    No,
}

/// Deletes a topic with its messages, consumer offsets and POP retry topics. Durable on return.
pub fn delete_topic(context: &ConsumptionContext, topic: &str) -> Result<(), ResponseError> {
    // Retry topics go first, so that a recreated topic cannot inherit them.
    revive::retry_topics(context, |_, of| of == topic)
        .iter()
        .try_for_each(|retry| delete_topic(context, retry))?;

    let mut queues = Vec::new();
    let mutate = |changes: &mut Vec<MetadataChange>| {
        let old = context.topics.get(topic);
        let removed = context.topics.remove(topic, now_ms(), || {
            queues = context.store.queues_of(topic);
            context.store.delete_topic(topic)?;
            let end = context.store.dropped().get(topic).copied().unwrap_or_else(|| context.store.written());
            changes.push(MetadataChange::DeleteTopic { topic: topic.to_owned(), end });
            Ok(())
        });
        if removed.is_err() && !changes.is_empty() {
            // The messages were deleted but the topic was not.
            changes.extend(old.map(|old| MetadataChange::PutTopic((*old).clone())));
        }
        if removed.is_ok() || !changes.is_empty() {
            // Remove offsets before the deletion is logged, so that slaves see no offset of the old topic after it.
            context.offsets.remove_topic(topic);
        }
        removed
    };

    // A failed POP checkpoint is ignored: the POP state of a deleted topic is never used.
    let removed =
        blocking(|| context.pop.reset_with(context, Scope::Topic(topic), |_| context.change(mutate)));
    queues.iter().for_each(|queue| context.suspended_pulls.wake_all(queue));
    removed.map_err(ResponseError::failed)?;

    // Again, for offset commits that raced with the deletion.
    context.offsets.remove_topic(topic);
    context.changed.notify_one();
    // A recreated topic starts at offset 0, so a stale offset would skip its first messages.
    blocking(|| context.offsets.persist(now_ms())).map_err(ResponseError::failed)
}

/// Deletes a group and, optionally, its offsets. Durable on return.
pub fn delete_group(
    context: &ConsumptionContext,
    group: &str,
    offsets: DeleteOffsets,
) -> Result<(), ResponseError> {
    // Offsets on lite topics are always deleted, as in Java.
    let is_lite = context.groups.get(group).is_some_and(|config| config.lite_parent().is_some());
    let clean_offset = offsets == DeleteOffsets::Yes || is_lite;
    let mutate = |changes: &mut Vec<MetadataChange>| {
        if context.groups.remove(group, now_ms())? || clean_offset {
            changes.push(MetadataChange::DeleteGroup { group: group.to_owned(), clean_offset });
        }
        if clean_offset {
            context.offsets.remove_group(group);
        }
        Ok(())
    };

    if !clean_offset {
        return blocking(|| context.change(mutate)).map_err(ResponseError::failed);
    }

    // Delete the retry topics too. Without offsets, a recreated group would receive every old retry again.
    revive::retry_topics(context, |of, _| of == group)
        .iter()
        .try_for_each(|retry| delete_topic(context, retry))?;
    change_offsets(context, Scope::Group(group), mutate)?;
    context.lite.forget_group(group);
    context.readers.retain(group, |_| false);
    blocking(|| context.offsets.persist(now_ms())).map_err(ResponseError::failed)
}

/// Deletes a group's offsets, start time and POP retries in one topic. Blocks on disk I/O.
///
/// # Errors
/// The change cannot be stored.
pub fn delete_offsets(context: &ConsumptionContext, group: &str, topic: &str) -> Result<(), ResponseError> {
    for retry in revive::retry_topics(context, |of, origin| of == group && origin == topic) {
        delete_topic(context, &retry)?;
    }

    let key = offsets::key(topic, group);
    let queues = context.store.queues_of(topic).iter().map(|queue| (queue.id as i32, 0)).collect();
    change_offsets(context, Scope::Queues(&key, &queues), |changes| {
        context.offsets.remove_key(&key);
        context.offsets.subscriptions.put(&key, None);
        changes.push(MetadataChange::Offsets { key: key.clone(), queues: None });
        changes.push(MetadataChange::Subscription { key: key.clone(), value: None });
        Ok(())
    })?;

    context.readers.retain(group, |reader| *reader.queue.topic != *topic);
    context.offsets.persist(now_ms()).map_err(ResponseError::failed)
}

/// Resets a group's offsets in a topic, even while its consumers are running. Durable on return.
pub fn reset_offsets(
    context: &ConsumptionContext,
    group: &str,
    topic: &str,
    queues: &Queues,
) -> Result<(), ResponseError> {
    limits::check_offsets(context, group, topic, queues.keys().copied())?;

    // The reset would hide what retention has deleted since the last scan.
    blocking(|| scan::count(context, group, topic));

    let key = offsets::key(topic, group);
    let mutate = |changes: &mut Vec<MetadataChange>| {
        context.offsets.reset(&key, queues);
        changes.push(MetadataChange::ResetOffsets { key: key.clone(), queues: queues.clone() });
        Ok(())
    };

    change_offsets(context, Scope::Queues(&key, queues), mutate)?;
    context.replays.forget(group, topic);
    context.wake_pulls(&key, queues);
    blocking(|| context.offsets.persist(now_ms())).map_err(ResponseError::failed)
}

/// Changes consumer offsets after dropping the POP state that could restore the old ones.
fn change_offsets(
    context: &ConsumptionContext,
    scope: Scope<'_>,
    mutate: impl FnOnce(&mut Vec<MetadataChange>) -> io::Result<()>,
) -> Result<(), ResponseError> {
    let change = |saved: io::Result<()>| saved.and_then(|()| context.change(mutate));
    blocking(|| context.pop.reset_with(context, scope, change)).map_err(ResponseError::failed)
}
