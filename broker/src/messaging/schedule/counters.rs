//! Statistics of scheduled messages. Delay levels and timers share them, because the metrics do not distinguish the
//! two.

use std::sync::atomic::AtomicU64;

use super::lateness::Lateness;

/// Delivery counters of delayed and timer messages.
#[derive(Default)]
pub struct DeliveryCounters {
    /// Messages delivered since startup.
    pub delivered: AtomicU64,
    /// Messages dropped because their topic was deleted before they were due.
    pub dropped: AtomicU64,
    /// Recent delivery lateness.
    pub lateness: Lateness,
    /// Messages that were not delivered because of a recall, since startup.
    pub recalled: AtomicU64,
    /// Timer records copied to the end of the log since startup, so that their segments can be deleted.
    pub carried: AtomicU64,
}
