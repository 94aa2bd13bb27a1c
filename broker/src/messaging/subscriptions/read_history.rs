//! Records a consumer group's [`ReadHistory`] on the master. It is persisted and replicated before the offsets, so no
//! broker has an offset without the gaps below it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use protocol::bodies::heartbeat::{ConsumeType, HeartbeatData, MessageModel};
use protocol::bodies::read_history::{Filter, Gap, GapCause, ReadHistory};
use protocol::names::{RETRY_PREFIX, is_system_group};
use store::Queue;

use crate::base::clock::now_ms;
use crate::catalog::limits;
use crate::catalog::state::Catalog;
use crate::catalog::tables::readers::{FilterText, Reader};

/// How long a reader is kept after its last pull.
const READER_IDLE_MS: i64 = 120_000;

/// The parts of a pull that the history records.
pub struct PullStart<'a> {
    pub connection: u64,
    pub offset: i64,
    pub filter: FilterText<'a>,
}

/// Records the filters of a heartbeat, and its kinds of consumers.
pub fn on_heartbeat(catalog: &Catalog, heartbeat: &HeartbeatData) {
    for consumer in &heartbeat.consumer_data_set {
        let group = &consumer.group_name;
        let pulls = consumer.consume_type == ConsumeType::ConsumeActively;
        let model = consumer.message_model;

        if heartbeat.without_sub {
            for topic in catalog.offsets.topics_of(group).iter().filter(|topic| has_filters(topic)) {
                edit(catalog, group, topic, |history| history.on_unnamed_filter(now_ms()));
                on_model(catalog, group, topic, model);
            }
        } else if catalog.groups.get(group).is_some() {
            for data in
                consumer.subscription_data_set.iter().filter(|data| catalog.topics.get(&data.topic).is_some())
            {
                if model == MessageModel::Clustering {
                    let filter = FilterText { kind: &data.expression_type, expression: &data.sub_string };
                    on_filter(catalog, group, &data.topic, filter);
                    on_consumer(catalog, group, &data.topic, pulls);
                }
                on_model(catalog, group, &data.topic, model);
            }
        }
    }
}

/// Records how a consumer reads a topic, to find when its group changes from clustering to broadcasting.
#[cold]
pub fn on_model(catalog: &Catalog, group: &str, topic: &str, model: MessageModel) {
    let stored = catalog.offsets.subscriptions.broadcasting_since_ms(group, topic);
    let since_ms = match model {
        MessageModel::Clustering => Some(i64::MAX),
        MessageModel::Broadcasting => stored.map(|since_ms| since_ms.min(now_ms())),
    };

    if since_ms != stored && has_filters(topic) {
        edit(catalog, group, topic, |history| history.broadcasting_since_ms = since_ms);
    }
}

/// Records that a consumer reads a topic with a filter.
#[cold]
pub fn on_filter(catalog: &Catalog, group: &str, topic: &str, filter: FilterText<'_>) {
    if has_filters(topic) {
        let filter = Filter::new(filter.kind, filter.expression);
        edit(catalog, group, topic, |history| history.on_filter(&filter, now_ms()));
    }
}

#[cold]
fn on_consumer(catalog: &Catalog, group: &str, topic: &str, pulls: bool) {
    if has_filters(topic) {
        edit(catalog, group, topic, |history| history.on_consumer(pulls, now_ms()));
    }
}

/// Records a pull, before the offset that it commits is stored. Returns the reader that its response must advance.
/// `on_first` runs first if the group has no reader in the queue.
pub fn on_pull(
    catalog: &Catalog,
    group: &str,
    queue: &Arc<Queue>,
    pull: &PullStart<'_>,
    on_first: impl FnOnce(),
) -> Option<Arc<Reader>> {
    if !catalog.role.is_master() {
        return None;
    }

    let generation = catalog.store.role_generation();
    let reader = match catalog.readers.get(group, queue, generation) {
        Some(reader) => reader,
        None if is_system_group(group) => return None,
        None => {
            on_first();
            let reader = catalog.readers.create(group, queue, generation, catalog.config.max_offsets);
            let history = catalog.offsets.subscriptions.get(group, &queue.topic).and_then(|it| it.history);
            reader.skipped_to.fetch_max(history.map_or(0, |it| it.skipped_to(queue.id)), Relaxed);
            reader
        }
    };
    reader.connection.store(pull.connection, Relaxed);

    let is_due = reader.filter.lock().renew(pull.filter, now_ms());
    if is_due {
        on_filter(catalog, group, &queue.topic, pull.filter);
        // One that assigns queues to itself names no topic in its heartbeats.
        if catalog.clients.has_pull_consumers(group) {
            on_consumer(catalog, group, &queue.topic, true);
        }
    }
    if pull.offset > reader.delivered_to() as i64 && pull.offset <= queue.next() as i64 {
        on_position(catalog, group, queue, pull.offset);
    }

    let is_before_skip = pull.offset < reader.skipped_to.load(Relaxed) as i64;
    if is_before_skip && catalog.offsets.accepts(group, &queue.topic, queue.id as i32, pull.offset) {
        let offset = pull.offset.max(0) as u64;
        edit(catalog, group, &queue.topic, |history| history.on_ignored_skip(queue.id, offset));
        reader.skipped_to.store(offset, Relaxed);
    }
    Some(reader)
}

/// Records that a consumer is at `offset`, before that is stored. What it has passed without a delivery becomes a gap.
pub fn on_position(catalog: &Catalog, group: &str, queue: &Queue, offset: i64) {
    let reader = reader(catalog, group, queue);
    let delivered_to = reader.as_ref().map_or(0, |reader| reader.delivered_to());
    if offset <= delivered_to as i64 || !catalog.offsets.accepts(group, &queue.topic, queue.id as i32, offset)
    {
        return;
    }

    let committed = catalog.offsets.get(group, &queue.topic, queue.id as i32).unwrap_or(0).max(0) as u64;
    add_gap(catalog, group, queue, delivered_to.max(committed)..offset as u64, GapCause::NoDelivery);
    reader.inspect(|reader| reader.advance(queue.next().min(offset as u64)));
}

/// Records that a group passes these offsets without a known consumption.
pub fn add_gap(catalog: &Catalog, group: &str, queue: &Queue, offsets: Range<u64>, cause: GapCause) {
    if !offsets.is_empty() {
        let gap = Gap {
            queue: queue.id,
            from: offsets.start,
            to: offsets.end,
            time_ms: catalog.store.now_ms(),
            cause,
        };
        edit(catalog, group, &queue.topic, |history| history.add_gap(gap));
    }
}

/// Records that a group will read these offsets again.
pub fn on_rewind(catalog: &Catalog, group: &str, queue: &Queue, offsets: Range<u64>) {
    edit(catalog, group, &queue.topic, |history| history.on_rewind(queue.id, offsets.start));
    reader(catalog, group, queue).inspect(|reader| reader.rewind(offsets.start));
    add_gap(catalog, group, queue, offsets, GapCause::Rewound);
}

/// Returns the reader of a queue that a group pulls from this master.
pub fn reader(catalog: &Catalog, group: &str, queue: &Queue) -> Option<Arc<Reader>> {
    catalog.readers.get(group, queue, catalog.store.role_generation())
}

/// Removes idle readers. A consumer with a full buffer stops pulling, so its reader stays until it has committed.
pub fn expire_readers(catalog: &Catalog, is_connected: impl Fn(&str) -> bool) {
    let now_ms = now_ms();
    for group in catalog.readers.groups() {
        let is_connected = is_connected(&group);
        catalog.readers.retain(&group, |reader| {
            let queue = &reader.queue;
            let is_recent = now_ms - reader.filter.lock().recorded_ms < READER_IDLE_MS;
            let committed = || catalog.offsets.get(&group, &queue.topic, queue.id as i32).unwrap_or(0);
            !queue.is_removed() && (is_recent || (is_connected && reader.delivered_to() as i64 > committed()))
        });
    }
}

/// Returns false for a retry topic, which has a history only if it has gaps.
pub fn has_filters(topic: &str) -> bool {
    !topic.starts_with(RETRY_PREFIX)
}

fn edit(catalog: &Catalog, group: &str, topic: &str, change: impl FnOnce(&mut ReadHistory)) {
    if !catalog.role.is_master() || is_system_group(group) {
        return;
    }

    let subscriptions = &catalog.offsets.subscriptions;
    let stored = subscriptions.get(group, topic);
    if stored.is_none() && !limits::has_room_for_history(catalog, group) {
        return;
    }

    // A history that starts late says nothing about what the group has passed before.
    let mut initial = ReadHistory::default();
    let stored = stored.unwrap_or_default();
    if stored.history.is_none() && (has_filters(topic) || stored.skipped.is_some()) {
        let time_ms = catalog.store.now_ms();
        for (queue, offset) in catalog.offsets.of(group, topic) {
            let to = offset.max(0) as u64;
            initial.add_gap(Gap { queue: queue as u32, from: 0, to, time_ms, cause: GapCause::NoDelivery });
        }
    }
    subscriptions.edit_history(group, topic, initial, change);
}
