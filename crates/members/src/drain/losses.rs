//! Moves the counts of lost messages from a drained broker group to one that stays. They include the unread messages that
//! its removal abandons.

use std::collections::BTreeMap;

use client::{Client, Connections, now_ms, replica};
use protocol::bodies::subscriptions::{LossCount, Losses, RemovedLosses};

use super::remaining::Outstanding;
use super::{QueryError, open_all, try_join_limited};
use crate::DrainTarget;

/// Maximum number of counts per request.
const BATCH: usize = 1024;

/// The counts that a successor has yet to get.
pub(crate) struct Unmoved {
    successor: Client,
    /// By `topic@group`.
    losses: Vec<(String, Losses)>,
}

/// Returns what is not moved yet. Returns `None` if that is nothing, or if the successor's release cannot store it.
pub(crate) async fn unmoved(
    connections: &Connections,
    draining: &DrainTarget,
    outstanding: &Outstanding,
) -> Result<Option<Unmoved>, QueryError> {
    if draining.successors.is_empty() {
        return Ok(None);
    }

    let broker_name = &draining.master.name;
    let mut own = own_losses(draining, outstanding);

    // An earlier attempt may have chosen another successor than the first.
    let mut successors = open_all(connections, &draining.successors).await?;
    let mut moved = try_join_limited(successors.iter().map(|client| inherited(client, broker_name))).await?;
    let chosen = moved.iter().position(|moved| !moved.is_empty()).unwrap_or(0);
    let successor = successors.swap_remove(chosen);
    let moved = moved.swap_remove(chosen);

    // A consumer group that returned after that attempt has lost nothing after all.
    moved.keys().for_each(|key| _ = own.entry(key.clone()).or_default());
    own.retain(|key, losses| losses.messages() != moved.get(key).copied().unwrap_or_default().messages());
    if outstanding.remaining > 0 {
        // Only a forced removal moves counts while consumers read, and it cannot wait until they stop falling.
        let has_grown =
            |own: &Losses, moved: &Losses| own.messages().iter().sum::<u64>() > moved.messages().iter().sum();
        own.retain(|key, losses| moved.get(key).is_none_or(|moved| has_grown(losses, moved)));
    }

    if own.is_empty() {
        return Ok(None);
    }
    Ok(Some(Unmoved { successor, losses: Vec::from_iter(own) }))
}

/// Moves what is not moved yet, and returns the number of counts. Safe to cancel and to repeat.
pub(crate) async fn move_all(
    connections: &Connections,
    draining: &DrainTarget,
    outstanding: &Outstanding,
) -> Result<u32, QueryError> {
    let Some(Unmoved { successor, losses }) = unmoved(connections, draining, outstanding).await? else {
        return Ok(0);
    };

    for batch in losses.chunks(BATCH) {
        let removed = RemovedLosses {
            broker_name: draining.master.name.clone(),
            losses: batch.iter().cloned().collect(),
        };
        replica::store_losses(&successor, &removed).await?;
    }
    Ok(u32::try_from(losses.len()).unwrap_or(u32::MAX))
}

/// Returns the losses of the draining group, with the unread messages that its removal abandons.
fn own_losses(draining: &DrainTarget, outstanding: &Outstanding) -> BTreeMap<String, Losses> {
    let others = Vec::from_iter(draining.other_masters.iter().map(|master| master.name.clone()));
    let counted = outstanding.losses.iter().map(|(key, it)| (key.clone(), it.losses_without(&others)));

    let mut losses = BTreeMap::from_iter(counted);
    for (key, messages) in &outstanding.lags {
        losses
            .entry(key.clone())
            .or_default()
            .skipped
            .add(LossCount { messages: *messages, last_time_ms: now_ms() });
    }
    losses
}

async fn inherited(successor: &Client, broker_name: &str) -> Result<BTreeMap<String, Losses>, QueryError> {
    let subscriptions = replica::subscriptions(successor).await?.unwrap_or_default().into_iter();
    Ok(subscriptions.filter_map(|(key, it)| Some((key, it.inherited_from(broker_name)?))).collect())
}
