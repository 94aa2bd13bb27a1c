//! What each broker group stores about the queue list of a topic, in the topic's attributes:
//!
//! | Attribute | Value |
//! |---|---|
//! | `queue.layout` | `REVISION/LIST/DECLARED/PLACEMENT/SPREAD`, such as `2/a:4;a:4/a:4;b:4//` |
//! | `queue.layout.group` | the name of this broker group in the lists |
//! | `queue.layout.phase` | during a move: `prepared:SECONDS`, `sealed`, `settling` or `settling:SECONDS` |
//! | `queue.layout.next` | in the phases `prepared` and `sealed`: the next value of `queue.layout` |
//!
//! No value has a comma, an equals sign or a space, because RocketMQ's tools separate attributes with them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use crate::declared::{self, format_placement, parse_placement};
use crate::list::{QueueList, parse_entry};
use crate::{Attributes, ParseError};

pub(crate) const CURRENT: &str = "queue.layout";
const GROUP: &str = "queue.layout.group";
const PHASE: &str = "queue.layout.phase";
const NEXT: &str = "queue.layout.next";

/// One revision of a queue list, with the settings that it was made for. Of two layouts, the greater one applies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Layout {
    /// Starts at [`Layout::FIRST`], or at [`Layout::PROVISIONAL`].
    pub revision: u32,
    pub list: QueueList,
    /// The write queues in each broker group's settings. Groups that were added later are missing.
    pub declared: BTreeMap<String, u32>,
    /// See [`crate::declared::PLACEMENT`].
    pub placement: Option<BTreeSet<u32>>,
    /// See [`crate::declared::SPREAD`].
    pub spread: Option<String>,
}

/// The state of a topic's queue list on one broker group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayoutState {
    /// The name of this broker group in the lists. It differs from the broker name in a copy of the cluster that has
    /// another name, such as a standby.
    pub group: String,
    pub current: Layout,
    pub phase: Phase,
}

/// The progress of a move on one broker group. Times are Unix seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    Stable,
    /// The queues of `next` are readable, so that consumers find them.
    Prepared {
        next: Layout,
        since: i64,
    },
    /// The queues that keys leave are consumed, and reject messages.
    Sealed {
        next: Layout,
    },
    /// Every key has moved. Sends are rejected until all producers must have the new list. `since` is when all name servers
    /// had it.
    Settling {
        since: Option<i64>,
    },
}

/// Returns whether an attribute is a part of a [`LayoutState`].
pub fn is_state_attribute(key: &str) -> bool {
    [CURRENT, GROUP, PHASE, NEXT].contains(&key)
}

/// Returns whether a topic has a queue list, which may be provisional.
pub fn has_list(attributes: &Attributes) -> bool {
    attributes.contains_key(CURRENT)
}

/// Returns whether a topic has a queue list that is not provisional. One that cannot be read counts.
pub(crate) fn has_lasting_list(attributes: &Attributes) -> bool {
    attributes
        .get(CURRENT)
        .is_some_and(|text| !text.parse().is_ok_and(|layout: Layout| layout.is_provisional()))
}

/// Returns whether a broker group has a topic only to store its queue list, now or formerly, and has never had its messages.
pub fn only_stores_list(attributes: &Attributes, read_queues: i32, write_queues: i32) -> bool {
    let awaits_keys = |state: LayoutState| state.listed_queues() == 0 && state.needed_queues() > 0;
    write_queues == 0
        && (read_queues == 0 || LayoutState::read(attributes).unwrap_or_default().is_some_and(awaits_keys))
}

impl LayoutState {
    /// Reads the state from a topic's attributes. Returns `None` if the topic has no list.
    pub fn read(attributes: &Attributes) -> Result<Option<LayoutState>, ParseError> {
        let Some(current) = attributes.get(CURRENT) else { return Ok(None) };
        let value = |key| attributes.get(key).map_or("", String::as_str);
        let group = attributes.get(GROUP).ok_or_else(|| ParseError::new(GROUP, "set"))?;

        let invalid_phase = || ParseError::new(value(PHASE), "a phase of a move");
        let seconds = |text: &str| text.parse().map_err(|_| invalid_phase());
        let phase = match value(PHASE).split_once(':').unwrap_or((value(PHASE), "")) {
            ("", "") => Phase::Stable,
            ("prepared", since) => Phase::Prepared { next: value(NEXT).parse()?, since: seconds(since)? },
            ("sealed", "") => Phase::Sealed { next: value(NEXT).parse()? },
            ("settling", "") => Phase::Settling { since: None },
            ("settling", since) => Phase::Settling { since: Some(seconds(since)?) },
            _ => return Err(invalid_phase()),
        };

        Ok(Some(LayoutState { group: group.clone(), current: current.parse()?, phase }))
    }

    /// Returns the attributes that store the state.
    pub fn attributes(&self) -> Attributes {
        let phase = match &self.phase {
            Phase::Stable => None,
            Phase::Prepared { since, .. } => Some(format!("prepared:{since}")),
            Phase::Sealed { .. } => Some("sealed".to_owned()),
            Phase::Settling { since: None } => Some("settling".to_owned()),
            Phase::Settling { since: Some(since) } => Some(format!("settling:{since}")),
        };

        let all = [
            (CURRENT, Some(self.current.to_string())),
            (GROUP, Some(self.group.clone())),
            (PHASE, phase),
            (NEXT, self.next().map(Layout::to_string)),
        ];
        all.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?))).collect()
    }

    /// Returns the layout that a move has yet to publish.
    pub fn next(&self) -> Option<&Layout> {
        match &self.phase {
            Phase::Prepared { next, .. } | Phase::Sealed { next } => Some(next),
            Phase::Stable | Phase::Settling { .. } => None,
        }
    }

    pub fn is_sealed(&self) -> bool {
        matches!(self.phase, Phase::Sealed { .. })
    }

    /// Returns the queues of this broker group that keys leave in the pending move, if there are any and they are open.
    pub fn queues_to_seal(&self) -> Option<Range<u32>> {
        Some(self.kept_queues()..self.listed_queues())
            .filter(|queues| !queues.is_empty() && !self.is_sealed())
    }

    /// Returns how many queues of this broker group are in the current list.
    pub fn listed_queues(&self) -> u32 {
        self.current.list.queues_on(&self.group)
    }

    /// Returns how many of them keep their keys in the pending move.
    pub fn kept_queues(&self) -> u32 {
        let kept = |next: &Layout| self.current.list.queues_kept_on(&self.group, &next.list);
        self.next().map_or_else(|| self.listed_queues(), kept)
    }

    /// Returns how many queues of this broker group are in the current or the next list.
    pub fn needed_queues(&self) -> u32 {
        self.listed_queues().max(self.next().map_or(0, |next| next.list.queues_on(&self.group)))
    }

    /// Returns how many queues accept a send. `revision` is that of the sender's list, if it says so.
    pub fn open_queues(&self, revision: Option<u32>) -> u32 {
        match self.phase {
            Phase::Sealed { .. } => self.kept_queues(),
            Phase::Settling { .. } if revision != Some(self.current.revision) => 0,
            Phase::Stable | Phase::Prepared { .. } | Phase::Settling { .. } => self.listed_queues(),
        }
    }
}

impl Layout {
    /// The revision of a first list that stays only if the topic's first consumer group needs the order.
    pub const PROVISIONAL: u32 = 0;
    /// The revision of any other first list.
    pub const FIRST: u32 = 1;

    /// Returns the first layout of a topic, or `None` if it has no write queue. `declared` is keyed by broker name.
    pub fn first(declared: BTreeMap<String, u32>) -> Option<Layout> {
        let list = QueueList::of_groups(declared.iter().map(|(group, queues)| (group.as_str(), *queues)))?;
        Some(Layout { revision: Layout::FIRST, list, declared, placement: None, spread: None })
    }

    /// Returns it with the placement and the spread that a topic's attributes declare.
    #[must_use]
    pub fn with_settings(self, attributes: &Attributes) -> Layout {
        Layout {
            placement: declared::placement(attributes),
            spread: declared::spread(attributes).map(str::to_owned),
            ..self
        }
    }

    pub fn is_provisional(&self) -> bool {
        self.revision == Layout::PROVISIONAL
    }

    /// Returns whether this is still the list that producers built from the route.
    pub fn is_first(&self) -> bool {
        self.revision <= Layout::FIRST
    }

    /// Returns the revision of the list that replaces this one. It is never that of a first list.
    pub fn next_revision(&self) -> Option<u32> {
        self.revision.max(Layout::FIRST).checked_add(1)
    }
}

impl fmt::Display for Layout {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let declared =
            Vec::from_iter(self.declared.iter().map(|(group, queues)| format!("{group}:{queues}")));
        let placement = self.placement.as_ref().map(format_placement).unwrap_or_default();
        let spread = self.spread.as_deref().unwrap_or_default();
        write!(out, "{}/{}/{}/{placement}/{spread}", self.revision, self.list, declared.join(";"))
    }
}

impl FromStr for Layout {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Layout, ParseError> {
        let invalid = || ParseError::new(text, "REVISION/LIST/DECLARED/PLACEMENT/SPREAD");
        let [revision, list, declared, placement, spread] = Vec::from_iter(text.split('/'))[..] else {
            return Err(invalid());
        };

        let entry = |text| parse_entry(text).map(|(group, queues)| (group.to_owned(), queues));
        let placement = (!placement.is_empty()).then(|| parse_placement(placement).ok_or_else(invalid));
        Ok(Layout {
            revision: revision.parse().map_err(|_| invalid())?,
            list: list.parse()?,
            declared: declared.split_terminator(';').map(entry).collect::<Result<_, _>>()?,
            placement: placement.transpose()?,
            spread: (!spread.is_empty()).then(|| spread.to_owned()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attributes(phase: &str, next: &str) -> Attributes {
        let all = [(CURRENT, "1/a:4/a:4;b:0/0/"), (GROUP, "a"), (PHASE, phase), (NEXT, next)];
        all.iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(k, v)| (k.to_string(), v.to_string()))
            .collect()
    }

    #[test]
    fn each_phase_is_stored_and_opens_its_queues() {
        let next = "2/a:3+b:1/a:4;b:4/0;1/always";
        let cases = [
            ("", "", [4, 4]),
            ("prepared:1700000000", next, [4, 4]),
            ("sealed", next, [3, 3]),
            ("sealed", "2/a:8/a:8//", [0, 0]),
            ("settling", "", [0, 4]),
            ("settling:1700000000", "", [0, 4]),
        ];
        for (phase, next, open) in cases {
            let state = LayoutState::read(&attributes(phase, next)).unwrap().unwrap();
            assert_eq!(state.attributes(), attributes(phase, next));
            assert_eq!([state.open_queues(None), state.open_queues(Some(1))], open, "{phase}");
        }
    }

    #[test]
    fn an_incomplete_or_unknown_state_is_an_error() {
        assert_eq!(LayoutState::read(&Attributes::new()), Ok(None));
        let cases = [
            ("sealed", ""),
            ("prepared", "2/a:4///"),
            ("other", ""),
            ("sealed", "2/a:4"),
            ("sealed", "2/a:4//x/"),
        ];
        for (phase, next) in cases {
            assert!(LayoutState::read(&attributes(phase, next)).is_err(), "{phase} {next}");
        }
    }
}
