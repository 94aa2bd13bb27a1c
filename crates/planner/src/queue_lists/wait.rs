//! What a move of keys can wait for, and how the status says it.

use std::fmt;
use std::time::Duration;

use crate::observed::{LateReader, Obstacle, ReaderId};

/// The maximum number of readers in a message.
const MAX_NAMED_READERS: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wait {
    /// The master of this broker group does not respond.
    Master(u32),
    /// This broker group of the next list accepts no messages.
    Writable(u32),
    /// A migration has made the topic writable on some broker groups, but not on this one.
    Migration(u32),
    NameServers,
    Obstacle(Obstacle),
    /// Clients refresh their routes before the move.
    Routes {
        left: Duration,
    },
    UnknownReaders,
    Readers(Vec<LateReader>),
    /// Producers refresh their routes after a move of every key.
    Producers {
        left: Duration,
    },
}

impl Wait {
    /// Returns whether an administrator must act.
    pub(crate) fn is_blocked(&self) -> bool {
        match self {
            // An application that keeps sending delayed messages never lets them end.
            Wait::Readers(readers) => readers
                .iter()
                .any(|late| late.offline_for.is_some() || late.reader == ReaderId::DelayedMessages),
            wait => matches!(wait, Wait::Obstacle(_) | Wait::Migration(_)),
        }
    }

    /// Returns the value of `status.topics.moves[].phase`.
    pub(crate) fn phase(&self) -> &'static str {
        match self {
            Wait::Master(_)
            | Wait::Writable(_)
            | Wait::Migration(_)
            | Wait::NameServers
            | Wait::Obstacle(_) => "Delayed",
            Wait::Routes { .. } => "Preparing",
            Wait::UnknownReaders | Wait::Readers(_) => "WaitingForConsumers",
            Wait::Producers { .. } => "Settling",
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Master(index) => write!(out, "its queue list waits until the master of broker group {index} responds"),
            Wait::Writable(index) => write!(out, "its keys move when broker group {index} accepts messages"),
            Wait::Migration(index) => write!(
                out,
                "its sends are rejected while it is read-only on broker group {index}; repeat gantry migrate drain --ordered"
            ),
            Wait::NameServers => out.write_str("it waits until every name server responds and has its queue list"),
            Wait::Obstacle(Obstacle::UnreadableState) => out.write_str(
                "the operator cannot read its queue list; upgrade the operator, or remove the list with gantry topic \
                 create --ordered=false",
            ),
            Wait::Obstacle(Obstacle::Closed) => out.write_str(
                "its queue list cannot change while it is neither readable nor writable; finish its restore, or give it \
                 a permission",
            ),
            Wait::Routes { left } => {
                write!(out, "its keys move in {}s at the earliest, when clients have refreshed their routes", left.as_secs())
            }
            Wait::UnknownReaders => out.write_str("its keys move when the progress of its consumers is known"),
            Wait::Readers(readers) => {
                let named = Vec::from_iter(readers.iter().take(MAX_NAMED_READERS).map(describe));
                write!(out, "its keys have not moved yet, and producers continue: {}", named.join("; "))?;
                match readers.len() - named.len() {
                    0 => Ok(()),
                    more => write!(out, "; and {more} more"),
                }
            }
            Wait::Producers { left } => {
                write!(out, "remoting producers pause for {}s more, until all have its new queue list", left.as_secs())
            }
        }
    }
}

fn describe(LateReader { reader, offline_for }: &LateReader) -> String {
    match reader {
        ReaderId::MqttSessions => {
            "persistent MQTT sessions have unread messages (connect or delete them)".to_owned()
        }
        ReaderId::OpenTransactions => "open transactions must be committed or rolled back".to_owned(),
        ReaderId::DelayedMessages => {
            "its delayed messages must become due (stop sending new ones, or run gantry topic create \
             --ordered=false if the topic needs no order)"
                .to_owned()
        }
        ReaderId::JmsSubscribers => "JMS subscribers must catch up".to_owned(),
        ReaderId::FirstOfTopic(topic) => format!(
            "no consumer group has read its messages (consume them, run gantry topic create {topic} --ordered=false if \
             it needs no order, or set scaleIn.idleGroups to Drop and scaleIn.ignoreIdleGroupsAfter)"
        ),
        ReaderId::Group { .. } | ReaderId::MqttShare { .. } if offline_for.is_some() => format!(
            "consumer group {reader} has unread messages and no consumers (start one, or delete the consumer group)"
        ),
        ReaderId::Group { .. } | ReaderId::MqttShare { .. } => {
            format!("consumer group {reader} must catch up")
        }
    }
}
