//! Store times under a clock that may have been wrong. Pure but for [`wall_ms`].

use std::time::{SystemTime, UNIX_EPOCH};

/// Clocks that differ by at most this count as agreeing, ms.
pub const MAX_SKEW_MS: i64 = 60_000;

/// Returns the operating system's wall clock, ms since 1970.
#[inline]
pub fn wall_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as i64)
}

/// Says whether a stored time is so far ahead of the clock that one of the two is wrong.
#[inline]
pub fn is_future(stored_ms: i64, now_ms: i64) -> bool {
    stored_ms > now_ms.saturating_add(MAX_SKEW_MS)
}

/// Returns the store time that follows `last_ms`. Store times never decrease, except to recover from a wrong clock.
#[inline]
pub(crate) fn next_store_time(last_ms: i64, now_ms: i64) -> i64 {
    if is_future(last_ms, now_ms) { now_ms } else { now_ms.max(last_ms) }
}
