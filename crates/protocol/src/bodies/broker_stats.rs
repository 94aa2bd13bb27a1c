//! One named statistic of a broker over the last minute, hour and day (VIEW_BROKER_STATS_DATA).

use serde::{Deserialize, Serialize};

/// Gantry extension: the statistic of all failed attempts of a consumer group, including those of POP consumers. Its
/// key is the consumer group.
pub const GROUP_FAILED_NUMS: &str = "GROUP_FAILED_NUMS";

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct BrokerStatsData {
    pub stats_day: BrokerStatsItem,
    pub stats_hour: BrokerStatsItem,
    pub stats_minute: BrokerStatsItem,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerStatsItem {
    /// Average per event.
    pub avgpt: f64,
    pub sum: i64,
    /// Events per second.
    pub tps: f64,
}
