//! What a master records about a consumer group on a topic, whatever protocol the group uses.
//!
//! - [`start_time`]: where a group starts in a queue without an offset; [`exchange`]: copies start times from the other
//!   broker groups
//! - [`expected_filters`]: the filters of consumers that have yet to reach a broker
//! - [`new_group`]: which start time a group gets that is new to a topic
//! - [`deleted_unread`]: counts what retention deletes before a group has consumed it
//! - [`read_history`]: records filters and gaps, for the history of a message

pub mod deleted_unread;
pub mod exchange;
pub mod expected_filters;
pub mod new_group;
pub mod read_history;
pub mod start_time;
