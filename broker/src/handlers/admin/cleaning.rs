//! Handles DELETE_EXPIRED_COMMITLOG (329).

use crate::broker::Broker;
use crate::clock::{blocking, now_ms};

/// Deletes the segments older than `fileReservedTime` without waiting for `deleteWhen`. Segments with undelivered
/// scheduled messages are kept.
pub fn delete_expired(broker: &Broker) {
    blocking(|| broker.store.remove_expired(now_ms()));
}
