//! Admin requests that query, reset and copy consumer offsets.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use protocol::bodies::group_list::GroupList;
use protocol::bodies::offsets::{ConsumerOffsetSerializeWrapper, CorrectionOffsets};
use protocol::bodies::reset_offset::ResetOffset;
use protocol::bodies::stats::{ConsumeStats, ConsumeStatsList, OffsetWrapper};
use protocol::bodies::subscriptions::LossCount;
use protocol::bodies::topic_list::TopicList;
use protocol::json::JsonBody;
use protocol::names;
use protocol::requests::{
    CloneGroupOffset, GetBrokerConsumeStats, GetConsumeStats, GroupName, InvokeResetOffset,
    QueryCorrectionOffset, QueueBound, SearchOffset, TopicName,
};

use super::messages::MAX_BODY;
use crate::base::error::ResponseError;
use crate::base::offsets::{Queues, key};
use crate::messaging::consumption::lag::{self, Progress};
use crate::messaging::consumption::unordered::is_read_concurrently;
use crate::messaging::consumption::{scan, skipped};
use crate::messaging::reads::cold::{self, Estimate};
use crate::messaging::reads::moved_keys;
use crate::messaging::response::HandlerResult;
use crate::server::broker::Broker;
use crate::server::handlers::queue_offset;

/// Maximum number of queues in the statistics of a group. More would not fit into a response.
const MAX_LISTED_QUEUES: i64 = 150_000;

/// Returns all consumer offsets.
pub fn all(broker: &Broker) -> ConsumerOffsetSerializeWrapper {
    let (offset_table, data_version) = broker.offsets.all();
    // Java's slaves need the version.
    ConsumerOffsetSerializeWrapper { data_version: Some(data_version), offset_table }
}

/// Returns offsets and backlog of a group, queue by queue. Blocks on disk I/O.
pub fn consume_stats(
    broker: &Broker,
    r: &GetConsumeStats<'_>,
) -> Result<Estimate<ConsumeStats>, ResponseError> {
    let named = |text: &str| -> Vec<String> {
        text.split(';').map(str::trim).filter(|topic| !topic.is_empty()).map(str::to_owned).collect()
    };
    let list = r.topic_list.as_deref().map(named).filter(|list| !list.is_empty());
    let one = || r.topic.as_deref().filter(|topic| !topic.is_empty()).map(|topic| vec![topic.to_owned()]);
    let requested = list.or_else(one);
    let topics = requested.clone().unwrap_or_else(|| Vec::from_iter(lag::topics(broker, &r.consumer_group)));

    let mut stats = ConsumeStats::default();
    let mut is_pending = false;
    let mut listed = 0;
    for topic in topics {
        let Some(config) = broker.topics.get(&topic) else { continue };
        listed += i64::from(config.read_queue_nums);
        if listed > MAX_LISTED_QUEUES {
            let remark =
                format!("the topics have more than {MAX_LISTED_QUEUES} queues; request fewer topics");
            return Err(ResponseError::failed(remark));
        }

        if is_read_concurrently(&broker.consumption_context, &r.consumer_group, &config, Instant::now()) {
            stats.unordered_topics.push(topic.clone());
        }
        if broker.store.begin() > 0 {
            scan::count(&broker.consumption_context, &r.consumer_group, &topic);
        }

        let unread_move = moved_keys::first_unread(broker, &r.consumer_group, &topic);
        stats.unread_moves.extend(unread_move.map(|revision| (topic.clone(), revision)));
        stats.consume_tps += broker.stats.per_second("GROUP_GET_NUMS", &key(&topic, &r.consumer_group));
        let queues = lag::progress(broker, &broker.pop, &r.consumer_group, &topic, config.read_queue_nums);
        for (id, progress) in (0..).zip(&queues) {
            let of_queue = queue_stats(broker, r, progress)?;
            is_pending |= of_queue.is_pending;
            stats.offset_table.insert(broker.message_queue(&topic, id), of_queue.value);
        }
    }

    // Losses also concern topics without offsets: parents of lite topics, and those of a removed broker group.
    let requested = requested.map(BTreeSet::from_iter);
    broker.offsets.subscriptions.visit_group(&r.consumer_group, |topic, subscription| {
        if requested.as_ref().is_none_or(|requested| requested.contains(topic)) {
            let losses = subscription.losses_without(&broker.live.load().other_groups);
            let entry = |count: LossCount| Some((topic.to_owned(), count.if_any()?));
            stats.deleted_unread.extend(entry(losses.deleted_unread));
            stats.skipped.extend(entry(losses.skipped));
        }
    });
    Ok(Estimate { value: stats, is_pending })
}

fn queue_stats(
    broker: &Broker,
    r: &GetConsumeStats<'_>,
    progress: &Progress,
) -> Result<Estimate<OffsetWrapper>, ResponseError> {
    let mut is_pending = progress.is_min_pending;
    let last_consumed_ms = match (&progress.queue, progress.consumed.checked_sub(1)) {
        _ if r.skip_timestamps => None,
        // The backlog is known without the archive.
        (Some(queue), Some(last)) if last < queue.bounds().0 => {
            let time = queue_offset::store_time(broker, queue, last);
            is_pending |= time.as_ref().is_err_and(|error| error.pending.is_some());
            time.unwrap_or(None)
        }
        (Some(queue), Some(last)) => queue_offset::store_time(broker, queue, last)?,
        _ => None,
    };

    let value = OffsetWrapper {
        broker_offset: progress.max as i64,
        consumer_offset: progress.consumed as i64,
        last_timestamp: last_consumed_ms.unwrap_or(0),
        oldest_offset: (progress.oldest < progress.consumed).then_some(progress.oldest as i64),
        pull_offset: progress.delivered() as i64,
    };
    Ok(Estimate { value, is_pending })
}

/// Returns the groups that consume a topic: those connected and those with offsets on it.
pub fn groups_of_topic(broker: &Broker, r: &TopicName<'_>) -> Result<GroupList, ResponseError> {
    super::topics::find(broker, &r.topic)?;
    let connected = broker.clients.groups_subscribing(&r.topic);
    Ok(GroupList { group_list: connected.into_iter().chain(broker.offsets.groups_of(&r.topic)).collect() })
}

/// Returns the topics that a group has offsets on.
pub fn topics_of_group(broker: &Broker, r: &GroupName<'_>) -> TopicList {
    let topics = broker.offsets.topics_of(&r.group).into_iter();
    let topic_list = topics.filter(|topic| !topic.starts_with(names::LITE_TOPIC)).collect();
    TopicList { topic_list, broker_addr: Some(broker.advertised_address()) }
}

/// Returns offsets and backlog of all groups, as a [`ConsumeStatsList`]. Blocks on disk I/O.
pub fn broker_consume_stats(
    broker: &Broker,
    r: &GetBrokerConsumeStats,
) -> Result<HandlerResult, ResponseError> {
    let mut is_pending = false;
    let mut list = ConsumeStatsList { broker_addr: Some(broker.advertised_address()), ..Default::default() };
    for group in broker.groups.all().0.into_keys() {
        let is_wanted = |topic: &String| {
            // A connected group that no longer subscribes to a topic has no backlog there.
            broker.topics.get(topic).is_some_and(|topic| topic.order || !r.is_order)
                && broker.clients.subscription(&group, topic) != Some(None)
        };

        let mut of_group = Vec::new();
        for topic in lag::topics(broker, &group).into_iter().filter(is_wanted) {
            let one = GetConsumeStats {
                consumer_group: (&group).into(),
                topic: Some(topic.into()),
                topic_list: None,
                skip_timestamps: false,
            };
            let stats = consume_stats(broker, &one)?;
            is_pending |= stats.is_pending;
            for queue in stats.value.offset_table.values() {
                list.total_diff += (queue.broker_offset - queue.consumer_offset).max(0);
                list.total_inflight_diff += (queue.pull_offset - queue.consumer_offset).max(0);
            }
            of_group.push(stats.value);
        }
        list.consume_stats_list.push(BTreeMap::from([(group, of_group)]));
    }

    let body = list.encode();
    if body.len() > MAX_BODY {
        return Err(ResponseError::failed(format!(
            "the offsets of all groups take {} bytes, more than {MAX_BODY}; use consumerProgress for single groups",
            body.len()
        )));
    }
    Ok(HandlerResult::estimate(body, is_pending))
}

/// Returns for each queue the offset of the slowest group, or `i64::MAX` where all are ahead of `compare_group`.
pub fn correction(broker: &Broker, r: &QueryCorrectionOffset<'_>) -> CorrectionOffsets {
    let excluded: Vec<&str> = r.filter_groups.as_deref().unwrap_or_default().split(',').collect();
    let mut groups = broker.offsets.groups_of(&r.topic);
    groups.retain(|group| !excluded.contains(&group.as_str()));

    let mut slowest = Queues::new();
    for (queue_id, offset) in groups.iter().flat_map(|group| broker.offsets.of(group, &r.topic)) {
        let queue = broker.store.queue(&r.topic, queue_id as u32);
        if offset >= queue.map_or(0, |queue| cold::first_offset_or_lower(broker, &queue)) as i64 {
            slowest.entry(queue_id).and_modify(|known| *known = offset.min(*known)).or_insert(offset);
        }
    }

    for (queue_id, compared) in broker.offsets.of(&r.compare_group, &r.topic) {
        if slowest.get(&queue_id).is_none_or(|offset| *offset > compared) {
            slowest.insert(queue_id, i64::MAX);
        }
    }

    CorrectionOffsets { correction_offsets: slowest }
}

/// Resets a group's offsets in a topic to a timestamp, or one queue to an offset, even while consumers are running.
/// Returns the new offsets.
pub fn reset(broker: &Broker, r: &InvokeResetOffset<'_>) -> Result<ResetOffset, ResponseError> {
    let group = &*r.group;
    let topic = &*r.topic;

    if !broker.role.is_master() {
        return Err(ResponseError::failed("Can not reset offset in slave broker"));
    }
    let Some(config) = broker.topics.get(topic) else {
        return Err(ResponseError::no_topic(format!("Topic {topic} does not exist")).with_remedy_for(topic));
    };
    if broker.groups.get(group).is_none() {
        return Err(ResponseError::no_group(format!("Group {group} does not exist")));
    }

    let queues = 0..config.read_queue_nums;
    let queues: Queues = match r.queue_id {
        ..0 => {
            // Ask for all queues before failing, so that the archive is searched for them at once.
            let offsets: Vec<_> = queues.map(|id| Ok((id, offset_at(broker, r, id)?))).collect();
            offsets.into_iter().collect::<Result<_, ResponseError>>()?
        }
        id if queues.contains(&id) => Queues::from([(id, target_offset(broker, r, id)?)]),
        id => {
            let remark =
                format!("queueId {id} is out of range for topic {topic}, which has {} queues", queues.end);
            return Err(ResponseError::invalid(remark));
        }
    };

    skipped::reset_and_count(&broker.consumption_context, group, topic, &queues)?;
    let queue = |id| broker.message_queue(topic, id);
    Ok(ResetOffset { offset_table: queues.into_iter().map(|(id, offset)| (queue(id), offset)).collect() })
}

/// Returns the reset target for one queue: the requested offset, or else the offset at the requested time.
fn target_offset(broker: &Broker, r: &InvokeResetOffset<'_>, queue_id: i32) -> Result<i64, ResponseError> {
    let Some(offset) = r.offset.filter(|offset| *offset != -1) else { return offset_at(broker, r, queue_id) };
    let bound = QueueBound { topic: r.topic.clone(), queue_id };
    let (min, max) = broker.store.queue(&r.topic, queue_id as u32).map_or((0, 0), |queue| queue.bounds());
    let min = min as i64;
    let max = max as i64;

    // One past the maximum offset is accepted, as in Java.
    let min = if (min..=max + 1).contains(&offset) { min } else { queue_offset::min(broker, &bound)?.offset };
    if !(min..=max + 1).contains(&offset) {
        let remark = format!("Target offset {offset} not in consume queue range [{min}-{max}]");
        return Err(ResponseError::failed(remark));
    }
    Ok(offset.min(max))
}

/// Returns a queue's offset at the requested time, or its maximum offset if the time is negative.
fn offset_at(broker: &Broker, r: &InvokeResetOffset<'_>, queue_id: i32) -> Result<i64, ResponseError> {
    if r.timestamp < 0 {
        return Ok(queue_offset::max(broker, &QueueBound { topic: r.topic.clone(), queue_id }).offset);
    }
    let search =
        SearchOffset { topic: r.topic.clone(), queue_id, timestamp: r.timestamp, boundary_type: None };
    Ok(queue_offset::search(broker, &search)?.offset)
}

/// Copies one group's offsets to another, for one topic or for all that it has consumed.
pub fn copy(broker: &Broker, r: &CloneGroupOffset<'_>) -> Result<(), ResponseError> {
    let from = &*r.src_group;
    let to = &*r.dest_group;

    if !broker.role.is_master() {
        return Err(ResponseError::failed("Can not reset offset in slave broker"));
    }
    if broker.group_or_create(to)?.is_none() {
        return Err(ResponseError::no_group(format!("Group {to} does not exist")));
    }

    let topics = match r.topic.as_deref().filter(|topic| !topic.trim().is_empty()) {
        Some(topic) => vec![topic.to_owned()],
        None => broker.offsets.topics_of(from),
    };
    for topic in topics.iter().filter(|topic| **topic != names::retry_topic(from)) {
        // Skip topics that a connected group has unsubscribed from: their offsets are stale.
        let is_read = r.offline || broker.clients.subscription(from, topic) != Some(None);
        let mut queues = broker.offsets.of(from, topic);
        // The committed offsets of a POP group follow its acknowledgements only once a second.
        let popped = broker.pop.positions(broker, topic, from);
        queues.extend(popped.iter().map(|(id, at)| (id.cast_signed(), at.committed.cast_signed())));

        if is_read && broker.topics.get(topic).is_some() && !queues.is_empty() {
            skipped::reset_and_count(&broker.consumption_context, to, topic, &queues)?;
        }
    }
    Ok(())
}
