//! The write path.
//!
//! - [`append`]: the single entry point for appends to the log; [`topic_cache`]: caches the queues that sends may write
//!   to
//! - [`acks`]: acknowledgement conditions; `progress`: the watermarks they are checked against; [`pending_acks`]:
//!   responses that await them
//!
//! [`checks`] decides whether this broker accepts messages. [`copy`] builds a new record from a stored one.

pub mod acks;
pub mod append;
pub mod checks;
pub mod copy;
pub mod pending_acks;
pub(crate) mod progress;
pub mod topic_cache;
