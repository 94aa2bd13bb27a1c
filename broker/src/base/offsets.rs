//! The key and the value of a table of consumer offsets.

use std::collections::BTreeMap;

/// Offset by queue id.
pub type Queues = BTreeMap<i32, i64>;

/// Returns the table key for a group's offsets on a topic.
pub fn key(topic: &str, group: &str) -> String {
    // Every pull and pop builds keys, and `format!` would reallocate.
    [topic, "@", group].concat()
}
