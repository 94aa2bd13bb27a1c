//! Finds consumer groups that read a FIFO topic without keeping its order: those that pop and are not orderly, and
//! remoting push consumers that lock no queues. It scans periodically, so pulls and pops do no extra work.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use client::topic_settings::unordered_warning;
use parking_lot::Mutex;
use protocol::bodies::topic_config::TopicConfig;

use super::ConsumptionContext;
use crate::catalog::tables::locks;

/// Maximum number of tracked pairs of a group and a topic.
const MAX_READERS: usize = 4_096;
/// Maximum number of warnings per scan. Later scans return the others.
const MAX_WARNINGS: usize = 4;

/// The result of the last scan, by group and topic.
#[derive(Default)]
pub struct UnorderedReaders(Mutex<BTreeMap<(String, String), Reader>>);

#[derive(Clone, Copy)]
struct Reader {
    since: Instant,
    is_reported: bool,
}

impl UnorderedReaders {
    /// Returns whether a group reads a FIFO topic out of order.
    pub fn contains(&self, context: &ConsumptionContext, group: &str, topic: &str, now: Instant) -> bool {
        grace_period(context, group, topic, now).is_some_and(|grace| {
            let reader = self.0.lock().get(&(group.to_owned(), topic.to_owned())).copied();
            reader.map_or(now, |reader| reader.since) + grace <= now
        })
    }

    /// Returns the warnings to log. Each is returned once, until its cause ends and occurs again.
    pub fn scan(&self, context: &ConsumptionContext, now: Instant) -> Vec<String> {
        let pushed = context.clients.push_subscriptions(&context.topics.names_where(is_fifo));
        let all = context.pop.subscriptions().into_iter().chain(pushed);
        let found: BTreeMap<_, _> = all
            .filter_map(|(group, topic)| {
                grace_period(context, &group, &topic, now).map(|grace| ((group, topic), grace))
            })
            .take(MAX_READERS)
            .collect();

        let mut readers = self.0.lock();
        let mut warnings = Vec::new();
        readers.retain(|key, _| found.contains_key(key));
        for (key, grace) in found {
            let reader = readers.entry(key.clone()).or_insert(Reader { since: now, is_reported: false });
            if !reader.is_reported && reader.since + grace <= now && warnings.len() < MAX_WARNINGS {
                reader.is_reported = true;
                warnings.push(unordered_warning(&key.0, &key.1));
            }
        }
        warnings
    }
}

fn is_fifo(topic: &TopicConfig) -> bool {
    topic.message_type() == Some("FIFO")
}

/// Returns how long a group's current state must last before it is reported, or `None` if the order is not at risk.
fn grace_period(context: &ConsumptionContext, group: &str, topic: &str, now: Instant) -> Option<Duration> {
    if !is_fifo(&*context.topics.get(topic)?)
        || !context.role.is_master()
        || context.locks.holds_any(group, now)
    {
        return None;
    }

    if !context.pop.is_popping(context, topic, group) {
        // After a start or a failover, an orderly consumer has no locks until its next renewal.
        return (!context.offsets.of(group, topic).is_empty()).then_some(locks::EXPIRY);
    }
    (!context.groups.get(group)?.consume_message_orderly).then_some(Duration::ZERO)
}
