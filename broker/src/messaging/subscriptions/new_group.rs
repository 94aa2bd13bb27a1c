//! Decides the start time of a consumer group that is new to a topic. By default, consumers ask for the end of each
//! queue, but some groups are expected to get earlier messages. The decision uses only replicated tables.
//!
//! | The group | starts |
//! |---|---|
//! | names a time or the first message, or is an MQTT subscription | where it asks |
//! | is the topic's first, or follows the first within `newTopicMillis` | at the first message |
//! | was created by an administrator, and started on no other topic before `newTopicMillis` | at its creation |
//! | any other | where it asks |

use protocol::bodies::subscriptions::StartTime;
use protocol::mqtt::names::SHARE_GROUP_PREFIX;
use protocol::names::is_system_group;

use crate::base::clock::now_ms;
use crate::catalog::state::Catalog;

/// Returns the start time of a group that is new to a topic and asks for `requested`.
pub fn start(catalog: &Catalog, group: &str, topic: &str, requested: StartTime) -> StartTime {
    if requested.time_ms <= 0 || requested.reads_older || wants_no_earlier_messages(group) {
        return requested;
    }

    let subscriptions = &catalog.offsets.subscriptions;
    let mut others = subscriptions.started_groups(topic);
    others.extend(catalog.offsets.groups_of(topic));
    others.retain(|other| other != group && !is_system_group(other));

    let mut own = Vec::new();
    subscriptions.visit_group(group, |_, it| own.extend(it.start.map(|start| start.joined_ms)));

    let history = History {
        others_joined_ms: others.iter().map(|other| subscriptions.start(other, topic)?.joined_ms).collect(),
        own_joined_ms: own,
        declared_ms: catalog.groups.get(group).and_then(|config| config.declared_ms),
    };
    history.decide(requested, now_ms() - catalog.config.new_topic_time.as_millis() as i64)
}

/// Returns whether a group's protocol forbids messages from before its start.
pub fn wants_no_earlier_messages(group: &str) -> bool {
    group.starts_with(SHARE_GROUP_PREFIX)
}

/// What preceded a group's first contact with a topic. A time that is `None` is unknown, and counts as long ago.
struct History {
    /// When each of the topic's other groups started.
    others_joined_ms: Vec<Option<i64>>,
    /// When the group started on each of its other topics.
    own_joined_ms: Vec<Option<i64>>,
    declared_ms: Option<i64>,
}

impl History {
    /// Starts after `recent_ms` count as simultaneous with this one. Otherwise the order in which two services start, or
    /// in which a gRPC consumer reaches its topics, would decide which messages they get.
    fn decide(&self, requested: StartTime, recent_ms: i64) -> StartTime {
        let are_recent = |times: &[Option<i64>]| times.iter().all(|time_ms| *time_ms > Some(recent_ms));
        if are_recent(&self.others_joined_ms) {
            return StartTime::FIRST;
        }

        match self.declared_ms {
            Some(declared_ms) if are_recent(&self.own_joined_ms) => {
                StartTime::at(declared_ms.min(requested.time_ms))
            }
            _ => requested,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::bodies::subscription_group::SubscriptionGroupConfig;

    #[test]
    fn a_new_group_starts_earlier_only_as_one_of_the_first_or_after_its_declaration() {
        const OLD: Option<i64> = Some(10);
        const RECENT: Option<i64> = Some(90);
        let cases = [
            ("the first group", vec![], vec![OLD], None, 0),
            ("soon after the first", vec![RECENT, RECENT], vec![], Some(20), 0),
            ("long after the first", vec![OLD, RECENT], vec![], None, 100),
            ("after a group of an earlier release", vec![None], vec![], None, 100),
            ("declared", vec![OLD], vec![], Some(20), 20),
            ("declared, and just started on another topic", vec![OLD], vec![RECENT], Some(20), 20),
            ("declared, but adds a topic later", vec![OLD], vec![OLD, RECENT], Some(5), 100),
            ("declared by a clock that was ahead", vec![OLD], vec![], Some(200), 100),
        ];
        for (name, others_joined_ms, own_joined_ms, declared_ms, expected_ms) in cases {
            let history = History { others_joined_ms, own_joined_ms, declared_ms };
            assert_eq!(history.decide(StartTime::at(100), 50), StartTime::at(expected_ms), "{name}");
        }
    }

    #[test]
    fn released_times_of_a_declaration_and_of_a_first_contact_are_read() {
        let released = include_str!("../../../../tests/released/1.0.0-formats/group-and-start-time.json");
        let (group, start): (SubscriptionGroupConfig, StartTime) = serde_json::from_str(released).unwrap();
        assert_eq!(group.declared_ms, Some(1000));
        assert_eq!(start, StartTime { joined_ms: Some(2000), ..StartTime::at(1000) });
    }
}
