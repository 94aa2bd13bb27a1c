//! Periodic sweep that ends idle or deleted lite topics, drops subscriptions that were not renewed, and measures lag.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tracing::warn;

use super::directory::LiteTopic;
use super::{Name, State, lag, with_state};
use crate::broker::Broker;
use crate::clock::{blocking, now_ms};
use crate::refusal::Refusal;

const INTERVAL: Duration = Duration::from_secs(30);
/// Lower bound for `lite.topic.expiration`, as in RocketMQ.
const MIN_EXPIRATION_MINUTES: i32 = 15;

/// Sweeps now and then, while the broker leads.
pub async fn run(broker: Arc<Broker>) {
    loop {
        // During a switchover the log must stand still.
        if broker.terms.leads() && broker.failover.as_ref().is_none_or(|failover| failover.enter()) {
            let expired = blocking(|| expire(&broker, now_ms()));
            broker.failover.iter().for_each(|failover| failover.leave());
            if let Err(refusal) = expired.and_then(|()| blocking(|| measure(&broker)))
                && broker.terms.leads()
            {
                warn!("lite topics not swept, trying again: {}", refusal.remark);
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Ends what has expired by a time.
pub fn expire(broker: &Broker, now_ms: i64) -> Result<(), Refusal> {
    with_state(broker, |state| {
        let since_ms = now_ms - broker.config.lite_subscription_timeout.as_millis() as i64;
        state
            .groups
            .by_name
            .retain(|name, _| broker.groups.get(name).is_some_and(|g| g.lite_parent().is_some()));
        for group in state.groups.by_name.values_mut() {
            // Timestamps from a clock that was ahead would keep messages invisible and idle clients registered for too
            // long.
            group.shares.values_mut().for_each(|share| share.correct_times(now_ms));
            group.clients.values_mut().for_each(|client| client.renewed_ms = client.renewed_ms.min(now_ms));
            group.expire(since_ms);
        }
        state.directory.parents().iter().try_for_each(|parent| expire_topics(broker, state, parent, now_ms))
    })
}

fn expire_topics(broker: &Broker, state: &mut State, parent: &str, now_ms: i64) -> Result<(), Refusal> {
    let minutes = broker.topics.get(parent).and_then(|config| config.lite_expiration_minutes());
    let since_ms =
        minutes.map_or(i64::MIN, |minutes| now_ms - i64::from(minutes.max(MIN_EXPIRATION_MINUTES)) * 60_000);
    let is_over = |topic: &LiteTopic| topic.last_ms < since_ms || topic.is_gone(&broker.store, parent);
    let over: Vec<Name> = state
        .directory
        .of(parent)
        .filter(|(_, topic)| is_over(topic))
        .map(|(name, _)| name.clone())
        .collect();
    state.end(broker, parent, &over)
}

fn measure(broker: &Broker) -> Result<(), Refusal> {
    let mut lags = BTreeMap::new();
    if with_state(broker, |state| Ok(state.directory.len() > 0))? {
        for (name, config) in broker.groups.all().0.into_iter().filter(|(_, g)| g.lite_parent().is_some()) {
            lags.insert(name, lag::total(&lag::of(broker, &config, None)?));
        }
    }
    let mut published = broker.lite.lags.lock();
    // Checked under the lock, so that nothing is published after `Lite::end_generation`.
    if broker.terms.leads() {
        *published = lags;
    }
    Ok(())
}
