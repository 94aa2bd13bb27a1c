//! The English texts of a history, and its values in JSON. The values are released and must not change.

use std::fmt::{self, Display, Formatter};

use serde_json::{Value, json};

use super::{Doubt, Outcome, State, Step, Track};
use crate::format::utc;

impl Outcome {
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Stored => "stored",
            Outcome::Open => "open",
            Outcome::RolledBack => "rolled_back",
            Outcome::Discarded => "discarded",
            Outcome::Pending => "pending",
            Outcome::Recalled => "recalled",
            Outcome::Unknown(_) => "unknown",
        }
    }

    pub fn doubt(self) -> Option<Doubt> {
        if let Outcome::Unknown(doubt) = self { Some(doubt) } else { None }
    }
}

impl Track {
    pub fn to_json(&self) -> Value {
        let state = match self.state {
            State::Consumed | State::Delivered => "consumed",
            State::Retrying => "tried_again",
            State::DeadLetter => "dead_letter",
            State::Filtered => "filtered",
            State::Skipped => "skipped",
            State::InFlight if self.clients == 0 => "not_online",
            State::NotYet | State::InFlight => "not_yet",
            State::NotOnline => "not_online",
            State::Unknown(Doubt::Broadcasting) => "broadcast",
            State::Unknown(_) => "unknown",
        };
        let why_unknown = if let State::Unknown(doubt) = self.state { Some(doubt) } else { None };

        json!({
            "group": self.group, "state": state, "why_unknown": why_unknown, "in_flight": self.state == State::InFlight,
            "only_delivered": self.state == State::Delivered,
            "resent": self.is_resent, "failed": self.failed, "clients": self.clients, "next_offset": self.next_offset,
        })
    }
}

impl Display for Outcome {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Outcome::Stored => "stored in its topic",
            Outcome::Open => "open: its producer has neither committed it nor rolled it back",
            Outcome::RolledBack => "rolled back: no consumer receives it",
            Outcome::Discarded => "discarded: its producer never decided, so no consumer receives it",
            Outcome::Pending => "pending: it waits for its delivery time",
            Outcome::Recalled => "recalled: no consumer receives it",
            Outcome::Unknown(doubt) => return write!(out, "unknown: {doubt}"),
        })
    }
}

impl Display for State {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            State::Consumed => "consumed",
            State::Delivered => "delivered to a pull consumer",
            State::InFlight => "delivered, not acknowledged yet",
            State::Retrying => "failed, will be retried",
            State::DeadLetter => "moved to the dead-letter queue",
            State::Filtered => "filtered out",
            State::Skipped => "skipped by an administrator",
            State::NotYet => "not yet",
            State::NotOnline => "not yet, no client is online",
            State::Unknown(_) => "unknown",
        })
    }
}

impl Display for Doubt {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Doubt::Broadcasting => "in broadcasting mode, each consumer keeps its own offsets",
            Doubt::LiteTopic => "the history does not cover lite topics",
            Doubt::FiltersDiffer => "the consumers have used different filters, and only some select the message; it may have been dropped",
            Doubt::NoDelivery => "the offset is past the message, but no delivery is recorded; the group started later, set its offset \
                 itself, or read it from a slave or just before a broker restarted",
            Doubt::ResetAfterDelivery => "an offset reset passed the message after a consumer may have received it",
            Doubt::Replayed => "it was a dead letter, but the group has passed it again after an offset reset",
            Doubt::Gateway => "it is acknowledged, but a gateway also does that if it has expired or a JMS selector rejects it",
            Doubt::MayHaveGivenUp => "it is acknowledged, but Java's POP consumer also does that when it has used up its retries",
            Doubt::NoHistory => "the offset is past the message, but the filter of that time is not recorded",
            Doubt::ApacheBroker => "Apache RocketMQ brokers report only offsets, which also pass filtered and \
                 skipped messages",
            Doubt::NoMessageId => "the message has no unique key, by which its later records could be found",
            Doubt::RetriesHidden => "the group's retries or dead letters were deleted, or you may not read them",
            Doubt::IncompleteSearch => "not all records of the message could be read; try again",
            Doubt::NoResolution => "the transaction is not open on this broker, which has no record of its producer's decision",
            Doubt::Overdue => "its delivery time has passed, but it is not in its topic",
            Doubt::TopicDeleted => "its topic was deleted after it was sent",
        })
    }
}

impl Display for Step {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Step::Sent => "sent",
            Step::SentInTransaction => "sent in a transaction",
            Step::Scheduled { due_ms } => return write!(out, "sent, scheduled for {}", utc(*due_ms)),
            Step::Delayed { level } => return write!(out, "sent with delay level {level}"),
            Step::Committed => "committed",
            Step::RolledBack => "rolled back",
            Step::Discarded => "discarded after the last status check",
            Step::Recalled => "recalled",
            Step::Due => "due",
            Step::Failed { attempt } => return write!(out, "attempt {attempt} failed"),
            Step::RetryDue => "retry due",
            Step::DeadLettered => "moved to the dead-letter queue",
            Step::ResentToGroup => "resent to this group only",
            Step::ResentToTopic => "resent to all groups of the topic",
            Step::Skipped => "skipped by an administrator",
        })
    }
}
