//! What a broker group stores about one consumer group on one topic, besides its offsets (GET_SUBSCRIPTIONS, a Gantry
//! extension). Brokers use the same form in their table, their log and the archive.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// One consumer group on one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Subscription {
    /// Absent for retry topics and lite topics, which are always read from their first message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start: Option<StartTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted_unread: Option<DeletedUnread>,
    /// By queue, the offset below which deleted messages are either counted or older than the subscription.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub counted_to: BTreeMap<u32, u64>,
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
}

impl StartTime {
    /// The start of a consumer group that reads all messages, or whose real start is unknown.
    pub const FIRST: StartTime = StartTime::at(0);

    /// Returns the start of a consumer group that wants no message from before `time_ms`.
    pub const fn at(time_ms: i64) -> StartTime {
        StartTime { time_ms, reads_older: false }
    }
}

/// The messages that retention has deleted before a consumer group consumed them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct DeletedUnread {
    pub messages: u64,
    /// When `messages` last grew, in Unix ms.
    pub last_time_ms: i64,
}

impl DeletedUnread {
    /// Adds the count of another queue or broker group.
    pub fn add(&mut self, other: DeletedUnread) {
        self.messages = self.messages.saturating_add(other.messages);
        self.last_time_ms = self.last_time_ms.max(other.last_time_ms);
    }
}

/// The body of the request: a place in the order in which a broker's subscriptions got their start times. The default
/// is the beginning.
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
    /// By `topic@group`.
    pub subscriptions: BTreeMap<String, Subscription>,
}
