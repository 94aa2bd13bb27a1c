//! What happened to one message: its outcome, its state in each consumer group, and the events in time order. Every
//! answer has evidence on the brokers, or is "unknown" with a [`Doubt`].
//!
//! - `evidence`: queries the brokers; `records`: relates the message's records to each other; `decide`: concludes
//! - `text`: the English texts and the JSON values

use client::message::ReceivedMessage;
use serde::Serialize;

use crate::AdminError;
use crate::search::{Search, UnreachableGroup};

mod decide;
mod evidence;
mod records;
#[cfg(test)]
mod tests;
mod text;

pub use records::distinct_messages;

/// The history of one message.
#[derive(Debug)]
pub struct History {
    /// The record in the message's topic if there is one, and otherwise the record that was asked about.
    pub message: ReceivedMessage,
    pub outcome: Outcome,
    /// In time order.
    pub events: Vec<Event>,
    /// Sorted by name. Empty unless the message has reached its topic.
    pub groups: Vec<Track>,
    /// At least this many consumer groups are left out, because the user may not query them.
    pub denied_groups: usize,
    pub unreachable: Vec<UnreachableGroup>,
}

/// Whether a message has reached its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Stored,
    /// Its transaction waits for the producer.
    Open,
    RolledBack,
    /// The broker has stopped asking the producer about its transaction.
    Discarded,
    /// It waits for its delivery time.
    Pending,
    Recalled,
    Unknown(Doubt),
}

/// A message in one consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Track {
    pub group: String,
    pub state: State,
    /// The failed attempts that the brokers know of.
    pub failed: i32,
    /// The group's committed offset in the message's queue, if any.
    pub next_offset: Option<i64>,
    /// Connected consumers that subscribe to the topic.
    pub clients: usize,
    /// Whether `state` is that of a resent copy.
    pub is_resent: bool,
    /// The record behind [`State::DeadLetter`].
    pub dead_letter: Option<ReceivedMessage>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Delivered and acknowledged, with no retry after that.
    Consumed,
    /// A pull consumer has fetched it and moved on, perhaps with a seek.
    Delivered,
    /// A consumer has fetched it, and has not acknowledged it.
    InFlight,
    Retrying,
    DeadLetter,
    Filtered,
    /// An administrator has moved the group past it.
    Skipped,
    NotYet,
    NotOnline,
    Unknown(Doubt),
}

/// Why the cluster cannot know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Doubt {
    Broadcasting,
    LiteTopic,
    FiltersDiffer,
    NoDelivery,
    ResetAfterDelivery,
    Replayed,
    Gateway,
    MayHaveGivenUp,
    NoHistory,
    // The values of `--output json` are stable.
    #[serde(rename = "old_broker")]
    ApacheBroker,
    NoMessageId,
    RetriesHidden,
    /// A broker group did not respond, a result was cut off, or records kept appearing.
    IncompleteSearch,
    NoResolution,
    Overdue,
    TopicDeleted,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// By the clock of the broker that has the evidence.
    pub time_ms: i64,
    #[serde(flatten)]
    pub step: Step,
    /// The consumer group that it concerns.
    pub group: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum Step {
    Sent,
    SentInTransaction,
    Scheduled { due_ms: i64 },
    Delayed { level: i64 },
    Committed,
    RolledBack,
    Discarded,
    Recalled,
    Due,
    Failed { attempt: i32 },
    RetryDue,
    DeadLettered,
    ResentToGroup,
    ResentToTopic,
    Skipped,
}

/// Returns the history of the message that `record` belongs to, which may be any of its records.
pub async fn history(search: &Search, record: &ReceivedMessage) -> Result<History, AdminError> {
    Ok(decide::conclude(evidence::gather(search, record).await?, client::now_ms()))
}
