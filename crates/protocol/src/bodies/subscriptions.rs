//! What a broker group stores about one consumer group on one topic, besides its offsets (GET_SUBSCRIPTIONS, a Gantry
//! extension). Brokers use the same form in their table, their log and the archive.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::read_history::ReadHistory;

/// How many removed broker groups a subscription remembers. Their counts stay in the totals.
const MAX_INHERITED: usize = 64;
/// Maximum number of ranges in [`ResentLetters`], so that a subscription fits in a metadata record.
const MAX_RESENT_RANGES: usize = 512;

/// One consumer group on one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Subscription {
    /// Absent for retry topics and lite topics, which are always read from their first message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<StartTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted_unread: Option<LossCount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<LossCount>,
    /// The parts of both counts that come from removed broker groups, by broker name. Oldest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<(String, Losses)>,
    /// By queue, the offset below which deleted messages are either counted or older than the subscription.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub counted_to: BTreeMap<u32, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<ReadHistory>,
    /// Only on a dead-letter topic, for the brokers' own group.
    #[serde(skip_serializing_if = "ResentLetters::is_empty")]
    pub resent: ResentLetters,
    /// The queues in which running consumers have yet to be moved to the stored offset, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pending_resets: Vec<PendingResets>,
    /// Only for the brokers' own group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<Box<OrderFacts>>,
}

/// What a broker group knows about a topic that matters when its keys move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct OrderFacts {
    /// No delayed message becomes due after this time, in Unix ms.
    pub delayed_until_ms: i64,
    /// The same for those with a sharding key.
    pub keyed_until_ms: i64,
    /// Oldest first.
    pub moves: Vec<KeyMove>,
}

/// One broker group's part in a move of keys. Positions are physical offsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeyMove {
    /// That of the queue list after the move.
    pub revision: u32,
    /// The queues that keys have left, and the end of those keys' messages.
    pub closed: Range<u32>,
    pub closed_at: u64,
    /// The queues that have got keys, and the start of those keys' messages.
    pub opened: Range<u32>,
    pub opened_at: u64,
}

/// The queues from `first` to `last`, whose offsets were reset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PendingResets {
    pub first: i32,
    pub last: i32,
    /// Whether consumers before the offset stay where they are.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_rewind: bool,
}

impl Subscription {
    /// Returns whether it only records reads, as for a consumer that keeps its offsets itself.
    pub fn has_only_history(&self) -> bool {
        *self == Subscription { history: self.history.clone(), ..Subscription::default() }
    }

    /// Returns both counts.
    pub fn losses(&self) -> Losses {
        Losses {
            deleted_unread: self.deleted_unread.unwrap_or_default(),
            skipped: self.skipped.unwrap_or_default(),
        }
    }

    /// Returns both counts without the parts from these broker groups. After a cancelled drain, a broker group still
    /// reports what it has sent.
    pub fn losses_without(&self, broker_names: &[String]) -> Losses {
        let mut losses = self.losses();
        for (_, part) in self.inherited.iter().filter(|(name, _)| broker_names.contains(name)) {
            losses.deleted_unread.remove(part.deleted_unread);
            losses.skipped.remove(part.skipped);
        }
        losses
    }

    /// Returns the part of the counts that comes from a removed broker group.
    pub fn inherited_from(&self, broker_name: &str) -> Option<Losses> {
        self.inherited.iter().find(|(name, _)| name == broker_name).map(|(_, losses)| *losses)
    }

    /// Adds the counts of a broker group that is being removed, in place of those that it has sent before.
    pub fn inherit(&mut self, broker_name: &str, losses: Losses) {
        let total = self.losses();
        let earlier = self.inherited_from(broker_name).unwrap_or_default();
        let replace = |part: fn(Losses) -> LossCount| {
            let mut count = part(total);
            count.remove(part(earlier));
            count.add(part(losses));
            count.if_any()
        };
        self.deleted_unread = replace(|losses| losses.deleted_unread);
        self.skipped = replace(|losses| losses.skipped);

        self.inherited.retain(|(name, _)| name != broker_name);
        self.inherited.push((broker_name.to_owned(), losses));
        self.inherited.drain(..self.inherited.len().saturating_sub(MAX_INHERITED));
    }
}

/// The dead letters of a topic that were resent: queue, first offset and end of each range, in order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResentLetters(Vec<(u32, u64, u64)>);

impl ResentLetters {
    /// Returns whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the end of the range that has an offset.
    pub fn end_of(&self, queue: u32, offset: u64) -> Option<u64> {
        let found = self.0.iter().find(|(id, from, to)| *id == queue && (*from..*to).contains(&offset));
        found.map(|(_, _, to)| *to)
    }

    /// Adds a dead letter. Beyond the limit, the last range is forgotten, so its dead letters stay.
    pub fn insert(&mut self, queue: u32, offset: u64) {
        self.0.push((queue, offset, offset + 1));
        self.0.sort_unstable();
        self.0.dedup_by(|later, earlier| {
            let is_adjacent = later.0 == earlier.0 && later.1 <= earlier.2;
            if is_adjacent {
                earlier.2 = earlier.2.max(later.2);
            }
            is_adjacent
        });
        self.0.truncate(MAX_RESENT_RANGES);
    }

    /// Forgets the dead letters from the end of each queue on. Returns whether there were any.
    pub fn clamp(&mut self, end_of_queue: impl Fn(u32) -> u64) -> bool {
        let mut was_ahead = false;
        self.0.retain_mut(|(id, from, to)| {
            let end = end_of_queue(*id);
            was_ahead |= *to > end;
            *to = end.min(*to);
            *from < *to
        });
        was_ahead
    }

    /// Forgets the ranges of a queue that end before an offset.
    pub fn remove_before(&mut self, queue: u32, offset: u64) {
        self.0.retain(|(id, _, to)| *id != queue || *to > offset);
    }
}

/// Where a consumer group starts in a queue in which it has no offset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StartTime {
    /// It gets every message that was stored since this time, in Unix ms by the broker's clock.
    pub time_ms: i64,
    /// Whether its consumers also want older messages, from a time that only they know (`CONSUME_FROM_TIMESTAMP`).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reads_older: bool,
    /// When it first contacted the topic, in Unix ms. Absent if that is unknown, which counts as long ago.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joined_ms: Option<i64>,
}

impl StartTime {
    /// The start of a consumer group that reads all messages, or whose real start is unknown.
    pub const FIRST: StartTime = StartTime::at(0);

    /// Returns the start of a consumer group that wants no message from before `time_ms`.
    pub const fn at(time_ms: i64) -> StartTime {
        StartTime { time_ms, reads_older: false, joined_ms: None }
    }
}

/// The messages of a topic that a consumer group has passed without consuming them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Losses {
    /// Deleted by retention.
    pub deleted_unread: LossCount,
    /// Skipped by an offset reset, or abandoned by a scale-in.
    pub skipped: LossCount,
}

impl Losses {
    /// Returns both numbers of messages.
    pub fn messages(&self) -> [u64; 2] {
        [self.deleted_unread.messages, self.skipped.messages]
    }
}

/// The body of STORE_LOSSES: counts of a broker group that is being removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RemovedLosses {
    pub broker_name: String,
    /// By `topic@group`.
    pub losses: BTreeMap<String, Losses>,
}

/// One of the [`Losses`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LossCount {
    pub messages: u64,
    /// When `messages` last grew, in Unix ms.
    pub last_time_ms: i64,
}

impl LossCount {
    /// Adds the count of another queue or broker group.
    pub fn add(&mut self, other: LossCount) {
        self.messages = self.messages.saturating_add(other.messages);
        self.last_time_ms = self.last_time_ms.max(other.last_time_ms);
    }

    /// Returns the count unless it is zero.
    pub fn if_any(self) -> Option<LossCount> {
        (self.messages > 0).then_some(self)
    }

    fn remove(&mut self, part: LossCount) {
        self.messages = self.messages.saturating_sub(part.messages);
    }
}

/// The body of the request. A broker may ignore the filters, and respond with more.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionQuery {
    #[serde(flatten)]
    pub cursor: SubscriptionCursor,
    /// Asks only for start times, and for the current filters of a group that has several.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub starts_only: bool,
    /// Asks only for these topics, unless there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub topics: BTreeSet<String>,
}

/// A place in the order in which a broker's subscriptions got their start times. The default is the beginning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionCursor {
    /// Identifies the broker's process. Any other process responds from the beginning.
    pub process: u64,
    pub after: u64,
}

/// The body of the response.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SubscriptionPage {
    /// The broker's clock, in Unix ms.
    pub broker_time_ms: i64,
    pub has_more: bool,
    pub next: SubscriptionCursor,
    /// Always true. The previous release's operator sends no STORE_LOSSES without it.
    pub stores_losses: bool,
    /// By `topic@group`.
    pub subscriptions: BTreeMap<String, Subscription>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::JsonBody;

    #[test]
    fn each_removed_broker_group_counts_once_with_its_last_figures() {
        let count = |messages| LossCount { messages, last_time_ms: 1 };
        let mut subscription = Subscription { deleted_unread: Some(count(100)), ..Subscription::default() };

        let totals =
            [("a", 10, 5), ("a", 10, 5), ("b", 1, 0), ("a", 20, 0)].map(|(name, deleted, skipped)| {
                subscription
                    .inherit(name, Losses { deleted_unread: count(deleted), skipped: count(skipped) });
                subscription.losses().messages()
            });
        assert_eq!(totals, [[110, 5], [110, 5], [111, 5], [121, 0]]);
        assert_eq!(subscription.skipped, None);
    }

    #[test]
    fn resent_dead_letters_merge_into_ranges_in_any_order() {
        let mut resent = ResentLetters::default();
        for (queue, offset) in [(0, 2), (1, 3), (0, 0), (0, 7), (0, 1), (0, 1)] {
            resent.insert(queue, offset);
        }
        assert_eq!(resent.0, [(0, 0, 3), (0, 7, 8), (1, 3, 4)]);
        assert_eq!([0, 2, 3, 7].map(|offset| resent.end_of(0, offset)), [Some(3), Some(3), None, Some(8)]);

        resent.remove_before(0, 4);
        assert_eq!(resent.0, [(0, 7, 8), (1, 3, 4)]);
    }

    #[test]
    fn a_query_and_a_plain_cursor_are_read_as_each_other() {
        let cursor = SubscriptionCursor { process: u64::MAX >> 1, after: 7 };
        let query = SubscriptionQuery { cursor, starts_only: true, topics: ["T".to_owned()].into() };
        assert_eq!(serde_json::from_slice::<SubscriptionCursor>(&query.encode()).unwrap(), cursor);

        let unfiltered = SubscriptionQuery { cursor, ..SubscriptionQuery::default() };
        assert_eq!(SubscriptionQuery::decode(&serde_json::to_vec(&cursor).unwrap()), Ok(unfiltered));
    }
}
