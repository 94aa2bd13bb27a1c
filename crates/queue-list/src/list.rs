//! The queues from which producers choose by key. Its text is `a:2+c:2;b:4`: segments separated by `;`, each with one or
//! more runs separated by `+`.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use crate::ParseError;

/// The maximum number of positions in a list.
pub const MAX_LIST_LENGTH: usize = 1 << 20;
/// The most runs of a list whose order `rocketmq-client-go` keeps.
pub const MAX_GO_ENTRIES: usize = 56;

/// The first queues of one broker group: an entry of `orderTopicConf`, which cannot start at another queue than 0.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Run {
    pub group: String,
    pub queues: u32,
}

/// A list of queues that is never empty. A key's position depends only on its length. Positions may share a queue.
///
/// A *segment* is the positions that one broker group had when the list was made. No run spans two segments, so no
/// broker group needs more queues than the topic declares, and the list stays valid for a client that orders the broker
/// groups differently.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueList {
    pub(crate) segments: Vec<Vec<Run>>,
}

impl QueueList {
    /// Returns the list with one segment for each broker group that has queues, or `None` if none has. In the order of
    /// the broker names, this is the list that clients build for an ordinary topic.
    pub fn of_groups<'a>(groups: impl IntoIterator<Item = (&'a str, u32)>) -> Option<QueueList> {
        let with_queues = groups.into_iter().filter(|(_, queues)| *queues > 0);
        let segments =
            Vec::from_iter(with_queues.map(|(group, queues)| vec![Run { group: group.to_owned(), queues }]));
        Some(QueueList { segments }).filter(QueueList::has_valid_length)
    }

    /// Parses the `orderTopicConf` of a route. Like the clients, it accepts a final `;` and entries without queues.
    pub fn from_order_conf(text: &str) -> Result<QueueList, ParseError> {
        let entries = text.split_terminator(';').map(parse_entry).collect::<Result<Vec<_>, _>>()?;
        QueueList::of_groups(entries).ok_or_else(|| length_error(text))
    }

    /// Returns the text for a route's `orderTopicConf`.
    pub fn order_conf(&self) -> String {
        Vec::from_iter(self.runs().map(Run::to_string)).join(";")
    }

    pub fn segments(&self) -> &[Vec<Run>] {
        &self.segments
    }

    pub fn runs(&self) -> impl Iterator<Item = &Run> {
        self.segments.iter().flatten()
    }

    /// Returns the broker group and the queue id of each position.
    pub fn positions(&self) -> impl Iterator<Item = (&str, u32)> {
        self.runs().flat_map(Run::positions)
    }

    /// Returns the number of positions.
    pub fn length(&self) -> usize {
        self.runs().map(|run| run.queues as usize).sum()
    }

    pub fn groups(&self) -> BTreeSet<&str> {
        self.runs().map(|run| run.group.as_str()).collect()
    }

    /// Returns how many queues of a broker group the list uses. They are its first ones.
    pub fn queues_on(&self, group: &str) -> u32 {
        self.runs().filter(|run| run.group == group).map(|run| run.queues).max().unwrap_or(0)
    }

    /// Returns the list with other names. `name_of` returns `None` for a broker group that keeps its name.
    pub fn renamed<'a>(&self, name_of: impl Fn(&str) -> Option<&'a str>) -> QueueList {
        let mut list = self.clone();
        for run in list.segments.iter_mut().flatten() {
            if let Some(name) = name_of(&run.group) {
                run.group = name.to_owned();
            }
        }
        list
    }

    /// Returns whether `next` has none of the queues that a key leaves. Brokers can then tell from the queue alone that a
    /// producer has the old list, and the other keys need no pause.
    pub fn moves_whole_queues(&self, next: &QueueList) -> bool {
        let mut moved = self.positions().zip(next.positions()).filter(|(old, new)| old != new);
        self.segment_lengths().eq(next.segment_lengths())
            && moved.all(|((group, id), _)| id >= next.queues_on(group))
    }

    /// Returns how many queues of a broker group accept messages throughout a move to `next`.
    pub fn queues_kept_on(&self, group: &str, next: &QueueList) -> u32 {
        if self.moves_whole_queues(next) { self.queues_on(group).min(next.queues_on(group)) } else { 0 }
    }

    fn segment_lengths(&self) -> impl Iterator<Item = u32> {
        self.segments.iter().map(|runs| runs.iter().map(|run| run.queues).sum())
    }

    fn has_valid_length(&self) -> bool {
        (1..=MAX_LIST_LENGTH).contains(&self.length())
    }
}

impl Run {
    pub(crate) fn positions(&self) -> impl Iterator<Item = (&str, u32)> {
        (0..self.queues).map(|id| (self.group.as_str(), id))
    }
}

impl fmt::Display for Run {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.group, self.queues)
    }
}

impl fmt::Display for QueueList {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let segments =
            self.segments.iter().map(|runs| Vec::from_iter(runs.iter().map(Run::to_string)).join("+"));
        out.write_str(&Vec::from_iter(segments).join(";"))
    }
}

impl FromStr for QueueList {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<QueueList, ParseError> {
        let run = |entry| match parse_entry(entry)? {
            (_, 0) => Err(ParseError::new(entry, "an entry with at least one queue")),
            (group, queues) => Ok(Run { group: group.to_owned(), queues }),
        };
        let segments = text.split(';').map(|segment| segment.split('+').map(run).collect());
        let list = QueueList { segments: segments.collect::<Result<_, _>>()? };
        Some(list).filter(QueueList::has_valid_length).ok_or_else(|| length_error(text))
    }
}

pub(crate) fn parse_entry(text: &str) -> Result<(&str, u32), ParseError> {
    let parts = text.split_once(':').filter(|(group, _)| !group.is_empty());
    let entry = parts.and_then(|(group, queues)| Some((group, queues.parse().ok()?)));
    entry.ok_or_else(|| ParseError::new(text, "BROKER_NAME:QUEUES"))
}

fn length_error(text: &str) -> ParseError {
    ParseError::new(text, "a list of 1 to 1,048,576 queues")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> QueueList {
        text.parse().unwrap()
    }

    #[test]
    fn a_list_has_the_same_positions_as_its_order_configuration() {
        let split = list("a:2+c:1;a:1");
        assert_eq!(split.to_string(), "a:2+c:1;a:1");
        assert_eq!(split.order_conf(), "a:2;c:1;a:1");
        assert_eq!(Vec::from_iter(split.positions()), [("a", 0), ("a", 1), ("c", 0), ("a", 0)]);
        assert!(QueueList::from_order_conf("a:2;b:0;c:1;a:1;").unwrap().positions().eq(split.positions()));
    }

    #[test]
    fn invalid_lists_are_rejected() {
        for text in ["", "a", "a:", ":4", "a:0", "a:-1", "a:4;;b:4", "a:4294967295;b:4294967295"] {
            assert!(text.parse::<QueueList>().is_err(), "{text}");
            assert!(QueueList::from_order_conf(text).is_err(), "{text}");
        }
    }

    #[test]
    fn queues_stay_open_only_if_no_key_leaves_them() {
        let cases = [
            ("a:4;b:4", "a:4;a:4", 4),
            ("a:4;a:4", "a:2+b:2;a:2+b:2", 2),
            // Half of the keys of each queue would leave.
            ("a:4;a:4", "a:4;b:4", 0),
            ("a:4", "a:8", 0),
            // For a client with the segments in reverse order, the keys of `a` would move.
            ("a:4;b:4", "a:8", 0),
        ];
        for (old, new, kept) in cases {
            assert_eq!(list(old).queues_kept_on("a", &list(new)), kept, "{old} to {new}");
        }
    }
}
