//! Validates and applies changes to topic and group attributes. See "Attributes of topics and groups" in
//! docs/internals/protocol.md.

use std::collections::BTreeMap;

use client::topic_settings::RESERVE_TIME;
use queue_list::declared;

use crate::base::error::{ResponseError, lacking};

type Attributes = BTreeMap<String, String>;

/// The attributes of topics.
pub const TOPIC: Schema = Schema(&[
    (
        "message.type",
        Values::OneOf(&[
            "UNSPECIFIED",
            "NORMAL",
            "FIFO",
            "DELAY",
            "TRANSACTION",
            "PRIORITY",
            "LITE",
            "MIXED",
        ]),
    ),
    ("lite.topic.expiration", Values::Between(-1, 43_200)),
    ("queue.type", Values::OnlyDefault { default: "SimpleCQ", remedy: lacking::BATCH_QUEUES }),
    ("cleanup.policy", Values::OnlyDefault { default: "DELETE", remedy: lacking::COMPACTION }),
    (RESERVE_TIME, Values::Between(-1, i64::MAX)),
    (declared::ORDERED, Values::OneOf(&["true", "false"])),
    (
        declared::PLACEMENT,
        Values::Matching(
            |text| declared::parse_placement(text).is_some(),
            "indexes of broker groups, such as 0;2",
        ),
    ),
    (declared::SPREAD, Values::Matching(declared::is_spread_request, "1 to 64 letters, digits and hyphens")),
]);

/// The attributes of consumer groups.
pub const GROUP: Schema = Schema(&[
    ("priority.factor", Values::Between(0, 100)),
    ("lite.bind.topic", Values::Any),
    ("lite.sub.wildcard", Values::Any),
    ("lite.sub.model", Values::OneOf(&["Shared", "Exclusive"])),
    ("lite.sub.reset.offset.exclusive", Values::OneOf(&["true", "false"])),
    ("lite.sub.reset.offset.unsubscribe", Values::OneOf(&["true", "false"])),
    ("lite.sub.client.quota", Values::Between(-1, i64::MAX)),
    ("lite.sub.client.max.event.cnt", Values::Between(10, i64::MAX)),
]);

/// Known attribute keys and their allowed values.
pub struct Schema(&'static [(&'static str, Values)]);

enum Values {
    Any,
    OneOf(&'static [&'static str]),
    Between(i64, i64),
    /// A test of the value, and a description of what passes it.
    Matching(fn(&str) -> bool, &'static str),
    /// Any other value needs a feature that Gantry does not have.
    OnlyDefault {
        default: &'static str,
        remedy: &'static str,
    },
}

impl Schema {
    /// Applies changes in the header format: `+key=value,-key`.
    pub fn apply_text(&self, mut attributes: Attributes, changes: &str) -> Result<Attributes, ResponseError> {
        for change in changes.split(',').map(str::trim).filter(|change| !change.is_empty()) {
            match change.split_once('=') {
                Some((key, value)) => self.apply(&mut attributes, key, value)?,
                None if change.starts_with('-') => self.apply(&mut attributes, change, "")?,
                None => {
                    return Err(ResponseError::failed(format!(
                        "attribute {change}: neither +key=value nor -key"
                    )));
                }
            }
        }
        Ok(attributes)
    }

    /// Applies changes in the body format: a map with `+key` and `-key` entries. An unsigned key comes from a tool that
    /// copies stored settings, possibly from a newer broker, so it may be unknown.
    pub fn apply_map(
        &self,
        mut attributes: Attributes,
        changes: &Attributes,
    ) -> Result<Attributes, ResponseError> {
        // Signs sort before letters, and a change must win over a copied value.
        for (key, value) in changes.iter().rev() {
            if key.starts_with(['+', '-']) || self.values(key).is_some() {
                self.apply(&mut attributes, key, value)?;
            } else {
                attributes.insert(key.clone(), value.clone());
            }
        }
        Ok(attributes)
    }

    fn apply(&self, attributes: &mut Attributes, signed: &str, value: &str) -> Result<(), ResponseError> {
        if let Some(key) = signed.strip_prefix('-') {
            if queue_list::is_state_attribute(key) {
                let remedy = format!("set +{}=false to remove the queue list", declared::ORDERED);
                return Err(ResponseError::failed(format!("attribute {signed}: {remedy}")));
            }
            attributes.remove(key);
            return Ok(());
        }

        let key = signed.strip_prefix('+').unwrap_or(signed);
        let reason = match self.values(key) {
            // A tool repeats what it has read, perhaps from another broker. The stored state stays.
            None if queue_list::is_state_attribute(key) => return Ok(()),
            Some(Values::Matching(is_valid, expected)) if !is_valid(value) => {
                format!("value is not {expected}")
            }
            None => format!("unsupported key: {key}"),
            Some(Values::OneOf(all)) if !all.contains(&value) => {
                format!("value not in list: [{}]", all.join(", "))
            }
            Some(Values::Between(min, max))
                if !value.parse().is_ok_and(|n: i64| (*min..=*max).contains(&n)) =>
            {
                format!("value is not in range({min}, {max})")
            }
            Some(Values::OnlyDefault { default, remedy }) if value != *default => {
                format!("{key} must be {default}: {remedy}")
            }
            Some(_) => {
                attributes.insert(key.to_owned(), value.to_owned());
                return Ok(());
            }
        };
        Err(ResponseError::failed(format!("attribute {signed}={value}: {reason}")))
    }

    fn values(&self, key: &str) -> Option<&Values> {
        self.0.iter().find(|(known, _)| *known == key).map(|(_, values)| values)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> Attributes {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn attributes_are_added_and_removed_and_errors_name_the_attribute() {
        let apply = |changes| TOPIC.apply_text(map(&[("message.type", "NORMAL")]), changes);
        assert_eq!(apply("+message.type=FIFO"), Ok(map(&[("message.type", "FIFO")])));
        assert_eq!(apply("-message.type,+queue.type=SimpleCQ"), Ok(map(&[("queue.type", "SimpleCQ")])));
        for bad in
            ["+message.type=X", "+queue.type=BatchCQ", "+lite.topic.expiration=-2", "+nonsense=1", "nonsense"]
        {
            let text = apply(bad).unwrap_err().remark;
            assert!(text.contains(bad), "{text}");
        }
    }

    #[test]
    fn changes_in_a_body_win_over_copied_values_and_leave_the_rest() {
        let old = map(&[("lite.bind.topic", "T"), ("lite.sub.model", "Shared")]);
        let changes = map(&[
            ("+priority.factor", "5"),
            ("priority.factor", "7"),
            ("-lite.sub.model", ""),
            ("new", "x"),
        ]);
        let new = map(&[("lite.bind.topic", "T"), ("priority.factor", "5"), ("new", "x")]);
        assert_eq!(GROUP.apply_map(old, &changes), Ok(new));
        assert!(GROUP.apply_map(map(&[]), &map(&[("priority.factor", "101")])).is_err());
    }
}
