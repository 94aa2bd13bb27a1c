//! Checks the invariants of timers, their copies and their recalls.

use protocol::message::Record;
use protocol::properties::{self, names};

use super::{Checker, PendingRecord, id};

/// A record of the timer queue.
#[derive(Debug, Clone)]
pub struct Timer {
    /// Its delivery offset is that of the delivered message or of the timer's copy.
    pub message: PendingRecord,
    pub due: i64,
    pub is_recall: bool,
    /// Physical offset of the original timer, before any copies.
    pub origin: u64,
}

impl Checker {
    pub(super) fn add_timer(&mut self, record: &Record<'_>) {
        let (physical, get) =
            (record.physical_offset as u64, |name| properties::get(record.properties, name));
        let id = u64::from_str_radix(get(names::UNIQ_KEY).unwrap(), 16).unwrap();
        let topic = get(names::REAL_TOPIC).unwrap().to_owned();
        let mut timer = Timer {
            message: PendingRecord {
                id,
                topic,
                stored_at: record.store_timestamp,
                level: 0,
                delivered_at: None,
            },
            due: get(names::TIMER_OUT_MS).unwrap().parse().unwrap(),
            is_recall: get(names::TIMER_DEL_UNIQKEY).is_some(),
            origin: physical,
        };
        if record.prepared_transaction_offset > 0 {
            let source = self.consume_source(record);
            assert_eq!((source.message.id, source.due, source.is_recall), (id, timer.due, timer.is_recall));
            timer.origin = source.origin;
        } else if timer.is_recall {
            let is_delivery = |at| !self.timers.contains_key(&at);
            let is_delivered = self
                .timers
                .values()
                .any(|t| t.message.id == id && t.message.delivered_at.is_some_and(is_delivery));
            assert!(!is_delivered, "a recall was taken after the delivery: {timer:?}");
        }
        self.timers.insert(physical, timer);
    }

    pub(super) fn deliver_timer(&mut self, record: &Record<'_>, now: i64) {
        let timer = self.consume_source(record);
        assert_eq!((id(record.body), record.topic), (timer.message.id, &*timer.message.topic));
        assert!(now >= timer.due, "{timer:?} comes early, at {now}");
        assert!(self.is_wanted(&timer), "{timer:?} was recalled, or its topic deleted");
        let earlier = self.waiting_timers().find(|(_, other)| other.due < timer.due);
        assert!(earlier.is_none(), "{timer:?} comes before {earlier:?}");
    }

    /// Returns the timer that a record refers to, and asserts that no earlier record did.
    fn consume_source(&mut self, record: &Record<'_>) -> Timer {
        let source = self.timers.get_mut(&(record.prepared_transaction_offset as u64)).unwrap();
        assert_eq!(
            source.message.delivered_at.replace(record.physical_offset as u64),
            None,
            "{source:?} is used twice"
        );
        source.clone()
    }

    fn is_wanted(&self, timer: &Timer) -> bool {
        let is_recalled =
            self.timers.values().any(|other| other.is_recall && other.message.id == timer.message.id);
        !is_recalled && !self.is_dropped(timer.origin, &timer.message)
    }

    /// Returns the timers that are still to be delivered.
    pub fn waiting_timers(&self) -> impl Iterator<Item = (&u64, &Timer)> {
        self.timers.iter().filter(|(_, timer)| timer.message.delivered_at.is_none() && self.is_wanted(timer))
    }
}
