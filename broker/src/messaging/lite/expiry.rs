//! Periodic sweep that ends idle or deleted lite topics, drops subscriptions that were not renewed, and measures lag.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tracing::warn;

use super::directory::LiteTopic;
use super::{LiteContext, Name, State, lag, offsets, with_state};
use crate::base::clock::{blocking, now_ms};
use crate::base::error::ResponseError;
use crate::catalog::tables::subscriptions::Loss;
use crate::messaging::subscriptions::deleted_unread;

const INTERVAL: Duration = Duration::from_secs(30);
/// Lower bound for `lite.topic.expiration`, as in RocketMQ.
const MIN_EXPIRATION_MINUTES: i32 = 15;

/// Sweeps periodically while the broker is the master.
pub async fn run(context: &LiteContext) {
    loop {
        // Nothing may be appended during a switchover.
        if context.role.is_master() && context.failover.as_ref().is_none_or(|failover| failover.enter()) {
            let expired = blocking(|| expire(context, now_ms()));
            context.failover.iter().for_each(|failover| failover.leave());
            if let Err(error) = expired.and_then(|()| blocking(|| measure(context)))
                && context.role.is_master()
            {
                warn!("lite topic sweep failed, retrying: {}", error.remark);
            }
        }

        tokio::time::sleep(INTERVAL).await;
    }
}

/// Removes the lite topics and subscriptions that have expired by `now_ms`.
pub fn expire(context: &LiteContext, now_ms: i64) -> Result<(), ResponseError> {
    with_state(context, |state| {
        let since_ms = now_ms - context.config.lite_subscription_timeout.as_millis() as i64;
        state
            .groups
            .by_name
            .retain(|name, _| context.groups.get(name).is_some_and(|g| g.lite_parent().is_some()));

        for group in state.groups.by_name.values_mut() {
            // Timestamps from a clock that was ahead would keep messages invisible and idle clients registered for too
            // long.
            group.queue_states.values_mut().for_each(|queue_state| queue_state.correct_times(now_ms));
            group.clients.values_mut().for_each(|client| client.renewed_ms = client.renewed_ms.min(now_ms));
            group.remove_clients(|client| client.renewed_ms < since_ms);
        }

        state.directory.parents().iter().try_for_each(|parent| expire_topics(context, state, parent, now_ms))
    })
}

fn expire_topics(
    context: &LiteContext,
    state: &mut State,
    parent: &str,
    now_ms: i64,
) -> Result<(), ResponseError> {
    let minutes = context.topics.get(parent).and_then(|config| config.lite_expiration_minutes());
    let since_ms =
        minutes.map_or(i64::MIN, |minutes| now_ms - i64::from(minutes.max(MIN_EXPIRATION_MINUTES)) * 60_000);
    let is_expired = |topic: &LiteTopic| topic.last_ms < since_ms || topic.is_deleted(&context.store, parent);

    let expired: Vec<Name> = state
        .directory
        .of(parent)
        .filter(|(_, topic)| is_expired(topic))
        .map(|(name, _)| name.clone())
        .collect();

    count_deleted_unread(context, state, parent, &expired);
    state.end(context, parent, &expired)
}

/// Counts, for each group that reads them, the unread messages of the lite topics that are about to end or that
/// retention has shortened.
fn count_deleted_unread(context: &LiteContext, state: &mut State, parent: &str, expired: &[Name]) {
    let State { directory, groups } = state;
    let expired = BTreeSet::from_iter(expired);
    let shortened = directory.of(parent).filter_map(|(name, topic)| {
        let deleted_to = if expired.contains(name) { topic.slot.next() } else { topic.first() };
        // The deletion of the parent is an administrator's command.
        let is_lost = deleted_to > topic.base && !context.store.is_dropped(parent, topic.last_physical);
        is_lost.then_some((name, topic, deleted_to))
    });
    let shortened = Vec::from_iter(shortened);
    if shortened.is_empty() {
        return;
    }

    for config in context.groups.snapshot().0.iter().filter(|config| config.lite_parent() == Some(parent)) {
        let group = groups.get(config);
        for (name, topic, deleted_to) in &shortened {
            let committed = offsets::committed(context, &config.group_name, topic);
            let is_subscribed = group.binding.wildcard || !group.subscriptions.subscribers(name).is_empty();
            let offsets = committed.unwrap_or(topic.base)..*deleted_to;
            if (committed.is_some() || is_subscribed) && !offsets.is_empty() {
                let loss = Loss {
                    group: &config.group_name,
                    topic: parent,
                    queue: topic.slot.id,
                    offsets,
                    in_flight: 0,
                };
                deleted_unread::count(context, &loss);
            }
        }
    }
}

/// Updates the lag that the metrics report. Blocks on disk I/O.
pub fn measure(context: &LiteContext) -> Result<(), ResponseError> {
    let mut lags = BTreeMap::new();
    for config in context.groups.snapshot().0.iter().filter(|config| config.lite_parent().is_some()) {
        lags.insert(config.group_name.clone(), lag::of_group(context, config)?);
    }

    let mut published = context.lite.lags.lock();
    // Checked under the lock, so that nothing is published after `Lite::end_generation`.
    if context.role.is_master() {
        *published = lags;
    }
    Ok(())
}
