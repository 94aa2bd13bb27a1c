//! Keeps a consumer group from passing a message that it has not received, whatever protocol it uses.
//!
//! - [`start_time`]: where a group starts in a queue without an offset; [`exchange`]: copies start times from the other
//!   broker groups
//! - [`retries`]: moves retries to the retry topic that the group's consumers read
//! - [`deleted_unread`]: counts what retention deletes before a group has consumed it; [`scan`]: does so for all groups
//! - [`skipped`]: counts what an administrator makes a group skip
//! - [`read_history`]: records filters and gaps, for the history of a message; [`backlog`]: finds stalled queues

pub mod backlog;
pub mod deleted_unread;
pub mod exchange;
pub mod read_history;
pub mod retries;
pub mod scan;
pub mod skipped;
pub mod start_time;
