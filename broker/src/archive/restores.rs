//! The restores of topics that a master was asked for, and their progress. [`super::topic`] runs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use protocol::bodies::topic_config::TopicConfig;
use protocol::bodies::topic_restore::TopicRestore;
use store::RoleGeneration;
use tokio::sync::Notify;

/// The jobs by target topic.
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
}

pub(super) struct Job {
    pub order: Order,
    pub progress: Mutex<TopicRestore>,
    /// The topic as it is until it is opened, and afterwards.
    pub copied: Mutex<Option<(TopicConfig, TopicConfig)>>,
}
