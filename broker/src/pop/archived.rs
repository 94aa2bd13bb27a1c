//! Reads messages that only the archive has, for pops and for their revival.

use std::sync::atomic::Ordering::Relaxed;

use super::PopContext;
use super::subscription::Slot;
use crate::archive::cold::{self, Miss};

/// Appends the records of in-flight messages to `out`, in order, as far as they fit `max_bytes`. Messages that have expired
/// count as done. All offsets must be below `min`, the queue's local minimum. Returns whether none is left.
///
/// # Errors
/// The next record is not available. `out` has those before it.
pub fn read_in_flight(
    context: &PopContext<'_>,
    slot: &mut Slot,
    offsets: &[u64],
    min: u64,
    max_bytes: usize,
    out: &mut Vec<u8>,
) -> Result<bool, Miss> {
    for offset in offsets {
        let limits = cold::Limits { messages: 1, bytes: max_bytes };
        match cold::records(context, &slot.queue, *offset, min)?
            .filter(|found| found.offsets.start == *offset)
        {
            Some(found) if cold::select(&found, |_| true, limits, out).0 == 0 => return Ok(false),
            Some(_) => {}
            None => {
                slot.queue_state.complete(*offset);
                context.pop.counters.dropped.fetch_add(1, Relaxed);
            }
        }
    }
    Ok(true)
}
