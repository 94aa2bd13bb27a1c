//! Plans the fixed queue lists of ordered topics, and the moves of their keys. All progress is stored on the masters, so
//! any operator can continue a move. `docs/internals/queue-lists.md` explains the protocol.
//!
//! | File | Purpose |
//! |---|---|
//! | `topic.rs` | one topic on all broker groups |
//! | `target.rs` | the list that a topic should have |
//! | `moves.rs` | the next step towards that list |
//! | `wait.rs` | what a move can wait for |
//! | `holds.rs` | what keeps a broker group from joining, leaving or restarting |
//! | `affected.rs` | the topics that a change of broker groups affects, for the status, events and plans |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use queue_list::LayoutState;

use crate::observed::{GroupState, ObservedTopics, ReaderId};

pub mod affected;
mod holds;
mod moves;
mod target;
mod topic;
mod wait;

pub use holds::Hold;
pub use wait::Wait;

/// Remoting clients fetch routes every 30 seconds. The rest covers rounding and the request itself.
pub const ROUTE_TIME: Duration = Duration::from_secs(32);

/// The input of all decisions about queue lists.
pub struct Input<'a> {
    /// The broker groups by index, without those that are being removed.
    pub groups: BTreeMap<u32, BrokerGroup>,
    pub observed: &'a ObservedTopics,
    /// How long consumers need to find a new queue.
    pub discovery_time: Duration,
    /// How long a reader must be offline until a move no longer waits for it.
    pub ignore_idle_after: Option<Duration>,
    /// Whether a topic gets a list that its settings do not ask for, because of what masters report about its consumers.
    pub infers_order: bool,
    /// Unix seconds.
    pub now: i64,
}

#[derive(Debug, Clone)]
pub struct BrokerGroup {
    pub name: String,
    pub state: GroupState,
    /// Whether producers use it, apart from restarts and outages.
    pub has_producers: bool,
    /// Whether it is active and accepts messages now.
    pub is_writable: bool,
}

/// The next step for one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    Change(ListChange),
    Wait(Wait),
}

/// Writes to the masters for one topic. Make them in order, each after the previous one is replicated, and stop at the
/// first failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListChange {
    pub topic: String,
    pub kind: ChangeKind,
    pub writes: Vec<ListWrite>,
    /// The readers that a move does not wait for.
    pub ignored_readers: BTreeSet<ReaderId>,
    /// Whether keys leave a broker group that no longer exists, whose consumers cannot be checked.
    pub abandons_group: bool,
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeKind {
    /// Stores the first list, which is the one that producers already use.
    Fix,
    /// Removes a list that routes do not have, or a provisional one that no consumer needs.
    Remove,
    /// Copies the newest list to the broker groups that lack it, or makes a provisional one last.
    Copy,
    Prepare,
    /// Pauses the queues that keys leave until they are consumed, seals them, and publishes the next list.
    Move,
    /// Withdraws a move. The current list stays.
    Cancel,
    /// Starts or ends the wait for producers, after a move of every key.
    Settle,
}

/// Replaces the state on one master, if it is still `expected`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListWrite {
    pub group: u32,
    pub expected: Option<LayoutState>,
    pub state: Option<LayoutState>,
    /// Whether the master lacks the topic, and gets it without queues.
    pub creates: bool,
}

impl Input<'_> {
    /// Returns the next step of each topic that needs one.
    pub fn decide(&self) -> Vec<(&str, Decision)> {
        self.topics().filter_map(|topic| Some((topic.name, moves::decide(&topic)?))).collect()
    }

    /// Returns whether producers of a topic are rejected until its move has taken further steps.
    pub(crate) fn has_closed_queues(&self, topic: &str) -> bool {
        self.topic(topic).states().any(|(_, state)| state.is_sealed() || moves::is_settling(state))
    }
}

impl Decision {
    /// Returns whether it stores the list that producers already use on broker groups that lack it.
    pub(crate) fn stores_current_list(&self) -> bool {
        matches!(self, Decision::Change(ListChange { kind: ChangeKind::Fix | ChangeKind::Copy, .. }))
    }
}

impl ChangeKind {
    /// Returns the reason of the event that reports such a change.
    pub fn event(self) -> Option<&'static str> {
        match self {
            ChangeKind::Fix => Some("QueueListFixed"),
            ChangeKind::Remove => Some("QueueListRemoved"),
            ChangeKind::Prepare => Some("KeyMoveStarted"),
            ChangeKind::Move => Some("KeysMoved"),
            ChangeKind::Cancel => Some("KeyMoveCanceled"),
            ChangeKind::Copy | ChangeKind::Settle => None,
        }
    }
}

impl ListChange {
    /// Returns the broker groups and queues that must be paused and consumed before the first write.
    pub fn closing_queues(&self) -> impl Iterator<Item = (u32, std::ops::Range<u32>)> {
        let writes = self.writes.iter().filter(|_| self.kind == ChangeKind::Move);
        let seals = writes.filter(|write| write.state.as_ref().is_some_and(LayoutState::is_sealed));
        seals.filter_map(|write| Some((write.group, write.expected.as_ref()?.queues_to_seal()?)))
    }
}
