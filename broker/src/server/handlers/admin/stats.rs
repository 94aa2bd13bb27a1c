//! Handles VIEW_BROKER_STATS_DATA (315): recent message statistics by name and key.

use protocol::bodies::broker_stats::BrokerStatsData;
use protocol::requests::ViewBrokerStats;

use crate::base::error::ResponseError;
use crate::server::broker::Broker;

/// Returns one statistic.
pub fn view(broker: &Broker, r: &ViewBrokerStats<'_>) -> Result<BrokerStatsData, ResponseError> {
    let missing =
        || ResponseError::failed(format!("The stats <{}> <{}> not exist", r.stats_name, r.stats_key));
    broker.stats.get(&broker.config.cluster, &r.stats_name, &r.stats_key).ok_or_else(missing)
}
