//! Charges the work that a request causes to its user's quotas. The request itself is charged by its connection.

use std::time::{Duration, Instant};

use access::Rate;

use crate::base::error::ResponseError;
use crate::base::tenant::Tenant;

/// Replaces [`access::MAX_THROTTLE_DELAY`] for copies of stored messages, because a consumer may fail all that it has prefetched.
const MAX_COPY_DELAY: Duration = Duration::from_secs(30);

/// Counts a stored message that the current request copies, to the log or to a client, as received by its tenant.
/// Otherwise a small request could be repeated to write or read any amount.
///
/// # Errors
/// The tenant is too far over its quota. A consumer then sends the message to its retry topic itself, or keeps it.
pub fn charge_copy(bytes: usize) -> Result<(), ResponseError> {
    let Some(meter) = Tenant::current().and_then(|tenant| tenant.meter) else { return Ok(()) };
    match meter.admit(Rate::ReceiveBytes, bytes as u64, Instant::now(), MAX_COPY_DELAY) {
        Ok(_) => Ok(()),
        Err(exceeded) => Err(ResponseError::from(&exceeded)),
    }
}

/// Counts further requests for the tenant of the current one, which does the work of several.
pub fn charge_requests(count: usize) {
    if let Some(meter) = Tenant::current().and_then(|tenant| tenant.meter) {
        meter.charge(Rate::Requests, count as u64, Instant::now());
    }
}
