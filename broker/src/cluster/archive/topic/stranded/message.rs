//! Tells which message a record of a log stands for. No I/O.

use std::borrow::Cow;

use protocol::message::Record;
use protocol::names::{CHECK_MAX_TIME_TOPIC, HALF_TOPIC, NOT_SENDABLE, SCHEDULE_TOPIC, TIMER_TOPIC};
use protocol::properties::{self, names};
use ring::digest::{Context, SHA256};

/// Equal for a pending record, its delivery and their resent copies.
pub type Fingerprint = [u8; 16];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Ordinary,
    /// With a delay level.
    Delayed,
    Timer,
    /// Cancels the timer message with its key and time.
    Recall,
    /// Also one that was discarded because no producer resolved it.
    Half,
}

/// A record that concerns consumers.
pub struct Message<'r> {
    pub record: &'r Record<'r>,
    pub kind: Kind,
    /// The topic in which consumers get it.
    pub topic: &'r str,
    /// Its unique key. A message of a batch may have none, and gets one that is the same on every run.
    pub key: Cow<'r, str>,
}

impl<'r> Message<'r> {
    /// Returns `None` for the broker's own bookkeeping.
    pub fn of(record: &'r Record<'r>) -> Option<Message<'r>> {
        let get = |name| properties::get(record.properties, name);
        let kind = match record.topic {
            SCHEDULE_TOPIC => Kind::Delayed,
            TIMER_TOPIC if get(names::TIMER_DEL_UNIQKEY).is_some() => Kind::Recall,
            TIMER_TOPIC => Kind::Timer,
            HALF_TOPIC | CHECK_MAX_TIME_TOPIC => Kind::Half,
            topic if NOT_SENDABLE.contains(&topic) => return None,
            _ => Kind::Ordinary,
        };

        let topic = if kind == Kind::Ordinary { record.topic } else { get(names::REAL_TOPIC)? };
        let derived = || format!("{:016X}{:016X}", record.store_timestamp, record.physical_offset).into();
        let key = get(names::UNIQ_KEY).filter(|key| !key.is_empty()).map_or_else(derived, Cow::Borrowed);
        Some(Message { record, kind, topic, key })
    }

    /// Returns the time of a timer message or a recall.
    pub fn timer_ms(&self) -> Option<i64> {
        properties::get(self.record.properties, names::TIMER_OUT_MS)?.parse().ok()
    }

    pub fn fingerprint(&self) -> Fingerprint {
        let record = self.record;
        let born = record.born_timestamp.to_be_bytes();
        self.hash(&[&born, &record.reconsume_times.to_be_bytes(), record.body])
    }

    /// Returns what a timer message shares with its recall.
    pub fn recall_fingerprint(&self) -> Fingerprint {
        self.hash(&[&self.timer_ms().unwrap_or(0).to_be_bytes()])
    }

    fn hash(&self, parts: &[&[u8]]) -> Fingerprint {
        let mut hash = Context::new(&SHA256);
        for part in [self.topic.as_bytes(), self.key.as_bytes()].iter().chain(parts) {
            hash.update(&(part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        *hash.finish().as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }
}
