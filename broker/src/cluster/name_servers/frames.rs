//! Splits the topics of a registration into frames.
//!
//! A name server merges a registration's topics into those it has, so splitting also works with Java name servers. Only
//! with `deleteTopicWithBrokerRegistration` does it remove the topics that are not listed; on Gantry name servers,
//! [`Part`] limits that to a range of names.

use std::ops::Range;

use protocol::bodies::data_version::DataVersion;
use protocol::bodies::register_broker::{Part, RegisterBrokerBody};
use protocol::bodies::topic_config::{TopicConfig, TopicConfigSerializeWrapper};
use protocol::frame::{MAX_FRAME, MAX_HEADER};
use protocol::json::{self, Dialect};

use crate::catalog::tables::topics::Snapshot;

/// Maximum topic bytes per frame for a name server that supports parts. Small, because applying a frame blocks route
/// requests.
const SMALL_FRAME: usize = 1 << 20;
/// Maximum topic bytes per frame for other name servers, which get a single frame whenever possible.
const LARGE_FRAME: usize = MAX_FRAME - MAX_HEADER;
/// Upper bound on the JSON of a topic, without its names and attributes.
const TOPIC_BYTES: usize = 170;
/// Difference between the data version timestamps of consecutive frames. Exceeds what a permission subtracts from the
/// timestamp.
const VERSION_STEP: i64 = 8;

/// The frames of one registration. There is always at least one.
pub(super) struct Frames {
    pub snapshot: Snapshot,
    ranges: Vec<Range<usize>>,
    supports_parts: bool,
    is_changed: bool,
}

impl Frames {
    /// Splits a snapshot into frames. `is_changed` means that the name server may hold other values for these topics.
    pub fn new(snapshot: Snapshot, supports_parts: bool, is_changed: bool) -> Frames {
        let limit = if supports_parts { SMALL_FRAME } else { LARGE_FRAME };
        let mut ranges = Vec::new();
        let mut start = 0;
        let mut bytes = 0;

        for (at, size) in snapshot.topics.iter().map(|topic| size(topic)).enumerate() {
            if bytes + size > limit && at > start {
                ranges.push(start..at);
                start = at;
                bytes = 0;
            }
            bytes += size;
        }

        ranges.push(start..snapshot.topics.len());
        Frames { snapshot, ranges, supports_parts, is_changed }
    }

    pub fn count(&self) -> usize {
        self.ranges.len()
    }

    pub fn body(&self, frame: usize) -> RegisterBrokerBody {
        let Snapshot { topics, version, deleted, .. } = &self.snapshot;
        let range = &self.ranges[frame];
        let name = |at: usize| topics.get(at).map(|topic| topic.topic_name.clone());

        let gantry_part = match deleted {
            None if self.count() == 1 => None,
            None => {
                let from = if frame == 0 { Some(String::new()) } else { name(range.start) };
                Some(Part { from, to: name(range.end), deleted: Vec::new() })
            }
            Some(deleted) if frame == 0 && self.supports_parts => {
                Some(Part { deleted: deleted.clone(), ..Part::default() })
            }
            Some(_) => Some(Part::default()),
        };

        // A name server overwrites known topics only if the version differs from that of the previous frame. Unchanged
        // topics keep theirs, or the periodic registration would undo `wipeWritePerm`.
        let later_frames = if self.is_changed { (self.count() - 1 - frame) as i64 } else { 0 };
        let data_version =
            DataVersion { timestamp: version.timestamp - VERSION_STEP * later_frames, ..*version };

        let listed = topics[range.clone()].iter().map(|topic| (topic.topic_name.clone(), (**topic).clone()));
        let listed = TopicConfigSerializeWrapper { data_version, topic_config_table: listed.collect() };
        RegisterBrokerBody {
            filter_server_list: Vec::new(),
            gantry_part,
            topic_config_serialize_wrapper: listed.into(),
        }
    }
}

fn size(topic: &TopicConfig) -> usize {
    let attributes =
        if topic.attributes.is_empty() { 0 } else { json::to_vec(&topic.attributes, Dialect::Java).len() };
    TOPIC_BYTES + 2 * topic.topic_name.len() + attributes
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::json::JsonBody;

    use super::*;

    /// Three topics, of which two fit a small frame.
    fn frames(supports_parts: bool, is_changed: bool) -> Vec<(String, Option<Part>, i64)> {
        let attributes = std::collections::BTreeMap::from([("k".to_owned(), "v".repeat(SMALL_FRAME / 3))]);
        let topic = |name: &str| TopicConfig {
            topic_name: name.into(),
            attributes: attributes.clone(),
            ..TopicConfig::default()
        };
        let topics = ["A", "B", "C"].map(|name| Arc::new(topic(name))).to_vec();
        let version = DataVersion { timestamp: 100, ..DataVersion::default() };
        let frames = Frames::new(
            Snapshot { generation: 1, version, topics, deleted: None },
            supports_parts,
            is_changed,
        );
        let describe = |body: RegisterBrokerBody| {
            let listed = body.topic_config_serialize_wrapper;
            (listed.topic_config_table.into_keys().collect(), body.gantry_part, listed.data_version.timestamp)
        };
        (0..frames.count()).map(|frame| describe(frames.body(frame))).collect()
    }

    #[test]
    fn frames_cover_all_names_and_differ_in_version_only_after_a_change() {
        let part = |from: &str, to: Option<&str>| {
            Some(Part { from: Some(from.into()), to: to.map(Into::into), deleted: vec![] })
        };
        let two =
            |first| [("AB".to_owned(), part("", Some("C")), first), ("C".to_owned(), part("C", None), 100)];
        assert_eq!(frames(true, true), two(92));
        assert_eq!(frames(true, false), two(100));
        assert_eq!(frames(false, true), [("ABC".to_owned(), None, 100)]);
    }

    #[test]
    fn the_size_of_a_topic_is_never_underestimated() {
        let topic = TopicConfig {
            topic_name: "T".into(),
            read_queue_nums: 65_535,
            write_queue_nums: 65_535,
            perm: 15,
            topic_sys_flag: i32::MIN,
            ..TopicConfig::default()
        };
        assert!(r#""T":,"#.len() + topic.encode().len() <= size(&topic));
    }
}
