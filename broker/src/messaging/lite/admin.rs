//! Admin queries about lite topics, used by `mqadmin`: request codes 200074 to 200079.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use protocol::bodies::lite::{
    BrokerLiteInfo, ClientGroup, LiteClientInfo, LiteGroupInfo, LiteLag, LiteTopicInfo, ParentTopicInfo,
};
use protocol::bodies::stats::{OffsetWrapper, TopicOffset};
use protocol::requests::{GetLiteClientInfo, GetLiteGroupInfo, GetLiteTopicInfo, GroupName, TopicName};

use super::directory::LiteTopic;
use super::lag::{self, Lag};
use super::{LiteContext, State, checks, pointer, queue_name, with_state};
use crate::base::error::ResponseError;
use crate::messaging::response::HandlerResult;

/// Maximum number of entries in a list of a response.
const MAX_LISTED: i32 = 10_000;
/// Value for "none" or "never" in responses.
const NONE: i32 = -1;

/// Returns the broker's totals, its parent topics and their groups.
pub fn broker_info(context: &LiteContext) -> Result<BrokerLiteInfo, ResponseError> {
    let parents = context.topics.all().0.into_iter().filter(|(_, config)| config.is_lite());
    let topic_meta =
        parents.map(|(name, config)| (name, config.lite_expiration_minutes().unwrap_or(NONE))).collect();
    let group_meta = groups_by_parent(context);
    let topics = context.store.topics().len();
    let mut offset_table_size = 0;
    context.offsets.visit(|_, _| offset_table_size += 1);

    with_state(context, |State { directory, groups }| {
        Ok(BrokerLiteInfo {
            cq_table_size: (topics + directory.len()) as i64,
            current_lmq_num: directory.len() as i64,
            event_map_size: groups.sum(|group| group.clients.len()) as i64,
            group_meta,
            lite_subscription_count: groups.sum(|group| group.subscriptions.len()) as i64,
            max_lmq_num: context.config.max_lite_topics as i64,
            offset_table_size,
            order_info_count: groups.sum(|group| group.queue_states.len()) as i64,
            store_type: "default".to_owned(),
            topic_meta,
        })
    })
}

/// Returns how many lite topics a parent has, and its groups.
pub fn parent_info(context: &LiteContext, r: &TopicName<'_>) -> Result<ParentTopicInfo, ResponseError> {
    let ttl = checks::parent(context, &r.topic)?.lite_expiration_minutes().unwrap_or(NONE);
    let groups = groups_by_parent(context).remove(&*r.topic).unwrap_or_default();
    with_state(context, |State { directory, .. }| {
        let topics = directory.of(&r.topic).filter(|(_, topic)| !topic.is_deleted(&context.store, &r.topic));
        let lite_topic_count = topics.count() as i64;
        let lmq_num = directory.len() as i64;
        Ok(ParentTopicInfo { groups, lite_topic_count, lmq_num, topic: r.topic.to_string(), ttl })
    })
}

/// Returns the offsets and the subscribers of a lite topic.
pub fn topic_info(context: &LiteContext, r: GetLiteTopicInfo) -> Result<LiteTopicInfo, ResponseError> {
    let GetLiteTopicInfo { parent_topic, lite_topic } = r;
    checks::parent(context, &parent_topic)?;
    with_state(context, |State { directory, groups }| {
        let mut subscriber = Vec::new();
        for (name, group) in groups.by_name.iter().filter(|(_, group)| group.binding.parent == parent_topic) {
            let clients = group.subscribers(&lite_topic).into_iter();
            subscriber
                .extend(clients.map(|id| ClientGroup { client_id: id.to_string(), group: name.clone() }));
        }
        subscriber.truncate(MAX_LISTED as usize);

        let offsets = directory.get(&context.store, &parent_topic, &lite_topic).map(|topic| TopicOffset {
            last_update_timestamp: topic.last_ms,
            max_offset: topic.client_offset(topic.slot.next()),
            min_offset: topic.client_offset(topic.first()),
        });
        // A broker serves whatever was sent to it, however producers spread their lite topics.
        let sharding_to_broker = offsets.is_some();
        let topic_offset = offsets.unwrap_or_default();
        Ok(LiteTopicInfo { lite_topic, parent_topic, sharding_to_broker, subscriber, topic_offset })
    })
}

/// Returns what a client subscribes to.
pub fn client_info(context: &LiteContext, r: GetLiteClientInfo) -> Result<LiteClientInfo, ResponseError> {
    checks::parent(context, &r.parent_topic)?;
    let config = checks::bound_group(context, &r.group, &r.parent_topic)?;
    with_state(context, |state| {
        let group = state.groups.get(&config);
        let client = group.clients.get(r.client_id.as_str());
        let listed = group.subscriptions.of(&r.client_id).take(r.max_count.clamp(0, MAX_LISTED) as usize);
        Ok(LiteClientInfo {
            last_access_time: client.map_or(NONE.into(), |client| client.popped_ms),
            last_consume_time: client.map_or(NONE.into(), |client| client.consumed_ms),
            lite_topic_count: client
                .map_or(NONE.into(), |_| group.subscriptions.of(&r.client_id).count() as i64),
            lite_topic_set: listed.map(|name| queue_name(&r.parent_topic, name)).collect(),
            client_id: r.client_id.clone(),
            group: r.group,
            parent_topic: r.parent_topic,
        })
    })
}

/// Returns the lag of a group, in one lite topic or in all. Blocks on disk I/O.
pub fn group_info(context: &LiteContext, r: GetLiteGroupInfo) -> Result<LiteGroupInfo, ResponseError> {
    let (config, parent_topic) = checks::group(context, &r.group)?;
    let lite_topic = r.lite_topic.filter(|name| !name.is_empty());
    let lags = lag::of(context, &config, lite_topic.as_deref())?;

    let mut lagging = Vec::new();
    for lag in lags.iter().filter(|lag| lag.is_consumed && lag.messages > 0) {
        lagging.push(LiteLag {
            earliest_unconsumed_timestamp: store_time(context, &lag.topic, lag.position)?,
            lag_count: lag.messages as i64,
            lite_topic: lag.name.to_string(),
        });
    }

    let top =
        |sorted: &[LiteLag]| sorted.iter().take(r.top_k.clamp(0, MAX_LISTED) as usize).cloned().collect();
    lagging.sort_by_key(|lag| Reverse(lag.lag_count));
    let lag_count_top_k = top(&lagging);
    lagging.sort_by_key(|lag| lag.earliest_unconsumed_timestamp);

    let one = lags.first().filter(|lag| lite_topic.is_some() && lag.is_consumed);
    let is_unknown = lite_topic.is_some() && lags.is_empty();
    Ok(LiteGroupInfo {
        earliest_unconsumed_timestamp: lagging
            .first()
            .map_or(NONE.into(), |lag| lag.earliest_unconsumed_timestamp),
        group: r.group,
        lag_count_top_k,
        lag_timestamp_top_k: top(&lagging),
        lite_topic,
        lite_topic_offset_wrapper: one.map(|lag| offsets_of(context, lag)).transpose()?,
        parent_topic,
        total_lag_count: if is_unknown { NONE.into() } else { lag::total(&lags) as i64 },
        unread_count: lag::unread(&lags) as i64,
    })
}

/// Wakes the suspended pops of a group. Unlike RocketMQ's event queues, inboxes never drop entries, so they need no
/// refill.
pub fn trigger_dispatch(context: &LiteContext, r: &GroupName<'_>) -> Result<HandlerResult, ResponseError> {
    let (config, _) = checks::group(context, &r.group)?;
    with_state(context, |state| {
        state.groups.get(&config).wake_all();
        Ok(HandlerResult::success())
    })
}

fn offsets_of(context: &LiteContext, lag: &Lag) -> Result<OffsetWrapper, ResponseError> {
    let consumer_offset = lag.topic.client_offset(lag.position);
    Ok(OffsetWrapper {
        broker_offset: consumer_offset + lag.messages as i64,
        consumer_offset,
        last_timestamp: if consumer_offset > 0 {
            store_time(context, &lag.topic, lag.position - 1)?
        } else {
            0
        },
        oldest_offset: None,
        pull_offset: consumer_offset,
    })
}

fn store_time(context: &LiteContext, topic: &LiteTopic, offset: u64) -> Result<i64, ResponseError> {
    Ok(pointer::read(&context.store, &topic.slot, offset, true)?.map_or(NONE.into(), |(_, ms)| ms))
}

fn groups_by_parent(context: &LiteContext) -> BTreeMap<String, BTreeSet<String>> {
    let mut parents: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, config) in context.groups.all().0 {
        if let Some(parent) = config.lite_parent() {
            parents.entry(parent.to_owned()).or_default().insert(name);
        }
    }
    parents
}
