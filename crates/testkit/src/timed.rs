//! Upper bounds on wall-clock time. They hold only on a quiet machine, so `make test` does not enforce them.
//!
//! `make timed` sets `TIMED=1` and runs, one at a time, the tests that the profile `timed` in `.config/nextest.toml` selects.
//! Add a test there when it starts to use this module.

use std::time::Duration;

use crate::wait::DEADLINE;

/// Returns whether bounds on time are enforced.
pub fn is_timed() -> bool {
    match std::env::var("TIMED").as_deref() {
        Err(_) | Ok("" | "0") => false,
        Ok("1") => true,
        Ok(other) => panic!("TIMED={other}: set it to 1 to enforce bounds on time, or unset it"),
    }
}

/// Returns `limit` under `make timed`, otherwise the default deadline, which detects only a hang.
pub fn bound(limit: Duration) -> Duration {
    if is_timed() { limit } else { DEADLINE.max(limit) }
}
