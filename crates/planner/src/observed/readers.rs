//! Names the readers that a drain or a move of keys can wait for.

use std::cmp::Ordering;
use std::fmt;

use protocol::mqtt::names::SHARE_GROUP_PREFIX;

/// Who has yet to read messages. It is displayed as the status names it, and sorted by that text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReaderId {
    /// A consumer group. With `former_topic`, it is connected but no longer subscribes to that topic.
    Group { name: String, former_topic: Option<String> },
    /// The consumer group of a shared MQTT subscription.
    MqttShare { name: String, former_topic: Option<String> },
    /// All persistent MQTT sessions.
    MqttSessions,
    /// The future reader of a topic that no consumer group reads.
    FirstOfTopic(String),
    /// Stands for uncommitted messages.
    OpenTransactions,
    /// Stands for messages that will become due in the queues that their keys leave.
    DelayedMessages,
    /// All non-durable JMS subscribers.
    JmsSubscribers,
}

impl ReaderId {
    /// Returns the reader that a consumer group is.
    pub fn group(name: &str) -> ReaderId {
        ReaderId::of_group(name, None)
    }

    /// Returns the reader that a consumer group is for a topic to which it no longer subscribes.
    pub fn unsubscribed(name: &str, topic: &str) -> ReaderId {
        ReaderId::of_group(name, Some(topic.to_owned()))
    }

    /// Returns the name of the reader's consumer group, if it has one.
    pub fn group_name(&self) -> Option<&str> {
        match self {
            ReaderId::Group { name, .. } | ReaderId::MqttShare { name, .. } => Some(name),
            ReaderId::MqttSessions
            | ReaderId::FirstOfTopic(_)
            | ReaderId::OpenTransactions
            | ReaderId::DelayedMessages
            | ReaderId::JmsSubscribers => None,
        }
    }

    fn of_group(name: &str, former_topic: Option<String>) -> ReaderId {
        let name = name.to_owned();
        if name.starts_with(SHARE_GROUP_PREFIX) {
            ReaderId::MqttShare { name, former_topic }
        } else {
            ReaderId::Group { name, former_topic }
        }
    }
}

// No name of a consumer group or topic has a space, so different readers have different texts.
impl fmt::Display for ReaderId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReaderId::Group { name, former_topic } | ReaderId::MqttShare { name, former_topic } => {
                out.write_str(name)?;
                former_topic
                    .iter()
                    .try_for_each(|topic| write!(out, " (which no longer subscribes to {topic})"))
            }
            ReaderId::MqttSessions => out.write_str("MQTT sessions"),
            ReaderId::FirstOfTopic(topic) => write!(out, "topic {topic}"),
            ReaderId::OpenTransactions => out.write_str("open transactions"),
            ReaderId::DelayedMessages => out.write_str("delayed messages"),
            ReaderId::JmsSubscribers => out.write_str("JMS subscribers"),
        }
    }
}

impl Ord for ReaderId {
    fn cmp(&self, other: &ReaderId) -> Ordering {
        self.to_string().cmp(&other.to_string())
    }
}

impl PartialOrd for ReaderId {
    fn partial_cmp(&self, other: &ReaderId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn readers_of_all_kinds_are_sorted_by_their_texts() {
        let readers = BTreeSet::from([
            ReaderId::group("zebra"),
            ReaderId::FirstOfTopic("T".to_owned()),
            ReaderId::OpenTransactions,
            ReaderId::group("mqtt-share-x-1f"),
            ReaderId::unsubscribed("g", "T"),
            ReaderId::MqttSessions,
        ]);
        let expected = [
            "MQTT sessions",
            "g (which no longer subscribes to T)",
            "mqtt-share-x-1f",
            "open transactions",
            "topic T",
            "zebra",
        ];
        assert_eq!(Vec::from_iter(readers.iter().map(ReaderId::to_string)), expected);
    }
}
