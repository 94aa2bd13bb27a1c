//! Consumer lag: how far a pull or POP group is behind in each queue. The admin requests behind `gantry group describe`
//! and the metrics both use this module. Lite topics have their own offsets; see [`crate::messaging::lite`].

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::names;
use protocol::pop::Source;
use store::Queue;

use crate::catalog::state::Catalog;
use crate::log::cursor::oldest_on_disk;
use crate::messaging::pop::Pop;
use crate::messaging::reads::cold::{self, Estimate};

/// A group's progress in one queue. All offsets are queue offsets.
pub struct Progress {
    /// `None` if the queue has never had a message.
    pub queue: Option<Arc<Queue>>,
    /// The first offset that retention has not deleted. Includes the archive only if the group is behind the disk.
    pub min: u64,
    /// Whether `min` may be too low, because the archive has not responded yet.
    pub is_min_pending: bool,
    /// The end of the queue. Includes unconfirmed messages: a broker group is removed once it shows no backlog.
    pub max: u64,
    /// The consumer offset, or 0 without one. For POP, the offset that the group would have if it had acknowledged in
    /// order: one in-flight message can hold the real one back for hours, which would inflate the lag.
    pub consumed: u64,
    /// Messages that are popped and not acknowledged.
    pub in_flight: u64,
    /// The first offset that is not consumed. Below `consumed` only for POP.
    pub oldest: u64,
}

impl Progress {
    /// Returns how many stored messages are not consumed yet, including those in flight.
    pub fn lag(&self) -> u64 {
        self.max.saturating_sub(self.consumed.max(self.min))
    }

    /// Returns the first offset that is neither consumed nor in flight.
    pub fn delivered(&self) -> u64 {
        self.consumed + self.in_flight
    }
}

/// Returns the topics that a group has offsets or a start time on, and its retry topics that have messages but no
/// offsets. The latter hold the messages of consumers that died before they had read any retry.
pub fn topics(catalog: &Catalog, group: &str) -> BTreeSet<String> {
    let mut topics = BTreeSet::from_iter(catalog.offsets.topics_of(group));
    catalog.offsets.subscriptions.visit_group(group, |topic, subscription| {
        topics.extend(subscription.start.map(|_| topic.to_owned()));
    });
    let of_pops = topics.iter().flat_map(|topic| Source::RETRIES.map(|source| source.topic(topic, group)));

    // The names of retry topics are ambiguous, so one with offsets belongs to the groups that have those.
    let is_unread = |topic: &String| {
        catalog.store.queues_of(topic).iter().any(|queue| queue.next() > 0)
            && catalog.offsets.groups_of(topic).is_empty()
    };
    let unread: Vec<String> = of_pops.chain([names::retry_topic(group)]).filter(is_unread).collect();
    topics.extend(unread);
    topics
}

/// Returns a group's progress in the first `queues` queues of a topic, in the order of their ids.
pub fn progress(catalog: &Catalog, pop: &Pop, group: &str, topic: &str, queues: i32) -> Vec<Progress> {
    let committed = catalog.offsets.of(group, topic);
    let popped = pop.positions(catalog, topic, group);

    let in_queue = |id: i32| {
        let committed = committed.get(&id).map_or(0, |offset| (*offset).max(0) as u64);
        let (consumed, in_flight, oldest) = match popped.get(&(id as u32)) {
            Some(at) => (at.next - at.in_flight, at.in_flight, at.committed),
            None => (committed, 0, committed),
        };

        let queue = catalog.store.queue(topic, id as u32);
        let (min, max) = queue.as_ref().map_or((0, 0), |queue| (queue.bounds().0, queue.next()));
        let min = match &queue {
            Some(queue) if oldest < min => cold::estimate_first_offset(catalog, queue),
            _ => Estimate { value: min, is_pending: false },
        };
        Progress { queue, min: min.value, is_min_pending: min.is_pending, max, consumed, in_flight, oldest }
    };

    (0..queues).map(in_queue).collect()
}

/// Returns the queue and offset of the message at `offset` in each queue, where there is one.
pub fn next_messages(
    queues: &[Progress],
    offset: fn(&Progress) -> u64,
) -> impl Iterator<Item = (&Arc<Queue>, u64)> + Clone {
    queues.iter().filter_map(move |at| {
        Some((at.queue.as_ref()?, offset(at).max(at.min))).filter(|(_, offset)| *offset < at.max)
    })
}

/// Returns the store time of the oldest of these messages, in ms since the Unix epoch, or `None` if it cannot be read
/// now. It reads only one record from disk, because the log is in order of time. Blocks on disk I/O.
pub fn oldest_store_time<'a>(
    catalog: &Catalog,
    messages: impl Iterator<Item = (&'a Arc<Queue>, u64)> + Clone,
) -> Option<i64> {
    // All are requested, so that what the archive's cache lacks is downloaded for the next call.
    let archived =
        Vec::from_iter(messages.clone().map(|(queue, offset)| cold::store_time(catalog, queue, offset)));
    let archived: Vec<_> = archived.into_iter().collect::<Result<_, _>>().ok()?;

    // The store reports damage and read errors itself.
    let on_disk =
        || oldest_on_disk(&catalog.store, messages.map(|(queue, offset)| (&**queue, offset))).ok()?;
    archived.into_iter().flatten().min().or_else(on_disk)
}
