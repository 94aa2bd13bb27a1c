//! Who keeps a broker from deleting its oldest messages.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::shell_word;
use crate::mqtt::SessionKey;

/// Gateways accept no longer client ID, so only what they have not written is cut.
const MAX_NAME_CHARS: usize = 256;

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
    MqttSession(NamedSession),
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

/// An MQTT session. Displays as its quoted client ID.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NamedSession {
    client_id: String,
    user: String,
}

impl NamedSession {
    /// Returns the command that deletes the session.
    pub fn delete_command(&self) -> String {
        let mut command = "gantry mqtt session delete ".to_owned();
        if !self.user.is_empty() {
            command += &format!("--session-user={} ", shell_word(&self.user));
        }
        if self.client_id.starts_with('-') {
            command += "-- ";
        }
        command + &shell_word(&self.client_id)
    }
}

impl From<&SessionKey> for NamedSession {
    fn from(key: &SessionKey) -> NamedSession {
        let bounded = |name: &str| name.chars().take(MAX_NAME_CHARS).collect();
        NamedSession { client_id: bounded(&key.client_id), user: bounded(&key.user) }
    }
}

impl fmt::Display for NamedSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shell_word(&self.client_id))
    }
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
            Holder::MqttSession(_) | Holder::Unknown => ("", ""),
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
            Holder::MqttSession(session) => write!(
                f,
                "the MQTT session of client {session} has not read the oldest messages: connect that client, or \
                 delete the session ({}) or all old ones (gantry mqtt session prune --offline-for DURATION)",
                session.delete_command()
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

#[cfg(test)]
mod tests {
    use super::*;

    fn session(client_id: &str, user: &str) -> NamedSession {
        (&SessionKey { client_id: client_id.to_owned(), user: user.to_owned() }).into()
    }

    #[test]
    fn any_client_id_is_one_bounded_argument_of_the_command() {
        for (named, arguments) in [
            (session("sensor-17", ""), "sensor-17"),
            (session("--yes", "ann"), "--session-user=ann -- --yes"),
            (session("a\nb", ""), r"$'a\nb'"),
            (session(&"x".repeat(1000), ""), &"x".repeat(MAX_NAME_CHARS)),
        ] {
            assert_eq!(named.delete_command(), format!("gantry mqtt session delete {arguments}"));
        }
    }

    #[test]
    fn a_session_is_reported_next_to_its_kind() {
        let holder = Holder::MqttSession(session("a", "ann"));
        let text = r#"{"kind":"MqttSession","clientId":"a","user":"ann"}"#;

        assert_eq!(serde_json::to_string(&holder).unwrap(), text);
        assert_eq!(serde_json::from_str::<Holder>(text).unwrap(), holder);
    }
}
