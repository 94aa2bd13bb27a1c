//! STORE_LOSSES (19046): takes over the counts of lost messages from a broker group that is being removed. Repeating a
//! request counts nothing twice.

use protocol::bodies::subscriptions::RemovedLosses;
use protocol::names::{MAX_RETRY_TOPIC, MAX_TOPIC};

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::catalog::limits;
use crate::catalog::state::Catalog;
use crate::catalog::tables::groups;
use crate::messaging::response::HandlerResult;

/// Adds the counts, and responds when they are as durable as a change of a table.
pub fn store(catalog: &Catalog, removed: &RemovedLosses) -> Result<HandlerResult, ResponseError> {
    let RemovedLosses { broker_name, losses } = removed;
    if !(1..=MAX_TOPIC).contains(&broker_name.len()) {
        return Err(ResponseError::invalid(format!("brokerName must have 1 to {MAX_TOPIC} bytes")));
    }

    let subscriptions = &catalog.offsets.subscriptions;
    for (key, losses) in losses {
        let is_valid = |(topic, group): &(&str, &str)| {
            topic.len() <= MAX_RETRY_TOPIC && groups::check_name(group).is_ok()
        };
        let Some((topic, group)) = key.split_once('@').filter(is_valid) else {
            return Err(ResponseError::invalid(format!("the key {key:.200} is not TOPIC@GROUP")));
        };
        if !subscriptions.contains(group, topic) && !limits::has_room_for_start(catalog, group) {
            return Err(ResponseError::failed(format!(
                "no room for the counts of {key}; raise maxConsumerOffsets"
            )));
        }
        subscriptions.inherit(key, broker_name, *losses);
    }

    blocking(|| subscriptions.persist()).map_err(ResponseError::failed)?;
    catalog.replicate_offsets();
    Ok(HandlerResult::success().defer_until(catalog.metadata.ack_condition(catalog)))
}
