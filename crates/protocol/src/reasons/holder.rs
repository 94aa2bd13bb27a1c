//! Who keeps a broker from deleting its oldest messages.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Who has not read the oldest messages. Displays as an explanation with the remedy.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum Holder {
    Group {
        group: String,
        topic: String,
    },
    /// They are too many to be copied forward, or the copies cannot be written.
    DeadLetters {
        group: String,
    },
    MqttSession,
    /// The group broadcasts, or stores its offsets elsewhere.
    OwnOffsets {
        group: String,
        topic: String,
    },
    /// The group runs without the topic or now broadcasts, or was deleted without its offsets.
    FormerGroup {
        group: String,
        topic: String,
    },
    NoGroup {
        topic: String,
    },
    /// A non-durable JMS subscriber.
    Subscriber {
        topic: String,
    },
    /// The other broker groups have not said what their MQTT sessions have read.
    Unknown,
}

impl Holder {
    /// Returns its consumer group and its topic. Each is empty if it has none.
    pub fn labels(&self) -> (&str, &str) {
        match self {
            Holder::Group { group, topic }
            | Holder::OwnOffsets { group, topic }
            | Holder::FormerGroup { group, topic } => (group, topic),
            Holder::DeadLetters { group } => (group, ""),
            Holder::NoGroup { topic } | Holder::Subscriber { topic } => ("", topic),
            Holder::MqttSession | Holder::Unknown => ("", ""),
        }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Holder::Group { group, topic } => write!(
                f,
                "consumer group {group} has not read the oldest messages of {topic}: run its consumers, skip the \
                 messages (gantry group skip {group} --topic {topic}), or delete the group (gantry group delete {group})"
            ),
            Holder::DeadLetters { group } => write!(
                f,
                "the dead letters of consumer group {group} cannot be copied out of the oldest file: resend \
                 them (gantry dead-letters resend {group}), or delete them (gantry dead-letters delete {group})"
            ),
            Holder::MqttSession => f.write_str(
                "a persistent MQTT session has not read the oldest messages: connect its client, or delete the session",
            ),
            Holder::OwnOffsets { group, topic } => write!(
                f,
                "consumer group {group} broadcasts or keeps its own offsets, so the messages of {topic} stay until \
                 they expire: lower fileReservedTime, or delete the group if it is unused (gantry group delete {group})"
            ),
            Holder::FormerGroup { group, topic } => write!(
                f,
                "consumer group {group} has left {topic} with unread messages: subscribe again, or delete its offsets \
                 (gantry group delete {group} --topic {topic})"
            ),
            Holder::NoGroup { topic } => write!(
                f,
                "no consumer group has read the oldest messages of {topic}: consume them, delete the topic, or let them \
                 expire (gantry topic create {topic} --retention DURATION)"
            ),
            Holder::Subscriber { topic } => write!(
                f,
                "a JMS subscriber has not received the oldest messages of {topic}: let it receive them, or close it"
            ),
            Holder::Unknown => f.write_str(
                "consumed messages are deleted once all other broker groups respond: check them with gantry status",
            ),
        }
    }
}
