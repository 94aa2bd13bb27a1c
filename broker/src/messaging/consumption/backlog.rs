//! What one consumer group has yet to read, which topics it has abandoned, and in which queues it stands still.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use protocol::bodies::connection::ConsumerConnection;
use protocol::bodies::group_lag::Stall;
use protocol::bodies::heartbeat::{ConsumeType, MessageModel};
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use protocol::names::{LITE_TOPIC, RETRY_PREFIX};

use super::{ConsumptionContext, skipped};
use crate::base::clock::now_ms;
use crate::catalog::tables::topics::queues_in_use;
use crate::messaging::consumption::lag::{self, Progress};
use crate::messaging::reads::{moved_keys, selector};
use crate::messaging::subscriptions::read_history;

/// Maximum number of waiting queues that are watched per consumer group.
const MAX_STALLS: usize = 1024;
/// A scan ends with the group that takes it past this many subscriptions. The next one continues from there.
const MAX_SCANNED: usize = 16_384;

/// One consumer group on this broker.
pub struct Backlog {
    pub connected: Option<ConsumerConnection>,
    pub is_popping: bool,
    pub topics: Vec<TopicBacklog>,
    /// The longest first.
    pub stalls: Vec<Stall>,
}

pub struct TopicBacklog {
    pub topic: String,
    pub is_abandoned: bool,
    /// Empty where the broker has no queue offsets: with broadcasting, and for the parent of lite topics.
    pub queues: Vec<Progress>,
}

impl Backlog {
    /// Looks at a group, and advances the clocks of its stalls.
    pub fn observe(context: &ConsumptionContext, group: &str, now: Instant) -> Backlog {
        let config = context.groups.get(group);
        let parent = config.as_deref().and_then(SubscriptionGroupConfig::lite_parent);
        let connected = context.clients.consumer_connection(group);
        let is_broadcasting =
            connected.as_ref().is_some_and(|it| it.message_model == MessageModel::Broadcasting);

        let mut names = lag::topics(context, group);
        names.retain(|topic| !topic.starts_with(LITE_TOPIC));
        names.extend(connected.iter().flat_map(|it| it.subscription_table.keys().cloned()));
        names.extend(parent.map(str::to_owned));
        let is_popping = names.iter().any(|topic| context.pop.has_consumers(topic, group));

        let mut topics = Vec::new();
        for topic in names {
            let has_offsets = !is_broadcasting && parent != Some(&topic);
            let count = context.topics.get(&topic).filter(|_| has_offsets).map_or(0, |it| queues_in_use(&it));
            topics.push(TopicBacklog {
                is_abandoned: has_offsets
                    && connected.as_ref().is_some_and(|it| is_abandoned(context, group, &topic, it)),
                queues: lag::progress(context, &context.pop, group, &topic, count),
                topic,
            });
        }

        let mut backlog = Backlog { connected, is_popping, topics, stalls: Vec::new() };
        let may_consume = context.role.is_master() && config.is_some_and(|config| config.consume_enable);
        backlog.observe_stalls(context, group, may_consume, now);
        backlog
    }

    fn observe_stalls(&mut self, context: &ConsumptionContext, group: &str, may_consume: bool, now: Instant) {
        let is_running = may_consume && (self.connected.is_some() || self.is_popping);
        let read = self.topics.iter().filter(|topic| is_running && !topic.is_abandoned);
        let waiting = read.flat_map(|topic| &topic.queues).filter_map(|at| self.stall_in(context, group, at));
        let (positions, mut stalls): (Vec<_>, Vec<_>) = waiting.take(MAX_STALLS).unzip();

        for (stall, unmoved) in stalls.iter_mut().zip(context.stalls.observe(group, &positions, now)) {
            stall.duration_ms = now.saturating_duration_since(unmoved.since).as_millis() as i64;
            stall.has_moved = unmoved.has_moved;
        }
        stalls.sort_by_key(|stall| Reverse(stall.duration_ms));
        self.stalls = stalls;
    }

    /// Returns the message that a queue waits at, with the queue's uid and the offset.
    fn stall_in(
        &self,
        context: &ConsumptionContext,
        group: &str,
        at: &Progress,
    ) -> Option<((u64, u64), Stall)> {
        let queue = at.queue.as_ref().filter(|_| at.lag() > 0)?;
        let mut offset = at.oldest.max(at.min);
        let mut popped = context.pop.in_flight_at(context, group, queue, offset);

        // A message that waits for its retry holds up nothing, unless the order matters.
        if popped.take_if(|message| message.changed && !message.orderly).is_some() {
            offset = Some(at.delivered()).filter(|next| *next < at.max)?;
        }

        let reader = read_history::reader(context, group, queue);
        let puller =
            reader.as_ref().and_then(|it| context.clients.client_id_on(it.connection.load(Relaxed), group));
        let only_member = self.connected.as_ref().filter(|it| it.connection_set.len() == 1);
        let stall = Stall {
            broker: context.config.name.clone(),
            topic: queue.topic.to_string(),
            queue: queue.id as i32,
            offset: offset as i64,
            duration_ms: 0,
            has_moved: false,
            client: puller.or_else(|| Some(only_member?.connection_set.first()?.client_id.clone())),
            is_reset_pending: reader.is_some()
                && context.offsets.pending_reset(group, &queue.topic, queue.id as i32).is_some(),
            follows_skip: offset > 0
                && reader.as_ref().is_some_and(|reader| reader.skipped_to.load(Relaxed) == offset),
            // Some clients do not commit the messages that their filter has passed on the way there.
            is_reserved: reader.as_ref().and_then(|reader| reader.stopped_at(now_ms())) >= Some(offset),
            awaits_old_queue: context.replays.is_known(group, &queue.topic)
                && moved_keys::limit(context, group, queue, offset) == Some(offset),
            filter_error: self.filter_error(context, &queue.topic),
            is_in_flight: popped.is_some() || reader.is_some_and(|reader| offset < reader.delivered_to()),
            failed: popped.map_or(0, |message| message.attempts),
        };
        Some(((queue.uid, offset), stall))
    }

    fn filter_error(&self, context: &ConsumptionContext, topic: &str) -> Option<String> {
        let data = self.connected.as_ref()?.subscription_table.get(topic)?;
        let read =
            selector::read(&context.pop_context.expressions, Some(&data.expression_type), &data.sub_string);
        read.err().map(|error| error.remark.to_string())
    }
}

/// Observes the running groups from `first` on, so that their stalls have a duration when an administrator asks. Returns
/// where the next scan begins.
pub fn scan(context: &ConsumptionContext, first: &str, now: Instant) -> String {
    let mut running = BTreeSet::from_iter(context.clients.consumer_groups());
    read_history::expire_readers(context, |group| running.contains(group));

    let popping = context
        .pop
        .subscriptions()
        .into_iter()
        .filter(|(group, topic)| context.pop.has_consumers(topic, group));
    running.extend(popping.map(|(group, _)| group));
    running.retain(|_| context.role.is_master());

    context.stalls.retain(|group| running.contains(group));
    running.iter().for_each(|group| skipped::notify_stopped_consumers(context, group));
    observe_in_turn(&running, first, |group| Backlog::observe(context, group, now).topics.len())
}

/// Calls `observe`, which returns a group's number of subscriptions, up to [`MAX_SCANNED`]. Returns the group whose turn
/// is next.
fn observe_in_turn(groups: &BTreeSet<String>, first: &str, mut observe: impl FnMut(&str) -> usize) -> String {
    let (earlier, later): (Vec<_>, Vec<_>) = groups.iter().partition(|group| group.as_str() < first);
    let mut scanned = 0;
    for group in later.into_iter().chain(earlier) {
        if scanned >= MAX_SCANNED {
            return group.clone();
        }
        scanned += observe(group).max(1);
    }
    String::new()
}

/// Returns whether a group's connected consumers are known not to read a topic.
pub fn is_abandoned(
    context: &ConsumptionContext,
    group: &str,
    topic: &str,
    connected: &ConsumerConnection,
) -> bool {
    let topic = protocol::pop::origin(topic, group).unwrap_or(topic);
    // Pull consumers that assign queues to themselves have no subscription for them.
    let may_assign = connected.consume_type == ConsumeType::ConsumeActively;

    !(topic.starts_with(RETRY_PREFIX)
        || connected.subscription_table.is_empty()
        || context.clients.has_subscriber(group, topic)
        || context.pop.has_consumers(topic, group)
        || (may_assign && context.readers.has_topic(group, topic)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_are_bounded_and_reach_every_group_in_turn() {
        let groups = BTreeSet::from(["A", "B", "C"].map(str::to_owned));
        for (subscriptions, expected) in [(1, ["ABC", "ABC", "ABC"]), (MAX_SCANNED / 2, ["AB", "CA", "BC"])] {
            let mut first = String::new();
            let scans = [(); 3].map(|()| {
                let mut observed = String::new();
                first = observe_in_turn(&groups, &first, |group| {
                    observed.push_str(group);
                    subscriptions
                });
                observed
            });
            assert_eq!(scans, expected);
        }
    }
}
