//! Counts the deleted unread messages of all consumer groups, including those that are offline.

use std::time::{Duration, Instant};

use protocol::names::{RETRY_PREFIX, is_system_group};
use remoting::ticks;
use tokio::time::sleep;

use super::ConsumptionContext;
use crate::base::clock::blocking;
use crate::catalog::tables::topics::queues_in_use;
use crate::messaging::consumption::lag;
use crate::messaging::subscriptions::deleted_unread;

/// How often the start of the log is looked at.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum time between two scans. A full disk deletes segments much more often.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum time between two scans, because the archive's retention does not move the start of the log.
const MAX_INTERVAL: Duration = Duration::from_secs(600);

/// Scans whenever the start of the log has moved, until it is cancelled.
pub async fn run(context: &ConsumptionContext) {
    let mut scanned_begin = 0;
    let mut scanned_at = Instant::now();
    loop {
        let begin = context.store.begin();
        if begin == 0 || (begin == scanned_begin && scanned_at.elapsed() < MAX_INTERVAL) {
            ticks::next(POLL_INTERVAL).await;
            continue;
        }

        // Retention raises the minimum offsets of the queues at about the same time.
        sleep(POLL_INTERVAL).await;
        blocking(|| count_all(context));
        scanned_begin = begin;
        scanned_at = Instant::now();
        sleep(MIN_INTERVAL).await;
    }
}

/// Counts for every group and each topic that it reads. Blocks on disk I/O.
pub fn count_all(context: &ConsumptionContext) {
    for config in context.groups.snapshot().0 {
        let group = &config.group_name;
        lag::topics(context, group).iter().for_each(|topic| count(context, group, topic));
    }
}

/// Counts for one group and topic. Blocks on disk I/O.
pub fn count(context: &ConsumptionContext, group: &str, topic: &str) {
    let Some(config) = context.topics.get(topic) else { return };
    let is_counted = context.groups.get(group).is_some_and(|config| config.lite_parent() != Some(topic));
    if !is_counted || is_system_group(group) {
        return;
    }

    let is_connected =
        context.clients.subscription(group, topic).flatten().is_some() && !topic.starts_with(RETRY_PREFIX);
    for progress in lag::progress(context, &context.pop, group, topic, queues_in_use(&config)) {
        let Some(queue) = progress.queue.as_ref().filter(|_| progress.delivered() < progress.min) else {
            continue;
        };
        // A running consumer without an offset keeps its position itself. Its own pulls count what it misses.
        let has_own_position = is_connected && context.offsets.get(group, topic, queue.id as i32).is_none();
        let first_unread = if has_own_position { progress.min } else { progress.delivered() };
        deleted_unread::on_skipped(context, group, queue, first_unread..progress.min);
    }
}
