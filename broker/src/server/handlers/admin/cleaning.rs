//! Handles DELETE_EXPIRED_COMMITLOG (329).

use std::io;

use store::retention::Timing;

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::messaging::release;
use crate::server::broker::Broker;

/// Deletes the expired segments that retention would delete at `deleteWhen`.
pub fn delete_expired(broker: &Broker) -> Result<(), ResponseError> {
    blocking(|| release_segments(broker, Timing::Now))
        .map_err(|e| ResponseError::failed(format!("find the unread messages: {e}")))
}

/// Runs one pass of [`release`]. Blocks on disk I/O.
pub fn release_segments(broker: &Broker, timing: Timing) -> io::Result<()> {
    // A damaged table may lack a consumer group, whose messages would then seem to have no reader.
    if broker.store.keeps_unread() && !broker.repairs.damaged_tables().is_empty() {
        broker.holds.clear();
        broker
            .store
            .explain_fullness("nothing is deleted while a table is damaged: see gantry status".to_owned());
        return Ok(());
    }
    release::run(broker, &broker.retention_passes, timing, broker.store.now_ms())
}
