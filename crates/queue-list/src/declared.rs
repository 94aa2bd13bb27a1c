//! The topic attributes with which users ask for a fixed queue list, and for its broker groups.

use std::collections::BTreeSet;

use crate::Attributes;
use crate::state::has_lasting_list;

/// `true` or `false`: whether the topic has a fixed queue list. Without it, the topic's type decides, until a
/// master sees clients use the topic in order and stores `true`.
pub const ORDERED: &str = "queue.ordered";
/// The numbers of the only broker groups that may have write queues, such as `0;2`.
pub const PLACEMENT: &str = "queue.placement";
/// A request to use all broker groups: [`SPREAD_ALWAYS`], or letters, digits and `-` that differ from the last request.
pub const SPREAD: &str = "queue.spread";

/// The value of [`SPREAD`] that also covers every broker group that is added later.
pub const SPREAD_ALWAYS: &str = "always";
/// The prefix of a [`SPREAD`] request for a new list with all write queues. That moves every key.
pub const REBUILD_PREFIX: &str = "rebuild-";

const MAX_REQUEST_BYTES: usize = 64;

/// Returns whether an attribute is one of those above or a part of the list's state. Apache RocketMQ rejects them.
pub fn is_gantry_attribute(key: &str) -> bool {
    [ORDERED, PLACEMENT, SPREAD].contains(&key) || crate::is_state_attribute(key)
}

/// Returns the value of [`ORDERED`].
pub fn ordered(attributes: &Attributes) -> Option<bool> {
    attributes.get(ORDERED)?.parse().ok()
}

/// Returns whether a topic should have a fixed queue list. `order` is the topic's flag of that name. A list stays when the
/// flag is cleared, because every `mqadmin updateTopic` without `-o` clears it. A provisional list does not count.
pub fn needs_list(attributes: &Attributes, order: bool) -> bool {
    let has_ordered_type =
        attributes.get("message.type").is_some_and(|kind| kind == "FIFO" || kind == "LITE");
    ordered(attributes).unwrap_or(order || has_ordered_type || has_lasting_list(attributes))
}

/// Returns the value of [`PLACEMENT`].
pub fn placement(attributes: &Attributes) -> Option<BTreeSet<u32>> {
    parse_placement(attributes.get(PLACEMENT)?)
}

/// Parses a value of [`PLACEMENT`].
pub fn parse_placement(text: &str) -> Option<BTreeSet<u32>> {
    text.split(';').map(|number| number.parse().ok()).collect()
}

/// Formats a value of [`PLACEMENT`].
pub fn format_placement(groups: &BTreeSet<u32>) -> String {
    Vec::from_iter(groups.iter().map(u32::to_string)).join(";")
}

/// Returns the value of [`SPREAD`].
pub fn spread(attributes: &Attributes) -> Option<&str> {
    attributes.get(SPREAD).map(String::as_str).filter(|text| is_spread_request(text))
}

/// Returns whether text is a valid value of [`SPREAD`].
pub fn is_spread_request(text: &str) -> bool {
    (1..=MAX_REQUEST_BYTES).contains(&text.len())
        && text.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::CURRENT;

    const PROVISIONAL: &str = include_str!("../../../tests/released/1.0.0-formats/provisional-list.txt");

    #[test]
    fn the_attribute_overrides_the_type_and_a_list_outlives_the_flag() {
        let cases = [
            (vec![], false, false),
            (vec![], true, true),
            (vec![("message.type", "FIFO")], false, true),
            (vec![("message.type", "LITE")], false, true),
            (vec![("message.type", "NORMAL"), (ORDERED, "true")], false, true),
            (vec![("message.type", "FIFO"), (ORDERED, "false")], true, false),
            (vec![(CURRENT, "1/a:4/a:4//")], false, true),
            (vec![(CURRENT, "unreadable")], false, true),
            (vec![(CURRENT, PROVISIONAL.trim())], false, false),
            (vec![(CURRENT, PROVISIONAL.trim()), (ORDERED, "true")], false, true),
        ];
        for (attributes, order, expected) in cases {
            let attributes =
                attributes.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
            assert_eq!(needs_list(&attributes, order), expected, "{attributes:?}");
        }
    }
}
