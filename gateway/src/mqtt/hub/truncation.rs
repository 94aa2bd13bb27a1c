//! Moves subscribers back when a log has lost its end, because new records get the offsets that they have passed.

use protocol::mqtt::{Location, SessionState, Truncations};

use super::{Cursor, Hub, Pass, SubscriberId};

impl Hub {
    /// Applies the truncations that the master of a broker group reports, unless they are known.
    pub fn apply_truncations(&mut self, name: &str, truncations: &Truncations) {
        let Some(index) = self.groups.iter().position(|group| *group.name == *name) else { return };
        let group = &mut self.groups[index];
        let Some(rewritten_from) = truncations.lowest_after(group.truncations.last_ms()) else { return };

        group.truncations = truncations.clone();
        group.live = group.live.map(|live| live.min(rewritten_from));
        group.changed.notify_waiters();
        (0..self.subscribers.len()).for_each(|id| self.move_back(id, index));
    }

    /// Returns whether a read began before the last truncation was known. Its offsets may be those of lost records.
    pub fn is_void(&self, pass: &Pass) -> bool {
        pass.truncated_ms != self.groups[pass.group].truncations.last_ms()
    }

    /// Keeps a session from repeating another record in place of a lost one that was in flight.
    pub fn forget_lost(&self, state: &mut SessionState) {
        for group in &self.groups {
            let Some(from) = state.positions.rewritten_from(&group.name, &group.truncations) else {
                continue;
            };
            for delivery in &mut state.in_flight {
                if *delivery.broker == *group.name && delivery.location.offset >= from {
                    // No record has this size, so the fetch reports it as deleted.
                    delivery.location = Location { size: 0, ..delivery.location };
                }
            }
        }
    }

    /// Handles a log that ends before `offset` without a reported truncation, as with an empty volume or an earlier
    /// release. The subscribers from there on continue at a time.
    pub fn on_truncated(&mut self, pass: &Pass, offset: u64, since_ms: i64) {
        for id in 0..self.subscribers.len() {
            if self.subscribers[id].is_some()
                && self.offset(id, pass.group).is_some_and(|cursor| cursor >= offset)
            {
                self.place(id, pass.group, Cursor::Since(since_ms));
                self.subscribers[id].iter_mut().for_each(|subscriber| subscriber.truncated.push(pass.group));
            }
        }
        self.groups[pass.group].live.take_if(|live| *live >= offset);
    }

    /// Applies the truncations of a broker group that a subscriber does not reflect yet.
    pub(super) fn move_back(&mut self, id: SubscriberId, index: usize) {
        let group = &self.groups[index];
        let Some(subscriber) = &mut self.subscribers[id] else { return };
        let Some(from) = subscriber.start.rewritten_from(&group.name, &group.truncations) else { return };

        subscriber.start.reflect(&group.name, &group.truncations);
        subscriber.outbox.on_truncated(index, from);
        if self.offset(id, index) > Some(from) {
            self.place(id, index, Cursor::Behind(from));
        }
    }
}
