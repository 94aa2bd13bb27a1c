//! Upper bounds on wall-clock time. They hold only on a quiet machine, so `make test` does not enforce them.
//!
//! `make timed` sets `TIMED=1` and runs, one at a time, the tests that the profile `timed` in `.config/nextest.toml` selects.
//! Add a test there when it starts to use this module.

use std::time::Duration;

use crate::setting::setting;
use crate::wait::DEADLINE;

/// Returns whether bounds on time are enforced.
pub fn is_timed() -> bool {
    setting("TIMED", 0) > 0
}

/// Returns `limit` under `make timed`, otherwise the default deadline, which detects only a hang.
pub fn bound(limit: Duration) -> Duration {
    if is_timed() { limit } else { DEADLINE.max(limit) }
}
