//! A validated pull, which may be suspended and tried again.

use std::sync::Arc;
use std::time::Duration;

use access::Meter;
use protocol::bodies::subscription_group::SubscriptionGroupConfig;
use store::Queue;

use crate::catalog::tables::readers::Reader;
use crate::messaging::reads::selector::Selector;

/// A validated pull request.
pub struct Pull {
    /// Queue to read.
    pub queue: Arc<Queue>,
    /// First queue offset to read.
    pub offset: i64,
    /// Tag or expression filter.
    pub selector: Selector,
    /// Which messages the consumer may have to leave to others.
    pub sharing: Sharing,
    /// The connection of the consumer.
    pub connection: u64,
    /// Maximum time to suspend the pull. Zero disables long polling.
    pub suspend: Duration,
    /// The consumer's group.
    pub group: Arc<SubscriptionGroupConfig>,
    /// Whether the POP retries of other groups are skipped.
    pub hides_pop_retries: bool,
    /// Set if the messages count against a user's quota.
    pub meter: Option<Arc<Meter>>,
    /// Learns how far the response reaches.
    pub reader: Option<Arc<Reader>>,
    /// Maximum messages in the response.
    pub max_messages: usize,
    /// Maximum bytes of records in the response, unless it has only one.
    pub max_bytes: usize,
}

/// How a pull depends on the filters of the other members of its group; see [`super::reserved`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sharing {
    /// It takes every message.
    Unfiltered,
    /// It has the filter with this digest.
    Filtered(u64),
    /// It reads the group's retry topic. `version` is that of its subscription, unless the pull carries one.
    Retries { version: Option<i64> },
}
