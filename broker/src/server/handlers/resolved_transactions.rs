//! GET_RESOLVED_TRANSACTIONS (19044): tells another master which of its half messages have a resolved copy here.

use std::time::Instant;

use protocol::bodies::resolved_transactions::HalfCopies;

use crate::base::clock::blocking;
use crate::base::error::ResponseError;
use crate::log::replica::Replica;
use crate::log::writes::progress;
use crate::messaging::response::HandlerResult;
use crate::messaging::transactions::copies;

/// Responds to another master. It ends its copies then, so the response waits until the resolutions are as durable as a
/// message.
pub fn query(replica: &Replica, asked: &HalfCopies) -> Result<HandlerResult, ResponseError> {
    let generation = replica.store.role_generation();
    let resolved = blocking(|| copies::resolved(replica, asked)).map_err(ResponseError::failed)?;
    let condition = progress::ack_condition(replica, generation, replica.store.written(), Instant::now());
    Ok(HandlerResult::body(&resolved).defer_until(condition.filter(|_| !resolved.copies.is_empty())))
}
