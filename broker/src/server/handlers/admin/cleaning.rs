//! Handles DELETE_EXPIRED_COMMITLOG (329).

use crate::base::clock::{blocking, now_ms};
use crate::server::broker::Broker;

/// Deletes the segments older than `fileReservedTime` without waiting for `deleteWhen`. Segments with undelivered
/// scheduled messages are kept.
pub fn delete_expired(broker: &Broker) {
    blocking(|| broker.store.remove_expired(now_ms()));
}
