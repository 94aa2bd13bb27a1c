//! What a broker knows about single messages: FIND_MESSAGES, GET_MESSAGE_STATE and the rejections of a resend. All are
//! Gantry extensions.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::read_history::Gap;
use crate::names::MAX_RETRY_TOPIC;

/// The first line of the response to FIND_MESSAGES. The records follow it, newest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FoundMessages {
    /// The value of `before` that continues the search, unless it has reached the start of the log.
    pub next: Option<i64>,
    /// Whether the user may not read some topics, which were left out.
    pub has_denied_topics: bool,
    /// Topics with further messages in the archive, which QUERY_MESSAGE searches. Only in the last response.
    pub archived_topics: Vec<String>,
}

/// The response to GET_MESSAGE_STATE.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct MessageState {
    /// For a half message: whether the master waits for its producer.
    pub is_open: bool,
    /// For a half message: when its producer committed it or rolled it back.
    pub resolved_ms: Option<i64>,
    /// For a half or scheduled message: whether its topic was deleted since.
    pub is_topic_deleted: bool,
    pub groups: BTreeMap<String, Delivery>,
    /// The number of consumer groups that the user may not query.
    pub denied_groups: usize,
}

/// The evidence for one record and one consumer group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Delivery {
    /// The group's committed offset in the record's queue.
    pub committed: Option<i64>,
    /// Connected consumers that subscribe to the topic.
    pub clients: usize,
    /// Also true for POP consumers that send no heartbeats.
    pub is_online: bool,
    pub is_broadcasting: bool,
    /// Whether the group has, or has had, consumers that are not behind a proxy or a gateway.
    pub has_remoting_consumers: bool,
    /// Whether a pull consumer may have read the record. Its offset does not show that the application has got it.
    pub is_pulled_by_application: bool,
    /// Whether the group reads lite topics, which have their own offsets.
    pub is_lite: bool,
    /// Whether the offset or a POP acknowledgement has passed the record.
    pub is_passed: bool,
    /// Whether a consumer has fetched the record, which is not passed yet.
    pub is_in_flight: bool,
    /// Failed POP deliveries of a record that is in flight.
    pub failed: i32,
    pub filter: FilterMatch,
    pub gap: Option<Gap>,
    /// When an offset reset last moved the group back before the record.
    pub rewound_ms: Option<i64>,
    /// Whether the group's retries or dead letters were deleted since, or the user may not read them.
    pub hides_retries: bool,
}

/// How many of the filters with which a group may have read a record select it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FilterMatch {
    All,
    Some,
    None,
    /// The broker's history of the group does not cover the record.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Why a consumer group would not receive a resent message. It is the body of the error response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "reason")]
pub enum Undeliverable {
    ReadOnly { broker: String },
    NoDeadLetter { offset: i64 },
    NoMessage { offset: i64 },
    NoGroup,
    LiteGroup,
    TopicNotReadable { topic: String, broker: String },
    NameTooLong { topic: String },
    RetryTopicClosed { topic: String },
    NotSubscribed { topic: String },
    Filtered,
    NoRetryTopic,
    Offline,
}

impl fmt::Display for Undeliverable {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ReadOnly { broker } => write!(out, "{broker} is read-only; resend to all groups"),
            Self::NoDeadLetter { offset } => {
                write!(out, "it has no such dead letter at {offset}; list them again")
            }
            Self::NoMessage { offset } => {
                write!(out, "there is no such message at {offset}; search for it again")
            }
            Self::NoGroup => write!(out, "it does not exist; create it and start a consumer"),
            Self::LiteGroup => {
                write!(out, "it reads lite topics, which have no retry topic; resend to all groups")
            }
            Self::TopicNotReadable { topic, broker } => {
                write!(out, "topic {topic} is not readable on {broker}; resend to all groups")
            }
            Self::NameTooLong { topic } => {
                write!(out, "the name {topic} has more than {MAX_RETRY_TOPIC} bytes; resend to all groups")
            }
            Self::RetryTopicClosed { topic } => write!(
                out,
                "topic {topic} needs a queue with read and write permission; or resend to all groups"
            ),
            Self::NotSubscribed { topic } => {
                write!(out, "its consumers do not subscribe to topic {topic}; start one that does")
            }
            Self::Filtered => write!(
                out,
                "its filter does not select the message; change the filter of all its consumers, and wait 2 minutes"
            ),
            Self::NoRetryTopic => write!(out, "its consumers read no retry topic; resend to all groups"),
            Self::Offline => write!(
                out,
                "it is offline, and its offsets do not show that it reads retries; start a consumer first"
            ),
        }
    }
}
