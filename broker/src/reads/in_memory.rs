//! The size of the log's tail that is assumed to be in memory. Consumers that read older messages count as far behind
//! (see "Reading from slaves" in docs/protocol.md), and groups without a committed offset do not start there.

use crate::broker::Broker;
use crate::reads::memory;

/// Percentage points that a slave subtracts from the ratio, as in Java, so that a consumer it redirects to the master
/// is not sent straight back.
const SLAVE_RATIO_MARGIN: u8 = 10;

/// Returns how many bytes of the log's end count as being in memory.
pub fn bytes(broker: &Broker) -> u64 {
    let less = if broker.terms.leads() { 0 } else { SLAVE_LESS };
    memory::available() / 100 * u64::from(broker.config.in_memory_ratio.saturating_sub(less))
}
