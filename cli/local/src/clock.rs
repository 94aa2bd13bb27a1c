//! The time as the planner sees it on Kubernetes.

use planner::Timestamp;

/// Returns the current time in whole seconds, the precision of timestamps in Kubernetes.
pub(crate) fn now() -> Timestamp {
    Timestamp::from_second(Timestamp::now().as_second()).unwrap_or(Timestamp::UNIX_EPOCH)
}
