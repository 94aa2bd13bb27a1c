//! The restores of topics that a master was asked for, and their progress. [`super::topic`] runs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::{ALL_TOPICS, RestoreTask, StrandedAction, TopicRestore};
use store::RoleGeneration;
use tokio::sync::Notify;

/// The jobs by [`Order::key`].
#[derive(Default)]
pub(super) struct Restores {
    pub jobs: Mutex<BTreeMap<String, Arc<Job>>>,
    pub queued: Mutex<Vec<Arc<Job>>>,
    pub wake: Notify,
}

#[derive(PartialEq, Eq)]
pub(super) struct Order {
    pub topic: String,
    pub target: String,
    pub time_ms: Option<i64>,
    pub is_stranded: bool,
    pub is_forced: bool,
    pub generation: RoleGeneration,
    pub task: Option<RestoreTask>,
}

impl Order {
    /// Whether its job changes nothing.
    pub fn only_reads(&self) -> bool {
        use RestoreTask::{Groups, Inspect, Stranded};
        matches!(self.task, Some(Groups | Inspect { .. } | Stranded { action: StrandedAction::List, .. }))
    }

    /// Only one job with the same key runs at a time.
    pub fn key(&self) -> String {
        if self.only_reads() { format!("{} {:?}", self.target, self.task) } else { self.target.clone() }
    }

    /// Whether both could send the same stranded message, so that one must wait for the other.
    pub fn overlaps(&self, other: &Order) -> bool {
        let both = [self, other];
        self != other
            && both.iter().all(|order| order.is_stranded && !order.only_reads())
            && both.iter().any(|order| order.target == ALL_TOPICS)
    }
}

pub(super) struct Job {
    pub order: Order,
    pub progress: Mutex<TopicRestore>,
    /// The topic as it is until it is opened, and afterwards.
    pub copied: Mutex<Option<(TopicConfig, TopicConfig)>>,
}
