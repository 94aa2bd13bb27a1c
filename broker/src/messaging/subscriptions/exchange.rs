//! Copies start times from the masters of the other broker groups (GET_SUBSCRIPTIONS). A broker group that is added
//! later, that gets a topic later, or that was down when a consumer group started, learns here that the group is not new.
//! It needs neither the operator nor a running consumer for that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::replica;
use futures::future::join_all;
use protocol::bodies::subscriptions::{StartTime, SubscriptionCursor, SubscriptionPage};
use protocol::names::is_system_group;
use remoting::ticks;
use tokio::time::sleep;
use tracing::debug;

use super::start_time;
use crate::base::clock::{blocking, now_ms};
use crate::catalog::state::Catalog;
use crate::log::peers::Peers;

/// Time between two rounds.
const INTERVAL: Duration = Duration::from_secs(5);
/// How often a round is repeated after a failure, or is started early for a new topic.
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a master that rejected the request is left alone. Java brokers log every rejection.
const REJECTED_PAUSE: Duration = Duration::from_secs(60);
/// For how long a new master gives new consumer groups all its messages, while other masters do not respond.
const MAX_UNINFORMED: Duration = Duration::from_secs(60);
/// A stored start time is replaced only by one that is this much earlier. Each copy is early by the time that its
/// request took, so two masters would otherwise move a start time back without end.
const TOLERANCE_MS: i64 = 10_000;

/// What has been copied from one other broker group.
#[derive(Default)]
struct Source {
    cursor: SubscriptionCursor,
    /// Topics whose start times were left out, because this broker does not have them.
    missing_topics: BTreeSet<String>,
    paused_until: Option<Instant>,
}

/// Copies start times until it is cancelled.
pub async fn run(catalog: &Catalog, peers: &Peers) {
    let began = Instant::now();
    catalog.uninformed.set(Some(now_ms()));

    let mut sources: BTreeMap<String, Source> = BTreeMap::new();
    let mut known_offsets = 0;
    let mut known_removals = 0;
    loop {
        let offsets = catalog.offsets.count();
        if offsets != known_offsets {
            blocking(|| record_established(catalog));
            known_offsets = offsets;
        }

        // A topic that is created again needs the start times that were already copied once.
        let removals = catalog.offsets.subscriptions.removed_topics();
        if removals != known_removals {
            sources.clear();
            known_removals = removals;
        }

        let topics = catalog.topics.generation();
        let is_complete = round(catalog, peers, &mut sources).await;
        let is_waiting = !is_complete && began.elapsed() < MAX_UNINFORMED;
        if !is_waiting {
            catalog.uninformed.set(None);
        }

        let ended = Instant::now();
        sleep(SHORT_INTERVAL).await;
        while !is_waiting && ended.elapsed() < INTERVAL && catalog.topics.generation() == topics {
            ticks::next(SHORT_INTERVAL).await;
        }
    }
}

/// Gives a start time to the groups that have offsets but none, so that other broker groups can copy it.
fn record_established(catalog: &Catalog) {
    let mut keys = Vec::new();
    catalog.offsets.visit(|key, _| keys.push(key.to_owned()));

    let pairs = keys.iter().filter_map(|key| key.rsplit_once('@'));
    let missing = pairs.filter(|(topic, group)| catalog.offsets.subscriptions.start(group, topic).is_none());
    for (topic, group) in missing {
        // The offsets may have been deleted since they were listed.
        if catalog.offsets.has_any(group, topic) && !is_system_group(group) {
            start_time::record(catalog, group, topic, StartTime::FIRST);
        }
    }
}

/// Copies from all other masters at once. Returns whether each of them has responded.
async fn round(catalog: &Catalog, peers: &Peers, sources: &mut BTreeMap<String, Source>) -> bool {
    let Some(groups) = peers.groups(catalog).await else { return false };
    sources.retain(|name, _| groups.contains_key(name));
    groups.keys().for_each(|name| _ = sources.entry(name.clone()).or_default());

    let copies = sources
        .values_mut()
        .zip(groups.values())
        .map(|(source, master)| async move { source.copy(catalog, peers, master.as_deref()?).await });
    join_all(copies).await.iter().all(Option::is_some)
}

impl Source {
    /// Copies the new start times of one master. Returns `None` if it does not respond.
    async fn copy(&mut self, catalog: &Catalog, peers: &Peers, master: &str) -> Option<()> {
        if self.paused_until.is_some_and(|until| Instant::now() < until) {
            return Some(());
        }
        if self.missing_topics.iter().any(|topic| catalog.topics.get(topic).is_some()) {
            *self = Source::default();
        }

        let client = peers.connect(master).await?;
        loop {
            let requested_ms = now_ms();
            let page = match replica::subscription_page(&client, self.cursor).await {
                Ok(page) => page,
                Err(e) => {
                    debug!(master, "start times not copied: {e}");
                    e.response_code()?;
                    self.paused_until = Some(Instant::now() + REJECTED_PAUSE);
                    return Some(());
                }
            };

            if page.next.process != self.cursor.process {
                self.missing_topics.clear();
            }
            if !page.subscriptions.is_empty() {
                blocking(|| self.adopt(catalog, &page, requested_ms));
            }
            self.cursor = page.next;
            if !page.has_more {
                return Some(());
            }
        }
    }

    fn adopt(&mut self, catalog: &Catalog, page: &SubscriptionPage, requested_ms: i64) {
        let subscriptions = &catalog.offsets.subscriptions;
        let mut has_changed = false;
        for (key, subscription) in &page.subscriptions {
            let Some(((topic, group), start)) = key.rsplit_once('@').zip(subscription.start) else {
                continue;
            };
            if catalog.topics.get(topic).is_none() {
                self.missing_topics.insert(topic.to_owned());
                continue;
            }

            let theirs = RemoteStart {
                start,
                clock_difference_ms: page.broker_time_ms - requested_ms,
                deleted_ms: subscriptions.deleted_ms(group),
            };
            if let Some(start) = theirs.decide(subscriptions.start(group, topic)) {
                has_changed |= start_time::record(catalog, group, topic, start);
            }
        }

        if has_changed {
            start_time::save(catalog);
        }
    }
}

/// A start time of another master.
#[derive(Debug, Clone, Copy)]
struct RemoteStart {
    start: StartTime,
    /// How far that master's clock is ahead of ours, at most.
    clock_difference_ms: i64,
    /// When the consumer group was last deleted here.
    deleted_ms: Option<i64>,
}

impl RemoteStart {
    /// Returns the start time to store in place of `stored`, by our clock.
    fn decide(self, stored: Option<StartTime>) -> Option<StartTime> {
        let time_ms = match self.start.time_ms {
            ..=0 => 0,
            theirs => theirs.saturating_sub(self.clock_difference_ms).max(0),
        };

        // A group is deleted on one master after another. The remaining ones must not bring back its old start time,
        // which would deliver all messages again.
        let is_deleted = self.deleted_ms.is_some_and(|deleted_ms| time_ms < deleted_ms);
        let is_earlier = stored.is_none_or(|stored| time_ms < stored.time_ms - TOLERANCE_MS);
        (is_earlier && !is_deleted).then_some(StartTime { time_ms, ..self.start })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_time_is_copied_by_our_clock_if_it_is_news() {
        let cases = [
            ("the group is new here", 50_000, 0, None, None, Some(50_000)),
            ("their clock is ahead", 50_000, 7000, None, None, Some(43_000)),
            ("their clock is behind", 50_000, -7000, None, None, Some(57_000)),
            ("the first message is no time", 0, -7000, None, None, Some(0)),
            ("ours is much later", 50_000, 0, None, Some(70_000), Some(50_000)),
            ("our own time comes back", 50_000, 3000, None, Some(50_000), None),
            ("ours is earlier", 50_000, 0, None, Some(1), None),
            ("the group was deleted since", 50_000, 0, Some(60_000), None, None),
            ("the group started again after its deletion", 50_000, 0, Some(40_000), None, Some(50_000)),
        ];
        for (name, theirs, clock_difference_ms, deleted_ms, stored, expected) in cases {
            let theirs = RemoteStart { start: StartTime::at(theirs), clock_difference_ms, deleted_ms };
            assert_eq!(theirs.decide(stored.map(StartTime::at)), expected.map(StartTime::at), "{name}");
        }
    }
}
