//! The size of the log's tail that is assumed to be in memory. Consumers that read older messages count as far behind
//! (see "Reading from slaves" in docs/internals/protocol.md).

use daemon::memory;

use crate::log::replica::Replica;

/// Percentage points that a slave subtracts from the ratio, as in Java, so that a consumer it redirects to the master
/// is not sent straight back.
const SLAVE_RATIO_MARGIN: u8 = 10;

/// Returns how many bytes of the log's end count as being in memory.
pub fn bytes(replica: &Replica) -> u64 {
    let less = if replica.role.is_master() { 0 } else { SLAVE_RATIO_MARGIN };
    memory::available() / 100 * u64::from(replica.config.in_memory_ratio.saturating_sub(less))
}
