//! What masters, name servers and consumers report about ordered and placed topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use queue_list::LayoutState;

use crate::observed::{Observation, ReaderId};

/// The ordered and placed topics of a cluster. A dry run leaves it empty, which means that there are none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedTopics {
    /// By index of the broker group.
    pub masters: BTreeMap<u32, Observation<MasterTopics>>,
    pub name_servers: Vec<Observation<NameServerLists>>,
    /// For each topic with a prepared move: the readers that are behind on the queues that keys leave. A topic is missing
    /// if that is unknown.
    pub late_readers: BTreeMap<String, Vec<LateReader>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MasterTopics {
    /// Its copies of the topics that are ordered, consumed in order, awaiting consumers or placed on any master.
    pub topics: BTreeMap<String, TopicCopy>,
    /// The topics that have messages but no consumer group on this master.
    pub awaiting_consumers: BTreeSet<String>,
    /// Those of `topics` that have a consumer group on this master.
    pub consumed: BTreeSet<String>,
    /// Whether those two are unknown, because its version is 0.3 and its offsets were not read.
    pub omits_consumers: bool,
    /// The topics that have orderly consumers, if its version is 0.3. Later ones set [`TopicCopy::needs_list`].
    pub consumed_orderly: BTreeSet<String>,
}

/// A topic's settings on one master.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicCopy {
    pub write_queues: u32,
    pub is_writable: bool,
    pub needs_list: bool,
    /// Whether a user has asked for no list.
    pub declines_list: bool,
    pub placement: Option<BTreeSet<u32>>,
    pub spread: Option<String>,
    pub state: Option<LayoutState>,
    pub obstacle: Option<Obstacle>,
}

/// Why the list of a topic must not be changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    UnreadableState,
    /// The topic has no permission at all, as while it is restored from the archive.
    Closed,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NameServerLists {
    /// It ignores queue lists, as Apache's does.
    Unsupported,
    Served {
        /// The revision of the list in each topic's route.
        revisions: BTreeMap<String, u32>,
        /// The topics that have an order configuration instead.
        overridden: BTreeSet<String>,
    },
}

/// A reader that is behind on the queues that keys leave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LateReader {
    pub reader: ReaderId,
    /// `None` while it has consumers.
    pub offline_for: Option<Duration>,
}
