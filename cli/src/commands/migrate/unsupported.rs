//! Finds the topics with a feature that a migration does not carry over. No I/O.

use std::collections::BTreeMap;

use super::snapshot::Snapshot;

/// Why a topic cannot be copied.
pub struct Unsupported {
    pub what: String,
    pub remedy: &'static str,
}

/// A feature of topics that a migration does not carry over.
#[derive(Clone, Copy)]
struct Feature {
    name: &'static str,
    remedy: &'static str,
}

/// Attributes of topics, each with the only value that Gantry supports and the feature that other values select.
const ATTRIBUTES: [(&str, &str, Feature); 3] = [
    (
        "queue.type",
        "SimpleCQ",
        Feature { name: "a batch consume queue", remedy: "send the batches to an ordinary topic" },
    ),
    (
        "cleanup.policy",
        "DELETE",
        Feature {
            name: "compaction",
            remedy: "use an ordinary topic whose retention is long enough, as RocketMQ Connect and Streams can",
        },
    ),
    (
        "reserve.time",
        "-1",
        Feature {
            name: "retention per topic",
            remedy: "create it on the new cluster with gantry topic create --retention; more than fileReservedTime needs an archive",
        },
    ),
];
const STATIC_TOPIC: Feature = Feature {
    name: "a static topic",
    remedy: "use an ordinary topic, on which RocketMQ Streams 1.1.1 also runs, or an ordered one, which keeps its queues",
};

/// Returns the old topics that cannot be copied, each with its unsupported feature.
pub fn topics(snapshot: &Snapshot) -> BTreeMap<&str, Unsupported> {
    let unsupported =
        |setting: &str, Feature { name, remedy }| Unsupported { what: format!("{setting} ({name})"), remedy };

    let mut found = BTreeMap::new();
    for group in &snapshot.old {
        for topic in &group.static_topics {
            found.insert(topic.as_str(), unsupported("logical queues", STATIC_TOPIC));
        }
        for (name, topic) in &group.topics {
            for (key, supported, feature) in ATTRIBUTES {
                let other = topic.attributes.get(key).filter(|value| *value != supported);
                found.extend(
                    other.map(|value| (name.as_str(), unsupported(&format!("{key}={value}"), feature))),
                );
            }
        }
    }
    found
}
