//! Imports delay level progress at a [takeover](super): each level resumes after the last message that the
//! Java master delivered.

use std::io;

use protocol::names::SCHEDULE_TOPIC;

use crate::log::cursor::with_record;
use crate::log::replica::Replica;
use crate::messaging::schedule::checkpoint::{self, Delayed};
use crate::messaging::takeover::delivered::Delivered;
use crate::messaging::takeover::position::Position;

/// Writes the checkpoint and returns the number of pending messages.
pub fn import(replica: &Replica, position: &Position) -> io::Result<u64> {
    let store = &replica.store;
    let mut progress = Delayed::default();
    let mut backlog = 0;
    let mut delivered = Delivered::new(store);

    for queue in replica.store.queues_of(SCHEDULE_TOPIC) {
        let level = queue.id + 1;
        let reported = position.delay_offsets.get(&(level as i32)).map_or(0, |next| (*next).max(0) as u64);
        let mut next = reported.clamp(queue.bounds().0, queue.next());
        let delay_ms = replica.config.delay_levels.delay_ms(level);
        while with_record(store, &queue, next, |record| {
            delivered.has(record, record.store_timestamp + delay_ms)
        })? == Some(true)
        {
            next += 1;
        }

        backlog += queue.next() - next;
        progress.next.insert(queue.id, next);
    }

    checkpoint::write(replica, store.role_generation(), &progress).map(|()| backlog)
}
