//! Store timestamps that tolerate a wrong clock.

use std::time::{SystemTime, UNIX_EPOCH};

/// Maximum difference at which two clocks still count as agreeing.
pub const MAX_SKEW_MS: i64 = 60_000;

/// Returns the wall clock time in ms since the Unix epoch.
#[inline]
pub fn wall_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as i64)
}

/// Returns whether a stored time is so far ahead of the clock that one of them must be wrong.
#[inline]
pub fn is_future(stored_ms: i64, now_ms: i64) -> bool {
    stored_ms > now_ms.saturating_add(MAX_SKEW_MS)
}

/// Returns the store time that follows `last_ms`. Store times never decrease, except to recover from a wrong clock.
#[inline]
pub(crate) fn next_store_time(last_ms: i64, now_ms: i64) -> i64 {
    if is_future(last_ms, now_ms) { now_ms } else { now_ms.max(last_ms) }
}
