//! Messages with a delay level, including retries of messages that a consumer failed to process.
//!
//! Such a message is stored as a *pending record* in a system topic, in Java's format. When it is due, the scheduler
//! appends the *delivery*, a copy in the target topic whose `prepared_transaction_offset` is the physical offset of the
//! pending record. One write both delivers the message and records that, so a crash cannot separate the two.
//!
//! - [`retry`]: the choice between retry and dead letter
//! - [`pending`]: the format of pending records; [`restore`]: builds deliveries
//! - [`delays`]: the entry point for the rest of the broker; [`delivery`]: the scheduler, which runs on the master
//! - [`checkpoint`]: delivery progress, stored in the commit log
//! - [`counters`], [`lateness`]: statistics
//!
//! Messages with an arbitrary delivery time are in [`crate::messaging::timer`].

pub mod checkpoint;
pub mod counters;
pub mod delays;
pub mod delivery;
pub mod lateness;
pub mod pending;
pub mod restore;
pub mod retry;

use std::time::Duration;

/// Delay before a failed operation is retried.
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
