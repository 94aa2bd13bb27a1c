//! Prometheus metrics of lite topics, exported by masters.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use daemon::metrics::Metrics;

use super::{LiteContext, State};

/// Registers the lite topic metrics.
pub fn register(metrics: &Metrics, context: &Arc<LiteContext>) {
    let gauge = |name: &'static str, help: &'static str, read: fn(&State) -> usize| {
        let context = context.clone();
        metrics.gauge(name, help, move || context.lite.lock().as_ref().map_or(0, read) as f64);
    };
    gauge("gantry_broker_lite_topics", "Lite topics, limited by maxLmqConsumeQueueNum.", |state| {
        state.directory.len()
    });
    gauge(
        "gantry_broker_lite_subscriptions",
        "Subscriptions to lite topics, limited by maxLiteSubscriptionCount.",
        |state| state.groups.sum(|group| group.subscriptions.len()),
    );

    let owned = context.clone();
    metrics.counter(
        "gantry_broker_lite_topics_ended",
        "Lite topics that expired or lost all their messages.",
        move || owned.lite.ended.load(Relaxed) as f64,
    );

    let owned = context.clone();
    metrics.gauges(
        "gantry_broker_lite_lag_messages",
        "Unacknowledged messages in the lite topics that a group consumes, as of the last 30 s.",
        move |emit| {
            owned.lite.lags.lock().iter().for_each(|(group, lag)| emit(&[("group", group)], lag.total as f64))
        },
    );
}
