//! Writing: [`append`] is the door to the log. What an answer about it waits for: [`acks`] decides, `progress` says how
//! far the log is, [`unanswered`] holds those that wait. [`sendable`] remembers where sends may go.

pub mod acks;
pub mod append;
pub(crate) mod progress;
pub mod sendable;
pub mod unanswered;
