//! The bytes of each topic on the brokers' disks. Each broker group counts once, however many replicas it has.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use client::Connections;
use futures_util::future::join_all;
use protocol::bodies::disk_usage::TopicSizes;
use protocol::codes::RequestCode;
use serde::Serialize;

use super::{Note, query};
use crate::health::Row;

/// What the logs of the broker groups consist of.
#[derive(Debug, Default, PartialEq)]
pub struct TopicUsage {
    /// The largest first.
    pub topics: Vec<TopicBytes>,
    /// Size of the logs that were read, with the records of deleted topics.
    pub log_bytes: u64,
    /// The broker groups that are missing in whole or in part.
    pub notes: Vec<(String, Note)>,
}

/// One topic. `None` means unknown.
#[derive(Debug, Default, PartialEq, Serialize)]
pub struct TopicBytes {
    pub topic: String,
    pub bytes: Option<u64>,
    /// Whether the bytes are extrapolated from a sample of the messages.
    pub estimated: bool,
    pub messages: u64,
    /// The bytes in each broker group.
    pub groups: BTreeMap<String, Option<u64>>,
}

/// Queries one broker of each broker group, the master if it responds. `brokers` must be ordered by group and id.
pub async fn topics(connections: &Connections, brokers: &[Row]) -> TopicUsage {
    let queries = brokers.chunk_by(|a, b| a.group == b.group).map(async |replicas| {
        let row = replicas.iter().find(|row| row.reachable).unwrap_or(&replicas[0]);
        (row.group.clone(), query(connections, row, RequestCode::GET_TOPIC_SIZES).await)
    });
    merge(join_all(queries).await)
}

impl TopicUsage {
    /// Formats a topic's share of the logs.
    pub fn share(&self, topic: &TopicBytes) -> Option<String> {
        let percent = topic.bytes? as f64 * 100.0 / self.log_bytes.max(1) as f64;
        Some(format!("{:.1} %", percent.min(100.0)))
    }
}

impl TopicBytes {
    /// Formats the bytes, with `~` before an estimate.
    pub fn size(&self) -> Option<String> {
        let mark = if self.estimated { "~" } else { "" };
        Some(format!("{mark}{}", crate::format::bytes(self.bytes?.cast_signed())))
    }

    /// Returns the broker group that has most of the topic.
    pub fn largest_group(&self) -> &str {
        self.groups.iter().min_by_key(|(_, bytes)| Reverse(**bytes)).map_or("", |(group, _)| group)
    }
}

fn merge(responses: Vec<(String, Result<TopicSizes, Note>)>) -> TopicUsage {
    let mut usage = TopicUsage::default();
    let mut topics = BTreeMap::new();
    for (group, response) in responses {
        let mut add_note = |note| usage.notes.push((group.clone(), note));
        let Ok(sizes) = response.map_err(&mut add_note) else { continue };

        let unmeasured = sizes.topics.iter().filter(|size| size.bytes.is_none()).count() as u64;
        if unmeasured > 0 {
            add_note(Note::TopicsUnmeasured { count: unmeasured });
        }
        if sizes.omitted > 0 {
            add_note(Note::TopicsOmitted { count: sizes.omitted });
        }

        usage.log_bytes = usage.log_bytes.saturating_add(sizes.log_bytes);
        for size in sizes.topics {
            let empty = TopicBytes { topic: size.topic.clone(), bytes: Some(0), ..TopicBytes::default() };
            let topic = topics.entry(size.topic).or_insert(empty);
            topic.bytes = topic.bytes.zip(size.bytes).map(|(sum, bytes)| sum.saturating_add(bytes));
            topic.estimated |= size.estimated;
            topic.messages = topic.messages.saturating_add(size.messages);
            topic.groups.insert(group.clone(), size.bytes);
        }
    }

    usage.topics = topics.into_values().collect();
    usage.topics.sort_by_key(|topic| Reverse(topic.bytes));
    usage
}

#[cfg(test)]
mod tests {
    use protocol::bodies::disk_usage::TopicSize;

    use super::*;

    #[test]
    fn broker_groups_add_up_and_an_unknown_part_makes_the_sum_unknown() {
        let size =
            |topic: &str, bytes, estimated| TopicSize { topic: topic.into(), messages: 1, bytes, estimated };
        let east = vec![size("a", Some(30), false), size("b", Some(20), false), size("c", Some(1), false)];
        let west = vec![size("b", Some(25), true), size("c", None, true)];
        let usage = merge(vec![
            ("east".into(), Ok(TopicSizes { log_bytes: 60, topics: east, omitted: 2 })),
            ("west".into(), Ok(TopicSizes { log_bytes: 40, topics: west, omitted: 0 })),
        ]);

        let shown = Vec::from_iter(usage.topics.iter().map(|it| (&*it.topic, it.size(), it.largest_group())));
        assert_eq!(
            shown,
            [("b", Some("~45 B".into()), "west"), ("a", Some("30 B".into()), "east"), ("c", None, "east")]
        );
        assert_eq!(usage.share(&usage.topics[0]).unwrap(), "45.0 %");
        assert_eq!(
            usage.notes,
            [
                ("east".into(), Note::TopicsOmitted { count: 2 }),
                ("west".into(), Note::TopicsUnmeasured { count: 1 })
            ]
        );
    }
}
