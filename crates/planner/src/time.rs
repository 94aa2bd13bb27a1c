//! Arithmetic on the times that objects and the status record.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

/// Returns the whole seconds from `from` to `to`, or zero if clock skew makes that negative.
pub(crate) fn elapsed(from: Timestamp, to: Timestamp) -> Duration {
    Duration::from_secs(u64::try_from(to.as_second() - from.as_second()).unwrap_or(0))
}
