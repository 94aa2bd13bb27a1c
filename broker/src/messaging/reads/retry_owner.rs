//! Decides which group owns a record in a retry topic. No I/O.
//!
//! The name alone does not tell: `%RETRY%a_b_c` holds the POP retries of group `a_b` on topic `c` and of `a` on `b_c`,
//! and the pull retries of `a_b_c`. Gantry sets `ORIGIN_GROUP` on POP retries. Java before 5.4 sets only `1ST_POP_TIME`,
//! so its retries belong to every group that fits the name.

use protocol::message::Record;
use protocol::names::RETRY_PREFIX;
use protocol::pop::origin;
use protocol::properties::{self, names};

/// Returns whether a topic can hold the retries of several groups.
pub fn is_ambiguous(topic: &str) -> bool {
    topic.strip_prefix(RETRY_PREFIX).is_some_and(|rest| rest.contains('_') && !rest.contains('+'))
}

/// Returns the topic whose pops deliver a record to `group` as a retry, if any.
pub fn popped_topic<'r>(record: &Record<'r>, group: &str) -> Option<&'r str> {
    let get = |name| properties::get(record.properties, name);
    origin(record.topic, group).filter(|_| match get(names::ORIGIN_GROUP) {
        _ if !is_ambiguous(record.topic) => true,
        Some(owner) => owner == group,
        None => is_ambiguous_pop_retry(record) || get(names::RETRY_TOPIC).is_none(),
    })
}

/// Returns whether a record is a POP retry in a topic whose name also fits a group that pulls.
pub fn is_ambiguous_pop_retry(record: &Record<'_>) -> bool {
    let get = |name| properties::get(record.properties, name);
    // A pull retry that another broker stored may have inherited the properties of a POP retry. It differs in that it
    // was scheduled for this topic.
    let is_pull_retry = || get(names::RETRY_TOPIC).is_some() && get(names::REAL_TOPIC) == Some(record.topic);
    is_ambiguous(record.topic)
        && !is_pull_retry()
        && match get(names::ORIGIN_GROUP) {
            Some(group) => origin(record.topic, group).is_some(),
            None => get(names::FIRST_POP_TIME).is_some(),
        }
}

/// Returns whether `group` may receive a record when it asks for the record's topic by name.
pub fn is_visible_to(record: &Record<'_>, group: &str) -> bool {
    !is_ambiguous_pop_retry(record) || popped_topic(record, group).is_some()
}

/// Returns whether `group` may send a record back. Where the name fits a POP retry topic of the group, access control
/// has checked only the original topic, so the record must be such a retry.
pub fn may_send_back(record: &Record<'_>, group: &str) -> bool {
    is_visible_to(record, group) && popped_topic(record, group) == origin(record.topic, group)
}

/// Returns the properties for a record in `%RETRY%group`, such that it cannot pass for another group's POP retry.
pub fn mark_pull_retry(given: String, group: &str) -> String {
    let has = |name| properties::get(&given, name).is_some();
    let is_evident = has(names::RETRY_TOPIC) && !has(names::ORIGIN_GROUP) && !has(names::FIRST_POP_TIME);
    if is_evident || !group.contains('_') {
        given
    } else {
        properties::with(&given, names::ORIGIN_GROUP, group)
    }
}
