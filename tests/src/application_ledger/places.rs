//! Checks that a message stays at the place with which it was acknowledged, and that no other message has that place.
//!
//! Only a topic whose producer records places is checked. Elsewhere a place may rightly be used twice, for example by a
//! broker group that is removed and added again.

use std::collections::HashMap;

use super::messages::Message;
use super::report::Finding;

/// Returns the messages of one topic that are at a wrong place. One that the group never consumed is undelivered instead.
pub fn misplaced<'a>(messages: &[&Message<'a>], group: &str) -> Vec<(Finding, &'a str)> {
    if messages.iter().all(|message| message.acknowledged_place.is_none()) {
        return Vec::new();
    }

    let mut owners = HashMap::new();
    let mut found = Vec::new();
    for message in messages {
        let has_moved = message.acknowledged_place.is_some_and(|place| !message.places.contains(&place));
        if has_moved && message.receipts(group).first_success.is_some() {
            found.push((Finding::Moved, message.id));
        }

        let mut is_shared = false;
        for place in message.places.iter().chain(&message.acknowledged_place) {
            is_shared |= *owners.entry(*place).or_insert(message.id) != message.id;
        }
        found.extend(is_shared.then_some((Finding::SharedPlace, message.id)));
    }
    found
}
