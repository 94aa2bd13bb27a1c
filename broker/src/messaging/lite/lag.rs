//! Consumer lag of a group in each lite topic.

use protocol::bodies::subscription_group::SubscriptionGroupConfig;

use super::directory::LiteTopic;
use super::{LiteContext, Name, State, offsets, pointer, with_state};
use crate::base::error::ResponseError;
use crate::log::cursor::oldest_on_disk;

pub(super) struct Lag {
    pub name: Name,
    pub topic: LiteTopic,
    /// The first offset that is not acknowledged.
    pub position: u64,
    pub messages: u64,
    /// Whether the group subscribes to the lite topic or has consumed from it.
    pub is_consumed: bool,
}

/// The lag of a group over the lite topics of its parent.
#[derive(Clone, Copy)]
pub(crate) struct GroupLag {
    /// See [`total`].
    pub total: u64,
    /// See [`unread`].
    pub unread: u64,
    /// Store time of the oldest message in `total`. `None` if there is none or it cannot be read.
    pub oldest_ms: Option<i64>,
}

/// Sums the lag of a group. Blocks on disk I/O.
pub(super) fn of_group(
    context: &LiteContext,
    config: &SubscriptionGroupConfig,
) -> Result<GroupLag, ResponseError> {
    let lags = of(context, config, None)?;
    let first_unread = lags
        .iter()
        .filter(|lag| lag.is_consumed && lag.messages > 0)
        .map(|lag| (&*lag.topic.slot, lag.position));
    let oldest_ms = oldest_on_disk(&context.store, first_unread).ok().flatten();
    Ok(GroupLag { total: total(&lags), unread: unread(&lags), oldest_ms })
}

/// Returns the physical offset of the oldest message that a group has not acknowledged in any lite topic of its parent.
/// Blocks on disk I/O.
pub(crate) fn first_unread(context: &LiteContext, group: &str) -> Result<Option<u64>, ResponseError> {
    let Some(config) = context.groups.get(group) else { return Ok(None) };

    let mut first = None;
    for lag in of(context, &config, None)?.iter().filter(|lag| lag.messages > 0) {
        let found = pointer::read(&context.store, &lag.topic.slot, lag.position, true)?;
        first = first.into_iter().chain(found.map(|(pointer, _)| pointer.at)).min();
    }
    Ok(first)
}

/// Returns the lag of a group in one lite topic of its parent, or in each.
pub(super) fn of(
    context: &LiteContext,
    config: &SubscriptionGroupConfig,
    only: Option<&str>,
) -> Result<Vec<Lag>, ResponseError> {
    let parent = config.lite_parent().unwrap_or_default();
    let mut lags: Vec<Lag> = with_state(context, |State { directory, groups }| {
        let group = groups.get(config);
        let whole = |(name, topic): (&Name, &LiteTopic)| Lag {
            name: name.clone(),
            topic: topic.clone(),
            position: topic.base,
            messages: topic.slot.next() - topic.base,
            is_consumed: group.binding.wildcard || !group.subscriptions.subscribers(name).is_empty(),
        };
        Ok(directory
            .of(parent)
            .filter(|(name, _)| only.is_none_or(|only| only == &***name))
            .map(whole)
            .collect())
    })?;

    // Runs outside the lock, so that sends are not blocked.
    lags.retain(|lag| !lag.topic.is_deleted(&context.store, parent));
    for lag in &mut lags {
        let committed = offsets::committed(context, &config.group_name, &lag.topic);
        lag.is_consumed |= committed.is_some();
        lag.position = committed.unwrap_or(0).max(lag.topic.first());
        lag.messages = lag.messages.saturating_sub(lag.position - lag.topic.base);
    }
    Ok(lags)
}

/// Returns the total lag in the lite topics that the group subscribes to or has consumed from.
pub(super) fn total(lags: &[Lag]) -> u64 {
    lags.iter().filter(|lag| lag.is_consumed).map(|lag| lag.messages).sum()
}

/// Returns the total lag in all lite topics, which does not depend on connected subscribers.
pub(super) fn unread(lags: &[Lag]) -> u64 {
    lags.iter().map(|lag| lag.messages).sum()
}
