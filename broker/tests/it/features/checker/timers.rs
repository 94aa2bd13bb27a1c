//! Checks the invariants of timers, their copies and their recalls.

use protocol::message::Record;
use protocol::properties::{self, names};

use super::{Judge, Parked, id};

/// A record of the timer queue.
#[derive(Debug, Clone)]
pub struct Timer {
    /// Its delivery offset is that of the delivered message or of the timer's copy.
    pub parked: Parked,
    pub due: i64,
    pub is_recall: bool,
    /// Physical offset of the original timer, before any copies.
    pub origin: u64,
}

impl Judge {
    pub(super) fn park_timer(&mut self, record: &Record<'_>) {
        let (physical, get) =
            (record.physical_offset as u64, |name| properties::get(record.properties, name));
        let id = u64::from_str_radix(get(names::UNIQ_KEY).unwrap(), 16).unwrap();
        let topic = get(names::REAL_TOPIC).unwrap().to_owned();
        let mut timer = Timer {
            parked: Parked { id, topic, stored_at: record.store_timestamp, level: 0, made: None },
            due: get(names::TIMER_OUT_MS).unwrap().parse().unwrap(),
            is_recall: get(names::TIMER_DEL_UNIQKEY).is_some(),
            origin: physical,
        };
        if record.prepared_transaction_offset > 0 {
            let source = self.use_up(record);
            assert_eq!((source.parked.id, source.due, source.is_recall), (id, timer.due, timer.is_recall));
            timer.origin = source.origin;
        } else if timer.is_recall {
            let is_delivery = |at| !self.timers.contains_key(&at);
            let came =
                self.timers.values().any(|t| t.parked.id == id && t.parked.made.is_some_and(is_delivery));
            assert!(!came, "a recall was taken after the delivery: {timer:?}");
        }
        self.timers.insert(physical, timer);
    }

    pub(super) fn deliver_timer(&mut self, record: &Record<'_>, now: i64) {
        let timer = self.use_up(record);
        assert_eq!((id(record.body), record.topic), (timer.parked.id, &*timer.parked.topic));
        assert!(now >= timer.due, "{timer:?} comes early, at {now}");
        assert!(self.is_wanted(&timer), "{timer:?} was recalled, or its topic deleted");
        let earlier = self.waiting_timers().find(|(_, other)| other.due < timer.due);
        assert!(earlier.is_none(), "{timer:?} comes before {earlier:?}");
    }

    /// Returns the timer that a record refers to, and asserts that no earlier record did.
    fn use_up(&mut self, record: &Record<'_>) -> Timer {
        let source = self.timers.get_mut(&(record.prepared_transaction_offset as u64)).unwrap();
        assert_eq!(
            source.parked.made.replace(record.physical_offset as u64),
            None,
            "{source:?} is used twice"
        );
        source.clone()
    }

    fn is_wanted(&self, timer: &Timer) -> bool {
        let is_recalled =
            self.timers.values().any(|other| other.is_recall && other.parked.id == timer.parked.id);
        !is_recalled && !self.is_dropped(timer.origin, &timer.parked)
    }

    /// Returns the timers that are still to be delivered.
    pub fn waiting_timers(&self) -> impl Iterator<Item = (&u64, &Timer)> {
        self.timers.iter().filter(|(_, timer)| timer.parked.made.is_none() && self.is_wanted(timer))
    }
}
