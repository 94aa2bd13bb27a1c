//! Imports timers at a [takeover](super). Some timers that the master's position leaves pending are
//! *obsolete*: already delivered, rolled forward, or Java's own POP revive records. A frontier cannot exclude single
//! timers, so the live ones are copied forward past the last obsolete one. Such a copy is also a roll, which makes the
//! import repeatable.

use std::collections::HashMap;
use std::io;

use protocol::message::Record;
use protocol::properties::{self, names};

use crate::log::replica::Replica;
use crate::log::writes::append::append_internal;
use crate::messaging::schedule::{checkpoint, pending};
use crate::messaging::takeover::delivered::{Delivered, Fingerprint};
use crate::messaging::takeover::pop::is_revive_topic;
use crate::messaging::takeover::position::Position;
use crate::messaging::timer::frontier::Frontier;
use crate::messaging::timer::queue::{CHUNK, Timer, TimerQueue};
use crate::messaging::timer::record;

/// Writes the checkpoint and returns the number of pending timers. Timers for the revive topic go to `on_pop`.
pub fn import(
    replica: &Replica,
    position: &Position,
    on_pop: &mut dyn FnMut(&Record<'_>) -> io::Result<()>,
) -> io::Result<usize> {
    let store = &replica.store;
    let queue = TimerQueue::of(&replica.store);
    let mut frontier = Frontier::default();
    let seen = queue.first_from(position.timer_offset)?.map_or(store.written(), |timer| timer.physical);
    let last_done = Timer { code: position.timer_read_ms * 2 - 1, physical: u64::MAX, ..Timer::default() };
    frontier.pass(&last_done, seen);

    let mut delivered = Delivered::new(store);
    let mut rolls = Rolls::default();
    let mut pending = Vec::new();
    let mut last_obsolete = None;
    // Backwards, so that a roll is known before its source.
    for from in Vec::from_iter(queue.offsets().step_by(CHUNK as usize)).into_iter().rev() {
        for timer in
            queue.read(from..from + CHUNK)?.into_iter().rev().filter(|timer| frontier.is_pending(timer))
        {
            let is_obsolete = queue.with_record(timer, |pending_record| match pending::target(pending_record) {
                Some((topic, _)) if is_revive_topic(topic) => on_pop(pending_record).map(|()| true),
                _ => Ok(rolls.supersede(pending_record) || delivered.has(pending_record, timer.due_ms())?),
            })??;
            if is_obsolete {
                last_obsolete = last_obsolete.or(Some(timer.physical));
            } else {
                pending.push(timer);
            }
        }
    }

    frontier.from = last_obsolete.map_or(0, |physical| physical + 1);
    for timer in pending.iter().rev().take_while(|timer| timer.physical < frontier.from) {
        append_internal(replica, store.role_generation(), |batch| {
            queue.with_record(*timer, |source| {
                queue.push(batch, &record::copy(source, &record::copied(source, seen), replica.address()));
            })
        })?;
    }

    checkpoint::write(replica, store.role_generation(), &frontier).map(|()| pending.len())
}

/// How often each timer was rolled, as of its newest record.
#[derive(Default)]
struct Rolls(HashMap<Fingerprint, u32>);

impl Rolls {
    /// Registers a record, and returns whether a later roll of it was already registered.
    fn supersede(&mut self, pending_record: &Record<'_>) -> bool {
        let Some(timer) = Fingerprint::with_target(pending_record) else { return false };
        match properties::get(pending_record.properties, names::TIMER_ROLL_TIMES).and_then(|n| n.parse().ok())
        {
            Some(times) => *self.0.entry(timer).or_insert(times) > times,
            None => self.0.contains_key(&timer),
        }
    }
}
