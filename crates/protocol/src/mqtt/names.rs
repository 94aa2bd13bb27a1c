//! MQTT topic names and filters, and how they relate to RocketMQ topics.

use std::borrow::Cow;

use crate::names;

/// Stores every message whose first level names no topic of the home group. It is created read-only, so that only the
/// gateway can choose the names in it.
pub const DEFAULT_TOPIC: &str = "MQTT";
/// In a list of topics to read, stands for all topics to which MQTT clients have published.
pub const PUBLISHED_TOPICS: &str = "#";
/// The expression type of a pop whose expression is an MQTT topic filter.
pub const FILTER_TYPE: &str = "MQTT";
/// Prefix of the consumer group of a shared subscription.
pub const SHARE_GROUP_PREFIX: &str = "mqtt-share-";

/// Properties of a stored message.
pub mod property {
    /// The topic name. This property and [`QOS`] have the same names as in Apache's rocketmq-mqtt.
    pub const NAME: &str = "originMqttTopic";
    /// The QoS of the publisher.
    pub const QOS: &str = "qosLevel";
    /// Expiry time in milliseconds since the Unix epoch.
    pub const EXPIRES: &str = "__MQTT_EXPIRES";
}

/// Returns the first level of a name or filter.
pub fn first_level(name: &str) -> &str {
    name.split_once('/').map_or(name, |(level, _)| level)
}

/// Returns the RocketMQ topic that the first level of a name or filter stands for, if a client's topic can have that
/// name. A dot becomes `%`.
pub fn topic_of(name: &str) -> Option<Cow<'_, str>> {
    let level = first_level(name);
    let topic = if level.contains('.') { Cow::Owned(level.replace('.', "%")) } else { Cow::Borrowed(level) };
    let is_legal = (1..=names::max_topic_len(&topic)).contains(&topic.len())
        && names::illegal_character(&topic).is_none();
    (is_legal && !names::is_system_topic(&topic)).then_some(topic)
}

/// Returns whether the first level of a filter is a wildcard.
pub fn has_root_wildcard(filter: &str) -> bool {
    matches!(first_level(filter), "+" | "#")
}

/// Splits `$share/NAME/FILTER` into the share name and the filter.
pub fn split_share(filter: &str) -> Option<(&str, &str)> {
    filter.strip_prefix("$share/")?.split_once('/')
}

/// Returns whether a filter matches a name (MQTT 3.1.1, 4.7).
pub fn matches(filter: &str, name: &str) -> bool {
    if name.starts_with('$') && has_root_wildcard(filter) {
        return false;
    }
    let mut levels = name.split('/');
    for wanted in filter.split('/') {
        if wanted == "#" {
            return true;
        }
        if levels.next().is_none_or(|level| wanted != "+" && wanted != level) {
            return false;
        }
    }
    levels.next().is_none()
}

/// Returns the text with which every name that a filter matches begins.
pub fn literal_prefix(filter: &str) -> &str {
    filter.split_once(['+', '#']).map_or(filter, |(before, _)| before.strip_suffix('/').unwrap_or(before))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_match_as_specified() {
        let filters = ["#", "$SYS/#", "+", "+/+", "/+", "a", "a/#", "a/+", "a/+/c"];
        for (name, expected) in [
            ("a", "# + a a/#"),
            ("a/", "# +/+ a/# a/+"),
            ("/a", "# +/+ /+"),
            ("a//c", "# a/# a/+/c"),
            ("ab", "# +"),
            ("$SYS/a", "$SYS/#"),
        ] {
            let found: Vec<_> = filters.into_iter().filter(|filter| matches(filter, name)).collect();
            assert_eq!(found.join(" "), expected, "{name}");
            assert!(found.iter().all(|filter| name.starts_with(literal_prefix(filter))), "{name}");
        }
    }

    #[test]
    fn an_invalid_filter_has_a_prefix_too() {
        assert_eq!(literal_prefix("é#"), "é");
    }

    #[test]
    fn only_a_first_level_that_could_be_a_clients_topic_names_one() {
        assert_eq!(topic_of("spBv1.0/plant").as_deref(), Some("spBv1%0"));
        assert_eq!(topic_of("orders").as_deref(), Some("orders"));
        for name in
            ["/a", "a b/c", "größe", "$SYS/a", "#", "TBW102/a", "rmq_sys_gantry_mqtt", &"x".repeat(128)]
        {
            assert_eq!(topic_of(name), None, "{name}");
        }
    }
}
